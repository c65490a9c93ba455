//! Garbage collection: steps G1 to G3 of the protocol.
//!
//! G2 commits a root before the first delete. That makes every job that may have written one of the orphans lose its
//! commit, so they stay unreferenced forever. Every step is idempotent. A crash leaves garbage for the next round, but
//! never a root that references a deleted object.

mod full;
mod roots;
mod scrub;

use std::time::Duration;

use futures::future::{try_join, try_join_all};
use skald_catalog::{COMMITS_MAX, Catalog, CatalogError, Change, Garbage, keys};
use skald_model::{CommitVector, Timestamp};

use self::{full::LastWrite, roots::Roots, scrub::Scrub};
use super::context::Context;
use crate::{config::CompactorConfig, error::CompactError, schedule::Schedule, state::CatalogState};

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
    last_write: Option<LastWrite>,
    scrub: Scrub,
    /// Whether the last collection stopped for scrubbing, and so is still due.
    is_postponed: bool,
}

impl GcJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self {
            schedule: Schedule::every(config.gc_interval),
            grace: config.grace,
            deleted: CommitVector::new(),
            last_write: None,
            scrub: Scrub::default(),
            is_postponed: false,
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
        let (now_ms, ages) = try_join(catalog.store_time_ms(), catalog.roots()).await?;
        let Some(mut roots) = Roots::read(&context.state, &ages, now_ms, self.grace).await? else { return Ok(0) };
        if !context.state.view().root().consumed.covers(&self.deleted) {
            // The bucket was put back, and has these objects again.
            self.deleted = CommitVector::new();
        }
        let mut garbage = roots.superseded(&self.deleted);
        if roots.knows_all_references() {
            let listed = self.orphan_candidates(&catalog, now_ms, &roots).await?;
            garbage.add_orphans(roots.kept(), listed, catalog.shard());
        }
        if garbage.is_empty() {
            if roots.expired_generations.len() < EXPIRED_ROOTS_MIN {
                return Ok(0);
            }
            // No fence follows, and the newest root needs a predecessor to fall back to.
            roots.expired_generations.pop();
        } else if !self.scrub.run(context, &roots).await {
            self.is_postponed = true;
            return Ok(0);
        } else if !self.fence(&mut context.state, &mut roots, &mut garbage, Timestamp::from_millis(now_ms)).await? {
            return Ok(0);
        }
        self.delete(context, &garbage, &roots.expired_generations).await
    }

    /// The positions up to which this process has deleted the logs.
    pub(crate) fn deleted(&self) -> &CommitVector {
        &self.deleted
    }

    /// G3. Roots go last, oldest first, so that the leftovers of an interrupted round can still be found.
    async fn delete(&mut self, context: &Context, garbage: &Garbage, expired: &[u64]) -> Result<u64, CompactError> {
        let catalog = context.state.catalog();
        let roots = expired.iter().map(|&generation| keys::root_key(catalog.shard(), generation));
        let garbage_keys: Vec<String> = garbage.keys().chain(roots).collect();
        for batch in garbage_keys.chunks(KEYS_PER_DELETE) {
            catalog.store().delete(batch).await?;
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

    /// Lists the objects older than the grace period, which may be the output of lost or failed jobs.
    async fn orphan_candidates(
        &self,
        catalog: &Catalog,
        now_ms: i64,
        roots: &Roots,
    ) -> Result<Vec<String>, CatalogError> {
        let before = now_ms.saturating_sub(i64::try_from(self.grace.as_millis()).unwrap_or(i64::MAX));
        let shard = catalog.shard();
        let mut prefixes = vec![keys::pages_prefix(shard)];
        if roots.has_unreadable_expired() {
            // Only a listing finds the objects that such a root was the last to reference, and they may be of any day.
            prefixes.push(keys::all_segments_prefix(shard));
        } else {
            let days = (0..ORPHAN_DAYS).map(|day| Timestamp((before - day * DAY_MS).saturating_mul(1_000_000)));
            prefixes.extend(days.map(|at| keys::segments_prefix(shard, at)));
        }
        let listings: Vec<_> = prefixes.iter().map(|prefix| catalog.list_all(prefix)).collect();
        let listed = try_join_all(listings).await?.into_iter().flatten();
        Ok(listed.filter(|meta| meta.modified_ms <= before).map(|meta| meta.key).collect())
    }

    /// G2: commits a root that raises the orphan floor above every listed object, and spares what the commits before it
    /// have referenced meanwhile. Returns `false` if nothing may be deleted.
    async fn fence(
        &self,
        state: &mut CatalogState,
        roots: &mut Roots,
        garbage: &mut Garbage,
        floor: Timestamp,
    ) -> Result<bool, CompactError> {
        let change = Change {
            orphan_floor: Some(floor),
            orphans_through: Some(floor.earlier_by(self.grace)),
            collected: self.deleted.clone(),
            ..Change::default()
        };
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
