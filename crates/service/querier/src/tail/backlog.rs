//! The rows from one ingester that a tail has not taken yet.

use std::{collections::VecDeque, time::Duration};

use skald_memory::{Memory, Part, Share};
use skald_model::Rows;
use tokio::time::Instant;

use super::span::RowSpan;

/// Capacity: a burst, or what arrives during a catch-up.
const BYTES_MAX: usize = 4 << 20;

/// Size up to which rows are kept even while memory is short. Reading them from storage would take more.
const SMALL_BYTES: usize = 16 << 10;

/// A tail that is further behind leaves the memory to tails whose clients read.
const AGE_MAX: Duration = Duration::from_secs(5);

/// A decoded message from an ingester.
#[derive(Default)]
pub(super) struct TailRows {
    pub(super) rows: Rows,
    /// Rows that the ingester or the querier has dropped from its queue.
    pub(super) dropped: Option<RowSpan>,
    /// Rows stored before this time are in this part or an earlier one, or reported as dropped.
    pub(super) through_ns: Option<i64>,
}

impl TailRows {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.rows.heap_bytes()
    }

    /// Reports the rows of a `later` part as dropped.
    fn absorb(&mut self, later: &Self) {
        let spans = [self.dropped, later.dropped, RowSpan::of_rows(&later.rows)];
        self.dropped = spans.into_iter().flatten().reduce(RowSpan::union);
        self.through_ns = later.through_ns.or(self.through_ns);
    }
}

/// A queue that takes every part. If it overflows, it keeps only the bounds of all rows until the next [`Backlog::pop`].
pub(super) struct Backlog {
    parts: VecDeque<(Instant, TailRows)>,
    /// While this is set, there are no `parts`.
    overflow: Option<TailRows>,
    queued_bytes: usize,
    /// Size of the part that was popped last, which may still wait in the link's channel.
    popped_bytes: usize,
    memory: Share,
}

impl Backlog {
    pub(super) fn new(memory: &Memory) -> Self {
        let memory = memory.share(Part::Tails);
        Self { parts: VecDeque::new(), overflow: None, queued_bytes: 0, popped_bytes: 0, memory }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.parts.is_empty() && self.overflow.is_none()
    }

    pub(super) fn push(&mut self, part: TailRows, now: Instant) {
        let bytes = self.queued_bytes + part.bytes();
        if self.overflow.is_none() && self.reserve(bytes, now) {
            self.queued_bytes = bytes;
            return self.parts.push_back((now, part));
        }
        // The tail must read storage anyway, and finds the queued rows there too.
        let overflow = self.overflow.get_or_insert_default();
        std::mem::take(&mut self.parts).iter().for_each(|(_, queued)| overflow.absorb(queued));
        overflow.absorb(&part);
        self.queued_bytes = 0;
        self.release();
    }

    pub(super) fn pop(&mut self) -> Option<TailRows> {
        let part = self.parts.pop_front().map(|(_, part)| part);
        self.popped_bytes = part.as_ref().map_or(0, TailRows::bytes);
        self.queued_bytes -= self.popped_bytes;
        self.release();
        part.or_else(|| self.overflow.take())
    }

    /// Returns whether the queue may grow to `bytes`.
    fn reserve(&self, bytes: usize, now: Instant) -> bool {
        let has_room = self.parts.front().is_none_or(|(oldest, _)| bytes <= BYTES_MAX && now - *oldest < AGE_MAX);
        bytes <= SMALL_BYTES || (has_room && self.memory.hold_if_free((bytes + self.popped_bytes) as u64))
    }

    fn release(&self) {
        self.memory.force_hold(self.memory.reserved().min((self.queued_bytes + self.popped_bytes) as u64));
    }
}

#[cfg(test)]
mod tests {
    use skald_model::{Labels, RowsBuilder, Timestamp};

    use super::*;

    fn part(number: i64, bytes: usize) -> TailRows {
        let mut rows = RowsBuilder::new();
        rows.push(&Labels::empty(), Timestamp(-number), number as u64, &vec![b'x'; bytes], []);
        TailRows { rows: rows.finish(), dropped: None, through_ns: Some(number) }
    }

    #[test]
    fn rows_are_kept_within_the_bounds_or_else_all_reported() {
        // The memory limit, the size of each of nine parts, the seconds between them, and whether they are kept.
        for (limit, bytes, seconds, are_kept) in [
            (1 << 30, 100_000, 0, true),
            (1 << 30, 1_000_000, 0, false),
            (1 << 30, 100_000, 1, false),
            (1 << 19, 100_000, 0, false),
            (1 << 10, 100, 60, true),
        ] {
            let (memory, start) = (Memory::new(limit), Instant::now());
            let mut backlog = Backlog::new(&memory);
            (1..=9).for_each(|n| backlog.push(part(n, bytes), start + Duration::from_secs(seconds * n as u64)));
            assert_eq!(memory.reserved(Part::Tails) > 0, are_kept && bytes > SMALL_BYTES);
            let popped = std::iter::from_fn(|| backlog.pop());
            let popped: Vec<_> = popped.map(|part| (part.rows.len(), part.dropped, part.through_ns)).collect();
            let all = RowSpan { first_arrival: 1, last_arrival: 9, oldest_ns: -9, newest_ns: -1 };
            let expect = match are_kept {
                true => (1..=9).map(|number| (1, None, Some(number))).collect(),
                false => vec![(0, Some(all), Some(9))],
            };
            assert_eq!(popped, expect, "{limit} {bytes} {seconds}");
            assert_eq!(memory.reserved(Part::Tails), 0);
            backlog.push(part(10, 100), start);
            assert_eq!(backlog.pop().unwrap().rows.len(), 1);
        }
    }
}
