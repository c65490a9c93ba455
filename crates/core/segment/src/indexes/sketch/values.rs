//! The sketch of one key: the hashes of its values for their number, and examples for their type.
//!
//! Listing the distinct values of a key would take as much space as its column. So a sketch has the exact set of hashes
//! while that is small, and then a HyperLogLog. Of `7ms`, `9ms` and `1.5s` it keeps three hashes, and the examples
//! `7ms` and `1.5s`.

use std::borrow::Cow;

use hashbrown::HashTable;
use skald_model::{
    Distinct, HyperLogLog, escapes,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_64;

/// Maximum number of examples. No type has this many forms, so a key with more is text.
const EXAMPLES_MAX: usize = 32;
/// Longer values are text.
const EXAMPLE_BYTES_MAX: usize = 64;
/// Length of `undefined`, the longest word that is a boolean, a float or a placeholder for a missing value.
const WORD_BYTES_MAX: usize = 9;

/// The values of one key in a batch of pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueSketch<'a> {
    /// One value of each form, such as `7ms` and `1.5s`. Empty if some value can only be text.
    pub examples: Vec<&'a str>,
    /// The xxh3-64 of the values.
    pub hashes: Distinct,
}

impl<'a> ValueSketch<'a> {
    /// Decodes one sketch, or returns `None` if the bytes are malformed.
    pub fn decode(reader: &mut Reader<'a>) -> Option<Self> {
        let count = reader.count().filter(|&count| count <= EXAMPLES_MAX)?;
        let examples = (0..count).map(|_| reader.str()).collect::<Option<_>>()?;
        let hashes = match reader.count().filter(|&count| count < HyperLogLog::VALUES_MIN)? {
            0 => Distinct::Estimated(HyperLogLog::decode(reader.bytes()?)?),
            count => {
                let hashes = reader.take(count * size_of::<u64>())?.as_chunks().0;
                Distinct::Exact(hashes.iter().copied().map(u64::from_le_bytes).collect())
            }
        };
        Some(Self { examples, hashes })
    }
}

/// A sketch that is being written.
#[derive(Debug, Default)]
pub(crate) struct SketchBuilder {
    /// The examples, each with the hash of its form.
    examples: Vec<(u64, String)>,
    is_text: bool,
    /// True if a value is missing, so that the sketch must not be stored.
    pub(crate) is_incomplete: bool,
    /// The hashes, until there are enough for `estimated`.
    exact: HashTable<u64>,
    estimated: Option<HyperLogLog>,
}

impl SketchBuilder {
    /// Adds a value, which may become an example.
    #[inline]
    pub(crate) fn add(&mut self, value: &[u8]) {
        if self.count(value) && !self.is_text {
            self.add_example(value);
        }
    }

    /// Adds a value whose form is known already. Returns false if the value itself is known.
    #[inline(always)]
    pub(crate) fn count(&mut self, value: &[u8]) -> bool {
        let hash = xxh3_64(value);
        if let Some(estimated) = &mut self.estimated {
            estimated.insert(hash);
            return true;
        }
        let is_new = self.exact.find(hash, |&known| known == hash).is_none();
        if is_new {
            self.insert(hash);
        }
        is_new
    }

    fn insert(&mut self, hash: u64) {
        self.exact.insert_unique(hash, hash, |&hash| hash);
        if self.exact.len() == HyperLogLog::VALUES_MIN {
            self.estimated = Some(std::mem::take(&mut self.exact).into_iter().collect());
        }
    }

    fn add_example(&mut self, value: &[u8]) {
        let form = form(value);
        if self.examples.iter().any(|(known, _)| Some(*known) == form) {
            return;
        }
        match (form, str::from_utf8(value)) {
            (Some(form), Ok(text)) if self.examples.len() < EXAMPLES_MAX => self.examples.push((form, text.to_owned())),
            _ => {
                self.is_text = true;
                self.examples = Vec::new();
            }
        }
    }

    /// Returns whether the sketch has values, and lacks none.
    pub(super) fn is_usable(&self) -> bool {
        !self.is_incomplete && (!self.exact.is_empty() || self.estimated.is_some())
    }

    /// Returns the approximate length of the encoded sketch.
    pub(super) fn encoded_len(&self) -> usize {
        let estimated = self.estimated.as_ref().map_or(0, |_| HyperLogLog::ENCODED_BYTES_MIN);
        let examples: usize = self.examples.iter().map(|(_, text)| 1 + text.len()).sum();
        size_of::<u32>() + examples + self.exact.len() * size_of::<u64>() + estimated
    }

