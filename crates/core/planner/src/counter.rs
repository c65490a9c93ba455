//! Counts rows in a table instead of reading them, for metric queries, statistics and listings.
//!
//! The size of a stream is enough if all its rows belong to the same steps, which is typical of instant queries.
//! Otherwise the histogram has counts by group of streams, time and level. A cell is used if all its rows are wanted,
//! belong to the same steps, and look alike to the query.

mod slots;

use std::{mem::take, ops::Range, sync::Arc};

use skald_logql::RowCounts;
use skald_model::Timestamp;
use skald_segment::{Histogram, StreamMeta};

use crate::{
    need::Need,
    table::{Slice, StreamTable},
};
use slots::{Fate, Slots, Steps};

/// The counts of a piece. They are summed only on request, since a plan may be refused as too large.
#[derive(Clone, Debug)]
pub struct Counter {
    units: Vec<Unit>,
    /// A time in each set of steps.
    instants: Vec<Timestamp>,
    /// `None` if the units are streams.
    cells: Option<Cells>,
}

/// Rows that the query cannot tell apart.
#[derive(Clone, Copy, Debug)]
pub struct Sum<'a> {
    /// Position of one of their streams.
    pub stream: usize,
    /// A time in their steps.
    pub at: Timestamp,
    /// Their level. Empty if they have none, or if the query ignores it.
    pub level: &'a str,
    /// Their number and bytes. The bytes of whole streams include metadata.
    pub counts: RowCounts,
}

/// A stream, or a group of the histogram.
#[derive(Clone, Copy, Debug)]
struct Unit {
    first_stream: usize,
    /// For a stream the number of its steps, and for a group its own number.
    number: usize,
    /// Whether the query cannot tell it from the unit before it. Streams sort by service, so it usually cannot.
    is_like_previous: bool,
}

#[derive(Clone, Debug)]
struct Cells {
    histogram: Arc<Histogram>,
    slots: Slots,
    by_level: bool,
}

/// Tells whether the query cannot tell two streams apart.
type AreAlike<'a> = &'a dyn Fn(usize, usize) -> bool;

/// Divides `slice` into parts with a counter, and parts without one that must be read.
pub(crate) fn divide(table: &dyn StreamTable, slice: &Slice, need: Need<'_>) -> Vec<(Slice, Option<Counter>)> {
    let agreement = table.labels().zip(need.labels()).map(|(all, used)| all.agreement(used.iter().map(|name| &**name)));
    let are_alike = |a, b| agreement.as_ref().is_some_and(|agree| agree(a, b));
    let extent = slice.extent(table);
    let mut steps = Steps::new(need, &slice.times);
    let of_all = steps.fate(extent);
    let takes_streams = need.takes_streams(table);
    let mut fates = vec![Fate::Unused; slice.streams.len()];
    for (number, stream) in slice.streams_in(table) {
        fates[number] = match if of_all == Fate::Cut { steps.fate(stream.times()) } else { of_all } {
            Fate::Counted(_) if !takes_streams => Fate::Cut,
            fate => fate,
        };
    }

    let mut parts = Vec::new();
    // The histogram must be decoded, so it is used only if it can add something.
    if need.takes_cells()
        && fates.contains(&Fate::Cut)
        && let Some(slots) = Slots::new(extent, table.resolution(), &mut steps)
        && slots.has_counted()
        && let Some(histogram) = table.histogram()
    {
        let cells = Cells { histogram, slots, by_level: need.by_level() };
        parts.extend(by_cells(slice, &fates, cells, steps.instants.clone(), &are_alike));
    }

    let rest = slice.with_streams(|stream| parts.iter().all(|(part, _)| !part.streams[stream]));
    let mut units = Vec::new();
    for (stream, _) in rest.streams_in(table) {
        if let Fate::Counted(steps) = fates[stream] {
            add_unit(&mut units, stream, steps, &are_alike);
        }
    }
    let counter = Counter { units, instants: steps.instants, cells: None };
    parts.push((rest.with_streams(|stream| fates[stream] != Fate::Cut), Some(counter)));
    parts.push((rest.with_streams(|stream| fates[stream] == Fate::Cut), None));
    parts
}

