//! The read plan of a log query: a list of pieces in the query's direction.
//!
//! Pages without duplicates are read independently, and their rows may arrive in any order. Where duplicates may exist,
//! all rows of a time range are merged, because the order of rows with equal timestamps depends on which duplicate
//! comes first.

use std::{collections::VecDeque, sync::Arc};

use skald_model::{LineCondition, Rows, TimeSet, Timestamp};
use skald_segment::{Columns, PageRead};
use skald_wire::pb;

use super::{
    query::Query,
    reach::{Reach, rank},
};
use crate::{
    duplicates::{self, after},
    error::Failure,
    exec::takes_every_row,
    prune::{self, Part, Remaining},
    section::Selected,
    source::next_fetch,
    time_spans::{self, Span},
};

/// A unit of reading, with the time span of its rows.
pub(super) struct Piece {
    pub(super) span: Span,
    pub(super) content: Content,
}

pub(super) enum Content {
    /// Pages of one object that have no duplicates, each with its time span.
    Pages { object: Arc<str>, pages: Vec<(Span, PageRead)>, condition: Arc<LineCondition> },
    /// All rows at these times, which must be merged.
    Merged(TimeSet),
}

/// Division of a span by possible duplicates, from which the plan is built.
pub(super) struct Layout {
    /// Times without duplicates.
    unique_times: TimeSet,
    /// Pieces for all other times.
    merged: Vec<Piece>,
    /// Bytes of lines in sections that are not folded yet.
    unfolded_bytes: u64,
}

impl Query {
    /// Plans the pieces to read from `sections`, in the query's direction.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if they exceed the task's read limit and the task is `divisible`.
    pub(super) async fn plan(
        &self,
        span: Span,
        sections: &[Selected],
        Layout { unique_times, merged, unfolded_bytes }: Layout,
        divisible: bool,
    ) -> Result<Vec<Piece>, Failure> {
        let parts = sections.iter().map(|selected| Part::new(selected, &unique_times));
        let remaining = prune::pages(&self.attempt, &self.page_filter, parts.collect(), &Columns::ALL).await?;
        let pages = remaining.iter().flat_map(|remaining| &remaining.pages).map(|page| page.size().1);
        let bytes = unfolded_bytes + pages.sum::<u64>();
        if divisible && bytes > self.bytes_max {
            return Err(Failure::TooLarge(pb::ShardsOutcome { bytes, streams: Vec::new() }));
        }

        let mut pieces = self.page_pieces(span, remaining);
        pieces.extend(merged);
        pieces.sort_by_key(|piece| rank(piece.span, self.horizon.direction));
        Ok(pieces)
    }

    /// Groups the pages of `sections` into fetches.
    ///
    /// Without filters, few pages fill the limit, and adjacent pages usually cover other times. So only those within
    /// reach share a fetch, and the others are fetched singly.
    fn page_pieces(&self, span: Span, sections: Vec<Remaining<'_>>) -> Vec<Piece> {
        let time = |page: &PageRead| (page.span.0.0.max(span.0), after(page.span.1).0.min(span.1));
        let all = sections.iter().flat_map(|section| &section.pages).map(|page| (time(page), page.size().0));
        let reach = takes_every_row(&self.expr).then(|| Reach::new(all, self.limit, self.horizon.direction));
        let mut pieces = Vec::new();
        for Remaining { section, pages, condition, .. } in sections {
            let mut add = |batch: Vec<PageRead>| {
                let pages: Vec<(Span, PageRead)> = batch.into_iter().map(|page| (time(&page), page)).collect();
                let span =
                    pages.iter().fold((i64::MAX, i64::MIN), |(from, to), (span, _)| (from.min(span.0), to.max(span.1)));
                let (object, condition) = (section.object.clone(), condition.clone());
                pieces.push(Piece { span, content: Content::Pages { object, pages, condition } });
            };
            let (mut near, far): (VecDeque<_>, VecDeque<_>) =
                pages.into_iter().partition(|page| reach.is_none_or(|reach| reach.includes(time(page))));
            if reach.is_some() {
                // Each page moves the horizon, which may spare the decoding of the next.
                near.make_contiguous().sort_by_key(|page| rank(time(page), self.horizon.direction));
            }
            while let Some(first) = near.pop_front() {
                let mut batch = vec![first];
                next_fetch(&mut batch, &mut near);
                add(batch);
            }
            far.into_iter().for_each(|page| add(vec![page]));
        }
        pieces
    }

    /// Divides `span` into times without duplicates and pieces that must be merged.
    pub(super) fn layout(&self, span: Span, sections: &[Selected]) -> Layout {
        let all = TimeSet::union([(Timestamp(span.0), Timestamp(span.1))]);
        let memory_times = self.in_memory.iter().filter_map(Rows::time_range).map(|(first, last)| (first, after(last)));
        let duplicate_times =
            duplicates::possible_times(sections, &TimeSet::union(memory_times), &self.imports).intersection(&all);
        let mut merged = Vec::new();
        for times in duplicates::merge_batches(sections, &duplicate_times) {
            let (Some((from, _)), Some((_, to))) = (times.stretches().first(), times.stretches().last()) else {
                continue;
            };
            for slice in self.slices((from.0, to.0), sections) {
                let times = times.intersection(&TimeSet::union([(Timestamp(slice.0), Timestamp(slice.1))]));
                merged.push(Piece { span: slice, content: Content::Merged(times) });
            }
        }
        let unfolded = sections.iter().filter(|s| s.section.unfolded).flat_map(Selected::streams);
        let unfolded_bytes = unfolded.map(|stream| stream.raw_bytes).sum();
        Layout { unique_times: all.without(&duplicate_times), merged, unfolded_bytes }
    }

    /// Splits a span into slices that are merged separately.
    fn slices(&self, span: Span, sections: &[Selected]) -> Vec<Span> {
        if !takes_every_row(&self.expr) {
            return vec![span];
        }
        let rows = sections.iter().map(|section| matching_rows(section, span)).sum();
        time_spans::slices(span, rows, self.limit, self.horizon.direction)
    }
}

/// Counts the rows of a section's selected streams that overlap the span.
fn matching_rows(selected: &Selected, (from, to): Span) -> u64 {
    if !selected.section.entry.overlaps(Timestamp(from), Timestamp(to)) {
        return 0;
    }
    selected.streams().filter(|s| s.tmin.0 < to && s.tmax.0 >= from).map(|s| s.rows).sum()
}
