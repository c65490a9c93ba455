//! Dictionary encoding of one metadata column.

use hashbrown::HashMap;
use skald_model::LineColumn;

/// Size of the cache keyed by a value's first bytes. Most columns have a handful of values, which rarely collide.
const CACHE_SLOTS: usize = 64;

/// A cached value and its number.
#[derive(Clone, Copy)]
struct CacheEntry {
    prefix: u64,
    len: usize,
    number: u32,
}

/// Returns the number of each selected row's value, and the distinct values in order of first appearance.
pub(super) fn numbers<'a>(column: &'a LineColumn, selected: &[u32]) -> (Vec<u32>, Vec<&'a [u8]>) {
    let mut values: Vec<&[u8]> = Vec::new();
    let mut all: HashMap<&[u8], u32, rapidhash::fast::RandomState> = HashMap::default();
    let mut cache = [CacheEntry { prefix: 0, len: usize::MAX, number: 0 }; CACHE_SLOTS];
    let number = |row: &u32| {
        let row = *row as usize;
        let len = column.ends()[row] as usize - column.start(row);
        let prefix = prefix(column, row, len);
        // Fibonacci hashing: the upper bits of the product depend on all bytes.
        let slot = (prefix ^ len as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - CACHE_SLOTS.ilog2());
        let cached = &mut cache[slot as usize];
        let same = cached.prefix == prefix
            && cached.len == len
            && (len <= size_of::<u64>() || values[cached.number as usize] == column.get(row));
        if !same {
            let value = column.get(row);
            let number = *all.entry(value).or_insert(values.len() as u32);
            if number as usize == values.len() {
                values.push(value);
            }
            *cached = CacheEntry { prefix, len, number };
        }
        cached.number
    };
    let numbers = selected.iter().map(number).collect();
    (numbers, values)
}

/// Returns the first eight bytes of a value of `len` bytes as an integer, padded with zeros.
#[inline]
fn prefix(values: &LineColumn, row: usize, len: usize) -> u64 {
    let start = values.start(row);
    // Usually eight bytes can be read from the start of a value, even if some belong to later values.
    match values.buffer().get(start..start + 8) {
        Some(chunk) => {
            let word = u64::from_le_bytes(chunk.try_into().expect("the slice has eight bytes"));
            if len < 8 { word & ((1 << (8 * len)) - 1) } else { word }
        }
        None => {
            let mut chunk = [0; 8];
            chunk[..len].copy_from_slice(values.get(row));
            u64::from_le_bytes(chunk)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_has_the_number_of_its_value() {
        for kinds in [1, 3, 8, 9, 40] {
            let texts = ["", "a", "b", "ab", "info", "warning", "critical!", "a longer one", "info\0"];
            let value = |row: usize| {
                let kind = row * 7 % kinds;
                if kind < texts.len() { texts[kind].to_owned() } else { format!("value {kind}") }
            };
            let column: LineColumn = (0..200).map(value).collect();
            let selected: Vec<u32> = (0..200).filter(|row| row % 3 > 0).collect();
            let (numbers, values) = numbers(&column, &selected);
            for (row, number) in selected.iter().zip(&numbers) {
                assert_eq!(values[*number as usize], column.get(*row as usize), "{kinds}");
            }
            let distinct: std::collections::BTreeSet<&[u8]> = values.iter().copied().collect();
            assert_eq!((numbers.len(), values.len()), (selected.len(), distinct.len()), "{kinds}");
        }
    }
}
