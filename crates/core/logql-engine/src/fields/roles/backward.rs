//! One pass from the result of a query back to the stored line, which gives each label its sources and its role.
//!
//! At each stage, the plan describes the needs of all later ones. The stage adds what it reads, and cancels the needs
//! for what it removes. A label has one role for all its sources, so that must suit each of its readers.

use std::{collections::BTreeSet, sync::Arc};

use skald_logql::{
    analysis::{stored_filters, with_filters_first},
    label_names,
    required::{decided_by, found_by, words_of},
    row::{NameId, Names},
    stage::{decolorize::ESCAPE, search::Terms, unpack::ENTRY},
    syntax::{
        ast::{
            Grouping, LabelFilter, LabelFormat, LabelFormatSource, LineFilter, LogExpr, NameOrMatcher,
            RangeAggregation, RangeOp, Stage,
        },
        pattern,
    },
};
use skald_model::{LineCondition, LineTest};
use skald_template::{LabelId, Template};

use super::{FieldPlan, LabelUse, Role, Sample, TextParser};
use crate::fields::{
    label_test::LabelTest,
    parser::{Input, Parser},
    reach::Reach,
    regexp_forms::RegexpForms,
};

/// Queries with more stages read whole lines. This and the next limit the work per shape and page.
const STAGES_MAX: usize = 32;
const LABEL_TESTS_MAX: usize = 16;
const SEARCH_TERMS_MAX: usize = 16;
/// A template that joins this many values of a stored line stays below the limit on its output.
const JOINED_PARTS_MAX: usize = 8;

#[derive(Default)]
pub(super) struct Pass {
    plan: FieldPlan,
    /// The position of the current stage.
    position: usize,
    /// Whether a later stage needs all of the current line.
    reads_line: bool,
}

impl Pass {
    /// Begins at a range aggregation, see [`FieldPlan::of_aggregation`].
    pub(super) fn at(aggregation: &RangeAggregation, grouping: Option<&Grouping>, kept: Option<&[String]>) -> Self {
        let mut pass = Self::default();
        pass.plan.separates_streams = aggregation.op.orders_samples();
        let unwrap = aggregation.range.unwrap.as_ref();
        let listed = grouping.iter().flat_map(|grouping| &grouping.labels);
        if grouping.is_some_and(|grouping| !grouping.without) {
            listed.for_each(|name| pass.label(name).role = Some(Role::Keyed));
        } else {
            pass.plan.others = Some(if kept.is_some() { Role::Hashed } else { Role::Compared });
            listed.chain(unwrap.map(|unwrap| &unwrap.label)).for_each(|name| pass.label(name).role = None);
            kept.into_iter().flatten().for_each(|name| pass.label(name).role = Some(Role::Keyed));
        }
        if let Some(unwrap) = unwrap {
            pass.read(&unwrap.label, Role::Sampled);
            pass.plan.sample = Sample::Value(unwrap.conversion);
            unwrap.filters.iter().rev().for_each(|filter| pass.label_filter(filter, false));
        } else if matches!(aggregation.op, RangeOp::BytesOverTime | RangeOp::BytesRate) {
            pass.plan.sample = Sample::Length;
        }
        pass
    }

    /// Begins at some labels of each row, see [`FieldPlan::of_labels`].
    pub(super) fn at_labels(keyed: &[String], ranked: Option<&str>) -> Self {
        let mut pass = Self::default();
        keyed.iter().for_each(|name| pass.label(name).role = Some(Role::Keyed));
        if let Some(name) = ranked {
            pass.read(name, Role::Sampled);
            pass.plan.sample = Sample::Quantity;
        }
        pass
    }

