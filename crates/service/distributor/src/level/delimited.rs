//! Level words that a header joins to its other fields with punctuation.
//!
//! The same punctuation occurs in paths, names and markup, so both sides of the word must fit a known form.

use super::{HEADER_BYTES_MAX, SPELLING_BYTES_MAX, UNKNOWN, normalise};

/// The facilities that BusyBox, OpenWrt and the BSDs write before a severity, without the digit of `local0`.
const FACILITIES: [&[u8]; 9] =
    [b"kern", b"user", b"mail", b"daemon", b"auth", b"authpriv", b"syslog", b"cron", b"local"];

/// Returns the level of the word that starts at `at`, if it is a field of a header.
pub(super) fn level_at(line: &[u8], at: usize) -> Option<&'static str> {
    if at >= HEADER_BYTES_MAX {
        return None;
    }
    let (before, rest) = line.split_at(at);
    let len = rest.iter().take(SPELLING_BYTES_MAX + 1).take_while(|byte| byte.is_ascii_alphabetic()).count();
    let (word, after) = rest.split_at(len);
    let is_field =
        fits_any_case(before, after) || (fits_capitals(before, after) && word.iter().all(u8::is_ascii_uppercase));
    if is_field { normalise(word).filter(|level| *level != UNKNOWN) } else { None }
}

fn fits_any_case(before: &[u8], after: &[u8]) -> bool {
    match (before, after) {
        ([name @ .., b'.'], [b' ' | b'>', ..]) => ends_with_facility(name),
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
