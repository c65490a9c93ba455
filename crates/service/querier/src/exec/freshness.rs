//! Freshness tasks, which validate cached results: a fingerprint of the stored rows in a range, and whether ingesters
//! have any.

use std::{collections::BTreeSet, hash::Hasher};

use skald_model::CommitVector;
use skald_wire::{pb, task::FreshnessTask};
use xxhash_rust::xxh3::Xxh3;

use crate::{attempt::Attempt, error::Failure, ingesters, section};

/// Runs a freshness task.
///
/// The fingerprint is a hash of the log positions that added rows to the sections in the range. It changes with every
/// commit of rows there, and when retention or a delete request hides some. Rewriting sections does not change it.
pub(crate) async fn freshness(attempt: &Attempt, task: &FreshnessTask) -> Result<pb::FreshnessOutcome, Failure> {
    let responses = ingesters::bounds(&attempt.cluster, &attempt.counters, &attempt.tenant).await?;
    let (from, to) = (task.from.0, task.to.0);
    let Some(cut) = attempt.retention.cut(task.from, task.to, attempt.now) else {
        // Rows in this range are expiring continuously.
        return Ok(pb::FreshnessOutcome { fingerprint: 0, rows_in_memory: true });
    };
    let rows_in_memory = responses.by_ingester.iter().any(|(_, b)| b.is_some_and(|(min, max)| min < to && max >= from));
    let view = attempt.view((from, to), &[], &responses.need).await?;
    let mut sources = CommitVector::new();
    for (_, entry) in section::entries(view.sections)? {
        sources.merge(&entry.sources);
    }
    let mut hasher = Xxh3::new();
    hasher.write_u64(cut);
    // Completing a delete request must not change the fingerprint, since its rows stay hidden.
    let pending = attempt.deletions.iter().filter(|d| d.from_ns < to && d.through_ns >= from).map(|d| d.number);
    let deletions: BTreeSet<u64> = pending.chain(view.deleted).collect();
    deletions.into_iter().for_each(|number| hasher.write_u64(number));
    for (writer, seq) in sources.iter() {
        hasher.write(writer.as_str().as_bytes());
        hasher.write_u8(0);
        hasher.write_u64(seq);
    }
    Ok(pb::FreshnessOutcome { fingerprint: hasher.digest(), rows_in_memory })
}
