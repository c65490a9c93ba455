//! Decides whether the rows of a time range can be counted together. A *slot* is the time of a histogram's cell.

use std::collections::HashMap;

use skald_logql_engine::Counted;
use skald_model::{TimeRange, TimeSet, Timestamp, common};
use skald_segment::Resolution;

use crate::need::Need;

/// Maximum number of slots: half a year of minutes. Longer sections are read, since the list would be large.
const SLOTS_MAX: i64 = 1 << 18;

/// Treatment of the rows at some times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The query needs none of them.
    Unused,
    /// They belong to the set of steps with this number.
    Counted(usize),
    /// They differ in their steps, or only some are wanted.
    Cut,
}

/// Numbers the sets of steps that rows belong to.
pub(super) struct Steps<'a> {
    need: Need<'a>,
    /// The times that are wanted.
    times: &'a TimeSet,
    numbers: HashMap<usize, usize>,
    /// A time in each set.
    pub(super) instants: Vec<Timestamp>,
}

impl<'a> Steps<'a> {
    pub(super) fn new(need: Need<'a>, times: &'a TimeSet) -> Self {
        Self { need, times, numbers: HashMap::new(), instants: Vec::new() }
    }

    pub(super) fn fate(&mut self, times: TimeRange) -> Fate {
        if !self.times.overlaps(times) {
            return Fate::Unused;
        }
        match self.need.steps(times) {
            Counted::NoWindow => Fate::Unused,
            Counted::SameWindows(steps) if self.times.contains(times) => {
                let number = *self.numbers.entry(steps).or_insert(self.instants.len());
                if number == self.instants.len() {
                    self.instants.push(times.0);
                }
                Fate::Counted(number)
            }
            _ => Fate::Cut,
        }
    }
}

/// The fates of consecutive slots.
#[derive(Clone, Debug)]
pub(super) struct SlotFates {
    /// The last instant of the first slot.
    first: Timestamp,
    interval_ns: i64,
    fates: Vec<Fate>,
}

impl SlotFates {
    /// Covers the times `extent` from the first row to the last. Returns `None` if that takes too many slots.
    pub(super) fn new(extent: TimeRange, resolution: Resolution, steps: &mut Steps<'_>) -> Option<Self> {
        let interval_ns = resolution.interval_ns();
        let first = resolution.cell_end(extent.0);
        let last = resolution.cell_end(extent.1.saturating_sub(1));
        let count = last.0.checked_sub(first.0)? / interval_ns + 1;
        if count > SLOTS_MAX {
            return None;
        }
        let mut slots = Self { first, interval_ns, fates: Vec::new() };
        slots.fates = match steps.fate(extent) {
            // A boundary before the first row or after the last one does not divide a slot.
            Fate::Cut => (0..count as usize).map(|slot| steps.fate(common(slots.times(slot), extent))).collect(),
            fate => vec![fate; count as usize],
        };
        Some(slots)
    }

    /// Returns the fate of the slot whose last instant is `until`.
    pub(super) fn fate(&self, until: Timestamp) -> Fate {
        let slot = usize::try_from(until.0.saturating_sub(self.first.0) / self.interval_ns).ok();
        slot.and_then(|slot| self.fates.get(slot).copied()).unwrap_or(Fate::Unused)
    }

    pub(super) fn has_counted(&self) -> bool {
        self.fates.iter().any(|fate| matches!(fate, Fate::Counted(_)))
    }

    pub(super) fn cut_times(&self) -> TimeSet {
        let cut = self.fates.iter().enumerate().filter(|(_, fate)| **fate == Fate::Cut);
        TimeSet::union(cut.map(|(slot, _)| self.times(slot)))
    }

    fn times(&self, slot: usize) -> TimeRange {
        let until = self.first.saturating_add(slot as i64 * self.interval_ns);
        (until.saturating_sub(self.interval_ns).next(), until.next())
    }
}
