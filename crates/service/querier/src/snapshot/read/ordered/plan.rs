//! The plan of an ordered read: a list of steps in the query's direction.
//!
//! Pages without duplicates are read independently, and their rows may arrive in any order. Where duplicates may exist,
//! those streams and times are merged, because the order of rows with equal timestamps depends on which duplicate
//! comes first.

use std::sync::Arc;

use skald_model::{LineCondition, Stretch, TimeSet};
use skald_segment::Columns;
use skald_wire::task::TooLarge;

use super::{
    OrderedRead, STEPS_AHEAD,
    pages::{PlannedPage, PlannedPages},
    reach::{Reach, rank},
    sieve::Sieved,
    time_spans,
};
use crate::{
    error::Failure,
    snapshot::{
        choose::{plan::Plan, prune},
        fetch::{next_batch, next_columns, next_fetch},
        open::section::SectionSlice,
    },
};

/// Approximate speedup of testing a few columns of a page over reading its lines.
const SIEVE_GAIN: u64 = 16;

/// A filter is first tried on the pages that have about this many times the limit in rows. That is enough for a common
/// value, whose read then plans no other page.
const FIRST_SIEVE_FACTOR: u64 = 256;
/// They get a batch of their own only if they are at most this fraction of their group, since that doubles its requests.
const FIRST_SIEVE_PART: usize = 8;

/// If all rows match, the sieve takes this many times more bytes to pay off: many of the first pages are needed anyway.
/// That does not hold for pages in lanes, each of which takes many requests and several times its bytes.
const UNFILTERED_SIEVE_FACTOR: u64 = 4;

/// If all rows match, the estimate of the reach has failed once this many steps were needed.
const UNFILTERED_FIRST_STEPS: usize = 4 * STEPS_AHEAD;

/// A unit of reading, with the time span of its rows.
pub(super) struct ReadStep {
    pub(super) span: Stretch,
    pub(super) input: StepInput,
    /// Whether a read that gets here probably needs the next steps too, so that they are worth fetching ahead.
    pub(super) widens: bool,
}

pub(super) enum StepInput {
    /// Pages that have no duplicates.
    Pages(PlannedPages),
    /// The rows at these times that may have duplicates.
    Merge(TimeSet),
}

/// The steps that read one span.
pub(super) struct SpanPlan {
    pub(super) pieces: Plan,
    pub(super) steps: Vec<ReadStep>,
    /// Steps that the others will probably make unnecessary. None of them is fetched before those are done.
    pub(super) unlikely_steps: Vec<ReadStep>,
    /// Bytes of lines in the merged streams of sections that are not folded yet.
    unfolded_bytes: u64,
}

impl OrderedRead {
    /// Starts a plan with the steps for the times that need a merge. CPU-bound.
    pub(super) fn plan_merges(&self, pieces: Plan) -> SpanPlan {
        let merged_times = pieces.inventory.merged_times();
        let merged = pieces.merged(&merged_times);
        let mut steps = Vec::new();
        for times in pieces.inventory.merge_batches(&merged_times) {
            debug_assert!(!times.is_empty(), "a merge covers some time");
            for span in self.slices(times.hull(), &merged) {
                let input = StepInput::Merge(times.intersection(&TimeSet::from(span)));
                steps.push(ReadStep { span, input, widens: false });
            }
        }
        let unfolded = merged.iter().filter(|slice| slice.section.unfolded);
        let unfolded_bytes = unfolded.flat_map(SectionSlice::streams).map(|stream| stream.raw_bytes).sum();
        SpanPlan { pieces, steps, unlikely_steps: Vec::new(), unfolded_bytes }
    }

    /// Adds the steps for all other rows of `span`, and sorts the plan in the query's direction.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the plan exceeds the read limit.
    pub(super) async fn plan_pages(self: &Arc<Self>, span: Stretch, plan: &mut SpanPlan) -> Result<(), Failure> {
        let sections = prune::pages(&self.context, plan.pieces.unique(), &Columns::ALL).await?;
        let mut sections: Vec<_> = sections.into_iter().map(|pruned| PlannedPages::new(pruned, span)).collect();
        let reach = self.passes_all().then(|| self.reach(&sections, 1));
        let sieved = self.take_sieved(&mut sections, reach);
        // Judged after pruning, so that a search for something rare stays one task.
        let gain = if reach.is_some() { 1 } else { SIEVE_GAIN };
        let bytes = plan.unfolded_bytes + line_bytes(&sections) + line_bytes(&sieved) / gain;
        if self.request.bytes_max.is_some_and(|max| bytes > max.get()) {
            return Err(Failure::TooLarge(TooLarge::Bytes(bytes)));
        }

        let mut steps = Vec::new();
        if !sieved.is_empty() {
            let first = self.reach(&sieved, FIRST_SIEVE_FACTOR);
            let Sieved { likely, unlikely } = self.sieve(sieve_batches(sieved, first), first).await?;
            steps = self.sieved_steps(likely);
            plan.unlikely_steps = self.sieved_steps(unlikely);
        }
        for section in sections {
            self.add_steps(section, reach, &mut steps);
        }
        steps.append(&mut plan.steps);
        plan.steps = steps;
        // The first steps often fill the limit. If they have not, it may take any number.
        let first_steps = if reach.is_some() { UNFILTERED_FIRST_STEPS } else { STEPS_AHEAD };
        for steps in [&mut plan.steps, &mut plan.unlikely_steps] {
            steps.sort_by_key(|step| rank(step.span, self.request.horizon.direction));
            steps.iter_mut().skip(first_steps).for_each(|step| step.widens = true);
        }
        Ok(())
    }

