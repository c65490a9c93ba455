//! Detection of a log line's level, stored as `detected_level`.
//!
//! The sources, in order, are: a label or metadata pair with a level name, OpenTelemetry's severity number, a known header,
//! a JSON field, a logfmt field, and the first level word in the text. This runs for every pushed line, so the last three scan
//! the line once and stop at the first match. A number in place of a word takes a second look at the record: see `numbered`.
//! The text of a journal entry can overrule its priority: see `journal`.

mod delimited;
mod headers;
mod java;
mod journal;
mod json;
mod keyword;
mod logfmt;
mod numbered;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use skald_http_formats::{journal::MESSAGE, push::Origin};
use skald_limits::Limits;
use skald_model::{
    json::{Dialect, unescape},
    level::{self, SPELLING_BYTES_MAX},
    masks::find_map_byte,
};

use self::numbered::{Field, Numbered, is_number, is_word_key};

/// Level of lines in which none is found.
const UNKNOWN: &str = "unknown";

/// Length of the start of a line in which a header may have its level, also behind the header of syslog.
const HEADER_BYTES_MAX: usize = 128;

/// Built-in level fields of .NET's JSON console and the systemd journal. Unlike the tenant's, they are case-sensitive.
const FIELDS: [&str; 2] = ["LogLevel", "PRIORITY"];

/// Maximum depth of nested JSON objects to search (Loki's `log_level_from_json_max_depth`).
const JSON_DEPTH_MAX: usize = 2;

/// Detects levels with one tenant's field names.
#[derive(Debug)]
pub(crate) struct LevelDetector<'n> {
    names: &'n [String],
    /// Bit `n` is set if some name has `n` bytes (`n` < 64). This alone rules out most keys of a line.
    lengths: u64,
    /// The last byte of each name, in upper and lower case.
    endings: [bool; 256],
    origin: Origin,
    /// Whether the line is the message of another record. This bounds the recursion.
    is_nested: bool,
}

/// The value of a level field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stated<'a> {
    Word(&'a str),
    Number,
}

impl<'n> LevelDetector<'n> {
    /// Creates a detector. `names` are the label, metadata and field names that may hold the level, in order of
    /// preference.
    pub(crate) fn new(names: &'n [String], origin: Origin) -> Self {
        let all = names.iter().map(String::as_str).chain(FIELDS);
        let lengths = all.fold(0, |mask, name| mask | 1u64.checked_shl(name.len() as u32).unwrap_or(0));
        let mut endings = [false; 256];
        for last in names.iter().map(String::as_str).chain(FIELDS).filter_map(|name| name.as_bytes().last()) {
            endings[usize::from(last.to_ascii_lowercase())] = true;
            endings[usize::from(last.to_ascii_uppercase())] = true;
        }
        Self { names, lengths, endings, origin, is_nested: false }
    }

    /// Creates the detector for a tenant, or returns `None` if level detection is off.
    pub(crate) fn of_tenant(limits: &'n Limits, origin: Origin) -> Option<Self> {
        limits.discover_log_levels.then(|| Self::new(&limits.log_level_fields, origin))
    }

    /// Returns the level from the pair with the most preferred name. An unrecognised value is returned unchanged.
    pub(crate) fn of_pairs<'p>(&self, pairs: impl Iterator<Item = (&'p str, &'p str)>) -> Option<Stated<'p>> {
        // A single pass, in which the length of the name rules out most pairs.
        let possible = pairs.filter(|(name, value)| self.has_length(name.len()) && !value.is_empty());
        let rank = |name: &str| self.names.iter().position(|candidate| candidate == name);
        let ranked = possible.filter_map(|(name, value)| Some((rank(name)?, value)));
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
            let holds_level = self.has_length(name.len()) && self.names.iter().any(|candidate| candidate == name);
            record.add(Field { key: name.as_bytes(), value: value.as_bytes(), depth: 1 }, holds_level);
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
        is_open.then(|| self.of_message(line))?
    }

