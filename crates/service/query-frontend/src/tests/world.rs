//! A fake scheduler, and a frontend that uses it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering},
};

use async_trait::async_trait;
use axum::{body::Body, http::Request};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_cache::{Cache, MemoryCache, MemoryConfig};
use skald_config::LimitsHandle;
use skald_limits::{Limits, LimitsTable};
use skald_memory::Memory;
use skald_runtime::Clock;
use skald_server::Workers;
use skald_wire::{
    RpcError,
    api::{RpcStream, SchedulerApi, UsageApi},
    pb::{self, query_task::Task, task_outcome::Outcome},
};
use tower::ServiceExt;

use super::NOW;
use crate::{QueryFrontend, QueryFrontendParts};

/// Bytes read, as reported by every log and metric task.
const TASK_BYTES: u64 = 300;

type Answer = Box<dyn Fn(&Task) -> Result<Outcome, RpcError> + Send + Sync>;

/// A scheduler that records tasks and computes their outcomes with a function.
pub(super) struct Scheduler {
    answer: Answer,
    pub(super) tasks: Mutex<Vec<Task>>,
    /// Request id and trace context of the last task.
    pub(super) last_caller: Mutex<(String, String)>,
    pub(super) last_actors: Mutex<Vec<String>>,
    /// The queriers that the last task was to avoid. Each task runs at a querier that is named after their number.
    pub(super) last_avoided: Mutex<Vec<String>>,
    /// The basis of freshness tasks, and that of all others.
    pub(super) bases: Mutex<[Option<pb::Basis>; 2]>,
    /// The slots that it reports.
    pub(super) slots: AtomicUsize,
    /// Whether each task has asked for no optimisations.
    pub(super) no_optimizations: Mutex<Vec<bool>>,
    /// The number of old queriers, which a task tries first, and their semantics version.
    pub(super) old_queriers: AtomicUsize,
    pub(super) old_version: Mutex<u32>,
    /// The ticket of each task.
    pub(super) tickets: Mutex<Vec<Option<pb::QueryTicket>>>,
    /// Whether outcomes report that the query has begun.
    pub(super) has_places: AtomicBool,
    /// Every outcome reports these.
    pub(super) omissions: Mutex<Vec<pb::Omission>>,
}

#[async_trait]
impl SchedulerApi for Scheduler {
    async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        *self.last_caller.lock() = (request.request_id, request.traceparent);
        *self.last_actors.lock() = request.actors;
        self.no_optimizations.lock().push(request.no_optimizations);
        self.tickets.lock().push(request.ticket);
        let is_old = request.avoided_queriers.len() < self.old_queriers.load(Ordering::Relaxed);
        let querier = format!("q{}", request.avoided_queriers.len());
        *self.last_avoided.lock() = request.avoided_queriers;
        let task = request.task.and_then(|t| t.task).unwrap();
        self.tasks.lock().push(task.clone());
        let outcome = (self.answer)(&task)?;
        let bytes = if matches!(task, Task::Log(_) | Task::Metric(_)) { TASK_BYTES } else { 0 };
        let stats = pb::TaskStats { rows: 1, bytes, ..Default::default() };
        let basis = self.bases.lock()[usize::from(!matches!(task, Task::Freshness(_)))].clone();
        Ok(pb::TaskOutcome {
            outcome: Some(outcome),
            stats: Some(stats),
            querier,
            omissions: self.omissions.lock().clone(),
            basis,
            semantics_version: if is_old { *self.old_version.lock() } else { skald_logql::SEMANTICS_VERSION },
            slots: self.slots.load(Ordering::Relaxed) as u32,
            has_begun: self.has_places.load(Ordering::Relaxed),
        })
    }

    async fn work(&self, _: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        Err(RpcError::Unavailable("no queriers here".into()))
    }
}

/// A frontend with a fake scheduler.
pub(super) struct World {
    pub(super) scheduler: Arc<Scheduler>,
    pub(super) frontend: Arc<QueryFrontend>,
    /// The memory budget of the process.
    pub(super) memory: Memory,
    /// Number of upcoming lookups that find no scheduler.
    pub(super) absences: Arc<AtomicUsize>,
    pub(super) spares: Arc<Mutex<Vec<(String, Arc<dyn SchedulerApi>)>>>,
    pub(super) gateways: Arc<Mutex<Vec<Arc<dyn UsageApi>>>>,
    /// The time of the frontend's clock.
    pub(super) now_ns: Arc<AtomicI64>,
}

