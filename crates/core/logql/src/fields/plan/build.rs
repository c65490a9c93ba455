//! Collects the plan of a query, stage by stage.

use std::collections::BTreeSet;

use skald_model::{LineCondition, LineTest};
use skald_template::{LabelId, Template};

use super::{FieldPlan, Role};
use crate::{
    analysis::{value_prefixes, with_filters_first},
    fields::{
        label_test::{COMPARISONS_MAX, LabelTest},
        reach::Reach,
        regexp_forms::RegexpForms,
    },
    label_names,
    required::{decided_by, found_by},
    row::{NameId, Names},
    syntax::{
        ast::{
            Conversion, Grouping, LabelFilter, LabelFormat, LabelFormatSource, LineFilter, LogExpr, NameOrMatcher,
            RangeAggregation, RangeOp, Stage,
        },
        pattern,
    },
};

/// Queries with more stages read whole lines. This and the next two limit the work per shape and page.
const STAGES_MAX: usize = 32;
const LABEL_TESTS_MAX: usize = 16;
const PREFIX_FILTERS_MAX: usize = 16;
/// A template that joins this many values of a stored line stays below the limit on its output.
const JOINED_PARTS_MAX: usize = 8;
/// The first bytes of the non-ASCII spaces, which are trimmed from keys.
const SPACE_STARTS: [u8; 4] = [0xc2, 0xe1, 0xe2, 0xe3];

/// The line that the next stage sees.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Line {
    #[default]
    Stored,
    /// It is made of labels.
    Formatted,
    /// Either, because a template that fails leaves the line as it is.
    Uncertain,
}

#[derive(Default)]
pub(super) struct PlanBuilder {
    plan: FieldPlan,
    line: Line,
    /// Labels that a stage so far may have changed or removed.
    changed: BTreeSet<String>,
    has_keep: bool,
    /// The labels that `keep` stages list.
    kept: Vec<String>,
    /// Whether a stage reads a formatted line.
    reads_formatted: bool,
}

impl PlanBuilder {
    /// Adds the stages of `log`. Returns `None` if one needs whole lines.
    pub(super) fn of(log: &LogExpr) -> Option<Self> {
        if log.stages.len() > STAGES_MAX {
            return None;
        }
        let mut builder = Self::default();
        for stage in with_filters_first(log).stages {
            match stage {
                Stage::LineFilter(filter) if builder.line == Line::Stored => builder.add_line_filter(filter),
                stage => {
                    builder.add_stage(&stage)?;
                    builder.plan.stages.push(stage);
                }
            }
        }
        Some(builder)
    }

    pub(super) fn add_aggregation(
        &mut self,
        aggregation: &RangeAggregation,
        grouping: Option<&Grouping>,
    ) -> Option<()> {
        let log = &aggregation.range.selector;
        // `by` lists the labels of a series. Otherwise every label counts, except those that are removed.
        match grouping {
            Some(Grouping { without: false, labels }) => labels.iter().for_each(|label| self.name(label)),
            _ => {
                self.plan.all_but = removed(log, grouping.map_or(&[], |grouping| &grouping.labels));
                // The unwrapped label is in no series.
                let unwrapped = aggregation.range.unwrap.as_ref().map(|unwrap| &unwrap.label);
                let kept = std::mem::take(&mut self.kept);
                kept.iter().filter(|&label| Some(label) != unwrapped).for_each(|label| self.name(label));
            }
        }
        if let Some(unwrap) = &aggregation.range.unwrap {
            unwrap.filters.iter().for_each(|filter| self.add_label_filter(filter, false));
            // Storage converts stored values. A hash needs them unescaped, and a renamed label has another source.
            if label_names::may_be_generated(&unwrap.label) || unwrap.conversion == Conversion::Hash {
                self.name(&unwrap.label);
            } else {
                self.plan.unwrapped = Some((unwrap.label.clone(), unwrap.conversion));
            }
        } else if matches!(aggregation.op, RangeOp::BytesOverTime | RangeOp::BytesRate) {
            match self.line {
                Line::Stored => self.plan.reads_lengths = true,
                Line::Formatted | Line::Uncertain => self.read_formatted()?,
            }
        }
        Some(())
    }

