//! Keeps window filters for each large day, and deletes all others.
//!
//! Like summaries, they are outside the catalog. So this job commits nothing, and a filter that is stale, missing or damaged
//! only makes searches slower. `day` updates the objects of a day, `plan` chooses the next unit, and `build` writes it.
//!
//! # Reading path
//!
//! A window filter, from this job to a search. `docs/decisions/window-filters.md` has the design.
//!
//! 1. [`crate::jobs::window_filters::plan`]: `next_unit()` chooses the sections of a day whose text filters are
//!    transposed together.
//! 2. [`crate::jobs::window_filters::build`]: `write_unit()` writes them as a unit of the day's window filters.
//! 3. `crates/service/querier/src/snapshot/open/window_filters.rs`: `rule_out()` drops the sections without a passing
//!    page, before any index is read.
//! 4. `crates/core/segment/src/indexes/filter/window/lookup.rs`: `evaluate()` tests all pages of a unit.
//! 5. `crates/service/querier/src/snapshot/page_filter.rs`: `plan()` applies the verdict on a section, or plans a
//!    lookup in its own filters.

mod build;
mod day;
mod plan;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::join;
use skald_blob::BlobError;
use skald_catalog::{Content, Entry, day_of, keys};
use skald_segment::{SectionKey, SectionSpan, is_worth_summarising};

use self::{build::Sections, day::Day};
use super::context::Context;
use crate::{error::CompactError, schedule::Schedule, summary::FoldSummary};

/// Time after which a round begins no further unit, so that merges get their turn.
const WORK_TIME_MAX: Duration = Duration::from_secs(20);

/// Interval between plans while the root is unchanged. Another compactor may have left its days to this one.
const REPLAN_INTERVAL: Duration = Duration::from_mins(5);

/// Interval at which all filters are listed, to find those that are incomplete or belong to no day.
const REVIEW_INTERVAL: Duration = Duration::from_hours(7 * 24);

/// Bytes of the newest days' parts whose checksums a review verifies. All parts are a twelfth of the bucket.
const VERIFIED_BYTES_MAX: u64 = 256 << 20;

/// Time from the review at the start to the first that verifies. A new process needs the bucket for its empty caches.
const VERIFICATION_DELAY: Duration = Duration::from_hours(1);

/// A day that deserves window filters.
struct LargeDay<'a> {
    key: SectionKey,
    folder: String,
    sections: Sections<'a>,
}

/// Writes and deletes window filters.
pub(crate) struct WindowFiltersJob {
    /// Maps each day's folder that may exist to a digest of the day's sections, once its filters are up to date. A day that
    /// cannot be read also gets its digest, so that it is tried again only when its sections change.
    known: BTreeMap<String, Option<u64>>,
    /// The last generation for which nothing was left to do.
    finished: u64,
    /// Bytes that the current review may still verify.
    verifiable: u64,
    /// The time of the first review of this process.
    first_review: Option<Duration>,
    replan: Schedule,
    review: Schedule,
}

impl WindowFiltersJob {
    pub(crate) fn new() -> Self {
        Self {
            known: BTreeMap::new(),
            finished: 0,
            verifiable: 0,
            first_review: None,
            replan: Schedule::every(REPLAN_INTERVAL),
            review: Schedule::every(REVIEW_INTERVAL),
        }
    }

