//! Garbage collection: steps G1 to G3 of the protocol.
//!
//! G2 commits a root before the first delete. That makes every job that began earlier lose its commit, so an object
//! that was listed earlier and that no kept root references stays unreferenced forever. Every step is idempotent. A
//! crash leaves garbage for the next round, but never a root that references a deleted object.

use std::{sync::Arc, time::Duration};

use skald_blob::BlobError;
use skald_catalog::{Catalog, CatalogError, Change, Content, Garbage, RootAge, keys, oldest_kept};
use skald_model::{CommitVector, Timestamp};

use super::context::Context;
use crate::{config::CompactorConfig, error::CompactError, schedule::Schedule, state::CatalogState};

/// Expired roots read per round; the next round takes the rest. Their contents are in memory together, though they
/// share most pages.
const ROOTS_MAX: usize = 64;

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
}

impl GcJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self { schedule: Schedule::every(config.gc_interval), grace: config.grace, deleted: CommitVector::new() }
    }

    /// Deletes garbage if a round is due or `forced`. Returns the number of objects deleted.
    pub(crate) async fn run(&mut self, context: &mut Context, forced: bool) -> Result<u64, CompactError> {
        if !forced && !self.schedule.is_due(context.clock.now()) {
            return Ok(0);
        }
        self.schedule.restart(context.clock.now());
        let catalog = context.state.catalog().clone();
        let now_ms = catalog.store_time_ms().await?;
        let Some((garbage, roots)) = self.find_garbage(&catalog, now_ms).await? else { return Ok(0) };
        if garbage.is_empty() && roots.len() < EXPIRED_ROOTS_MIN {
            return Ok(0);
        }
        if !garbage.is_empty() && !self.fence(&mut context.state, Timestamp::from_millis(now_ms)).await? {
            return Ok(0);
        }
        // Roots go last, oldest first, so that the leftovers of an interrupted round can still be found.
        let roots = roots.into_iter().map(|generation| keys::root_key(catalog.shard(), generation));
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

    /// G1: returns the garbage and the expired generations in ascending order, or `None` if no root is older than the
    /// grace period.
    async fn find_garbage(&self, catalog: &Catalog, now_ms: i64) -> Result<Option<(Garbage, Vec<u64>)>, CompactError> {
        let shard = catalog.shard();
        let roots = catalog.roots().await?;
        let Some(oldest) = oldest_kept(&roots, now_ms, self.grace) else { return Ok(None) };
        let mut expired: Vec<u64> = generations(&roots).filter(|&generation| generation < oldest).collect();
        expired.sort_unstable();
        expired.truncate(ROOTS_MAX);
        let mut kept_generations: Vec<u64> = generations(&roots).filter(|&generation| generation >= oldest).collect();
        kept_generations.sort_unstable();
        let listed = self.orphan_candidates(catalog, now_ms).await?;
        let kept = read_contents(catalog, &kept_generations).await?;
        // If a kept root is missing, another compactor has deleted it. Leave the round to that one.
        let Some(base) = kept.first().filter(|_| kept.len() == kept_generations.len()) else { return Ok(None) };
        let expired_contents = read_contents(catalog, &expired).await?;
        let mut collected = base.root().collected.clone();
        collected.merge(&self.deleted);
        let mut garbage = Garbage::find(shard, &expired_contents, base, &collected);
        garbage.add_orphans(&kept, listed, shard);
        Ok(Some((garbage, expired)))
    }

    /// Lists the objects older than the grace period, which may be the output of lost or failed jobs.
    async fn orphan_candidates(&self, catalog: &Catalog, now_ms: i64) -> Result<Vec<String>, CatalogError> {
        let before = now_ms.saturating_sub(i64::try_from(self.grace.as_millis()).unwrap_or(i64::MAX));
        let shard = catalog.shard();
        let days = (0..ORPHAN_DAYS).map(|day| Timestamp((before - day * DAY_MS).saturating_mul(1_000_000)));
        let mut prefixes: Vec<String> = days.map(|at| keys::segments_prefix(shard, at)).collect();
        prefixes.push(keys::pages_prefix(shard));
        let mut found = Vec::new();
        for prefix in prefixes {
            let listed = catalog.list_all(&prefix).await?;
            found.extend(listed.into_iter().filter(|meta| meta.modified_ms <= before).map(|meta| meta.key));
        }
        Ok(found)
    }

    /// G2: commits a root that raises the orphan floor above every listed object. No running job can have seen this
    /// root. Returns `false` if another commit won.
    async fn fence(&self, state: &mut CatalogState, floor: Timestamp) -> Result<bool, CompactError> {
        let change = Change { orphan_floor: Some(floor), collected: self.deleted.clone(), ..Change::default() };
        let base = state.content();
        if !state.try_commit(&base, change).await? {
            return Ok(false);
        }
        // After a long pause, the commit may have reused a generation that was already garbage-collected. The floor
        // never decreases, so the newest root shows whether the commit took effect.
        Ok(state.refresh().await?.root().orphan_floor >= floor)
    }
}

fn generations(roots: &[RootAge]) -> impl Iterator<Item = u64> {
    roots.iter().map(|root| root.generation)
}

/// Reads the contents of the ascending `generations`, skipping those whose root or pages were deleted.
async fn read_contents(catalog: &Catalog, generations: &[u64]) -> Result<Vec<Content>, CatalogError> {
    let mut contents: Vec<Content> = Vec::new();
    for &generation in generations {
        let Some(root) = catalog.root(generation).await? else { continue };
        match catalog.content(Arc::new(root), contents.last()).await {
            Ok(content) => contents.push(content),
            Err(CatalogError::Blob(BlobError::NotFound { .. })) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(contents)
}
