//! Key ownership by rendezvous hashing, with one token per instance.
//!
//! Each instance has a 32-bit token. Token and key are mixed into a score, and the instances with the highest scores
//! own the key, best first. Every instance therefore owns an equal share of the keys regardless of the tokens, like a
//! token circle with infinitely many tokens. A join moves only the keys of the new instance, and a departure only those
//! of the departed one. A lookup costs one multiply-mix
//! per instance, which beats searching a token table for up to a few hundred instances.
//!
//! Two instances can have the same token if a data directory was copied. [`seeds`] resolves this deterministically: the
//! instance that registered first keeps the token.

use crate::{Instance, State};
use smallvec::SmallVec;
use std::{collections::HashMap, sync::Arc};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Returns a tenant's shuffle shard key. Its keyspace is separate from that of stream tokens.
pub fn tenant_key(tenant: &str) -> u64 {
    xxh3_64_with_seed(tenant.as_bytes(), 0x7465_6e61_6e74)
}

/// Returns the ring token of `tenant`'s stream whose labels have this [hash](skald_model::Labels::hash64).
pub fn stream_token(tenant: &str, labels_hash: u64) -> u32 {
    let mut bytes: SmallVec<u8, 64> = SmallVec::from(tenant.as_bytes());
    bytes.extend(labels_hash.to_le_bytes());
    (xxh3_64(&bytes) >> 32) as u32
}

/// Spreads a 32-bit key over 64 bits, once per lookup.
#[inline]
pub(crate) const fn spread(key: u32) -> u64 {
    mix(key as u64 ^ 0x9e37_79b9_7f4a_7c15)
}

/// Score of the instance with `seed` for `key`. The highest score wins.
#[inline]
pub(crate) const fn score(seed: u64, key: u64) -> u64 {
    mix(seed ^ key)
}

/// The finaliser of SplitMix64: a bijection in which every input bit moves every output bit.
#[inline]
const fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Returns a distinct seed for each instance. If tokens collide, the instance that registered first keeps the token
/// (unregistered ones come last, ties go by id). The others get a seed derived from their ids.
pub(crate) fn seeds(instances: &[Arc<Instance>]) -> Vec<u64> {
    let precedence = |i: &Instance| (i.state == State::Left, i.registered_ms == 0, i.registered_ms);
    let mut holder: HashMap<u32, usize> = HashMap::with_capacity(instances.len());
    for (index, instance) in instances.iter().enumerate() {
        holder
            .entry(instance.token)
            .and_modify(|holder_index| {
                let other = &instances[*holder_index];
                if (precedence(instance), &instance.id) < (precedence(other), &other.id) {
                    *holder_index = index;
                }
            })
            .or_insert(index);
    }
    instances
        .iter()
        .enumerate()
        .map(|(index, instance)| {
            let token = u64::from(instance.token);
            if holder[&instance.token] == index {
                mix(token << 1)
            } else {
                // The lowest bit before mixing distinguishes derived seeds from plain ones.
                mix(xxh3_64_with_seed(instance.id.as_bytes(), token) | 1)
            }
        })
        .collect()
}

/// Maps `key` to one of `count` buckets by Lamping's and Veach's jump consistent hash. A further bucket takes an equal share
/// of the keys, and no other key moves.
pub(crate) fn jump(mut key: u64, count: usize) -> usize {
    let (mut bucket, mut next) = (0, 0);
    while next < count as u64 {
        bucket = next;
        key = mix(key.wrapping_add(1));
        next = ((bucket + 1) << 31) / ((key >> 33) + 1);
    }
    bucket as usize
}
