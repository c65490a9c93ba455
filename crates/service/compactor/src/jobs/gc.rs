//! Garbage collection: steps G1 to G3 of the protocol.
//!
//! G2 commits a root before the first delete. That makes every job that may have written one of the orphans lose its
//! commit, so they stay unreferenced forever. Every step is idempotent. A crash leaves garbage for the next round, but
//! never a root that references a deleted object.
//!
//! Superseded objects go by the clock's reading, even while that is in doubt: the newest root has their rows. The
//! floor only rises, so it takes the trusted time, and younger orphans wait.

mod early;
mod full;
mod roots;
mod scrub;

use std::{collections::BTreeSet, time::Duration};

use futures::{
    TryFutureExt,
    future::{try_join, try_join_all},
};
use skald_catalog::{COMMITS_MAX, Catalog, CatalogError, Change, Garbage, keys};
use skald_model::{CommitVector, Timestamp};

use self::{roots::Roots, scrub::Scrub};
use super::context::Context;
use crate::{background, config::CompactorConfig, error::CompactError, schedule::Schedule, state::CatalogState};

/// Keys per delete request: the limit of S3.
const KEYS_PER_DELETE: usize = 1000;

/// Minimum number of expired roots for a round without other garbage. Each round adds a root, which must not keep an
/// idle shard busy.
const EXPIRED_ROOTS_MIN: usize = 8;

/// Number of creation days searched for the output of jobs that did not commit.
const ORPHAN_DAYS: i64 = 3;

const DAY_MS: i64 = 86_400_000;

/// Deletes garbage.
pub(crate) struct GcJob {
    schedule: Schedule,
    grace: Duration,
    /// Position up to which this process has deleted each log. Its next fence root publishes this.
    deleted: CommitVector,
    scrub: Scrub,
    /// Whether the last collection stopped for scrubbing, and so is still due.
    is_postponed: bool,
    /// Monotonic time at which an early collection last stopped for scrubbing.
    early_postponed_at: Option<Duration>,
}

