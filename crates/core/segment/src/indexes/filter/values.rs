//! Keys of the values table: identifiers in structured metadata, such as trace IDs.
//!
//! Label filters compare whole values, so one key with many planes is enough, and a lookup reads one stripe.

use skald_model::{ColumnBuilder, varint::Reader};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::encoding::chunk_encoding::{self, range::ValueRange, typed};

/// Bits of a key. With 10 000 keys in a page, one absent value in 400 000 collides.
pub(super) const VALUE_KEY_BITS: u32 = 32;
/// Once a page has this many keys, further columns are left out of its table.
const KEYS_MAX: usize = 1 << 20;
/// Integers that vary by less than 1/1000 of their magnitude are clocks or counters, and are pruned by their range.
const NARROW: u64 = 1000;

/// Returns the key of `value` under the metadata key `name`, or `None` if the value is not an identifier.
pub(super) fn key(name: &str, value: &[u8]) -> Option<u32> {
    seeded_key(xxh3_64(name.as_bytes()), value)
}

fn seeded_key(seed: u64, value: &[u8]) -> Option<u32> {
    let is_identifier = (8..=128).contains(&value.len())
        && value.iter().any(u8::is_ascii_digit)
        && value.iter().all(u8::is_ascii_graphic);
    is_identifier.then(|| (xxh3_64_with_seed(value, seed) >> (64 - VALUE_KEY_BITS)) as u32)
}

/// The keys of the page being written.
#[derive(Debug, Default)]
pub(crate) struct ValueKeys {
    pub(super) keys: Vec<u32>,
    /// Numbers of the metadata keys whose identifiers are all in `keys`.
    pub(super) covered: Vec<u32>,
}

impl ValueKeys {
    /// Adds a metadata column, given its `values` and their `encoded` bytes.
    pub(crate) fn add(
        &mut self,
        (number, name): (u32, &str),
        values: &ColumnBuilder,
        (encoding, range): (u8, Option<ValueRange>),
        encoded: &[u8],
    ) {
        let is_clock = match (encoding, range) {
            (typed::INTEGERS, Some(ValueRange::Integers { min, max })) => {
                max.abs_diff(min) < min.unsigned_abs() / NARROW
            }
            _ => encoding == typed::INSTANTS,
        };
        if is_clock || self.keys.len() >= KEYS_MAX {
            return;
        }
        let seed = xxh3_64(name.as_bytes());
        if encoding == chunk_encoding::DICTIONARY {
            // Hash only the distinct values, so that columns such as levels cost nothing per row.
            let Some(distinct) = dictionary(encoded) else { return };
            self.keys.extend(distinct.into_iter().filter_map(|value| seeded_key(seed, value)));
        } else {
            let mut start = 0;
            for &end in &values.ends {
                self.keys.extend(seeded_key(seed, &values.bytes[start..end as usize]));
                start = end as usize;
            }
        }
        self.covered.push(number);
    }
}

fn dictionary(encoded: &[u8]) -> Option<Vec<&[u8]>> {
    let mut reader = Reader::new(encoded);
    (0..reader.count()?).map(|_| reader.bytes()).collect()
}
