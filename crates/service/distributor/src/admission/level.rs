//! Detection of a log line's level, stored as `detected_level`.
//!
//! The sources, in order, are: a label or metadata pair with a level name, OpenTelemetry's severity number, a known header,
//! the start of a stack trace, and the fields (`record`) or the words (`text`) of the line. Fields come from the reader behind
//! `| fields`. This runs for every pushed line, so `keys` first rules out the lines that need no reading. A number in place of
//! a word takes a second look at the record: see `numbered`. The text of a journal entry can overrule its priority: see `journal`.

mod delimited;
mod errors;
mod headers;
mod java;
mod journal;
mod keys;
mod keyword;
mod numbered;
mod record;
#[cfg(test)]
mod tests;
mod text;
mod traces;

use skald_http_formats::push::Origin;
use skald_limits::Limits;
use skald_model::level::{self, SPELLING_BYTES_MAX};

use self::{
    keys::Keys,
    numbered::{Numbered, is_number},
};

/// Level of lines in which none is found.
const UNKNOWN: &str = "unknown";

/// Length of the start of a line in which a header may have its level, also behind the header of syslog.
const HEADER_BYTES_MAX: usize = 128;

/// Detects levels with one tenant's field names.
#[derive(Debug)]
pub(crate) struct LevelDetector<'n> {
    keys: Keys<'n>,
    origin: Origin,
}

/// The value of a level field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stated<'a> {
    Word(&'a str),
    Number,
}

/// A level in the content of a line.
#[derive(Clone, Copy, Debug)]
struct Found {
    level: &'static str,
    /// True for a word as in `cannot load user info`, which any other sign of a level overrules.
    is_in_sentence: bool,
}

impl Found {
    fn stated(level: &'static str) -> Self {
        Self { level, is_in_sentence: false }
    }

    /// The level of a record that shows an error, and may have a `word` for a worse level.
    fn at_least_error(word: Option<Self>) -> Self {
        Self::stated(
            word.map(|word| word.level).filter(|level| ["critical", "fatal"].contains(level)).unwrap_or("error"),
        )
    }
}

impl<'n> LevelDetector<'n> {
    /// Creates a detector. `names` are the label, metadata and field names that may hold the level, in order of
    /// preference.
    pub(crate) fn new(names: &'n [String], origin: Origin) -> Self {
        Self { keys: Keys::new(names), origin }
    }

    /// Creates the detector for a tenant, or returns `None` if level detection is off.
    pub(crate) fn of_tenant(limits: &'n Limits, origin: Origin) -> Option<Self> {
        limits.discover_log_levels.then(|| Self::new(&limits.log_level_fields, origin))
    }

    /// Returns the level from the pair with the most preferred name. An unrecognised value is returned unchanged.
    pub(crate) fn of_pairs<'p>(&self, pairs: impl Iterator<Item = (&'p str, &'p str)>) -> Option<Stated<'p>> {
        let filled = pairs.filter(|(_, value)| !value.is_empty());
        let ranked = filled.filter_map(|(name, value)| Some((self.keys.rank(name)?, value)));
        let (_, value) = ranked.min_by_key(|(rank, _)| *rank)?;
        Some(stated(value.as_bytes()).unwrap_or(Stated::Word(value)))
    }

