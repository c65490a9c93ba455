//! The number and size of the parts of a task that a querier has refused. Pure.
//!
//! Small parts serve to keep all queriers busy. Parts that must wait for a slot gain nothing, and each pays its own round
//! trips to the bucket. So a part may grow to one slot's share of the work, within the tenant's limit.

use std::num::{NonZeroU64, NonZeroUsize};

use skald_model::StreamRange;
use skald_wire::task::{INDEXED_BYTES_MAX, TooLarge};

/// The way to divide a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Division {
    /// Number of parts.
    pub(super) count: usize,
    /// Read limit of each.
    pub(super) bytes_max: NonZeroU64,
}

impl Division {
    /// Divides a task that had `size` under the read limit `refused_at`. `slots` tasks can run at once.
    pub(super) fn of(
        size: &TooLarge,
        refused_at: NonZeroU64,
        tenant_bytes_max: Option<NonZeroU64>,
        slots: Option<NonZeroUsize>,
    ) -> Self {
        let bytes = match size {
            TooLarge::Bytes(bytes) => *bytes,
            TooLarge::Shards(shards) | TooLarge::LongPages { shards, .. } => {
                refused_at.get().saturating_mul(shards.len() as u64)
            }
        };
        let share = slots.and_then(|slots| NonZeroU64::new(bytes.div_ceil(slots.get() as u64))).unwrap_or(refused_at);
        let bytes_max = share.min(tenant_bytes_max.unwrap_or(NonZeroU64::MAX)).max(refused_at);
        // Twice the number that evenly spread rows would need, so that few parts are refused again.
        let with_spare = |limit: u64| (bytes.div_ceil(limit) as usize).max(2).saturating_mul(2);
        let count = match size {
            // These are the bytes of whole sections, of which the query may read little.
            TooLarge::Bytes(_) => with_spare(INDEXED_BYTES_MAX).max(slots.map_or(0, NonZeroUsize::get)),
            TooLarge::Shards(_) | TooLarge::LongPages { .. } => with_spare(bytes_max.get()),
        };
        Self { count, bytes_max }
    }

    /// Joins neighbouring `shards`, until there are at most as many as parts.
    pub(super) fn join(self, shards: &[StreamRange]) -> Vec<StreamRange> {
        let joined = shards.chunks(shards.len().div_ceil(self.count).max(1)).filter_map(|neighbours| {
            Some(StreamRange { from: neighbours.first()?.from.clone(), to: neighbours.last()?.to.clone() })
        });
        joined.collect()
    }
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;

    const MB: u64 = 1 << 20;

    fn shards(count: u64) -> Vec<StreamRange> {
        let streams: Vec<_> = (100..100 + count).map(|name| Labels::from_pairs([("a", name.to_string())])).collect();
        StreamRange::cut(streams.iter().map(|stream| (stream, 2)), count)
    }

    #[test]
    fn parts_grow_to_the_share_of_a_slot() {
        // The size of a task that was refused at 32 MB, the slots, and the number and MB of its parts.
        for (size, slots, expected) in [
            (TooLarge::Shards(shards(3)), 4, (6, 32)),
            (TooLarge::Shards(shards(40)), 0, (80, 32)),
            (TooLarge::Shards(shards(40)), 4, (8, 320)),
            (TooLarge::Shards(shards(200)), 4, (22, 600)),
            (TooLarge::Bytes(20_000 * MB), 0, (6, 32)),
            (TooLarge::Bytes(20_000 * MB), 4, (6, 600)),
            (TooLarge::Bytes(12_800 * MB), 32, (32, 400)),
        ] {
            let refused_at = NonZeroU64::new(32 * MB).unwrap();
            let division = Division::of(&size, refused_at, NonZeroU64::new(600 * MB), NonZeroUsize::new(slots));
            assert_eq!((division.count, division.bytes_max.get() / MB), expected, "{slots} slots");
        }
    }

    #[test]
    fn joined_shards_cover_all_streams_once() {
        for (before, count, after) in [(40, 8, 8), (9, 8, 5), (3, 6, 3)] {
            let joined = Division { count, bytes_max: NonZeroU64::MAX }.join(&shards(before));
            assert_eq!((joined.len(), &joined[0].from, &joined[after - 1].to), (after, &Labels::empty(), &None));
            assert!(joined.windows(2).all(|pair| pair[0].to.as_ref() == Some(&pair[1].from)));
        }
    }
}