    /// Goes back through the stages of `log`. Returns `None` if they need whole lines.
    pub(super) fn run(mut self, log: &LogExpr) -> Option<FieldPlan> {
        // The values of a field are alike in a group, but `unwrap` would take them out of the order of their rows.
        let unwraps = matches!(self.plan.sample, Sample::Value(_));
        let needs_lines = |stage: &Stage| stage.reads_arrays() && (unwraps || !matches!(stage, Stage::Fields(_)));
        if log.stages.len() > STAGES_MAX || log.stages.iter().any(needs_lines) {
            return None;
        }
        let mut stages = with_filters_first(log).stages;
        self.stored_filters(&mut stages)?;
        for (position, stage) in stages.iter().enumerate().rev() {
            self.position = position;
            self.stage(stage, &stages[..position])?;
        }
        if self.reads_line || self.plan.reads_any_format() && !self.can_locate_fields() {
            return None;
        }
        self.compare_untraceable();
        self.remove_idle_tests();

        let reach = Reach::of(self.plan.line_filters.iter().chain(&self.plan.uncolored_filters));
        let mut plan = FieldPlan { stages, reach, ..self.plan };
        plan.line_tests.sort_by_key(|test| !test.is_exact);
        plan.keyed = plan
            .labels
            .iter()
            .filter(|(_, label)| label.role == Some(Role::Keyed))
            .map(|(name, _)| name.clone())
            .collect();
        for parser in plan.parsers.values().filter(|parser| parser.input != Input::Formatted) {
            let text_parser = match &parser.stage {
                Stage::Pattern(text) => TextParser::Pattern(pattern::tokens(text).ok()?),
                Stage::Regexp(text) => TextParser::Regexp(RegexpForms::of(text)?),
                _ => continue,
            };
            plan.text_parsers.push((parser.input.clone(), text_parser));
        }
        Some(plan)
    }

    /// Returns whether columns can stand for the lines that `fields` reads. Without arguments, the stage could set any label
    /// of another parser, so it must be the only parser. With arguments, `json` and `logfmt` may read the same line.
    fn can_locate_fields(&self) -> bool {
        let FieldPlan { parsers, others, .. } = &self.plan;
        let unprobed = parsers.values().filter(|parser| !parser.is_probed()).count();
        others.is_none()
            && unprobed == 1
            && parsers.values().all(|parser| parser.input == Input::Stored)
            && (parsers.len() == 1 || !self.plan.bindings().is_empty())
    }

    /// Takes the filters that storage applies out of `stages`. Returns `None` if it cannot search for so many terms.
    fn stored_filters(&mut self, stages: &mut Vec<Stage>) -> Option<()> {
        let (mut searches, mut is_uncolored) = (Vec::new(), false);
        for stage in stages.drain(..stored_filters(stages)) {
            match stage {
                Stage::LineFilter(filter) => self.stored_filter(filter, is_uncolored),
                Stage::Search(search) => searches.push(search),
                _ => is_uncolored = true,
            }
        }
        if is_uncolored {
            stages.insert(0, Stage::Decolorize);
        }
        let terms = Terms::of(&searches);
        (terms.list.len() <= SEARCH_TERMS_MAX).then_some(())?;
        self.plan.search = (!searches.is_empty()).then(|| Arc::new(terms));
        Some(())
    }

    fn stored_filter(&mut self, filter: LineFilter, is_uncolored: bool) {
        let exact = decided_by(&filter);
        let (is_exact, is_negative) = (exact.is_some() && !is_uncolored, filter.op.is_negative());
        if !is_negative && exact == Some(LineCondition::Always) {
            return;
        }
        let mut condition = exact.unwrap_or_else(|| found_by(&filter));
        if is_uncolored {
            condition = LineCondition::any([condition, LineCondition::literal([ESCAPE])]);
        }
        let words = if is_exact || is_uncolored { None } else { words_of(&filter) };
        self.plan.line_tests.push(LineTest { condition, is_exact, is_negative, words });
        if is_uncolored { &mut self.plan.uncolored_filters } else { &mut self.plan.line_filters }.push(filter);
    }

