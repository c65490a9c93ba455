//! The table from the hash of a local value to the blocks that have it. It is cut into parts by the hash.

use skald_model::varint::{self, Reader};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Bits of a hash that a part keeps.
const BUCKET_BITS: u32 = 17;
/// Average number of entries in a part. They take about 20 kB, and lead to a wrong block for one value in 16.
const PART_ENTRIES: usize = 8192;

/// The hash of a label.
#[derive(Clone, Copy)]
pub(super) struct Key(u64);

impl Key {
    pub(super) fn of(name: &str, value: &str) -> Self {
        Self(xxh3_64_with_seed(value.as_bytes(), xxh3_64(name.as_bytes())))
    }

    /// Returns the one of `parts` that has its entries.
    pub(super) fn part(self, parts: usize) -> usize {
        (((self.0 >> 32) * parts as u64) >> 32) as usize
    }

    /// Returns its entry for the first of `blocks`. The entries for the other blocks follow it.
    fn first_entry(self, blocks: usize) -> u64 {
        (self.0 & ((1 << BUCKET_BITS) - 1)) * blocks as u64
    }

    /// Returns the blocks that may have the label, according to its `part`. `None` if the part is malformed.
    pub(super) fn find(self, part: &[u8], blocks: usize) -> Option<Vec<usize>> {
        let first = self.first_entry(blocks);
        let mut reader = Reader::new(part);
        let mut found = Vec::new();
        let mut entry = 0u64;
        while reader.remaining() > 0 {
            entry = entry.checked_add(reader.u64()?)?;
            if entry >= first + blocks as u64 {
                break;
            }
            found.extend(entry.checked_sub(first).map(|block| block as usize));
        }
        Some(found)
    }
}

/// Encodes the parts for `labels`, each of which comes with the one of `blocks` that has it.
pub(super) fn encode(labels: &[(Key, u32)], blocks: usize) -> Vec<Vec<u8>> {
    let count = labels.len().div_ceil(PART_ENTRIES);
    let mut parts: Vec<Vec<u64>> = vec![Vec::new(); count];
    for &(key, block) in labels {
        parts[key.part(count)].push(key.first_entry(blocks) + u64::from(block));
    }
    parts.into_iter().map(encode_part).collect()
}

fn encode_part(mut entries: Vec<u64>) -> Vec<u8> {
    entries.sort_unstable();
    entries.dedup();
    let mut out = Vec::with_capacity(entries.len() * 3);
    let mut previous = 0;
    for entry in entries {
        varint::put_u64(&mut out, entry - previous);
        previous = entry;
    }
    out
}
