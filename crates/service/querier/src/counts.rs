//! Rows counted from a section's index, and what of them has to be read instead. Pure.
//!
//! The table of streams has the rows of each stream, which is enough where a query counts all of them for the same steps:
//! mostly so where it asks for one instant. Else a histogram has the rows of a group of streams by minute and level. These
//! can be counted together where all of them count for the same steps of the query, and where nothing that the query
//! looks at tells them apart. What a step cuts is read, and so are minutes of which some rows may have expired or been
//! deleted: indexes know nothing of that.

mod minutes;

use std::{ops::Range, sync::Arc};

use skald_logql::{RangeNeed, RowCounts};
use skald_model::{Labels, Rows, RowsBuilder, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Histogram, SectionIndex, StreamMeta};

use minutes::{CountQuery, Handling, Minutes};

/// What a section's index says of a query.
#[derive(Debug, Default)]
pub(crate) struct SectionCounts {
    /// Rows that were counted together, as one each.
    pub(crate) rows: Rows,
    /// How many rows each of `rows` stands for.
    pub(crate) counts: Vec<RowCounts>,
    /// What must be read all the same: streams, and when.
    pub(crate) rest: Vec<(Vec<bool>, TimeSet)>,
}

/// True when everything that the query looks at is in the index of the section.
pub(crate) fn can_count(index: &SectionIndex, need: &RangeNeed) -> bool {
    let other = |key: &str| key != Histogram::LEVEL_KEY && uses_label(need, key);
    need.takes_counts && !(need.needs_metadata && index.metadata_keys().iter().any(|key| other(key)))
}

fn uses_label(need: &RangeNeed, label: &str) -> bool {
    need.labels.as_ref().is_none_or(|used| used.iter().any(|used| **used == *label))
}

/// The part of the minutes in `times` in which rows of the `wanted` streams would be read and not counted.
pub(crate) fn share_read(
    index: &SectionIndex,
    need: &RangeNeed,
    is_selected: &[bool],
    times: &TimeSet,
    visible: &Visible,
) -> f64 {
    if !can_count(index, need) {
        return 1.0;
    }
    let Some(minutes) = Minutes::new(index, is_selected, &CountQuery { need, times, visible }) else { return 1.0 };
    let read = minutes.list.iter().filter(|handling| **handling == Handling::Read).count();
    let used = minutes.list.iter().filter(|handling| **handling != Handling::Unused).count();
    read as f64 / used.max(1) as f64
}

/// Counts the rows of the `wanted` streams in `times`, where [`answers`] says so. The `histogram` is only asked for where
/// streams do not count as a whole.
pub(crate) fn count(
    index: &SectionIndex,
    histogram: impl FnOnce() -> Option<Arc<Histogram>>,
    need: &RangeNeed,
    is_selected: &[bool],
    times: &TimeSet,
    visible: &Visible,
) -> SectionCounts {
    let query = CountQuery { need, times, visible };
    let Some(mut minutes) = Minutes::new(index, is_selected, &query) else {
        return SectionCounts { rest: vec![(is_selected.to_vec(), times.clone())], ..SectionCounts::default() };
    };
    let by_level = need.needs_metadata && uses_label(need, Histogram::LEVEL_KEY);
    // The table of streams has no levels, and bytes of lines only together with those of metadata.
    let in_table = !by_level && (!need.needs_lines || index.metadata_keys().is_empty());
    let mut handling = |(stream, is_selected): (&StreamMeta, &bool)| match is_selected {
        false => Handling::Unused,
        true if in_table => minutes.of_stream(&query, stream),
        true => Handling::Read,
    };
    let handlings: Vec<Handling> = index.streams().iter().zip(is_selected).map(&mut handling).collect();
    let histogram = if handlings.contains(&Handling::Read) { histogram() } else { None };
    let levels = histogram.as_ref().filter(|_| by_level).map_or(&[][..], |histogram| histogram.levels());
    let mut sums = Sums::new(&minutes, levels);
    let (mut in_part, mut whole) = (vec![false; is_selected.len()], vec![false; is_selected.len()]);
    let mut cut = vec![false; minutes.list.len()];
    for group in 0..histogram.as_ref().map_or(handlings.len(), |histogram| histogram.groups()) {
        let streams = histogram.as_ref().map_or(group..group + 1, |histogram| {
            let streams = histogram.streams_of(group);
            streams.start as usize..streams.end as usize
        });
        let cells = histogram.as_ref().filter(|_| handlings[streams.clone()].contains(&Handling::Read));
        let Some(histogram) = cells.filter(|_| is_uniform(index, need, is_selected, streams.clone())) else {
            for stream in streams {
                let meta = &index.streams()[stream];
                match handlings[stream] {
                    Handling::Unused => {}
                    Handling::Read => whole[stream] = true,
                    Handling::Counted(steps) => {
                        sums.begin(need, &meta.labels);
                        sums.add(steps, 0, RowCounts { rows: meta.rows, line_bytes: meta.raw_bytes });
                    }
                }
            }
            continue;
        };
        sums.begin(need, &index.streams()[streams.start].labels);
        for cell in histogram.cells(group) {
            let at = minutes.number(cell.until);
            match minutes.list[at] {
                Handling::Unused => {}
                Handling::Read => {
                    cut[at] = true;
                    in_part[streams.clone()].fill(true);
                }
                Handling::Counted(steps) => {
                    sums.add(steps, cell.level, RowCounts { rows: cell.rows, line_bytes: cell.line_bytes });
                }
            }
        }
    }
    let cut = cut.iter().enumerate().filter(|(_, cut)| **cut).map(|(at, _)| minutes.stretch(at));
    let rest = [(in_part, TimeSet::union(cut).intersection(times)), (whole, times.clone())];
    let rest = rest.into_iter().filter(|(streams, times)| !times.is_empty() && streams.contains(&true)).collect();
    let (rows, counts) = sums.finish();
    SectionCounts { rows, counts, rest }
}

