//! Keeps an ingester's record in the [`Roster`] while it may hold unflushed rows, and removes outdated records.
//!
//! After a cold start, reads know a missing ingester only by that record. So an ingester takes no writes without one.

use super::registration::Registration;
use crate::{Roster, roster::Entry};
use skald_catalog::CatalogError;
use skald_model::Writer;
use skald_ring::{INGESTER_RING, Instance, State};
use skald_runtime::restarting;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::oneshot,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

/// Time that a start or a stop waits for the bucket. An ingester that has a record also works while the bucket is down.
const BUCKET_WAIT: Duration = Duration::from_secs(5);

/// Heartbeat timeouts after which an unchanged record is checked, in case it was deleted.
const CHECK_AFTER_TIMEOUTS: u32 = 10;

/// The running task.
pub(super) struct Enrolment {
    task: JoinHandle<Keeper>,
    keeper: Keeper,
}

impl Enrolment {
    /// Stores the record, and keeps it current until the registration stops.
    pub(super) async fn start(registration: Arc<Registration>, roster: Roster) -> Self {
        let bucket_answers = !registration.gossip.snapshot().awaits_restore();
        let (stored, first_write) = oneshot::channel();
        let keeper = Keeper { registration, roster };
        let state = (keeper.clone(), Some(stored));
        let task =
            tokio::spawn(restarting("ring record", state, |(keeper, stored)| Box::pin(keeper.clone().run(stored))));
        if bucket_answers {
            // The task reports a failure, and keeps trying.
            let _ = timeout(BUCKET_WAIT, first_write).await;
        }
        Self { task, keeper }
    }

    /// Whether the ingester would need a record in order to take writes.
    pub(super) fn needs_record(&self) -> bool {
        self.keeper.wanted().is_some()
    }

    /// Makes the last change, after the registration has stopped. The record stays only if the ingester `holds_rows`.
    pub(super) async fn finish(mut self, holds_rows: bool) {
        let last_change = async {
            let keeper = (&mut self.task).await.ok()?;
            // The WAL ends here, so a cold start can tell any earlier snapshot of it.
            let wal_position = keeper.registration.record.lock().wal_position;
            let last =
                if holds_rows { keeper.wanted().map(|record| Instance { wal_position, ..record }) } else { None };
            keeper.write(last.as_ref()).await.ok()
        };
        if timeout(BUCKET_WAIT, last_change).await.ok().flatten().is_none() {
            tracing::warn!(
                "cannot update the ingester's ring record in the bucket at shutdown; after a restart of the whole \
                 cluster, queries may need this ingester"
            );
        }
    }
}

impl Drop for Enrolment {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Whether the records of all departed members are deleted.
enum Cleanup {
    Done,
    Postponed,
}

#[derive(Clone)]
struct Keeper {
    registration: Arc<Registration>,
    roster: Roster,
}

impl Keeper {
    /// Stops only between writes, so that none arrives after the last change.
    async fn run(self, stored: &mut Option<oneshot::Sender<()>>) -> Self {
        let mut written = None;
        let mut check_at = Instant::now();
        let mut is_failing = false;
        loop {
            self.forget_former_names();
            let goal = (self.wanted(), self.departed());
            if written.as_ref() != Some(&goal) || Instant::now() >= check_at {
                let outcome = self.write(goal.0.as_ref()).await;
                if let (Err(error), false) = (&outcome, is_failing) {
                    tracing::warn!(
                        %error,
                        "cannot store the ingester's ring record in the bucket; retrying, and a new ingester takes no \
                         writes until then"
                    );
                }
                is_failing = outcome.is_err();
                if !is_failing {
                    self.registration.note_listed().await;
                }
                written = outcome.is_ok().then_some(goal);
                let timeouts = if matches!(outcome, Ok(Cleanup::Postponed)) { 1 } else { CHECK_AFTER_TIMEOUTS };
                check_at = Instant::now() + self.roster.config.heartbeat_timeout * timeouts;
            }
            if !is_failing && let Some(stored) = stored.take() {
                let _ = stored.send(());
            }
            let pause = sleep(self.registration.config.heartbeat_period);
            if self.registration.stop.run_until_cancelled(pause).await.is_none() {
                return self;
            }
        }
    }

    /// The record that the bucket should have.
    fn wanted(&self) -> Option<Instance> {
        let view = self.registration.gossip.view(INGESTER_RING, &self.roster.config);
        // Without the only ingester the ring is empty, which fails queries anyway. Its record would just block a single
        // process that returns under a new name.
        if self.roster.config.replication_factor == 1 && view.members().len() <= 1 {
            return None;
        }
        let mut record = self.registration.record.lock().to_stored();
        // Stored records do not say who has flushed, so a settled loss would count again after a cold start.
        let is_settled = !view.has_lost_rows(&record.id) && !self.registration.shares_loss_with_absent();
        if is_settled && !self.registration.gossip.snapshot().awaits_restore() {
            record.lost = None;
        }
        Some(record)
    }

