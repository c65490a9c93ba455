//! Encodings of typed metadata values: integers, hexadecimal digits, UUIDs and instants.
//!
//! They are stored in binary, at a fraction of their size, but only if printing them restores the exact text.

use skald_model::{ColumnBuilder, LineColumn, varint::Reader};

use super::{TRAILING_BYTES, TRUNCATED, numbers};
use crate::{
    encoding::{chunk_encoding, civil},
    error::Fault,
};

/// Presence of values, then integers. They print in canonical decimal form.
pub(crate) const INTEGERS: u8 = 7;
/// Presence of values, the bytes per value, then lowercase digits packed two per byte.
pub(crate) const HEX: u8 = 8;
/// Presence of values, then 16 bytes per value.
pub(crate) const UUIDS: u8 = 9;
/// Presence of values, the number of fractional digits, then nanoseconds since the epoch.
pub(crate) const INSTANTS: u8 = 10;

/// Presence tag: all rows have a value. The other tag is followed by one bit per row.
const ALL_PRESENT: u8 = 0;
const SOME_PRESENT: u8 = 1;
/// Maximum packed size of a hexadecimal value. Longer values are not identifiers.
const HEX_BYTES_MAX: usize = 64;
/// Offsets of the dashes in a UUID.
const DASHES: [usize; 4] = [8, 13, 18, 23];

/// Encodes values that all have the same type. Otherwise returns `None`, and the contents of `out` are unspecified.
pub(crate) fn put(out: &mut Vec<u8>, values: &ColumnBuilder) -> Option<u8> {
    // The first value chooses the type, and the first one of another type ends the attempt.
    let first = present(values).next()?;
    put_presence(out, values);
    if integer(first).is_some() {
        let all = present(values).map(integer).collect::<Option<Vec<i64>>>()?;
        numbers::put_tagged(out, &all);
        return Some(INTEGERS);
    }
    if first.len() == 36 {
        present(values).try_for_each(|value| put_uuid(out, value))?;
        return Some(UUIDS);
    }
    if let Some((_, digits)) = civil::parse(first) {
        out.push(digits);
        let all = present(values).map(|value| instant(value, digits)).collect::<Option<Vec<i64>>>()?;
        numbers::put_tagged(out, &all);
        return Some(INSTANTS);
    }
    if first.len() % 2 == 0 && (8..=2 * HEX_BYTES_MAX).contains(&first.len()) {
        out.push((first.len() / 2) as u8);
        for value in present(values) {
            if value.len() != first.len() {
                return None;
            }
            put_hex(out, value)?;
        }
        return Some(HEX);
    }
    None
}

fn iter(values: &ColumnBuilder) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    values.ends.iter().map(move |&end| {
        let value = &values.bytes[start..end as usize];
        start = end as usize;
        value
    })
}

/// Returns the values of the rows that have the key.
fn present(values: &ColumnBuilder) -> impl Iterator<Item = &[u8]> {
    iter(values).filter(|value| !value.is_empty())
}

/// Parses an instant whose fraction has exactly `digits` digits.
fn instant(value: &[u8], digits: u8) -> Option<i64> {
    let (nanos, found) = civil::parse(value)?;
    (found == digits).then_some(nanos)
}

fn put_presence(out: &mut Vec<u8>, values: &ColumnBuilder) {
    if iter(values).all(|value| !value.is_empty()) {
        return out.push(ALL_PRESENT);
    }
    out.push(SOME_PRESENT);
    let base = out.len();
    out.resize(base + values.ends.len().div_ceil(8), 0);
    for (row, _) in iter(values).enumerate().filter(|(_, value)| !value.is_empty()) {
        out[base + row / 8] |= 1 << (row % 8);
    }
}

/// Parses a canonical integer: no plus sign and no leading zeros.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let canonical = match digits {
        [b'0'] => text.len() == 1,
        [b'1'..=b'9', ..] => digits.len() <= 19 && digits.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if canonical { std::str::from_utf8(text).ok()?.parse().ok() } else { None }
}

fn digit(byte: u8) -> Option<u8> {
    match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'a'..=b'f' => Some(byte - b'a' + 10),
        _ => None,
    }
}

fn put_hex(out: &mut Vec<u8>, digits: &[u8]) -> Option<()> {
    for pair in digits.as_chunks::<2>().0 {
        out.push(digit(pair[0])? << 4 | digit(pair[1])?);
    }
    Some(())
}

fn put_uuid(out: &mut Vec<u8>, text: &[u8]) -> Option<()> {
    if text.len() != 36 || DASHES.iter().any(|&at| text[at] != b'-') {
        return None;
    }
    [0..8, 9..13, 14..18, 19..23, 24..36].into_iter().try_for_each(|range| put_hex(out, &text[range]))
}

