//! What is known about the state of the volume: whether it agrees with the bucket, and which rows it has lost.
//!
//! A loss takes the ingester out of the witnesses at once. Its record waits here for the uploader, which stores it
//! before the next commit removes the evidence.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_catalog::{Extent, LossRecord, LossState, LossSubject, WINDOW_NS};
use skald_gossip::Lifecycler;
use skald_model::{LogPosition, Timestamp, Writer};
use skald_runtime::{Clock, MonotonicClock};
use skald_wal::{Damage, Summary};
use skald_wire::RpcError;
use tokio::{sync::watch, time::timeout};

use crate::{flush_failure::FlushFailure, metrics::Metrics};

/// Time that a read waits for the check. Covers the uploader's next attempt after the bucket has come back.
const READ_WAIT: Duration = Duration::from_secs(2);

/// Progress of the check of the volume against the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Check {
    /// The rows may be those of another cluster, so they are not served.
    Pending,
    /// Pending too, but the ring knows the volume, or it names no cluster.
    Trusted,
    Passed,
    /// The volume belongs to another cluster.
    Failed,
}

struct State {
    check: Check,
    /// Records that the bucket does not have yet, at most one per file.
    unreported: Vec<LossRecord>,
    /// Whether kept files have rows that are neither in the bucket nor in a memtable.
    lacks_rows: bool,
}

impl State {
    fn is_settled(&self) -> bool {
        self.check == Check::Passed && self.unreported.is_empty()
    }

    /// The reason not to serve reads.
    fn refusal(&self) -> Option<String> {
        match self.check {
            Check::Pending => Some(
                "the ingester could not yet check its WAL against the bucket, and serves no queries until it can"
                    .to_owned(),
            ),
            Check::Failed => Some(
                "the ingester's WAL belongs to another cluster; check ingester.wal.dir and storage_config".to_owned(),
            ),
            _ if self.lacks_rows => Some("the ingester is restoring lines that the object store has lost".to_owned()),
            // Once the record is stored, the gateways fail only the queries that need the rows.
            Check::Trusted | Check::Passed => {
                let open = self.unreported.iter().find(|loss| loss.state == LossState::Open)?;
                Some(format!("lines are lost, and the bucket has no record yet: {}: {}", open.subject, open.cause))
            }
        }
    }
}

/// Shared by replay, the uploader and the read path.
pub(crate) struct Integrity {
    state: watch::Sender<State>,
    has_replicas: bool,
    lifecycler: Arc<Lifecycler>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Clock,
    pub(crate) monotonic: MonotonicClock,
    pub(crate) flush_failure: FlushFailure,
}

impl Integrity {
    pub(crate) fn new(
        check: Check,
        has_replicas: bool,
        lifecycler: Arc<Lifecycler>,
        metrics: Arc<Metrics>,
        clock: Clock,
        monotonic: MonotonicClock,
    ) -> Self {
        let state = watch::Sender::new(State { check, unreported: Vec::new(), lacks_rows: false });
        Self { state, has_replicas, lifecycler, metrics, clock, monotonic, flush_failure: FlushFailure::default() }
    }

    pub(crate) fn check(&self) -> Check {
        self.state.borrow().check
    }

    pub(crate) fn set_check(&self, check: Check) {
        self.state.send_modify(|state| state.check = check);
    }

    pub(crate) fn set_lacks_rows(&self, lacks_rows: bool) {
        self.state.send_if_modified(|state| std::mem::replace(&mut state.lacks_rows, lacks_rows) != lacks_rows);
    }

    /// Notes damage to the WAL of `writer`.
    pub(crate) fn damaged(&self, writer: Writer, damage: Damage) {
        let extents = damage.lost.map_or_else(|| vec![Extent::UNKNOWN], extents_of);
        let state = match (extents.is_empty(), self.has_replicas) {
            (true, _) => LossState::Healed,
            (false, true) => LossState::Covered,
            (false, false) => LossState::Open,
        };
        self.metrics.corruptions.inc();
        if !extents.is_empty() {
            self.lifecycler.report_lost_rows();
        }
        self.add(LossSubject::Wal { writer, part: format!("file {}", damage.file) }, damage.cause, state, extents);
    }

    /// Notes that the WAL went on after the commit `last`, on a volume that is gone. Nothing says whether that held rows
    /// or whose, so the record fails no queries. A compactor finds out whether replicas had them.
    pub(crate) fn replaced(&self, last: LogPosition) {
        if self.lifecycler.record().writer.as_ref() == Some(&last.writer) {
            self.lifecycler.report_lost_rows();
        } else {
            self.lifecycler.report_lost_log();
        }
        let subject = LossSubject::Wal { writer: last.writer, part: format!("after object {}", last.seq) };
        let cause = "the WAL disk was rolled back, copied or replaced: lines that it had not flushed remain only on \
                     other replicas";
        let state = if self.has_replicas { LossState::Suspected } else { LossState::GivenUp };
        self.add(subject, cause, state, vec![Extent::UNKNOWN]);
    }

    fn add(&self, subject: LossSubject, cause: &str, state: LossState, extents: Vec<Extent>) {
        tracing::error!(
            %subject, state = state.name(),
            "WAL data may be lost: {cause}; `skaldctl bucket verify` shows the state of the loss"
        );
        let record = LossRecord::new(subject, cause, state, extents, Timestamp(self.clock.now_ns()));
        self.state.send_modify(|state| {
            if state.unreported.iter().all(|known| known.subject != record.subject) {
                state.unreported.push(record);
            }
        });
    }

    pub(crate) fn unreported(&self) -> Vec<LossRecord> {
        self.state.borrow().unreported.clone()
    }

    pub(crate) fn reported(&self, subject: &LossSubject) {
        self.state.send_modify(|state| state.unreported.retain(|loss| loss.subject != *subject));
    }

    /// Whether the check has passed and all losses are reported.
    pub(crate) fn is_settled(&self) -> bool {
        self.state.borrow().is_settled()
    }

    pub(crate) async fn settled(&self) {
        self.wait_until(State::is_settled).await;
    }

    pub(crate) async fn unsettled(&self) {
        self.wait_until(|state| !state.is_settled()).await;
    }

    pub(crate) fn serves_reads(&self) -> bool {
        self.state.borrow().refusal().is_none()
    }

    /// Fails if an answer could have the rows of another cluster, or lack rows without anybody noticing.
    pub(crate) async fn admit_read(&self) -> Result<(), RpcError> {
        if self.serves_reads() {
            return Ok(());
        }
        let _ = timeout(READ_WAIT, self.wait_until(|state| state.refusal().is_none())).await;
        self.state.borrow().refusal().map_or(Ok(()), |reason| Err(RpcError::Unavailable(reason)))
    }

    async fn wait_until(&self, done: fn(&State) -> bool) {
        // Cannot fail, because `self` holds the sender.
        let _ = self.state.subscribe().wait_for(done).await;
    }
}

/// Joins the times of lost records by tenant and window, which keeps the loss record small.
fn extents_of(lost: Vec<Summary>) -> Vec<Extent> {
    let mut extents = BTreeMap::new();
    for Summary { tenant, from, through } in lost {
        let key = (tenant.clone(), from.0.div_euclid(WINDOW_NS));
        let extent = extents.entry(key).or_insert(Extent { tenant: Some(tenant), from, through, rows: None });
        extent.from = extent.from.min(from);
        extent.through = extent.through.max(through);
    }
    extents.into_values().collect()
}
