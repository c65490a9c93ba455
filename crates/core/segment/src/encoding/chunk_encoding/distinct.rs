//! Assigns codes to the distinct values of a column. Hot path: it sees every value of every folded line.
//!
//! This is dictionary encoding: `GET`, `PUT`, `GET` become the dictionary `GET`, `PUT` and the codes 0, 1, 0.

use hashbrown::{HashMap, HashTable};
use xxhash_rust::xxh3::xxh3_64;

use super::DICTIONARY_VALUES_MAX;
use crate::encoding::hasher::BuildSliceHasher;

/// Bits of a cache slot number. The cache has four slots per value.
const SLOT_BITS: u32 = 10;

/// The length and both ends of a value. Identifies values of up to 16 bytes exactly.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fingerprint(usize, u64, u64);

impl Fingerprint {
    #[inline(always)]
    fn of(value: &[u8]) -> Self {
        let len = value.len();
        if let Some(first) = value.first_chunk()
            && let Some(last) = value.last_chunk()
        {
            return Self(len, u64::from_le_bytes(*first), u64::from_le_bytes(*last));
        }
        if let Some(first) = value.first_chunk()
            && let Some(last) = value.last_chunk()
        {
            return Self(len, u32::from_le_bytes(*first).into(), u32::from_le_bytes(*last).into());
        }
        Self(len, value.iter().fold(0, |word, &byte| word << 8 | u64::from(byte)), 0)
    }

    #[inline(always)]
    fn slot(self) -> usize {
        let mixed = (self.1 ^ self.2.rotate_left(23)).wrapping_add(self.0 as u64);
        (mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - SLOT_BITS)) as usize
    }
}

/// Up to 256 values, numbered in order of first appearance.
pub(crate) struct Distinct<'a> {
    pub(crate) values: Vec<&'a [u8]>,
    fingerprints: Vec<Fingerprint>,
    /// The code last seen in each slot. It is usually the right one, which avoids hashing the whole value.
    cache: [u8; 1 << SLOT_BITS],
    codes: HashMap<&'a [u8], u8, BuildSliceHasher>,
}

impl<'a> Distinct<'a> {
    pub(crate) fn new() -> Self {
        Self { values: Vec::new(), fingerprints: Vec::new(), cache: [0; 1 << SLOT_BITS], codes: HashMap::default() }
    }

    /// Returns the code of `value`, or `None` if it is new and all codes are taken.
    #[inline(always)]
    pub(crate) fn code(&mut self, value: &'a [u8]) -> Option<u8> {
        let fingerprint = Fingerprint::of(value);
        let code = self.cache[fingerprint.slot()];
        let is_same = self.fingerprints.get(usize::from(code)) == Some(&fingerprint)
            && (value.len() <= 16 || self.values[usize::from(code)] == value);
        if is_same { Some(code) } else { self.look_up(value, fingerprint) }
    }

    fn look_up(&mut self, value: &'a [u8], fingerprint: Fingerprint) -> Option<u8> {
        let code = match self.codes.get(value) {
            Some(&code) => code,
            None if self.values.len() == DICTIONARY_VALUES_MAX => return None,
            None => {
                let code = self.values.len() as u8;
                self.values.push(value);
                self.fingerprints.push(fingerprint);
                self.codes.insert(value, code);
                code
            }
        };
        self.cache[fingerprint.slot()] = code;
        Some(code)
    }
}

/// Values that are counted before [`ManyDistinct`] gives up on a column whose values hardly repeat.
const TRIAL_VALUES: usize = 1024;

/// Up to 65 535 values, numbered in order of first appearance, and the code of each occurrence.
pub(crate) struct ManyDistinct<'a> {
    pub(crate) values: Vec<&'a [u8]>,
    pub(crate) codes: Vec<u16>,
}

impl<'a> ManyDistinct<'a> {
    /// Returns `None` if `all` has more than `distinct_max` distinct values, or if its first ones hardly repeat.
    pub(crate) fn of(all: impl Iterator<Item = &'a [u8]>, distinct_max: usize) -> Option<Self> {
        let distinct_max = distinct_max.min(u16::MAX.into());
        let mut values: Vec<&[u8]> = Vec::new();
        let mut codes: Vec<u16> = Vec::with_capacity(all.size_hint().0);
        let mut table: HashTable<(u32, u16)> = HashTable::with_capacity(distinct_max.min(TRIAL_VALUES));
        // The table keeps half of each hash, so that it grows without hashing values again.
        let spread = |hash: u32| u64::from(hash) << 32 | u64::from(hash);
        for value in all {
            let hash = xxh3_64(value) as u32;
            let known = table.find(spread(hash), |&(other, code)| other == hash && values[usize::from(code)] == value);
            let code = known.map_or(values.len() as u16, |&(_, code)| code);
            if known.is_none() {
                let is_unique = codes.len() >= TRIAL_VALUES && values.len() * 32 > codes.len() * 31;
                if is_unique || values.len() == distinct_max {
                    return None;
                }
                table.insert_unique(spread(hash), (hash, code), |&(hash, _)| spread(hash));
                values.push(value);
            }
            codes.push(code);
        }
        Some(Self { values, codes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_differ_in_any_byte_get_other_codes() {
        let values =
            (1..=23).flat_map(|len| (0..len).map(move |at| (0..len).map(|other| u8::from(other == at)).collect()));
        let values: Vec<Vec<u8>> = [vec![]].into_iter().chain(values).collect();
        let mut distinct = Distinct::new();
        for (code, value) in values.iter().enumerate().cycle().take(values.len() * 2) {
            assert_eq!(distinct.code(value), u8::try_from(code).ok(), "{value:?}");
        }
    }
}
