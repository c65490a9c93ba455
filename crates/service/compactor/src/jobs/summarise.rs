//! Keeps a summary for each large window, and deletes all others.
//!
//! Summaries are outside the catalog, and readers check them against it. So this job commits nothing, and a summary
//! that is stale, missing or damaged only makes queries slower.
//!
//! # Reading path
//!
//! A summary, from this job to a query. `docs/decisions/summaries.md` has the design.
//!
//! 1. [`crate::jobs::summarise::build`]: `update()` adds the new sections of a window to its summary.
//! 2. `crates/service/index-gateway/src/windows.rs`: `large_windows()` lists the sections that the catalog has for it.
//! 3. `crates/service/querier/src/snapshot/choose/summaries.rs`: `check()` compares the two, and finds the times that
//!    it can answer.
//! 4. `crates/core/planner/src/divide.rs`: `plan_counts()` leaves out the times that steps or hidden rows cut.
//! 5. `crates/service/querier/src/snapshot/read/unread.rs`: `begin_read()` divides the sections at all other times into
//!    portions.

mod build;
mod copies;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::{join, try_join};
use skald_catalog::{Catalog, CatalogError, Content, Entry, keys};
use skald_segment::{SectionKey, SectionSpan, is_worth_summarising};

#[cfg(test)]
pub(crate) use build::{Output, update as update_summary};

use super::context::Context;
use crate::{error::CompactError, schedule::Schedule, summary::FoldSummary};

/// Time after which a round leaves the remaining windows to the next, so that merges get their turn.
const WORK_TIME_MAX: Duration = Duration::from_secs(20);

/// Interval between plans while the root is unchanged. Another compactor may have left its windows to this one.
const REPLAN_INTERVAL: Duration = Duration::from_mins(5);

/// Interval at which all summaries are listed and read, to find those that are damaged or belong to no window.
const REVIEW_INTERVAL: Duration = Duration::from_hours(7 * 24);

/// A window that deserves a summary.
struct LargeWindow<'a> {
    /// Key of the summary.
    object: String,
    sections: Vec<&'a Entry>,
}

impl LargeWindow<'_> {
    fn digest(&self) -> u64 {
        self.sections.iter().map(|entry| SectionSpan::of(&entry.object, &entry.section).id).fold(0, u64::wrapping_add)
    }
}

/// Writes and deletes summaries.
pub(crate) struct SummariseJob {
    /// Maps each summary that may exist to a digest of its window's sections, once the summary is up to date. A window
    /// that cannot be read also gets its digest, so that it is tried again only when its sections change.
    known: BTreeMap<String, Option<u64>>,
    /// The summaries that the last plan called for.
    planned: Option<BTreeSet<String>>,
    /// The last generation for which nothing was left to do.
    finished: u64,
    replan: Schedule,
    review: Schedule,
}

impl SummariseJob {
    pub(crate) fn new() -> Self {
        Self {
            known: BTreeMap::new(),
            planned: None,
            finished: 0,
            replan: Schedule::every(REPLAN_INTERVAL),
            review: Schedule::every(REVIEW_INTERVAL),
        }
    }

