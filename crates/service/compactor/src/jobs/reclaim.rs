//! Disk reclamation: frees the disk of a filesystem store, before ingesters refuse pushes.
//!
//! It takes the cheapest step that helps, deletes what that has replaced, and measures again: garbage, then expired
//! rows, then copies, then rows that wait for a pending change, and only then the oldest rows.
//! Each step fits into the space that is left. It has a task of its
//! own, because the jobs of a queue may run for minutes.
//!
//! # Reading path
//!
//! 1. [`crate::jobs::reclaim`]: `pass()` lists the ways to free a disk, from the most harmless on.
//! 2. [`crate::jobs::gc::early`]: `collect_early()` deletes replaced objects once their replacements are verified.

mod hidden;
mod reserve;
mod shrink;

use std::{sync::Arc, time::Duration};

use skald_model::Timestamp;
use skald_retention::Keep;
use tokio::{sync::Mutex, time::sleep};

use self::reserve::Reserve;
use super::{Context, ExpireJob, FoldJob, GcJob, cut};
use crate::{
    disk::DiskSpace,
    error::CompactError,
    notify::Notifier,
    overlaps::{find_overlaps, stored_bytes},
    rules::{Fate, fate},
    summary::FoldSummary,
    time::Now,
};

/// Interval between measurements of the disk.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The same while the disk has more room below its mark than can be written in that time.
const ROOMY_INTERVAL: Duration = Duration::from_secs(10);
const ROOMY_BYTES: u64 = 5 << 30;

/// Time after a pass that left the disk too full, for which only its growth starts another. A pass lists the store.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// That growth, as one part of the disk in this many.
const RETRY_GROWTH_DIVISOR: u64 = 100;

/// Steps of one pass. The next pass goes on, with the flushes that have come meanwhile.
const STEPS_MAX: usize = 256;

/// The ways to free space after garbage, cheapest first.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Rewrites or drops the packs that hold dead, expired or cut rows.
    Shrink,
    /// Folds flushed objects, which drops their copies and such rows.
    Fold,
    /// Merges runs that may be copies.
    Merge,
    /// Expires the waiting rows that are given up, where only the indexes tell them from others.
    Expire,
    /// Lets the steps above remove some of the rows that wait for a pending change.
    GiveUpWaiting,
    /// Raises the cutoffs to the limit.
    Cut,
    /// Raises them past an object that there is no room to rewrite or fold.
    CutWholeObject,
}

/// Watches the disk and frees it. Cheap to clone.
#[derive(Clone)]
pub(crate) struct DiskReclaimer(Arc<Mutex<ReclaimJob>>);

struct ReclaimJob {
    context: Context,
    notifier: Notifier,
    gc: GcJob,
    reserve: Reserve,
    /// Monotonic time and used bytes after the last pass, if the disk was still too full.
    stalled: Option<(Duration, u64)>,
    /// Bytes below the mark at the last measurement.
    room_bytes: u64,
}

impl DiskReclaimer {
    /// Returns `None` unless the store is a directory.
    pub(crate) fn new(context: &Context, notifier: Notifier) -> Option<Self> {
        context.sizes.measure_disk.as_ref()?;
        let context = Context { rewriter: context.rewriter.with_own_permits(), ..context.clone() };
        let gc = GcJob::new(&context.config);
        let job = ReclaimJob { context, notifier, gc, reserve: Reserve::default(), stalled: None, room_bytes: 0 };
        Some(Self(Arc::new(Mutex::new(job))))
    }

    /// Runs until it is dropped. Only the leader works.
    pub(crate) async fn watch(self) {
        let mut pause = POLL_INTERVAL;
        loop {
            sleep(pause).await;
            let mut job = self.0.lock().await;
            if job.notifier.division().is_leader
                && let Err(error) = Box::pin(job.run(false)).await
            {
                job.context.metrics.failures.inc();
                tracing::warn!(
                    %error,
                    "cannot free space on the disk of the filesystem store; retrying, and pushes fail if the disk \
                     fills up"
                );
            }
            pause = if job.room_bytes < ROOMY_BYTES { POLL_INTERVAL } else { ROOMY_INTERVAL };
        }
    }

    /// Frees the disk if it is above its limit, and waits for that.
    pub(crate) async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        Box::pin(self.0.lock().await.run(true)).await
    }
}

impl ReclaimJob {
    async fn run(&mut self, forced: bool) -> Result<FoldSummary, CompactError> {
        let Some(disk) = self.context.sizes.disk().await else { return Ok(FoldSummary::default()) };
        let policy = self.context.disk_policy();
        let mark = if forced { policy.target_bytes(disk) } else { policy.pressure_bytes(disk) };
        self.room_bytes = mark.saturating_sub(disk.used_bytes);
        if disk.used_bytes <= mark {
            self.stalled = None;
            if disk.used_bytes < policy.target_bytes(disk) {
                self.context.metrics.disk_limit_suspended.set(0);
            }
            self.reserve.take(&self.context, disk).await;
            return Ok(FoldSummary::default());
        }
        if !forced && self.is_stalled(disk) {
            return Ok(FoldSummary::default());
        }
        let outcome = Box::pin(self.pass(disk)).await;
        let after = self.context.sizes.disk().await.unwrap_or(disk);
        cut::report_disk(&self.context, after).await;
        self.reserve.take(&self.context, after).await;
        let is_freed = after.used_bytes <= policy.pressure_bytes(after);
        let is_waiting = self.context.rule_sets.has_pending() && after.used_bytes <= policy.highest_mark(after);
        if is_freed {
            tracing::info!(before = disk.used_bytes, after = after.used_bytes, "freed the disk of the store");
        } else if self.stalled.is_none() && !is_waiting {
            tracing::warn!(
                used_bytes = after.used_bytes,
                size_bytes = after.size_bytes,
                "the disk of the store is nearly full, and retention allows no further deletion: shorten \
                 limits_config.retention_period and run `skaldctl retention apply`, set \
                 compactor.retention_disk_percent, or remove other files"
            );
        }
        self.stalled = (!is_freed).then(|| (self.context.clock.now(), after.used_bytes));
        outcome
    }

