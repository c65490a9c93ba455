//! Stack traces of Java, Python and Go.
//!
//! Agents begin an entry at the first line of a trace, so the logger's own line, which has the level, is often another entry.

use memchr::memchr_iter;

/// Returns true if `entry` begins with a trace.
pub(super) fn begins(entry: &[u8]) -> bool {
    entry.starts_with(b"panic: ")
        || entry.starts_with(b"Exception in thread ")
        || begins_frames(entry)
        || begins_with_exception(entry)
}

/// Returns true if a line after the first belongs to a trace.
pub(super) fn follows(entry: &[u8]) -> bool {
    memchr_iter(b'\n', entry).any(|end| begins_frames(&entry[end + 1..]) || begins_with_frame(&entry[end + 1..]))
}

/// The line before the frames of Python or Go.
fn begins_frames(text: &[u8]) -> bool {
    if let Some(number) = text.strip_prefix(b"goroutine ") {
        let digits = number.iter().take_while(|byte| byte.is_ascii_digit()).count();
        return digits > 0 && number[digits..].starts_with(b" [");
    }
    let text = text.strip_prefix(b"  + Exception Group ").unwrap_or(text);
    text.starts_with(b"Traceback (most recent call last):")
}

/// `java.io.IOException: text`. Without a package, such a name may be a key, as in `LastError: none`.
fn begins_with_exception(text: &[u8]) -> bool {
    if !text.first().is_some_and(u8::is_ascii_alphabetic) {
        return false;
    }
    let in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'$');
    let (name, after) = text.split_at(text.iter().take_while(in_name).count());
    let is_class = |dot: usize| name.get(dot + 1).is_some_and(u8::is_ascii_uppercase);
    matches!(after, [] | [b':' | b'\r' | b'\n', ..])
        && [&b"Exception"[..], b"Error", b"Throwable"].iter().any(|suffix| name.ends_with(suffix))
        && name.iter().rposition(|byte| *byte == b'.').is_some_and(is_class)
}

/// `at a.B.c(B.java:7)`, indented.
fn begins_with_frame(text: &[u8]) -> bool {
    let indent = text.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    let Some(frame) = text[indent..].strip_prefix(b"at ") else { return false };
    let method = frame.split(|byte| *byte <= b' ').next().unwrap_or_default();
    indent > 0 && method.contains(&b'.') && method.contains(&b'(')
}
