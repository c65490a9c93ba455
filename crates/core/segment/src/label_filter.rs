//! Which labels the streams of a section have, in a few hundred bytes: a Bloom filter over names with their values.
//!
//! It stands in the section's entry, so that whoever holds the catalog knows without a read that one pod of thousands
//! never ran in a window. Filters of 57 sections in 58 do not know a label that is in none of them, or 5 in 6 where
//! the labels crowd.

use std::{collections::HashSet, fmt, sync::Arc};

use skald_model::Labels;
use xxhash_rust::xxh3::Xxh3;

/// Bits for each label.
const LABEL_BITS: usize = 9;
/// Bits that a label sets.
const PROBES: u64 = 4;
/// A filter is not larger, so that the catalog stays small.
const BYTES_MAX: usize = 1024;
/// With more a filter of that size finds too many strangers, and there is none.
const LABELS_MAX: usize = BYTES_MAX * 8 / 4;

/// See the module's documentation. An empty one says nothing.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct LabelFilter(Arc<[u8]>);

impl LabelFilter {
    /// The filter of all labels of `streams`; an empty one when these are too many.
    pub(crate) fn of<'a>(streams: impl Iterator<Item = &'a Labels>) -> Self {
        let mut hashes = HashSet::new();
        for labels in streams {
            hashes.extend(labels.iter().map(|(name, value)| hash(name, value)));
            if hashes.len() > LABELS_MAX {
                return Self::default();
            }
        }
        let mut bits = vec![0u8; (hashes.len() * LABEL_BITS).div_ceil(8).min(BYTES_MAX)];
        for hash in hashes {
            for bit in probes(hash, bits.len()) {
                bits[bit / 8] |= 1 << (bit % 8);
            }
        }
        Self(bits.into())
    }

    /// The filter whose bytes these are.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    /// Its bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// False when no stream has the label `name` with this `value`, which is not empty.
    pub fn may_have(&self, name: &str, value: &str) -> bool {
        self.0.is_empty() || probes(hash(name, value), self.0.len()).all(|bit| self.0[bit / 8] >> (bit % 8) & 1 == 1)
    }
}

impl fmt::Debug for LabelFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LabelFilter({} bytes)", self.0.len())
    }
}

fn hash(name: &str, value: &str) -> u64 {
    let mut hasher = Xxh3::new();
    hasher.update(name.as_bytes());
    // No text has this byte.
    hasher.update(&[0xff]);
    hasher.update(value.as_bytes());
    hasher.digest()
}

/// The bits of a label in a filter of `bytes` bytes, which is not 0.
fn probes(hash: u64, bytes: usize) -> impl Iterator<Item = usize> {
    let step = hash >> 32 | 1;
    (0..PROBES).map(move |i| {
        let spread = hash.wrapping_add(step.wrapping_mul(i)) & u64::from(u32::MAX);
        ((spread * (bytes as u64 * 8)) >> 32) as usize
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_false_negatives_and_few_false_positives() {
        // streams, strangers found of 10 000 at most
        for (streams, false_positives) in [(1, 400), (20, 300), (400, 300), (900, 1000), (2000, 1800), (3000, 10_000)] {
            let streams: Vec<Labels> =
                (0..streams).map(|i| Labels::from_pairs([("app", "x"), ("pod", &*format!("x-{i}"))])).collect();
            let filter = LabelFilter::of(streams.iter());
            assert!(filter.as_bytes().len() <= BYTES_MAX);
            for (name, value) in streams.iter().flat_map(Labels::iter) {
                assert!(filter.may_have(name, value), "{name} {value}");
            }
            let found = (0..10_000).filter(|i| filter.may_have("pod", &format!("y-{i}"))).count();
            assert!(found <= false_positives, "{} streams: {found} strangers", streams.len());
        }
    }
}
