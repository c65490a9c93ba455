//! Derives a condition that every line passing a pipeline must meet.
//!
//! Line filters contribute directly. A label filter contributes if its label can only have come from the line, because
//! parsers copy bytes of the line. There are two exceptions. If a parser resolved escapes, the line may contain an
//! escape instead. If invalid UTF-8 became spaces or U+FFFD, only the text between those characters is required.
//!
//! Stages after a change of the line count only if the new line is a parsed value, as in `| json | line_format
//! "{{.log}}"`.
//!
//! Grafana's link from a trace tests the line through a label: `` | label_format found=`{{ contains "ID" __line__ }}` |
//! found="true" or trace_id="ID" ``. That template counts like a line filter.

use std::collections::{HashMap, HashSet};

use skald_go_compat::text::{REPLACEMENT, text};
use skald_model::{LineCondition, escapes};

use crate::{
    label_names::{self, stem},
    matcher::{MatchOp, Matcher},
    required::{found_by, regex_condition},
    syntax::ast::{Extraction, LabelFilter, LabelFormat, LabelFormatSource, LogExpr, Stage},
};

/// Number of times that a parsed value may become the line before the analysis ends.
const NESTING_MAX: usize = 4;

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
                Stage::LineFilter(filter) if origin.line_labels.is_empty() && !filter.op.is_negative() => {
                    all.push(ConditionNode::Line(found_by(filter)))
                }
                stage => all.push(origin.node(stage)),
            }
            if !origin.advance(stage) {
                break;
            }
        }
        Self(ConditionNode::all(all))
    }

    /// Returns the condition for one storage unit.
    ///
    /// `may_have_label` returns whether a row there may get a label from its stream or structured metadata, and must
    /// return true if unsure. A filter on such a label does not constrain the line.
    pub fn given(&self, may_have_label: &dyn Fn(&str) -> bool) -> LineCondition {
        self.given_lines(false, may_have_label)
    }

    /// Like [`LineConditions::given`]. `is_verbatim` promises that no line has escapes that
    /// [hide plain characters](escapes::may_hide_plain), so that a field's value is required like a line filter's text.
    pub fn given_lines(&self, is_verbatim: bool, may_have_label: &dyn Fn(&str) -> bool) -> LineCondition {
        self.0.given(is_verbatim, &|name, _| {
            label_names::origins(name).any(may_have_label).then_some(LineCondition::Always)
        })
    }

    /// Like [`LineConditions::given_lines`], but each literal of the result is in the line or within one metadata value. So
    /// a filter on a label still counts if it `may_have_metadata` of that name, though not if it `may_have_label` in a stream.
    pub fn given_records(
        &self,
        is_verbatim: bool,
        may_have_label: &dyn Fn(&str) -> bool,
        may_have_metadata: &dyn Fn(&str) -> bool,
    ) -> LineCondition {
        self.0.given(is_verbatim, &|name, value| {
            if label_names::origins(name).any(may_have_label) {
                return Some(LineCondition::Always);
            }
            label_names::origins(name).any(may_have_metadata).then(|| value.clone())
        })
    }
}

