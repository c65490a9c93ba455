//! Retention rules and delete requests: decides which rows a job may drop.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use skald_catalog::{DeleteChange, DeleteInForce, DeleteRequest, DeleteStatus, Entry, KeepClass, Root, kept_after};
use skald_limits::{DeletionMode, Limits};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Deletion, Keep, Retention, Visible};
use skald_segment::{Level, SectionEntry};

use crate::{config::CompactorConfig, deletions::Deletions, error::CompactError, rule_sets::RuleSets, time::Now};

/// Looks up a tenant's current limits.
pub(crate) type LimitsOf = Arc<dyn Fn(&TenantId) -> Arc<Limits> + Send + Sync>;

/// Estimates the period of a section's rows. Folds separate the periods, so the first stream stands for all.
pub(crate) fn likely_period(section: &SectionEntry, retention: &Retention) -> Keep {
    if section.level == Level::FLUSHED { retention.longest() } else { retention.of(&section.first) }
}

/// Effect of retention on a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    Expired,
    /// Depends on the section's streams.
    Unclear,
}

/// Decides from the catalog entry alone whether a section has expired at `now`.
pub(crate) fn fate(entry: &Entry, retention: &Retention, now: Timestamp) -> Fate {
    fate_at(entry, entry.section.tmax, retention, now)
}

/// Returns whether the catalog entry alone shows that no row of a section has expired at `now`.
pub(crate) fn keeps_all(entry: &Entry, retention: &Retention, now: Timestamp) -> bool {
    fate_at(entry, entry.section.tmin, retention, now) == Fate::Kept
}

/// Returns the fate of a section's rows at `time`.
fn fate_at(entry: &Entry, time: Timestamp, retention: &Retention, now: Timestamp) -> Fate {
    if time >= retention.shortest().since(now) {
        return Fate::Kept;
    }
    if time < retention.longest().since(now) {
        return Fate::Expired;
    }
    let Some(stored) = entry.keep else { return Fate::Unclear };
    let keep = if stored.seconds == 0 { Keep::Forever } else { Keep::For(Duration::from_secs(stored.seconds)) };
    let is_due = time < keep.since(now);
    if stored.rules == class(retention, keep).rules {
        if is_due { Fate::Expired } else { Fate::Kept }
    } else if stored.rules == partial_class(retention, keep).rules && !is_due {
        Fate::Kept
    } else {
        Fate::Unclear
    }
}

/// Snapshot of the retention rules and delete requests for one job.
#[derive(Clone)]
pub(crate) struct Rules {
    rule_sets: RuleSets,
    enabled: bool,
    /// Rows go by its trusted time. Neither a fast local clock nor a jump may expire them.
    now: Now,
    /// Requests whose rows may be removed.
    due: Vec<DeleteRequest>,
    /// Pending requests whose rows may not be removed yet.
    waiting: Vec<DeleteRequest>,
    /// Requests that would be due, had they not failed.
    failed: Vec<DeleteRequest>,
    deletions: Deletions,
    /// Finished requests. A stalled ingester or an older volume may still bring rows that match them.
    done: Vec<DeleteRequest>,
    /// Numbers of the requests that have failed in this job. Another queue may make `deletions` forget them meanwhile.
    failed_here: Arc<Mutex<BTreeSet<u64>>>,
    /// The job's root. Requests of later roots are not included.
    root: Arc<Root>,
}

