//! Escaping of arbitrary text for object keys and file names.
//!
//! This is not percent-encoding: stored keys and page tokens use `=` as the escape character.

/// Replaces each byte that some store cannot hold, and a leading dot, with `=` and two hex digits.
pub(crate) fn escape(text: &str) -> String {
    let plain = |i: usize, b: u8| b.is_ascii_alphanumeric() || b"-_".contains(&b) || (b == b'.' && i > 0);
    let part = |(i, b): (usize, u8)| if plain(i, b) { char::from(b).to_string() } else { format!("={b:02x}") };
    text.bytes().enumerate().map(part).collect()
}

/// Reverses [`escape`]. Returns `None` for malformed input.
pub(crate) fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('=');
    let mut out = parts.next()?.as_bytes().to_vec();
    for part in parts {
        out.push(u8::from_str_radix(part.get(..2)?, 16).ok()?);
        out.extend_from_slice(&part.as_bytes()[2..]);
    }
    String::from_utf8(out).ok()
}
