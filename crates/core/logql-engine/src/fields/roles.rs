//! The filters, parsers and labels through which a query reads lines.

mod backward;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use skald_logql::{
    label_names,
    row::Names,
    stage::search::Terms,
    syntax::{
        ast::{Conversion, Extraction, Grouping, LineFilter, LogExpr, RangeAggregation, Stage},
        pattern::PatternToken,
    },
};
use skald_model::{
    HashedSlot, KeyedSlot, LineTest, MetadataRole, MetadataUse, PathUse, PathValue, QueryProfile, ShapeUse, TestedSlot,
};

use super::{
    label_test::LabelTest,
    parser::{Input, Parser},
    reach::Reach,
    regexp_forms::RegexpForms,
};
use backward::Pass;

/// The way a label affects the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Its exact value matters, for example to a template.
    Compared,
    /// It names the series of a row, and filters may test it.
    Keyed,
    /// It only tells series apart, for which its hash is enough.
    Hashed,
    /// The same, but filters test it. Examples must show it, which they do for hashed metadata but not for hashed slots.
    HashedAndTested,
    /// It provides the sample value, and filters may test it.
    Sampled,
    /// Only filters read it.
    Tested,
    /// It only becomes the line that further parsers read.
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
    /// The same, as a number, a duration or a size.
    Quantity,
}

/// A parser that is matched against the text of a shape.
#[derive(Debug)]
pub(super) enum TextParser {
    Pattern(Vec<PatternToken>),
    Regexp(RegexpForms),
}

/// The parts of a line that a query reads, if it does not need the whole line.
#[derive(Debug, Default)]
pub struct FieldPlan {
    /// The filters on stored lines, the filters on lines without their colours, and the tests of both, the exact ones first.
    pub(super) line_filters: Vec<LineFilter>,
    pub(super) uncolored_filters: Vec<LineFilter>,
    pub(super) line_tests: Vec<LineTest>,
    pub(super) reach: Option<Reach>,
    /// The `search` stages.
    pub(super) search: Option<Arc<Terms>>,
    /// All other stages.
    stages: Vec<Stage>,
    /// True if they remove the colours of stored lines. The analysis then holds for the shapes that have none.
    pub(super) decolorizes: bool,
    /// The same for `unpack`, and the shapes that [are packed](super::packed::is_packed).
    pub(super) unpacks: bool,
    /// The parsers among them, by position.
    pub(super) parsers: BTreeMap<usize, Parser>,
    /// The parsers that also see the text between the values of a shape, each with the line that it reads.
    pub(super) text_parsers: Vec<(Input, TextParser)>,
    /// The labels that the query names.
    labels: BTreeMap<String, LabelUse>,
    /// The role of all further labels, if they identify a series.
    others: Option<Role>,
    /// The labels that are [`Role::Keyed`].
    keyed: Vec<String>,
    /// In the order of the pipeline.
    pub(super) label_tests: Vec<LabelTest>,
    pub(super) sample: Sample,
    /// See [`QueryProfile::separates_streams`].
    pub(super) separates_streams: bool,
    /// True if it describes the line alone, as if rows had neither stream labels nor metadata.
    pub(super) ignores_labels: bool,
    /// All readers of the plan share it, and so the analysis of each page.
    pub(super) profile: OnceLock<Arc<QueryProfile>>,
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

    /// Returns the plan for the labels `keyed` of the rows that pass `log`, with the label `ranked` as their sample.
    pub(crate) fn of_labels(log: &LogExpr, keyed: &[String], ranked: Option<&str>) -> Option<Self> {
        Pass::at_labels(keyed, ranked).run(log)
    }

    /// Returns the plan for the fields `names` of stored lines. Examples have all values of a field that is not keyed.
    pub(crate) fn of_line_fields(names: &[String]) -> Option<Self> {
        let log = LogExpr { matchers: Vec::new(), stages: vec![Stage::Fields(Vec::new())] };
        Some(Self { ignores_labels: true, ..Self::of_labels(&log, names, None)? })
    }

    /// Returns the stages that are left for the examples of groups, whose rows have passed the filters on stored lines.
    pub fn example_stages(&self) -> LogExpr {
        LogExpr { matchers: Vec::new(), stages: self.stages.clone() }
    }

    /// Returns whether searches for literals decide all its filters on stored lines, so that they need few columns.
    pub fn searches_decide(&self) -> bool {
        self.line_tests.iter().all(|test| test.is_exact)
    }

    /// Returns whether a parser sees the text between the values of stored lines.
    pub(super) fn parses_text(&self) -> bool {
        !self.text_parsers.is_empty()
    }

    /// Returns whether a parser reads stored lines.
    pub(super) fn parses_lines(&self) -> bool {
        self.parsers.values().any(|parser| parser.input == Input::Stored)
    }

    /// Returns whether a parser is `fields`.
    pub(super) fn reads_any_format(&self) -> bool {
        self.parsers.values().any(|parser| matches!(parser.stage, Stage::Fields(_)))
    }

