//! The level in the labels and the structured metadata of an entry, which also hold the severity of its protocol.

use skald_http_formats::push::Origin;
use skald_model::{Labels, level};

use super::{
    LevelDetector, Pairs, UNKNOWN, journal,
    numbered::{self, Numbered, is_number},
    of_value,
    ranking::{Found, Source, best, best_of},
};

/// The metadata in which syslog and the journal have their severity.
const SYSLOG_SEVERITY: &str = "severity";

/// What the most preferred name among some labels or metadata holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stated<'a> {
    /// The name of a level, or an unknown word as it is, such as `audit`.
    Word(&'a str),
    Number,
}

/// The labels of a stream, and what they state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamLevel<'a> {
    labels: &'a Labels,
    stated: Option<Stated<'a>>,
}

impl LevelDetector<'_> {
    /// Reads the labels once for all entries of a stream.
    pub(crate) fn of_stream<'a>(&self, labels: &'a Labels) -> StreamLevel<'a> {
        StreamLevel { labels, stated: self.stated(labels.iter()) }
    }

    pub(super) fn stated<'k, 'p>(&self, pairs: impl Iterator<Item = (&'k str, &'p str)>) -> Option<Stated<'p>> {
        let filled = pairs.filter(|(_, value)| !value.is_empty());
        let ranked = filled.filter_map(|(name, value)| Some((self.keys.rank(name)?, value)));
        let (_, value) = ranked.min_by_key(|(rank, _)| *rank)?;
        if is_number(value.as_bytes()) {
            return Some(Stated::Number);
        }
        let own = if value.eq_ignore_ascii_case(UNKNOWN) { UNKNOWN } else { value };
        Some(Stated::Word(of_value(value.as_bytes()).unwrap_or(own)))
    }

    /// Returns the best finding in the labels of `stream` and in `metadata`, which has the names of `pushed` as they are stored.
    pub(super) fn of_pairs<'k, 'p>(
        &self,
        stream: StreamLevel<'p>,
        metadata: impl Pairs<'k, 'p>,
        pushed: impl Pairs<'k, 'p>,
    ) -> Option<Found<'p>> {
        let (severity, has_default) = self.of_protocol(metadata.clone());
        best_of(severity, Source::Pair, || {
            // `log.level` is stored as `log_level`, and `log_level_fields` may have either name.
            let own = metadata.clone().chain(pushed).filter(|(name, _)| !has_default || *name != SYSLOG_SEVERITY);
            match stream.stated.or_else(|| self.stated(own))? {
                Stated::Word(level) => Some(Source::Pair.with(level)),
                Stated::Number => self.of_numbered_pairs(stream.labels, metadata),
            }
        })
    }

    /// Returns the severity of OTLP, syslog or the journal. Returns also whether `severity` is only the journal's default.
    fn of_protocol<'k, 'p>(&self, metadata: impl Pairs<'k, 'p>) -> (Option<Found<'p>>, bool) {
        let (mut text, mut number, mut severity) = (None, None, None);
        for (name, value) in metadata.clone() {
            match name {
                // The text is free, as in `stderr` and `ERROR2`, but it can be more exact than the number: `CRITICAL`.
                "severity_text" => text = Some(value),
                "severity_number" => number = numbered::of_otlp(value),
                SYSLOG_SEVERITY => severity = level::named(value.as_bytes()),
                _ => {}
            }
        }
        let of_syslog = severity.and_then(|level| {
            let mut priority = journal::Priority::default();
            metadata.for_each(|(name, value)| priority.add(name.as_bytes(), value.as_bytes()));
            if priority.is_default() {
                return Some(Source::JournalDefault.with(level));
            }
            (self.origin == Origin::Syslog).then(|| Source::Severity.with(level))
        });
        // Agents forward OTLP's two fields in other protocols. One of them alone may be a program's own, on another scale.
        let of_otlp = if self.origin == Origin::Otlp || text.is_some() && number.is_some() {
            text.and_then(|text| level::named(text.as_bytes())).or(number).map(|level| Source::Severity.with(level))
        } else {
            number.map(|level| Source::Pair.with(level).in_order(usize::MAX))
        };
        (best(of_syslog, of_otlp), of_syslog.is_some_and(|found| found.source == Source::JournalDefault))
    }

    /// Returns the level of pairs in which the most preferred name holds a number.
    fn of_numbered_pairs<'k, 'p>(&self, labels: &Labels, mut metadata: impl Pairs<'k, 'p>) -> Option<Found<'static>> {
        let mut record = if self.origin == Origin::Documents { Numbered::of_document() } else { Numbered::default() };
        let mut word_of = |(name, value): (&str, &str)| {
            let holds_level = self.keys.rank(name).is_some();
            record.add(name.as_bytes(), value.as_bytes(), 1, holds_level);
            (holds_level || numbered::is_name_of_number(name.as_bytes())).then(|| of_value(value.as_bytes()))?
        };
        let word = labels.iter().find_map(&mut word_of).or_else(|| metadata.find_map(word_of));
        Some(Source::Pair.with(word.or_else(|| Some(record.found()?.level))?))
    }
}