    /// Has storage hash the labels that nothing reads and that are not `kept`.
    pub(super) fn hash_all_but(&mut self, kept: &[String]) {
        kept.iter().for_each(|label| self.name(label));
        // Example lines lack the hashed labels, so a second parser could set them. Paths unescape in their own way.
        let is_plain = match &self.plan.parsers[..] {
            [Stage::Json(extractions) | Stage::Logfmt { extractions, .. }] => extractions.is_empty(),
            _ => false,
        };
        self.plan.hashes = is_plain && self.plan.text_parsers() == 0 && !self.reads_formatted;
    }

    pub(super) fn finish(mut self) -> FieldPlan {
        let has_other_role =
            self.plan.inner_label.as_ref().is_some_and(|label| self.plan.role(label, &[]) != Some(Role::Line));
        if has_other_role || self.plan.text_parsers() > 0 {
            self.compare_inner_label();
        }
        // Storage can test and convert the values of a slot only if no other source of the label is overlooked.
        let plan = &self.plan;
        let is_only_parser = plan.parsers.is_empty() && plan.text_parsers() == 1;
        if self.reads_formatted && plan.inner_label.is_none() || plan.text_parsers() > 0 && !is_only_parser {
            self.plan.named.extend(self.plan.label_tests.drain(..).map(|test| test.label));
            self.plan.named.extend(self.plan.unwrapped.take().map(|(label, _)| label));
        }

        let mut plan = self.plan;
        plan.label_tests.retain(|test| test.required != 0 || !plan.named.contains(&test.label));
        // Empty values get a group of their own anyway if the label is unwrapped, or is the only one that is compared.
        let unwrapped = plan.unwrapped.as_ref().map(|(label, _)| label);
        let only_named = plan.named.first().filter(|_| plan.named.len() == 1 && plan.all_but.is_none());
        plan.label_tests
            .retain(|test| !(test.only_needs_value() && [unwrapped, only_named].contains(&Some(&test.label))));
        plan.line_tests.sort_by_key(|test| !test.is_exact);
        plan.reach = Reach::of(&plan.line_filters);
        // A filter is sure to test a capture only if no other stage can have set or changed the label.
        let mut stages = plan.stages.iter();
        if is_only_parser && let Some(Stage::Pattern(_)) = stages.next() {
            while let Some(Stage::LabelFilter(filter)) = stages.next() {
                add_prefixes(filter, &mut plan.prefixes);
            }
        }
        plan.is_json_first = matches!(&plan.parsers[..], [Stage::Json(_), Stage::Logfmt { extractions, .. }] if extractions.is_empty())
            && plan.stages.windows(2).any(|stages| stages == plan.parsers)
            && self.line == Line::Stored;
        plan.stray_pairs = stray_pairs(&plan);
        plan
    }

    fn add_stage(&mut self, stage: &Stage) -> Option<()> {
        match stage {
            Stage::LabelFilter(filter) => self.add_label_filter(filter, true),
            Stage::LabelFormat(formats) => formats.iter().try_for_each(|format| self.add_label_format(format))?,
            Stage::LineFormat(template) => self.add_line_format(template)?,
            Stage::Drop(items) | Stage::Keep(items) => {
                let is_keep = matches!(stage, Stage::Keep(_));
                self.has_keep |= is_keep;
                for item in items {
                    match item {
                        NameOrMatcher::Name(name) if !is_keep => _ = self.changed.insert(name.clone()),
                        NameOrMatcher::Name(name) => self.kept.push(name.clone()),
                        NameOrMatcher::Matcher(matcher) => self.change(matcher.name()),
                    }
                }
            }
            Stage::Result(_) => {}
            Stage::LineFilter(_) | Stage::Decolorize => self.read_formatted()?,
            Stage::Json(_) | Stage::Logfmt { .. } | Stage::Pattern(_) | Stage::Regexp(_) | Stage::Unpack => {
                self.add_parser(stage)?
            }
        }
        Some(())
    }

