//! What a log query reads at a time, in the order of its direction.
//!
//! Where no row can have a copy, pages stand for themselves, and their rows may come in any order. Where copies may exist,
//! all rows of a stretch of time are merged, because which copy comes first decides about the order of rows with equal
//! timestamps.

use std::{cmp::Reverse, collections::VecDeque, sync::Arc};

use skald_model::{Direction, LineCondition, Rows, TimeSet, Timestamp};
use skald_segment::{Columns, PageRead};
use skald_wire::pb;

use super::query::Query;
use crate::{
    cpu::on_thread,
    duplicates::{self, after},
    error::Failure,
    exec::takes_every_row,
    prune::{self, Part},
    section::Selected,
    source::next_fetch,
    time_spans::{self, Span},
};

/// What is read together, and when its rows are.
pub(super) struct Piece {
    pub(super) span: Span,
    pub(super) content: Content,
}

pub(super) enum Content {
    /// Pages of one object whose rows have no copies, each with the time of its rows.
    Pages { object: Arc<str>, pages: Vec<(Span, PageRead)>, condition: Arc<LineCondition> },
    /// All rows of some time.
    Merged(TimeSet),
}

/// The times and sizes from which a plan is made.
struct Layout {
    /// Times in which rows have no copies.
    unique_times: TimeSet,
    /// The others.
    merged: Vec<Piece>,
    /// Bytes of lines in sections that are not folded yet.
    unfolded_bytes: u64,
}

impl Query {
    /// What of `sections` has to be read, in the query's direction.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] when that is more than the task may read, and it is `divisible`.
    pub(super) async fn plan(
        self: &Arc<Self>,
        span: Span,
        sections: &Arc<Vec<Selected>>,
        divisible: bool,
    ) -> Result<Vec<Piece>, Failure> {
        let (query, all) = (self.clone(), sections.clone());
        let Layout { unique_times, merged, unfolded_bytes } =
            on_thread(&self.attempt.workers, move |_| Ok(query.layout(span, &all))).await?;
        let parts = sections.iter();
        let parts = parts.map(|s| Part {
            section: &s.section,
            is_selected: s.is_selected.clone(),
            times: unique_times.clone(),
        });
        let remaining = prune::pages(&self.attempt, &self.page_filter, parts.collect(), &Columns::ALL).await?;
        let pages = remaining.iter().flat_map(|remaining| &remaining.pages).map(|page| page.size().1);
        let bytes = unfolded_bytes + pages.sum::<u64>();
        if divisible && bytes > self.bytes_max {
            return Err(Failure::TooLarge(pb::ShardsOutcome { bytes, streams: Vec::new() }));
        }

        let mut pieces = Vec::new();
        for remaining in remaining {
            let time = |page: &PageRead| (page.span.0.0.max(span.0), after(page.span.1).0.min(span.1));
            let mut pages = VecDeque::from(remaining.pages);
            while let Some(first) = pages.pop_front() {
                // Where every row is taken, neighbours are mostly those of other times.
                let mut batch = vec![first];
                if !takes_every_row(&self.expr) {
                    next_fetch(&mut batch, &mut pages);
                }
                let pages: Vec<(Span, PageRead)> = batch.into_iter().map(|page| (time(&page), page)).collect();
                let span =
                    pages.iter().fold((i64::MAX, i64::MIN), |(from, to), (span, _)| (from.min(span.0), to.max(span.1)));
                let (object, condition) = (remaining.section.object.clone(), remaining.condition.clone());
                pieces.push(Piece { span, content: Content::Pages { object, pages, condition } });
            }
        }
        pieces.extend(merged);
        match self.horizon.direction {
            Direction::Forward => pieces.sort_by_key(|piece| piece.span.0),
            Direction::Backward => pieces.sort_by_key(|piece| Reverse(piece.span.1)),
        }
        Ok(pieces)
    }

    /// The times in which rows may have copies, which are merged.
    fn layout(&self, span: Span, sections: &[Selected]) -> Layout {
        let all = TimeSet::union([(Timestamp(span.0), Timestamp(span.1))]);
        let memory_times = self.in_memory.iter().filter_map(Rows::time_range).map(|(first, last)| (first, after(last)));
        let shared = duplicates::possible_times(sections, &TimeSet::union(memory_times)).intersection(&all);
        let mut merged = Vec::new();
        for times in duplicates::merge_batches(sections, &shared) {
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
        Layout { unique_times: all.without(&shared), merged, unfolded_bytes }
    }

    /// The parts in which a stretch of time is merged.
    fn slices(&self, span: Span, sections: &[Selected]) -> Vec<Span> {
        if !takes_every_row(&self.expr) {
            return vec![span];
        }
        let rows = sections.iter().map(|section| matching_rows(section, span)).sum();
        time_spans::slices(span, rows, self.limit, self.horizon.direction)
    }
}

/// Rows of the selection's streams in a section, if it has rows in `span`.
fn matching_rows(selected: &Selected, (from, to): Span) -> u64 {
    if !selected.section.entry.overlaps(Timestamp(from), Timestamp(to)) {
        return 0;
    }
    selected.streams().filter(|s| s.tmin.0 < to && s.tmax.0 >= from).map(|s| s.rows).sum()
}
