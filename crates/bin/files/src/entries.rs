//! Turns raw lines into entries: decodes them, joins stack traces and bodies, and gives each entry a timestamp of its own.

use std::collections::BTreeMap;

use anyhow::ensure;
use regex::Regex;
use skald_model::{Labels, level};

use crate::{
    assumption::Assumption,
    bodies,
    charset::Charset,
    events::LogFile,
    lines::without_ending,
    options::EntryOptions,
    records::Format,
    times::{Times, has_any_time},
    traces::{JOINED_BYTES_MAX, continues_trace, ends_traceback, is_trace_line, of_one_container, without_container},
    unreadable::{self, Unreadable},
};

/// Entries before the first time, such as a header, wait for it up to this number.
const UNDATED_MAX: usize = 100;
/// The same where the sample has shown that times will follow.
const HEADER_ENTRIES_MAX: usize = 1000;

/// Number of stated times whose repeats are counted. Lines are rarely further out of order.
const REPEATS_MAX: usize = 100_000;

/// A time this close to the present is as good as the present.
const RECENT_NS: u64 = 60_000_000_000;

/// A message may list a few times. An entry with this many joined lines that have one has probably swallowed records.
const JOINED_TIMES_MAX: u64 = 20;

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

/// The lines that are joined to the line before them.
enum Joining {
    Nothing,
    /// Stack traces, and lines without a time.
    Traces,
    /// Stack traces, and lines without a time if the sample shows that records begin with one. Otherwise, as in a pipe,
    /// those are joined as long as most lines have a time.
    Likely,
    AllBut(Regex),
}

/// A line of JSON that the record before it quotes.
struct Body {
    /// True if the body names a level, or has a later time than its record, although a body is written first.
    may_be_record: bool,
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
    /// Where times are not read, this looks for them in the first lines, so that the user can be told.
    probe: Option<Times>,
    probed_lines: usize,
    has_unused_times: bool,
    /// See [`Assumption::JoinedLine`].
    first_joined: Option<u64>,
    /// The number of lines with a time that were joined to the last entry.
    joined_times: u64,
    /// True if the last entry has a body.
    has_body: bool,
    /// See [`Assumption::IgnoredTime`].
    first_ignored: Option<String>,
    fallback: Fallback,
    joining: Joining,
    format: Format,
    charset: Charset,
    has_assumed_origin: bool,
    /// The entries that are not handed out yet, with the times of their first lines.
    held: Vec<Entry>,
    /// The latest stated time.
    stated: Option<i64>,
    /// The number of entries with each recent stated time.
    repeats: BTreeMap<i64, i64>,
    last_timestamp: i64,
    lines: u64,
    /// The lines of the verbatim files before the current one.
    earlier_lines: u64,
    /// The number of entries that state a time.
    dated: u64,
    /// The lines with a time, less those without one. Stack traces do not count.
    dated_lead: i64,
    /// The characters of the current file that could not be read.
    pub unreadable: Option<Unreadable>,
    /// The number of entries that state no time.
    pub undated: u64,
}

impl Entries {
    /// Prepares for the records of `file`. `now` is used only for pipes and verbatim text.
    pub fn of_file(file: &LogFile, options: &EntryOptions, now: i64) -> Self {
        let modified = if file.is_verbatim { None } else { file.modified };
        let has_times = !file.is_verbatim || options.asks_for_times();
        let times = file.times.as_deref().cloned().unwrap_or_else(|| Times::new(options, now));
        let (times, probe) = if has_times { (Some(times), None) } else { (None, Some(times)) };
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
        let LogFile { format, has_assumed_origin, .. } = *file;
        Self { fallback, probe, format, has_assumed_origin, ..Self::new(times, joining) }
    }

    /// Goes on with another verbatim file, whose entries must stay distinct from those so far.
    pub fn continue_with(&mut self, file: &LogFile, options: &EntryOptions, now: i64) {
        Self {
            times: self.times,
            probe: self.probe,
            has_unused_times: self.has_unused_times,
            format: self.format,
            charset: self.charset,
            unreadable: self.unreadable,
            ..
        } = Self::of_file(file, options, now);
        self.earlier_lines = self.lines;
    }

    /// Notes the encoding from which the following lines were converted.
    pub fn set_charset(&mut self, charset: Charset) {
        self.charset = charset;
    }