    /// Returns the level that the labels and metadata of a record show, if one of them is a [`Stated::Number`].
    pub(crate) fn of_numbered_pairs<'p>(
        &self,
        pairs: impl Iterator<Item = (&'p str, &'p str)>,
    ) -> Option<&'static str> {
        let mut record = if self.origin == Origin::Documents { Numbered::of_document() } else { Numbered::default() };
        for (name, value) in pairs {
            record.add(name.as_bytes(), value.as_bytes(), 1, self.keys.rank(name).is_some());
        }
        record.level()
    }

    /// Returns the level in `line`, if the `severity` among its metadata is only a default priority of the journal.
    pub(crate) fn of_journal_text<'p>(
        &self,
        pairs: impl Iterator<Item = (&'p str, &'p str)> + Clone,
        line: &[u8],
    ) -> Option<&'static str> {
        let mut priority = journal::Priority::default();
        pairs.clone().for_each(|(name, value)| priority.add(name.as_bytes(), value.as_bytes()));
        let is_open = priority.is_default() && self.of_pairs(pairs.filter(|(name, _)| *name != "severity")).is_none();
        is_open.then(|| Some(self.of_message(line, 0)?.level))?
    }

    /// Detects the level of an entry whose labels and `metadata` state none. The names are those that were pushed.
    pub(crate) fn of_entry<'p>(
        &self,
        metadata: impl Iterator<Item = (&'p str, &'p str)> + Clone,
        line: &[u8],
    ) -> &'static str {
        match self.origin {
            Origin::Documents => self.of_document(metadata, line).map_or(UNKNOWN, |found| found.level),
            Origin::Lines | Origin::Otlp => self.of_line(line),
        }
    }

    /// Detects the level from the content of a line. Returns `unknown` if there is none.
    pub(crate) fn of_line(&self, line: &[u8]) -> &'static str {
        self.of_message(line, 0).map_or(UNKNOWN, |found| found.level)
    }

    /// Reads a line that lies within `nesting` other lines.
    fn of_message(&self, line: &[u8], nesting: usize) -> Option<Found> {
        let line = without_cri_prefix(line);
        if let Some(level) = headers::find(line) {
            return Some(Found::stated(level));
        }
        let found = match line.trim_ascii_start() {
            json @ [b'{', rest @ ..] if begins_member(rest) => self.of_json(json, nesting),
            _ if traces::begins(line) => Some(Found::stated("error")),
            _ => match self.of_text(line, nesting) {
                word if word.is_none_or(|word| word.is_in_sentence) && traces::follows(line) => {
                    Some(Found::at_least_error(word))
                }
                found => found,
            },
        };
        found.filter(|found| found.level != UNKNOWN)
    }
}

/// Returns true if `text` begins with a quoted key, unless Ruby's `=>` follows that.
fn begins_member(text: &[u8]) -> bool {
    let Some(key) = text.trim_ascii_start().strip_prefix(b"\"") else { return false };
    key.iter().position(|byte| *byte == b'"').is_none_or(|end| !key[end + 1..].trim_ascii_start().starts_with(b"=>"))
}

/// Skips `2026-01-31T12:00:00.1Z stdout F `.
fn without_cri_prefix(line: &[u8]) -> &[u8] {
    let content = || {
        (line.get("2026-01-31".len()) == Some(&b'T')).then_some(())?;
        let rest = &line[memchr::memchr(b' ', line)?..];
        let rest = rest.strip_prefix(b" stderr ").or_else(|| rest.strip_prefix(b" stdout "))?;
        rest.strip_prefix(b"F ").or_else(|| rest.strip_prefix(b"P "))
    };
    content().unwrap_or(line)
}

/// Returns the text after `shape`, in which `#` stands for a digit.
fn after_shape<'a>(text: &'a [u8], shape: &[u8]) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(shape.len())?;
    let fits = |(byte, wanted): (&u8, &u8)| if *wanted == b'#' { byte.is_ascii_digit() } else { byte == wanted };
    start.iter().zip(shape).all(fits).then_some(rest)
}

/// Level of an OpenTelemetry severity number. Each level spans four numbers.
pub(crate) fn of_severity_number(text: &str) -> &'static str {
    match text.parse::<u8>() {
        Ok(1..=4) => "trace",
        Ok(5..=8) => "debug",
        Ok(9..=12) => "info",
        Ok(13..=16) => "warn",
        Ok(17..=20) => "error",
        Ok(21..=24) => "fatal",
        _ => UNKNOWN,
    }
}

/// Reads the value of a level field.
fn stated(value: &[u8]) -> Option<Stated<'static>> {
    if is_number(value) { Some(Stated::Number) } else { of_word(value).map(Stated::Word) }
}

/// Level of a word, which may have colour codes.
fn of_word(text: &[u8]) -> Option<&'static str> {
    normalise(text).or_else(|| keyword::find(text))
}

/// The canonical name of a level in any spelling and case.
fn normalise(text: &[u8]) -> Option<&'static str> {
    level::named(text).or_else(|| text.eq_ignore_ascii_case(UNKNOWN.as_bytes()).then_some(UNKNOWN))
}