    /// Returns the arguments of that parser.
    pub(super) fn bindings(&self) -> &[Extraction] {
        let mut stages = self.parsers.values().map(|parser| &parser.stage);
        stages
            .find_map(|stage| if let Stage::Fields(bindings) = stage { Some(&bindings[..]) } else { None })
            .unwrap_or(&[])
    }

    /// Returns the names that select the fields which that parser reads, or `None` if the query has no such parser.
    pub(super) fn field_names(&self) -> Option<Vec<String>> {
        let labels = self.used_labels()?;
        if !self.reads_any_format() {
            return None;
        }
        Some(match self.bindings() {
            [] => labels.map(|(name, _)| name.to_owned()).collect(),
            bindings => bindings.iter().flat_map(Extraction::bound_fields).collect(),
        })
    }

    /// Returns the labels whose values storage passes beside its groups, in the order of their numbers.
    pub(crate) fn keyed_labels(&self) -> &[String] {
        &self.keyed
    }

    /// Returns whether `pattern` or `regexp` may set the label `name`.
    pub(super) fn has_text_source(&self, name: &str) -> bool {
        self.parsers.values().any(|parser| parser.reads_text() && parser.may_set(name))
    }

    /// Returns the used labels that `json` may set.
    pub(super) fn labels_with_json_source(&self) -> impl Iterator<Item = String> {
        let is_json = |at: &usize| self.parsers.get(at).is_some_and(|parser| parser.json_paths().is_some());
        let labels =
            self.labels.iter().filter(move |(_, label)| label.role.is_some() && label.sources.iter().any(is_json));
        labels.map(|(name, _)| name.clone())
    }

    /// Returns the use of a metadata key that is no stream label. Where a row has it, parsers leave its name alone.
    pub(super) fn metadata_use(&self, name: &str) -> MetadataUse {
        let label = self.labels.get(name);
        let role = label.map_or(self.others, |label| label.role);
        let sources = label.iter().flat_map(|label| &label.sources);
        let is_changed = sources.clone().any(|position| !self.parsers.contains_key(position));
        let may_be_removed = label.is_none() && self.stages.iter().any(|stage| matches!(stage, Stage::Keep(_)));
        if label_names::may_be_generated(name) || role.is_some() && (is_changed || may_be_removed) {
            return MetadataUse::COMPARED;
        }
        let role = match role {
            Some(Role::Compared | Role::Line) => MetadataRole::Compared,
            Some(Role::Keyed) => self.key_of(name).map_or(MetadataRole::Compared, MetadataRole::Keyed),
            Some(Role::Hashed | Role::HashedAndTested) => MetadataRole::Hashed(Names::hash_of(name)),
            Some(Role::Sampled) => MetadataRole::Sampled,
            Some(Role::Tested) | None => MetadataRole::Tested,
        };
        MetadataUse { role, test: self.test_of(name, &[]), is_only_source: sources.count() == 0 }
    }

    /// Returns the number of a keyed label.
    pub(crate) fn key_of(&self, name: &str) -> Option<usize> {
        self.keyed.iter().position(|keyed| keyed == name)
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
        if taken.iter().all(|taken| taken != name) { test } else { None }
    }

    /// Returns the use of a `value` that is the only source of the label `name`, and gives no other. If the parser `unescapes`
    /// it as storage does, storage can give the label of a value with escapes.
    pub(super) fn use_path(
        &self,
        value: &PathValue<'_>,
        name: &str,
        taken: &[String],
        unescapes: bool,
        hides_pair: bool,
    ) -> PathUse {
        let mut slots = ShapeUse::default();
        if value.is_slot {
            self.use_slot(0, name, taken, &mut slots);
            slots.keyed.iter_mut().for_each(|keyed| keyed.unescapes = unescapes);
        } else if value.slots > 0 && self.label_tests.iter().any(|test| test.label == name && test.required != 0) {
            // A search of the shapes rules out most rows, where grouping by the parts of a string would not.
            return PathUse::Doubtful;
        } else {
            slots.compared.extend(0..value.slots);
        }
        PathUse::Read { slots, hides_pair }
    }

    /// Adds a slot that is the whole value of the label `name`, its only source, and part of no other label.
    pub(super) fn use_slot(&self, slot: usize, name: &str, taken: &[String], used: &mut ShapeUse) {
        match self.role(name, taken) {
            Some(Role::Compared | Role::HashedAndTested | Role::Line) => used.compared.push(slot),
            Some(Role::Keyed) => {
                used.keyed.extend(self.key_of(name).map(|key| KeyedSlot { slot, key, unescapes: false }))
            }
            Some(Role::Hashed) => used.hashed.push(HashedSlot { slot, name_hash: Names::hash_of(name) }),
            Some(Role::Sampled) => used.sampled = Some(slot),
            Some(Role::Tested) | None => {}
        }
        used.tested.extend(self.test_of(name, taken).map(|test| TestedSlot { slot, test }));
    }
}

#[cfg(test)]
mod tests;