    /// Ids and stamps of the members that have left or were forgotten.
    fn departed(&self) -> Vec<(String, u64)> {
        let rings = self.registration.gossip.snapshot();
        let left = rings.records(INGESTER_RING).filter(|record| record.instance.state == State::Left);
        left.map(|record| (record.instance.id.clone(), record.instance.stamp)).collect()
    }

    /// Forgets restored members whose volume this ingester has under another name.
    fn forget_former_names(&self) {
        // The log that the volume had at the start, since a renamed ingester soon begins a new one.
        let own = &self.registration.config;
        let rings = self.registration.gossip.snapshot();
        for other in rings.records(INGESTER_RING).map(|record| &record.instance) {
            if other.is_restored() && other.state != State::Left && other.id != own.id && other.writer == own.writer {
                // The volume may be an older copy.
                self.registration.write(Instance::lose_rows);
                self.registration.gossip.forget_former_name(INGESTER_RING, &other.id);
            }
        }
    }

    /// Makes `wanted` the only record of this ingester, and removes those of departed members.
    async fn write(&self, wanted: Option<&Instance>) -> Result<Cleanup, CatalogError> {
        let entries = self.roster.objects.load().await?;
        let own = self.registration.record.lock().clone();
        // The start could not see this if the bucket was down.
        if own.lost.is_none() && entries.iter().any(|entry| had_another_volume(&entry.record, &own)) {
            self.registration.write(Instance::lose_rows);
        }
        let kept = match wanted {
            Some(wanted) => self.store(wanted, &entries).await?,
            None => None,
        };
        if self.is_displaced() {
            return Ok(Cleanup::Done);
        }
        if wanted.is_none() && self.registration.stop.is_cancelled() {
            self.registration.note_unlisted().await;
        }
        let departed = self.departed();
        let (mut outdated, mut of_departed) = (Vec::new(), Vec::new());
        for Entry { key, record, writer } in entries {
            let is_own = record.id == own.id || (record.addr.is_empty() && record.writer == own.writer);
            let has_departed = departed.iter().any(|(id, stamp)| *id == record.id && *stamp > record.stamp);
            if is_own && kept.as_ref() != Some(&key) {
                outdated.push(key);
            } else if has_departed && !is_own {
                of_departed.push((key, writer));
            }
        }
        let needed = if of_departed.is_empty() { Vec::new() } else { self.logs_that_need_records().await };
        let (postponed, settled): (Vec<_>, Vec<_>) = of_departed.into_iter().partition(|(_, log)| needed.contains(log));
        outdated.extend(settled.into_iter().map(|(key, _)| key));
        self.roster.objects.delete(&outdated).await?;
        Ok(if postponed.is_empty() { Cleanup::Done } else { Cleanup::Postponed })
    }

    /// A cold start loses the tombstones of forgotten ingesters. So their records stay until their rows are safe on the
    /// other replicas, or the catalog has the loss. Otherwise queries would omit those rows without a warning.
    async fn logs_that_need_records(&self) -> Vec<Writer> {
        let at_risk = self.registration.gossip.snapshot().logs_at_risk(&self.roster.config);
        if at_risk.is_empty() {
            return Vec::new();
        }
        // An unreadable catalog must not keep this ingester from taking writes.
        let given_up = self.roster.objects.given_up().await.unwrap_or_default();
        at_risk.into_iter().map(|log| log.writer).filter(|writer| !given_up.contains(writer)).collect()
    }

    /// True once the name, and with it the stored record, belongs to another process. Any heartbeat can reveal that.
    fn is_displaced(&self) -> bool {
        self.registration.config.displaced.is_cancelled()
    }

    /// Returns the key of `wanted`, which is stored unless `entries` have it.
    async fn store(&self, wanted: &Instance, entries: &[Entry]) -> Result<Option<String>, CatalogError> {
        if let Some(entry) = entries.iter().find(|entry| entry.record.to_stored() == *wanted) {
            return Ok(Some(entry.key.clone()));
        }
        let Some(writer) = &wanted.writer else { return Ok(None) };
        let rings = self.registration.gossip.snapshot();
        let stamp = rings.get(INGESTER_RING, &wanted.id).map_or(0, |record| record.instance.stamp);
        // A heartbeat makes the live record newer than the stored one, and gives the next version another key.
        self.registration.heartbeat();
        if self.is_displaced() {
            return Ok(None);
        }
        self.roster.objects.put(writer, &Instance { stamp, ..wanted.clone() }).await.map(Some)
    }
}

/// True if `stored` is the record of an earlier run of `own`, with another log.
fn had_another_volume(stored: &Instance, own: &Instance) -> bool {
    stored.id == own.id && stored.incarnation != own.incarnation && stored.writer != own.writer
}
