//! A Bloom filter, of a few hundred bytes, over the label names and values of a section's streams.
//!
//! It is part of the section's entry, so the catalog alone shows that one pod among thousands never ran in a window. An
//! absent label is ruled out for 57 sections in 58, or for 5 in 6 if the filters are at capacity.

use std::{borrow::Borrow, collections::HashSet, fmt, sync::Arc};

use skald_model::Labels;
use xxhash_rust::xxh3::Xxh3;

/// Bits per label.
const LABEL_BITS: usize = 9;
/// Number of bits that each label sets.
const PROBES: u64 = 4;
/// Maximum size of a filter, to keep the catalog small.
const BYTES_MAX: usize = 1024;
/// Sections with more labels get no filter, because it would have too many false positives.
const LABELS_MAX: usize = BYTES_MAX * 8 / 4;

/// Bloom filter over the labels of a section's streams. An empty filter matches everything.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct LabelFilter(Arc<[u8]>);

impl LabelFilter {
    /// Builds the filter of all labels of `streams`. Returns an empty filter if there are too many.
    pub fn of(streams: impl Iterator<Item = impl Borrow<Labels>>) -> Self {
        let mut hashes = HashSet::new();
        for labels in streams {
            hashes.extend(labels.borrow().iter().map(|(name, value)| hash(name, value)));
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

    /// Creates a filter from its encoded bytes.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    /// The encoded filter.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns false if no stream has the label `name` with this `value`. The value must not be empty.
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
    // A separator that never occurs in UTF-8.
    hasher.update(&[0xff]);
    hasher.update(value.as_bytes());
    hasher.digest()
}

/// Returns the bit positions of a label in a filter of `bytes` bytes, which must not be 0.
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
        // (streams, maximum false positives in 10 000 lookups)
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
