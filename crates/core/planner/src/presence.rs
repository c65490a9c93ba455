//! The plan of a listing, summed up by stream.

use skald_logql::demoted;
use skald_model::Labels;
use skald_retention::Visible;

use crate::{
    need::Need,
    piece::{Action, Piece, Reason},
    plan::plan,
    table::{Size, Slice, StreamTable},
};

/// All that a table tells about the visible rows of one stream in a scope.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Presence {
    /// Whether it may have any.
    pub is_listed: bool,
    /// Whether its first or last row is one of them.
    pub is_certain: bool,
    /// Whether all its rows are, so that `size` is exact.
    pub is_whole: bool,
    /// Whether a delete request may cover rows of it.
    pub has_deletes: bool,
    /// Whether the values of its demoted labels must be read.
    pub needs_labels: bool,
    /// Their estimated size. It includes copies, and the rows that would have to be asked.
    pub size: Size,
}

/// Returns the presence of each stream of `table` in `scope`. See [`Need::Sizes`] for `restores`.
pub fn presence(
    table: &dyn StreamTable,
    scope: &Slice,
    visible: &Visible,
    restores: &dyn Fn(&Labels) -> bool,
) -> Vec<Presence> {
    let need = Need::Sizes { exact_bytes: true, restores };
    let mut all = vec![Presence::default(); table.streams().len()];
    for Piece { slice, action } in plan(table, scope, visible, None, need) {
        let reason = match &action {
            Action::Count(counter) => {
                for sum in counter.sums(table.streams()) {
                    let size = Size { rows: sum.counts.rows, bytes: sum.counts.line_bytes };
                    all[sum.stream] =
                        Presence { is_listed: true, is_certain: true, is_whole: true, size, ..all[sum.stream] };
                }
                continue;
            }
            Action::Skip(reason) | Action::Columns(reason) | Action::Rows(reason) => *reason,
            Action::Merge => unreachable!("a plan without copies merges nothing"),
        };
        for (number, stream) in slice.streams_in(table) {
            let presence = &mut all[number];
            presence.has_deletes |= matches!(reason, Reason::DeleteRequest | Reason::ManyRules);
            if action.reads_pages() {
                let may_expire =
                    matches!(reason, Reason::Retention | Reason::ManyRules) && demoted::is_in(&stream.labels);
                presence.is_listed = true;
                presence.is_certain |=
                    !action.asks_rows() && (slice.times.has(stream.tmin) || slice.times.has(stream.tmax));
                presence.needs_labels |= may_expire || need.restores(table, &stream.labels);
                presence.size += slice.share_of(stream);
            }
        }
    }
    all
}