impl Rules {
    /// The rules at `now`, with the `requests` of `root`.
    pub(crate) fn new(
        limits: &LimitsOf,
        rule_sets: &RuleSets,
        config: &CompactorConfig,
        now: Now,
        requests: Vec<DeleteInForce>,
        root: Arc<Root>,
        deletions: Deletions,
    ) -> Self {
        let record = rule_sets.record();
        let is_due = |request: &DeleteRequest| {
            now.created(request).later_by(config.delete_cancel_period) <= now.trusted
                && limits(&request.tenant).deletion_mode == DeletionMode::FilterAndDelete
                && !record.of(&request.tenant).keeps_deleted()
        };
        let mut due = Vec::new();
        let mut waiting = Vec::new();
        let mut done = Vec::new();
        for delete in requests {
            let request = DeleteRequest { number: delete.unique_number(), ..delete.request };
            match delete.status {
                DeleteStatus::Pending if !request.is_pending() || is_due(&request) => due.push(request),
                DeleteStatus::Pending => waiting.push(request),
                DeleteStatus::Finished | DeleteStatus::Forgotten => done.push(request),
                // It returns to the root with a higher number than this job's, so it will be applied to the output.
                DeleteStatus::Missing => {}
            }
        }
        let failed = due.extract_if(.., |request| deletions.failure(request).is_some()).collect();
        Self {
            rule_sets: rule_sets.clone(),
            enabled: config.retention_enabled,
            now,
            due,
            waiting,
            failed,
            deletions,
            done,
            failed_here: Arc::default(),
            root,
        }
    }

    /// Requests whose rows may be removed.
    pub(crate) fn due(&self) -> &[DeleteRequest] {
        &self.due
    }

    /// The rules by which the rows of `tenant` may be removed.
    pub(crate) fn retention(&self, tenant: &TenantId) -> Retention {
        if self.enabled { self.rule_sets.for_removal(tenant) } else { Retention::forever() }
    }

    /// Returns the filter for a tenant's rows in `from..=through`, and the requests that it applies.
    /// `is_fold` tells that the rows come from flushed objects.
    ///
    /// # Errors
    /// If a request is invalid. Its rows then stay hidden and must not be reported as removed.
    pub(crate) async fn visible(
        &self,
        tenant: &TenantId,
        retention: &Retention,
        (from, through): (Timestamp, Timestamp),
        is_fold: bool,
    ) -> Result<(Visible, Vec<DeleteRequest>), CompactError> {
        let requests: Vec<DeleteRequest> = (self.due.iter().chain(&self.done))
            .filter(|request| request.tenant == *tenant && request.overlaps(from, through))
            .cloned()
            .collect();
        let mut deletions = Vec::new();
        for (request, deletion) in requests.iter().zip(self.deletions.compile(&requests).await?) {
            // Queries apply a finished request only to flushed rows, so a fold must drop all that they hide.
            deletions.push(if is_fold && !request.is_pending() { deletion.hiding_undecided() } else { deletion });
        }
        Ok((Visible::new(retention.clone(), self.now(), deletions).cut_off(self.cutoff(tenant)), requests))
    }

    /// The time at which rows expire.
    pub(crate) fn now(&self) -> Timestamp {
        self.now.trusted
    }

    /// The time of the earliest row of `tenant` that retention by size keeps. A cutoff in the future removes nothing.
    pub(crate) fn cutoff(&self, tenant: &TenantId) -> Timestamp {
        let affordable = self.rule_sets.waiting_age_max().since(self.now());
        let given_up = self.root.hidden_before(tenant).unwrap_or(Timestamp::MIN).min(affordable);
        let cutoff = self.root.cutoff(tenant).max(given_up);
        if self.enabled && !self.now.is_ahead(cutoff) { cutoff } else { Timestamp::MIN }
    }

