//! Deletes what nobody can need any more: steps G1 to G3 of the protocol.
//!
//! G2 comes before the first delete: the root that it commits makes every compactor lose that began its
//! work before, so whatever was listed before and is named by no kept root stays unnamed for ever.
//! Everything here may be repeated: a crash anywhere leaves garbage for the next round, never a root
//! that names what is gone.

use std::{sync::Arc, time::Duration};

use skald_blob::BlobError;
use skald_catalog::{Catalog, CatalogError, Change, Content, Garbage, RootAge, keys, oldest_kept};
use skald_model::{CommitVector, Timestamp};

use super::context::Context;
use crate::{config::CompactorConfig, error::CompactError, schedule::Schedule, state::CatalogState};

/// Expired roots read in one round; the next one takes those that are left. Their contents are in
/// memory together, though they share most pages.
const ROOTS_MAX: usize = 64;

/// Keys in one delete: what S3 takes in one request.
const KEYS_PER_DELETE: usize = 1000;

/// Only expired roots, at least this many, are reason enough for a round: there is one more of them
/// after each, which must not keep a quiet shard busy.
const EXPIRED_ROOTS_MIN: usize = 8;

/// Days of creation that are searched for outputs of folds that did not commit.
const ORPHAN_DAYS: i64 = 3;

const DAY_MS: i64 = 86_400_000;

/// What a collector remembers between rounds.
pub(crate) struct GcJob {
    schedule: Schedule,
    grace: Duration,
    /// Up to where this process has deleted each log: told to others by the next root.
    deleted: CommitVector,
}

impl GcJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self { schedule: Schedule::every(config.collect_interval), grace: config.grace, deleted: CommitVector::new() }
    }

    /// Deletes garbage if a round is due or `forced`; how many objects went.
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
        // Roots go last and in ascending order: what is left of a broken round is still named.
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

    /// G1: what is garbage now, and the expired roots in ascending order. `None` while no root is older
    /// than the grace.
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
        // A kept root that is gone was collected by somebody else: leave the round to them.
        let Some(base) = kept.first().filter(|_| kept.len() == kept_generations.len()) else { return Ok(None) };
        let expired_contents = read_contents(catalog, &expired).await?;
        let mut collected = base.root().collected.clone();
        collected.merge(&self.deleted);
        let mut garbage = Garbage::find(shard, &expired_contents, base, &collected);
        garbage.add_orphans(&kept, listed, shard);
        Ok(Some((garbage, expired)))
    }

    /// Objects older than the grace that may be outputs of lost or broken folds.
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

    /// G2: a root that nobody at work can have known, and that nothing listed is younger than. `false` when somebody else
    /// committed first.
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

/// The contents of these roots, ascending; those left out whose root or pages are gone.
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
