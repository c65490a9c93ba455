//! Every kind of query, and its answer as the plain list of lines gives it.
//!
//! All answers take one form, a [`Tally`] that can only grow with the lines. So an answer is right if each of its
//! amounts lies between those of the lines that it must see and those that it may see.

mod ask;
mod tail;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use anyhow::{Result, ensure};

pub(crate) use self::ask::Refusal;
use crate::{
    environment::{DAY, Environment, HOUR, SECOND},
    http::{FROM_RULER, Header, NO_CACHE},
    line::{Filter, Label, Line, Stage},
    reference::Bounds,
};

/// Amounts by key. A returned line or a listed value is a key with the amount 1.
pub(crate) type Tally = BTreeMap<String, u64>;

/// More lines than a history has.
const NO_LIMIT: usize = 50_000;

/// The age of the oldest lines.
const OLDEST: i64 = 25 * DAY;

/// The ages of the start and the end of ranges.
const RANGES: [(i64, i64); 5] = [(2 * DAY, 0), (2 * DAY, 0), (5 * HOUR, 7 * HOUR / 2), (HOUR / 2, 0), (20 * SECOND, 0)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Metric {
    Count,
    Bytes,
    /// The sum of a field.
    Took,
    /// The number of values of a field.
    Kinds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Lines {
        limit: usize,
        is_forward: bool,
    },
    Cursor {
        is_forward: bool,
    },
    Export,
    Top {
        limit: usize,
    },
    /// The newest lines among those that are the newest of their number, which all are.
    LastPer {
        limit: usize,
    },
    /// The lines whose kind an inner query finds in the same lines, which all do.
    Inner,
    Context,
    Tail,
    Instant(Metric, Label),
    Graph(Metric, Label, i64),
    LabelNames,
    LabelValues(Label),
    Series,
    Stats,
    Volume(Label),
    VolumeRange(Label),
    DetectedLabels,
    DetectedFields,
    FieldValues,
    Patterns,
}

impl Kind {
    /// One of each kind, with random parameters.
    pub(crate) fn all(environment: &Environment) -> [Self; 21] {
        let metric = || environment.choose(&[Metric::Count, Metric::Count, Metric::Bytes, Metric::Took, Metric::Kinds]);
        let of_stream = || environment.choose(&Label::OF_STREAMS);
        [
            Self::Lines { limit: NO_LIMIT, is_forward: environment.one_in(2) },
            Self::Lines { limit: environment.choose(&[1, 7, 40]), is_forward: environment.one_in(2) },
            Self::Cursor { is_forward: environment.one_in(2) },
            Self::Export,
            Self::Top { limit: 5 },
            Self::LastPer { limit: 9 },
            Self::Inner,
            Self::Context,
            Self::Tail,
            Self::Instant(metric(), environment.choose(&Label::ALL)),
            Self::Graph(
                metric(),
                environment.choose(&Label::ALL),
                environment.choose(&[10 * SECOND, 600 * SECOND, HOUR]),
            ),
            Self::LabelNames,
            Self::LabelValues(of_stream()),
            Self::Series,
            Self::Stats,
            Self::Volume(of_stream()),
            Self::VolumeRange(of_stream()),
            Self::DetectedLabels,
            Self::DetectedFields,
            Self::FieldValues,
            Self::Patterns,
        ]
    }

    /// The name without the parameters.
    pub(crate) fn name(self) -> String {
        format!("{self:?}").chars().take_while(char::is_ascii_alphabetic).collect()
    }

    /// Whether it takes a selector without stages.
    fn is_about_streams(self) -> bool {
        let is_counted = matches!(self, Self::Stats | Self::Volume(_) | Self::VolumeRange(_));
        is_counted || self.is_listing()
    }

    fn is_listing(self) -> bool {
        matches!(self, Self::LabelNames | Self::LabelValues(_) | Self::Series | Self::DetectedLabels)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Question {
    pub(crate) tenant: &'static str,
    pub(crate) kind: Kind,
    filter: Filter,
    /// The timestamps that it reads.
    times: Range<i64>,
    header: Option<Header>,
}

impl Question {
    /// A question about all lines of `tenant`, or the last 30 steps of a graph.
    pub(crate) fn unfiltered(environment: &Environment, tenant: &'static str, kind: Kind) -> Self {
        let now = environment.clock.now_ns();
        let end = next_multiple(now + 1, 10 * SECOND);
        let times = match kind {
            // Each step reads the time up to it.
            Kind::Graph(_, _, step) => next_multiple(now, step) - 30 * step + 1..next_multiple(now, step) + 1,
            _ => end - OLDEST..end,
        };
        Self { tenant, kind, filter: Filter::default(), times, header: None }
    }

    pub(crate) fn all_lines(environment: &Environment, tenant: &'static str) -> Self {
        Self::unfiltered(environment, tenant, Kind::Lines { limit: NO_LIMIT, is_forward: false })
    }

    /// The panels of a dashboard. They are asked again and again, so that the results cache has most steps and parts.
    pub(crate) fn panels(environment: &Environment, tenant: &'static str) -> [Self; 4] {
        let graph = |label, step| Self::unfiltered(environment, tenant, Kind::Graph(Metric::Count, label, step));
        let total = Self::total(environment, tenant, HOUR);
        [graph(Label::App, 600 * SECOND), graph(Label::Kind, HOUR), graph(Label::Pod, 10 * SECOND), total]
    }

    /// The query of a rule.
    pub(crate) fn rule(environment: &Environment, tenant: &'static str) -> Self {
        Self { header: Some(FROM_RULER), ..Self::total(environment, tenant, 60 * SECOND) }
    }

    fn total(environment: &Environment, tenant: &'static str, range: i64) -> Self {
        let all = Self::unfiltered(environment, tenant, Kind::Instant(Metric::Count, Label::Kind));
        Self { times: all.times.end - range..all.times.end, ..all }
    }

    /// The same question about an earlier range, which ends `age` ago.
    pub(crate) fn ending_ago(self, age: i64) -> Self {
        Self { times: self.times.start - age..self.times.end - age, ..self }
    }

    pub(crate) fn with_header(self, header: Header) -> Self {
        Self { header: Some(header), ..self }
    }

    pub(crate) fn uncached(self) -> Self {
        Self { header: Some(NO_CACHE), ..self }
    }

    /// A question with a random filter and range.
    pub(crate) fn new(environment: &Environment, tenant: &'static str, kind: Kind) -> Self {
        let mut question = Self { filter: Filter::any(environment, 3), ..Self::unfiltered(environment, tenant, kind) };
        // Only questions search, since delete requests may not.
        if let Stage::Text(kind) = &question.filter.stage
            && environment.one_in(2)
        {
            question.filter.stage = Stage::Search(kind.clone());
        }
        if kind.is_about_streams() {
            question.filter.stage = Stage::None;
        }
        // Indexes also list a stream that only has lines before and after the range.
        if !kind.is_listing() && !matches!(kind, Kind::Graph(..)) {
            let (start_ago, end_ago) = environment.choose(&RANGES);
            question.times = question.times.end - start_ago..question.times.end - end_ago;
        }
        question
    }

    /// Fails unless `answer` lies within `bounds`.
    pub(crate) fn check(&self, answer: &Tally, bounds: &Bounds<'_>) -> Result<()> {
        // Volumes are computed as `bytes_over_time`, which includes the end of a range instead of its start.
        let shift = i64::from(matches!(self.kind, Kind::Volume(_) | Kind::VolumeRange(_)));
        let times = self.times.start + shift..self.times.end + shift;
        let is_due = |line: &&Line| times.contains(&line.timestamp) && self.filter.matches(line);
        let is_possible = |line: &&Line| match self.kind {
            Kind::Context => times.contains(&line.timestamp) && self.filter.selects_stream(line),
            // It also sends late lines as they arrive.
            Kind::Tail => self.filter.matches(line),
            _ => is_due(line),
        };
        let may: Vec<&Line> = bounds.may.iter().copied().filter(is_possible).collect();
        let mut must: Vec<&Line> = bounds.must.iter().copied().filter(is_due).collect();
        if let Kind::Lines { limit, .. } | Kind::Top { limit } | Kind::LastPer { limit } = self.kind {
            ensure!(answer.len() <= limit, "it has {} lines", answer.len());
            let returned = may.iter().filter(|line| answer.contains_key(&line.description));
            let last = returned.map(|line| self.rank(line)).max().filter(|_| answer.len() == limit);
            must.retain(|line| last.is_none_or(|last| self.rank(line) < last));
        }

        let (least, most) = (self.tally(&must, answer), self.tally(&may, answer));
        let amount = |tally: &Tally, key: &str| tally.get(key).copied().unwrap_or(0);
        for key in least.keys().chain(answer.keys()) {
            let (least, got, most) = (amount(&least, key), amount(answer, key), amount(&most, key));
            ensure!(got >= least, "it lacks acknowledged lines: {got} of {least} for {key}");
            ensure!(got <= most, "it has hidden lines or copies: {got} instead of {most} for {key}");
        }
        Ok(())
    }

    /// A limit keeps the lines of the lowest ranks.
    fn rank(&self, line: &Line) -> i64 {
        match self.kind {
            Kind::Top { .. } => -(line.took as i64),
            Kind::Lines { is_forward: true, .. } => line.timestamp,
            _ => -line.timestamp,
        }
    }

    fn tally(&self, lines: &[&Line], answer: &Tally) -> Tally {
        let shares: BTreeSet<Share> = lines.iter().flat_map(|line| self.shares(line, answer)).collect();
        let mut tally = Tally::new();
        for Share { key, amount, .. } in shares {
            *tally.entry(key).or_default() += amount;
        }
        tally
    }

    /// What `line` adds to the answer. The `answer` itself gives only the patterns to count.
    fn shares(&self, line: &Line, answer: &Tally) -> Vec<Share> {
        let own = |key: &str, amount: u64| Share { key: key.to_owned(), member: line.number.to_string(), amount };
        let distinct = |key: &str, value: &str| Share { key: key.to_owned(), member: value.to_owned(), amount: 1 };
        let listed = |key: &str| distinct(key, "");
        let measured = |key: &str, metric| match metric {
            Metric::Count => own(key, 1),
            Metric::Bytes => own(key, line.text.len() as u64),
            Metric::Took => own(key, line.took),
            Metric::Kinds => distinct(key, line.value(Label::Kind)),
        };
        match self.kind {
            Kind::Lines { .. }
            | Kind::Cursor { .. }
            | Kind::Export
            | Kind::Top { .. }
            | Kind::LastPer { .. }
            | Kind::Inner
            | Kind::Context
            | Kind::Tail => {
                vec![own(&line.description, 1)]
            }
            Kind::Instant(metric, label) => vec![measured(line.value(label), metric)],
            Kind::Graph(metric, label, step) => {
                let second = next_multiple(line.timestamp, step) / SECOND;
                vec![measured(&format!("{} at {second}", line.value(label)), metric)]
            }
            Kind::LabelNames => Label::OF_STREAMS.map(|label| listed(label.name())).into(),
            Kind::LabelValues(label) => vec![listed(line.value(label))],
            Kind::Series => vec![listed(&format!("{} {}", line.value(Label::App), line.value(Label::Pod)))],
            Kind::Stats => vec![own("entries", 1)],
            Kind::Volume(label) | Kind::VolumeRange(label) => vec![measured(line.value(label), Metric::Bytes)],
            Kind::DetectedLabels => Label::OF_STREAMS.map(|label| distinct(label.name(), line.value(label))).into(),
            Kind::DetectedFields => vec![measured(Label::Kind.name(), Metric::Kinds)],
            Kind::FieldValues => vec![listed(line.value(Label::Kind))],
            Kind::Patterns => {
                let labelled = format!("{} {}", line.value(Label::Level), line.text);
                answer.keys().filter(|pattern| has_pattern(&labelled, pattern)).map(|key| own(key, 1)).collect()
            }
        }
    }
}

/// The part of one line in a [`Tally`]. Equal shares count once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Share {
    key: String,
    member: String,
    amount: u64,
}

fn next_multiple(time: i64, step: i64) -> i64 {
    (time as u64).next_multiple_of(step as u64) as i64
}

/// Whether `text` is `pattern` with some text in the place of each `<_>`.
fn has_pattern(text: &str, pattern: &str) -> bool {
    let Some((first, rest)) = pattern.split_once("<_>") else { return text == pattern };
    let Some(text) = text.strip_prefix(first) else { return false };
    (1..=text.len()).any(|skipped| has_pattern(&text[skipped..], rest))
}
