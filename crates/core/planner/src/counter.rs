//! Counts rows in a table instead of reading them, for metric queries, statistics and listings.
//!
//! The size of a stream is enough if all its rows belong to the same steps, which is typical of instant queries.
//! Otherwise the histogram has counts by group of streams, time and level. A cell is used if all its rows are wanted,
//! belong to the same steps, and look alike to the query.

mod slots;

use std::{mem::take, ops::Range, sync::Arc};

use skald_logql::Matcher;
use skald_logql_engine::RowCounts;
use skald_model::{Labels, Timestamp, coverage::Mark};
use skald_segment::{Grouping, Histogram, Stream, StreamSet, Streams};

use crate::{
    need::Need,
    table::{Slice, StreamTable},
};
use slots::{Fate, SlotFates, Steps};

/// The counts of a piece. They are summed only on request, since a plan may be refused as too large.
#[derive(Clone, Debug)]
pub struct Counter {
    /// Sorted by class.
    units: Vec<Unit>,
    /// A time in each set of steps.
    instants: Vec<Timestamp>,
    /// `None` if the units are streams.
    cells: Option<Cells>,
    /// See [`Need::labels`].
    names: Option<Vec<Arc<str>>>,
    /// See [`Need::level_matchers`].
    level_matchers: Vec<Matcher>,
}

/// Rows that the query cannot tell apart.
#[derive(Clone, Copy, Debug)]
pub struct Sum<'a> {
    /// Number of one of their streams.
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
    first_stream: u32,
    /// For a stream the number of its steps, and for a group its own number.
    number: u32,
    /// Equal for units that the query cannot tell apart.
    class: u32,
}

#[derive(Clone, Debug)]
struct Cells {
    histogram: Arc<Histogram>,
    slots: SlotFates,
    by_level: bool,
}

/// Numbers the streams that the query can tell apart. Without a grouping, it can tell all apart.
struct Classes(Option<Grouping>);

impl Classes {
    fn of(&mut self, stream: &Stream<'_>) -> u32 {
        self.0.as_mut().map_or(stream.number, |grouping| grouping.group(stream)) as u32
    }
}

/// Divides `slice` into parts with a counter, and parts without one that must be read.
pub(crate) fn divide(table: &dyn StreamTable, slice: &Slice, need: Need<'_>) -> Vec<(Slice, Option<Counter>)> {
    let streams = table.streams();
    // The matchers on the level apply only to the streams that have demoted it, so these need classes of their own.
    let tested = need.level_matchers().next().map(Matcher::name);
    let mut classes =
        Classes(need.labels().map(|used| streams.grouping(used.iter().map(|name| &**name).chain(tested))));
    let extent = slice.extent(table);
    let mut steps = Steps::new(need, &slice.times);
    let of_all = steps.fate(extent);
    let takes_streams = need.takes_streams(table);
    let mut units = Vec::new();
    let mut cut = StreamSet::default();
    for stream in slice.streams_in(table) {
        match if of_all == Fate::Cut { steps.fate(stream.times()) } else { of_all } {
            Fate::Unused => {}
            Fate::Counted(steps) if takes_streams => {
                units.push(Unit {
                    first_stream: stream.number as u32,
                    number: steps as u32,
                    class: classes.of(&stream),
                });
            }
            Fate::Counted(_) | Fate::Cut => cut.push(stream.number..stream.number + 1),
        }
    }

    let mut parts = Vec::new();
    let mut rest = slice.streams.clone();
    // The histogram must be decoded, so it is used only if it can add something.
    if need.takes_cells()
        && !cut.is_empty()
        && let Some(slots) = SlotFates::new(extent, table.resolution(), &mut steps)
        && slots.has_counted()
        && let Some(histogram) = table.histogram()
    {
        let cells = Cells { histogram, slots, by_level: need.by_level() };
        let groups = uniform_groups(streams, &slice.streams, &cut, &cells.histogram, &mut classes);
        let (counted, left) = cells.divide(slice, &groups);
        rest = rest.without(&counted.streams);
        units.retain(|unit| rest.contains(unit.first_stream as usize));
        parts.push((counted, Some(Counter::new(groups, steps.instants.clone(), Some(cells), need))));
        parts.push((left, None));
    }
    parts.push((slice.of(rest.without(&cut)), Some(Counter::new(units, steps.instants, None, need))));
    parts.push((slice.of(rest.intersection(&cut)), None));
    parts
}

