//! Derives a condition that every line passing a pipeline must meet.
//!
//! Only stages before the first line-changing stage count. Line filters contribute directly. A label filter contributes
//! if its label can only have come from the line, because parsers copy bytes of the line. There are two exceptions. If
//! a parser resolved escapes, the line contains a backslash instead. If invalid UTF-8 became spaces or U+FFFD, only the
//! text between those characters is required.

use std::collections::HashSet;

use skald_go_compat::text::{REPLACEMENT, text};
use skald_model::LineCondition;

use crate::{
    label_names,
    matcher::{MatchOp, Matcher},
    required::{found_by, regex_condition},
    syntax::ast::{LabelFilter, LogExpr, Stage},
};

/// Literals that a stored line must contain to pass the stages of a query.
///
/// Derived once per query. Each storage unit then calls [`LineConditions::given`] with the labels its rows may already
/// have, without analysing the query again.
#[derive(Clone, Debug)]
pub struct LineConditions(ConditionNode);

impl LineConditions {
    /// Derives the conditions from the stages of `log`.
    pub fn of(log: &LogExpr) -> Self {
        let mut all = Vec::new();
        let mut origin = Origin::default();
        for stage in &log.stages {
            match stage {
                Stage::LineFilter(filter) if !filter.op.is_negative() => {
                    all.push(ConditionNode::Line(found_by(filter)))
                }
                Stage::LabelFilter(filter) => all.push(filter_node(filter, &origin)),
                stage if stage.changes_line() => break,
                stage => origin.after(stage),
            }
        }
        Self(ConditionNode::all(all))
    }

    /// Returns the condition for one storage unit.
    ///
    /// `may_have_label` returns whether a row there may get a label from its stream or structured metadata, and must
    /// return true if unsure. A filter on such a label does not constrain the line.
    pub fn given(&self, may_have_label: &dyn Fn(&str) -> bool) -> LineCondition {
        self.0.given(may_have_label)
    }
}

/// A node in the tree of conditions.
#[derive(Clone, Debug)]
enum ConditionNode {
    /// Applies regardless of labels.
    Line(LineCondition),
    /// Applies if the label can only come from the line.
    Label(String, LineCondition),
    All(Vec<ConditionNode>),
    Any(Vec<ConditionNode>),
}

impl ConditionNode {
    const ALWAYS: Self = Self::Line(LineCondition::Always);

    /// Returns the conjunction of `parts`. Parts beyond the literal limit are omitted, which only weakens it.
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

    /// Returns the disjunction of `parts`, or [`Self::ALWAYS`] if a part always holds or the literal limit is exceeded.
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

    /// Returns the number of literals. The unsatisfiable condition has none but counts as one.
    fn size(&self) -> usize {
        match self {
            Self::Line(condition) | Self::Label(_, condition) => condition.literals().max(1),
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::size).sum(),
        }
    }

    fn given(&self, may_have_label: &dyn Fn(&str) -> bool) -> LineCondition {
        let each = |parts: &[Self]| parts.iter().map(|part| part.given(may_have_label)).collect::<Vec<_>>();
        match self {
            // Metadata that collides with a stream label appears under another name.
            Self::Label(name, _) if label_names::origins(name).any(may_have_label) => LineCondition::Always,
            Self::Line(condition) | Self::Label(_, condition) => condition.clone(),
            Self::All(parts) => LineCondition::all(each(parts)),
            Self::Any(parts) => LineCondition::any(each(parts)),
        }
    }

    /// Adds the labels that must come from the line for the whole condition to hold.
    fn labels(&self, found: &mut Vec<String>) {
        match self {
            Self::Line(_) => {}
            Self::Label(name, _) => found.extend(label_names::origins(name).map(str::to_owned)),
            Self::All(parts) | Self::Any(parts) => parts.iter().for_each(|part| part.labels(found)),
        }
    }
}

