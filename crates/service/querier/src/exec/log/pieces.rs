//! What a log query reads at a time, in the order of its direction.
//!
//! Where no row can have a copy, pages stand for themselves, and their rows may come in any order. Where copies may exist,
//! all rows of a stretch of time are merged, because which copy comes first decides about the order of rows with equal
//! timestamps.

use std::{
    cmp::Reverse,
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use parking_lot::Mutex;
use skald_model::{Direction, LineCondition, Rows, TimeSet, Timestamp};
use skald_segment::{Columns, PageRead};
use skald_wire::pb;

use super::read::Query;
use crate::{
    copies::{self, after},
    error::Failure,
    exec::{on_thread, takes_every_row},
    prune::{self, Part},
    section::Selected,
    source::next_fetch,
    window::{self, Span},
};

/// How far a query still reads: what lies behind the last row of a full answer cannot enter it.
pub(super) struct Horizon {
    direction: Direction,
    last: AtomicI64,
    limit: usize,
    /// The best timestamps that were promised, at most `limit`, turned so that the worst of them is the greatest.
    promised: Mutex<Vec<i64>>,
}

impl Horizon {
    /// Of an answer with at most `limit` rows.
    pub(super) fn new(direction: Direction, limit: usize) -> Self {
        let last = match direction {
            Direction::Forward => i64::MAX,
            Direction::Backward => i64::MIN,
        };
        Self { direction, last: AtomicI64::new(last), limit, promised: Mutex::default() }
    }

    /// True when all of `span` lies behind it.
    pub(super) fn hides(&self, span: Span) -> bool {
        let last = self.last.load(Ordering::Relaxed);
        match self.direction {
            Direction::Forward => span.0 > last,
            Direction::Backward => span.1 <= last,
        }
    }

    /// True when a row with this timestamp can still enter the answer.
    pub(super) fn shows(&self, timestamp: i64) -> bool {
        self.direction.compare(timestamp, self.last.load(Ordering::Relaxed)).is_le()
    }

    /// Moves it nearer, if `last` is.
    pub(super) fn set(&self, last: Timestamp) {
        match self.direction {
            Direction::Forward => self.last.fetch_min(last.0, Ordering::Relaxed),
            Direction::Backward => self.last.fetch_max(last.0, Ordering::Relaxed),
        };
    }

    /// Takes note of rows that will be read, each once, and can all be part of the answer. Those that would fill it say
    /// how far to read before any of their lines is decoded.
    pub(super) fn promise(&self, timestamps: &[i64]) {
        let turned = |timestamp: i64| match self.direction {
            Direction::Forward => timestamp,
            Direction::Backward => !timestamp,
        };
        let mut best = self.promised.lock();
        best.extend(timestamps.iter().map(|&timestamp| turned(timestamp)));
        if (1..=best.len()).contains(&self.limit) {
            let worst = *best.select_nth_unstable(self.limit - 1).1;
            best.truncate(self.limit);
            self.set(Timestamp(turned(worst)));
        }
    }

    /// The instants before it.
    pub(super) fn visible(&self) -> TimeSet {
        let last = Timestamp(self.last.load(Ordering::Relaxed));
        TimeSet::union([match self.direction {
            Direction::Forward => (Timestamp::MIN, after(last)),
            Direction::Backward => (last, Timestamp::MAX),
        }])
    }
}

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
struct Shared {
    /// Times in which rows have no copies.
    alone: TimeSet,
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
        let Shared { alone, merged, unfolded_bytes } =
            on_thread(&self.a.workers, move |_| Ok(query.shared(span, &all))).await?;
        let parts = sections.iter();
        let parts = parts.map(|s| Part { section: &s.section, wanted: s.wanted.clone(), times: alone.clone() });
        let left = prune::pages(&self.a, &self.needles, parts.collect(), &Columns::ALL).await?;
        let pages = left.iter().flat_map(|left| &left.pages).map(|page| page.size().1);
        let bytes = unfolded_bytes + pages.sum::<u64>();
        if divisible && bytes > self.bytes_max {
            return Err(Failure::TooLarge(pb::ShardsOutcome { bytes, streams: Vec::new() }));
        }

        let mut pieces = Vec::new();
        for left in left {
            let time = |page: &PageRead| (page.span.0.0.max(span.0), after(page.span.1).0.min(span.1));
            let mut pages = VecDeque::from(left.pages);
            while let Some(first) = pages.pop_front() {
                // Where every row is taken, neighbours are mostly those of other times.
                let mut together = vec![first];
                if !takes_every_row(&self.expr) {
                    next_fetch(&mut together, &mut pages);
                }
                let pages: Vec<(Span, PageRead)> = together.into_iter().map(|page| (time(&page), page)).collect();
                let span = pages.iter().fold((i64::MAX, i64::MIN), |(a, b), (span, _)| (a.min(span.0), b.max(span.1)));
                let (object, condition) = (left.section.object.clone(), left.condition.clone());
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
    fn shared(&self, span: Span, sections: &[Selected]) -> Shared {
        let all = TimeSet::union([(Timestamp(span.0), Timestamp(span.1))]);
        let held = self.in_memory.iter().filter_map(Rows::time_range).map(|(first, last)| (first, after(last)));
        let shared = copies::shared(sections, &TimeSet::union(held)).intersection(&all);
        let mut merged = Vec::new();
        for times in copies::merges(sections, &shared) {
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
        Shared { alone: all.without(&shared), merged, unfolded_bytes }
    }

    /// The parts in which a stretch of time is merged.
    fn slices(&self, span: Span, sections: &[Selected]) -> Vec<Span> {
        if !takes_every_row(&self.expr) {
            return vec![span];
        }
        let rows = sections.iter().map(|section| matching_rows(section, span)).sum();
        window::slices(span, rows, self.limit, self.horizon.direction)
    }
}

/// Rows of the selection's streams in a section, if it has rows in `span`.
fn matching_rows(selected: &Selected, (from, to): Span) -> u64 {
    if !selected.section.entry.overlaps(Timestamp(from), Timestamp(to)) {
        return 0;
    }
    selected.streams().filter(|s| s.tmin.0 < to && s.tmax.0 >= from).map(|s| s.rows).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_fill_an_answer_bounds_it() {
        // Timestamps that are promised one page after the other, and the last one that can still enter 3 rows.
        let cases: [(Direction, &[&[i64]], i64); 5] = [
            (Direction::Backward, &[&[1, 2]], i64::MIN),
            (Direction::Backward, &[&[1, 2], &[5]], 1),
            (Direction::Backward, &[&[1, 2, 3, 4], &[3, 9]], 3),
            (Direction::Forward, &[&[4, 5], &[]], i64::MAX),
            (Direction::Forward, &[&[4, 5, 6, 7], &[1, 9]], 5),
        ];
        for (direction, pages, last) in cases {
            let horizon = Horizon::new(direction, 3);
            pages.iter().for_each(|page| horizon.promise(page));
            assert_eq!(horizon.last.load(Ordering::Relaxed), last, "{pages:?}");
            let (before, behind) = match direction {
                Direction::Forward => (last.saturating_sub(1), last.saturating_add(1)),
                Direction::Backward => (last.saturating_add(1), last.saturating_sub(1)),
            };
            let sees = |instant: i64| horizon.visible().overlaps(Timestamp(instant), Timestamp(instant));
            assert!(sees(last) && sees(before) && (behind == last || !sees(behind)), "{pages:?}");
        }
    }
}
