//! Level words that a header joins to its other fields with punctuation.
//!
//! The same punctuation occurs in paths, names and markup, so both sides of the word must fit a known form.

use super::{HEADER_BYTES_MAX, SPELLING_BYTES_MAX, named};

/// The facilities that BusyBox, OpenWrt and the BSDs write before a severity, without the digit of `local0`.
const FACILITIES: [&[u8]; 9] =
    [b"kern", b"user", b"mail", b"daemon", b"auth", b"authpriv", b"syslog", b"cron", b"local"];

/// Spellings of levels that, between punctuation, are more often the name or the value of another column.
const OTHER_WORDS: [&str; 2] = ["note", "fail"];

/// Returns the level of the word that starts at `at`, if it is a field of a header.
#[inline]
pub(super) fn level_at(line: &[u8], at: usize) -> Option<&'static str> {
    let (before, rest) = line.split_at(at);
    // This rules out the words of most paths and names without reading them.
    let may_fit =
        matches!((before, rest), ([.., b'.' | b':' | b'<'] | [.., b']', b' '], _) | (_, [_, b'A'..=b'Z', ..]));
    (at < HEADER_BYTES_MAX && may_fit).then(|| of_field(before, rest))?
}

fn of_field(before: &[u8], rest: &[u8]) -> Option<&'static str> {
    let (word, after) = split_word(rest);
    // In `[api:alert] INFO`, the first word is the name of a logger.
    let is_field = (fits_any_case(before, after) && !starts_with_level(after))
        || (fits_capitals(before, after) && word.iter().all(u8::is_ascii_uppercase));
    (is_field && may_be_header(before)).then(|| of_word(word))?
}

/// Returns true if a word stands between fields, such as a time and a thread, rather than in a sentence.
pub(super) fn is_between_fields(before: &[u8], after: &[u8]) -> bool {
    matches!(before.trim_ascii_end(), [.., b'0'..=b'9' | b']' | b'|' | b'-'] | [.., b'0'..=b'9', b'Z'])
        || matches!(after.trim_ascii_start(), [b':' | b'[' | b']', ..])
}

fn split_word(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(text.iter().take(SPELLING_BYTES_MAX + 1).take_while(|byte| byte.is_ascii_alphabetic()).count())
}

fn of_word(word: &[u8]) -> Option<&'static str> {
    let level = named(word)?;
    if OTHER_WORDS.iter().any(|other| word.eq_ignore_ascii_case(other.as_bytes())) { None } else { Some(level) }
}

/// Rules out source code and prose, such as `case Level.ERROR:`, which have several words and no time.
fn may_be_header(before: &[u8]) -> bool {
    before.starts_with(b"[") || before.iter().any(u8::is_ascii_digit) || !before.contains(&b' ')
}

/// Returns true if the first word of `text` is a level in capitals.
fn starts_with_level(text: &[u8]) -> bool {
    let start = text.iter().take("] - [E".len()).position(u8::is_ascii_alphabetic);
    let (word, _) = split_word(&text[start.unwrap_or(0)..]);
    word.iter().all(u8::is_ascii_uppercase) && of_word(word).is_some()
}

/// Returns true if `text` starts with syslog's `program:`, perhaps behind a host.
fn starts_with_tag(text: &[u8]) -> bool {
    text[..text.len().min(HEADER_BYTES_MAX)].split(|byte| *byte == b' ').take(2).any(|word| word.ends_with(b":"))
}

fn fits_any_case(before: &[u8], after: &[u8]) -> bool {
    match (before, after) {
        ([name @ .., b'.'], [b'>', ..]) => ends_with_facility(name),
        ([name @ .., b'.'], [b' ', tag @ ..]) => ends_with_facility(name) && starts_with_tag(tag),
        // Apache: `[proxy:error]`, `[ssl:trace3]`.
        ([module @ .., b':'], [b']', ..] | [b'1'..=b'8', b']', ..]) => {
            module.iter().rfind(|byte| !byte.is_ascii_alphanumeric() && **byte != b'_') == Some(&b'[')
        }
        // NetworkManager, WebLogic, macOS: `<Error>`. Icinga: `[time] critical/Checker:`.
        ([b'<'] | [.., b' ', b'<'], [b'>', b' ' | b':', ..]) | ([.., b']', b' '], [b'/', b'A'..=b'Z', ..]) => true,
        _ => false,
    }
}

fn fits_capitals(before: &[u8], after: &[u8]) -> bool {
    match (before, after) {
        // `*ERROR*`, and the columns of a table.
        ([.., left @ (b'*' | b',' | b';')], [right, ..]) => left == right,
        // Monolog: `production.ERROR:`. Jetty: `12:00:00.123:WARN:`. log4j: `[main/ERROR]`. Logback: `|-ERROR in`.
        ([.., b'.' | b':' | b']'], [b':', ..])
        | ([.., b'/'], [b']', ..])
        | ([.., b'0'..=b'9', b':'] | [.., b']'] | [.., b'|', b'-'], [b' ', ..]) => true,
        _ => false,
    }
}

fn ends_with_facility(text: &[u8]) -> bool {
    match text.rsplit(|byte| matches!(byte, b' ' | b'<')).next() {
        Some([name @ .., b'0'..=b'7'] | name) => FACILITIES.contains(&name),
        None => false,
    }
}
