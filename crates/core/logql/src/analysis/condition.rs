//! From a pipeline to the condition that every line it keeps meets.
//!
//! Only stages before the first one that changes lines count. Beside line filters, a label filter says
//! something about the line where its label can have come from nowhere else: parsers copy bytes of the
//! line, unless escapes are resolved (then the line has a backslash) or bytes that are no UTF-8 become
//! blanks or U+FFFD (then the text is required between these).

use std::collections::HashSet;

use skald_model::LineCondition;
use skald_template::go::text::{FOREIGN, text};

use crate::{
    matcher::{MatchOp, Matcher},
    required::{found_by, regex_condition},
    row::{ERROR_DETAILS_NAME, ERROR_NAME, EXTRACTED_SUFFIX},
    syntax::ast::{LabelFilter, LogExpr, Stage},
};

/// What stored lines contain for sure if the stages of a query keep them. Derived once for a query: each place where
/// lines are stored then says which labels its rows may have otherwise, and gets its condition without another look at
/// the query.
#[derive(Clone, Debug)]
pub struct LineConditions(Part);

impl LineConditions {
    /// The conditions that the stages of `log` put on lines.
    pub fn of(log: &LogExpr) -> Self {
        let mut all = Vec::new();
        let mut origin = Origin::default();
        for stage in &log.stages {
            match stage {
                Stage::LineFilter(filter) if !filter.op.is_negative() => all.push(Part::Line(found_by(filter))),
                Stage::LabelFilter(filter) => all.push(filter_part(filter, &origin)),
                stage if stage.changes_line() => break,
                stage => origin.after(stage),
            }
        }
        Self(Part::all(all))
    }

    /// The condition on lines of one place. `elsewhere` tells which labels a row may have there from its stream or its
    /// structured metadata: a filter on such a label says nothing about the line. It answers true where that is not
    /// known.
    pub fn given(&self, elsewhere: &dyn Fn(&str) -> bool) -> LineCondition {
        self.0.given(elsewhere)
    }
}

/// A part of the conditions of a query.
#[derive(Clone, Debug)]
enum Part {
    /// Holds whatever labels there are.
    Line(LineCondition),
    /// Holds where the label can only come from the line.
    Label(String, LineCondition),
    All(Vec<Part>),
    Any(Vec<Part>),
}

impl Part {
    const ALWAYS: Self = Self::Line(LineCondition::Always);

    /// All of `parts`, as many as a condition can have: what is left out only makes it weaker.
    fn all(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut room = LineCondition::LITERALS_MAX;
        let mut kept = Vec::new();
        for part in parts {
            if let Some(left) = room.checked_sub(part.size())
                && !part.is_always()
            {
                room = left;
                kept.push(part);
            }
        }
        Self::All(kept)
    }

    /// One of `parts`; no condition where one of them is none, or where they are too many for one.
    fn any(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut room = LineCondition::LITERALS_MAX;
        let mut kept = Vec::new();
        for part in parts {
            match room.checked_sub(part.size()) {
                Some(left) if !part.is_always() => room = left,
                _ => return Self::ALWAYS,
            }
            kept.push(part);
        }
        Self::Any(kept)
    }

    fn is_always(&self) -> bool {
        match self {
            Self::Line(condition) | Self::Label(_, condition) => *condition == LineCondition::Always,
            Self::All(parts) => parts.is_empty(),
            Self::Any(_) => false,
        }
    }

    /// Number of its literals; a condition without any, which no line meets, counts as one.
    fn size(&self) -> usize {
        match self {
            Self::Line(condition) | Self::Label(_, condition) => condition.literals().max(1),
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::size).sum(),
        }
    }

    fn given(&self, elsewhere: &dyn Fn(&str) -> bool) -> LineCondition {
        let each = |parts: &[Self]| parts.iter().map(|part| part.given(elsewhere)).collect::<Vec<_>>();
        match self {
            // Metadata under the name of a stream label is seen as `_extracted`.
            Self::Label(name, _) if elsewhere(name) || plain_name(name).is_some_and(elsewhere) => LineCondition::Always,
            Self::Line(condition) | Self::Label(_, condition) => condition.clone(),
            Self::All(parts) => LineCondition::all(each(parts)),
            Self::Any(parts) => LineCondition::any(each(parts)),
        }
    }

    /// Adds the labels that must come from the line for the whole condition to hold.
    fn labels(&self, found: &mut Vec<String>) {
        match self {
            Self::Line(_) => {}
            Self::Label(name, _) => {
                found.push(name.clone());
                found.extend(plain_name(name).map(str::to_owned));
            }
            Self::All(parts) | Self::Any(parts) => parts.iter().for_each(|part| part.labels(found)),
        }
    }
}

