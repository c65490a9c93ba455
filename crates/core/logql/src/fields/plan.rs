//! The filters, parsers and labels through which a query reads lines.

mod build;

use std::collections::BTreeSet;

use skald_model::{HashedSlot, LineCondition, LineTest, ShapeUse, TestedSlot};

use super::{label_test::LabelTest, reach::Reach, regexp_forms::RegexpForms};
use crate::{
    label_names,
    row::Names,
    stage::path::{self, Step},
    syntax::{
        ast::{Conversion, Grouping, LineFilter, LogExpr, RangeAggregation, Stage},
        pattern::PatternToken,
    },
};
use build::PlanBuilder;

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
    /// It only becomes the line, see [`FieldPlan::inner_label`].
    Line,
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
    /// The `json` and `logfmt` stages that parse stored lines.
    pub(super) parsers: Vec<Stage>,
    pub(super) patterns: Vec<Vec<PatternToken>>,
    pub(super) regexes: Vec<RegexpForms>,
    /// The label that `line_format` makes the line, as in `json | line_format "{{.log}}" | json`, and the `json` stages
    /// that follow. Set only if nothing else reads that line.
    pub(super) inner_label: Option<String>,
    pub(super) inner_parsers: Vec<Stage>,
    /// Every line in which `logfmt` finds a used label meets this, also if it has another syntax.
    pub(super) stray_pairs: Option<LineCondition>,
    /// Whether the parsers are `json | logfmt`, in which the second cannot replace a label of the first.
    pub(super) is_json_first: bool,
    /// Captures filtered directly after the only parser, each with the prefixes that its value may start with.
    pub(super) prefixes: Vec<(String, Vec<Vec<u8>>)>,
    pub(super) label_tests: Vec<LabelTest>,
    /// Labels whose exact values stages or series use.
    named: BTreeSet<String>,
    /// If set, all labels except these identify a series.
    all_but: Option<BTreeSet<String>>,
    /// True if labels that only identify a series are hashed in their columns.
    hashes: bool,
    pub(super) unwrapped: Option<(String, Conversion)>,
    pub(super) reads_lengths: bool,
}

impl FieldPlan {
    /// Returns the plan for deciding whether a row passes `log`, or `None` if that needs whole lines.
    pub fn of_filters(log: &LogExpr) -> Option<Self> {
        Some(PlanBuilder::of(log)?.finish())
    }

    /// Returns the plan for a range aggregation whose series are identified by `grouping`.
    pub(crate) fn of_aggregation(aggregation: &RangeAggregation, grouping: Option<&Grouping>) -> Option<Self> {
        let mut builder = PlanBuilder::of(&aggregation.range.selector)?;
        builder.add_aggregation(aggregation, grouping)?;
        Some(builder.finish())
    }

    /// Returns the plan for a range aggregation whose series are told apart by a hash of all their labels, and keep only
    /// those in `kept`.
    pub(crate) fn of_hashed_aggregation(aggregation: &RangeAggregation, kept: &[String]) -> Option<Self> {
        let mut builder = PlanBuilder::of(&aggregation.range.selector)?;
        builder.add_aggregation(aggregation, None)?;
        builder.hash_all_but(kept);
        Some(builder.finish())
    }

    /// Returns the stages that are left for the examples of groups, whose rows have passed the line filters.
    pub fn example_stages(&self) -> LogExpr {
        LogExpr { matchers: Vec::new(), stages: self.stages.clone() }
    }

    /// Returns whether the query filters stored lines, for which it may need any column.
    pub fn filters_lines(&self) -> bool {
        !self.line_filters.is_empty()
    }

    /// Returns the number of `pattern` and `regexp` stages, which also see the text between the values.
    pub(super) fn text_parsers(&self) -> usize {
        self.patterns.len() + self.regexes.len()
    }