impl World {
    pub(super) fn new(
        limits: Limits,
        answer: impl Fn(&Task) -> Result<Outcome, RpcError> + Send + Sync + 'static,
    ) -> Self {
        let scheduler = Arc::new(Scheduler {
            answer: Box::new(answer),
            tasks: Mutex::default(),
            slots: AtomicUsize::new(0),
            no_optimizations: Mutex::default(),
            old_queriers: AtomicUsize::new(0),
            old_version: Mutex::new(8),
            omissions: Mutex::default(),
            tickets: Mutex::default(),
            has_places: AtomicBool::new(true),
            last_caller: Mutex::default(),
            last_actors: Mutex::default(),
            last_avoided: Mutex::default(),
            bases: Mutex::new(std::array::from_fn(|_| {
                Some(pb::Basis { semantics_version: skald_logql::SEMANTICS_VERSION, ..Default::default() })
            })),
        });
        let api: Arc<dyn SchedulerApi> = scheduler.clone();
        let cache: Arc<dyn Cache> = Arc::new(MemoryCache::new(MemoryConfig::default()));
        let absences = Arc::new(AtomicUsize::new(0));
        let left = absences.clone();
        let schedulers = move || match left.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| n.checked_sub(1)) {
            Ok(_) => Vec::new(),
            Err(_) => vec![("s".to_owned(), api.clone())],
        };
        let spares = Arc::new(Mutex::new(Vec::new()));
        let listed = spares.clone();
        let (gateways, now_ns) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicI64::new(NOW)));
        let (live_gateways, time) = (gateways.clone(), now_ns.clone());
        let memory = Memory::unlimited();
        let frontend = QueryFrontend::start(QueryFrontendParts {
            spare_schedulers: Arc::new(move || listed.lock().clone()),
            gateways: Arc::new(move || live_gateways.lock().clone()),
            schedulers: Arc::new(schedulers),
            limits: LimitsHandle::new(LimitsTable::new(limits)),
            cache: Some(cache),
            workers: Workers::new(2),
            rulers: Default::default(),
            max_retries: 2,
            history_age: None,
            align_queries_with_step: false,
            log_queries_longer_than: std::time::Duration::ZERO,
            tail_proxy_url: String::new(),
            dialer: skald_server::Dialer::default(),
            memory: memory.clone(),
            clock: Clock::new(move || time.load(Ordering::Relaxed)),
            registry: &mut Registry::default(),
        });
        Self { scheduler, frontend, memory, absences, spares, gateways, now_ns }
    }

    /// Status and body without statistics.
    pub(super) async fn get(&self, uri: &str, headers: &[(&str, &str)]) -> (u16, String) {
        let (status, text) = self.whole(uri, headers).await;
        (status, without_statistics(&text))
    }

    /// Status and body.
    pub(super) async fn whole(&self, uri: &str, headers: &[(&str, &str)]) -> (u16, String) {
        self.answer(request(uri, headers)).await
    }

    /// Status, and the value of the response's header `name`, which is empty if it is missing.
    pub(super) async fn header(&self, uri: &str, headers: &[(&str, &str)], name: &str) -> (u16, String) {
        let response = self.frontend.router().oneshot(request(uri, headers)).await.unwrap();
        let value = response.headers().get(name).map_or("", |value| value.to_str().unwrap());
        (response.status().as_u16(), value.to_owned())
    }

    /// Status and body without statistics.
    pub(super) async fn send(&self, request: Request<Body>) -> (u16, String) {
        let (status, text) = self.answer(request).await;
        (status, without_statistics(&text))
    }

    /// Status and body.
    pub(super) async fn answer(&self, request: Request<Body>) -> (u16, String) {
        let response = self.frontend.router().oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let bytes = axum::body::to_bytes(response.into_body(), 1 << 20).await.unwrap();
        (status, String::from_utf8(bytes.to_vec()).unwrap())
    }

    pub(super) fn take_tasks(&self) -> Vec<Task> {
        std::mem::take(&mut *self.scheduler.tasks.lock())
    }
}

fn request(uri: &str, headers: &[(&str, &str)]) -> Request<Body> {
    let mut request = Request::get(uri).header("x-scope-orgid", "t");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(Body::empty()).unwrap()
}

fn without_statistics(text: &str) -> String {
    text.split(",\"stats\":").next().unwrap().to_owned()
}