    /// Brings summaries up to date, newest first. `forced` reviews them all, however long that takes. Always returns
    /// `None`, since no other job gains work from this one.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        let started = context.clock.now();
        let generation = context.state.generation();
        let reviews = generation > 0 && (forced || self.review.is_due(started));
        if reviews {
            self.known.values_mut().for_each(|digest| *digest = None);
            self.finished = 0;
        }
        if generation == self.finished && !self.replan.is_due(started) {
            return Ok(None);
        }
        let content = context.state.content();
        let windows = large_windows(context, &content);
        let wanted: BTreeSet<String> = windows.iter().map(|window| window.object.clone()).collect();
        let obsolete = self.known.keys().filter(|object| !wanted.contains(*object)).cloned().collect();
        let deletion = delete_others(context, obsolete, &wanted, reviews && context.division.is_leader);
        let deadline = if forced { Duration::MAX } else { started + WORK_TIME_MAX };
        let (deleted, updated) = join(deletion, self.update_own(context, &windows, deadline)).await;
        let wanted = self.planned.insert(wanted);
        deleted?;
        self.known.retain(|object, _| wanted.contains(object));
        // The compactor that writes a summary may be gone when its window is.
        if context.division.is_leader {
            wanted.iter().for_each(|object| _ = self.known.entry(object.clone()).or_default());
        }
        if reviews {
            self.review.restart(started);
        }
        if updated? {
            self.finished = generation;
            self.replan.restart(started);
        }
        Ok(None)
    }

    /// Updates this compactor's share of the `windows`. Returns `false` if the `deadline` has left some.
    async fn update_own(
        &mut self,
        context: &Context,
        windows: &[LargeWindow<'_>],
        deadline: Duration,
    ) -> Result<bool, CompactError> {
        for window in windows.iter().filter(|window| context.division.owns_day(&window.sections[0].section.key)) {
            if context.clock.now() > deadline {
                return Ok(false);
            }
            self.update(context, window).await?;
        }
        Ok(true)
    }

    async fn update(&mut self, context: &Context, window: &LargeWindow<'_>) -> Result<(), CompactError> {
        let digest = Some(window.digest());
        if self.known.get(&window.object) == Some(&digest) {
            return Ok(());
        }
        let _memory = context.rewriter.reserve_memory().await;
        let store = context.state.catalog().store();
        let output = build::Output { store, memory: context.rewriter.memory() };
        // A window that has only just become large has no summary to continue.
        let is_new = self.planned.as_ref().is_some_and(|planned| !planned.contains(&window.object));
        let outcome = if is_new {
            build::extend(output, &window.object, &window.sections, Default::default()).await
        } else {
            build::update(output, &window.object, &window.sections).await
        };
        // A window that cannot be read must not hold up the older ones. It is tried again when its sections change.
        let is_final = !outcome.as_ref().is_err_and(|error| error.is_transient() || error.is_full());
        self.known.insert(window.object.clone(), if is_final { digest } else { None });
        context.metrics.summaries.inc_by(u64::from(outcome?));
        Ok(())
    }
}

/// Deletes the sorted `obsolete` summaries. If it `lists`, it also deletes all others that are not `wanted`.
async fn delete_others(
    context: &Context,
    obsolete: Vec<String>,
    wanted: &BTreeSet<String>,
    lists: bool,
) -> Result<(), CompactError> {
    let catalog = context.state.catalog();
    if !lists {
        return Ok(delete(catalog, &obsolete).await?);
    }
    let (listed, ()) = try_join(catalog.list_all(keys::SUMMARIES_PREFIX), delete(catalog, &obsolete)).await?;
    let mut strays: Vec<String> = listed.into_iter().map(|meta| meta.key).collect();
    strays.retain(|object| {
        !wanted.contains(object) && obsolete.binary_search(object).is_err() && !object.starts_with(keys::FILTERS_PREFIX)
    });
    Ok(delete(catalog, &strays).await?)
}

async fn delete(catalog: &Catalog, objects: &[String]) -> Result<(), CatalogError> {
    if !objects.is_empty() {
        catalog.store().delete(objects).await?;
    }
    Ok(())
}

/// Returns the large windows with their readable sections, newest first.
fn large_windows<'a>(context: &Context, content: &'a Content) -> Vec<LargeWindow<'a>> {
    let damaged = context.state.damaged_objects();
    let mut windows: BTreeMap<&SectionKey, Vec<&Entry>> = BTreeMap::new();
    for entry in content.entries().filter(|entry| !damaged.contains(&*entry.object)) {
        windows.entry(&entry.section.key).or_default().push(entry);
    }
    windows.retain(|_, all| is_worth_summarising(all.len(), all.iter().map(|entry| entry.section.stored_bytes).sum()));
    let mut large: Vec<_> =
        windows.into_iter().map(|(key, sections)| LargeWindow { object: keys::summary_key(key), sections }).collect();
    large.sort_by_key(|window| Reverse(window.sections[0].section.key.window_start));
    large
}
