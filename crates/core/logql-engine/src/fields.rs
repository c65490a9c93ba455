//! The query's side of a plan of columns: tells storage which values can affect the result. This is projection pushdown.
//!
//! Storage asks about each wanted path, such as `a.ns`, and gets the role of its label. Where paths do not settle what a
//! parser finds, storage asks about whole shapes instead. It then groups the rows by the values that were named, and the
//! ordinary stages run on one line for each group. Naming an unnecessary value only costs time.
//!
//! - `roles`: the sources and the role of each label, from one backward pass over the pipeline.
//! - `parser`: the line that a parser reads, and the labels that it may set.
//! - `label_test`: the filters on one label, which storage applies to a column before it groups rows.
//! - `wanted`: the paths that the query reads, by which storage finds its columns.
//! - `outline`: a shape apart from its page.
//! - `probe`: the paths and the slots that `json` and `logfmt` turn into used labels. `marks` traces the slots.
//! - `within_values`: the labels that these two may find within a value.
//! - `pairs`: the conditions under which `logfmt` finds the same pairs in all lines of a text shape.
//! - `inner_shape`, `slot_bytes`: the shape of the text within a JSON string.
//! - `captures`: the slots that `pattern` turns into used labels.
//! - `regexp_forms`, `regex_program`, `shape_regex`, `regex_groups`: the same for `regexp`.
//! - `reach`: the slots that the matches of a regular expression or of `|>` can reach.
//! - `locate`: the slots that have the fields of plain search. `search` tests them, and `any_format` makes them labels.
//! - `packed`: the shapes that `unpack` reads like `json`.
//! - `excerpt`: a shape without the keys that the query ignores.

mod any_format;
mod captures;
mod excerpt;
mod inner_shape;
mod label_test;
mod locate;
mod marks;
mod outline;
mod packed;
mod pairs;
mod parser;
mod probe;
mod reach;
mod regex_groups;
mod regex_program;
mod regexp_forms;
mod roles;
mod search;
mod shape_regex;
mod slot_bytes;
mod wanted;
mod within_values;

use std::{
    borrow::Cow,
    net::Ipv4Addr,
    ops::{ControlFlow, RangeInclusive},
    sync::Arc,
};

use skald_go_compat::text::text;
use skald_logql::{
    QueryError,
    row::label_hash,
    stage::{LineFilterExec, decolorize, unwrap},
    syntax::ast::{Conversion, LineFilter, Stage},
};
use skald_model::{
    Converter, FieldReader, KeyedValues, LabelTests, LineColumn, LineCondition, LineFilters, LineKind, LineShape,
    MetadataUse, Outcome, PathUse, PathValue, QueryProfile, SampleCache, Searcher, ShapeUse, coverage::Mark,
};

use any_format::{AnyFormat, all_compared, joint_use};
use inner_shape::InnerShape;
use label_test::LabelTestExec;
pub use locate::{FieldLocator, LocatedField, LocatedFields};
use marks::slots_in;
use parser::Input;
use probe::{Probe, Probed};
pub use roles::FieldPlan;
use roles::{Sample, TextParser};
use search::ColumnSearch;
use slot_bytes::SlotBytes;

/// The [`FieldReader`] of a query.
#[derive(Debug)]
pub struct FieldQuery {
    plan: Arc<FieldPlan>,
    profile: Arc<QueryProfile>,
    /// The plan's renamable names that the current page has as stream labels or metadata.
    taken: Vec<String>,
    probe: Probe,
    any_format: Option<AnyFormat>,
    line_filters: Vec<LineFilterExec>,
    uncolored_filters: Vec<LineFilterExec>,
    search: Option<ColumnSearch>,
    label_tests: Vec<LabelTestExec>,
    samples: SampleCache,
}

impl FieldQuery {
    /// Creates a reader for use by one thread.
    ///
    /// # Errors
    /// A stage of the query does not compile.
    pub fn new(plan: Arc<FieldPlan>) -> Result<Self, QueryError> {
        let compile = |filters: &[LineFilter]| {
            filters.iter().map(LineFilterExec::compile).collect::<Result<_, _>>().map_err(QueryError::BadRequest)
        };
        let probe = Probe::new(&plan)?;
        let any_format = AnyFormat::of(&plan);
        let exception = || match &any_format {
            Some(any_format) if plan.parsers.len() == 1 => Some(any_format.exception()),
            _ => probe.stray_pairs.clone(),
        };
        Ok(Self {
            profile: plan.profile.get_or_init(|| Arc::new(profile_of(&plan, exception()))).clone(),
            probe,
            any_format,
            line_filters: compile(&plan.line_filters)?,
            uncolored_filters: compile(&plan.uncolored_filters)?,
            search: plan.search.clone().map(ColumnSearch::new),
            label_tests: plan.label_tests.iter().map(|_| LabelTestExec::default()).collect(),
            taken: Vec::new(),
            samples: SampleCache::default(),
            plan,
        })
    }