/// The name under which a label called `…_extracted` may have been metadata.
fn plain_name(name: &str) -> Option<&str> {
    name.strip_suffix(EXTRACTED_SUFFIX)
}

/// A condition on lines that holds where a run's streams and metadata have none of some labels.
#[derive(Clone, Debug)]
pub(crate) struct Hint {
    /// The labels.
    pub(crate) absent: Vec<String>,
    /// What the line must contain then.
    pub(crate) condition: LineCondition,
}

/// What the label filters of a pipeline require of lines.
pub(crate) fn hints(log: &LogExpr) -> Vec<Hint> {
    let mut out = Vec::new();
    let mut origin = Origin::default();
    for stage in &log.stages {
        match stage {
            Stage::LabelFilter(filter) => {
                let part = filter_part(filter, &origin);
                let condition = part.given(&|_| false);
                if condition != LineCondition::Always {
                    let mut absent = Vec::new();
                    part.labels(&mut absent);
                    out.push(Hint { absent, condition });
                }
            }
            stage if stage.changes_line() => break,
            stage => origin.after(stage),
        }
    }
    out
}

/// Where the values of labels may have come from at some point of a pipeline.
#[derive(Clone, Debug, Default)]
struct Origin<'a> {
    /// Some parser has run.
    parsed: bool,
    /// Some parser that resolves escapes has run.
    unescaped: bool,
    /// Labels that were computed.
    made: HashSet<&'a str>,
}

impl<'a> Origin<'a> {
    /// Goes on behind a stage.
    fn after(&mut self, stage: &'a Stage) {
        match stage {
            Stage::Json(_) | Stage::Logfmt { .. } => (self.parsed, self.unescaped) = (true, true),
            Stage::Regexp(_) | Stage::Pattern(_) => self.parsed = true,
            Stage::LabelFormat(formats) => self.made.extend(formats.iter().map(|format| format.label.as_str())),
            _ => {}
        }
    }

    /// The condition on the line if a value taken from it meets `value`.
    fn of_line(&self, value: LineCondition) -> LineCondition {
        if !self.parsed {
            return LineCondition::NEVER;
        }
        let copied = between_blanks(value);
        if self.unescaped { LineCondition::any([copied, LineCondition::literal(*b"\\")]) } else { copied }
    }
}

/// The same condition of text of which any blank and any U+FFFD may have been something else.
fn between_blanks(value: LineCondition) -> LineCondition {
    match value {
        LineCondition::Always => LineCondition::Always,
        LineCondition::Literal { bytes, case_insensitive } => {
            let text = text(&bytes);
            let pieces = text.split([' ', FOREIGN]).map(str::as_bytes);
            LineCondition::all(pieces.map(|piece| match case_insensitive {
                true => LineCondition::literal_in_any_case(piece),
                false => LineCondition::literal(piece),
            }))
        }
        LineCondition::All(parts) => LineCondition::all(parts.into_iter().map(between_blanks)),
        LineCondition::Any(parts) => LineCondition::any(parts.into_iter().map(between_blanks)),
    }
}

/// What a label filter requires of the line.
fn filter_part(filter: &LabelFilter, origin: &Origin<'_>) -> Part {
    match filter {
        LabelFilter::Matcher(matcher) => matcher_part(matcher, origin),
        LabelFilter::And(filters) => Part::all(filters.iter().map(|filter| filter_part(filter, origin))),
        LabelFilter::Or(filters) => Part::any(filters.iter().map(|filter| filter_part(filter, origin))),
        // Numbers are written in many ways, and an error lets a row pass.
        LabelFilter::Number(_) | LabelFilter::Duration(_) | LabelFilter::Bytes(_) | LabelFilter::Ip { .. } => {
            Part::ALWAYS
        }
    }
}

fn matcher_part(matcher: &Matcher, origin: &Origin<'_>) -> Part {
    let name = matcher.name();
    let computed = origin.made.contains(name) || name == ERROR_NAME || name == ERROR_DETAILS_NAME;
    if computed || matcher.matches_empty() {
        return Part::ALWAYS;
    }
    let value = match matcher.op() {
        MatchOp::Eq => LineCondition::literal(matcher.value().as_bytes()),
        MatchOp::Re => regex_condition(matcher.value()),
        MatchOp::Ne | MatchOp::NotRe => return Part::ALWAYS,
    };
    Part::Label(name.to_owned(), origin.of_line(value))
}
