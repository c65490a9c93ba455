//! Tells host names from other words. Each word that is taken for a host becomes a stream.

use std::net::IpAddr;

use super::tokens;
use crate::priority::Severity;

/// Words with which texts often begin, and which nobody gives to a host.
const FIRST_WORDS: [&str; 40] = [
    "accepted",
    "added",
    "an",
    "authentication",
    "cannot",
    "closed",
    "connect",
    "connected",
    "connection",
    "could",
    "delete",
    "disconnected",
    "failed",
    "fatal",
    "finished",
    "from",
    "get",
    "got",
    "interface",
    "invalid",
    "last",
    "listening",
    "message",
    "new",
    "no",
    "post",
    "put",
    "received",
    "request",
    "sending",
    "sent",
    "session",
    "started",
    "starting",
    "stopped",
    "the",
    "this",
    "trace",
    "unable",
    "user",
];

/// Hexadecimal digits from which a word is an identifier. The host name of a container has 12.
const IDENTIFIER_DIGITS_MIN: usize = 16;

/// Returns true if `word` has the form of a host name or an IP address.
pub(super) fn is_name(word: &str) -> bool {
    let is_domain_name = word.starts_with(char::is_alphanumeric)
        && word.contains(char::is_alphabetic)
        && word.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    is_domain_name || word.split_once('%').map_or(word, |(address, _)| address).parse::<IpAddr>().is_ok()
}

/// Returns true for names that are joined by `/` or `@`, as syslog-ng joins those of sources and relays.
pub(super) fn is_compound(word: &str) -> bool {
    word.contains(['/', '@']) && word.split(['/', '@']).all(is_name)
}

/// Returns true if `text` begins with UniFi's device id, such as `0418d6c0ffee,U6-Lite-6.5.28:`.
pub(super) fn has_device_id(text: &[u8]) -> bool {
    let is_mac = |part: &str| part.len() == 12 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    tokens::word(text).is_some_and(|(word, _)| word.contains(',') && word.split(',').any(is_mac))
}

/// Takes the host after a timestamp. Many senders omit it, so the word may also be the first of the text.
pub(super) fn parse(input: &[u8]) -> Option<(&str, &[u8])> {
    if let Some(forwarded) = forwarded(input) {
        return Some(forwarded);
    }
    // A single word is the text. A level follows the timestamp in the lines of many applications.
    let (word, text) =
        tokens::word(input).filter(|(word, text)| !text.is_empty() && Severity::from_name(word).is_none())?;
    let tag = tokens::tag(text.trim_ascii_start()).filter(|(_, rest)| rest.starts_with(b":"));
    let is_host = match tag {
        // Paths and mail addresses begin many texts, so such a name needs a header after it.
        _ if is_compound(word) => tag.is_some() || has_vendor_header(text) || after_severity(text).is_some(),
        Some((tag, _)) if tag.proc_id.is_some() => is_name(word) || word.bytes().all(|byte| byte.is_ascii_digit()),
        Some(_) => is_name(word) && !is_first_word(word),
        None if has_device_id(text) => is_name(word),
        None => {
            is_name(word) && !is_first_word(word) && !is_verb(word) && !is_identifier(word) && !is_client(word, text)
        }
    };
    is_host.then_some((word, text))
}

/// AIX and the BSDs name the origin in words: `Message forwarded from web: `.
fn forwarded(input: &[u8]) -> Option<(&str, &[u8])> {
    let rest = input.strip_prefix(b"Message forwarded from ").or_else(|| input.strip_prefix(b"Forwarded from "))?;
    let (word, text) = tokens::word(rest)?;
    Some((word.strip_suffix(':').filter(|name| is_name(name) || is_compound(name))?, text))
}

/// F5 writes `notice tag[1]:` after the host. Returns the severity, and the text from the tag on.
pub(super) fn after_severity(text: &[u8]) -> Option<(Severity, &[u8])> {
    let (word, rest) = tokens::word(text)?;
    tokens::tag(rest).filter(|(_, rest)| rest.starts_with(b":"))?;
    Some((Severity::from_name(word)?, rest))
}

fn has_vendor_header(text: &[u8]) -> bool {
    let text = text.trim_ascii_start();
    let text = text.strip_prefix(b":").unwrap_or(text).trim_ascii_start();
    ["%", "CEF:", "LEEF:"].iter().any(|start| text.starts_with(start.as_bytes())) || has_device_id(text)
}

fn is_first_word(word: &str) -> bool {
    FIRST_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// `Reloading` or `Removed` at the start of a sentence.
fn is_verb(word: &str) -> bool {
    let Some(rest) = word.strip_prefix(char::is_uppercase) else { return false };
    rest.len() > 4 && rest.chars().all(char::is_lowercase) && (rest.ends_with("ing") || rest.ends_with("ed"))
}

/// The identifier of a request or a trace, with or without a prefix.
fn is_identifier(word: &str) -> bool {
    let tail = word.bytes().rev().take_while(|byte| byte.is_ascii_hexdigit() || *byte == b'-');
    tail.filter(u8::is_ascii_hexdigit).count() >= IDENTIFIER_DIGITS_MIN
}

/// The address at the start of a line of an access log.
fn is_client(word: &str, text: &[u8]) -> bool {
    let is_access_log = text.starts_with(b"- ") || matches!(text, [b'[', _, _, b'/', ..]);
    is_access_log && word.parse::<IpAddr>().is_ok()
}
