//! Turns raw lines into entries: decodes them, joins stack traces, and gives each entry a timestamp of its own.

use std::{borrow::Cow, collections::BTreeMap};

use anyhow::ensure;
use jiff::tz::TimeZone;
use regex::Regex;
use skald_model::{Labels, Timestamp};

use crate::{
    lines::without_ending,
    reader::LogFile,
    records::Format,
    times::Times,
    traces::{JOINED_BYTES_MAX, continues_trace, is_trace_line},
};

/// Entries before the first time, such as a header, wait for it up to this number.
const UNDATED_MAX: usize = 100;

/// Number of stated times whose repeats are counted. Lines are rarely further out of order.
const REPEATS_MAX: usize = 100_000;

const MILLISECOND_NS: i64 = 1_000_000;

/// The year 1971. Earlier times come from clocks that are not set, and servers refuse them.
const STATED_MIN: i64 = 365 * 86_400_000 * MILLISECOND_NS;

/// A line, or several joined ones.
#[derive(Debug, PartialEq, Eq)]
pub struct Entry {
    /// Nanoseconds since the epoch.
    pub timestamp: i64,
    /// The text, without a line ending.
    pub text: String,
    /// Its bytes in the input, including line endings.
    pub read_bytes: u64,
}

/// The user's choices about times and joining.
#[derive(Debug, Default)]
pub struct EntryOptions {
    /// Reads times also in verbatim text.
    pub parse_time: bool,
    /// A strptime format, in place of the usual ones.
    pub time_format: Option<String>,
    /// The field with the time, in place of the usual ones.
    pub time_field: Option<String>,
    /// The zone of times without one, if it is not UTC.
    pub zone: Option<TimeZone>,
    /// Joins stack traces also in verbatim text.
    pub multiline: bool,
    /// Joins the lines that do not match, in place of stack traces.
    pub firstline: Option<Regex>,
    /// True if the input went through a code page, which leaves U+FFFD for invalid bytes.
    pub is_converted: bool,
}

/// The lines that are joined to the line before them.
enum Joining {
    Nothing,
    /// Stack traces, and lines without a time.
    Traces,
    /// Stack traces, and lines without a time as long as most others have one.
    Likely,
    AllBut(Regex),
}

/// The time of the entries before the first stated one, if they can wait no longer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fallback {
    Error,
    Clock,
    Modified(i64),
}

/// The state between the lines of a stream.
pub struct Entries {
    times: Option<Times>,
    fallback: Fallback,
    joining: Joining,
    is_converted: bool,
    /// The entries that are not handed out yet, with the times of their first lines.
    held: Vec<Entry>,
    /// The latest stated time.
    stated: Option<i64>,
    /// The number of entries with each recent stated time.
    repeats: BTreeMap<i64, i64>,
    last_timestamp: i64,
    lines: u64,
    /// The lines with a time, less those without one. Stack traces do not count.
    dated_lead: i64,
    /// The number of the first line with bytes that could not be decoded.
    pub first_garbled: Option<u64>,
    /// The number of entries that state no time.
    pub undated: u64,
}

impl Entries {
    /// Prepares for the records of `file`. `now` is used only for pipes and verbatim text.
    pub fn of_file(file: &LogFile, options: &EntryOptions, now: i64) -> Self {
        let (format, field) = (options.time_format.as_deref(), options.time_field.as_deref());
        let modified = file.modified.filter(|_| !file.is_verbatim);
        let has_times = !file.is_verbatim || options.parse_time || format.is_some() || field.is_some();
        let zone = options.zone.clone().unwrap_or(TimeZone::UTC);
        let times = has_times.then(|| Times::new(format, field, zone, modified.unwrap_or(Timestamp(now))));
        let joining = match (&options.firstline, file.is_verbatim) {
            (_, false) if file.format != Format::Lines => Joining::Nothing,
            (Some(regex), _) => Joining::AllBut(regex.clone()),
            (None, _) if options.multiline => Joining::Traces,
            (None, true) => Joining::Nothing,
            (None, false) => Joining::Likely,
        };
        let fallback = match modified {
            Some(time) => Fallback::Modified(time.as_nanos()),
            None if file.is_verbatim => Fallback::Error,
            None => Fallback::Clock,
        };
        // The cells of a table were decoded when they became JSON.
        let is_converted = options.is_converted || matches!(file.format, Format::Csv { .. } | Format::Extended);
        Self { fallback, ..Self::new(times, joining, is_converted) }
    }

