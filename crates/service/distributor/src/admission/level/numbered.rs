//! The level of a record in which a level field holds a number.
//!
//! Programs count in both directions, and a `level` may be that of a battery. So a word for the level comes first, and a
//! number counts only if the other fields show its scale.

use super::{
    journal::Priority,
    ranking::{Found, NAMES_MAX, NUMBER, Source},
};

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

/// Fields of a Windows event, as agents and PowerShell name them, apart from case and `_`.
const WINDOWS_FIELDS: [&str; 8] =
    ["eventid", "channel", "eventrecordid", "providername", "computer", "logname", "recordid", "machinename"];

/// The number of [`WINDOWS_FIELDS`] that show an event. Other programs have a `channel` and an `event_id` too.
const WINDOWS_FIELDS_MIN: u32 = 3;

/// The evidence in the fields of one record.
#[derive(Debug, Default)]
pub(super) struct Numbered {
    /// The first of the outermost numbers, with its depth.
    number: Option<(usize, u8)>,
    /// One bit for each of [`PINO_FIELDS`].
    pino_fields: u8,
    /// Further signs of pino, less any for a format that it seldom writes.
    pino_bonus: i32,
    /// One bit for each of [`WINDOWS_FIELDS`].
    windows_fields: u8,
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
        if holds_level {
            if is_number(value)
                && self.number.is_none_or(|(outermost, _)| depth < outermost)
                && let Some(number) = str::from_utf8(value).ok().and_then(|digits| digits.parse().ok())
            {
                self.number = Some((depth, number));
            }
        } else if let Some(bit) = PINO_FIELDS.iter().position(|name| name.as_bytes() == key) {
            self.pino_fields |= 1 << bit;
        } else if let Some(bit) = WINDOWS_FIELDS.iter().position(|name| spells(key, name)) {
            self.windows_fields |= 1 << bit;
        } else {
            self.has_syslog_field |=
                key == b"MESSAGE" || SYSLOG_FIELDS.iter().any(|name| name.as_bytes().eq_ignore_ascii_case(key));
            self.has_gelf_version |= key == b"version" && value == b"1.1";
            self.has_host |= key == b"host";
        }
    }

    /// Returns the level of the number, if the fields show its scale.
    pub(super) fn found(&self) -> Option<Found<'static>> {
        let (depth, number) = self.number?;
        let source = match depth {
            _ if self.priority.is_default() => Source::JournalDefault,
            1 => Source::Field,
            _ => Source::Nested,
        };
        Some(source.with(self.on_its_scale(number)?).in_order((depth - 1) * NAMES_MAX + NUMBER))
    }

    fn on_its_scale(&self, number: u8) -> Option<&'static str> {
        let is_syslog = self.has_syslog_field || self.has_gelf_version && self.has_host;
        // The levels between the tens are the application's own, and rare.
        let signs_min = if number.is_multiple_of(10) { 2 } else { 3 };
        let is_pino = self.pino_fields.count_ones().cast_signed() + self.pino_bonus >= signs_min;
        let is_windows = self.windows_fields.count_ones() >= WINDOWS_FIELDS_MIN;
        // An agent that sends an event as GELF converts its level.
        if is_syslog && let Some(level) = of_syslog(number) {
            return Some(level);
        }
        if is_windows && let Some(level) = of_windows(number) {
            return Some(level);
        }
        if is_pino { of_pino(number) } else { None }
    }
}

/// Returns true if `key` is `name`, apart from case and `_`.
fn spells(key: &[u8], name: &str) -> bool {
    key.iter().filter(|byte| **byte != b'_').map(u8::to_ascii_lowercase).eq(name.bytes())
}

pub(super) fn is_number(value: &[u8]) -> bool {
    !value.is_empty() && value.iter().all(u8::is_ascii_digit)
}

/// Returns true for a key under which loggers put the word beside a number, such as `levelName` or `level_label`.
pub(super) fn is_name_of_number(key: &[u8]) -> bool {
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

/// Level of an OpenTelemetry severity number. Each level spans four numbers.
pub(super) fn of_otlp(number: &str) -> Option<&'static str> {
    let from_zero = number.parse::<usize>().ok()?.checked_sub(1)?;
    ["trace", "debug", "info", "warn", "error", "fatal"].get(from_zero / 4).copied()
}

/// Event Viewer shows 0, which the security log has, as information.
fn of_windows(level: u8) -> Option<&'static str> {
    ["info", "critical", "error", "warn", "info", "trace"].get(usize::from(level)).copied()
}

fn of_pino(level: u8) -> Option<&'static str> {
    ["trace", "debug", "info", "warn", "error", "fatal"].get(usize::from(level / 10).checked_sub(1)?).copied()
}