    /// Brings the filters up to date, newest first. `forced` reviews them all, however long that takes. Always returns
    /// `None`, since no other job gains work from this one.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        let started = context.clock.now();
        let generation = context.state.generation();
        if generation == 0 {
            return Ok(None);
        }
        let is_delayed = self.first_review.is_none_or(|first| started < first + VERIFICATION_DELAY);
        let verifies = forced || (!is_delayed && self.review.is_due(started));
        let reviews = verifies || self.first_review.is_none();
        if reviews {
            self.known.values_mut().for_each(|digest| *digest = None);
            self.finished = 0;
        }
        if verifies {
            self.verifiable = VERIFIED_BYTES_MAX;
        }
        if generation == self.finished && !self.replan.is_due(started) {
            return Ok(None);
        }
        let content = context.state.content();
        let days = large_days(context, &content);
        let deadline = (!forced).then(|| started + WORK_TIME_MAX);
        let listing = list_folders(context, reviews && context.division.is_leader);
        let (listed, updated) = join(listing, self.update_own(context, &days, deadline)).await;
        listed?.into_iter().for_each(|folder| _ = self.known.entry(folder).or_default());
        self.first_review = self.first_review.or(Some(started));
        if verifies {
            self.review.restart(started);
        }
        self.delete_others(context, &days).await?;
        if updated? {
            self.finished = generation;
            self.replan.restart(started);
        }
        Ok(None)
    }

    /// Updates this compactor's share of the `days`. Returns `false` if the `deadline` has left work.
    async fn update_own(
        &mut self,
        context: &Context,
        days: &[LargeDay<'_>],
        deadline: Option<Duration>,
    ) -> Result<bool, CompactError> {
        for day in days.iter().filter(|day| context.division.owns_day(&day.key)) {
            if !self.update(context, day, deadline).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Deletes the known folders that belong to none of the `days`.
    async fn delete_others(&mut self, context: &Context, days: &[LargeDay<'_>]) -> Result<(), CompactError> {
        let wanted: BTreeSet<&String> = days.iter().map(|day| &day.folder).collect();
        let obsolete: Vec<String> = self.known.keys().filter(|folder| !wanted.contains(folder)).cloned().collect();
        for folder in obsolete {
            day::delete(context.state.catalog(), &folder).await?;
            self.known.remove(&folder);
        }
        // The compactor that writes a day's filters may be gone when the day is.
        if context.division.is_leader {
            wanted.into_iter().for_each(|folder| _ = self.known.entry(folder.clone()).or_default());
        }
        Ok(())
    }

    /// Returns `false` if the `deadline` has left work. Without one, nothing is put off.
    async fn update(
        &mut self,
        context: &Context,
        day: &LargeDay<'_>,
        deadline: Option<Duration>,
    ) -> Result<bool, CompactError> {
        let digest = Some(day.sections.keys().copied().fold(0, u64::wrapping_add));
        if self.known.get(&day.folder) == Some(&digest) {
            return Ok(true);
        }
        if is_past(context, deadline) {
            return Ok(false);
        }
        let outcome = match self.write_units(context, day, deadline).await {
            // Another compactor has written the same unit, and deleted its runs.
            Err(CompactError::Blob(BlobError::NotFound { key })) if key.starts_with(&day.folder) => {
                Ok(Progress::Waiting)
            }
            outcome => outcome,
        };
        let is_final = match &outcome {
            Ok(progress) => *progress == Progress::Finished,
            // A day that cannot be read must not hold up the older ones. It is tried again when its sections change.
            Err(error) => !error.is_transient() && !error.is_full(),
        };
        self.known.insert(day.folder.clone(), if is_final { digest } else { None });
        Ok(outcome? != Progress::OutOfTime)
    }

    async fn write_units(
        &mut self,
        context: &Context,
        large: &LargeDay<'_>,
        deadline: Option<Duration>,
    ) -> Result<Progress, CompactError> {
        let _memory = context.rewriter.reserve_memory().await;
        let (now_ms, forced) = (context.wall_clock.now_ms(), deadline.is_none());
        let mut day = Day::open(context.state.catalog(), &large.folder, &large.sections, now_ms, forced).await?;
        day.verify(&mut self.verifiable).await?;
        while day.write_next().await? {
            context.metrics.window_filters.inc();
            if is_past(context, deadline) {
                return Ok(Progress::OutOfTime);
            }
        }
        Ok(if day.has_work_left() { Progress::Waiting } else { Progress::Finished })
    }
}

/// The state of a day after an update.
#[derive(PartialEq, Eq)]
enum Progress {
    Finished,
    /// A later plan must look at it again.
    Waiting,
    OutOfTime,
}

/// Returns the folders of all days in the bucket, if the listing `is_due`.
async fn list_folders(context: &Context, is_due: bool) -> Result<Vec<String>, CompactError> {
    if !is_due {
        return Ok(Vec::new());
    }
    let listed = context.state.catalog().list_all(keys::FILTERS_PREFIX).await?;
    let folders = listed.iter().filter_map(|meta| Some(&meta.key[..=meta.key.rfind('/')?]));
    Ok(folders.filter(|folder| keys::is_filters_folder(folder)).map(str::to_owned).collect())
}

fn is_past(context: &Context, deadline: Option<Duration>) -> bool {
    deadline.is_some_and(|deadline| context.clock.now() > deadline)
}

/// Returns the large days with their readable sections, newest first.
fn large_days<'a>(context: &Context, content: &'a Content) -> Vec<LargeDay<'a>> {
    let damaged = context.state.damaged_objects();
    let mut days: BTreeMap<SectionKey, Vec<&Entry>> = BTreeMap::new();
    for entry in content.entries().filter(|entry| !damaged.contains(&*entry.object)) {
        days.entry(day_of(&entry.section.key)).or_default().push(entry);
    }
    days.retain(|_, all| is_worth_summarising(all.len(), all.iter().map(|entry| entry.section.stored_bytes).sum()));
    let with_id = |entry: &'a Entry| (SectionSpan::of(&entry.object, &entry.section).id, entry);
    let large = days.into_iter().map(|(key, entries)| LargeDay {
        folder: keys::filters_folder(&key),
        key,
        sections: entries.into_iter().map(with_id).collect(),
    });
    let mut large: Vec<_> = large.collect();
    large.sort_by_key(|day| Reverse(day.key.window_start));
    large
}
