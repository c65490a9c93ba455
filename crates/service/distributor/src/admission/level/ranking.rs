//! The order of the sources of a level. Every choice between two sources is made here, for every protocol.
//!
//! `docs/ingestion.md` shows the same order to users.

use skald_model::level;

/// Where a level was found. An earlier source overrules a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// The severity of OTLP, syslog or the journal, which the program chose.
    Severity,
    /// A label or structured metadata.
    Pair,
    /// The header of a line, as in `12:00:00 ERROR text`, or the start of a stack trace.
    Header,
    /// An outer field, as in `{"level":"error"}`.
    Field,
    /// A level that many senders leave at its default: syslog's `<14>` in a text, and `info` where Serilog omits the level.
    Default,
    /// A level that the message of a record states, as in `{"msg":"ERROR text"}`.
    Message,
    /// A field within another field, as in `{"request":{"level":"error"}}`.
    Nested,
    /// A word that stands out in a message, as in `the import ended with ERROR 7`. This and the later sources are guesses.
    Word,
    /// A field that holds the level in some programs only, such as `status`.
    Kind,
    /// A field such as `error` with a real text, or a stack trace after the first line.
    Error,
    /// A word in a sentence, as in `cannot load user info`.
    Sentence,
    /// A priority that the journal gave to what a program printed.
    JournalDefault,
}

/// More than a tenant has names, so that the depth of a field ranks before its name.
pub(super) const NAMES_MAX: usize = 1 << 16;

/// The first order after those of the tenant's names: a word that names a number, such as `levelName`.
pub(super) const NAME_OF_NUMBER: usize = NAMES_MAX - 3;

/// The order of a number on a known scale.
pub(super) const NUMBER: usize = NAMES_MAX - 2;

/// The order of any other name for a level, such as `logLevel`.
pub(super) const OTHER_NAME: usize = NAMES_MAX - 1;

/// A level and its source.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found<'a> {
    pub(super) source: Source,
    /// The rank within the source, such as the position of a name in `log_level_fields`.
    pub(super) order: usize,
    pub(super) level: &'a str,
}

/// The function that ranks. Of two equals, `earlier` wins.
#[inline]
pub(super) fn best<'a>(earlier: Option<Found<'a>>, later: Option<Found<'a>>) -> Option<Found<'a>> {
    match (earlier, later) {
        (Some(earlier), Some(later)) if (later.source, later.order) < (earlier.source, earlier.order) => Some(later),
        _ => earlier.or(later),
    }
}

/// Like [`best`], but does not call `read` if `found` overrules all that `read` can find, which is `highest` or later.
#[inline]
pub(super) fn best_of<'a>(
    found: Option<Found<'a>>,
    highest: Source,
    read: impl FnOnce() -> Option<Found<'a>>,
) -> Option<Found<'a>> {
    if found.is_some_and(|found| found.source < highest) { found } else { best(found, read()) }
}

impl Source {
    pub(super) fn with(self, level: &str) -> Found<'_> {
        Found { source: self, order: 0, level }
    }
}

impl<'a> Found<'a> {
    pub(super) fn in_order(self, order: usize) -> Self {
        Self { order, ..self }
    }

    /// Returns the finding in a field's text as a finding of the record, in which the field ranks as `source`.
    pub(super) fn within(self, source: Source) -> Self {
        self.source.max(source).with(self.level)
    }

    /// Like [`Found::within`] for a line that an agent has wrapped. The agent's nested fields, such as the labels of a pod,
    /// know less than the program, so only a sentence and the journal's default stay guesses.
    pub(super) fn within_wrapper(self) -> Self {
        if self.source < Source::Sentence { Source::Message.with(self.level) } else { self }
    }

    /// The finding of a record that shows an error. A word in a sentence can make the error worse: `a fatal mistake`.
    pub(super) fn of_error(other: Option<Self>) -> Self {
        let word = other.filter(|other| other.source == Source::Sentence);
        Source::Error.with(word.map_or("error", |word| more_severe("error", word.level)))
    }
}

/// Returns `other` if it is more severe than `level`, and else `level`.
pub(super) fn more_severe<'a>(level: &'a str, other: &'a str) -> &'a str {
    if level::rank(other) > level::rank(level) { other } else { level }
}