    /// Estimates the stored bytes that a rewrite of `sections` keeps.
    pub(crate) fn kept_bytes<'a>(&self, sections: impl IntoIterator<Item = &'a SectionEntry>) -> u64 {
        let kept = sections.into_iter().map(|section| {
            let tenant = &section.key.tenant;
            let retention = self.retention(tenant);
            // No expiry takes waiting rows from among those of longer periods, so a full disk has to find them.
            let period = if self.rule_sets.waiting_age_max() != Keep::Forever {
                likely_period(section, &retention)
            } else {
                retention.longest()
            };
            let since = period.since(self.now());
            kept_after(section, section.stored_bytes, since.max(self.cutoff(tenant)))
        });
        kept.sum()
    }

    /// Records the failure of `request`, if its `deletion` has failed.
    pub(crate) fn review(&self, request: &DeleteRequest, deletion: &Deletion) {
        if deletion.has_failed() {
            self.failed_here.lock().insert(request.number);
        }
        self.deletions.review(request, deletion);
    }

    fn has_failed(&self, request: &DeleteRequest) -> bool {
        self.deletions.failure(request).is_some() || self.failed_here.lock().contains(&request.number)
    }

    /// Returns the requests that have failed, in this job or before.
    pub(crate) fn failed(&self) -> impl Iterator<Item = &DeleteRequest> {
        self.failed.iter().chain(self.due.iter().filter(|request| self.has_failed(request)))
    }

    /// Returns a new request in place of a finished one that has failed, unless an equal one is pending. Queries apply
    /// only pending requests to folded rows.
    pub(crate) fn renewal(&self) -> Option<DeleteRequest> {
        let pending = self.due.iter().chain(&self.waiting).chain(&self.failed);
        let mut failed = self.done.iter().filter(|request| self.has_failed(request));
        let request = failed.find(|request| !pending.clone().any(|other| covers_same_rows(request, other)))?;
        // The time is part of a request's identity.
        let created_at = self.now().max(request.created_at.saturating_add(1));
        Some(DeleteRequest { created_at, sections: 0, rows: 0, finished_at: None, ..request.clone() })
    }

    /// Returns the retention class of a section that the job has written.
    pub(crate) fn class_of(&self, section: &SectionEntry, retention: &Retention) -> KeepClass {
        // All streams of a section have the same periods, so the first stream represents them.
        let mut shorter = retention.possible(&section.first);
        let longest = shorter.pop().unwrap_or(Keep::Forever);
        // The job has dropped all rows of the periods that have already passed.
        match shorter.into_iter().find(|keep| section.tmax >= keep.since(self.now())) {
            Some(next) => partial_class(retention, next),
            None => class(retention, longest),
        }
    }

    /// Number up to which all of the tenant's requests are applied to the job's output.
    pub(crate) fn applied(&self, tenant: &TenantId) -> u64 {
        let failed = self.failed().filter(|request| request.tenant == *tenant);
        failed.map(|request| request.number - 1).fold(self.attempted(tenant), u64::min)
    }

    /// Number up to which each of the tenant's requests is applied to the job's output, or has failed.
    pub(crate) fn attempted(&self, tenant: &TenantId) -> u64 {
        let first = self.waiting.iter().filter(|request| request.tenant == *tenant).map(|request| request.number).min();
        first.map_or(self.root.generation, |number| number - 1)
    }
}

fn covers_same_rows(a: &DeleteRequest, b: &DeleteRequest) -> bool {
    a.tenant == b.tenant && a.query == b.query && a.from == b.from && a.through == b.through
}

/// Per delete request, the sections rewritten or dropped and the rows removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Removed(BTreeMap<u64, (u64, u64)>);

impl Removed {
    pub(crate) fn add(&mut self, number: u64, sections: u64, rows: u64) {
        if rows > 0 {
            let sum = self.0.entry(number).or_default();
            *sum = (sum.0 + sections, sum.1 + rows);
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|(number, (sections, rows))| self.add(number, sections, rows));
    }

    /// Total of the rows removed.
    pub(crate) fn rows(&self) -> u64 {
        self.0.values().map(|(_, rows)| rows).sum()
    }

    /// Converts the counts into changes of the catalog.
    pub(crate) fn changes(&self) -> Vec<DeleteChange> {
        self.0.iter().map(|(&number, &(sections, rows))| DeleteChange::Removed { number, sections, rows }).collect()
    }
}

/// The class of rows to which `retention` gives the period `keep`.
pub(crate) fn class(retention: &Retention, keep: Keep) -> KeepClass {
    let seconds = match keep {
        Keep::For(period) => period.as_secs().max(1),
        Keep::Forever => 0,
    };
    KeepClass { seconds, rules: retention.fingerprint() as u32 }
}

/// The class of a section in which only some rows expire after `keep`, depending on their metadata. Its
/// fingerprint differs from that of [`class`], so no version drops such a section as a whole.
fn partial_class(retention: &Retention, keep: Keep) -> KeepClass {
    let whole = class(retention, keep);
    KeepClass { rules: !whole.rules, ..whole }
}
