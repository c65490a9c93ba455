//! Finds the lines of a push that are already past their retention period, by the rules with which queries hide lines.
//!
//! Such lines are stored like all others, so that a mistaken period cannot destroy a backlog.

use skald_model::StreamBatch;
use skald_retention::{Retention, Visible};
use skald_usage::Amount;

use crate::{
    admission::PlacedBatch,
    push::{AcceptedStream, Push},
    tenants::PerLimits,
};

/// The retention rules of all tenants.
#[derive(Default)]
pub(crate) struct Expiry(PerLimits<Retention>);

impl Expiry {
    /// Sets [`AcceptedStream::expired`] of `streams`, whose rows are `batches`.
    pub(crate) fn count(&self, push: &Push, batches: &[PlacedBatch], streams: &mut [AcceptedStream]) {
        // The configuration has ruled out invalid rules. Queries would fail with them, and hide nothing.
        let Ok(retention) = self.0.get(&push.limits, Retention::new) else { return };
        let retained_since = retention.shortest().since(push.trusted);
        let is_old = |placed: &&PlacedBatch| placed.batch.time_range().0 < retained_since;
        if !batches.iter().any(|placed| is_old(&placed)) {
            return;
        }
        let visible = Visible::new(retention, push.trusted, Vec::new());
        for stream in streams {
            for placed in batches[stream.batches.clone()].iter().filter(is_old) {
                stream.expired += expired(&visible, &placed.batch);
            }
        }
    }
}

fn expired(visible: &Visible, batch: &StreamBatch) -> Amount {
    let (first, last) = batch.time_range();
    // Another stream's short period must not make a backfill decode its rows.
    if visible.hiding(batch.labels(), (first, last.next())).is_empty() {
        return Amount::default();
    }
    let (rows, mut amount) = (batch.rows(), Amount::default());
    for (row, _) in visible.expired(&rows).into_iter().enumerate().filter(|(_, is_expired)| *is_expired) {
        amount += Amount::of_lines(1, rows.lines.get(row).len() as u64);
    }
    amount
}