/// A node in the tree of conditions.
#[derive(Clone, Debug)]
enum ConditionNode {
    /// Applies regardless of labels.
    Line(LineCondition),
    /// Holds if the label need not come from the line. Its stored value then meets the condition.
    Label(String, LineCondition),
    /// Holds if the line has an escape that hides a plain character.
    Escape,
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
            Self::Line(condition) => *condition == LineCondition::Always,
            Self::All(parts) => parts.is_empty(),
            Self::Label(..) | Self::Escape | Self::Any(_) => false,
        }
    }

    /// Returns the number of literals. The unsatisfiable condition has none but counts as one.
    fn size(&self) -> usize {
        match self {
            Self::Line(condition) => condition.literals().max(1),
            Self::Label(..) => 0,
            Self::Escape => 1,
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::size).sum(),
        }
    }

    /// `if_stored` returns the condition for a label with its value, or `None` if the label can only come from the line. It
    /// must consider all origins of the name: metadata that collides with a stream label appears under another.
    fn given(
        &self,
        is_verbatim: bool,
        if_stored: &dyn Fn(&str, &LineCondition) -> Option<LineCondition>,
    ) -> LineCondition {
        let each = |parts: &[Self]| parts.iter().map(|part| part.given(is_verbatim, if_stored)).collect::<Vec<_>>();
        match self {
            Self::Label(name, value) => if_stored(name, value).unwrap_or(LineCondition::NEVER),
            Self::Escape if !is_verbatim => LineCondition::literal(*br"\u00"),
            Self::Escape => LineCondition::NEVER,
            Self::Line(condition) => condition.clone(),
            Self::All(parts) => LineCondition::all(each(parts)),
            Self::Any(parts) => LineCondition::any(each(parts)),
        }
    }

    /// Adds the labels that must come from the line for the whole condition to hold.
    fn labels(&self, found: &mut Vec<String>) {
        match self {
            Self::Line(_) | Self::Escape => {}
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

/// Derives hints from the filters on parsed values.
pub(crate) fn hints(log: &LogExpr) -> Vec<Hint> {
    let mut out = Vec::new();
    let mut origin = Origin::default();
    for stage in &log.stages {
        let part = origin.node(stage);
        let condition = part.given(false, &|_, _| None);
        if condition != LineCondition::Always {
            let mut absent = Vec::new();
            part.labels(&mut absent);
            out.push(Hint { absent, condition });
        }
        if !origin.advance(stage) {
            break;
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
    /// Some parser that removes colour codes has run. They leave only plain characters next to each other.
    is_uncolored: bool,
    /// Some label has the elements of an array, whose text is not that of the line.
    has_arrays: bool,
    /// Labels set by `label_format`.
    computed: HashSet<&'a str>,
    /// The labels among them that are `true` only if the stored line contains this text.
    line_tests: HashMap<&'a str, &'a str>,
    /// The stems of the labels that `fields` has bound, each with the labels that it may have copied.
    bound: HashMap<&'a str, Vec<String>>,
    /// The stems of the bound labels whose values may come from anywhere.
    untraced: HashSet<&'a str>,
    /// Labels that `line_format` has made the line.
    line_labels: Vec<&'a str>,
}

impl<'a> Origin<'a> {
    /// Advances past `stage`. Returns false if later stages tell nothing about the stored line.
    fn advance(&mut self, stage: &'a Stage) -> bool {
        self.has_arrays |= stage.reads_arrays();
        if !matches!(stage, Stage::LabelFormat(_) | Stage::LabelFilter(_) | Stage::LineFilter(_)) {
            self.line_tests.clear();
        }
        match stage {
            Stage::LineFormat(_) if self.has_arrays => return false,
            Stage::Json(_) | Stage::Logfmt { .. } => (self.parsed, self.unescaped) = (true, true),
            Stage::Regexp(_) | Stage::Pattern(_) => self.parsed = true,
            Stage::Fields(bindings) => {
                (self.parsed, self.unescaped, self.is_uncolored) = (true, true, true);
                bindings.iter().for_each(|binding| self.bind(binding));
            }
            Stage::LabelFormat(formats) => formats.iter().for_each(|format| self.compute(format)),
            Stage::LineFormat(template) if self.parsed && self.line_labels.len() < NESTING_MAX => {
                let Some(label) = only_label(template).filter(|label| self.is_direct(label)) else { return false };
                self.line_labels.push(label);
            }
            stage => return !stage.changes_line(),
        }
        true
    }

    fn compute(&mut self, LabelFormat { label, source }: &'a LabelFormat) {
        let is_new = !self.is_computed(label) && !self.parsed;
        self.computed.insert(label);
        self.line_tests.remove(label.as_str());
        // If a template fails, its label keeps the value that it had. So that may only be a stored one.
        if let LabelFormatSource::Template(template) = source
            && let Some(text) = contained_text(template)
            && is_new
        {
            self.line_tests.insert(label, text);
        }
    }

    fn is_computed(&self, label: &str) -> bool {
        self.computed.contains(label) || label_names::is_reserved(label) || self.untraced.contains(stem(label))
    }

    /// Returns whether the value of `label` can only be stored under its name, or come from the line.
    fn is_direct(&self, label: &str) -> bool {
        !self.is_computed(label) && !self.bound.contains_key(stem(label))
    }

    fn bind(&mut self, binding: &'a Extraction) {
        let sources = binding.bound_labels();
        let is_traced = !self.has_arrays && sources.iter().all(|source| self.is_direct(source));
        if self.bound.insert(stem(&binding.label), sources).is_some() || !is_traced {
            self.untraced.insert(stem(&binding.label));
        }
    }

    /// Returns the condition that `stage` puts on the stored line by testing parsed values.
    fn node(&self, stage: &Stage) -> ConditionNode {
        let node = match stage {
            Stage::LabelFilter(filter) => filter_node(filter, self),
            Stage::LineFilter(filter) if !self.line_labels.is_empty() && !filter.op.is_negative() => {
                self.of_line(&found_by(filter))
            }
            _ => return ConditionNode::ALWAYS,
        };
        let labels =
            self.line_labels.iter().map(|&label| ConditionNode::Label(label.to_owned(), LineCondition::Always));
        ConditionNode::any(labels.chain([node]))
    }

    /// Converts a condition on a parsed value into a condition on its line.
    fn of_line(&self, value: &LineCondition) -> ConditionNode {
        if !self.parsed {
            return ConditionNode::Line(LineCondition::NEVER);
        }
        let copied = as_copied(value);
        if !self.unescaped {
            return ConditionNode::Line(copied);
        }
        // In any case, `k` and `s` also match characters that are not plain.
        let plain = pieces(value, |character, any_case| {
            escapes::is_plain(character) && !(any_case && "kKsS".contains(character))
        });
        let rest = if plain == copied || self.is_uncolored {
            LineCondition::Always
        } else {
            LineCondition::any([copied, LineCondition::literal(*b"\\")])
        };
        ConditionNode::all([
            ConditionNode::any([ConditionNode::Line(plain), ConditionNode::Escape]),
            ConditionNode::Line(rest),
        ])
    }
}

/// Reduces a condition on a label's value to one on the bytes that it was copied from, which may be invalid UTF-8.
fn as_copied(value: &LineCondition) -> LineCondition {
    pieces(value, |character, _| !matches!(character, ' ' | REPLACEMENT))
}

/// Returns the label of a template of the form `{{.label}}`.
fn only_label(template: &str) -> Option<&str> {
    let label = template.strip_circumfix("{{", "}}")?.trim_matches(' ').strip_prefix('.')?;
    (!label.is_empty() && label_names::is_sanitized(label.as_bytes())).then_some(label)
}

/// Returns the text of a template of the form `{{ contains "text" __line__ }}`, if that has no escapes.
fn contained_text(template: &str) -> Option<&str> {
    let call = template.strip_circumfix("{{", "}}")?.trim_matches(' ');
    let quoted = call.strip_circumfix("contains ", " __line__")?.trim_matches(' ');
    quoted.strip_circumfix('"', '"').filter(|text| !text.contains(['"', '\\']))
}

/// Reduces the literals of a condition to their runs of kept characters. `is_kept` also learns whether case is ignored.
fn pieces(value: &LineCondition, is_kept: fn(char, bool) -> bool) -> LineCondition {
    match value {
        LineCondition::Always => LineCondition::Always,
        LineCondition::Literal { bytes, case_insensitive } => {
            let text = text(bytes);
            let pieces = text.split(|character| !is_kept(character, *case_insensitive)).map(str::as_bytes);
            LineCondition::all(pieces.map(|piece| match *case_insensitive {
                true => LineCondition::literal_in_any_case(piece),
                false => LineCondition::literal(piece),
            }))
        }
        LineCondition::All(parts) => LineCondition::all(parts.iter().map(|part| pieces(part, is_kept))),
        LineCondition::Any(parts) => LineCondition::any(parts.iter().map(|part| pieces(part, is_kept))),
    }
}

/// Returns the condition that a label filter puts on the line.
fn filter_node(filter: &LabelFilter, origin: &Origin<'_>) -> ConditionNode {
    match filter {
        LabelFilter::Matcher(matcher) => matcher_part(matcher, origin),
        LabelFilter::And(filters) => ConditionNode::all(filters.iter().map(|filter| filter_node(filter, origin))),
        LabelFilter::Or(filters) => ConditionNode::any(filters.iter().map(|filter| filter_node(filter, origin))),
        LabelFilter::In(_) => ConditionNode::ALWAYS,
        // A number or an address has many spellings, and a conversion error lets the row pass.
        LabelFilter::Number(_) | LabelFilter::Duration(_) | LabelFilter::Bytes(_) | LabelFilter::Ip { .. } => {
            ConditionNode::ALWAYS
        }
    }
}

fn matcher_part(matcher: &Matcher, origin: &Origin<'_>) -> ConditionNode {
    let name = matcher.name();
    if let Some(text) = origin.line_tests.get(name)
        && matcher.op() == MatchOp::Eq
        && matcher.value() == "true"
    {
        let found = ConditionNode::Line(as_copied(&LineCondition::literal(text.as_bytes())));
        return ConditionNode::any([ConditionNode::Label(name.to_owned(), LineCondition::Always), found]);
    }
    if origin.is_computed(name) || matcher.matches_empty() {
        return ConditionNode::ALWAYS;
    }
    let value = match matcher.op() {
        MatchOp::Eq => LineCondition::literal(matcher.value().as_bytes()),
        MatchOp::Re => regex_condition(matcher.value()),
        MatchOp::Ne | MatchOp::NotRe => return ConditionNode::ALWAYS,
    };
    let copied = origin.bound.get(stem(name)).into_iter().flatten().map(String::as_str);
    let stored =
        std::iter::once(name).chain(copied).map(|name| ConditionNode::Label(name.to_owned(), as_copied(&value)));
    ConditionNode::any(stored.chain([origin.of_line(&value)]))
}
