//! The plan of one table: hidden rows first, then copies, then the cheapest form that the query takes.

use skald_model::TimeSet;
use skald_retention::{Hiding, Visible};
use skald_segment::StreamSet;

use crate::{
    classes::{Class, classes},
    counter,
    need::Need,
    piece::{Action, Piece, Reason},
    table::{Slice, StreamTable},
};

/// Maximum number of plans that [`plan_counts`] tries. Each after the second needs streams of different lifetimes.
const TRIES_MAX: usize = 4;

/// Divides the rows of `table` in `scope` into pieces that have each row once. `copies` contains all rows that other
/// sources may have too.
pub fn plan(
    table: &dyn StreamTable,
    scope: &Slice,
    visible: &Visible,
    copies: Option<&Slice>,
    need: Need<'_>,
) -> Vec<Piece> {
    let mut planner = Planner { table, need, pieces: Vec::new() };
    for Class { mut slice, hiding } in classes(table, scope, visible) {
        if let Some(hiding) = &hiding {
            planner.take(&mut slice, &hiding.expired, Action::Skip(Reason::Retention));
            planner.take(&mut slice, &hiding.deleted, Action::Skip(Reason::DeleteRequest));
        }
        if let Some(copies) = copies {
            let mut colliding = slice.of(slice.streams.intersection(&copies.streams));
            slice.streams = slice.streams.without(&copies.streams);
            planner.take(&mut colliding, &copies.times, Action::Merge);
            planner.add_unique(colliding, hiding.as_ref());
        }
        planner.add_unique(slice, hiding.as_ref());
    }
    planner.pieces
}

/// Plans a table without pages, such as a summary. Returns pieces that skip or count all rows of `scope` at some of its
/// times, and these times. The other times are left to the sections.
pub fn plan_counts(table: &dyn StreamTable, scope: &Slice, visible: &Visible, need: Need<'_>) -> (Vec<Piece>, TimeSet) {
    let mut scope = scope.clone();
    for _ in 0..TRIES_MAX {
        let pieces = plan(table, &scope, visible, None, need);
        let uncounted = pieces.iter().filter(|piece| piece.action.reads_pages());
        let ranges = uncounted.flat_map(|piece| piece.slice.times.ranges());
        // The rest of a cell that has lost some of its times could not be counted either.
        let left = TimeSet::union(ranges.map(|&range| table.resolution().whole_cells(range)));
        if left.is_empty() {
            return (pieces, scope.times);
        }
        scope.times = scope.times.without(&left);
    }
    (Vec::new(), TimeSet::new())
}

/// A plan in the making.
struct Planner<'a> {
    table: &'a dyn StreamTable,
    need: Need<'a>,
    pieces: Vec<Piece>,
}

impl Planner<'_> {
    /// Adds rows without copies, of which the certainly hidden ones are taken already.
    fn add_unique(&mut self, mut slice: Slice, hiding: Option<&Hiding>) {
        let Some(hiding) = hiding else { return self.add(slice, Action::Rows(Reason::ManyRules)) };
        self.take(&mut slice, &hiding.maybe_expired, Action::Rows(Reason::Retention));
        let tested = slice.at(slice.times.intersection(&hiding.maybe_deleted));
        let doubtful = if tested.is_empty() { Vec::new() } else { self.table.maybe_deleted(&tested) };
        if let Some(groups) = self.shared_cells(&slice, &doubtful) {
            // A cell is counted only for all its streams, so these stay together at the times without a doubt.
            self.add_visible(slice.of(slice.streams.without(&groups.streams)));
            self.add_visible(groups.at(slice.times.without(&groups.times)));
            slice = groups;
        }
        for Slice { streams, times } in doubtful {
            slice.streams = slice.streams.without(&streams);
            let mut own = slice.of(streams);
            self.take(&mut own, &times, Action::Rows(Reason::DeleteRequest));
            self.add_visible(own);
        }
        self.add_visible(slice);
    }

    /// Widens the `doubtful` parts of `slice` to the groups of the histogram, if the query counts cells of several streams.
    fn shared_cells(&self, slice: &Slice, doubtful: &[Slice]) -> Option<Slice> {
        let divides_streams = doubtful.iter().any(|part| part.streams != slice.streams);
        if !divides_streams || !matches!(self.need, Need::Counts(_)) || !self.need.can_count(self.table) {
            return None;
        }
        let histogram = self.table.histogram()?;
        if histogram.groups() == self.table.streams().len() {
            return None;
        }
        let Slice { streams, times } = Slice::around(doubtful);
        let is_near = |stream| streams.overlaps(counter::members(&histogram, histogram.group_of(stream)));
        Some(Slice { streams: slice.streams.filter(is_near), times })
    }

    /// Adds rows without copies of which none is hidden.
    fn add_visible(&mut self, slice: Slice) {
        let Self { table, need, .. } = *self;
        if slice.is_empty() {
            return;
        }
        if matches!(need, Need::Lines) {
            return self.add(slice, Action::Rows(Reason::Query));
        }
        if !need.can_count(table) {
            return self.add(slice, Action::Columns(Reason::Query));
        }
        let streams = table.streams();
        let mut restored = slice.of(StreamSet::default());
        if !streams.demoted().is_empty() {
            restored.streams = slice.streams.filter(|stream| need.restores(table, &streams.get(stream)));
        }
        let countable = slice.of(slice.streams.without(&restored.streams));
        self.add(restored, Action::Columns(Reason::DemotedLabel));
        for (slice, counter) in counter::divide(table, &countable, need) {
            self.add(slice, counter.map_or(Action::Columns(Reason::Cut), Action::Count));
        }
    }

    /// Moves the rows at `times` from `slice` to a piece.
    fn take(&mut self, slice: &mut Slice, times: &TimeSet, action: Action) {
        let taken = slice.times.intersection(times);
        if !taken.is_empty() {
            slice.times = slice.times.without(&taken);
            self.add(slice.at(taken), action);
        }
    }

    /// Adds a piece with those streams of `slice` that may have rows at its times, if there are any.
    fn add(&mut self, mut slice: Slice, action: Action) {
        let streams = self.table.streams();
        slice.streams = slice.streams.filter(|stream| slice.times.overlaps(streams.get(stream).times()));
        if !slice.is_empty() {
            self.pieces.push(Piece { slice, action });
        }
    }
}