impl GcJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self {
            schedule: Schedule::every(config.gc_interval),
            grace: config.grace,
            deleted: CommitVector::new(),
            scrub: Scrub::default(),
            is_postponed: false,
            early_postponed_at: None,
        }
    }

    /// Deletes garbage if a round is due or `forced`. Returns the number of objects deleted.
    pub(crate) async fn run(&mut self, context: &mut Context, forced: bool) -> Result<u64, CompactError> {
        let was_postponed = std::mem::take(&mut self.is_postponed);
        if !forced && !was_postponed && !self.schedule.is_due(context.clock.now()) {
            return Ok(0);
        }
        self.schedule.restart(context.clock.now());
        let catalog = context.state.catalog().clone();
        let (now, ages) = try_join(context.time.read(), catalog.roots().err_into()).await?;
        if ages.first().is_some_and(|newest| now.is_ahead(Timestamp::from_millis(newest.modified_ms))) {
            // The clock has gone back, so the grace period of that root would not begin. That of its successor does.
            let base = context.state.content();
            context.state.commit(&base, Change::default()).await?;
        }
        let now_ms = now.reading.as_millis();
        let Some(mut roots) = Roots::read(&context.state, &ages, now_ms, self.grace).await? else { return Ok(0) };
        self.forget_deleted_if_put_back(context);
        let mut garbage = roots.superseded(&self.deleted);
        let superseded = garbage.clone();
        let before = now.reading.earlier_by(self.grace).min(now.trusted);
        if roots.knows_all_references() {
            let listed = self.orphan_candidates(&catalog, before.as_millis(), &roots).await?;
            garbage.add_orphans(roots.kept(), listed, catalog.shard());
        }
        // In doubt, `before` is so late that running jobs lose their commits. Only orphans are worth that.
        let orphans_through = Some(if garbage == superseded { now.trusted.earlier_by(self.grace) } else { before });
        let fence = Change { orphan_floor: Some(now.trusted), orphans_through, ..Change::default() };
        if garbage.is_empty() {
            if roots.expired_generations.len() < EXPIRED_ROOTS_MIN {
                return Ok(0);
            }
            // No fence follows, and the newest root needs a predecessor to fall back to.
            roots.expired_generations.pop();
        } else if scrub::awaits_inputs(context, &roots) {
            return Ok(0);
        } else if !self.scrub.run(context, &roots).await {
            self.is_postponed = true;
            return Ok(0);
        } else if !self.fence(&mut context.state, &mut roots, &mut garbage, fence).await? {
            return Ok(0);
        }
        self.delete(context, &garbage, &roots.expired_generations).await
    }

    /// The positions up to which this process has deleted the logs.
    pub(crate) fn deleted(&self) -> &CommitVector {
        &self.deleted
    }

    /// A bucket that was put back has the deleted objects again.
    fn forget_deleted_if_put_back(&mut self, context: &Context) {
        if !context.state.view().root().consumed.covers(&self.deleted) {
            self.deleted = CommitVector::new();
        }
    }

    /// G3. Roots go last, oldest first, so that the leftovers of an interrupted round can still be found.
    async fn delete(&mut self, context: &Context, garbage: &Garbage, expired: &[u64]) -> Result<u64, CompactError> {
        let catalog = context.state.catalog();
        let roots = expired.iter().map(|&generation| keys::root_key(catalog.shard(), generation));
        let garbage_keys: Vec<String> = garbage.keys().chain(roots).collect();
        for batch in garbage_keys.chunks(KEYS_PER_DELETE) {
            background::transfer(catalog.store().delete(batch)).await?;
        }
        self.deleted.merge(&garbage.collected());
        context.metrics.deleted.inc_by(garbage_keys.len() as u64);
        tracing::info!(
            objects = garbage_keys.len(),
            segments = garbage.segments.len(),
            logs = garbage.logs.len(),
            "deleted what no root names"
        );
        Ok(garbage_keys.len() as u64)
    }

    /// Lists the objects written by the millisecond `before`, which may be the output of lost or failed jobs.
    async fn orphan_candidates(
        &self,
        catalog: &Catalog,
        before: i64,
        roots: &Roots,
    ) -> Result<Vec<String>, CatalogError> {
        let shard = catalog.shard();
        let mut prefixes = vec![keys::pages_prefix(shard)];
        if roots.has_unreadable_expired() {
            // Only a listing finds the objects that such a root was the last to reference, and they may be of any day.
            prefixes.push(keys::all_segments_prefix(shard));
        } else {
            let mut days: BTreeSet<i64> = (0..ORPHAN_DAYS).map(|day| before.div_euclid(DAY_MS) - day).collect();
            // After a long pause, the last jobs ran around the previous collection.
            let collected = roots.orphan_floor().earlier_by(self.grace).as_millis().div_euclid(DAY_MS);
            days.extend((collected..collected + ORPHAN_DAYS).filter(|day| (1..before / DAY_MS).contains(day)));
            prefixes.extend(days.iter().map(|day| keys::segments_prefix(shard, Timestamp::from_millis(day * DAY_MS))));
        }
        let listings: Vec<_> = prefixes.iter().map(|prefix| catalog.list_all(prefix)).collect();
        let listed = try_join_all(listings).await?.into_iter().flatten();
        Ok(listed.filter(|meta| meta.modified_ms <= before).map(|meta| meta.key).collect())
    }

    /// G2: commits the `fence`, which raises the orphan floor above every listed object, and spares what the commits before it
    /// have referenced meanwhile. Returns `false` if nothing may be deleted.
    async fn fence(
        &self,
        state: &mut CatalogState,
        roots: &mut Roots,
        garbage: &mut Garbage,
        fence: Change,
    ) -> Result<bool, CompactError> {
        let floor = fence.orphan_floor.unwrap_or(Timestamp::MIN);
        let change = Change { collected: self.deleted.clone(), ..fence };
        for _ in 0..COMMITS_MAX {
            let base = state.refresh().await?;
            if !roots.catch_up(state).await? {
                break;
            }
            if state.try_commit(&base, change.clone()).await? {
                garbage.spare(roots.kept());
                // After a long pause, the commit may have reused a generation that was already garbage-collected. It
                // has taken effect if the newest root has its floor.
                let floor = floor.max(base.root().orphan_floor.saturating_add(1));
                return Ok(state.refresh().await?.root().orphan_floor == floor);
            }
        }
        Ok(false)
    }
}
