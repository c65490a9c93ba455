//! The position of the timestamp in a line of text, and the choice of one position for a file.

use std::{borrow::Cow, ops::RangeInclusive, sync::LazyLock};

use regex::Regex;
use skald_model::level;
use skald_timestamps::{CERTAIN_FIELDS, FIELDS, word_starts};

use super::{
    fields,
    written::{Form, Written},
};

/// A time that begins later in a line counts only if most lines have one there.
const NEAR_BYTES_MAX: usize = 80;
/// No time is looked for beyond this, except in a field of logfmt.
const FAR_BYTES_MAX: usize = 300;

/// A file's header has at most this many lines.
const HEADER_LINES_MAX: usize = 10;

const LEVELS: [&str; 11] =
    ["trace", "debug", "info", "notice", "warn", "warning", "error", "severe", "critical", "fatal", "panic"];

/// A timestamp within a line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found<'a> {
    pub(super) written: Written<'a>,
    line: &'a str,
    before: &'a str,
    /// The bracket, quote or `=` before it.
    sign: Option<char>,
    /// The number of words before it.
    words: usize,
    /// True if it stands as it would in a message: after a word, in quotes, or far from the start.
    in_message: bool,
}

impl<'a> Found<'a> {
    fn new(line: &'a str, before: &'a str, mut written: Written<'a>) -> Self {
        let sign = before.chars().next_back().filter(|sign| "[('\"=".contains(*sign));
        let words = before.split_whitespace().filter(|word| word.contains(char::is_alphanumeric)).count();
        // Squid and auditd write their Unix times in this way.
        if written.form == Form::Unix
            && written.text.contains('.')
            && (before.is_empty() || before.ends_with("msg=audit("))
        {
            written.is_weak = false;
        }
        written.is_weak |= is_within_name(before);
        Self { written, line, before, sign, words, in_message: before.len() > NEAR_BYTES_MAX || is_message(before) }
    }

    /// A time that a field's name identifies, wherever it stands.
    pub(super) fn named(line: &'a str, mut written: Written<'a>) -> Self {
        written.is_weak = false;
        Self { written, line, before: "", sign: Some('='), words: 1, in_message: false }
    }

    /// Returns whether it looks like the time of a record, even without other lines like it.
    pub(super) fn is_clear(&self) -> bool {
        !self.in_message && !self.written.is_weak
    }

    pub(super) fn begins_line(&self) -> bool {
        self.words == 0
    }

    /// Returns whether it stands where most formats have their time.
    pub(super) fn is_in_head(&self) -> bool {
        self.is_clear() && (self.words <= 1 || self.sign == Some('['))
    }

    /// Returns whether it is the time of a record even though words precede it: only a level and tags in brackets do, or
    /// it is written as in an access log, in logfmt or in JSON.
    fn is_in_header(&self) -> bool {
        static TAG: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\[[^\]]*\]|<[0-9]+>").expect("a constant pattern"));
        let is_level = |word: &str| {
            let name = word.split(|c: char| !c.is_alphanumeric()).find(|name| !name.is_empty());
            name.is_none_or(|name| matches!(name.as_bytes(), [b'A'..=b'Z']) || level::named(name.as_bytes()).is_some())
        };
        let is_of_request =
            self.sign == Some('[') && self.written.form == Form::YearLast && self.written.text.contains('/');
        if self.is_pair() {
            return ["level=", "lvl=", "severity=", "msg=", "message="].iter().any(|key| self.line.contains(key));
        }
        is_of_request
            || self.before.starts_with("{\"")
            || TAG.replace_all(self.before, "").split_whitespace().all(is_level)
    }

    /// True after `time=` or `time="`.
    fn is_pair(&self) -> bool {
        self.sign == Some('=') || self.before.ends_with("=\"")
    }

    /// Returns whether the text before it may name a program, unlike the numbers of a table's row.
    pub(super) fn follows_name(&self) -> bool {
        self.is_clear() && (self.is_pair() || self.before.contains(char::is_alphabetic))
    }

    /// Returns whether it is a time of day near the start of the line, as after a date in an unknown format.
    pub(super) fn is_early_clock(&self) -> bool {
        self.written.form == Form::NoDate && !self.in_message && !self.is_in_row() && self.words <= 2
    }

    /// Returns whether the next word is a level in capitals.
    pub(super) fn precedes_level(&self) -> bool {
        let word = self.after().trim_start_matches([' ', '\t', '[', ']']).split([' ', '\t', ']', ':']).next();
        word.is_some_and(|word| !word.contains(char::is_lowercase) && level::named(word.as_bytes()).is_some())
    }

    fn after(&self) -> &'a str {
        self.line.get(self.before.len() + self.written.text.len()..).unwrap_or_default()
    }

    /// True in a row of a table or an item of a list, which a message may quote.
    fn is_in_row(&self) -> bool {
        match self.before {
            "(" | "\"" => self.after().trim_start_matches('"').starts_with(','),
            before => before.starts_with('|') || before == "- ",
        }
    }

    /// True after `# Time:`.
    pub(super) fn is_labelled(&self) -> bool {
        self.words == 1
    }

    fn is_near(&self) -> bool {
        self.before.len() <= NEAR_BYTES_MAX
    }

    /// True after `# Time:` or `Log started at`.
    fn is_announced(&self) -> bool {
        let before = self.before.to_ascii_lowercase();
        let has_any = |names: &[&str]| before.split(|c: char| !c.is_alphabetic()).any(|word| names.contains(&word));
        let is_label = self.is_labelled() && has_any(&["time", "timestamp", "date", "start"]);
        is_label || self.is_near() && (has_any(&["started", "starting"]) || before.contains("start of"))
    }
}