/// A condition on lines that applies to a run whose stream labels and metadata lack certain labels.
#[derive(Clone, Debug)]
pub(crate) struct Hint {
    /// Labels that must be absent.
    pub(crate) absent: Vec<String>,
    /// Condition that the line must then meet.
    pub(crate) condition: LineCondition,
}

/// Derives hints from the label filters of a pipeline.
pub(crate) fn hints(log: &LogExpr) -> Vec<Hint> {
    let mut out = Vec::new();
    let mut origin = Origin::default();
    for stage in &log.stages {
        match stage {
            Stage::LabelFilter(filter) => {
                let part = filter_node(filter, &origin);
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

/// Possible sources of label values at one point in a pipeline.
#[derive(Clone, Debug, Default)]
struct Origin<'a> {
    /// Some parser has run.
    parsed: bool,
    /// Some parser that resolves escapes has run.
    unescaped: bool,
    /// Labels set by `label_format`.
    computed: HashSet<&'a str>,
}

impl<'a> Origin<'a> {
    /// Advances past `stage`.
    fn after(&mut self, stage: &'a Stage) {
        match stage {
            Stage::Json(_) | Stage::Logfmt { .. } => (self.parsed, self.unescaped) = (true, true),
            Stage::Regexp(_) | Stage::Pattern(_) => self.parsed = true,
            Stage::LabelFormat(formats) => self.computed.extend(formats.iter().map(|format| format.label.as_str())),
            _ => {}
        }
    }

    /// Converts a condition on a parsed value into a condition on its line.
    fn of_line(&self, value: LineCondition) -> LineCondition {
        if !self.parsed {
            return LineCondition::NEVER;
        }
        let copied = between_blanks(value);
        if self.unescaped { LineCondition::any([copied, LineCondition::literal(*b"\\")]) } else { copied }
    }
}

/// Splits the literals of a condition at spaces and U+FFFD, which may have been other bytes in the line.
fn between_blanks(value: LineCondition) -> LineCondition {
    match value {
        LineCondition::Always => LineCondition::Always,
        LineCondition::Literal { bytes, case_insensitive } => {
            let text = text(&bytes);
            let pieces = text.split([' ', REPLACEMENT]).map(str::as_bytes);
            LineCondition::all(pieces.map(|piece| match case_insensitive {
                true => LineCondition::literal_in_any_case(piece),
                false => LineCondition::literal(piece),
            }))
        }
        LineCondition::All(parts) => LineCondition::all(parts.into_iter().map(between_blanks)),
        LineCondition::Any(parts) => LineCondition::any(parts.into_iter().map(between_blanks)),
    }
}

/// Returns the condition that a label filter puts on the line.
fn filter_node(filter: &LabelFilter, origin: &Origin<'_>) -> ConditionNode {
    match filter {
        LabelFilter::Matcher(matcher) => matcher_part(matcher, origin),
        LabelFilter::And(filters) => ConditionNode::all(filters.iter().map(|filter| filter_node(filter, origin))),
        LabelFilter::Or(filters) => ConditionNode::any(filters.iter().map(|filter| filter_node(filter, origin))),
        // A number has many spellings, and a conversion error lets the row pass.
        LabelFilter::Number(_) | LabelFilter::Duration(_) | LabelFilter::Bytes(_) | LabelFilter::Ip { .. } => {
            ConditionNode::ALWAYS
        }
    }
}

fn matcher_part(matcher: &Matcher, origin: &Origin<'_>) -> ConditionNode {
    let name = matcher.name();
    let computed = origin.computed.contains(name) || label_names::is_reserved(name);
    if computed || matcher.matches_empty() {
        return ConditionNode::ALWAYS;
    }
    let value = match matcher.op() {
        MatchOp::Eq => LineCondition::literal(matcher.value().as_bytes()),
        MatchOp::Re => regex_condition(matcher.value()),
        MatchOp::Ne | MatchOp::NotRe => return ConditionNode::ALWAYS,
    };
    ConditionNode::Label(name.to_owned(), origin.of_line(value))
}