    fn is_stalled(&self, disk: DiskSpace) -> bool {
        self.stalled.is_some_and(|(since, used_bytes)| {
            let has_grown = disk.used_bytes > used_bytes + disk.size_bytes / RETRY_GROWTH_DIVISOR;
            !has_grown && self.context.clock.now().saturating_sub(since) < RETRY_INTERVAL
        })
    }

    /// Takes steps until `disk` is down to its target, or none helps.
    async fn pass(&mut self, disk: DiskSpace) -> Result<FoldSummary, CompactError> {
        let context = &mut self.context;
        context.division = self.notifier.division().undivided();
        context.time.load().await?;
        self.reserve.release(context, disk).await?;
        context.recorder.tick().await;
        context.rule_sets.limit_waiting_rows(Keep::Forever);
        context.state.refresh().await?;
        context.state.observe(&context.division, &self.notifier.neighbours.watermarks(), true).await?;
        context.refresh_bucket_time().await?;
        let now = context.now();
        let mut total = FoldSummary::default();
        for _ in 0..STEPS_MAX {
            // Queries that start from now on need none of the garbage.
            self.notifier.publish(self.context.state.view().root()).await;
            if !Box::pin(self.gc.collect_early(&mut self.context)).await? {
                // A further step would only add garbage.
                break;
            }
            let Some(disk) = self.context.sizes.disk().await else { break };
            if disk.used_bytes <= self.context.disk_policy().target_bytes(disk) {
                break;
            }
            self.context.fit_jobs_to(disk);
            let Some(summary) = self.first_that_helps(now, disk).await? else { break };
            self.notifier.raise_floors(self.context.state.view().root());
            total.add(&summary);
        }
        Ok(total)
    }

    async fn first_that_helps(&mut self, now: Now, disk: DiskSpace) -> Result<Option<FoldSummary>, CompactError> {
        let mut can_shrink = true;
        let steps = [Step::Shrink, Step::Fold, Step::Merge, Step::Expire, Step::GiveUpWaiting];
        for step in steps.into_iter().chain([Step::Cut, Step::CutWholeObject]) {
            // If the rows that may go cannot be removed, giving up more would not help.
            if matches!(step, Step::GiveUpWaiting) && !can_shrink {
                continue;
            }
            match Box::pin(take(step, &mut self.context, now, disk)).await {
                Ok(None) => {}
                Err(error) if error.is_full() => {
                    can_shrink &= !matches!(step, Step::Shrink);
                    tracing::debug!(?step, %error, "a step does not fit on the disk");
                }
                Err(error) => {
                    let object = error.unreadable_object().map(str::to_owned).ok_or(error)?;
                    self.context.state.suspect(object);
                }
                Ok(summary) => return Ok(summary),
            }
        }
        Ok(None)
    }
}

/// Returns `None` if `step` has nothing to do.
async fn take(
    step: Step,
    context: &mut Context,
    now: Now,
    disk: DiskSpace,
) -> Result<Option<FoldSummary>, CompactError> {
    let has_limit = context.disk_policy().limit > 0;
    let are_rows_at_stake = has_limit || context.rule_sets.has_pending();
    match step {
        Step::Shrink => shrink::run(context, disk).await,
        Step::Fold if are_rows_at_stake || has_expired_unfolded_rows(context, now.trusted) => {
            let mut fold = FoldJob::new(&context.config);
            fold.run(context, true).await
        }
        Step::Merge if are_rows_at_stake => {
            let mut overlaps = find_overlaps(context.state.view().content().entries(), &context.configured.merge);
            overlaps.retain(|overlap| disk.has_room_for(stored_bytes(&overlap.group.inputs)));
            cut::merge_first(context, &mut overlaps.into_iter()).await
        }
        Step::Expire if context.rule_sets.waiting_age_max() != Keep::Forever => {
            ExpireJob::new(&context.config).run(context, true).await
        }
        Step::GiveUpWaiting => Ok(hidden::give_up_oldest(context, disk).await?.then(FoldSummary::default)),
        Step::Cut if has_limit => {
            let (stored, content) = (context.stored_sections(), context.state.content());
            let plan = context.sizes.disk_cutoffs(context.state.catalog(), content.root(), stored, now).await?;
            cut::commit(context, plan).await
        }
        Step::CutWholeObject if has_limit => {
            let (catalog, policy) = (context.state.catalog(), context.sizes.removal_policy());
            match shrink::cutoffs_past_obstacle(context, &context.stored_sections(), now, disk) {
                Some(plan) if !context.sizes.is_full_of_other_files(catalog, policy).await? => {
                    cut::commit(context, plan).await
                }
                _ => Ok(None),
            }
        }
        _ => Ok(None),
    }
}

fn has_expired_unfolded_rows(context: &Context, now: Timestamp) -> bool {
    let rules = context.rules();
    context.flushed_sections().any(|entry| {
        fate(&entry, &rules.retention(entry.tenant()), now) != Fate::Kept
            || rules.kept_bytes([&entry.section]) < entry.section.stored_bytes
    })
}
