//! The records of rows that were given up. Queries warn of these, so they stay in the root.

use std::collections::BTreeMap;

use skald_catalog::{Change, Extent, LossRecord, LossState, LossSubject, Root, keys, replicas_cover};
use skald_model::Timestamp;
use skald_ring::MissingLog;

use crate::neighbours::Neighbours;

/// Number of such records in a root. The oldest of any more are merged into one.
const GIVEN_UP_MAX: usize = 100;

/// Returns a new record for each of the `missing` logs, and heals the records of logs that are back.
pub(super) fn of_missing_logs(
    root: &Root,
    missing: &[MissingLog],
    neighbours: &Neighbours,
    now: Timestamp,
) -> Vec<LossRecord> {
    let mut changed = Vec::new();
    for MissingLog { writer, until_ms } in missing {
        let loss = LossRecord::of_missing_log(writer.clone(), Timestamp::from_millis(*until_ms as i64), now);
        if root.loss(&loss.subject).is_none_or(|known| known.state != LossState::GivenUp) {
            changed.push(loss);
        }
    }
    for loss in root.losses.iter().filter(|loss| loss.subject.is_missing_log() && loss.state == LossState::GivenUp) {
        let Some(writer) = loss.subject.writer() else { continue };
        if missing.iter().any(|log| log.writer == writer) {
            continue;
        }
        // The ring drops a tombstone after a while, so only a return shows that rows are back.
        let has_replica_returned = root.losses.iter().any(|other| {
            other.subject.is_missing_log() && other.state == LossState::Healed && other.changed_at >= loss.changed_at
        });
        let still_lost = root
            .losses
            .iter()
            .filter(|other| matches!(other.subject, LossSubject::Wal { .. }) && other.state != LossState::Healed);
        let lost_disks = neighbours.disks_lost(&writer, &(loss.found_at..loss.changed_at.max(loss.found_at)));
        let spare = neighbours.spare_replicas().saturating_sub(lost_disks);
        let is_covered = has_replica_returned && replicas_cover(&Extent::UNKNOWN, still_lost, spare);
        if is_covered || neighbours.is_running(&writer, now) {
            changed.push(loss.with_state(LossState::Healed, now));
        }
    }
    changed
}

/// Adds to `change` the merge of those `losses` that exceed [`GIVEN_UP_MAX`]. Their own objects keep the details.
pub(super) fn merge_excess(mut losses: Vec<&LossRecord>, change: &mut Change, now: Timestamp) {
    if losses.len() <= GIVEN_UP_MAX {
        return;
    }
    let subject = LossSubject::Object(keys::LOSSES_PREFIX.to_owned());
    // An earlier merge comes first, because the new one replaces it.
    losses.sort_by_key(|loss| (loss.subject != subject, loss.changed_at));
    losses.truncate(losses.len() - GIVEN_UP_MAX + 1);
    let mut extents: BTreeMap<_, Extent> = BTreeMap::new();
    for extent in losses.iter().flat_map(|loss| loss.extents.clone()) {
        let merged = match extents.remove(&extent.tenant) {
            Some(earlier) => earlier.widened(extent),
            None => extent,
        };
        extents.insert(merged.tenant.clone(), merged);
    }
    let cause = "this record sums up older ones";
    let merged = LossRecord::new(subject, cause, LossState::GivenUp, extents.into_values().collect(), now);
    let found_at = losses.iter().map(|loss| loss.found_at).max().unwrap_or(now);
    change.forgotten_losses.extend(losses.iter().map(|loss| loss.subject.clone()));
    change.losses.push(LossRecord { found_at, ..merged });
}