    /// Returns the role of a field or metadata key. `taken` has the page's stream label and metadata names.
    pub(super) fn role(&self, name: &str, taken: &[String]) -> Option<Role> {
        // A field whose name is taken is renamed, and so survives removal of the original name.
        let is_renamed = taken.iter().any(|taken| taken == name);
        if self.named.contains(name) || is_renamed {
            return Some(Role::Compared);
        }
        if self.unwrapped.as_ref().is_some_and(|(label, _)| label == name) {
            return Some(Role::Sampled);
        }
        let is_tested = self.label_tests.iter().any(|test| test.label == name);
        match &self.all_but {
            // The same applies to a field whose name the pipeline itself may have taken.
            Some(_) if label_names::may_be_generated(name) => return Some(Role::Compared),
            Some(removed) if !removed.contains(name) => {
                return Some(if self.hashes && !is_tested { Role::Hashed } else { Role::Compared });
            }
            _ if is_tested => return Some(Role::Tested),
            _ => {}
        }
        (self.inner_label.as_deref() == Some(name)).then_some(Role::Line)
    }

    /// Adds a slot that is the whole value of the label `name`, its only source, and part of no other label.
    pub(super) fn use_slot(&self, slot: usize, name: &str, taken: &[String], used: &mut ShapeUse) {
        match self.role(name, taken) {
            Some(Role::Compared | Role::Line) => used.compared.push(slot),
            Some(Role::Hashed) => used.hashed.push(HashedSlot { slot, name_hash: Names::hash_of(name) }),
            Some(Role::Sampled) => used.sampled = Some(slot),
            Some(Role::Tested) | None => {}
        }
        if !taken.iter().any(|taken| taken == name) {
            let test = self.label_tests.iter().position(|test| test.label == name);
            used.tested.extend(test.map(|test| TestedSlot { slot, test }));
        }
    }

    /// Returns whether the role of `name` changes if a stream or its metadata has it.
    pub(super) fn is_renamable(&self, name: &str) -> bool {
        self.hashes || self.renamable().any(|renamable| renamable == name)
    }

    /// Returns such names, apart from the hashed ones.
    fn renamable(&self) -> impl Iterator<Item = &str> + Clone {
        let unwrapped = self.unwrapped.iter().map(|(label, _)| label);
        let filtered = self.prefixes.iter().map(|(label, _)| label);
        let tested = self.label_tests.iter().map(|test| &test.label);
        let removed = self.all_but.iter().flatten();
        removed.chain(unwrapped).chain(filtered).chain(tested).chain(&self.inner_label).map(String::as_str)
    }

    /// Returns the labels that have a role, or `None` if any may.
    pub(super) fn labels(&self) -> Option<BTreeSet<&str>> {
        self.all_but.is_none().then(|| self.named.iter().map(String::as_str).chain(self.renamable()).collect())
    }

    /// Returns whether a used label may come from within the JSON object under `key`.
    pub(super) fn may_look_into(&self, key: &str) -> bool {
        let mut paths = self.parsers.iter().chain(&self.inner_parsers).flat_map(|parser| match parser {
            Stage::Json(extractions) => extractions.as_slice(),
            _ => &[],
        });
        paths.any(|path| path.source.contains(key) || path.source.contains('\\'))
            || self.labels().is_none_or(|labels| labels.iter().any(|label| label.contains(key)))
    }

    /// Returns the keys that paths select in the JSON object under `key`, or `None` if the query may read any.
    pub(super) fn members_read(&self, key: &str) -> Option<Vec<String>> {
        if self.reads_lengths || self.inner_label.is_some() || self.text_parsers() > 0 {
            return None;
        }
        let mut members = Vec::new();
        for parser in &self.parsers {
            let Stage::Json(extractions) = parser else { return None };
            // Without paths, the parser reads all keys.
            extractions.first()?;
            for extraction in extractions {
                for pair in path::parse(&extraction.source).ok()?.windows(2) {
                    match pair {
                        [Step::Field(outer), Step::Field(member)] if outer == key => members.push(member.clone()),
                        _ => {}
                    }
                }
            }
        }
        members.sort_unstable();
        members.dedup();
        let is_plain = |member: &String| {
            member.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
                && !member.contains(['"', '\\'])
        };
        members.iter().all(is_plain).then_some(members)
    }
}
