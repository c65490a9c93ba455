//! Building blocks of the JSON that Loki's clients read: strings, label sets and numbers.
//!
//! They bypass a serializer because escaping and number formats are part of the contract, and responses are large.

use std::fmt::NumBuffer;

use skald_model::{
    Labels,
    masks::{BLOCK, for_each_block, mask},
};

const HEX: &[u8; 16] = b"0123456789abcdef";

/// For each byte, whether it is ASCII and needs no escape.
const IS_PLAIN: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < 128 {
        table[byte] = !may_need_escape(byte as u8);
        byte += 1;
    }
    table
};

/// Branchless, so that loops over it are vectorised.
#[inline(always)]
const fn may_need_escape(byte: u8) -> bool {
    (byte < b' ') | (byte == b'"') | (byte == b'&') | (byte == b'<') | (byte == b'>') | (byte == b'\\') | (byte == 0xe2)
}

/// Writes a quoted string that is also escaped for HTML. Invalid UTF-8 bytes become U+FFFD.
pub fn string(out: &mut Vec<u8>, text: &[u8]) {
    out.push(b'"');
    // Most strings are the names and values of labels.
    if text.len() < BLOCK && text.iter().all(|&byte| IS_PLAIN[usize::from(byte)]) {
        out.extend_from_slice(text);
    } else if let Ok(text) = std::str::from_utf8(text) {
        escaped(out, text);
    } else {
        for chunk in text.utf8_chunks() {
            escaped(out, chunk.valid());
            for _ in chunk.invalid() {
                out.extend_from_slice(b"\\ufffd");
            }
        }
    }
    out.push(b'"');
}

/// Lines are often JSON themselves, so about one byte in seven needs an escape.
fn escaped(out: &mut Vec<u8>, text: &str) {
    let bytes = text.as_bytes();
    out.reserve(bytes.len());
    let mut done = 0;
    for_each_block(bytes, b' ', |start, block| {
        let mut special = mask(block, may_need_escape);
        while special != 0 {
            let at = start + special.trailing_zeros() as usize;
            special &= special - 1;
            append_first(out, &bytes[done..], at - done);
            done = at + escape(out, &bytes[at..]);
        }
    });
    out.extend_from_slice(&bytes[done..]);
}

/// Appends the first `len` bytes of `text`. Short pieces are copied at a fixed length, which takes no call.
#[inline(always)]
fn append_first(out: &mut Vec<u8>, text: &[u8], len: usize) {
    match text.first_chunk::<32>() {
        Some(chunk) if len <= chunk.len() => {
            let end = out.len() + len;
            out.extend_from_slice(chunk);
            out.truncate(end);
        }
        _ => out.extend_from_slice(&text[..len]),
    }
}

/// Writes the first byte of `text`, or the Unicode separator that starts there, escaped if necessary. Returns the
/// number of bytes consumed.
#[inline(always)]
fn escape(out: &mut Vec<u8>, text: &[u8]) -> usize {
    match text[0] {
        b @ (b'"' | b'\\') => out.extend_from_slice(&[b'\\', b]),
        b'\n' => out.extend_from_slice(b"\\n"),
        b'\r' => out.extend_from_slice(b"\\r"),
        b'\t' => out.extend_from_slice(b"\\t"),
        // The line and paragraph separators end a line in JavaScript.
        0xe2 if text[1] == 0x80 && matches!(text[2], 0xa8 | 0xa9) => {
            out.extend_from_slice(if text[2] == 0xa8 { b"\\u2028" } else { b"\\u2029" });
            return 3;
        }
        b if b < b' ' || matches!(b, b'<' | b'>' | b'&') => {
            out.extend_from_slice(&[b'\\', b'u', b'0', b'0', HEX[usize::from(b >> 4)], HEX[usize::from(b & 15)]]);
        }
        b => out.push(b),
    }
    1
}

/// Writes `{"name":"value",…}`, sorted by name.
pub fn labels(out: &mut Vec<u8>, labels: &Labels) {
    pairs(out, labels.iter());
}

/// Writes `{"name":"value",…}` in iteration order.
pub fn pairs<'a>(out: &mut Vec<u8>, pairs: impl Iterator<Item = (&'a str, &'a str)>) {
    out.push(b'{');
    for (i, (name, value)) in pairs.enumerate() {
        if i > 0 {
            out.push(b',');
        }
        string(out, name.as_bytes());
        out.push(b':');
        string(out, value.as_bytes());
    }
    out.push(b'}');
}

/// Writes `[…]`, calling `write` for each item.
pub fn array<T>(out: &mut Vec<u8>, items: impl IntoIterator<Item = T>, mut write: impl FnMut(&mut Vec<u8>, T)) {
    out.push(b'[');
    for (i, item) in items.into_iter().enumerate() {
        if i > 0 {
            out.push(b',');
        }
        write(out, item);
    }
    out.push(b']');
}

