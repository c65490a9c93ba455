//! The level of a record in which a level field holds a number.
//!
//! Programs count in both directions, and a `level` may be that of a battery. So a word for the level comes first, and a
//! number counts only if the other fields show its scale.

use super::{UNKNOWN, journal::Priority, of_word};

/// Fields of pino and bunyan. None of them is proof on its own.
const PINO_FIELDS: [&str; 5] = ["msg", "time", "pid", "hostname", "v"];

/// Fields of GELF, syslog and the journal, each of which shows syslog's scale. Agents write them in either case.
const SYSLOG_FIELDS: [&str; 13] = [
    "short_message",
    "full_message",
    "facility",
    "syslog_facility",
    "syslog_identifier",
    "__cursor",
    "__realtime_timestamp",
    "_boot_id",
    "_comm",
    "_hostname",
    "_pid",
    "_systemd_unit",
    "_transport",
];

/// The evidence in the fields of one record.
#[derive(Debug, Default)]
pub(super) struct Numbered {
    /// The first of the outermost numbers, with its depth.
    number: Option<(usize, u8)>,
    /// The same of the words.
    word: Option<(usize, &'static str)>,
    /// One bit for each of [`PINO_FIELDS`].
    pino_fields: u8,
    /// Further signs of pino, less any for a format that it seldom writes.
    pino_bonus: i32,
    has_syslog_field: bool,
    has_gelf_version: bool,
    has_host: bool,
    priority: Priority,
}

impl Numbered {
    /// Begins with a line of JSON. pino writes the level first.
    pub(super) fn of_json(line: &[u8]) -> Self {
        Self { pino_bonus: line.starts_with(br#"{"level":"#).into(), ..Self::default() }
    }

    /// Begins with a line of logfmt, in which nearly every logger writes `time` and `msg`.
    pub(super) fn of_logfmt() -> Self {
        Self { pino_bonus: -1, ..Self::default() }
    }

    /// Begins with a document, whose message and time are no longer among its fields.
    pub(super) fn of_document() -> Self {
        Self { pino_fields: 0b11, ..Self::default() }
    }

    /// Adds a field within `depth` objects. `holds_level` is true for the keys in which levels are looked for.
    pub(super) fn add(&mut self, key: &[u8], value: &[u8], depth: usize, holds_level: bool) {
        self.priority.add(key, value);
        if holds_level && is_number(value) {
            let number = str::from_utf8(value).ok().and_then(|digits| digits.parse().ok());
            keep_outermost(&mut self.number, depth, number);
        } else if holds_level || is_word_key(key) {
            keep_outermost(&mut self.word, depth, of_word(value).filter(|level| *level != UNKNOWN));
        } else if let Some(bit) = PINO_FIELDS.iter().position(|name| name.as_bytes() == key) {
            self.pino_fields |= 1 << bit;
        } else {
            self.has_syslog_field |=
                key == b"MESSAGE" || SYSLOG_FIELDS.iter().any(|name| name.as_bytes().eq_ignore_ascii_case(key));
            self.has_gelf_version |= key == b"version" && value == b"1.1";
            self.has_host |= key == b"host";
        }
    }

    /// Returns the level, if the fields show one.
    pub(super) fn level(&self) -> Option<&'static str> {
        let scaled = self.number.and_then(|(depth, number)| Some((depth, self.on_its_scale(number)?)));
        // A word in a nested object, such as the severity of a database's error, may describe something else.
        [self.word, scaled].into_iter().flatten().min_by_key(|(depth, _)| *depth).map(|(_, level)| level)
    }

    /// Returns true if the level rests on nothing but a default priority of the journal.
    pub(super) fn has_default_priority(&self) -> bool {
        self.word.is_none() && self.priority.is_default()
    }

    fn on_its_scale(&self, number: u8) -> Option<&'static str> {
        let is_syslog = self.has_syslog_field || self.has_gelf_version && self.has_host;
        // The levels between the tens are the application's own, and rare.
        let signs_min = if number.is_multiple_of(10) { 2 } else { 3 };
        let is_pino = self.pino_fields.count_ones().cast_signed() + self.pino_bonus >= signs_min;
        of_syslog(number).filter(|_| is_syslog).or(of_pino(number).filter(|_| is_pino))
    }
}

fn keep_outermost<T>(kept: &mut Option<(usize, T)>, depth: usize, new: Option<T>) {
    if new.is_some() && kept.as_ref().is_none_or(|(outermost, _)| depth < *outermost) {
        *kept = new.map(|new| (depth, new));
    }
}

pub(super) fn is_number(value: &[u8]) -> bool {
    !value.is_empty() && value.iter().all(u8::is_ascii_digit)
}

/// Returns whether `key` is one under which loggers put the word beside a number, such as `levelName` or `level_label`.
fn is_word_key(key: &[u8]) -> bool {
    let after = |prefix: &str| {
        let (start, rest) = key.split_at_checked(prefix.len())?;
        start.eq_ignore_ascii_case(prefix.as_bytes()).then(|| rest.strip_prefix(b"_").unwrap_or(rest))
    };
    let rest = after("level").or_else(|| after("severity"));
    rest.is_some_and(|rest| ["name", "label", "text"].iter().any(|word| rest.eq_ignore_ascii_case(word.as_bytes())))
}

/// Returns the level of a line that begins as pino's do by default, and the text after its number.
pub(super) fn of_pino_start(line: &[u8]) -> Option<(&'static str, &[u8])> {
    let [tens @ b'1'..=b'6', b'0', rest @ ..] = line.strip_prefix(br#"{"level":"#)? else { return None };
    Some((of_pino((tens - b'0') * 10)?, rest.strip_prefix(br#","time":"#)?))
}

pub(super) fn of_syslog(severity: u8) -> Option<&'static str> {
    ["critical", "critical", "critical", "error", "warn", "info", "info", "debug"].get(usize::from(severity)).copied()
}

fn of_pino(level: u8) -> Option<&'static str> {
    ["trace", "debug", "info", "warn", "error", "fatal"].get(usize::from(level / 10).checked_sub(1)?).copied()
}