    fn new(times: Option<Times>, joining: Joining, is_converted: bool) -> Self {
        Self {
            times,
            fallback: Fallback::Error,
            joining,
            is_converted,
            held: Vec::new(),
            stated: None,
            repeats: BTreeMap::new(),
            last_timestamp: i64::MIN,
            lines: 0,
            dated_lead: 0,
            first_garbled: None,
            undated: 0,
        }
    }

    /// Adds a line, including its line ending.
    ///
    /// # Errors
    /// If times are wanted in verbatim text, and the first lines have none.
    pub fn add(&mut self, line: &[u8], now: i64) -> anyhow::Result<()> {
        self.lines += 1;
        let text = String::from_utf8_lossy(without_ending(line));
        if matches!(text, Cow::Owned(_)) || (self.is_converted && text.contains(char::REPLACEMENT_CHARACTER)) {
            self.first_garbled.get_or_insert(self.lines);
        }
        let stated = self.times.as_ref().and_then(|times| times.find(&text));
        let stated = stated.filter(|time| self.is_verbatim() || *time >= STATED_MIN);
        let continues = self.continues(&text, stated.is_some());
        if let Some(open) =
            self.held.last_mut().filter(|open| continues && open.text.len() + text.len() < JOINED_BYTES_MAX)
        {
            open.text.push('\n');
            open.text.push_str(&text);
            open.read_bytes += line.len() as u64;
            return Ok(());
        }
        if let Some(first) = stated.filter(|_| self.awaits_time()) {
            self.held.iter_mut().for_each(|entry| entry.timestamp = first);
        }
        self.undated += u64::from(self.times.is_some() && stated.is_none());
        self.stated = stated.or(self.stated);
        let timestamp = self.stated.unwrap_or(if let Fallback::Modified(time) = self.fallback { time } else { now });
        self.held.push(Entry { timestamp, text: text.into_owned(), read_bytes: line.len() as u64 });
        if self.held.len() > UNDATED_MAX { self.check_times() } else { Ok(()) }
    }

    fn continues(&mut self, line: &str, is_dated: bool) -> bool {
        match &self.joining {
            Joining::Nothing => false,
            Joining::Traces => (self.stated.is_some() && !is_dated) || is_trace_line(line),
            Joining::AllBut(regex) => !regex.is_match(line),
            Joining::Likely => {
                let start = self.held.last().map_or("", |open| &open.text);
                // Text after a line of JSON would keep parsers from reading it.
                if start.starts_with("{\"") {
                    return false;
                }
                // Some loggers pad the level before the time.
                let is_padded = is_dated && line.starts_with(' ') && !line.starts_with("  ");
                if !is_padded && continues_trace(start, line) {
                    return true;
                }
                self.dated_lead += if is_dated { 1 } else { -1 };
                !is_dated && self.dated_lead >= 0 && !line.starts_with("{\"")
            }
        }
    }

    /// Returns whether any line has stated a time.
    pub fn is_dated(&self) -> bool {
        self.stated.is_some()
    }

    /// Checks that all entries can have a time.
    ///
    /// # Errors
    /// If times are wanted in verbatim text, and it has none.
    pub fn check_times(&self) -> anyhow::Result<()> {
        ensure!(
            !(self.is_verbatim() && self.awaits_time()) || self.lines == 0,
            "no time found up to line {}; see --time-format and --time-field",
            self.lines
        );
        Ok(())
    }

    /// Takes the entries that no further line can change.
    pub fn take_complete(&mut self) -> Vec<Entry> {
        if self.awaits_time() {
            return Vec::new();
        }
        let open = if matches!(self.joining, Joining::Nothing) { None } else { self.held.pop() };
        let complete = self.take_all();
        self.held.extend(open);
        complete
    }

    /// Takes the entries, unless they can have no time.
    pub fn take_all(&mut self) -> Vec<Entry> {
        if self.is_verbatim() && self.awaits_time() {
            return Vec::new();
        }
        let mut entries = std::mem::take(&mut self.held);
        if !self.is_verbatim() {
            entries.retain(|entry| !entry.text.trim().is_empty());
            entries.iter_mut().for_each(|entry| entry.text.truncate(entry.text.trim_end_matches('\n').len()));
        }
        if let Some(first) = entries.first().filter(|_| self.repeats.is_empty() && !self.is_verbatim()) {
            self.repeats.insert(first.timestamp, first_shift(first));
        }
        entries.iter_mut().for_each(|entry| entry.timestamp = self.distinct(entry.timestamp));
        entries
    }