/// Writes one log line as `["<ns>","line"]`. With `categories` (structured metadata and parsed labels), a third
/// element holds the categories that are not empty, and any `fields` of the line.
pub fn log_entry<'a, P: ExactSizeIterator<Item = (&'a str, &'a str)>>(
    out: &mut Vec<u8>,
    timestamp_ns: i64,
    line: &[u8],
    categories: Option<[P; 2]>,
    fields: &[[String; 3]],
) {
    out.extend_from_slice(b"[\"");
    out.extend_from_slice(timestamp_ns.format_into(&mut NumBuffer::new()).as_bytes());
    out.extend_from_slice(b"\",");
    string(out, line);
    if let Some(sets) = categories {
        out.extend_from_slice(b",{");
        let named = [r#""structuredMetadata":"#, r#""parsed":"#].into_iter().zip(sets).filter(|(_, set)| set.len() > 0);
        for (i, (name, set)) in named.enumerate() {
            if i > 0 {
                out.push(b',');
            }
            out.extend_from_slice(name.as_bytes());
            pairs(out, set);
        }
        if !fields.is_empty() {
            out.extend(out.last().is_some_and(|&last| last != b'{').then_some(b','));
            out.extend_from_slice(br#""fields":"#);
            array(out, fields, |out, field| array(out, field, |out, text| string(out, text.as_bytes())));
        }
        out.push(b'}');
    }
    out.push(b']');
}

/// Writes the `Display` form of `value` without quotes or escapes.
pub fn plain(out: &mut Vec<u8>, value: impl std::fmt::Display) {
    use std::io::Write as _;
    write!(out, "{value}").expect("writing to memory cannot fail");
}

/// Writes an integer, several times faster than [`plain`].
pub fn integer(out: &mut Vec<u8>, value: u64) {
    out.extend_from_slice(value.format_into(&mut NumBuffer::new()).as_bytes());
}

/// Writes milliseconds as seconds, with at most three decimals and no trailing zeros.
pub fn seconds(out: &mut Vec<u8>, millis: i64) {
    if millis < 0 {
        out.push(b'-');
    }
    let millis = millis.unsigned_abs();
    integer(out, millis / 1000);
    if !millis.is_multiple_of(1000) {
        let fraction = format!(".{:03}", millis % 1000);
        out.extend_from_slice(fraction.trim_end_matches('0').as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings() {
        let table: &[(&[u8], &str)] = &[
            (b"", r#""""#),
            (b"plain \xc3\xa9", "\"plain é\""),
            (b"<a href=\"x\">&\\", r#""\u003ca href=\"x\"\u003e\u0026\\""#),
            (b"\n\r\t\x00\x1f\x08\x7f", "\"\\n\\r\\t\\u0000\\u001f\\u0008\x7f\""),
            ("a\u{2028}b\u{2029}\u{2030}".as_bytes(), "\"a\\u2028b\\u2029\u{2030}\""),
            (b"a\xffb\xe2\x80", r#""a\ufffdb\ufffd\ufffd""#),
        ];
        for (text, expect) in table {
            let mut out = Vec::new();
            string(&mut out, text);
            assert_eq!(String::from_utf8_lossy(&out), *expect);
        }
    }

    /// Escaping must not depend on a character's offset within an eight-byte word.
    #[test]
    fn every_character_at_every_offset() {
        let characters = (0..0x180).chain(0x2020..0x2030).filter_map(char::from_u32);
        for character in characters {
            let text = character.to_string();
            let mut alone = Vec::new();
            string(&mut alone, text.as_bytes());
            let escaped = &alone[1..alone.len() - 1];
            for (before, behind) in (0..9).flat_map(|before| [(before, 0), (before, 3), (before, 12)]) {
                let around = |middle: &[u8]| [&b"a".repeat(before), middle, &b"!".repeat(behind)].concat();
                let mut out = Vec::new();
                string(&mut out, &around(text.as_bytes()));
                let expect = [b"\"", &*around(escaped), b"\""].concat();
                assert_eq!(String::from_utf8_lossy(&out), String::from_utf8_lossy(&expect));
            }
        }
    }

    #[test]
    fn sample_times() {
        for (millis, expect) in [
            (1_700_000_000_000, "1700000000"),
            (1_700_000_000_500, "1700000000.5"),
            (1_700_000_000_001, "1700000000.001"),
            (0, "0"),
            (-1_500, "-1.5"),
        ] {
            let mut out = Vec::new();
            seconds(&mut out, millis);
            assert_eq!(String::from_utf8_lossy(&out), expect);
        }
    }
}
