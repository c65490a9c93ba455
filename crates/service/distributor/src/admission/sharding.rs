//! Placement of batches on the ring, and the shards of hot streams.
//!
//! A shard only chooses replicas. The rows keep their labels, so a retry is recognised as a duplicate even if its
//! distributor has measured another rate. Each shard gets whole slices of time, so that the rows of different replica
//! sets do not interleave and rows with equal timestamps keep their order.

use skald_model::{Labels, StreamBatch, TenantId, Timestamp};
use skald_ring::stream_token;

/// Length of a slice. One replica set takes the stream's whole rate for this long.
const SLICE_NS: i64 = 1_000_000_000;

/// 2^32 divided by the golden ratio. Any number of its first multiples is spread evenly over the ring.
const TOKEN_STEP: u32 = 0x9e37_79b9;

/// A batch with the ring token that chooses its replicas.
pub(crate) struct PlacedBatch {
    pub(crate) token: u32,
    pub(crate) batch: StreamBatch,
}

/// Returns which of a stream's `shards` gets the rows at `timestamp`.
pub(crate) fn shard_at(timestamp: Timestamp, shards: usize) -> usize {
    if shards == 1 {
        return 0;
    }
    timestamp.as_nanos().div_euclid(SLICE_NS).rem_euclid(shards as i64) as usize
}

/// Returns the ring token of a stream's `shard`. Shard 0 is where the stream lives while it is not split.
pub(crate) fn token(tenant: &TenantId, labels: &Labels, shard: usize) -> u32 {
    stream_token(tenant.as_str(), labels.hash64()).wrapping_add(TOKEN_STEP.wrapping_mul(shard as u32))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::tests::fakes::ring;

    #[test]
    fn shards_take_turns_by_the_second() {
        let times = [-1, 0, SLICE_NS - 1, SLICE_NS, 2 * SLICE_NS, 3 * SLICE_NS];
        assert_eq!(times.map(|at| shard_at(Timestamp(at), 3)), [2, 0, 0, 1, 2, 0]);
    }

    #[test]
    fn shards_reach_all_ingesters() {
        let view = ring(9);
        let tenant = TenantId::new("t").unwrap();
        let labels = Labels::from_pairs([("app", "a")]);
        let mut reached = HashSet::new();
        for shard in 0..20 {
            let replicas = view.replicas_for_write(token(&tenant, &labels, shard)).unwrap();
            reached.extend(replicas.targets.iter().map(|instance| instance.id.clone()));
        }
        assert_eq!(reached.len(), 9);
        assert_eq!(token(&tenant, &labels, 0), stream_token("t", labels.hash64()));
    }
}
