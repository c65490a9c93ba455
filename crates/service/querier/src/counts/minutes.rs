//! What becomes of the rows of a section's minutes, and of those of a whole stream.

use std::collections::HashMap;

use skald_logql::{Counted, RangeNeed};
use skald_model::{Stretch, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Histogram, SectionIndex, StreamMeta};

/// Sections over more minutes than this (half a year) are read: tables of their minutes would be large.
const MINUTES_MAX: i64 = 1 << 18;

/// What becomes of rows that lie side by side in time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Handling {
    /// They are counted with all others that have this number: a place in [`Minutes::instants`].
    Counted(usize),
    Read,
    /// Nobody asks for them.
    Unused,
}

/// What a query asks for of a section, and when.
pub(super) struct CountQuery<'a> {
    pub(super) need: &'a RangeNeed,
    pub(super) times: &'a TimeSet,
    pub(super) visible: &'a Visible,
}

/// The minutes of a section in which wanted streams have rows.
pub(super) struct Minutes {
    first: Timestamp,
    pub(super) list: Vec<Handling>,
    /// An instant of each group of rows that are counted together.
    pub(super) instants: Vec<Timestamp>,
    /// Places in `instants` by the number of their steps.
    groups: HashMap<usize, usize>,
}

impl Minutes {
    /// `None` when they are too many, or no stream is wanted.
    pub(super) fn new(index: &SectionIndex, is_selected: &[bool], query: &CountQuery<'_>) -> Option<Self> {
        let streams = || {
            index.streams().iter().zip(is_selected).filter(|(_, is_selected)| **is_selected).map(|(stream, _)| stream)
        };
        let (tmin, tmax) = (streams().map(|s| s.tmin).min()?, streams().map(|s| s.tmax).max()?);
        let (first, last) = (Histogram::minute(tmin), Histogram::minute(tmax));
        let count = last.0.checked_sub(first.0)? / Histogram::INTERVAL_NS + 1;
        if count > MINUTES_MAX {
            return None;
        }
        let list = Vec::with_capacity(count as usize);
        let mut minutes = Self { first, list, instants: Vec::new(), groups: HashMap::new() };
        for at in 0..count as usize {
            let (from, to) = minutes.stretch(at);
            // A minute that is cut before the first row or behind the last one is whole.
            let handling = minutes.handling(query, from.max(tmin), Timestamp(to.0.saturating_sub(1)).min(tmax));
            minutes.list.push(handling);
        }
        Some(minutes)
    }

    /// What becomes of all rows of a stream together; [`Fate::Read`] where that differs among them.
    pub(super) fn of_stream(&mut self, query: &CountQuery<'_>, stream: &StreamMeta) -> Handling {
        self.handling(query, stream.tmin, stream.tmax)
    }

    /// What becomes of rows from `first` to `last`.
    fn handling(
        &mut self,
        CountQuery { need, times, visible }: &CountQuery<'_>,
        first: Timestamp,
        last: Timestamp,
    ) -> Handling {
        let end = Timestamp(last.0.saturating_add(1));
        match need.counted(Timestamp(first.0.saturating_sub(1)), last) {
            _ if !times.overlaps(first, last) => Handling::Unused,
            Counted::Nowhere => Handling::Unused,
            Counted::Together(steps) if times.contains(first, end) && visible.shows_all(first, end) => {
                let next = self.instants.len();
                let group = *self.groups.entry(steps).or_insert(next);
                if group == next {
                    self.instants.push(last);
                }
                Handling::Counted(group)
            }
            _ => Handling::Read,
        }
    }

    /// The number of the minute with this last instant.
    pub(super) fn number(&self, until: Timestamp) -> usize {
        ((until.0 - self.first.0) / Histogram::INTERVAL_NS) as usize
    }

    pub(super) fn stretch(&self, at: usize) -> Stretch {
        let until = self.first.0.saturating_add(at as i64 * Histogram::INTERVAL_NS);
        (Timestamp(until.saturating_sub(Histogram::INTERVAL_NS).saturating_add(1)), Timestamp(until.saturating_add(1)))
    }
}