/// Decodes `rows` values in one of the typed encodings.
pub(crate) fn take(encoding: u8, bytes: &[u8], rows: usize) -> Result<LineColumn, Fault> {
    let mut reader = Reader::new(bytes);
    let present: Vec<bool> = match reader.u8().ok_or(TRUNCATED)? {
        ALL_PRESENT => vec![true; rows],
        SOME_PRESENT => {
            let bits = reader.take(rows.div_ceil(8)).ok_or(TRUNCATED)?;
            (0..rows).map(|row| bits[row / 8] >> (row % 8) & 1 == 1).collect()
        }
        _ => return Err(Fault::Malformed("presence of values")),
    };
    // Only the rows that have the key store a value. `fill` leaves the others empty.
    let count = present.iter().filter(|&&present| present).count();
    let mut out = ColumnBuilder::default();
    match encoding {
        INTEGERS => {
            let mut numbers = numbers::take_tagged(&mut reader, count)?.into_iter();
            let mut text = std::fmt::NumBuffer::new();
            fill(&mut out, &present, |bytes| {
                bytes.extend_from_slice(numbers.next()?.format_into(&mut text).as_bytes());
                Some(())
            })?;
        }
        INSTANTS => {
            let digits = reader.u8().filter(|&digits| digits <= 9).ok_or(TRUNCATED)?;
            let mut numbers = numbers::take_tagged(&mut reader, count)?.into_iter();
            fill(&mut out, &present, |bytes| {
                civil::print(bytes, numbers.next()?, digits);
                Some(())
            })?;
        }
        UUIDS => fill(&mut out, &present, |bytes| {
            print_hex(bytes, reader.take(4)?);
            for len in [2, 2, 2, 6] {
                bytes.push(b'-');
                print_hex(bytes, reader.take(len)?);
            }
            Some(())
        })?,
        HEX => {
            let len = reader.u8().ok_or(TRUNCATED)?;
            out.bytes.reserve(2 * reader.remaining());
            fill(&mut out, &present, |bytes| {
                print_hex(bytes, reader.take(len.into())?);
                Some(())
            })?;
        }
        other => return Err(Fault::UnknownEncoding(other.into())),
    }
    if reader.remaining() > 0 {
        return Err(TRAILING_BYTES);
    }
    chunk_encoding::lines(out.bytes.into(), out.ends)
}

fn fill(
    out: &mut ColumnBuilder,
    present: &[bool],
    mut put: impl FnMut(&mut Vec<u8>) -> Option<()>,
) -> Result<(), Fault> {
    for &present in present {
        if present {
            put(&mut out.bytes).ok_or(TRUNCATED)?;
        }
        out.ends.push(u32::try_from(out.bytes.len()).map_err(|_| TRAILING_BYTES)?);
    }
    Ok(())
}

fn print_hex(out: &mut Vec<u8>, bytes: &[u8]) {
    // Computed digits are vectorised, unlike digits from a table.
    let digit = |half: u8| half + if half < 10 { b'0' } else { b'a' - 10 };
    let start = out.len();
    out.resize(start + 2 * bytes.len(), 0);
    for (pair, &byte) in out[start..].as_chunks_mut::<2>().0.iter_mut().zip(bytes) {
        *pair = [digit(byte >> 4), digit(byte & 15)];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(texts: &[String]) -> ColumnBuilder {
        let mut values = ColumnBuilder::default();
        for text in texts {
            values.bytes.extend_from_slice(text.as_bytes());
            values.ends.push(values.bytes.len() as u32);
        }
        values
    }

    #[test]
    fn each_type_round_trips() {
        let of = |f: &dyn Fn(u64) -> String| (0..300).map(f).collect::<Vec<_>>();
        let mixed = |i: u64| (i + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let uuid = |i: u64| {
            let h = format!("{:016x}{:016x}", mixed(i), mixed(i + 7));
            format!("{}-{}-{}-{}-{}", &h[..8], &h[8..12], &h[12..16], &h[16..20], &h[20..])
        };
        let cases = [
            (INTEGERS, of(&|i| format!("{}", mixed(i) as i64 >> (i % 60)))),
            (INTEGERS, vec!["0".into(), "-1".into(), String::new(), i64::MIN.to_string(), i64::MAX.to_string()]),
            (HEX, of(&|i| format!("{:016x}{:016x}", mixed(i), mixed(i + 1)))),
            (HEX, of(&|i| if i % 3 == 0 { String::new() } else { format!("a{:015x}", mixed(i) >> 4) })),
            (UUIDS, of(&uuid)),
            (INSTANTS, of(&|i| format!("2024-02-29T23:{:02}:{:02}.{:03}Z", i / 60, i % 60, i))),
            (INSTANTS, vec!["1969-12-31T23:59:59Z".into(), String::new(), "2100-01-01T00:00:00Z".into()]),
        ];
        for (encoding, texts) in cases {
            let mut out = Vec::new();
            assert_eq!(put(&mut out, &values(&texts)), Some(encoding), "{:?}", &texts[..2]);
            let again = take(encoding, &out, texts.len()).unwrap();
            assert!(again.iter().eq(texts.iter().map(|t| t.as_bytes())), "{:?}", &texts[..2]);
            assert!(take(encoding, &out[..out.len() - 1], texts.len()).is_err());
        }
    }

    #[test]
    fn texts_that_only_look_alike_have_no_type() {
        for second in ["+1", "01", "-0", "1.0", "9223372036854775808", "", "x"] {
            let texts = ["7".to_owned(), second.to_owned()];
            let mut out = Vec::new();
            assert_eq!(put(&mut out, &values(&texts)).is_some(), second.is_empty(), "{second:?}");
        }
        for text in ["0123456789ABCDEF", "0123456789abcde", "2024-02-30T00:00:00Z", "2024-01-01T24:00:00Z", "x", ""] {
            assert_eq!(put(&mut Vec::new(), &values(&[text.to_owned()])), None, "{text:?}");
        }
    }
}