    /// Returns the name of the encoding.
    pub fn encoding(&self) -> &'static str {
        self.charset.encoding().name()
    }

    /// Describes the format of the timestamps, if there are any.
    pub fn time_format(&self) -> Option<String> {
        let times = self.times.as_ref()?;
        if self.is_dated() { times.format() } else { None }
    }

    /// Returns what was assumed for the lines so far.
    pub fn assumptions(&self) -> Vec<Assumption> {
        let mut all = self.times.as_ref().map_or_else(Vec::new, |times| times.assumptions().to_vec());
        if let Charset::Detected(encoding) = self.charset {
            all.push(Assumption::Encoding(encoding.name()));
        }
        if matches!(self.fallback, Fallback::Modified(_)) && self.undated > self.dated {
            all.push(if self.is_dated() { Assumption::FewTimes } else { Assumption::NoTimes });
        } else {
            all.extend(self.first_ignored.clone().map(Assumption::IgnoredTime));
            all.extend(self.first_joined.map(Assumption::JoinedLine));
        }
        all.extend(self.has_unused_times.then_some(Assumption::UnusedTimes));
        all.extend(self.has_assumed_origin.then_some(Assumption::Rotation));
        all
    }

    /// Drops the last entry if the line that begins with `start`, and is still being written, may belong to it.
    pub fn drop_unfinished(&mut self, start: &[u8]) {
        const COMPARED_CHARACTERS: usize = 4;
        let start = String::from_utf8_lossy(start);
        // Half a timestamp cannot be parsed, but it begins as the one before.
        let begins_alike = self.held.last().is_some_and(|open| {
            let mut pairs = open.text.chars().zip(start.chars()).take(COMPARED_CHARACTERS);
            !open.text.starts_with('#') && pairs.all(|(a, b)| a == b || a.is_ascii_digit() && b.is_ascii_digit())
        });
        let is_dated = begins_alike || self.times.as_mut().is_some_and(|times| times.find(&start).is_some());
        if self.body(&start).is_some() || self.continues(&start, is_dated) {
            self.held.pop();
        }
    }

    fn new(times: Option<Times>, joining: Joining) -> Self {
        Self {
            times,
            probe: None,
            probed_lines: 0,
            has_unused_times: false,
            first_joined: None,
            joined_times: 0,
            has_body: false,
            first_ignored: None,
            fallback: Fallback::Error,
            joining,
            format: Format::Lines,
            charset: Charset::Known(encoding_rs::UTF_8),
            has_assumed_origin: false,
            dated: 0,
            held: Vec::new(),
            stated: None,
            repeats: BTreeMap::new(),
            last_timestamp: i64::MIN,
            lines: 0,
            earlier_lines: 0,
            dated_lead: 0,
            unreadable: None,
            undated: 0,
        }
    }

    /// Adds a line, including its line ending.
    ///
    /// # Errors
    /// If times are wanted in verbatim text, and the first lines have none.
    pub fn add(&mut self, line: &[u8], now: i64) -> anyhow::Result<()> {
        self.lines += 1;
        let (text, characters) = unreadable::text_of(without_ending(line), self.charset.encoding());
        if characters > 0 {
            let first = || Unreadable { first: self.place(), encoding: self.encoding(), characters: 0 };
            let so_far = self.unreadable.clone().unwrap_or_else(first);
            self.unreadable = Some(Unreadable { characters: so_far.characters + characters as u64, ..so_far });
        }
        self.look_for_unused_time(&text, now);
        let body = self.body(&text);
        let found = if body.is_some() { None } else { self.times.as_mut().and_then(|times| times.find(&text)) };
        let continues = body.is_some() || self.continues(&text, found.is_some());
        let fits = self.held.last().is_some_and(|open| open.text.len() + text.len() < JOINED_BYTES_MAX);
        if continues && fits {
            self.has_body |= body.is_some();
            if body.is_some_and(|body| body.may_be_record) {
                self.first_joined.get_or_insert(self.lines);
            }
            self.join(&text, found.is_some(), line.len());
            return Ok(());
        }
        (self.joined_times, self.has_body) = (0, false);
        if let Some((times, found)) = self.times.as_mut().zip(found) {
            times.accept(found);
        } else if self.first_ignored.is_none() && !self.is_verbatim() && self.may_have_time(&text) {
            self.first_ignored = Some(self.place());
        }
        let stated = found.map(|found| found.nanos).filter(|time| self.is_verbatim() || *time >= STATED_MIN);
        if let Some(first) = stated
            && self.awaits_time()
        {
            self.held.iter_mut().for_each(|entry| entry.timestamp = first);
        }
        let is_kept = self.is_verbatim() || !text.trim().is_empty();
        if self.times.is_some() && stated.is_none() && is_kept {
            self.undated += 1;
        }
        self.dated += u64::from(stated.is_some());
        self.stated = stated.or(self.stated);
        let timestamp = self.stated.unwrap_or(if let Fallback::Modified(time) = self.fallback { time } else { now });
        self.held.push(Entry { timestamp, text: text.into_owned(), read_bytes: line.len() as u64 });
        if self.held.len() > UNDATED_MAX { self.check_times() } else { Ok(()) }
    }

    /// Adds `line` to the last entry.
    fn join(&mut self, line: &str, has_time: bool, read_bytes: usize) {
        if self.first_joined.is_none() && matches!(self.joining, Joining::Likely) && self.is_dated() {
            let has_next_time = || self.times.as_ref().is_some_and(|times| times.has_next_time(line));
            self.joined_times += u64::from(has_time || !is_trace_line(line) && has_next_time());
            let has_own_level = self.held.last().is_some_and(|open| has_own_level(&open.text, line));
            let looks_like_record = has_own_level || self.may_have_time(line) || self.joined_times >= JOINED_TIMES_MAX;
            self.first_joined = looks_like_record.then_some(self.lines);
        }
        if let Some(open) = self.held.last_mut() {
            open.text.push('\n');
            open.text.push_str(line);
            open.read_bytes += read_bytes as u64;
        }
    }

    fn may_have_time(&self, line: &str) -> bool {
        self.is_dated() && !is_trace_line(line) && self.times.as_ref().is_some_and(|times| times.may_have_time(line))
    }

    /// Names the current line for the user.
    fn place(&self) -> String {
        let unit = if self.format == Format::Lines { "line" } else { "record" };
        format!("{unit} {}", self.lines - self.earlier_lines)
    }

    fn look_for_unused_time(&mut self, line: &str, now: i64) {
        let Some(probe) = &mut self.probe else { return };
        let found = probe.find(line).inspect(|found| probe.accept(*found));
        // A program that is piped in as it runs loses nothing.
        self.has_unused_times =
            probe.ambiguous.is_some() || found.is_some_and(|found| found.nanos.abs_diff(now) > RECENT_NS);
        self.probed_lines += 1;
        if self.has_unused_times || self.probed_lines >= UNDATED_MAX {
            (self.probe, self.probed_lines) = (None, 0);
        }
    }

    /// Returns `None` unless `line` is a body. In a log of text, JSON is a record if it has a level, and a time or a message.
    /// After a first body, a level or a time is enough, so that a program that goes on in JSON keeps its records.
    fn body(&mut self, line: &str) -> Option<Body> {
        let may_join = matches!(self.joining, Joining::Likely | Joining::Traces) && self.is_dated();
        let times = self.times.as_mut().filter(|times| may_join && times.is_mostly_text)?;
        // The search for a brace spares most lines the pattern of containers.
        if !line.contains('{') || !bodies::is_object(without_container(line)) {
            return None;
        }
        let (start, object) = of_one_container(&self.held.last()?.text, line)?;
        if bodies::is_object(start) {
            return None;
        }
        let time = times.find(object);
        let signs = bodies::Signs::of(object);
        let has_time = || time.is_some() || has_any_time(object);
        let is_record = if self.has_body {
            signs.has_level || has_time()
        } else {
            signs.has_level && (signs.has_message || has_time())
        };
        let may_be_record = signs.has_level
            || signs.names_level && signs.has_message
            || time.is_some_and(|time| times.follows_soon(time));
        (!is_record).then_some(Body { may_be_record })
    }

    fn continues(&mut self, line: &str, is_dated: bool) -> bool {
        match &self.joining {
            Joining::Nothing => false,
            Joining::Traces => {
                let ends_trace = || self.held.last().is_some_and(|open| ends_traceback(&open.text, line));
                is_trace_line(line) || !is_dated && (self.stated.is_some() || ends_trace())
            }
            Joining::AllBut(regex) => !regex.is_match(line),
            Joining::Likely => {
                let start = self.held.last().map_or("", |open| &open.text);
                let Some((start, line)) = of_one_container(start, line) else { return false };
                // Text after a line of JSON would keep parsers from reading it.
                if start.starts_with("{\"") && start.trim_end().ends_with('}') {
                    return false;
                }
                if !is_dated && ends_traceback(start, line) {
                    return true;
                }
                // Where records begin with a level, some may have no time. An exception may quote another program's level.
                if !is_dated && begins_with_level(line) && begins_with_level(start) && !start.contains("\nTraceback (")
                {
                    self.dated_lead -= 1;
                    return false;
                }
                // Some loggers pad the level before the time.
                let first_word = line.trim_start_matches(' ').split(' ').next().unwrap_or_default();
                let is_padded = line.starts_with(' ')
                    && (is_dated && (!line.starts_with("  ") || level::named(first_word.as_bytes()).is_some())
                        || begins_with_level(line));
                if !is_padded && continues_trace(start, line) {
                    return true;
                }
                self.dated_lead += if is_dated { 1 } else { -1 };
                let is_within_record = match self.times.as_ref().is_some_and(|times| times.starts_records) {
                    true => self.is_dated() && !begins_next_header(start, line),
                    false => self.dated_lead >= 0,
                };
                !is_dated && is_within_record && !line.starts_with("{\"")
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
        if let Some(first) = entries.first()
            && self.repeats.is_empty()
            && !self.is_verbatim()
        {
            self.repeats.insert(first.timestamp, first_shift(first));
        }
        entries.iter_mut().for_each(|entry| entry.timestamp = self.distinct(entry.timestamp));
        entries
    }

    fn is_verbatim(&self) -> bool {
        self.fallback == Fallback::Error
    }

    fn awaits_time(&self) -> bool {
        let Some(times) = self.times.as_ref() else { return false };
        if self.stated.is_some() {
            return false;
        }
        let undated_max = if times.starts_records { HEADER_ENTRIES_MAX } else { UNDATED_MAX };
        self.is_verbatim() || self.undated.max(self.held.len() as u64) <= undated_max as u64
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

/// Returns whether `text` begins as `[error] `, ` WARN ` or `WARNING:` do.
fn begins_with_level(text: &str) -> bool {
    let text = text.strip_prefix(' ').unwrap_or(text);
    let word = match text.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map(|(word, _)| word.trim_end()),
        None => text.split([' ', ':']).next().filter(|word| word.bytes().all(|byte| byte.is_ascii_uppercase())),
    };
    word.is_some_and(|word| level::named(word.as_bytes()).is_some())
}

/// Returns whether `line` begins with a level that is not the level of `record`.
fn has_own_level(record: &str, line: &str) -> bool {
    let is_level = |word: &str| level::named(word.as_bytes()).is_some();
    // Java's `logging` puts the level into the second line.
    let awaits_level = || !record.contains('\n') && !record.split(|c: char| !c.is_alphabetic()).any(is_level);
    !line.starts_with(' ') && begins_with_level(line) && !awaits_level() && !record.contains("\nTraceback (")
}

/// Where records begin with a header of comments, the next header begins a record even if it leaves out the time.
fn begins_next_header(record: &str, line: &str) -> bool {
    record.starts_with("# ")
        && line.starts_with("# ")
        && record.rsplit('\n').next().is_some_and(|last| !last.starts_with('#'))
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
        let options = EntryOptions { time_format: Some("@%s".to_owned()), ..EntryOptions::default() };
        let times = has_times.then(|| Times::new(&options, 0));
        let mut entries = Entries::new(times, joining);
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
    fn lines_are_joined_within_their_container_and_their_traceback() {
        for (has_times, input, expect) in [
            (false, "web  | warn: A\nweb  |    b\ndb   |    c", "5 web  | warn: A\nweb  |    b|6 db   |    c"),
            (true, "web | @0 a\nweb | b\ndb  | c", "0 web | @0 a\nweb | b|1 db  | c"),
            (false, "a\n  File \"a.py\"\nKeyboardInterrupt\nDone", "5 a\n  File \"a.py\"\nKeyboardInterrupt|6 Done"),
            (true, "ERROR @0\nTraceback (x):\nERROR: b", "0 ERROR @0\nTraceback (x):\nERROR: b"),
        ] {
            assert_eq!(entries(has_times, Joining::Likely, input), expect);
        }
    }

    #[test]
    fn stack_traces_are_joined() {
        for trace in [
            "failed\njava.io.IOException: no\n\tat a.B.c(B.java:1)\nCaused by: x\n\t... 3 more",
            "failed\nTraceback (most recent call last):\n  File \"a.py\"\nValueError: no",
            "failed\nTraceback (most recent call last):\n  File \"a.py\"\n    f()\nshop.DoesNotExist: no",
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
