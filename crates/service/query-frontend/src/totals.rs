//! Totals of streams, for index statistics. A stream is known by its hash, so that several tasks can count it once.

use skald_wire::{pb, stream_hash};
use xxhash_rust::xxh3::xxh3_64;

use crate::{error::QueryError, merge::label_set};

/// The index statistics of a selection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IndexStats {
    pub(crate) streams: u64,
    /// Number of sections and memtables that have rows of the streams.
    pub(crate) chunks: u64,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

impl IndexStats {
    /// Adds up `outcomes`, which may share streams but no rows. CPU-bound.
    pub(crate) fn of(outcomes: Vec<pb::StreamsOutcome>) -> Result<Self, QueryError> {
        let chunks = outcomes.iter().map(|outcome| outcome.chunks).sum();
        let mut sum = pb::StreamTotals::default();
        for outcome in outcomes {
            add(&mut sum, of_outcome(outcome)?);
        }
        let pb::StreamTotals { mut hashes, rows, bytes } = sum;
        hashes.sort_unstable();
        hashes.dedup();
        Ok(Self { streams: hashes.len() as u64, chunks, rows, bytes })
    }
}

/// Returns the totals of `outcome`, with hashes that differ from those of equal streams of other tenants.
pub(crate) fn of_tenant(tenant: &str, outcome: pb::StreamsOutcome) -> Result<pb::StreamTotals, QueryError> {
    let salt = xxh3_64(tenant.as_bytes());
    let mut totals = of_outcome(outcome)?;
    totals.hashes.iter_mut().for_each(|hash| *hash ^= salt);
    Ok(totals)
}

pub(crate) fn add(sum: &mut pb::StreamTotals, more: pb::StreamTotals) {
    sum.hashes.extend(more.hashes);
    sum.rows += more.rows;
    sum.bytes += more.bytes;
}

/// A querier of release 0.6.1 returns the streams in place of their totals.
fn of_outcome(outcome: pb::StreamsOutcome) -> Result<pb::StreamTotals, QueryError> {
    let mut totals = outcome.totals.unwrap_or_default();
    for stream in outcome.streams {
        totals.hashes.push(stream_hash(label_set(&stream.labels)?.iter()));
        totals.rows += stream.rows;
        totals.bytes += stream.bytes;
    }
    Ok(totals)
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;
    use skald_wire::labels_to_bytes;

    use super::*;

    #[test]
    fn a_stream_counts_once_for_each_tenant_whichever_querier_answers() {
        let [a, b] = ["a", "b"].map(|app| Labels::from_pairs([("app", app)]));
        let with = |totals| pb::StreamsOutcome { totals: Some(totals), chunks: 1, ..Default::default() };
        let new =
            with(pb::StreamTotals { hashes: vec![stream_hash(a.iter()), stream_hash(b.iter())], rows: 3, bytes: 30 });
        let streams = vec![pb::StreamUse { labels: labels_to_bytes(&a), rows: 1, bytes: 5 }];
        let old = pb::StreamsOutcome { streams, chunks: 1, ..Default::default() };
        let joined = |tenant, outcome: &pb::StreamsOutcome| with(of_tenant(tenant, outcome.clone()).unwrap());
        for (outcomes, streams) in [
            (vec![new.clone(), old.clone()], 2),
            (vec![joined("t", &new), joined("t", &old)], 2),
            (vec![joined("t", &new), joined("u", &old)], 3),
        ] {
            assert_eq!(IndexStats::of(outcomes).unwrap(), IndexStats { streams, chunks: 2, rows: 4, bytes: 35 });
        }
    }
}