    fn add_parser(&mut self, stage: &Stage) -> Option<()> {
        // The filters so far have not seen the labels of this parser.
        self.plan.label_tests.iter_mut().for_each(|test| test.required = 0);
        match (stage, self.line) {
            (Stage::Json(_) | Stage::Logfmt { .. }, Line::Stored) => self.plan.parsers.push(stage.clone()),
            (Stage::Pattern(pattern), Line::Stored) => self.plan.patterns.push(pattern::tokens(pattern).ok()?),
            (Stage::Regexp(pattern), Line::Stored) => self.plan.regexes.push(RegexpForms::of(pattern)?),
            (Stage::Json(_), _) if self.plan.inner_label.is_some() => {
                self.reads_formatted = true;
                self.plan.inner_parsers.push(stage.clone());
            }
            _ => self.read_formatted()?,
        }
        Some(())
    }

    /// Notes that a stage reads the whole line. Returns `None` if that may be the stored one.
    fn read_formatted(&mut self) -> Option<()> {
        self.reads_formatted = true;
        self.compare_inner_label();
        (self.line == Line::Formatted).then_some(())
    }

    fn compare_inner_label(&mut self) {
        self.plan.named.extend(self.plan.inner_label.take());
        self.plan.inner_parsers.clear();
    }

    fn add_line_filter(&mut self, filter: LineFilter) {
        let exact = decided_by(&filter);
        let is_negative = filter.op.is_negative();
        if exact == Some(LineCondition::Always) && !is_negative {
            return;
        }
        let is_exact = exact.is_some();
        let condition = exact.unwrap_or_else(|| found_by(&filter));
        self.plan.line_tests.push(LineTest { condition, is_exact, is_negative });
        self.plan.line_filters.push(filter);
    }

    /// Adds the comparisons of `filter`. If it `is_required`, a row that fails it is dropped.
    fn add_label_filter(&mut self, filter: &LabelFilter, is_required: bool) {
        match filter {
            LabelFilter::And(filters) => filters.iter().for_each(|filter| self.add_label_filter(filter, is_required)),
            LabelFilter::Or(filters) => filters.iter().for_each(|filter| self.add_label_filter(filter, false)),
            LabelFilter::Matcher(matcher) => self.add_comparison(matcher.name(), filter, is_required),
            LabelFilter::Number(comparison) => self.add_comparison(&comparison.name, filter, is_required),
            LabelFilter::Duration(comparison) => self.add_comparison(&comparison.name, filter, is_required),
            LabelFilter::Bytes(comparison) => self.add_comparison(&comparison.name, filter, is_required),
            // A row with an error passes, whatever its address.
            LabelFilter::Ip { name, .. } => self.add_comparison(name, filter, false),
        }
    }

    fn add_comparison(&mut self, label: &str, comparison: &LabelFilter, is_required: bool) {
        // Errors come from no slot.
        if label_names::is_reserved(label) {
            return;
        }
        let is_required = is_required && self.is_as_parsed(label);
        let tests = &mut self.plan.label_tests;
        let is_new = tests.iter().all(|test| test.label != label);
        if is_new && tests.len() < LABEL_TESTS_MAX && !label_names::may_be_generated(label) {
            tests.push(LabelTest { label: label.to_owned(), comparisons: Vec::new(), required: 0 });
        }
        match tests.iter_mut().find(|test| test.label == label && test.comparisons.len() < COMPARISONS_MAX) {
            Some(test) => {
                test.required |= u8::from(is_required) << test.comparisons.len();
                test.comparisons.push(comparison.clone());
            }
            None => self.name(label),
        }
    }

    fn add_label_format(&mut self, format: &LabelFormat) -> Option<()> {
        self.change(&format.label);
        match &format.source {
            LabelFormatSource::Label(source) => self.change(source),
            LabelFormatSource::Template(text) => self.parse_template(text)?.1.iter().for_each(|label| self.name(label)),
        }
        Some(())
    }

