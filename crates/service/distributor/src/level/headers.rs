//! Formats whose header has the level in a form of their own. It comes before any word of the message.

use super::normalise;

pub(super) fn find(line: &[u8]) -> Option<&'static str> {
    let line = unwrapped(line);
    match line.first()? {
        b'I' | b'W' | b'E' | b'F' => klog(line),
        b'{' => mongodb(line),
        b'[' => celery(line),
        _ => None,
    }
}

/// Skips the start of Docker's and CRI's wrappers.
fn unwrapped(line: &[u8]) -> &[u8] {
    let of_cri = || {
        (line.get("2026-01-31".len()) == Some(&b'T')).then_some(())?;
        let rest = &line[memchr::memchr(b' ', line)?..];
        rest.strip_prefix(b" stderr F ").or_else(|| rest.strip_prefix(b" stdout F "))
    };
    line.strip_prefix(br#"{"log":""#).or_else(of_cri).unwrap_or(line)
}

/// `E0301 12:00:00.123456       1 file.go:7] text`
fn klog(line: &[u8]) -> Option<&'static str> {
    let (letter, rest) = line.split_first()?;
    after_shape(rest, b"#### ##:##:##.###").or_else(|| after_shape(rest, b"######## ##:##:##.###"))?;
    of_letter(*letter)
}

/// `{"t":{"$date":"…"},"s":"E",…`
fn mongodb(line: &[u8]) -> Option<&'static str> {
    let rest = line.strip_prefix(br#"{"t":{"$date":"#)?;
    let rest = rest[memchr::memchr(b'}', rest)?..].strip_prefix(br#"},"s":""#)?;
    of_letter(*rest.first()?)
}

/// `[2026-03-01 12:00:00,123: ERROR/MainProcess] text`
fn celery(line: &[u8]) -> Option<&'static str> {
    let rest = after_shape(line, b"[####-##-## ##:##:##,###: ")?;
    normalise(&rest[..memchr::memchr(b'/', rest)?])
}

fn of_letter(letter: u8) -> Option<&'static str> {
    match letter {
        b'D' => Some("debug"),
        b'I' => Some("info"),
        b'W' => Some("warn"),
        b'E' => Some("error"),
        b'F' => Some("fatal"),
        _ => None,
    }
}

/// Returns the text after `shape`, in which `#` stands for a digit.
fn after_shape<'a>(text: &'a [u8], shape: &[u8]) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(shape.len())?;
    let fits = |(byte, wanted): (&u8, &u8)| if *wanted == b'#' { byte.is_ascii_digit() } else { byte == wanted };
    start.iter().zip(shape).all(fits).then_some(rest)
}
