//! Builds the dictionary of a column.

use crate::{chunk_encoding::Distinct, columns::encoding::DICTIONARY_VALUES_MAX};

/// Size limit of a constant or dictionary. These are stored in the index, which every query reads, so longer values
/// such as stack traces are stored as texts.
pub(super) const INDEXED_BYTES_MAX: usize = 16 << 10;

/// The distinct values, a code for each value, and the estimated size in bytes.
pub(super) struct Dictionary<'a> {
    pub(super) distinct: Vec<&'a [u8]>,
    pub(super) codes: Vec<u8>,
    pub(super) size: usize,
}

impl<'a> Dictionary<'a> {
    /// Returns `None` if the distinct values are too many or too long.
    pub(super) fn of(texts: &[&'a [u8]]) -> Option<Self> {
        let mut distinct = Distinct::new();
        let mut counts = [0u32; DICTIONARY_VALUES_MAX];
        let mut codes = Vec::with_capacity(texts.len());
        for text in texts {
            let code = distinct.code(text)?;
            counts[usize::from(code)] += 1;
            codes.push(code);
        }
        let distinct = distinct.values;
        let rows = codes.len();
        let texts: usize = distinct.iter().map(|text| text.len() + 1).sum();
        // Values that hardly repeat would only move from the chunk into the index.
        if distinct.len() * 2 >= rows.max(8) || texts > INDEXED_BYTES_MAX {
            return None;
        }
        // Entropy is the size of the codes under an ideal codec. Ours needs about one bit per code at least.
        let entropy: f64 = counts[..distinct.len()].iter().map(|&count| entropy_bits(count, rows)).sum();
        let size = (entropy as usize / 8).max(rows / 10) + texts / 2;
        Some(Self { distinct, codes, size })
    }
}

/// Returns the bits that an ideal codec spends on a value that `count` of `rows` have.
fn entropy_bits(count: u32, rows: usize) -> f64 {
    debug_assert!((1..=rows).contains(&(count as usize)));
    -f64::from(count) * (f64::from(count) / rows as f64).log2()
}
