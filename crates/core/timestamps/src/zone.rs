//! The time zones of timestamps: offsets, abbreviations and names.

use jiff::tz::Offset;

use crate::scan::{number, optional, word};

/// Abbreviations with one usual meaning, by their minutes ahead of UTC.
const ABBREVIATIONS: [(i32, &[&str]); 30] = [
    (-600, &["HST"]),
    (-540, &["AKST", "HDT"]),
    (-480, &["AKDT", "PST"]),
    (-420, &["MST", "PDT"]),
    (-360, &["MDT"]),
    (-300, &["CDT", "COT", "EST", "PET"]),
    (-240, &["BOT", "CLT", "EDT", "VET"]),
    (-210, &["NST"]),
    (-180, &["ADT", "ART", "BRT", "CLST", "UYT"]),
    (-150, &["NDT"]),
    (-120, &["BRST"]),
    (0, &["GMT", "UTC", "WET"]),
    (60, &["CET", "MET", "MEZ", "WAT", "WEST"]),
    (120, &["CAT", "CEDT", "CEST", "EET", "MEST", "MESZ", "SAST"]),
    (180, &["EAT", "EEDT", "EEST", "IDT", "MSK", "TRT"]),
    (210, &["IRST"]),
    (240, &["AZT", "GST"]),
    (270, &["AFT"]),
    (300, &["PKT", "UZT", "YEKT"]),
    (345, &["NPT"]),
    (390, &["MMT"]),
    (420, &["ICT", "WIB"]),
    (480, &["AWST", "HKT", "MYT", "PHT", "SGT", "WITA"]),
    (540, &["JST", "KST", "WIT"]),
    (570, &["ACST"]),
    (600, &["AEST", "CHST"]),
    (630, &["ACDT"]),
    (660, &["AEDT"]),
    (720, &["FJT", "NZST"]),
    (780, &["NZDT"]),
];

const AMBIGUOUS: [&str; 4] = ["AST", "BST", "CST", "IST"];

/// Abbreviations that are also likely words, or names of hosts.
pub const WORDS: [&str; 10] = ["ADT", "ART", "BOT", "CAT", "COT", "EAT", "ICT", "PET", "VET", "WEST"];

/// The first parts of the names in the time zone database.
const AREAS: [&str; 11] =
    ["Africa", "America", "Asia", "Atlantic", "Australia", "Canada", "Etc", "Europe", "Indian", "Pacific", "US"];

/// The zone that follows a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Zone<'a> {
    /// A fixed offset from UTC.
    Offset(Offset),
    /// A name in the time zone database.
    Named(&'a str),
    /// The word is a zone, but it does not say which.
    Ambiguous,
}

/// Parses `Z`, `+1`, `+01`, `+0100` or `+01:00`.
pub fn offset(input: &[u8]) -> Option<(Offset, &[u8])> {
    let (sign, rest) = match input {
        [b'Z' | b'z', rest @ ..] => return Some((Offset::UTC, rest)),
        [b'+', rest @ ..] => (1, rest),
        [b'-', rest @ ..] => (-1, rest),
        _ => return None,
    };
    let (hours, rest) = number::<i32>(rest, 1..=2)?;
    let (minutes, rest) = optional(rest, |rest| number::<i32>(rest.strip_prefix(b":").unwrap_or(rest), 2..=2));
    Some((Offset::from_seconds(sign * (hours * 3600 + minutes.unwrap_or(0) * 60)).ok()?, rest))
}

/// Parses a name such as `Europe/Berlin`.
pub fn named(input: &[u8]) -> Option<(Zone<'_>, &[u8])> {
    let (name, rest) = word(input, |byte| byte.is_ascii_alphanumeric() || b"/_+-".contains(&byte))?;
    AREAS.contains(&name.split_once('/')?.0).then_some((Zone::Named(name), rest))
}

/// Reads the abbreviation `name` in any case. `rest` follows it, and may begin with an offset, as in `GMT+8`.
pub fn abbreviation<'a>(name: &str, rest: &'a [u8]) -> Option<(Zone<'a>, &'a [u8])> {
    let known = ABBREVIATIONS.iter().find(|(_, names)| names.iter().any(|known| known.eq_ignore_ascii_case(name)));
    match known {
        Some((0, _)) => {
            let (offset, rest) = optional(rest, offset);
            Some((Zone::Offset(offset.unwrap_or(Offset::UTC)), rest))
        }
        Some((minutes, _)) => Some((Zone::Offset(Offset::from_seconds(minutes * 60).ok()?), rest)),
        None => AMBIGUOUS.contains(&name).then_some((Zone::Ambiguous, rest)),
    }
}

/// Parses a zone in free text, where a number or a word in capitals may also be part of the message.
pub(crate) fn in_text(input: &[u8]) -> Option<(Zone<'_>, &[u8])> {
    let of_capitals = || {
        let (name, rest) = word(input, |byte| byte.is_ascii_uppercase())?;
        let begins_message = WORDS.contains(&name) && matches!(rest, [b' ', next, ..] if next.is_ascii_alphabetic());
        if begins_message { None } else { abbreviation(name, rest) }
    };
    // Two digits tell an offset from `-1`.
    let of_digits = || match offset(input)? {
        (offset, rest) if input.len() - rest.len() >= "+01".len() => Some((Zone::Offset(offset), rest)),
        _ => None,
    };
    let of_letter = || match input.strip_prefix(b"Z")? {
        // These begin a message: `Z-Wave`, `Z:\logs`, `Z=0.2`.
        [b'-' | b':' | b'.' | b'/' | b'=', next, ..] if !next.is_ascii_whitespace() => None,
        rest => Some((Zone::Offset(Offset::UTC), rest)),
    };
    let found = named(input).or_else(of_capitals).or_else(of_digits).or_else(of_letter);
    found.filter(|(_, rest)| !rest.first().is_some_and(|next| next.is_ascii_alphanumeric() || *next == b'_'))
}