/// True after `app.log.`.
fn is_within_name(before: &str) -> bool {
    before.strip_suffix(['.', '_', '-', '/']).is_some_and(|name| name.ends_with(char::is_alphanumeric))
}

fn is_message(before: &str) -> bool {
    let unquoted = before.trim_end_matches(['"', ' ']);
    if let Some(key) = unquoted.strip_suffix('=').or_else(|| unquoted.strip_suffix("\":")) {
        return !key.rsplit([' ', '\t', '"', '>', '[', ',', '|']).next().is_some_and(|key| FIELDS.contains(&key));
    }
    let word = unquoted.rsplit(' ').next().unwrap_or_default().trim_end_matches(':');
    let is_word = word.len() > 1 && word.chars().all(char::is_alphabetic);
    before.ends_with('\'')
        || matches!(word, "<" | ">")
        || is_word && !LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word))
}

pub(super) fn without_colours(line: &str) -> Cow<'_, str> {
    static CODE: LazyLock<Regex> = LazyLock::new(|| Regex::new("\x1b\\[[0-9;]*[mK]").expect("a constant pattern"));
    if line.contains('\x1b') { CODE.replace_all(line, "") } else { line.into() }
}

/// Returns the timestamp of `line` in `position`, or else the one that is most likely its own. `format` replaces the usual
/// ones.
pub(super) fn find<'a>(
    line: &'a str,
    format: Option<&str>,
    position: Option<&Position>,
    looks_far: bool,
) -> Option<Found<'a>> {
    let start_max = if looks_far { FAR_BYTES_MAX } else { NEAR_BYTES_MAX };
    let scan = || {
        let mut end = 0;
        word_starts(line).take_while(move |start| *start <= start_max).filter_map(move |start| {
            let (before, text) = line.split_at(start);
            let is_within_number =
                before.strip_suffix(':').is_some_and(|rest| rest.ends_with(|c: char| c.is_ascii_digit()));
            let written = match format {
                _ if start < end => None,
                Some(format) => Written::in_format(format, text),
                // Only TAI64N begins with a sign, so the other signs need not be tried in every format.
                None if text.starts_with(|c: char| c.is_ascii_punctuation() && c != '@') => None,
                None if is_within_number || is_within_name(before) => Written::standard(text),
                None => Written::parse(text),
            }?;
            end = start + written.text.len();
            Some(Found::new(line, before, written))
        })
    };
    let mut all = scan();
    let first = all.next();
    if let Some(position) = position {
        let is_within = !position.begins_line() && !first.is_some_and(|first| first.is_clear());
        let mut candidates = first.into_iter().chain(is_within.then(|| scan().skip(1)).into_iter().flatten());
        if let Some(found) = candidates.find(|found| position.is_usual(found)) {
            return Some(found);
        }
    }
    let better = match first {
        Some(first)
            if first.is_clear() || first.begins_line() && !matches!(first.written.form, Form::Unix | Form::NoDate) =>
        {
            return Some(first);
        }
        Some(first) if first.written.is_weak => {
            let is_better = |next: &Found<'_>| match first.in_message {
                true => !next.written.is_weak && next.is_near(),
                false => next.is_clear() && next.written.form.has_year(),
            };
            all.find(is_better)
        }
        _ => None,
    };
    // The other usual names, such as `date`, may be part of a message.
    let named = || FIELDS[..CERTAIN_FIELDS].iter().find_map(|name| fields::in_logfmt(line, name, format));
    let may_be_named = first.is_none_or(|first| !first.begins_line()) && line.contains('=');
    let named = || may_be_named.then(named)?.filter(|written| written.form != Form::NoDate);
    better.or_else(|| Some(Found::named(line, named()?))).or(first)
}

