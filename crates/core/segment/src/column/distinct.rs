//! Codes for the distinct values of a column. Every value of every folded line comes through here.

use hashbrown::HashMap;

use super::DICTIONARY_VALUES_MAX;
use crate::hasher::BuildSliceHasher;

/// Bits of a place in the cache, which has four places for each value.
const SLOT_BITS: u32 = 10;

/// The length and both ends of a value, which are all of it up to 16 bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fingerprint(usize, u64, u64);

impl Fingerprint {
    #[inline(always)]
    fn of(value: &[u8]) -> Self {
        let len = value.len();
        if let (Some(first), Some(last)) = (value.first_chunk(), value.last_chunk()) {
            return Self(len, u64::from_le_bytes(*first), u64::from_le_bytes(*last));
        }
        if let (Some(first), Some(last)) = (value.first_chunk(), value.last_chunk()) {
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

/// Up to 256 values, numbered as they come.
pub(crate) struct Distinct<'a> {
    pub(crate) values: Vec<&'a [u8]>,
    fingerprints: Vec<Fingerprint>,
    /// The code that was last seen at each place: mostly the right one, found without hashing the whole value.
    cache: [u8; 1 << SLOT_BITS],
    codes: HashMap<&'a [u8], u8, BuildSliceHasher>,
}

impl<'a> Distinct<'a> {
    pub(crate) fn new() -> Self {
        Self { values: Vec::new(), fingerprints: Vec::new(), cache: [0; 1 << SLOT_BITS], codes: HashMap::default() }
    }

    /// `None` where it is one value too many.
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