    fn is_verbatim(&self) -> bool {
        self.fallback == Fallback::Error
    }

    fn awaits_time(&self) -> bool {
        self.times.is_some() && self.stated.is_none() && (self.is_verbatim() || self.undated <= UNDATED_MAX as u64)
    }

    /// Shifts a repeated timestamp by nanoseconds, because equal lines with equal timestamps would be deduplicated.
    fn distinct(&mut self, timestamp: i64) -> i64 {
        if self.times.is_none() {
            self.last_timestamp = timestamp.max(self.last_timestamp.saturating_add(1));
            return self.last_timestamp;
        }
        if self.repeats.len() > REPEATS_MAX {
            // A file may run backwards, or follow a newer one.
            let distance = |(other, _): (&i64, &i64)| other.abs_diff(timestamp);
            match self.repeats.first_key_value().map(distance) > self.repeats.last_key_value().map(distance) {
                true => self.repeats.pop_first(),
                false => self.repeats.pop_last(),
            };
        }
        let count = self.repeats.entry(timestamp).or_default();
        *count += 1;
        timestamp.saturating_add(*count - 1)
    }
}

/// The shift of the first entry of a file. Its predecessor may end with equal lines of the same time, whose shifts begin
/// at 0. Files without times may also have been modified together.
fn first_shift(first: &Entry) -> i64 {
    const RANGE_NS: i64 = MILLISECOND_NS / 4;
    if first.timestamp % MILLISECOND_NS != 0 {
        return 0;
    }
    // This hash is the same in every version.
    let hash = Labels::from_pairs([("line", first.text.as_str())]).hash64();
    RANGE_NS + hash.cast_signed().rem_euclid(RANGE_NS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The entries of `input` as `timestamp text`, joined by `|`. The clock stands at 5.
    fn entries(has_times: bool, joining: Joining, input: &str) -> String {
        let times = has_times.then(|| Times::new(Some("@%s"), None, TimeZone::UTC, Timestamp(0)));
        let mut entries = Entries::new(times, joining, false);
        let mut all = Vec::new();
        for line in input.split_inclusive('\n') {
            entries.add(line.as_bytes(), 5).unwrap();
            all.extend(entries.take_complete());
        }
        all.extend(entries.take_all());
        assert_eq!(all.iter().map(|entry| entry.read_bytes).sum::<u64>(), input.len() as u64);
        all.iter().map(|entry| format!("{} {}", entry.timestamp, entry.text)).collect::<Vec<_>>().join("|")
    }

    #[test]
    fn entries_have_instants_of_their_own_and_no_endings() {
        assert_eq!(entries(false, Joining::Nothing, "a\nb\r\n\nc\r"), "5 a|6 b|7 |8 c\r");
        assert_eq!(entries(true, Joining::Nothing, "head\n@0\n@1\n@0\nx"), "0 head|1 @0|1000000000 @1|2 @0|3 x");
    }

    #[test]
    fn stack_traces_are_joined() {
        for trace in [
            "failed\njava.io.IOException: no\n\tat a.B.c(B.java:1)\nCaused by: x\n\t... 3 more",
            "failed\nTraceback (most recent call last):\n  File \"a.py\"\nValueError: no",
            "panic: no\n\ngoroutine 1 [running]:\nmain.(*T).f(0x1)\n\t/a.go:1",
            "Error: no\n    at f (a.js:1) {\n  code: 1\n}",
        ] {
            assert_eq!(entries(false, Joining::Traces, &format!("a\n{trace}\nb")), format!("5 a|6 {trace}|7 b"));
        }
        assert_eq!(entries(true, Joining::Traces, "@0 a\nb\n@0 c"), "0 @0 a\nb|1 @0 c");
        assert_eq!(entries(false, Joining::AllBut(Regex::new("^>").unwrap()), "a\n>b\nc\n>d"), "5 a|6 >b\nc|7 >d");
        let long = format!(" {}\n", "x".repeat(JOINED_BYTES_MAX / 3)).repeat(4);
        assert_eq!(entries(false, Joining::Traces, &long).split('|').count(), 2);
    }
}