/// The format and the position of the timestamps that begin a file's records.
#[derive(Clone, Debug)]
pub(super) struct Position {
    form: Form,
    sign: Option<char>,
    /// The numbers of words before them in the sample, and before the first.
    words: RangeInclusive<usize>,
    first_words: usize,
    is_weak: bool,
    in_message: bool,
    /// True if nothing but its frequency speaks for it.
    pub(super) is_assumed: bool,
    /// True if the timestamp is the first thing in a record, or follows only its header.
    pub(super) leads: bool,
    is_in_row: bool,
}

impl Position {
    pub(super) fn of(found: &Found<'_>) -> Self {
        let Found { written, sign, words, in_message, .. } = *found;
        let is_assumed = in_message && sign != Some('[') && !found.is_announced() || written.is_weak && words > 0;
        Self {
            form: written.form,
            sign,
            words: words..=words,
            first_words: words,
            is_weak: written.is_weak,
            in_message,
            is_assumed,
            leads: found.is_in_header(),
            is_in_row: found.is_in_row(),
        }
    }

    pub(super) fn begins_line(&self) -> bool {
        *self.words.end() == 0
    }

    pub(super) fn matches(&self, found: &Found<'_>) -> bool {
        self.is_like(found) && (found.is_clear() || self.words.contains(&found.words))
    }

    /// Returns whether `found` stands exactly where the first timestamp does, or in the same brackets.
    pub(super) fn is_usual(&self, found: &Found<'_>) -> bool {
        self.is_like(found) && (found.words == self.first_words || self.sign == Some('[') && !found.written.is_weak)
    }

    /// Returns whether `found` stands further within its line than the time of a record would.
    pub(super) fn is_further(&self, found: &Found<'_>) -> bool {
        if found.is_in_row() && !self.is_in_row {
            return true;
        }
        !(self.is_usual(found) || self.is_like(found) && self.sign.is_some() || found.is_in_header())
    }

    pub(super) fn is_like(&self, found: &Found<'_>) -> bool {
        (self.form, self.sign, self.begins_line()) == (found.written.form, found.sign, found.begins_line())
            && (self.is_weak || !found.written.is_weak || found.begins_line())
    }

    /// Chooses among the timestamps of a sample's lines, which are without those of stack traces. The earliest that is
    /// plausible wins, so that the choice stays the same while a short file grows.
    pub(super) fn choose(lines: &[Option<Found<'_>>]) -> Option<Self> {
        let mut candidates: Vec<(Self, usize, &Found<'_>)> = Vec::new();
        for (number, found) in lines.iter().enumerate().filter_map(|(number, found)| Some((number, found.as_ref()?))) {
            match candidates.iter_mut().find(|(known, ..)| known.is_like(found) && known.in_message == found.in_message)
            {
                Some((_, _, first)) if first.is_announced() && !found.is_announced() => {}
                Some((Self { words, .. }, ..)) => {
                    *words = found.words.min(*words.start())..=found.words.max(*words.end())
                }
                None => candidates.push((Self::of(found), number, found)),
            }
        }
        let plausible = candidates.into_iter().filter_map(|(position, number, first)| {
            let count = lines.iter().flatten().filter(|found| position.matches(found)).count();
            let leads = number == 0 && count > 1 && first.is_near();
            let is_plausible = match (first.written.is_weak, first.in_message) {
                _ if count * 2 > lines.len() => true,
                (true, _) => first.begins_line() && number < HEADER_LINES_MAX && count > 1,
                (false, true) => leads || number < HEADER_LINES_MAX && first.is_announced(),
                (false, false) => number == 0 || first.begins_line() || count > 2 && count * 20 > lines.len(),
            };
            is_plausible.then_some((position, count, first.is_clear()))
        });
        let plausible: Vec<_> = plausible.collect();
        let most = plausible.iter().map(|(_, count, _)| *count).max()?;
        // A banner's time must not displace that of the lines below it.
        let is_banner = |count: usize, is_clear: bool| {
            count < most && (count == 1 || !is_clear && count * 4 < most) || count * 20 < most
        };
        plausible.into_iter().find(|(_, count, is_clear)| !is_banner(*count, *is_clear)).map(|(position, ..)| position)
    }
}
