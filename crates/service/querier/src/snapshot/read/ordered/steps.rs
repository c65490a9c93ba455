//! The plan of an ordered read: a list of steps in the query's direction.
//!
//! Pages without duplicates are read independently, and their rows may arrive in any order. Where duplicates may exist,
//! those streams and times are merged, because the order of rows with equal timestamps depends on which duplicate
//! comes first.

use std::sync::Arc;

use skald_model::{LineCondition, TimeRange, TimeSet, common, hull};
use skald_segment::{Columns, PageRead};
use skald_wire::task::TooLarge;

use super::{ColumnFilter, OrderedRead, operations::Candidates, prefilter::Pages, time_spans};
use crate::{
    error::Failure,
    snapshot::{
        choose::{pieces::Plan, prune},
        fetch::{Page, batches},
        open::section::SectionSlice,
    },
};

/// Approximate speedup of testing a few columns of a page over reading its lines.
const PREFILTER_GAIN: u64 = 16;

/// A unit of reading, with the time span of its rows.
pub(super) struct ReadStep {
    pub(super) span: TimeRange,
    pub(super) input: StepInput,
}

pub(super) enum StepInput {
    /// Pages that have no duplicates.
    Pages(Pages),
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
                steps.push(ReadStep { span, input });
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
    pub(super) async fn plan_pages(self: &Arc<Self>, span: TimeRange, plan: &mut SpanPlan) -> Result<(), Failure> {
        let sections = prune::pages(&self.context, plan.pieces.unique(), &Columns::ALL).await?;
        let candidates = |page: &PageRead| {
            let (first, last) = page.span;
            Candidates { span: common((first, last.next()), span), tested: None, is_observed: false }
        };
        let mut sections: Vec<Pages> = sections.into_iter().map(|pruned| pruned.into_pages(candidates)).collect();
        let store = &self.context.attempt.storage.fetcher.thresholds.store;
        let may_prefilter = self.context.attempt.storage.trusts_plans;
        let testable = |pages: &mut Pages| pages.extract_if(.., |page| may_prefilter && self.can_test(page)).collect();
        let mut prefiltered: Vec<Pages> = sections.iter_mut().map(testable).collect();
        let is_late = store.materialises_late(prefiltered.iter().flatten().map(|page| page.plan().bytes()).sum());
        prefiltered.iter_mut().flatten().for_each(|page| page.is_whole = !is_late);

        // Judged after pruning, so that a search for something rare stays one task.
        let pages = sections.iter().chain(&prefiltered).flatten();
        let bytes = plan.unfolded_bytes + pages.map(|page| self.line_bytes(page)).sum::<u64>();
        if self.request.bytes_max.is_some_and(|max| bytes > max.get()) {
            return Err(Failure::TooLarge(TooLarge::Bytes(bytes)));
        }

        let [likely, unlikely] = self.prefilter(self.batches(prefiltered)).await?;
        let mut steps = self.steps(likely.into_iter().chain(sections).collect());
        steps.append(&mut plan.steps);
        steps.sort_by_key(|step| self.request.horizon.order(step.span));
        (plan.steps, plan.unlikely_steps) = (steps, self.steps(unlikely));
        Ok(())
    }

    /// Returns the cost of a page in bytes of lines, which is less if a few of its columns decide the filters.
    fn line_bytes(&self, page: &Page<Candidates>) -> u64 {
        let is_decided_by_few = *page.source.condition != LineCondition::Always
            || self.request.filter.as_ref().is_some_and(ColumnFilter::searches_decide);
        page.plan().size().1
            / if !page.is_whole && !self.passes_all() && is_decided_by_few { PREFILTER_GAIN } else { 1 }
    }

    /// Divides `sections` into batches. They and their pages are in the query's direction, since each page may move the
    /// horizon, and so spare the next.
    fn batches(&self, sections: Vec<Pages>) -> Vec<Pages> {
        let store = &self.context.attempt.storage.fetcher.thresholds.store;
        let order = |page: &Page<Candidates>| self.request.horizon.order(page.state.span);
        let mut all: Vec<Pages> = sections.into_iter().flat_map(|pages| batches(store, pages)).collect();
        all.iter_mut().for_each(|pages| pages.sort_by_key(order));
        all.sort_by_key(|pages| order(&pages[0]));
        all
    }

    /// Returns the steps that read the lines of `sections`, in the query's direction.
    fn steps(&self, mut sections: Vec<Pages>) -> Vec<ReadStep> {
        sections.iter_mut().flatten().for_each(|page| page.is_whole = true);
        let step = |pages: Pages| ReadStep {
            span: hull(pages.iter().map(|page| page.state.span)),
            input: StepInput::Pages(pages),
        };
        self.batches(sections).into_iter().map(step).collect()
    }

    /// Splits a span into slices that are merged separately.
    fn slices(&self, span: TimeRange, merged: &[SectionSlice]) -> Vec<TimeRange> {
        if !self.context.scope.takes_every_row() {
            return vec![span];
        }
        let rows = merged.iter().map(|slice| matching_rows(slice, span)).sum();
        time_spans::slices(span, rows, self.request.limit, self.request.horizon.direction)
    }
}

/// Counts the rows of a section's selected streams that overlap the span.
fn matching_rows(slice: &SectionSlice, (from, to): TimeRange) -> u64 {
    slice.streams().filter(|s| s.tmin < to && s.tmax >= from).map(|s| s.rows).sum()
}