    /// Adds the slots that `pattern` and `regexp` read. Returns `None` if they need whole lines, and breaks if the
    /// query drops all lines of the shape.
    fn add_text_parsers(&self, probed: &Probed, slots: &SlotBytes<'_>, used: &mut ShapeUse) -> Option<ControlFlow<()>> {
        let plan = &*self.plan;
        // A label that `json` sets as well is compared, like one whose name is taken.
        let taken: Cow<'_, [String]> = match &probed.contested {
            Some(contested) if contested.is_empty() => Cow::Borrowed(&self.taken),
            Some(contested) => [&self.taken[..], &contested[..]].concat().into(),
            None => self.taken.iter().cloned().chain(plan.labels_with_json_source()).collect(),
        };
        let inner: Vec<Option<InnerShape<'_>>> =
            probed.lines.iter().map(|(_, line)| InnerShape::new(line, slots)).collect();
        for (input, parser) in &plan.text_parsers {
            let (shape, marked): (Option<&dyn LineShape>, _) = match input {
                Input::Label(name) => {
                    // Otherwise the rows of a group agree in that label already.
                    let Some(at) = probed.lines.iter().position(|(label, _)| label == name) else { continue };
                    (inner[at].as_ref().map(|inner| inner as _), Some(&probed.lines[at].1))
                }
                Input::Stored | Input::Formatted => (Some(slots.shape), None),
            };
            let added = shape.and_then(|shape| match parser {
                TextParser::Pattern(pattern) => Some(captures::add(pattern, plan, &taken, shape, used)),
                TextParser::Regexp(regex) => {
                    regex_groups::add(regex, plan, &taken, shape, used).map(ControlFlow::Continue)
                }
            });
            Mark::PatternShape.hit_if(added.is_some() && matches!(parser, TextParser::Pattern(_)));
            Mark::InnerShape.hit_if(added.is_some() && marked.is_some());
            match added {
                Some(ControlFlow::Break(())) => return added,
                Some(ControlFlow::Continue(())) => {}
                None => used.compared.extend(slots_in(marked?)),
            }
        }
        Some(ControlFlow::Continue(()))
    }
}

impl FieldReader for FieldQuery {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.profile
    }

    fn begin_page(&mut self, names: &[&str]) {
        // Cached roles depend on the taken names. These rarely change, so they are compared before they are copied.
        let taken = names.iter().copied().filter(|name| !self.plan.ignores_labels && self.plan.is_renamable(name));
        if !taken.clone().eq(&self.taken) {
            self.taken = taken.map(str::to_owned).collect();
            self.probe.clear_cache();
        }
    }

    fn label_use(&self, name: &str) -> Option<MetadataUse> {
        if self.plan.ignores_labels {
            return None;
        }
        self.plan.role(name, &self.taken).map(|_| self.plan.metadata_use(name))
    }

    fn path_use(&mut self, value: &PathValue<'_>) -> PathUse {
        if !value.is_scalar {
            return PathUse::compared(value);
        }
        let probed = self.probe.path_use(&self.plan, &self.taken, value);
        let Some(any_format) = &self.any_format else { return probed };
        joint_use(value, any_format.path_use(&self.plan, &self.taken, value), probed)
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let plan = &*self.plan;
        if plan.decolorizes && may_contain(shape, decolorize::ESCAPE) || plan.unpacks && !packed::is_packed(shape) {
            return None;
        }
        if let Some(any_format) = &mut self.any_format
            && plan.parsers.len() == 1
        {
            return any_format.uses(plan, &self.taken, shape).inspect(|_| Mark::FieldsShape.hit()).map(Arc::new);
        }
        // The slots that parsers read depend on the shape alone, and are cached. All the rest depends on the page.
        let slots = SlotBytes::new(shape);
        let probed = self.probe.uses(plan, &self.taken, &slots)?;
        if !plan.stored_logfmt().all(|parser| follows_shape(&parser.stage, shape)) {
            return None;
        }
        // No excerpt of a shape suits both `fields` and another parser. Filters on columns still spare the rows that they drop.
        if self.any_format.is_some() {
            return (!probed.used.tested.is_empty()).then(|| Arc::new(all_compared(shape.slots(), &probed.used)));
        }
        if !plan.parses_text() {
            let mut used = probed.used.clone();
            if plan.unpacks {
                Mark::PackedShape.hit();
                Arc::make_mut(&mut used).excerpt.iter_mut().for_each(packed::add_entry);
            }
            return Some(used);
        }
        let mut used = ShapeUse::clone(&probed.used);
        if self.add_text_parsers(&probed, &slots, &mut used)?.is_break() {
            // All lines of the shape are dropped, which any one of them shows.
            return Some(Arc::default());
        }
        used.compared.sort_unstable();
        used.compared.dedup();
        // The rows of a group agree in a compared slot, so its example line already gives their sample.
        used.sampled = used.sampled.filter(|slot| !used.compared.contains(slot));
        Some(Arc::new(used))
    }

    fn line_filters(&self) -> Option<&dyn LineFilters> {
        Some(self)
    }

    fn searcher(&mut self) -> Option<&mut dyn Searcher> {
        self.search.as_mut().map(|search| search as _)
    }

    fn label_tests(&mut self) -> Option<&mut dyn LabelTests> {
        Some(self)
    }

    fn converter(&mut self) -> Option<&mut dyn Converter> {
        Some(self)
    }
}

