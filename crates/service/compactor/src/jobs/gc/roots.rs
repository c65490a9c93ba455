//! Step G1: reads the kept and the expired roots, some of which may be missing or damaged.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use skald_catalog::{CatalogError, Content, Garbage, References, Root, RootAge, keys, oldest_kept};
use skald_model::{CommitVector, Timestamp};
use skald_segment::SectionEntry;

use crate::state::CatalogState;

/// Concurrent reads of roots. Many compactors commit thousands in a grace period.
const ROOT_READS_MAX: usize = 16;

/// The roots of one collection.
pub(super) struct Roots {
    /// The oldest root that stays. It is older than the grace period.
    base: Content,
    /// The roots from `base` through the newest.
    kept: Series,
    /// The roots to delete.
    expired: Series,
    pub(super) expired_generations: Vec<u64>,
}

/// The readable ones of some roots.
#[derive(Default)]
struct Series {
    references: References,
    first: Option<Content>,
    count: u64,
}

impl Series {
    fn add(&mut self, content: Content) {
        self.first.get_or_insert_with(|| content.clone());
        self.references.add(content);
        self.count += 1;
    }

    /// Adds the ascending `generations`.
    async fn read(&mut self, state: &CatalogState, generations: &[u64]) -> Result<(), CatalogError> {
        for batch in generations.chunks(ROOT_READS_MAX) {
            let reads: Vec<_> = batch.iter().map(|&generation| state.catalog().root(generation)).collect();
            for root in join_all(reads).await {
                if let Some(content) = read_content(state, root, self.references.last()).await? {
                    self.add(content);
                }
            }
        }
        Ok(())
    }
}

impl Roots {
    /// Reads the roots listed in `ages`. Returns `None` if no readable root is older than `grace`, or the newest root is
    /// unreadable.
    pub(super) async fn read(
        state: &CatalogState,
        ages: &[RootAge],
        now_ms: i64,
        grace: Duration,
    ) -> Result<Option<Self>, CatalogError> {
        let Some(oldest) = oldest_kept(ages, now_ms, grace) else { return Ok(None) };
        let mut generations: Vec<u64> = ages.iter().rev().map(|age| age.generation).collect();
        let newest = state.generation().max(generations.last().copied().unwrap_or(0));
        let younger = generations.split_off(generations.partition_point(|&generation| generation <= oldest));
        // Readers may hold a root that is unreadable by now. Keeping its predecessor keeps the objects that both share.
        let mut kept = Series::default();
        while kept.count == 0
            && let Some(generation) = generations.pop()
        {
            kept.read(state, &[generation]).await?;
        }
        let Some(base) = kept.first.clone() else { return Ok(None) };
        kept.read(state, &younger).await?;
        let mut expired = Series::default();
        expired.read(state, &generations).await?;
        let roots = Self { base, kept, expired, expired_generations: generations };
        Ok((roots.newest().root().generation == newest).then_some(roots))
    }

    /// Adds the roots that were committed since, up to that of `state`. Returns `false` if one is unreadable, or if
    /// another collection or a recovery is among them.
    pub(super) async fn catch_up(&mut self, state: &CatalogState) -> Result<bool, CatalogError> {
        let known = self.newest().root().clone();
        let newest = state.content();
        if newest.root().orphan_floor != known.orphan_floor || state.generation() <= known.generation {
            return Ok(newest.root().commit == known.commit);
        }
        let expected = self.kept.count + state.generation() - known.generation;
        for first in (known.generation + 1..state.generation()).step_by(ROOT_READS_MAX) {
            let batch: Vec<u64> = (first..state.generation()).take(ROOT_READS_MAX).collect();
            let before = self.kept.count;
            self.kept.read(state, &batch).await?;
            // A rebuilt catalog skips any number of generations.
            if self.kept.count == before {
                return Ok(false);
            }
        }
        self.kept.add(Content::clone(&newest));
        Ok(self.kept.count == expected)
    }

    pub(super) fn kept(&self) -> &References {
        &self.kept.references
    }

    /// The orphan floor of the newest root.
    pub(super) fn orphan_floor(&self) -> Timestamp {
        self.newest().root().orphan_floor
    }

    fn newest(&self) -> &Content {
        self.kept().last().unwrap_or(&self.base)
    }

    /// The objects that only expired roots need, except the flushed ones up to `deleted`.
    pub(super) fn superseded(&self, deleted: &CommitVector) -> Garbage {
        let mut collected = self.base.root().collected.clone();
        collected.merge(deleted);
        Garbage::find(self.base.root().shard, &self.expired.references, self.kept(), &collected)
    }

    /// The live objects whose inputs are among the [superseded](Self::superseded) ones, with their live sections.
    pub(super) fn losing_their_inputs(&self) -> BTreeMap<Arc<str>, Vec<SectionEntry>> {
        let mut added: HashSet<&str> = self.base.entries().map(|entry| &*entry.object).collect();
        // An earlier collection has dealt with the oldest root, unless none was ever deleted.
        let oldest = self.expired.first.as_ref().unwrap_or(&self.base);
        if oldest.root().generation > 1 {
            for entry in oldest.entries() {
                added.remove(&*entry.object);
            }
        }
        let mut objects: BTreeMap<Arc<str>, Vec<SectionEntry>> = BTreeMap::new();
        for entry in self.newest().entries().filter(|entry| added.contains(&*entry.object)) {
            objects.entry(entry.object.clone()).or_default().push(entry.section.clone());
        }
        objects
    }

    /// Whether an object that `kept` does not reference is an orphan. It may not be if a root among them is unreadable,
    /// or a lost page has not been rebuilt in full.
    pub(super) fn knows_all_references(&self) -> bool {
        let newest = self.newest().root();
        let is_contiguous = self.base.root().generation + self.kept.count == newest.generation + 1;
        let losses = newest.losses.iter();
        let mut lost = losses.filter(|loss| !loss.state.is_settled()).filter_map(|loss| loss.subject.object());
        is_contiguous && lost.all(|key| keys::parse_page_key(key).is_none())
    }

    /// Whether a root up to the last one to delete is damaged or missing.
    pub(super) fn has_unreadable_expired(&self) -> bool {
        let Some(first) = self.expired_generations.first() else { return false };
        self.expired.count < self.base.root().generation - first
    }
}

/// Returns `None` if the root or one of its pages is missing or damaged.
async fn read_content(
    state: &CatalogState,
    root: Result<Option<Root>, CatalogError>,
    cached: Option<&Content>,
) -> Result<Option<Content>, CatalogError> {
    let cached = cached.unwrap_or(state.view().content());
    let read = match root {
        Ok(Some(root)) => state.catalog().content(Arc::new(root), Some(cached)).await.map(Some),
        other => other.map(|_| None),
    };
    match read {
        Err(error) if error.is_unreadable() || error.is_not_served() => {
            tracing::warn!(
                %error,
                "garbage collection cannot read a catalog version; keeping the objects that queries may still need"
            );
            Ok(None)
        }
        read => read,
    }
}
