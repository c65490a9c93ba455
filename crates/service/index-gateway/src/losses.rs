//! Decides what the known losses mean for one query. No I/O.

use std::collections::BTreeSet;

use skald_catalog::{Extent, LossRecord, LossState, View, replicas_cover};
use skald_model::Writer;

/// Returns the writers that have lost their replica of some `queried` rows. `unreadable` has the flushed objects on
/// which this query has failed, and `spare` is the number of replicas that a row can lose.
///
/// # Errors
/// The message for the client, if some rows may have no replica left.
pub(crate) fn lost_replicas(
    view: &View,
    unreadable: &[LossRecord],
    queried: &Extent,
    spare: usize,
) -> Result<BTreeSet<Writer>, String> {
    let root = view.root();
    // Folded sections stay in the view, so a query fails on them only if it reads them.
    let recorded = root.losses.iter().filter(|loss| loss.state.lacks_rows() && !loss.subject.is_folded());
    let unfolded = view.lost().filter(|(position, _)| !root.has_given_up(position)).map(|(_, loss)| loss);
    let losses: Vec<&LossRecord> = recorded.chain(unfolded).chain(unreadable).collect();
    let mut writers = BTreeSet::new();
    for loss in &losses {
        for extent in &loss.extents {
            let Some(needed) = extent.intersection(queried) else { continue };
            if loss.state == LossState::Open || !replicas_cover(&needed, losses.iter().copied(), spare) {
                return Err(loss.query_error(&Extent { tenant: needed.tenant, ..extent.clone() }));
            }
            writers.extend(loss.subject.writer());
        }
    }
    Ok(writers)
}