impl Converter for FieldQuery {
    fn sample(&self, value: &[u8]) -> Option<f64> {
        let text = str::from_utf8(value).ok().filter(|text| !text.is_empty())?;
        match self.plan.sample {
            // A number contains no backslash, so a value that converts needs no unescaping. Any value has a hash.
            Sample::Value(Conversion::Hash) if !KeyedValues::is_plain(value) => None,
            Sample::Value(conversion) => unwrap::convert(conversion, text).ok(),
            Sample::Quantity => unwrap::quantity(text),
            Sample::OfGroup | Sample::Length => None,
        }
    }

    fn digest(&self, name_hash: u64, value: &[u8]) -> u128 {
        // Metadata may be invalid UTF-8.
        if value.is_ascii() { label_hash(name_hash, value) } else { label_hash(name_hash, text(value).as_bytes()) }
    }

    fn sample_cache(&mut self) -> &mut SampleCache {
        &mut self.samples
    }
}

impl LineFilters for FieldQuery {
    fn filtered_slots(&self, shape: &dyn LineShape) -> Option<Vec<usize>> {
        let is_changed = !self.uncolored_filters.is_empty() && may_contain(shape, decolorize::ESCAPE);
        if is_changed { None } else { self.plan.reach.as_ref().map(|reach| reach.slots(shape)) }
    }

    fn filter_lines(&self, lines: &LineColumn, rows: &mut Vec<u32>) {
        let mut apply = |filters: &[LineFilterExec], lines: &LineColumn| {
            for filter in filters {
                skald_job::spend(lines.buffer().len());
                filter.select(lines, rows);
            }
        };
        apply(&self.line_filters, lines);
        if !self.uncolored_filters.is_empty() {
            apply(&self.uncolored_filters, &decolorize::stripped(lines));
        }
    }
}

impl LabelTests for FieldQuery {
    fn test(&mut self, number: usize, value: &[u8]) -> Outcome {
        self.label_tests[number].outcome(&self.plan.label_tests[number], value)
    }

    fn test_numbers(&self, number: usize, values: &[f64]) -> Option<Vec<Outcome>> {
        self.plan.label_tests[number].of_numbers(values)
    }

    fn test_addresses(&self, number: usize, values: &[Ipv4Addr]) -> Option<Vec<Outcome>> {
        self.plan.label_tests[number].of_addresses(values)
    }

    fn required(&self, number: usize) -> Option<&LineCondition> {
        self.plan.label_tests[number].required_text()
    }

    fn drops_numbers(&self, number: usize, range: RangeInclusive<f64>) -> bool {
        self.plan.label_tests[number].drops_all_in(&range)
    }
}

fn profile_of(plan: &FieldPlan, exception: Option<LineCondition>) -> QueryProfile {
    QueryProfile {
        parses_lines: plan.parses_lines(),
        wanted: wanted::of_parsers(plan),
        line_tests: plan.line_tests.clone(),
        search: plan.search.as_deref().map(ColumnSearch::profile),
        pair_labels: within_values::pair_labels(plan),
        keyed_labels: plan.keyed_labels().len(),
        separates_streams: plan.separates_streams,
        reads_lengths: plan.sample == Sample::Length,
        samples_numbers: matches!(plan.sample, Sample::Value(Conversion::Number) | Sample::Quantity),
        exception,
    }
}

/// Returns false if values in this page can make `parser` see keys that differ from the shape's.
fn follows_shape(parser: &Stage, shape: &dyn LineShape) -> bool {
    let Stage::Logfmt { strict, keep_empty, .. } = *parser else { return true };
    if shape.kind() == LineKind::Logfmt {
        // The only possible error is an invalid escape. It costs one pair, but a strict parser stops there.
        return !strict || !may_contain(shape, b'\\');
    }
    // In other lines, any value may be an error or a key on its own. With neither flag, both are ignored, and storage
    // looks for the pairs that remain.
    !strict && !keep_empty
}

/// Returns whether a line of `shape` in this page may contain `byte`, in a value or in the text between them.
fn may_contain(shape: &dyn LineShape, byte: u8) -> bool {
    !shape.slots_touching(&[byte], false).is_empty() || shape.example().text.contains(&byte)
}
