//! Encodings of a page's columns, applied before compression.
//!
//! Each chunk names its encoding by a tag, so new encodings can be added. `numbers` encodes integers, `typed` encodes
//! typed metadata, and `range` holds the minimum and maximum of a metadata column. The encodings of lines are in
//! `extract` and `columns`.

mod distinct;
mod metadata;
pub(crate) mod numbers;
pub(crate) mod range;
pub(crate) mod typed;

use bytes::Bytes;
use skald_model::{
    ColumnBuilder, LineColumn,
    varint::{self, Reader},
};

use super::format::EXPANDED_BYTES_MAX;
use crate::error::Fault;

pub(crate) use distinct::{Distinct, ManyDistinct};
pub(crate) use metadata::{Dictionary, MetadataValues};
use numbers::CONSTANT;
use range::ValueRange;

/// Concatenated line bytes.
pub(crate) const RAW: u8 = 0;
/// One varint per number.
pub(crate) const VARINTS: u8 = 3;
/// The byte length of the lengths, the length of each value, then the values.
pub(crate) const PLAIN: u8 = 4;
/// The distinct values, then a one-byte code per row. The codes are omitted if there is only one value.
pub(crate) const DICTIONARY: u8 = 5;
/// Line bytes with markers in place of identifiers, which are stored in their own column.
pub(crate) const IDS_EXTRACTED: u8 = 11;
/// Like [`IDS_EXTRACTED`], with markers in place of numbers too.
pub(crate) const NUMBERS_EXTRACTED: u8 = 12;

/// Payloads of the field columns, each with its own codec. See `columns`.
pub(crate) const FIELDS: u8 = 13;

/// A dictionary of metadata with two bytes per code, in format 2: the number of distinct values, their encoding and
/// their encoded bytes, then the lower bytes of all codes, then the upper bytes.
pub(crate) const LARGE_DICTIONARY: u8 = 14;

/// Returns the name of an encoding tag, as shown to users.
pub(crate) fn name(tag: u8) -> &'static str {
    match tag {
        RAW => "raw",
        CONSTANT => "constant",
        numbers::DELTAS => "deltas",
        VARINTS => "varints",
        PLAIN => "plain",
        DICTIONARY => "dictionary",
        LARGE_DICTIONARY => "large dictionary",
        numbers::PACKED => "packed",
        typed::INTEGERS => "integers",
        typed::HEX => "hexadecimal",
        typed::UUIDS => "uuids",
        typed::INSTANTS => "instants",
        IDS_EXTRACTED => "identifiers apart",
        NUMBERS_EXTRACTED => "identifiers and numbers apart",
        FIELDS => "columns",
        _ => "unknown",
    }
}

const DICTIONARY_VALUES_MAX: usize = 256;

pub(crate) const TRUNCATED: Fault = Fault::Malformed("column ends early");
pub(crate) const TRAILING_BYTES: Fault = Fault::Malformed("bytes after the end of a column");

/// Encodes the lengths of values that end at `ends`.
pub(crate) fn put_lengths(out: &mut Vec<u8>, ends: &[u32]) -> u8 {
    let first = ends.first().copied().unwrap_or(0);
    if ends.windows(2).all(|w| w[1] - w[0] == first) {
        varint::put_u64(out, first.into());
        return CONSTANT;
    }
    put_differences(out, ends);
    VARINTS
}

fn put_differences(out: &mut Vec<u8>, ends: &[u32]) {
    let mut last = 0;
    for &end in ends {
        varint::put_u64(out, u64::from(end - last));
        last = end;
    }
}

/// Reads the lengths of `rows` values and returns their end offsets.
pub(crate) fn take_lengths(encoding: u8, bytes: &[u8], rows: usize) -> Result<Vec<u32>, Fault> {
    let mut reader = Reader::new(bytes);
    let constant = match encoding {
        CONSTANT => Some(reader.u32().ok_or(TRUNCATED)?),
        VARINTS => None,
        other => return Err(Fault::UnknownEncoding(other.into())),
    };
    let ends = take_ends(&mut reader, rows, constant)?;
    if reader.remaining() == 0 { Ok(ends) } else { Err(TRAILING_BYTES) }
}

