//! Retention by size: commits the cutoffs, and reports how far back rows reach and which changes are
//! pending. Expiry then removes the rows.

use std::{collections::HashSet, sync::Arc, time::Duration};

use skald_catalog::{Change, Content, Entry};
use skald_model::Timestamp;
use skald_retention::{Cause, RetentionRecord, TrustedTime};

use super::{context::Context, merge::rewrite_group};
use crate::{
    config::CompactorConfig,
    disk::DiskSpace,
    error::CompactError,
    metrics::PENDING_SERIES_MAX,
    overlaps::Overlap,
    pending::{self, PendingChange},
    schedule::Schedule,
    sizes::{LIMIT_SUSPENDED, Plan},
    summary::FoldSummary,
    time::Now,
};

/// Keeps the cutoffs up to date.
pub(crate) struct CutJob {
    schedule: Schedule,
    /// Monotonic time since which a cutoff has lain in the future.
    ahead_since: Option<Duration>,
    /// The record at the last run, and that under which the pending cutoffs were planned.
    seen: Arc<RetentionRecord>,
    planned: Arc<RetentionRecord>,
    /// The pending changes that are logged already.
    logged: Vec<PendingChange>,
}

impl CutJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        let schedule = Schedule::every(config.retention_interval);
        Self { schedule, ahead_since: None, seen: Arc::default(), planned: Arc::default(), logged: Vec::new() }
    }

    /// Checks the sizes if that is due or `forced`, or if the settings have changed. Returns `None` if nothing changes.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        if !forced && !self.schedule.is_due(context.clock.now()) && !context.rule_sets.has_changed_since(&self.seen) {
            return Ok(None);
        }
        self.schedule.restart(context.clock.now());
        self.seen = context.rule_sets.record();
        if let Some(disk) = context.sizes.disk().await {
            report_disk(context, disk).await;
            if let Some(warning) = context.sizes.warning(disk, context.config.retention_enabled) {
                tracing::warn!("{warning}");
            }
        }
        let outcome = self.apply_limits(context, forced).await;
        context.metrics.reach(context.state.view().content(), Timestamp(context.wall_clock.now_ns()));
        self.report_pending(context).await?;
        outcome
    }

    /// Sets the metric of the pending changes that may be mistakes, and warns of new ones.
    async fn report_pending(&mut self, context: &Context) -> Result<(), CompactError> {
        let (record, content) = (self.seen.clone(), context.state.content());
        let pending_cutoffs = content.root().pending_cutoffs.clone();
        let mut changes = pending::find(&context.sizes.kept_rows, record, content, pending_cutoffs).await?;
        changes.retain(|change| change.cause == Cause::Changed);
        changes.truncate(PENDING_SERIES_MAX);
        context.metrics.pending(&changes);
        for PendingChange { tenant, id, removal_at, .. } in changes.iter().filter(|it| !self.logged.contains(it)) {
            let removal_at = jiff::Timestamp::from_millisecond(removal_at.as_millis()).unwrap_or_default();
            tracing::warn!(
                %tenant,
                change = id,
                %removal_at,
                "a change of the retention settings hides lines of this tenant, and will remove them; if it is a \
                 mistake, restore the earlier settings before that time"
            );
        }
        self.logged = changes;
        Ok(())
    }

    async fn apply_limits(&mut self, context: &mut Context, forced: bool) -> Result<Option<FoldSummary>, CompactError> {
        if !context.config.retention_enabled || !has_limits(context, &context.state.content()) {
            return commit(context, Plan::default()).await;
        }
        context.refresh_bucket_time().await?;
        let now = context.now();
        // The cut goes on if a merge fails.
        let merged = merge_overlaps(context, now, forced).await;
        let content = context.state.content();
        let mut start = Plan::of(content.root());
        if !Arc::ptr_eq(&self.planned, &self.seen) {
            // A corrected size brings lines back, even if it is still below the earlier one.
            start.pending.clear();
        }
        let mut plan = context.sizes.cutoffs(context.state.catalog(), &content, start, now).await?;
        self.lift_future_cutoffs(&mut plan, now, context.clock.now());
        let cut = commit(context, plan).await?;
        if cut.as_ref().is_none_or(FoldSummary::is_committed) {
            self.planned = self.seen.clone();
        }
        let mut total = merged?;
        total.add(&cut.unwrap_or_default());
        Ok((!total.is_idle()).then_some(total))
    }

    /// A cutoff that a wrong clock has left in the future hides all new rows. It is lifted once the step back has held.
    fn lift_future_cutoffs(&mut self, plan: &mut Plan, now: Now, elapsed: Duration) {
        plan.pending.retain(|_, cutoff| !now.is_ahead(*cutoff));
        let cutoffs = &mut plan.cutoffs;
        let is_any_ahead = cutoffs.values().any(|&cutoff| now.is_ahead(cutoff));
        self.ahead_since = is_any_ahead.then(|| self.ahead_since.unwrap_or(elapsed));
        if self.ahead_since.is_some_and(|since| elapsed.saturating_sub(since) >= TrustedTime::HOLD) {
            tracing::warn!(
                "removing cutoffs of size-based retention that lie in the future, since they hide new lines; check \
                 the clocks of the object store and the compactors"
            );
            cutoffs.retain(|_, cutoff| !now.is_ahead(*cutoff));
        }
    }
}