/// Returns the groups of `histogram` that have a `cut` stream, and whose streams are all `selected` and of one class.
fn uniform_groups(
    streams: &Streams,
    selected: &StreamSet,
    cut: &StreamSet,
    histogram: &Histogram,
    classes: &mut Classes,
) -> Vec<Unit> {
    let mut groups = Vec::new();
    let mut next = 0;
    while let Some(stream) = cut.within(next..streams.len()).next() {
        let group = histogram.group_of(stream);
        let members = members(histogram, group);
        next = members.end;
        if !selected.covers(members.clone()) {
            continue;
        }
        let class = classes.of(&streams.get(members.start));
        if members.clone().skip(1).all(|member| classes.of(&streams.get(member)) == class) {
            groups.push(Unit { first_stream: members.start as u32, number: group as u32, class });
        }
    }
    groups
}

pub(crate) fn members(histogram: &Histogram, group: usize) -> Range<usize> {
    let Range { start, end } = histogram.streams_of(group);
    start as usize..end as usize
}

impl Cells {
    /// Returns the counted and the cut part of the rows that the ascending `groups` have in `slice`.
    fn divide(&self, slice: &Slice, groups: &[Unit]) -> (Slice, Slice) {
        let Self { histogram, slots, .. } = self;
        let cut_times = slots.cut_times();
        let mut counted = Slice { streams: StreamSet::default(), times: slice.times.without(&cut_times) };
        let mut cut = counted.at(slice.times.intersection(&cut_times));
        for group in groups.iter().map(|group| group.number as usize) {
            counted.streams.push(members(histogram, group));
            if !cut_times.is_empty() && histogram.cells(group).iter().any(|cell| slots.fate(cell.until) == Fate::Cut) {
                cut.streams.push(members(histogram, group));
            }
        }
        (counted, cut)
    }
}

impl Counter {
    fn new(mut units: Vec<Unit>, instants: Vec<Timestamp>, cells: Option<Cells>, need: Need<'_>) -> Self {
        units.sort_by_key(|unit| unit.class);
        let level_matchers = need.level_matchers().cloned().collect();
        Self { units, instants, cells, names: need.labels().map(<[_]>::to_vec), level_matchers }
    }

    /// Builds the labels of the sums of `stream`: only those that the query uses.
    pub fn labels(&self, stream: &Stream<'_>) -> Labels {
        self.names.as_ref().map_or_else(|| stream.labels(), |names| stream.labels_among(names))
    }

    /// Returns the counts. Those with one stream are adjacent. `streams` are those of the table that was planned.
    pub fn sums<'a>(&'a self, streams: &'a Streams) -> impl Iterator<Item = Sum<'a>> {
        let levels =
            self.cells.as_ref().filter(|cells| cells.by_level).map_or(&[][..], |cells| cells.histogram.levels());
        let width = levels.len().max(1);
        // By set of steps, then by level.
        let mut totals = vec![RowCounts::default(); self.instants.len() * width];
        let mut used: Vec<usize> = Vec::new();
        let mut runs = self.units.chunk_by(|a, b| a.class == b.class);
        let mut stream = 0;
        let sums = std::iter::from_fn(move || {
            while used.is_empty() {
                let alike = runs.next()?;
                stream = alike[0].first_stream as usize;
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
        });
        sums.filter(move |sum| {
            let is_selected = self.level_matchers.iter().all(|matcher| matcher.matches_value(sum.level));
            let is_tested = || streams.get(sum.stream).is_demoted(Histogram::LEVEL_KEY);
            Mark::LevelCells.hit_if(!is_selected && is_tested());
            is_selected || !is_tested()
        })
    }

    /// Passes the counts of `unit` to `add`, each with the numbers of its steps and its level.
    fn count(&self, unit: &Unit, streams: &Streams, mut add: impl FnMut(usize, usize, RowCounts)) {
        let Some(Cells { histogram, slots, by_level }) = &self.cells else {
            let stream = streams.get(unit.first_stream as usize);
            return add(unit.number as usize, 0, RowCounts { rows: stream.rows, line_bytes: stream.raw_bytes });
        };
        for cell in histogram.cells(unit.number as usize) {
            if let Fate::Counted(steps) = slots.fate(cell.until) {
                let level = if *by_level { usize::from(cell.level) } else { 0 };
                add(steps, level, RowCounts { rows: cell.rows, line_bytes: cell.line_bytes });
            }
        }
    }
}
