//! What may be forgotten while rows are written anew.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_catalog::{DeleteChange, DeleteRequest, Entry, KeepClass};
use skald_limits::{DeletionMode, Limits};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Deletion, Keep, Retention, Visible};

use crate::{config::CompactorConfig, error::CompactError};

/// The limits of a tenant as they are now.
pub type LimitsOf = Arc<dyn Fn(&TenantId) -> Arc<Limits> + Send + Sync>;

/// How long the rows of a tenant are kept.
pub(crate) fn retention(limits: &LimitsOf, enabled: bool, tenant: &TenantId) -> Retention {
    if !enabled {
        return Retention::forever();
    }
    Retention::new(&limits(tenant)).unwrap_or_else(|error| {
        // Limits are checked when they are read; where that failed, nothing is deleted.
        tracing::error!(%tenant, %error, "retention rules cannot be used");
        Retention::forever()
    })
}

/// What is to become of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    Expired,
    /// Only its streams can tell.
    Unclear,
}

/// Whether a section has expired at `now`.
pub(crate) fn fate(entry: &Entry, retention: &Retention, now: Timestamp) -> Fate {
    let newest = entry.section.tmax;
    if newest >= retention.shortest().since(now) {
        return Fate::Kept;
    }
    if newest < retention.longest().since(now) {
        return Fate::Expired;
    }
    match entry.keep {
        Some(stored) if stored.rules == class(retention, Keep::Forever).rules => {
            let keep = if stored.seconds == 0 { Keep::Forever } else { Keep::For(Duration::from_secs(stored.seconds)) };
            if newest < keep.since(now) { Fate::Expired } else { Fate::Kept }
        }
        _ => Fate::Unclear,
    }
}

/// The rules by which one job forgets.
#[derive(Clone)]
pub(crate) struct Rules {
    limits: LimitsOf,
    enabled: bool,
    /// The bucket's time, or one before it: a clock that runs ahead must not make rows expire.
    now: Timestamp,
    /// Requests whose rows may be removed.
    due: Vec<DeleteRequest>,
    /// Requests that must wait.
    waiting: Vec<DeleteRequest>,
    /// Requests that are done: an ingester that stood still may bring back what they meant.
    done: Vec<DeleteRequest>,
    /// The root that the job stands on: requests of later ones are not known.
    generation: u64,
}

impl Rules {
    /// The rules at `now`, with the `requests` of root `generation`.
    pub(crate) fn new(
        limits: &LimitsOf,
        config: &CompactorConfig,
        now: Timestamp,
        requests: &[DeleteRequest],
        generation: u64,
    ) -> Self {
        let is_due = |request: &DeleteRequest| {
            request.created_at.later_by(config.delete_cancel_period) <= now
                && limits(&request.tenant).deletion_mode == DeletionMode::FilterAndDelete
        };
        let (pending, done): (Vec<_>, _) = requests.iter().cloned().partition(DeleteRequest::is_pending);
        let (due, waiting) = pending.into_iter().partition(is_due);
        Self { limits: limits.clone(), enabled: config.retention_enabled, now, due, waiting, done, generation }
    }

    /// Requests whose rows may be removed.
    pub(crate) fn due(&self) -> &[DeleteRequest] {
        &self.due
    }

    pub(crate) fn retention(&self, tenant: &TenantId) -> Retention {
        retention(&self.limits, self.enabled, tenant)
    }

    /// What of a tenant's rows of `from..=through` is to be kept, and the numbers of the requests in it.
    ///
    /// # Errors
    /// When a request cannot be understood: its rows stay hidden, and nothing may claim that they are gone.
    pub(crate) fn visible(
        &self,
        tenant: &TenantId,
        retention: &Retention,
        (from, through): (Timestamp, Timestamp),
    ) -> Result<(Visible, Vec<u64>), CompactError> {
        let (mut numbers, mut deletions) = (Vec::new(), Vec::new());
        let requests = self.due.iter().chain(&self.done);
        for request in requests.filter(|request| request.tenant == *tenant && request.overlaps(from, through)) {
            numbers.push(request.number);
            let deletion = Deletion::new(&request.query, request.from, request.through)?;
            deletions.push(match request.is_pending() {
                true => deletion,
                // What is pushed again after a request is done is new.
                false => deletion.arrived_by(u64::try_from(request.created_at.0).unwrap_or(0)),
            });
        }
        Ok((Visible::new(retention.clone(), self.now, deletions), numbers))
    }

    /// Up to which request all are applied to rows of the tenant that a job writes.
    pub(crate) fn applied(&self, tenant: &TenantId) -> u64 {
        let first = self.waiting.iter().filter(|request| request.tenant == *tenant).map(|request| request.number).min();
        first.map_or(self.generation, |number| number - 1)
    }
}

/// What was removed for delete requests: sections written anew or dropped, and rows, by request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Removed(BTreeMap<u64, (u64, u64)>);

impl Removed {
    pub(crate) fn add(&mut self, number: u64, sections: u64, rows: u64) {
        if rows > 0 {
            let sum = self.0.entry(number).or_default();
            *sum = (sum.0 + sections, sum.1 + rows);
        }
    }

    /// Rows of all requests.
    pub(crate) fn rows(&self) -> u64 {
        self.0.values().map(|(_, rows)| rows).sum()
    }

    /// As changes of the catalog.
    pub(crate) fn changes(&self) -> Vec<DeleteChange> {
        let change =
            |(&number, &(sections, rows)): (&u64, &(u64, u64))| DeleteChange::Removed { number, sections, rows };
        self.0.iter().map(change).collect()
    }
}

/// The class of rows that are kept for `keep` by `retention`.
pub(crate) fn class(retention: &Retention, keep: Keep) -> KeepClass {
    let seconds = match keep {
        Keep::For(period) => period.as_secs().max(1),
        Keep::Forever => 0,
    };
    KeepClass { seconds, rules: retention.fingerprint() as u32 }
}
