//! The plan of a listing, summed up by stream.

use skald_model::Labels;
use skald_retention::Visible;

use crate::{
    classes::{Class, classes},
    divide::plan,
    need::Need,
    piece::{Action, Piece, Reason},
    table::{Size, Slice, StreamTable},
};

/// All that a table tells about the visible rows of one stream in a scope.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Presence {
    /// The number of the stream.
    pub stream: usize,
    /// Whether it may have any.
    pub is_listed: bool,
    /// Whether its first or last row is one of them.
    pub is_certain: bool,
    /// Whether all its rows are, so that `size` is exact.
    pub is_whole: bool,
    /// Whether a delete request may cover rows of it, or only its rows can tell which of them have expired.
    pub may_be_hidden: bool,
    /// True if a delete request tests the stream. Even without a match in the scope, its rows before and after may all be deleted.
    pub is_tested: bool,
    /// Whether its first rows have expired.
    pub has_expired: bool,
    /// Whether the values of its demoted labels must be read.
    pub needs_labels: bool,
    /// Their estimated size. It includes copies, and the rows that would have to be asked.
    pub size: Size,
}

impl Presence {
    /// Whether only hidden rows may have put it on the list. A stream whose rows in the scope are all hidden still
    /// overlaps the visible times if it goes on after the scope.
    pub fn is_doubtful(&self) -> bool {
        self.is_listed && !self.is_certain && (self.may_be_hidden || self.is_tested || self.has_expired)
    }

    /// Returns the position of `stream` in a result of [`presence`].
    ///
    /// # Panics
    /// If it was not in the scope.
    pub fn position(all: &[Self], stream: usize) -> usize {
        // Most scopes have no gaps.
        let guess = stream.wrapping_sub(all[0].stream);
        if all.get(guess).is_some_and(|found| found.stream == stream) {
            return guess;
        }
        all.binary_search_by_key(&stream, |found| found.stream).expect("pieces have only streams of their scope")
    }
}

/// Returns the presence of each stream of `scope`, ascending. See [`Need::Sizes`] for `restores`.
pub fn presence(
    table: &dyn StreamTable,
    scope: &Slice,
    visible: &Visible,
    restores: &dyn Fn(&Labels) -> bool,
) -> Vec<Presence> {
    let need = Need::Sizes { exact_bytes: true, restores };
    // A scope begins after the times that have expired in all streams, so no piece has those.
    let earliest = visible.earliest();
    let mut all = Vec::with_capacity(scope.streams.len());
    all.extend(scope.streams.iter().map(|stream| Presence { stream, ..Presence::default() }));
    for Piece { slice, action } in plan(table, scope, visible, None, need) {
        let reason = match &action {
            Action::Count(counter) => {
                for sum in counter.sums(table.streams()) {
                    let size = Size { rows: sum.counts.rows, bytes: sum.counts.line_bytes };
                    let at = Presence::position(&all, sum.stream);
                    all[at] = Presence { is_listed: true, is_certain: true, is_whole: true, size, ..all[at] };
                }
                continue;
            }
            Action::Skip(reason) | Action::Columns(reason) | Action::Rows(reason) => *reason,
            Action::Merge => unreachable!("a plan without copies merges nothing"),
        };
        for stream in slice.streams_in(table) {
            let at = Presence::position(&all, stream.number);
            let presence = &mut all[at];
            presence.may_be_hidden |= reason == Reason::DeleteRequest || action.asks_rows();
            presence.has_expired |= matches!(action, Action::Skip(Reason::Retention)) || stream.tmin < earliest;
            if action.reads_pages() {
                let may_expire = matches!(reason, Reason::Retention | Reason::ManyRules) && stream.has_demoted();
                presence.is_listed = true;
                presence.is_certain |=
                    !action.asks_rows() && (slice.times.has(stream.tmin) || slice.times.has(stream.tmax));
                presence.needs_labels |= may_expire || need.restores(table, &stream);
                presence.size += slice.share_of(&stream);
            }
        }
    }
    for Class { slice, hiding } in classes(table, scope, visible) {
        let Some(hiding) = hiding.filter(|hiding| !hiding.maybe_deleted.is_empty()) else { continue };
        let tested = slice.times.intersection(&hiding.maybe_deleted);
        for stream in slice.streams_in(table) {
            let at = Presence::position(&all, stream.number);
            all[at].is_tested = tested.overlaps(stream.times());
        }
    }
    all
}