/// Whether the query cannot tell two streams apart.
fn same_labels(need: &RangeNeed, a: &Labels, b: &Labels) -> bool {
    need.labels.as_ref().is_some_and(|used| used.iter().all(|name| a.get(name) == b.get(name)))
}

/// True when all streams of a group are wanted and the query cannot tell them apart.
fn is_uniform(index: &SectionIndex, need: &RangeNeed, is_selected: &[bool], streams: Range<usize>) -> bool {
    if streams.len() == 1 {
        return true;
    }
    let (of_group, first) = (&index.streams()[streams.clone()], &index.streams()[streams.start].labels);
    !is_selected[streams].contains(&false) && of_group.iter().all(|stream| same_labels(need, &stream.labels, first))
}

/// Adds up what is known of streams that follow one another and are alike to the query.
struct Sums<'a> {
    /// By steps, then by level.
    sums: Vec<RowCounts>,
    /// The levels that the query tells apart; none: it does not.
    levels: &'a [Arc<str>],
    /// Of all steps an instant that counts for them.
    instants: &'a [Timestamp],
    /// Those of `sums` that are not zero.
    used: Vec<usize>,
    /// The labels of the streams under way.
    labels: Option<&'a Labels>,
    rows: RowsBuilder,
    counts: Vec<RowCounts>,
}

impl<'a> Sums<'a> {
    fn new(minutes: &'a Minutes, levels: &'a [Arc<str>]) -> Self {
        Self {
            sums: vec![RowCounts::default(); minutes.instants.len() * levels.len().max(1)],
            levels,
            instants: &minutes.instants,
            used: Vec::new(),
            labels: None,
            rows: RowsBuilder::new(),
            counts: Vec::new(),
        }
    }

    /// What is added from here on is of streams with `labels`. Streams are sorted by service, so those that a query puts
    /// together mostly follow one another.
    fn begin(&mut self, need: &RangeNeed, labels: &'a Labels) {
        if self.labels.is_some_and(|last| !same_labels(need, last, labels)) {
            self.emit();
        }
        self.labels = Some(labels);
    }

    fn add(&mut self, steps: usize, level: u8, counts: RowCounts) {
        let at = match self.levels.len() {
            0 => steps,
            levels => steps * levels + usize::from(level),
        };
        let sum = &mut self.sums[at];
        if sum.rows == 0 {
            self.used.push(at);
        }
        sum.rows += counts.rows;
        sum.line_bytes += counts.line_bytes;
    }

    /// Makes rows of the sums, which begin anew.
    fn emit(&mut self) {
        let Some(labels) = self.labels else { return };
        self.used.sort_unstable();
        for at in self.used.drain(..) {
            let (steps, level) = (at / self.levels.len().max(1), at % self.levels.len().max(1));
            let level = (level > 0).then(|| (Histogram::LEVEL_KEY, self.levels[level].as_bytes()));
            self.rows.push(labels, self.instants[steps], 0, b"", level);
            self.counts.push(std::mem::take(&mut self.sums[at]));
        }
    }

    fn finish(mut self) -> (Rows, Vec<RowCounts>) {
        self.emit();
        (self.rows.finish(), self.counts)
    }
}
