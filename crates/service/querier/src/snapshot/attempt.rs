//! One attempt at a task: its tenant, limits, memory budget and cost.

mod basis;

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use parking_lot::Mutex;
use skald_limits::Limits;
use skald_logql::{Budget, Optimizations};
use skald_model::{ErrorCode, Rows, TenantId, TimeRange, Timestamp, Writer};
use skald_retention::{Deletion, Retention, Visible};
use skald_segment::PageRead;
use skald_server::Workers;
use skald_wire::pb;

use self::basis::Views;

use crate::{
    cluster::Cluster,
    cost::{TaskCost, add},
    cpu::Compute,
    error::Failure,
    fetcher::{Fetcher, Object, Read, Regions},
    responder::Responder,
};

/// Context of one attempt at a task.
pub(crate) struct Attempt {
    pub(crate) tenant: TenantId,
    pub(crate) limits: Arc<Limits>,
    /// Cost of the task, including its earlier attempts.
    pub(crate) cost: Arc<TaskCost>,
    /// Memory budget of the attempt.
    pub(crate) budget: Budget,
    /// The time at which retention and templates are evaluated.
    pub(crate) now: Timestamp,
    workers: Workers,
    /// Hidden from queries, which can reach rows only through a snapshot.
    pub(super) storage: Storage,
    /// Object and encoded entry of each section in the bucket that the attempt has opened.
    pub(super) opened: Mutex<Vec<(Arc<str>, Bytes)>>,
    /// The regions of all sections that the attempt has opened.
    pub(super) regions: Mutex<Regions>,
    /// The views that the attempt has read.
    pub(super) views: Mutex<Views>,
    /// The times at which the tenant's results may lack rows, according to these views.
    omissions: Mutex<Vec<pb::Omission>>,
    /// Logs of which a view has reported a lost object.
    lost_writers: Mutex<Vec<Writer>>,
    /// The ingester of each object with memory sections.
    pub(super) offered: Mutex<HashMap<String, Arc<Responder>>>,
}

/// Access to a tenant's rows, and the rules that hide some of them.
#[derive(Clone)]
pub(crate) struct Storage {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) fetcher: Arc<Fetcher>,
    pub(crate) retention: Retention,
    pub(crate) deletions: Arc<KnownDeletions>,
    /// Ingesters that failed during an earlier attempt.
    pub(crate) excluded: HashSet<String>,
    /// Whether ingesters may offer memory sections in place of rows. Cleared after [`Failure::SectionGone`].
    pub(crate) takes_sections: bool,
    /// Whether only the columns that plans name are fetched. Cleared once a plan has missed one.
    pub(crate) trusts_plans: bool,
    /// Objects on which earlier attempts have failed.
    pub(crate) unreadable: Vec<pb::UnreadableObject>,
}

/// The pending delete requests of each tenant that has any, according to its last view. A snapshot must choose the
/// columns that it asks of the ingesters before it has a view of its own.
pub(crate) type KnownDeletions = Mutex<HashMap<TenantId, Vec<pb::Deletion>>>;

impl Compute for Attempt {
    fn workers(&self) -> &Workers {
        &self.workers
    }
}

impl Attempt {
    pub(crate) fn new(
        tenant: TenantId,
        limits: Arc<Limits>,
        cost: Arc<TaskCost>,
        budget: Budget,
        now: Timestamp,
        workers: Workers,
        storage: Storage,
    ) -> Arc<Self> {
        Arc::new(Self {
            tenant,
            limits,
            cost,
            budget,
            now,
            workers,
            storage,
            opened: Mutex::default(),
            regions: Mutex::default(),
            views: Mutex::default(),
            omissions: Mutex::default(),
            lost_writers: Mutex::default(),
            offered: Mutex::default(),
        })
    }

    /// Returns whether the task may take fast paths.
    pub(crate) fn optimizations(&self) -> Optimizations {
        self.cost.optimizations
    }

    /// Temporarily reserves `bytes` on top of the charged memory. They do not count towards the tenant's limit.
    ///
    /// # Errors
    /// If the process is out of memory.
    pub(crate) fn reserve(&self, bytes: u64) -> Result<(), Failure> {
        let result = self.budget.share().map_or(Ok(()), |share| share.hold(self.budget.held() + bytes));
        result.map_err(|shortage| Failure::busy(shortage.to_string()))
    }

    /// Waits until the attempt is evicted because the process is out of memory, and returns that failure.
    pub(crate) async fn out_of_memory(&self) -> Failure {
        match self.budget.share() {
            Some(share) => Failure::busy(share.ended().await.to_string()),
            None => std::future::pending().await,
        }
    }

    /// Returns the tenant's pending delete requests according to its last view.
    pub(super) fn known_deletions(&self) -> Vec<pb::Deletion> {
        self.storage.deletions.lock().get(&self.tenant).cloned().unwrap_or_default()
    }

    pub(super) fn remember_deletions(&self, pending: &[pb::Deletion]) {
        let mut known = self.storage.deletions.lock();
        if pending.is_empty() {
            known.remove(&self.tenant);
        } else {
            known.insert(self.tenant.clone(), pending.to_vec());
        }
    }

    /// Returns the filter that hides the tenant's expired rows, and those of the delete `requests`.
    ///
    /// # Errors
    /// If a delete request cannot be parsed. Ignoring it would expose deleted rows.
    pub(super) async fn visible_rows(self: &Arc<Self>, requests: Vec<pb::Deletion>) -> Result<Visible, Failure> {
        // Only delete requests take CPU time here: their queries are compiled.
        if requests.is_empty() {
            return Ok(self.retained_rows());
        }
        let deletions = match self.storage.fetcher.caches.deletions.take(&requests) {
            Some(compiled) => compiled,
            None => self.compute(move |_, _| requests.iter().map(compile).collect::<Result<Vec<_>, _>>()).await?.into(),
        };
        Ok(Visible::new(self.storage.retention.clone(), self.now, deletions))
    }