/// Counts the groups that have a stream whose size is not enough. Returns their counted and their cut part.
fn by_cells(
    slice: &Slice,
    fates: &[Fate],
    cells: Cells,
    instants: Vec<Timestamp>,
    are_alike: AreAlike<'_>,
) -> [(Slice, Option<Counter>); 2] {
    let Cells { histogram, slots, .. } = &cells;
    let cut_times = slots.cut_times();
    let mut counted = Slice { streams: vec![false; fates.len()], times: slice.times.without(&cut_times) };
    let mut cut = counted.at(slice.times.intersection(&cut_times));
    let mut units = Vec::new();
    for group in 0..histogram.groups() {
        let Range { start, end } = histogram.streams_of(group);
        let (first, streams) = (start as usize, start as usize..end as usize);
        let is_uniform = |stream: usize| slice.streams[stream] && (stream == first || are_alike(first, stream));
        if !fates[streams.clone()].contains(&Fate::Cut) || !streams.clone().all(is_uniform) {
            continue;
        }
        add_unit(&mut units, first, group, are_alike);
        counted.streams[streams.clone()].fill(true);
        if !cut_times.is_empty() && histogram.cells(group).iter().any(|cell| slots.fate(cell.until) == Fate::Cut) {
            cut.streams[streams].fill(true);
        }
    }
    [(counted, Some(Counter { units, instants, cells: Some(cells) })), (cut, None)]
}

fn add_unit(units: &mut Vec<Unit>, first_stream: usize, number: usize, are_alike: AreAlike<'_>) {
    let is_like_previous = units.last().is_some_and(|previous| are_alike(previous.first_stream, first_stream));
    units.push(Unit { first_stream, number, is_like_previous });
}

impl Counter {
    /// Returns the counts, ascending by stream. `streams` are those of the table that was planned.
    pub fn sums<'a>(&'a self, streams: &'a [StreamMeta]) -> impl Iterator<Item = Sum<'a>> {
        let levels =
            self.cells.as_ref().filter(|cells| cells.by_level).map_or(&[][..], |cells| cells.histogram.levels());
        let width = levels.len().max(1);
        // By set of steps, then by level.
        let mut totals = vec![RowCounts::default(); self.instants.len() * width];
        let mut used: Vec<usize> = Vec::new();
        let mut runs = self.units.chunk_by(|_, next| next.is_like_previous);
        let mut stream = 0;
        std::iter::from_fn(move || {
            while used.is_empty() {
                let alike = runs.next()?;
                stream = alike[0].first_stream;
                for unit in alike {
                    self.count(unit, streams, |steps, level, counts| {
                        let at = steps * width + level;
                        if totals[at].rows == 0 {
                            used.push(at);
                        }
                        totals[at].rows += counts.rows;
                        totals[at].line_bytes += counts.line_bytes;
                    });
                }
                used.sort_unstable_by(|a, b| b.cmp(a));
            }
            let at = used.pop()?;
            let level = levels.get(at % width).map_or("", |level| &**level);
            Some(Sum { stream, at: self.instants[at / width], level, counts: take(&mut totals[at]) })
        })
    }

    /// Passes the counts of `unit` to `add`, each with the numbers of its steps and its level.
    fn count(&self, unit: &Unit, streams: &[StreamMeta], mut add: impl FnMut(usize, usize, RowCounts)) {
        let Some(Cells { histogram, slots, by_level }) = &self.cells else {
            let stream = &streams[unit.first_stream];
            return add(unit.number, 0, RowCounts { rows: stream.rows, line_bytes: stream.raw_bytes });
        };
        for cell in histogram.cells(unit.number) {
            if let Fate::Counted(steps) = slots.fate(cell.until) {
                let level = if *by_level { usize::from(cell.level) } else { 0 };
                add(steps, level, RowCounts { rows: cell.rows, line_bytes: cell.line_bytes });
            }
        }
    }
}
