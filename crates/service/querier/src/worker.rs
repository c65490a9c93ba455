//! Connections to the schedulers, each of which sends tasks as far as this querier has capacity.

mod states;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::{FutureExt, StreamExt, future::abortable, stream::FuturesUnordered};
use skald_model::ErrorCode;
use skald_pace::{Caller, Class};
use skald_ring::Health;
use skald_runtime::{restarting, spawn_roaming};
use skald_server::Jobs;
use skald_wire::{
    RpcError,
    api::SchedulerApi,
    pb::{self, scheduler_message, worker_message},
};
use tokio::{sync::mpsc, task::JoinHandle, time::MissedTickBehavior};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use crate::executor::Executor;
use states::{RunningTasks, SAMPLE_PERIOD};

/// Returns the currently reachable schedulers with their addresses.
pub type Schedulers = Arc<dyn Fn() -> Vec<(String, Arc<dyn SchedulerApi>)> + Send + Sync>;

/// Interval for polling the list of schedulers and the querier's health. Neither needs a network call.
const POLL_PERIOD: Duration = Duration::from_secs(1);

/// Interval for polling the list of schedulers while it is empty, as it is during a start.
const SEARCH_PERIOD: Duration = Duration::from_millis(250);

/// Without the bucket, a task ends this long before its deadline, so that the client gets the cause in place of a timeout.
const SICK_MARGIN: Duration = Duration::from_millis(400);

/// Delay before reconnecting to a scheduler.
const RECONNECT_PAUSE: Duration = Duration::from_millis(300);

/// Timeout for a scheduler to end its stream after the last outcome was sent.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Keeps one connection to each scheduler until `shutdown`.
pub(crate) async fn run(executor: Arc<Executor>, schedulers: Schedulers, slots: u32, shutdown: CancellationToken) {
    let mut connections: HashMap<String, (CancellationToken, JoinHandle<()>)> = HashMap::new();
    // The connections also end if this task panics, since its next run makes new ones.
    let shutdown = shutdown.child_token();
    let _connections_end = shutdown.clone().drop_guard();
    let mut ticks = executor.cluster.clock.ticks(POLL_PERIOD);
    loop {
        // Cancel safety: all branches only wait.
        tokio::select! {
            _ = ticks.tick() => {}
            () = tokio::time::sleep(SEARCH_PERIOD), if connections.is_empty() => {}
            () = shutdown.cancelled() => break,
        }
        let current = schedulers();
        let gone = connections.extract_if(|name, _| current.iter().all(|(other, _)| other != name));
        gone.for_each(|(_, (stop, _))| stop.cancel());
        for (name, scheduler) in &current {
            connections.entry(name.clone()).or_insert_with(|| {
                let stop = shutdown.child_token();
                let state = (executor.clone(), scheduler.clone(), stop.clone());
                let connection = restarting("scheduler connection", state, move |(executor, scheduler, stop)| {
                    Box::pin(connection(executor.clone(), scheduler.clone(), slots.max(1), stop.clone()))
                });
                (stop, tokio::spawn(spawn_roaming(connection)))
            });
        }
    }
    for (_, (_, task)) in connections {
        // The connections stop on the same token. A join error needs no handling.
        let _ = task.await;
    }
}

async fn connection(executor: Arc<Executor>, scheduler: Arc<dyn SchedulerApi>, slots: u32, stop: CancellationToken) {
    while !stop.is_cancelled() {
        if let Err(error) = session(&executor, &scheduler, slots, &stop).await {
            tracing::debug!(%error, "query scheduler is not reachable");
        }
        stop.run_until_cancelled(tokio::time::sleep(RECONNECT_PAUSE)).await;
    }
}

