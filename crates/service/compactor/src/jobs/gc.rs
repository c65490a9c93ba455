//! Deletes what nobody can need any more: steps G1 to G3 of the protocol.
//!
//! G2 comes before the first delete: the root that it commits makes every compactor lose that began its
//! work before, so whatever was listed before and is named by no kept root stays unnamed for ever.
//! Everything here may be repeated: a crash anywhere leaves garbage for the next round, never a root
//! that names what is gone.

use std::{sync::Arc, time::Duration};

use skald_blob::BlobError;
use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, Garbage, RootAge, RootOutcome, keys, oldest_kept,
};
use skald_model::{CommitVector, Timestamp};

use crate::{error::CompactError, worker::Worker};

/// Expired roots read in one round; the next one takes those that are left. Their contents are in
/// memory together, though they share most pages.
const ROOTS_MAX: usize = 64;

/// Keys in one delete: what S3 takes in one request.
const KEYS_PER_DELETE: usize = 1000;

/// Only expired roots, at least this many, are reason enough for a round: there is one more of them
/// after each, which must not keep a quiet shard busy.
const ROOTS_ALONE_MIN: usize = 8;

/// Days of creation that are searched for outputs of folds that did not commit.
const ORPHAN_DAYS: i64 = 3;

const DAY_MS: i64 = 86_400_000;

/// What a collector remembers between rounds.
#[derive(Default)]
pub(crate) struct Collector {
    last_round: Option<Duration>,
    /// Up to where this process has deleted each log: told to others by the next root.
    deleted: CommitVector,
}

impl Worker {
    /// Deletes garbage if a round is due or `forced`; how many objects went.
    pub(crate) async fn collect(&mut self, forced: bool) -> Result<u64, CompactError> {
        if !forced && !self.is_due(self.collector.last_round, self.config.collect_interval) {
            return Ok(0);
        }
        self.collector.last_round = Some(self.clock.now());
        let now_ms = self.catalog.store_time_ms().await?;
        let Some((garbage, roots)) = self.find_garbage(now_ms).await? else { return Ok(0) };
        if garbage.is_empty() && roots.len() < ROOTS_ALONE_MIN {
            return Ok(0);
        }
        if !garbage.is_empty() && !self.fence(Timestamp::from_millis(now_ms)).await? {
            return Ok(0);
        }
        let store = self.catalog.store().clone();
        // Roots go last and in ascending order: what is left of a broken round is still named.
        let roots = roots.into_iter().map(|generation| keys::root_key(self.catalog.shard(), generation));
        let doomed: Vec<String> = garbage.keys().chain(roots).collect();
        for batch in doomed.chunks(KEYS_PER_DELETE) {
            store.delete(batch).await?;
        }
        self.collector.deleted.merge(&garbage.collected());
        self.metrics.deleted.inc_by(doomed.len() as u64);
        tracing::info!(
            objects = doomed.len(),
            segments = garbage.segments.len(),
            logs = garbage.logs.len(),
            "deleted what no root names"
        );
        Ok(doomed.len() as u64)
    }

    /// G1: what is garbage now, and the expired roots in ascending order. `None` while no root is older
    /// than the grace.
    async fn find_garbage(&self, now_ms: i64) -> Result<Option<(Garbage, Vec<u64>)>, CompactError> {
        let (catalog, shard) = (&self.catalog, self.catalog.shard());
        let roots = catalog.roots().await?;
        let Some(oldest) = oldest_kept(&roots, now_ms, self.config.grace) else { return Ok(None) };
        let mut expired: Vec<u64> = generations(&roots).filter(|&generation| generation < oldest).collect();
        expired.sort_unstable();
        expired.truncate(ROOTS_MAX);
        let mut kept_generations: Vec<u64> = generations(&roots).filter(|&generation| generation >= oldest).collect();
        kept_generations.sort_unstable();
        let listed = self.orphan_candidates(now_ms).await?;
        let kept = read(catalog, &kept_generations).await?;
        // A kept root that is gone was collected by somebody else: leave the round to them.
        let Some(base) = kept.first().filter(|_| kept.len() == kept_generations.len()) else { return Ok(None) };
        let gone = read(catalog, &expired).await?;
        let mut collected = base.root().collected.clone();
        collected.merge(&self.collector.deleted);
        let mut garbage = Garbage::find(shard, &gone, base, &collected);
        garbage.add_orphans(&kept, listed, shard);
        Ok(Some((garbage, expired)))
    }

    /// Objects older than the grace that may be outputs of lost or broken folds.
    async fn orphan_candidates(&self, now_ms: i64) -> Result<Vec<String>, CatalogError> {
        let before = now_ms.saturating_sub(i64::try_from(self.config.grace.as_millis()).unwrap_or(i64::MAX));
        let shard = self.catalog.shard();
        let days = (0..ORPHAN_DAYS).map(|day| Timestamp((before - day * DAY_MS).saturating_mul(1_000_000)));
        let mut prefixes: Vec<String> = days.map(|at| keys::segments_prefix(shard, at)).collect();
        prefixes.push(keys::pages_prefix(shard));
        let mut found = Vec::new();
        for prefix in prefixes {
            let listed = self.catalog.list_all(&prefix).await?;
            found.extend(listed.into_iter().filter(|meta| meta.modified_ms <= before).map(|meta| meta.key));
        }
        Ok(found)
    }

    /// G2: a root that nobody at work can have known, and that nothing listed is younger than. `false` when somebody else
    /// committed first.
    async fn fence(&mut self, floor: Timestamp) -> Result<bool, CompactError> {
        let at = Timestamp(self.wall_clock.now_ns());
        let change =
            Change { orphan_floor: Some(floor), collected: self.collector.deleted.clone(), ..Change::default() };
        let base = self.base();
        match self.catalog.commit(&base, CommitId((self.ids)()), at, change).await? {
            RootOutcome::Committed(content) => {
                self.adopt_committed(content);
                // Whoever stood still for long may have committed under a number that was collected meanwhile. The floor
                // never falls, so the newest root tells whether this one took effect.
                Ok(self.refresh().await?.root().orphan_floor >= floor)
            }
            RootOutcome::Lost => Ok(false),
        }
    }
}

fn generations(roots: &[RootAge]) -> impl Iterator<Item = u64> {
    roots.iter().map(|root| root.generation)
}

/// The contents of these roots, ascending; those left out whose root or pages are gone.
async fn read(catalog: &Catalog, generations: &[u64]) -> Result<Vec<Content>, CatalogError> {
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
