//! Detection of a log line's level, stored as `detected_level`.
//!
//! `ranking` has the order of the sources. The other modules find candidates: in labels and metadata (`pairs`), in known
//! headers (`headers`), in the fields of a record (`record`), and in the words of a text (`text`). Fields come from the reader
//! behind `| fields`. This runs for every pushed line, so `keys` first rules out the lines that need no reading.

mod delimited;
mod errors;
mod headers;
mod java;
mod journal;
mod keys;
mod keyword;
mod numbered;
mod pairs;
mod position;
#[cfg(test)]
mod property_tests;
mod ranking;
mod record;
#[cfg(test)]
mod tests;
mod text;
mod traces;

use skald_http_formats::push::Origin;
use skald_limits::Limits;
use skald_model::level::{SPELLING_BYTES_MAX, named};

pub(crate) use self::pairs::StreamLevel;
use self::{
    keys::Keys,
    ranking::{Found, Source, best_of},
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

/// Names and values, which can be read several times.
pub(crate) trait Pairs<'k, 'p>: Iterator<Item = (&'k str, &'p str)> + Clone {}

impl<'k, 'p, I: Iterator<Item = (&'k str, &'p str)> + Clone> Pairs<'k, 'p> for I {}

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

    /// Returns the level of an entry, or `unknown`. `metadata` has the names that are stored, and `pushed` those in the push.
    #[inline]
    pub(crate) fn of_entry<'k, 'p>(
        &self,
        stream: StreamLevel<'p>,
        metadata: impl Pairs<'k, 'p>,
        pushed: impl Pairs<'k, 'p>,
        line: &[u8],
    ) -> &'p str {
        let found = best_of(self.of_pairs(stream, metadata, pushed.clone()), Source::Header, || match self.origin {
            Origin::Documents => self.of_document(pushed, line),
            Origin::Lines | Origin::Syslog | Origin::Otlp => self.of_line(line, 0),
        });
        found.map_or(UNKNOWN, |found| found.level)
    }

    /// Reads a line that lies within `nesting` other lines.
    fn of_line(&self, line: &[u8], nesting: usize) -> Option<Found<'static>> {
        let line = without_cri_prefix(line);
        if let Some(level) = headers::find(line) {
            return Some(Source::Header.with(level));
        }
        match line.trim_ascii_start() {
            json @ [b'{', rest @ ..] if begins_member(rest) => self.of_json(json, nesting),
            _ if traces::begins(line) => Some(Source::Header.with("error")),
            _ => {
                let found = self.of_text(line, nesting);
                best_of(found, Source::Error, || traces::follows(line).then(|| Found::of_error(found)))
            }
        }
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

/// Level that the value of a field states. The value may have colour codes.
fn of_value(value: &[u8]) -> Option<&'static str> {
    named(value).or_else(|| keyword::find(value))
}