    fn stage(&mut self, stage: &Stage, earlier: &[Stage]) -> Option<()> {
        match stage {
            Stage::LabelFilter(filter) => self.label_filter(filter, true),
            Stage::LabelFormat(formats) => formats.iter().try_for_each(|format| self.label_format(format))?,
            Stage::LineFormat(template) => self.line_format(template, earlier)?,
            Stage::Drop(items) => items.iter().for_each(|item| match item {
                NameOrMatcher::Name(name) => self.remove(name),
                NameOrMatcher::Matcher(matcher) => self.change(matcher.name()),
            }),
            Stage::Keep(items) => self.keep(items),
            Stage::Json(_) | Stage::Logfmt { .. } | Stage::Pattern(_) | Stage::Regexp(_) => self.parser(stage),
            Stage::Fields(bindings) => {
                self.parser(stage);
                for binding in bindings {
                    self.change(&binding.label);
                    binding.bound_labels().iter().for_each(|label| self.read(label, Role::Compared));
                }
            }
            Stage::Unpack => self.unpack(earlier)?,
            // It leaves the lines of most shapes as they are.
            Stage::Decolorize if self.plan.sample != Sample::Length && !earlier.iter().any(Stage::changes_line) => {
                self.plan.decolorizes = true;
            }
            Stage::LineFilter(_) | Stage::Decolorize => self.reads_line = true,
            Stage::Search(_) | Stage::Result(_) => {}
        }
        Some(())
    }

