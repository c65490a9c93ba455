//! The filters, parsers and labels through which a query reads lines.

mod backward;

use std::collections::{BTreeMap, BTreeSet};

use skald_model::{HashedSlot, LineTest, ShapeUse, TestedSlot};

use super::{label_test::LabelTest, parser::Parser, reach::Reach, regexp_forms::RegexpForms};
use crate::{
    label_names,
    row::Names,
    syntax::{
        ast::{Conversion, Grouping, LineFilter, LogExpr, RangeAggregation, Stage},
        pattern::PatternToken,
    },
};
use backward::Pass;

/// The way a label affects the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Its exact value matters, for example to the series of a row.
    Compared,
    /// It only tells series apart, for which its hash is enough.
    Hashed,
    /// It provides the sample value, and filters may test it.
    Sampled,
    /// Only filters read it.
    Tested,
    /// It only becomes the line that further `json` stages parse.
    Line,
}

/// The sources and the use of one label.
#[derive(Debug)]
pub(super) struct LabelUse {
    /// The positions of the stages that may set or remove it.
    pub(super) sources: BTreeSet<usize>,
    /// `None` if nothing reads it.
    pub(super) role: Option<Role>,
}

/// The origin of a row's sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Sample {
    /// It is the same for all rows of a group.
    #[default]
    OfGroup,
    /// The length of the stored line.
    Length,
    /// The value of the label that is [`Role::Sampled`].
    Value(Conversion),
}

/// The parts of a line that a query reads, if it does not need the whole line.
#[derive(Debug, Default)]
pub struct FieldPlan {
    /// The filters on stored lines, and their tests with the exact ones first.
    pub(super) line_filters: Vec<LineFilter>,
    pub(super) line_tests: Vec<LineTest>,
    pub(super) reach: Option<Reach>,
    /// All other stages.
    stages: Vec<Stage>,
    /// The parsers among them, by position.
    pub(super) parsers: BTreeMap<usize, Parser>,
    /// Those that also see the text between the values of stored lines.
    pub(super) patterns: Vec<Vec<PatternToken>>,
    pub(super) regexes: Vec<RegexpForms>,
    /// The labels that the query names.
    labels: BTreeMap<String, LabelUse>,
    /// The role of all further labels, if they identify a series.
    others: Option<Role>,
    /// In the order of the pipeline.
    pub(super) label_tests: Vec<LabelTest>,
    pub(super) sample: Sample,
}

impl FieldPlan {
    /// Returns the plan for deciding whether a row passes `log`, or `None` if that needs whole lines.
    pub fn of_filters(log: &LogExpr) -> Option<Self> {
        Pass::default().run(log)
    }

    /// Returns the plan for a range aggregation whose series are identified by `grouping`. If series are hashed, they
    /// keep only the labels in `kept`.
    pub(crate) fn of_aggregation(
        aggregation: &RangeAggregation,
        grouping: Option<&Grouping>,
        kept: Option<&[String]>,
    ) -> Option<Self> {
        Pass::at(aggregation, grouping, kept).run(&aggregation.range.selector)
    }

    /// Returns the stages that are left for the examples of groups, whose rows have passed the line filters.
    pub fn example_stages(&self) -> LogExpr {
        LogExpr { matchers: Vec::new(), stages: self.stages.clone() }
    }

    /// Returns whether the query filters stored lines, for which it may need any column.
    pub fn filters_lines(&self) -> bool {
        !self.line_filters.is_empty()
    }

    /// Returns whether a parser sees the text between the values of stored lines.
    pub(super) fn parses_text(&self) -> bool {
        !self.patterns.is_empty() || !self.regexes.is_empty()
    }

    /// Returns the `logfmt` stages that parse stored lines.
    pub(super) fn stored_logfmt(&self) -> impl Iterator<Item = &Parser> {
        self.parsers.values().filter(|parser| parser.is_stored_logfmt())
    }

    /// Returns the labels that have a role, or `None` if any may.
    pub(super) fn used_labels(&self) -> Option<impl Iterator<Item = (&str, &LabelUse)>> {
        let used = self.labels.iter().filter(|(_, label)| label.role.is_some());
        self.others.is_none().then(|| used.map(|(name, label)| (name.as_str(), label)))
    }

    /// Returns the role of a field or metadata key. `taken` has the page's stream label and metadata names.
    pub(super) fn role(&self, name: &str, taken: &[String]) -> Option<Role> {
        // A field whose name is taken is renamed, and so survives removal of the original name. The pipeline itself
        // may have taken a generated name.
        let is_taken = taken.iter().any(|taken| taken == name);
        if is_taken || self.others.is_some() && label_names::may_be_generated(name) {
            return Some(Role::Compared);
        }
        self.labels.get(name).map_or(self.others, |label| label.role)
    }

    /// Returns whether `name` is read in another way if a stream or its metadata has it.
    pub(super) fn is_renamable(&self, name: &str) -> bool {
        match self.role(name, &[]) {
            Some(Role::Compared) => self.test_of(name, &[]).is_some(),
            Some(_) => true,
            None => self.others.is_some(),
        }
    }

    /// Returns the number of the test that the field `name` meets. If the name is taken, filters test another label.
    pub(super) fn test_of(&self, name: &str, taken: &[String]) -> Option<usize> {
        let test = self.label_tests.iter().position(|test| test.label == name);
        test.filter(|_| taken.iter().all(|taken| taken != name))
    }

    /// Adds a slot that is the whole value of the label `name`, its only source, and part of no other label.
    pub(super) fn use_slot(&self, slot: usize, name: &str, taken: &[String], used: &mut ShapeUse) {
        match self.role(name, taken) {
            Some(Role::Compared | Role::Line) => used.compared.push(slot),
            Some(Role::Hashed) => used.hashed.push(HashedSlot { slot, name_hash: Names::hash_of(name) }),
            Some(Role::Sampled) => used.sampled = Some(slot),
            Some(Role::Tested) | None => {}
        }
        used.tested.extend(self.test_of(name, taken).map(|test| TestedSlot { slot, test }));
    }
}

#[cfg(test)]
mod tests;