/// Serves one connection. Returns when the scheduler ends it, or after `stop` once the running tasks are done.
async fn session(
    executor: &Arc<Executor>,
    scheduler: &Arc<dyn SchedulerApi>,
    slots: u32,
    stop: &CancellationToken,
) -> Result<(), RpcError> {
    // Holds one outcome per CPU slot, plus two announcements.
    let (sender, receiver) = mpsc::channel(slots as usize + 2);
    let mut health = (executor.health)();
    send(&sender, ready(executor, slots, health)).await;
    let mut incoming = scheduler.work(ReceiverStream::new(receiver).boxed()).await?;
    let mut tasks = FuturesUnordered::new();
    let mut running = RunningTasks::new(executor.workers.clone(), admission_permits(executor, slots));
    let mut samples = tokio::time::interval(SAMPLE_PERIOD);
    samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut leaving = false;
    let mut health_checks = executor.cluster.clock.ticks(POLL_PERIOD);
    while !(leaving && running.is_empty()) {
        tokio::select! {
            message = incoming.next() => {
                let Some(message) = message.transpose()? else { return Ok(()) };
                match message.message {
                    Some(scheduler_message::Message::Start(start)) => {
                        let id = start.id;
                        let (jobs, task) = begin(executor.clone(), start, slots);
                        let (task, abort) = abortable(task);
                        tasks.push(spawn_roaming(task));
                        running.insert(id, abort, jobs);
                    }
                    Some(scheduler_message::Message::Cancel(cancel)) => {
                        // The slot is free immediately. The aborted task is joined below.
                        if let Some(cpu_ns) = running.remove(cancel.id) {
                            let done = pb::TaskDone { id: cancel.id, outcome: Some(Default::default()), cpu_ns };
                            send(&sender, worker_message::Message::Done(done)).await;
                        }
                    }
                    Some(scheduler_message::Message::Paused(paused)) => running.pause(paused.ids),
                    None => {}
                }
            }
            Some(done) = tasks.next() => {
                // An aborted task was reported when it was cancelled.
                if let Ok((id, outcome)) = done
                    && let Some(cpu_ns) = running.remove(id)
                {
                    let done = pb::TaskDone { id, outcome: Some(outcome), cpu_ns };
                    send(&sender, worker_message::Message::Done(done)).await;
                }
            }
            _ = samples.tick(), if !running.is_empty() => {
                if let Some(states) = running.sample(&executor.memory) {
                    send(&sender, worker_message::Message::States(states)).await;
                }
            }
            _ = health_checks.tick(), if !leaving => {
                let announced = std::mem::replace(&mut health, (executor.health)());
                if health != announced {
                    send(&sender, ready(executor, slots, health)).await;
                }
            }
            () = stop.cancelled(), if !leaving => {
                leaving = true;
                send(&sender, ready(executor, 0, health)).await;
            }
        }
    }
    // The scheduler ends its stream after reading ours to the end, which confirms the last outcomes.
    drop(sender);
    let ended = async { while incoming.next().await.is_some() {} };
    if tokio::time::timeout(CLOSE_TIMEOUT, ended).await.is_err() {
        tracing::debug!("query scheduler did not say goodbye");
    }
    Ok(())
}

async fn send(sender: &mpsc::Sender<Result<pb::WorkerMessage, RpcError>>, message: worker_message::Message) {
    // A send error can be ignored: if the scheduler has disconnected, its stream ends too.
    let _ = sender.send(Ok(pb::WorkerMessage { message: Some(message) })).await;
}

/// Announces how many tasks the querier takes at a time, and its health.
fn ready(executor: &Executor, slots: u32, health: Health) -> worker_message::Message {
    let is_well = (health != Health::Unknown).then_some(health == Health::Well);
    let admission_permits = admission_permits(executor, slots);
    worker_message::Message::Ready(pb::WorkerReady { querier: executor.id.clone(), slots, admission_permits, is_well })
}

fn admission_permits(executor: &Executor, slots: u32) -> u32 {
    states::admission_permits(slots, &executor.memory, executor.fetcher.thresholds.read_ahead_bytes)
}

/// Returns the jobs of a task, and the future that runs it.
fn begin(
    executor: Arc<Executor>,
    start: pb::TaskStart,
    slots: u32,
) -> (Jobs, impl Future<Output = (u64, pb::TaskOutcome)>) {
    let request = start.request.unwrap_or_default();
    let class = if request.is_rule { Class::Rule } else { Class::Query };
    let jobs = Jobs::of_task(Caller::new(class, &request.tenant, &request.request_id), slots as usize);
    let own_jobs = jobs.clone();
    let task = async move {
        let (request_id, traceparent) = (request.request_id.clone(), request.traceparent.clone());
        let work = execute(&executor, request, start.queued_ns, own_jobs);
        (start.id, skald_server::with_request(request_id.into(), &traceparent, work).await)
    };
    (jobs, task)
}

async fn execute(executor: &Executor, request: pb::ExecuteRequest, queued_ns: u64, jobs: Jobs) -> pb::TaskOutcome {
    let started = Instant::now();
    let timeout_ms = request.timeout_ms;
    let work = std::panic::AssertUnwindSafe(executor.execute(request, jobs)).catch_unwind();
    // A panic is a bug, but it must be reported to the scheduler or the slot would leak.
    let work = async { work.await.unwrap_or_else(|_| failed(500, "a task panicked")) };
    let mut outcome = match timeout_ms {
        0 => work.await,
        ms => tokio::select! {
            biased;
            outcome = work => outcome,
            outcome = deadline(executor, Duration::from_millis(ms)) => outcome,
        },
    };
    let stats = outcome.stats.get_or_insert_default();
    stats.queue_ns = queued_ns;
    stats.exec_ns = started.elapsed().as_nanos() as u64;
    outcome
}

/// Waits for the deadline of a task, and returns its outcome.
async fn deadline(executor: &Executor, timeout: Duration) -> pb::TaskOutcome {
    let margin = SICK_MARGIN.min(timeout / 2);
    tokio::time::sleep(timeout - margin).await;
    if (executor.health)() == Health::Sick {
        let cause = "cannot read the object store, or cannot reach ingesters or index gateways; its /status says which";
        return failed(503, &format!("the query timed out while querier {} {cause}", executor.id));
    }
    if executor.cluster.has_only_sick_gateways() {
        return failed(503, "the query timed out while no index gateway can read the object store");
    }
    tokio::time::sleep(margin).await;
    failed(504, "deadline exceeded")
}

fn failed(status: u16, message: &str) -> pb::TaskOutcome {
    pb::TaskOutcome::failed(status, ErrorCode::Other, message)
}