    /// Appends the sketch, which must be usable.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.examples.len() as u64);
        self.examples.iter().for_each(|(_, text)| varint::put_bytes(out, text.as_bytes()));
        let mut hashes: Vec<u64> = self.exact.iter().copied().collect();
        hashes.sort_unstable();
        varint::put_u64(out, hashes.len() as u64);
        out.extend(hashes.into_iter().flat_map(u64::to_le_bytes));
        if let Some(estimated) = &self.estimated {
            let mut bytes = Vec::new();
            estimated.encode(&mut bytes);
            varint::put_bytes(out, &bytes);
        }
    }
}

/// Returns a hash of `value` without its particular digits, which is equal only for values of one type. Returns `None`
/// if the value can only be text.
fn form(value: &[u8]) -> Option<u64> {
    if value.len() > EXAMPLE_BYTES_MAX
        || value.trim_ascii_end().len() > WORD_BYTES_MAX && value.first().is_some_and(is_wordy)
    {
        return None;
    }
    let pieces = value.chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit());
    Some(pieces.fold(0u64, |hash, piece| {
        let symbol = if piece[0].is_ascii_digit() { b'0' + u8::from(overflows(piece)) } else { piece[0] };
        (hash.rotate_left(23) ^ (u64::from(symbol) + 1)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }))
}

/// Returns whether `first` is visible and cannot begin a number.
fn is_wordy(first: &u8) -> bool {
    first.is_ascii_graphic() && !matches!(first, b'0'..=b'9' | b'+' | b'-' | b'.')
}

/// Returns whether `digits` overflow an integer, which makes them a float.
fn overflows(digits: &[u8]) -> bool {
    (digits.len(), digits) > (19, b"9223372036854775807")
}

/// Returns a stored value as `json` and `logfmt` extract it: with its escapes resolved if it is quoted. Returns `None` for
/// an invalid escape, on which the parsers disagree.
pub(crate) fn parsed_value(stored: &[u8], is_quoted: bool) -> Option<Cow<'_, [u8]>> {
    if !is_quoted || memchr::memchr(b'\\', stored).is_none() {
        return Some(stored.into());
    }
    let mut unescaped = Vec::with_capacity(stored.len());
    escapes::unescape(stored, &mut unescaped).ok()?;
    Some(unescaped.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(values: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
        let (mut builder, mut out) = (SketchBuilder::default(), Vec::new());
        values.into_iter().for_each(|value| builder.add(value.as_ref()));
        builder.encode(&mut out);
        assert!(builder.encoded_len().abs_diff(out.len()) < 8);
        out
    }

    #[test]
    fn examples_have_one_value_of_each_form() {
        let long = "1".repeat(EXAMPLE_BYTES_MAX + 1);
        let cases: &[(&[&str], &[&str])] = &[
            (&["7", "1200", "-3", "-40", "1.5", "22.25"], &["7", "-3", "1.5"]),
            (&["7ms", "12ms", "1.5s", "undefined ", ""], &["7ms", "1.5s", "undefined ", ""]),
            (
                &["1", "9223372036854775807", "9223372036854775808", "18446744073709551615"],
                &["1", "9223372036854775808"],
            ),
            (&["7", "/api/users", "8"], &[]),
            (&["7", &long], &[]),
        ];
        for (values, expect) in cases {
            let bytes = encoded(*values);
            assert_eq!(ValueSketch::decode(&mut Reader::new(&bytes)).unwrap().examples, *expect);
        }
        let many_forms = encoded((0..=EXAMPLES_MAX).map(|len| format!("1{}", "x".repeat(len))));
        assert!(ValueSketch::decode(&mut Reader::new(&many_forms)).unwrap().examples.is_empty());
    }

    #[test]
    fn small_sets_are_exact() {
        for count in [1, 1023, 1024, 5000] {
            let values = || (0..count).map(|n| n.to_string());
            let mut hashes: Vec<u64> = values().map(|value| xxh3_64(value.as_bytes())).collect();
            hashes.sort_unstable();
            let expect = match count {
                ..1024 => Distinct::Exact(hashes),
                _ => Distinct::Estimated(hashes.into_iter().collect()),
            };
            let bytes = encoded(values().chain(values()));
            assert_eq!(ValueSketch::decode(&mut Reader::new(&bytes)).unwrap().hashes, expect);
            assert!((0..bytes.len()).all(|len| ValueSketch::decode(&mut Reader::new(&bytes[..len])).is_none()));
        }
    }
}
