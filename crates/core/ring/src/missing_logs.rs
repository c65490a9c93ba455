//! Finds the ingesters that may have had the last replicas of acknowledged rows.
//!
//! An ingester that is forgotten, is silent or has lost its volume takes the rows of one period with it: from its last
//! flush to its last heartbeat. A row is on a write quorum, so it can be missing only if the periods of that many
//! ingesters, or zones, overlap. With replication factor 3, and `=` for the periods:
//!
//! ```text
//! a ====            a ====
//! b        ====     b   ====
//!   no row is lost    rows of the overlap may be lost
//! ```

use crate::{INGESTER_RING, Instance, RingConfig, Rings, State};
use skald_model::Writer;
use std::collections::BTreeSet;

/// The log of an absent ingester, whose unflushed rows may have no other replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingLog {
    /// Its writer.
    pub writer: Writer,
    /// Those rows were acknowledged before this time, in ms since the epoch.
    pub until_ms: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Forgotten,
    Silent,
    LostVolume,
}

/// The times at which an ingester accepted rows that it cannot supply.
struct Period<'a> {
    instance: &'a Instance,
    cause: Cause,
    from_ms: u64,
    to_ms: u64,
}

impl Rings {
    /// Returns the logs that reads do without because ingesters were forgotten beyond what replication tolerates.
    ///
    /// A read no longer counts a forgotten ingester as failed, so it may also do without another that `is_silent`.
    pub fn missing_logs(
        &self,
        now_ms: u64,
        config: &RingConfig,
        is_silent: impl Fn(&Instance) -> bool,
    ) -> Vec<MissingLog> {
        let timeout_ms = config.heartbeat_timeout.as_millis() as u64;
        if !self.ingesters().any(|instance| instance.forgotten) {
            return Vec::new();
        }
        let mut periods = self.lost_volumes(timeout_ms);
        for instance in self.ingesters().filter(|instance| !instance.holds_nothing) {
            let from_ms = instance.flushed_ms;
            if self.is_gone(instance, now_ms, timeout_ms) {
                // A record from the bucket has no heartbeat. The stamp of its tombstone is the time of forgetting.
                let to_ms = if instance.is_restored() {
                    instance.stamp
                } else {
                    instance.heartbeat_ms.saturating_add(timeout_ms)
                };
                periods.push(Period { instance, cause: Cause::Forgotten, from_ms, to_ms });
            } else if is_silent(instance) {
                periods.push(Period { instance, cause: Cause::Silent, from_ms, to_ms: u64::MAX });
            }
        }
        let mut missing: Vec<MissingLog> = Vec::new();
        for group in beyond_tolerance(&periods, config) {
            let forgotten = group.iter().filter(|period| period.cause == Cause::Forgotten);
            let Some(last_ms) = forgotten.map(|period| period.to_ms).max() else { continue };
            for period in group.iter().filter(|period| period.cause != Cause::LostVolume) {
                let Some(writer) = period.instance.writer.clone() else { continue };
                let until_ms = period.to_ms.min(last_ms);
                match missing.iter_mut().find(|log| log.writer == writer) {
                    Some(log) => log.until_ms = log.until_ms.max(until_ms),
                    None => missing.push(MissingLog { writer, until_ms }),
                }
            }
        }
        missing
    }

    /// Returns the logs that would be missing if all remaining ingesters were lost too. A forgotten ingester is among
    /// them until the others have flushed their replicas of its rows.
    pub fn logs_at_risk(&self, config: &RingConfig) -> Vec<MissingLog> {
        self.missing_logs(u64::MAX, config, |instance| instance.state != State::Left)
    }

    /// Whether a silent or forgotten ingester may have the last replicas of rows that `own` has lost. Without the record of
    /// that loss, the other ingester would count as a failure that replication tolerates.
    pub fn shares_loss_with_absent(&self, own: &Instance, now_ms: u64, config: &RingConfig) -> bool {
        let timeout_ms = config.heartbeat_timeout.as_millis() as u64;
        let absent = self.records(INGESTER_RING).filter(|record| match record.instance.state {
            State::Left => record.instance.has_unsealed_log(),
            _ => now_ms.saturating_sub(record.seen_ms) > timeout_ms,
        });
        let holders = absent.map(|record| &*record.instance).filter(|other| !other.holds_nothing);
        config.replication_factor > 1 && own.unresolved_loss(holders, timeout_ms).is_some()
    }

    /// Returns the number of volumes that were lost since `since_ms`, provided that replicas had time to flush between
    /// these losses. Returns `None` if too many were lost at once.
    pub fn volumes_lost_in_turn(&self, since_ms: u64, config: &RingConfig) -> Option<usize> {
        let mut periods = self.lost_volumes(config.heartbeat_timeout.as_millis() as u64);
        periods.retain(|period| period.to_ms >= since_ms);
        beyond_tolerance(&periods, config).next().is_none().then_some(periods.len())
    }

    fn ingesters(&self) -> impl Iterator<Item = &Instance> {
        self.records(INGESTER_RING).map(|record| &*record.instance)
    }

    fn lost_volumes(&self, timeout_ms: u64) -> Vec<Period<'_>> {
        let mut periods = Vec::new();
        for instance in self.ingesters() {
            if let Some(lost) = instance.lost {
                let to_ms = lost.ended_ms.saturating_add(timeout_ms);
                periods.push(Period { instance, cause: Cause::LostVolume, from_ms: lost.flushed_ms, to_ms });
            }
        }
        periods
    }

    /// Whether `instance` is forgotten, reads no longer ask it, and no member has its volume under another name.
    fn is_gone(&self, instance: &Instance, now_ms: u64, timeout_ms: u64) -> bool {
        let mut members = self.ingesters().filter(|other| other.state != State::Left);
        instance.forgotten
            && now_ms.saturating_sub(instance.heartbeat_ms) > timeout_ms
            && !members.any(|other| other.writer == instance.writer)
    }
}

/// Returns the groups of `periods` that share a moment, and are in more zones, or ingesters, than a read can do without.
fn beyond_tolerance<'a>(periods: &'a [Period<'a>], config: &RingConfig) -> impl Iterator<Item = Vec<&'a Period<'a>>> {
    // Periods that share a moment also share the latest of their starts.
    let at = |time_ms: u64| periods.iter().filter(move |period| (period.from_ms..=period.to_ms).contains(&time_ms));
    periods.iter().map(move |start| at(start.from_ms).collect::<Vec<_>>()).filter(|group| {
        let instances = group.iter().map(|period| period.instance);
        let domains: BTreeSet<_> = instances.map(|it| if config.zone_awareness { &it.zone } else { &it.id }).collect();
        domains.len() > config.tolerated_failures()
    })
}