    /// Notes the `omissions` of a snapshot of the times `read`. Times that have expired lack nothing.
    pub(super) fn add_omissions(&self, omissions: &[pb::Omission], read: TimeRange) {
        let mut known = self.omissions.lock();
        for omission in omissions {
            let (earliest, to) = self.retained_range((Timestamp::MIN, Timestamp(omission.to_ns)));
            let from = earliest.max(Timestamp(omission.from_ns));
            let omission = pb::Omission { is_read: from.max(read.0) < to.min(read.1), ..*omission };
            if from < to && !known.contains(&omission) {
                known.push(omission);
            }
        }
    }

    /// See [`pb::TaskOutcome::omissions`].
    pub(crate) fn omissions(&self) -> Vec<pb::Omission> {
        self.omissions.lock().clone()
    }

    pub(super) fn add_lost_writers(&self, writers: &[Writer]) {
        let mut known = self.lost_writers.lock();
        known.extend_from_slice(writers);
        known.sort_unstable();
        known.dedup();
    }

    pub(super) fn lost_writers(&self) -> Vec<Writer> {
        self.lost_writers.lock().clone()
    }

    /// Returns the filter that hides only expired rows.
    pub(super) fn retained_rows(&self) -> Visible {
        Visible::new(self.storage.retention.clone(), self.now, Vec::new())
    }

    /// Moves the start of a range past the times that have expired in all streams, or are beyond the lookback.
    pub(super) fn retained_range(&self, (from, to): TimeRange) -> TimeRange {
        (from.max(self.retained_rows().earliest()).max(self.lookback_start()), to)
    }

    /// Returns the earliest time that the tenant may query. The frontend moves the start of a query there, but ranges
    /// and offsets reach back from the start.
    pub(super) fn lookback_start(&self) -> Timestamp {
        let lookback = self.limits.max_query_lookback;
        if lookback.is_zero() { Timestamp::MIN } else { self.now.earlier_by(lookback.duration()) }
    }

    /// Returns the object `name` with the place to read it from.
    pub(super) fn locate<'a>(&self, name: &'a str) -> Object<'a> {
        Object { name, ingester: self.offered.lock().get(name).cloned() }
    }

    /// Describes a read of the `parts` of an object, which are cached as they are, as values of this `kind`.
    pub(super) fn read<'a>(&'a self, kind: &'static str, object: &'a str, parts: Vec<&'a [Range<u64>]>) -> Read<'a> {
        let Self { cost, tenant, .. } = self;
        let region = self.regions.lock().around(object, &parts);
        Read { cost, tenant, object: self.locate(object), region, kind, area: None, parts, other_readers: 0 }
    }

    /// Returns the bytes of each range of `read`.
    pub(super) async fn fetch(&self, read: Read<'_>) -> Result<Vec<Bytes>, Failure> {
        self.storage.fetcher.look_up(read).await.finish().await
    }

    /// Returns `ranges` of a section's text filters or sketches. Given their `area`, it also fetches the bytes between them,
    /// which saves requests and serves later searches.
    pub(super) async fn fetch_filters(
        &self,
        object: &str,
        area: Option<&Range<u64>>,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        /// A search reads about a twentieth of the filters, and the next ones read the rest.
        const LATER_SEARCHES: u64 = 20;
        let other_readers = if area.is_some() { LATER_SEARCHES } else { 0 };
        self.fetch(Read { area: area.cloned(), other_readers, ..self.read("filter", object, vec![ranges]) }).await
    }

    /// Counts processed rows and enforces the tenant's read limit for this task. The frontend enforces it for the sum
    /// of all tasks.
    ///
    /// # Errors
    /// If the task has exceeded the limit.
    pub(super) fn meter(&self, rows: u64, bytes: u64, metadata_bytes: u64) -> Result<(), Failure> {
        debug_assert!(metadata_bytes <= bytes, "the bytes include those of metadata");
        add(&self.cost.rows, rows);
        add(&self.cost.bytes, bytes);
        add(&self.cost.metadata_bytes, metadata_bytes);
        if self.cost.without_read_limit {
            return Ok(());
        }
        let error = self.limits.query_bytes_error(self.cost.bytes.load(Ordering::Relaxed));
        error.map_or(Ok(()), |text| Err(Failure::refused(ErrorCode::QueryLimit, text)))
    }

    pub(super) fn meter_rows(&self, rows: &Rows) -> Result<(), Failure> {
        self.meter(rows.len() as u64, rows.raw_bytes(), rows.metadata.value_bytes() as u64)
    }

    /// Meters the rows that `stubs` stand for.
    pub(super) fn meter_stubs(&self, stubs: &Rows) -> Result<(), Failure> {
        let (line_bytes, metadata_bytes) = stubs.stubbed_bytes();
        self.meter(stubs.len() as u64, line_bytes + metadata_bytes, metadata_bytes)
    }

    /// Meters some `selected` rows of a page, with a proportional share of its bytes.
    pub(super) fn meter_share(&self, page: &PageRead, selected: u64) -> Result<(), Failure> {
        let (rows, bytes) = page.size();
        self.meter(selected, bytes * selected / rows.max(1), 0)
    }
}

fn compile(request: &pb::Deletion) -> Result<Deletion, Failure> {
    Deletion::new(&request.query, Timestamp(request.from_ns), Timestamp(request.through_ns))
        .map(|deletion| deletion.hiding_undecided().arrived_by((request.arrived_by > 0).then_some(request.arrived_by)))
        .map_err(|error| Failure::internal(format!("delete request: {error}")))
}
