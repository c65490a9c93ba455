//! Tells the zone after a timestamp from a host or a tag.

pub(super) use skald_timestamps::zone::Zone;
use skald_timestamps::zone::{self, WORDS};

use super::tokens::{self, take};

/// Parses the word after a timestamp, if it is a zone.
pub(super) fn parse(input: &[u8]) -> Option<(Zone<'_>, &[u8])> {
    zone::named(input)
        .or_else(|| abbreviation(input))
        .or_else(|| zone::offset(input).map(|(offset, rest)| (Zone::Offset(offset), rest)))
}

fn abbreviation(input: &[u8]) -> Option<(Zone<'_>, &[u8])> {
    let (word, rest) = take(input, |byte| byte.is_ascii_alphabetic())?;
    // Cisco prints the name as it was typed. In other formats, a word in lower case is a host or a tag.
    let is_cisco = rest.starts_with(b": %");
    let is_upper_case = word.bytes().all(|byte| byte.is_ascii_uppercase());
    if !is_cisco && (!is_upper_case || WORDS.contains(&word) && precedes_tag(rest)) {
        return None;
    }
    let is_unknown_zone = is_cisco && word.len() <= 5 && word.ends_with('T');
    zone::abbreviation(word, rest).or(is_unknown_zone.then_some((Zone::Ambiguous, rest)))
}

fn precedes_tag(input: &[u8]) -> bool {
    input.strip_prefix(b" ").and_then(tokens::tag).is_some_and(|(_, rest)| rest.starts_with(b":"))
}
