//! Decides, for each minute of a section or for a whole stream, whether its rows are counted, read or skipped.

use std::collections::HashMap;

use skald_logql::{Counted, RangeNeed};
use skald_model::{Stretch, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Histogram, SectionIndex, StreamMeta};

/// Maximum time span of a section in minutes (half a year). Longer ones are read, as their table would be large.
const MINUTES_MAX: i64 = 1 << 18;

/// Treatment of the rows in a time range.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Handling {
    /// Counted together with all rows of this group, which is an index into [`Minutes::instants`].
    Counted(usize),
    Read,
    /// Not needed by the query.
    Unused,
}

/// The query's requirements, time ranges and visibility rules.
pub(super) struct CountQuery<'a> {
    pub(super) need: &'a RangeNeed,
    pub(super) times: &'a TimeSet,
    pub(super) visible: &'a Visible,
}

/// The minutes of a section in which the selected streams have rows.
pub(super) struct Minutes {
    first: Timestamp,
    pub(super) list: Vec<Handling>,
    /// The handling of all rows, if they are all counted together. That is typical of instant queries.
    whole: Option<Handling>,
    /// A representative timestamp for each group of rows counted together.
    pub(super) instants: Vec<Timestamp>,
    /// Index into `instants` for each set of steps.
    groups: HashMap<usize, usize>,
}

impl Minutes {
    /// Returns `None` if there are too many minutes or no stream is selected.
    pub(super) fn new(index: &SectionIndex, is_selected: &[bool], query: &CountQuery<'_>) -> Option<Self> {
        let selected = index.streams().iter().zip(is_selected).filter(|(_, is_selected)| **is_selected);
        let tmin = selected.clone().map(|(stream, _)| stream.tmin).min()?;
        let tmax = selected.map(|(stream, _)| stream.tmax).max()?;
        let first = Histogram::minute(tmin);
        let last = Histogram::minute(tmax);
        let count = last.0.checked_sub(first.0)? / Histogram::INTERVAL_NS + 1;
        if count > MINUTES_MAX {
            return None;
        }
        let mut minutes = Self { first, list: Vec::new(), whole: None, instants: Vec::new(), groups: HashMap::new() };
        if let counted @ Handling::Counted(_) = minutes.handling(query, tmin, tmax) {
            return Some(Self { list: vec![counted; count as usize], whole: Some(counted), ..minutes });
        }
        for at in 0..count as usize {
            let (from, to) = minutes.stretch(at);
            // A step boundary before the first row or after the last one does not divide the minute.
            let handling = minutes.handling(query, from.max(tmin), Timestamp(to.0.saturating_sub(1)).min(tmax));
            minutes.list.push(handling);
        }
        Some(minutes)
    }

    /// Returns the handling of a whole stream, or [`Handling::Read`] if its rows need different handling.
    pub(super) fn of_stream(&mut self, query: &CountQuery<'_>, stream: &StreamMeta) -> Handling {
        self.whole.unwrap_or_else(|| self.handling(query, stream.tmin, stream.tmax))
    }

    /// Returns the handling of the rows from `first` to `last`, inclusive.
    fn handling(
        &mut self,
        CountQuery { need, times, visible }: &CountQuery<'_>,
        first: Timestamp,
        last: Timestamp,
    ) -> Handling {
        let end = Timestamp(last.0.saturating_add(1));
        match need.counted(Timestamp(first.0.saturating_sub(1)), last) {
            _ if !times.overlaps(first, last) => Handling::Unused,
            Counted::NoWindow => Handling::Unused,
            Counted::SameWindows(steps) if times.contains(first, end) && visible.shows_all(first, end) => {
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

    /// Returns the index of the minute whose last instant is `until`.
    pub(super) fn number(&self, until: Timestamp) -> usize {
        ((until.0 - self.first.0) / Histogram::INTERVAL_NS) as usize
    }

    pub(super) fn stretch(&self, at: usize) -> Stretch {
        let until = self.first.0.saturating_add(at as i64 * Histogram::INTERVAL_NS);
        (Timestamp(until.saturating_sub(Histogram::INTERVAL_NS).saturating_add(1)), Timestamp(until.saturating_add(1)))
    }
}