fn take_ends(reader: &mut Reader<'_>, rows: usize, constant: Option<u32>) -> Result<Vec<u32>, Fault> {
    let mut ends = Vec::with_capacity(rows);
    let mut end = 0u32;
    for _ in 0..rows {
        let len = match constant {
            Some(len) => len,
            None => reader.u32().ok_or(TRUNCATED)?,
        };
        end = end.checked_add(len).ok_or(Fault::Malformed("lengths beyond 4 GiB"))?;
        ends.push(end);
    }
    Ok(ends)
}

/// Encodes byte strings: as a dictionary if few are distinct, otherwise by their type if they have one. Returns the
/// encoding and the range of the values.
pub(crate) fn put_values(out: &mut Vec<u8>, values: &ColumnBuilder) -> (u8, Option<ValueRange>) {
    if let Some(distinct) = put_dictionary(out, values) {
        return (DICTIONARY, ValueRange::of(distinct.into_iter()));
    }
    if let Some(distinct) = put_large_dictionary(out, values) {
        return (LARGE_DICTIONARY, ValueRange::of(distinct.into_iter()));
    }
    (put_each(out, values), ValueRange::of(each_value(values)))
}

/// Encodes each of the values into the empty `out`, by their type if they have one. Returns the encoding.
fn put_each(out: &mut Vec<u8>, values: &ColumnBuilder) -> u8 {
    if let Some(encoding) = typed::put(out, values) {
        return encoding;
    }
    out.clear();
    // The lengths are prefixed with their encoded size, so they need a buffer of their own.
    let mut lengths = Vec::with_capacity(values.ends.len() * 2);
    put_differences(&mut lengths, &values.ends);
    varint::put_bytes(out, &lengths);
    out.extend_from_slice(&values.bytes);
    PLAIN
}

/// Like [`put_dictionary`], for more values than one byte can number.
fn put_large_dictionary<'a>(out: &mut Vec<u8>, values: &'a ColumnBuilder) -> Option<Vec<&'a [u8]>> {
    let rows = values.ends.len();
    if values.bytes.len() > EXPANDED_BYTES_MAX {
        return None;
    }
    let ManyDistinct { values: distinct, codes } = ManyDistinct::of(each_value(values), rows / 2)?;
    let mut entries = ColumnBuilder::default();
    for value in &distinct {
        entries.bytes.extend_from_slice(value);
        entries.ends.push(entries.bytes.len() as u32);
    }
    let mut encoded = Vec::new();
    let encoding = put_each(&mut encoded, &entries);
    varint::put_u64(out, distinct.len() as u64);
    out.push(encoding);
    varint::put_bytes(out, &encoded);
    // A first use is 0 and any other the code plus 1, so that values that occur once cost hardly more than their bytes.
    let stored: Vec<u16> = first_uses(&codes).collect();
    out.extend(stored.iter().map(|&code| code as u8));
    out.extend(stored.iter().map(|&code| (code >> 8) as u8));
    Some(distinct)
}

/// Returns 0 for the first use of each of the `codes`, which must be numbered in that order, and later the code plus 1.
pub(crate) fn first_uses(codes: &[u16]) -> impl Iterator<Item = u16> {
    let mut next = 0;
    codes.iter().map(move |&code| {
        let is_first = code == next;
        next += u16::from(is_first);
        if is_first { 0 } else { code + 1 }
    })
}

fn each_value(values: &ColumnBuilder) -> impl Iterator<Item = &[u8]> + Clone {
    let mut start = 0;
    values.ends.iter().map(move |&end| &values.bytes[std::mem::replace(&mut start, end as usize)..end as usize])
}

