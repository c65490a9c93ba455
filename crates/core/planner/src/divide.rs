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
        self.take(&mut slice, &hiding.maybe_deleted, Action::Rows(Reason::DeleteRequest));
        if !slice.is_empty() {
            self.add_visible(slice);
        }
    }

    /// Adds rows without copies of which none is hidden.
    fn add_visible(&mut self, slice: Slice) {
        let Self { table, need, .. } = *self;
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