    fn add_line_format(&mut self, text: &str) -> Option<()> {
        let (template, labels) = self.parse_template(text)?;
        self.compare_inner_label();
        // A computed label may be long enough to fail the template.
        let are_short = labels.iter().all(|label| !self.changed.contains(label));
        let parts = template.joined_parts().filter(|&parts| are_short && parts <= JOINED_PARTS_MAX);
        match &labels[..] {
            [label] if parts == Some(1) && self.line == Line::Stored && self.is_as_parsed(label) => {
                self.plan.inner_label = Some(label.clone());
            }
            labels => labels.iter().for_each(|label| self.name(label)),
        }
        self.line = if parts.is_some() || self.line == Line::Formatted { Line::Formatted } else { Line::Uncertain };
        Some(())
    }

    /// Returns a template with the labels that it reads, or `None` if it also reads other things that vary by row.
    fn parse_template(&mut self, text: &str) -> Option<(Template, Vec<String>)> {
        let mut names = Names::new();
        let template = Template::parse("", text, |name| LabelId(names.id(name).0)).ok()?;
        if template.reads_line() {
            self.read_formatted()?;
        }
        let labels = template.labels()?.iter().map(|id| names.text(NameId(id.0)).to_string()).collect();
        (!template.reads_time()).then_some((template, labels))
    }

    /// Returns whether the next stage sees `label` as a parser has set it.
    fn is_as_parsed(&self, label: &str) -> bool {
        !self.has_keep && !self.changed.contains(label) && !label_names::may_be_generated(label)
    }

    /// Marks a label as used, along with the fields and metadata that can affect it.
    fn name(&mut self, label: &str) {
        self.plan.named.extend(label_names::influences(label).map(str::to_owned));
    }

    /// Marks a label as used, and as possibly changed from here on.
    fn change(&mut self, label: &str) {
        self.name(label);
        self.changed.insert(label.to_owned());
    }
}

/// See [`FieldPlan::stray_pairs`]. Returns `None` if the query has no `logfmt`.
fn stray_pairs(plan: &FieldPlan) -> Option<LineCondition> {
    let renames = plan.parsers.iter().filter_map(|parser| match parser {
        Stage::Logfmt { extractions, .. } => Some(!extractions.is_empty()),
        _ => None,
    });
    let renames = renames.max()?;
    let pair = LineCondition::literal(*b"=");
    let Some(labels) = plan.labels().filter(|_| !renames) else { return Some(pair) };
    // An underscore may stand for any character, so only the last word of a label is sure to be in its key.
    let words = labels.into_iter().filter_map(|label| label.rsplit('_').next());
    let keys = words.map(|word| LineCondition::literal(format!("{word}=").into_bytes()));
    Some(pair.and(LineCondition::any(keys.chain(SPACE_STARTS.map(|byte| LineCondition::literal([byte]))))))
}

fn add_prefixes(filter: &LabelFilter, all: &mut Vec<(String, Vec<Vec<u8>>)>) {
    match filter {
        LabelFilter::Matcher(matcher) if !label_names::may_be_generated(matcher.name()) => {
            all.extend(value_prefixes(matcher).map(|prefixes| (matcher.name().to_owned(), prefixes)));
        }
        LabelFilter::And(filters) => {
            filters.iter().take(PREFIX_FILTERS_MAX).for_each(|filter| add_prefixes(filter, all))
        }
        _ => {}
    }
}

/// Returns the labels that are in no series: `without` and those dropped after the last parser. Returns `None` if a
/// `keep` stage lists the remaining labels instead.
fn removed(log: &LogExpr, without: &[String]) -> Option<BTreeSet<String>> {
    let mut removed: BTreeSet<String> = without.iter().cloned().collect();
    for stage in log.stages.iter().rev() {
        match stage {
            Stage::Json(_) | Stage::Logfmt { .. } | Stage::Pattern(_) | Stage::Regexp(_) | Stage::Unpack => break,
            Stage::Keep(_) => return None,
            Stage::Drop(items) => removed.extend(items.iter().filter_map(|item| match item {
                NameOrMatcher::Name(name) => Some(name.clone()),
                NameOrMatcher::Matcher(_) => None,
            })),
            _ => {}
        }
    }
    Some(removed)
}
