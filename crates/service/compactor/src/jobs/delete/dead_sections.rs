//! Deleted rows in dead sections: sections that the root no longer references, in objects that it still does.
//!
//! Merges take sections out of an object one by one, but their bytes stay until the whole object is deleted. Before a
//! delete request finishes, the live sections of such objects are moved, so that garbage collection can delete the
//! objects.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::{Change, DeleteRequest, Entry, by_object, dead_bytes, keys};
use skald_model::Timestamp;
use skald_segment::Directory;

use crate::{
    error::CompactError,
    indexes::{INDEX_READS_MAX, INDEXES_MAX},
    jobs::context::Context,
    rewrite::Group,
    summary::FoldSummary,
};

/// Rows may be this much newer than the time in their object's key, which comes from a compactor's clock.
const CLOCK_SKEW_MAX: Duration = Duration::from_hours(24);

/// Searches objects for dead sections with deleted rows.
#[derive(Default)]
pub(super) struct DeadSections {
    /// Per object, the requests that none of its dead sections matches. A set, as requests finish out of order.
    searched: HashMap<Arc<str>, BTreeSet<u64>>,
}

impl DeadSections {
    /// Moves live sections out of objects whose dead sections may hold rows of `requests`, one job per call. Returns
    /// `None` if there are no such objects.
    pub(super) async fn evacuate(
        &mut self,
        context: &mut Context,
        requests: &[DeleteRequest],
    ) -> Result<Option<FoldSummary>, CompactError> {
        if requests.is_empty() {
            return Ok(None);
        }
        let from =
            requests.iter().map(|request| request.from).min().unwrap_or(Timestamp::MIN).earlier_by(CLOCK_SKEW_MAX);
        let base = context.state.content();
        let damaged = context.state.damaged_objects();
        let objects: Vec<_> = by_object(base.entries())
            .into_iter()
            .filter(|(object, live)| may_have_dead_rows(object, live, from) && !self.is_searched(object, requests))
            .filter(|(object, _)| !damaged.contains(&**object))
            .take(INDEXES_MAX)
            .collect();
        if objects.is_empty() {
            self.searched.retain(|object, _| base.entries().any(|entry| entry.object == *object));
            return Ok(None);
        }
        let catalog = context.state.catalog();
        let reads: Vec<_> = objects.iter().map(|(object, _)| catalog.directory(object)).collect();
        let directories: Vec<_> = stream::iter(reads).buffered(INDEX_READS_MAX).try_collect().await?;
        let (mut moved, mut bytes) = (Vec::new(), 0);
        for ((object, live), directory) in objects.into_iter().zip(directories) {
            if !directory.is_some_and(|directory| has_dead_rows(&directory, &live, requests)) {
                let numbers = requests.iter().map(|request| request.number);
                self.searched.entry(object).or_default().extend(numbers);
                continue;
            }
            bytes += live.iter().map(|entry| entry.section.stored_bytes).sum::<u64>();
            if moved.is_empty() || bytes <= context.config.merge.job_bytes_max {
                moved.extend(live);
            }
        }
        if moved.is_empty() {
            return Ok(Some(FoldSummary::default()));
        }
        let groups = moved.iter().map(|entry| Group::single(entry)).collect();
        let change = Change { removed: moved.iter().map(|entry| entry.key()).collect(), ..Change::default() };
        let written = context.rewrite_and_commit(groups, change, context.bucket_time).await?;
        let summary = FoldSummary { purges: written.commits(), ..written };
        context.metrics.count(&summary);
        let (committed, generation) = (summary.is_committed(), summary.generation);
        tracing::info!(committed, generation, sections = moved.len(), "moved away from what was deleted by request");
        Ok(Some(summary))
    }

    /// Whether `object` has been searched for all `requests`.
    fn is_searched(&self, object: &str, requests: &[DeleteRequest]) -> bool {
        let searched = self.searched.get(object);
        requests.iter().all(|request| searched.is_some_and(|numbers| numbers.contains(&request.number)))
    }
}

/// Whether `object` has dead sections and is new enough to hold rows at or after `from`.
fn may_have_dead_rows(object: &str, live: &[&Entry], from: Timestamp) -> bool {
    keys::created_at(object).is_none_or(|created| created >= from) && dead_bytes(live) > 0
}

/// Whether a section of the object other than the `live` ones may hold rows of `requests`.
fn has_dead_rows(directory: &Directory, live: &[&Entry], requests: &[DeleteRequest]) -> bool {
    let live: HashSet<u64> = live.iter().map(|entry| entry.section.data.start).collect();
    let mut dead = directory.sections.iter().filter(|section| !live.contains(&section.data.start));
    dead.any(|section| {
        requests
            .iter()
            .any(|request| request.tenant == section.key.tenant && request.overlaps(section.tmin, section.tmax))
    })
}