/// Writes a dictionary and returns its values. Returns `None` and writes nothing if it does not pay off.
fn put_dictionary<'a>(out: &mut Vec<u8>, values: &'a ColumnBuilder) -> Option<Vec<&'a [u8]>> {
    let rows = values.ends.len();
    if values.bytes.len() > EXPANDED_BYTES_MAX {
        return None;
    }
    let mut distinct = Distinct::new();
    let mut codes = Vec::with_capacity(rows);
    for value in each_value(values) {
        codes.push(distinct.code(value)?);
    }
    let distinct = distinct.values;
    if distinct.len() > 1 && distinct.len() * 2 > rows {
        return None;
    }
    varint::put_u64(out, distinct.len() as u64);
    distinct.iter().for_each(|value| varint::put_bytes(out, value));
    if distinct.len() > 1 {
        out.extend_from_slice(&codes);
    }
    Some(distinct)
}

/// Reads `rows` byte strings. Plain values share the buffer of `bytes`.
pub(crate) fn take_values(encoding: u8, bytes: &Bytes, rows: usize) -> Result<LineColumn, Fault> {
    let mut reader = Reader::new(bytes);
    match encoding {
        PLAIN => {
            let mut lengths = Reader::new(reader.bytes().ok_or(TRUNCATED)?);
            let ends = take_ends(&mut lengths, rows, None)?;
            if lengths.remaining() > 0 {
                return Err(TRAILING_BYTES);
            }
            lines(bytes.slice(reader.position()..), ends)
        }
        DICTIONARY => Dictionary::take(bytes, rows)?.expand(0..rows),
        LARGE_DICTIONARY => Dictionary::take_large(bytes, rows)?.expand(0..rows),
        typed => typed::take(typed, bytes, rows),
    }
}

/// Builds a column from values and their end offsets, checking that they agree.
pub(crate) fn lines(bytes: Bytes, ends: Vec<u32>) -> Result<LineColumn, Fault> {
    LineColumn::new(bytes, ends).ok_or(Fault::Malformed("values and their lengths disagree"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_round_trip() {
        for (ends, encoding) in [(vec![4, 8, 12], CONSTANT), (vec![0, 5, 5, 300], VARINTS), (vec![3], CONSTANT)] {
            let mut out = Vec::new();
            assert_eq!(put_lengths(&mut out, &ends), encoding);
            assert_eq!(take_lengths(encoding, &out, ends.len()).unwrap(), ends);
        }
    }

    #[test]
    fn values_round_trip_and_few_become_a_dictionary() {
        let few: Vec<&str> = (0..500).map(|i| ["info", "warn", ""][i % 3]).collect();
        let owned: Vec<String> = (0..500).map(|i| format!("{i:032x}")).collect();
        let many: Vec<&str> = owned.iter().map(String::as_str).collect();
        let words: Vec<String> = (0..500).map(|i| format!("user {i}")).collect();
        let words: Vec<&str> = words.iter().map(String::as_str).chain([""]).collect();
        for (texts, encoding) in [
            (few, DICTIONARY),
            (vec!["one"; 9], DICTIONARY),
            (vec!["a", "b"], PLAIN),
            (many.repeat(3), LARGE_DICTIONARY),
            (words.repeat(2), LARGE_DICTIONARY),
            (many, typed::HEX),
        ] {
            let mut values = ColumnBuilder::default();
            for text in &texts {
                values.bytes.extend_from_slice(text.as_bytes());
                values.ends.push(values.bytes.len() as u32);
            }
            let mut out = Vec::new();
            assert_eq!(put_values(&mut out, &values).0, encoding);
            let again = take_values(encoding, &out.into(), texts.len()).unwrap();
            assert!(again.iter().eq(texts.iter().map(|t| t.as_bytes())));
        }
    }

    #[test]
    fn a_dictionary_cannot_expand_without_bound() {
        let mut out = Vec::new();
        varint::put_u64(&mut out, 1);
        varint::put_bytes(&mut out, &vec![b'x'; 1 << 20]);
        let error = take_values(DICTIONARY, &out.into(), 1 << 17).unwrap_err();
        assert_eq!(error, Fault::Malformed("dictionary expands too far"));
    }
}