    fn of_message(&self, message: &[u8]) -> Option<&'static str> {
        Some(Self { is_nested: true, ..*self }.of_line(message)).filter(|level| *level != UNKNOWN)
    }

    /// The level in the message of a journal entry in JSON.
    fn of_json_message(&self, line: &[u8]) -> Option<&'static str> {
        let read = |field: Field<'_>| {
            let mut message = Vec::new();
            unescape(field.value, Dialect::STANDARD, &mut message).ok()?;
            self.of_message(&message)
        };
        json::find(line, JSON_DEPTH_MAX, |key| key == MESSAGE.as_bytes(), read)
    }

    /// Detects the level from the content of a line. Returns `unknown` if there is none.
    pub(crate) fn of_line(&self, line: &[u8]) -> &'static str {
        if let Some(level) = headers::find(line) {
            return level;
        }
        let field = match line.iter().find(|b| !b.is_ascii_whitespace()) {
            Some(b'{') => self.of_json(line),
            Some(b'<') => self.of_logfmt(line).or_else(|| of_priority(line)),
            _ => self.of_logfmt(line),
        };
        field.or_else(|| headers::cisco(line)).or_else(|| keyword::find(line)).unwrap_or(UNKNOWN)
    }

    fn of_json(&self, line: &[u8]) -> Option<&'static str> {
        let is_level = |key: &[u8]| self.is_level_name(key);
        // pino's usual lines need no walk.
        if let Some((level, rest)) = numbered::of_pino_start(line)
            && is_level(b"level")
            && !may_have_key(rest, |last| self.may_end_word_key(last), |key| is_level(key) || is_word_key(key))
        {
            return Some(level);
        }
        if !may_have_key(line, |last| self.endings[usize::from(last)], is_level) {
            return compact_serilog(line);
        }
        if let Stated::Word(level) = json::find(line, JSON_DEPTH_MAX, is_level, |field| stated(field.value))? {
            return Some(if level == "info" { headers::cloud_native_pg(line).unwrap_or(level) } else { level });
        }
        let mut record = Numbered::of_json(line);
        json::find(line, JSON_DEPTH_MAX, |_| true, |field| self.note(field, &mut record));
        if record.has_default_priority()
            && !self.is_nested
            && let Some(level) = self.of_json_message(line)
        {
            return Some(level);
        }
        record.level().or_else(|| compact_serilog(line))
    }

    fn of_logfmt(&self, line: &[u8]) -> Option<&'static str> {
        let is_level = |key: &[u8]| self.is_level_name(key);
        if let Stated::Word(level) = logfmt::find(line, &self.endings, is_level, |field| stated(field.value))? {
            return Some(level);
        }
        let mut record = Numbered::of_logfmt();
        logfmt::find(line, &[true; 256], |_| true, |field| self.note(field, &mut record));
        let is_message = |key: &[u8]| key == MESSAGE.as_bytes();
        if record.has_default_priority()
            && !self.is_nested
            && let Some(level) = logfmt::find(line, &[true; 256], is_message, |field| self.of_message(field.value))
        {
            return Some(level);
        }
        // A word before the first pair is the logger's own.
        let first_key_end = memchr::memchr(b'=', line)?;
        let prefix = &line[..memchr::memrchr(b' ', &line[..first_key_end]).unwrap_or(0)];
        record.level().map(|level| keyword::find(prefix).unwrap_or(level))
    }

    /// Adds a field to `record`. Returns `None`, so that a search goes on.
    fn note(&self, field: Field<'_>, record: &mut Numbered) -> Option<()> {
        record.add(field, self.is_level_name(field.key));
        None
    }

    /// Returns false if neither a level name nor a key of [`is_word_key`] ends with `last`.
    fn may_end_word_key(&self, last: u8) -> bool {
        self.endings[usize::from(last)] || matches!(last.to_ascii_lowercase(), b'e' | b'l' | b't')
    }

    /// Returns false if no name has `len` bytes.
    fn has_length(&self, len: usize) -> bool {
        len >= 64 || self.lengths & (1 << len) != 0
    }

    fn is_level_name(&self, key: &[u8]) -> bool {
        self.has_length(key.len())
            && (self.names.iter().any(|name| name.len() == key.len() && name.as_bytes().eq_ignore_ascii_case(key))
                || FIELDS.iter().any(|name| name.as_bytes() == key))
    }
}

/// Returns the text after `shape`, in which `#` stands for a digit.
fn after_shape<'a>(text: &'a [u8], shape: &[u8]) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(shape.len())?;
    let fits = |(byte, wanted): (&u8, &u8)| if *wanted == b'#' { byte.is_ascii_digit() } else { byte == wanted };
    start.iter().zip(shape).all(fits).then_some(rest)
}

/// Returns whether the default settings find a level in `line`.
pub fn has_level(line: &[u8]) -> bool {
    static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| Limits::default().log_level_fields);
    LevelDetector::new(&NAMES, Origin::Lines).of_line(line) != UNKNOWN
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

/// Returns false if no quoted key that `accepts` precedes a colon. This rules out most JSON lines without a level, with no
/// need to walk their structure. `may_end` tests the last byte of a key.
#[inline]
fn may_have_key(line: &[u8], may_end: impl Fn(u8) -> bool, accepts: impl Fn(&[u8]) -> bool) -> bool {
    let accepted_key = |colon: usize| {
        let key = line[..colon].trim_ascii_end().strip_suffix(b"\"")?;
        if !may_end(*key.last()?) {
            return None;
        }
        // The key starts after the previous quote.
        let quote = key.iter().rposition(|&byte| byte == b'"')?;
        accepts(&key[quote + 1..]).then_some(())
    };
    find_map_byte(line, b':', accepted_key).is_some()
}

/// Reads the value of a level field.
fn stated(value: &[u8]) -> Option<Stated<'static>> {
    if is_number(value) { Some(Stated::Number) } else { of_word(value).map(Stated::Word) }
}

/// Level of a word, which may have colour codes.
fn of_word(text: &[u8]) -> Option<&'static str> {
    normalise(text).or_else(|| keyword::find(text))
}

/// Level of a syslog message. It starts with `<N>`, where `N` is eight times the facility plus the severity.
fn of_priority(line: &[u8]) -> Option<&'static str> {
    let number = line.trim_ascii_start().strip_prefix(b"<")?;
    let len = number.iter().take(4).take_while(|byte| byte.is_ascii_digit()).count();
    let priority: u8 = std::str::from_utf8(&number[..len]).ok()?.parse().ok()?;
    (number.get(len) == Some(&b'>') && priority < 192).then(|| numbered::of_syslog(priority % 8))?
}

/// Level of an event in Serilog's compact format, which omits the level `info`.
fn compact_serilog(line: &[u8]) -> Option<&'static str> {
    if !line.starts_with(b"{\"@t\":") {
        return None;
    }
    Some(json::find(line, 0, |key| key == b"@l", |field| of_word(field.value)).unwrap_or("info"))
}

/// The canonical name of a level in any spelling and case.
fn normalise(text: &[u8]) -> Option<&'static str> {
    level::named(text).or_else(|| text.eq_ignore_ascii_case(UNKNOWN.as_bytes()).then_some(UNKNOWN))
}