    /// Notes `unpack` as the stages that [packed](crate::fields::packed) shapes cannot tell from it. These also make a
    /// label of the entry, which nothing else may read.
    fn unpack(&mut self, earlier: &[Stage]) -> Option<()> {
        let reads_only_labels = |stage: &Stage| {
            matches!(stage, Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_) | Stage::Decolorize)
        };
        let names_entry =
            self.plan.others.is_some() || self.plan.labels.keys().any(|name| label_names::stem(name) == ENTRY);
        if names_entry || !earlier.iter().all(reads_only_labels) {
            return None;
        }
        if self.reads_line || self.plan.sample == Sample::Length || !self.plan.parsers.is_empty() {
            self.line_format(&format!("{{{{.{ENTRY}}}}}"), earlier)?;
        }
        self.parser(&Stage::Json(Vec::new()));
        self.plan.unpacks = true;
        Some(())
    }

    fn parser(&mut self, stage: &Stage) {
        // It reads the stored line, unless the pass still meets a `line_format`.
        let parser = Parser::of_stored_lines(stage);
        for (_, label) in self.plan.labels.iter_mut().filter(|(name, _)| parser.may_set(name)) {
            label.sources.insert(self.position);
        }
        self.plan.parsers.insert(self.position, parser);
    }

    /// Adds the comparisons of `filter`. If it `is_required`, a row that fails it is dropped.
    fn label_filter(&mut self, filter: &LabelFilter, is_required: bool) {
        match filter {
            LabelFilter::And(parts) => parts.iter().rev().for_each(|part| self.label_filter(part, is_required)),
            LabelFilter::Or(parts) => parts.iter().rev().for_each(|part| self.label_filter(part, false)),
            LabelFilter::Matcher(matcher) => self.comparison(matcher.name(), filter, is_required),
            LabelFilter::Number(comparison) => self.comparison(&comparison.name, filter, is_required),
            LabelFilter::Duration(comparison) => self.comparison(&comparison.name, filter, is_required),
            LabelFilter::Bytes(comparison) => self.comparison(&comparison.name, filter, is_required),
            LabelFilter::Ip { name, .. } => self.comparison(name, filter, is_required),
            LabelFilter::In(inner) => self.read(&inner.name, Role::Compared),
        }
    }

    fn comparison(&mut self, name: &str, comparison: &LabelFilter, is_required: bool) {
        // Errors come from no slot.
        if label_names::is_reserved(name) {
            return;
        }
        // The value in a column may belong to a later parser, which this filter never sees.
        let is_required = is_required && !self.is_parsed_later(name);
        if self.plan.others == Some(Role::Hashed) && !self.plan.labels.contains_key(name) {
            self.label(name).role = Some(Role::HashedAndTested);
        }
        let tests = &mut self.plan.label_tests;
        let existing = take_test(tests, name);
        if tests.len() == LABEL_TESTS_MAX {
            return self.read(name, Role::Compared);
        }
        let mut test = existing.unwrap_or_else(|| LabelTest::new(name));
        let role = if test.add(comparison, is_required) { Role::Tested } else { Role::Compared };
        tests.insert(0, test);
        self.read(name, role);
    }

    fn label_format(&mut self, format: &LabelFormat) -> Option<()> {
        // The label keeps its value if the source is missing or the template fails.
        self.change(&format.label);
        match &format.source {
            LabelFormatSource::Label(source) => self.change(source),
            LabelFormatSource::Template(text) => {
                let (template, names) = parse_template(text)?;
                names.iter().for_each(|name| self.read(name, Role::Compared));
                self.reads_line |= template.reads_line();
            }
        }
        Some(())
    }

    fn line_format(&mut self, text: &str, earlier: &[Stage]) -> Option<()> {
        let (template, names) = parse_template(text)?;
        // A computed label may be long enough to fail the template.
        let parts = template.joined_parts().filter(|&parts| parts <= JOINED_PARTS_MAX);
        let may_fail = parts.is_none() || names.iter().any(|name| is_computed(name, earlier));
        if self.plan.sample == Sample::Length {
            self.plan.sample = Sample::OfGroup;
            self.reads_line = true;
        }
        let readers: Vec<_> = self.plan.parsers.values_mut().filter(|parser| parser.input == Input::Stored).collect();
        let is_read = self.reads_line || !readers.is_empty();
        let is_only_json = readers.iter().all(|parser| parser.json_paths().is_some());
        let is_only_text = readers.iter().all(|parser| match &parser.stage {
            Stage::Regexp(text) => RegexpForms::of(text).is_some(),
            stage => matches!(stage, Stage::Pattern(_)) || parser.is_lenient_logfmt(),
        });
        let is_only_parsed = !self.reads_line && (is_only_json || is_only_text);
        let (input, role) = match &names[..] {
            [name] if parts == Some(1) && !may_fail && is_only_parsed => (Input::Label(name.clone()), Role::Line),
            _ => (Input::Formatted, Role::Compared),
        };
        readers.into_iter().for_each(|parser| parser.input = input.clone());
        names.iter().for_each(|name| self.read(name, role));
        // A template that fails leaves the line as it is.
        self.reads_line = template.reads_line() || may_fail && is_read;
        Some(())
    }

    fn keep(&mut self, items: &[NameOrMatcher]) {
        let listed: BTreeSet<&str> = items.iter().map(NameOrMatcher::name).collect();
        let unlisted: Vec<String> =
            self.plan.labels.keys().filter(|name| !listed.contains(&name[..])).cloned().collect();
        unlisted.iter().for_each(|name| self.remove(name));
        for item in items {
            match item {
                // With an entry of its own, the label keeps the role of the others.
                NameOrMatcher::Name(name) => _ = self.label(name),
                NameOrMatcher::Matcher(matcher) => self.change(matcher.name()),
            }
        }
        if self.plan.parsers.is_empty() {
            self.plan.others = None;
        }
    }

    /// Notes that the current stage reads a label in the way of `role`.
    fn read(&mut self, name: &str, role: Role) {
        let label = self.label(name);
        label.role = match (label.role, role) {
            (None, _) => Some(role),
            (Some(Role::Keyed | Role::HashedAndTested | Role::Sampled | Role::Tested), Role::Tested) => label.role,
            _ => Some(Role::Compared),
        };
    }

    /// Notes that the current stage may give a label another value, or none, depending on the row.
    fn change(&mut self, name: &str) {
        self.read(name, Role::Compared);
        self.overwrite(name);
    }

    /// Notes that the current stage removes a label from all rows.
    fn remove(&mut self, name: &str) {
        if !self.is_parsed_later(name) {
            self.label(name).role = None;
            take_test(&mut self.plan.label_tests, name);
        } else if matches!(self.label(name).role, Some(Role::Line | Role::Keyed)) {
            // The slots of the removed value must not pass for the slots of the label that is parsed later.
            self.read(name, Role::Compared);
        }
        self.overwrite(name);
    }

    /// Makes the current stage a source of a label. Later filters may then not see the value in its column.
    fn overwrite(&mut self, name: &str) {
        let position = self.position;
        self.label(name).sources.insert(position);
        self.plan.label_tests.iter_mut().filter(|test| test.label == name).for_each(|test| test.required = 0);
    }

    fn is_parsed_later(&self, name: &str) -> bool {
        self.plan.parsers.values().any(|parser| parser.may_set(name))
    }

    /// Returns the entry of a label. Up to here it was one of the others, which only series read.
    fn label(&mut self, name: &str) -> &mut LabelUse {
        let FieldPlan { labels, parsers, others, .. } = &mut self.plan;
        labels.entry(name.to_owned()).or_insert_with(|| LabelUse {
            sources: parsers.iter().filter(|(_, parser)| parser.may_set(name)).map(|(&at, _)| at).collect(),
            role: others.map(|_| Role::Compared),
        })
    }

    /// Compares the labels that cannot be traced to one slot, since storage tests, converts and hashes single slots.
    fn compare_untraceable(&mut self) {
        let FieldPlan { labels, parsers, others, .. } = &mut self.plan;
        let untraceable = labels.iter().filter(|(name, label)| {
            let sources: Vec<&Parser> = label.sources.iter().filter_map(|at| parsers.get(at)).collect();
            // A probe sees its parsers together, whereas each text parser is matched on its own. It can only be told
            // the labels that `json` sets in a shape.
            let (probed, unprobed): (Vec<&Parser>, Vec<&Parser>) =
                sources.iter().partition(|parser| parser.is_probed());
            let is_visible = match unprobed[..] {
                [] => true,
                [parser] if matches!(parser.stage, Stage::Fields(_)) => probed.is_empty(),
                [parser] if label.role == Some(Role::Line) => parser.input == Input::Stored && probed.is_empty(),
                [parser] => parser.reads_text() && probed.iter().all(|parser| parser.json_paths().is_some()),
                _ => false,
            };
            label.role.is_some() && (!is_visible || label_names::may_be_generated(name))
        });
        let untraceable: Vec<String> = untraceable.map(|(name, _)| name.clone()).collect();
        // Example lines lack the hashed labels, so a second parser could set them. Paths unescape in their own way.
        if parsers.len() > 1 || !parsers.values().all(Parser::takes_all_keys) {
            *others = others.map(|_| Role::Compared);
        }
        for name in &untraceable {
            take_test(&mut self.plan.label_tests, name);
            label_names::influences(name).for_each(|name| self.read(name, Role::Compared));
        }
    }

    /// Removes the tests that neither save rows nor groups.
    fn remove_idle_tests(&mut self) {
        let FieldPlan { labels, others, label_tests, .. } = &mut self.plan;
        let compared = labels.values().filter(|label| label.role == Some(Role::Compared)).count();
        let compares_one = compared == 1 && others.is_none();
        // Empty values get a group of their own anyway if the label is keyed, sampled, or the only one that is compared.
        // Dropping them early still pays where all labels of a row would be hashed.
        label_tests.retain(|test| match labels[&test.label].role {
            Some(Role::Compared) => test.required != 0 && !(compares_one && test.only_needs_value()),
            Some(Role::Keyed | Role::Sampled) => !test.only_needs_value() || others.is_some() && test.required != 0,
            _ => true,
        });
    }
}

fn take_test(tests: &mut Vec<LabelTest>, name: &str) -> Option<LabelTest> {
    let at = tests.iter().position(|test| test.label == name)?;
    Some(tests.remove(at))
}

/// Returns whether a `label_format` among `stages` sets the label `name`, or `fields` may copy such a label to it.
fn is_computed(name: &str, stages: &[Stage]) -> bool {
    let sets_it = |formats: &[LabelFormat]| formats.iter().any(|format| format.label == name);
    stages.iter().any(|stage| match stage {
        Stage::LabelFormat(formats) => sets_it(formats),
        Stage::Fields(bindings) => !bindings.is_empty() && stages.iter().any(|it| matches!(it, Stage::LabelFormat(_))),
        _ => false,
    })
}

/// Returns a template with the labels that it reads, or `None` if it may read any label, or reads the time.
fn parse_template(text: &str) -> Option<(Template, Vec<String>)> {
    let mut names = Names::new();
    let template = Template::parse("", text, |name| LabelId(names.id(name).0)).ok()?;
    let labels = template.labels()?.iter().map(|id| names.text(NameId(id.0)).to_string()).collect();
    (!template.reads_time()).then_some((template, labels))
}