    fn sieved_steps(&self, kept: Vec<PlannedPages>) -> Vec<ReadStep> {
        let step = |batch: PlannedPages| {
            let is_needed = batch.pages.iter().all(|page| page.is_observed || page.matching.is_some());
            self.step(batch, is_needed)
        };
        kept.into_iter().flat_map(|pages| pages.batches(next_batch)).map(step).collect()
    }

    /// Estimates the pages that have `factor` times the limit in rows.
    fn reach(&self, sections: &[PlannedPages], factor: u64) -> Reach {
        let pages = sections.iter().flat_map(|section| &section.pages).map(|page| (page.span, page.page.size().0));
        Reach::new(pages, self.request.limit.saturating_mul(factor), self.request.horizon.direction)
    }

    /// Removes and returns the pages for the sieve: none, if they are too few to be worth its round trip.
    fn take_sieved(&self, sections: &mut [PlannedPages], reach: Option<Reach>) -> Vec<PlannedPages> {
        let mut bytes = 0;
        let is_sieved = |page: &PlannedPage, condition: &LineCondition, asks_rows: bool| {
            reach.is_none_or(|reach| reach.includes(page.span)) && self.can_sieve(&page.page, condition, asks_rows)
        };
        for section in &*sections {
            let pages = section.pages.iter().filter(|page| is_sieved(page, &section.condition, section.asks_rows));
            bytes += pages.map(|page| page.page.bytes()).sum::<u64>();
        }
        let has_lanes = sections.iter().filter_map(|section| section.pages.first()).any(|page| page.page.is_in_lanes());
        let factor = if reach.is_some() && !has_lanes { UNFILTERED_SIEVE_FACTOR } else { 1 };
        if bytes <= self.context.attempt.storage.fetcher.thresholds.staged_bytes_min.saturating_mul(factor) {
            return Vec::new();
        }
        let take = |section: &mut PlannedPages| {
            let (condition, asks_rows) = (section.condition.clone(), section.asks_rows);
            section.extract(|page| is_sieved(page, &condition, asks_rows))
        };
        sections.iter_mut().map(take).collect()
    }

    /// Groups the pages of `section` into fetches.
    ///
    /// If all rows match, few pages fill the limit, and adjacent pages usually cover other times. So only those within
    /// `reach` share a fetch, and the others are fetched singly.
    fn add_steps(&self, mut section: PlannedPages, reach: Option<Reach>, steps: &mut Vec<ReadStep>) {
        let far = section.extract(|page| reach.is_some_and(|reach| !reach.includes(page.span)));
        let is_in_lanes = section.pages.first().is_some_and(|page| page.page.is_in_lanes());
        let shared = if reach.is_some() && !is_in_lanes {
            section.pages.sort_by_key(|page| rank(page.span, self.request.horizon.direction));
            section.batches(next_fetch)
        } else {
            section.batches(next_batch)
        };
        let single = far.batches(|pages| pages.pop_front().map(|page| vec![page]));
        steps.extend(shared.into_iter().chain(single).map(|batch| self.step(batch, false)));
    }

    fn step(&self, mut batch: PlannedPages, widens: bool) -> ReadStep {
        // Each page moves the horizon, which may spare the decoding of the next.
        batch.pages.sort_by_key(|page| rank(page.span, self.request.horizon.direction));
        ReadStep { span: batch.span(), input: StepInput::Pages(batch), widens }
    }

    /// Splits a span into slices that are merged separately.
    fn slices(&self, span: Stretch, merged: &[SectionSlice]) -> Vec<Stretch> {
        if !self.context.scope.takes_every_row() {
            return vec![span];
        }
        let rows = merged.iter().map(|slice| matching_rows(slice, span)).sum();
        time_spans::slices(span, rows, self.request.limit, self.request.horizon.direction)
    }
}

/// Divides the pages for the sieve into batches.
fn sieve_batches(sections: Vec<PlannedPages>, first: Reach) -> Vec<PlannedPages> {
    let mut batches = Vec::new();
    for mut batch in sections.into_iter().flat_map(|section| section.batches(next_columns)) {
        let first_count = batch.pages.iter().filter(|page| first.includes(page.span)).count();
        if first_count > 0 && first_count * FIRST_SIEVE_PART <= batch.pages.len() {
            batches.push(batch.extract(|page| first.includes(page.span)));
        }
        batches.push(batch);
    }
    batches
}

/// Counts the rows of a section's selected streams that overlap the span.
fn matching_rows(slice: &SectionSlice, (from, to): Stretch) -> u64 {
    slice.streams().filter(|s| s.tmin < to && s.tmax >= from).map(|s| s.rows).sum()
}

/// Returns the bytes of the selected lines.
fn line_bytes(sections: &[PlannedPages]) -> u64 {
    sections.iter().flat_map(|section| &section.pages).map(|page| page.page.size().1).sum()
}