/// Sets the metrics of the `disk`, and warns when other files begin to suspend its limit.
pub(super) async fn report_disk(context: &Context, disk: DiskSpace) {
    context.metrics.disk(disk);
    if context.disk_policy().limit == 0 {
        return;
    }
    // A failing store also fails the job, which reports it.
    let is_suspended = context.sizes.is_full_of_other_files(context.state.catalog(), context.disk_policy());
    let Ok(is_suspended) = is_suspended.await else { return };
    let was_suspended = context.metrics.disk_limit_suspended.set(is_suspended.into()) == 1;
    if is_suspended && !was_suspended {
        tracing::warn!("{LIMIT_SUSPENDED}");
    }
}

/// Merges the runs that decide whether a tenant is within its size.
async fn merge_overlaps(context: &mut Context, now: Now, forced: bool) -> Result<FoldSummary, CompactError> {
    let mut overlaps = context.sizes.decisive_overlaps(context.state.content(), now, forced).await?.into_iter();
    let mut total = FoldSummary::default();
    while let Some(summary) = merge_first(context, &mut overlaps).await? {
        total.add(&summary);
    }
    Ok(total)
}

/// Merges the first of the `overlaps` that can be read. Returns `None` if there is none.
pub(super) async fn merge_first(
    context: &mut Context,
    overlaps: &mut std::vec::IntoIter<Overlap>,
) -> Result<Option<FoldSummary>, CompactError> {
    let base = context.state.content();
    let damaged = context.state.damaged_objects();
    let is_readable = |entry: &Entry| base.contains(&entry.key()) && !damaged.contains(&*entry.object);
    let found = overlaps.find(|overlap| overlap.group.inputs.iter().chain(&overlap.group.existing).all(is_readable));
    let Some(Overlap { reason, group, .. }) = found else { return Ok(None) };
    let change = Change { removed: group.inputs.iter().map(Entry::key).collect(), ..Change::default() };
    let created = Timestamp(context.wall_clock.now_ns());
    let group = rewrite_group(group, reason, &base, &context.config.merge);
    let written = context.rewrite_and_commit(vec![group], change, created).await?;
    let summary = FoldSummary { merges: written.commits(), ..written };
    context.metrics.count(&summary);
    Ok(Some(summary))
}

/// Commits `plan`, which is made for the current state. Returns `None` if no cutoff changes.
pub(super) async fn commit(context: &mut Context, plan: Plan) -> Result<Option<FoldSummary>, CompactError> {
    let base = context.state.content();
    if plan == Plan::of(base.root()) {
        return Ok(None);
    }
    let change = plan.to_change();
    // It has no output that a garbage collection could have deleted.
    let fits = |newest: &Content| newest.root().has_cutoffs_of(base.root());
    let committed = context.state.commit_if(&base, &change, &fits).await?;
    for (tenant, cutoff) in
        plan.cutoffs.iter().filter(|&(tenant, &cutoff)| committed && cutoff != base.root().cutoff(tenant))
    {
        tracing::info!(%tenant, before_ms = cutoff.as_millis(), "retention by size gives up the oldest lines");
    }
    Ok(Some(FoldSummary { expirations: committed.into(), lost: (!committed).into(), ..FoldSummary::default() }))
}

fn has_limits(context: &Context, content: &Content) -> bool {
    let tenants: HashSet<_> = content.entries().map(Entry::tenant).chain(content.root().cutoffs.keys()).collect();
    tenants.into_iter().any(|tenant| context.sizes.has_limit(tenant))
}
