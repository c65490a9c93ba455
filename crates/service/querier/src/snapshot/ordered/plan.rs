//! The plan of an ordered read: a list of steps in the query's direction.
//!
//! Pages without duplicates are read independently, and their rows may arrive in any order. Where duplicates may exist,
//! those streams and times are merged, because the order of rows with equal timestamps depends on which duplicate
//! comes first.

use std::{collections::VecDeque, sync::Arc};

use skald_model::{LineCondition, Stretch, TimeSet, common, hull};
use skald_segment::{Columns, PageRead};
use skald_wire::task::TooLarge;

use super::{
    OrderedRead,
    reach::{Reach, rank},
    time_spans,
};
use crate::{
    error::Failure,
    snapshot::{
        feed::next_fetch,
        plan::Plan,
        prune::{self, SectionPages},
        section::{Section, SectionSlice},
    },
};

/// A unit of reading, with the time span of its rows.
pub(super) struct ReadStep {
    pub(super) span: Stretch,
    pub(super) input: StepInput,
}

pub(super) enum StepInput {
    /// Pages of one section that have no duplicates, each with its time span.
    Pages { section: Arc<Section>, pages: Vec<(Stretch, PageRead)>, condition: Arc<LineCondition>, asks_rows: bool },
    /// The rows at these times that may have duplicates.
    Merge(TimeSet),
}

/// The steps that read one span.
pub(super) struct SpanPlan {
    pub(super) pieces: Plan,
    pub(super) steps: Vec<ReadStep>,
    /// Bytes of lines in the merged streams of sections that are not folded yet.
    unfolded_bytes: u64,
}

impl OrderedRead {
    /// Starts a plan with the steps for the times that need a merge. CPU-bound.
    pub(super) fn plan_merges(&self, pieces: Plan) -> SpanPlan {
        let merged_times = pieces.layout.merged_times();
        let merged = pieces.merged(&merged_times);
        let mut steps = Vec::new();
        for times in pieces.layout.merge_batches(&merged_times) {
            debug_assert!(!times.is_empty(), "a merge covers some time");
            for span in self.slices(times.hull(), &merged) {
                steps.push(ReadStep { span, input: StepInput::Merge(times.intersection(&TimeSet::from(span))) });
            }
        }
        let unfolded = merged.iter().filter(|slice| slice.section.unfolded);
        let unfolded_bytes = unfolded.flat_map(SectionSlice::streams).map(|stream| stream.raw_bytes).sum();
        SpanPlan { pieces, steps, unfolded_bytes }
    }

    /// Adds the steps for all other rows of `span`, and sorts the plan in the query's direction.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the plan exceeds the read limit.
    pub(super) async fn plan_pages(&self, span: Stretch, plan: &mut SpanPlan) -> Result<(), Failure> {
        let sections = prune::pages(&self.context, plan.pieces.unique(), &Columns::ALL).await?;
        // Judged after pruning, so that a search for something rare stays one task.
        let page_bytes = sections.iter().flat_map(|section| &section.pages).map(|page| page.size().1);
        let bytes = plan.unfolded_bytes + page_bytes.sum::<u64>();
        if self.request.bytes_max.is_some_and(|max| bytes > max.get()) {
            return Err(Failure::TooLarge(TooLarge::Bytes(bytes)));
        }

        let mut steps = self.page_steps(span, sections);
        steps.append(&mut plan.steps);
        steps.sort_by_key(|step| rank(step.span, self.request.horizon.direction));
        plan.steps = steps;
        Ok(())
    }

    /// Groups the pages of `sections` into fetches.
    ///
    /// Without filters, few pages fill the limit, and adjacent pages usually cover other times. So only those within
    /// reach share a fetch, and the others are fetched singly.
    fn page_steps(&self, span: Stretch, sections: Vec<SectionPages>) -> Vec<ReadStep> {
        let direction = self.request.horizon.direction;
        let all = sections.iter().flat_map(|section| &section.pages).map(|page| (page_span(page, span), page.size().0));
        let reach = self.context.scope.takes_every_row().then(|| Reach::new(all, self.request.limit, direction));
        let mut steps = Vec::new();
        for SectionPages { section, pages, condition, asks_rows, .. } in sections {
            let (mut near, far): (VecDeque<_>, VecDeque<_>) =
                pages.into_iter().partition(|page| reach.is_none_or(|reach| reach.includes(page_span(page, span))));
            if reach.is_some() {
                // Each page moves the horizon, which may spare the decoding of the next.
                near.make_contiguous().sort_by_key(|page| rank(page_span(page, span), direction));
            }
            let shared_fetches = std::iter::from_fn(|| next_fetch(&mut near));
            let single_fetches = far.into_iter().map(|page| vec![page]);
            for fetch in shared_fetches.chain(single_fetches) {
                let pages: Vec<_> = fetch.into_iter().map(|page| (page_span(&page, span), page)).collect();
                steps.push(ReadStep {
                    span: hull(pages.iter().map(|(span, _)| *span)),
                    input: StepInput::Pages {
                        section: section.clone(),
                        pages,
                        condition: condition.clone(),
                        asks_rows,
                    },
                });
            }
        }
        steps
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

/// Counts the rows of a section's selected streams that overlap the span.
fn matching_rows(slice: &SectionSlice, (from, to): Stretch) -> u64 {
    slice.streams().filter(|s| s.tmin < to && s.tmax >= from).map(|s| s.rows).sum()
}

/// Returns the times of a page within a span.
fn page_span(page: &PageRead, span: Stretch) -> Stretch {
    let (first, last) = page.span;
    common((first, last.next()), span)
}
