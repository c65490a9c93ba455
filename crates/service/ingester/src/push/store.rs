//! Appends a prepared push to the WAL, and shows it to readers once it is durable.

use std::sync::Arc;

use skald_replica::Frame;
use skald_wal::{AppendError, Location};
use skald_wire::{RpcError, pb};

use super::prepare::{Prepared, Sender};
use crate::{replication::Unlogged, shared::Shared};

/// Returns when the push is durable and visible.
pub(super) async fn store(shared: &Arc<Shared>, mut push: Prepared) -> Result<pb::PushOutcome, RpcError> {
    let outcome = pb::PushOutcome { refused: push.rejected.clone() };
    let Some(record) = push.record.take() else { return Ok(outcome) };
    let takeover = (push.sender == Sender::Itself).then(|| Unlogged {
        tenant: push.tenant.clone(),
        batches: push.batches.clone(),
        frames: push.owned.clone(),
    });
    let on_wal_thread = shared.clone();
    let appended = shared.wal()?.append(record, move |location| apply(&on_wal_thread, push, location)).await;
    match (appended, takeover) {
        (Ok(()), _) => {}
        (Err(AppendError::DiskFull), Some(takeover)) => takeover.flush(&shared.replication).await?,
        (Err(error @ AppendError::DiskFull), None) => {
            return Err(RpcError::Unavailable(format!("{}: {error}", skald_wire::DISK_FULL)));
        }
        (Err(error), _) => return Err(RpcError::Unavailable(error.to_string())),
    }
    Ok(outcome)
}

/// Runs on the WAL's thread, so the active memtable is the one that the record's file belongs to.
fn apply(shared: &Shared, push: Prepared, location: Location) {
    let Prepared { tenant, id, sender, times, batches, owned, standby, rejected, .. } = push;
    let now_ns = shared.clock.now_ns();
    if sender != Sender::Itself {
        let rows = batches.iter().map(|batch| batch.len() as u64).chain(standby.iter().map(Frame::rows));
        let bytes = batches.iter().map(|batch| batch.bytes().len()).chain(standby.iter().map(Frame::batch_bytes));
        shared.metrics.rows.inc_by(rows.sum());
        shared.metrics.bytes.inc_by(bytes.sum::<usize>() as u64);
    }
    let memtable = shared.tables.active();
    if sender == Sender::Distributor {
        shared.tails.publish(&tenant, batches, |batches| memtable.insert(&tenant, batches, now_ns));
    } else {
        // The ring says up to when this ingester has flushed what it acknowledged, so frames keep their age.
        let arrived_ns = shared.replication.earliest_arrival_ns(&owned).unwrap_or(now_ns);
        memtable.insert(&tenant, batches, arrived_ns);
    }
    shared.tables.update_memory_usage();
    shared.replication.note_frames(&tenant, &owned, &standby, location);
    shared.arrivals.note(&tenant, times);
    if sender == Sender::Distributor && rejected.is_empty() {
        shared.pushes.add(&tenant, &id);
    }
}
