//! Field pushdown for lines stored as columns of fields: finds the slots of a shape that can affect a query's result.
//!
//! Storage groups rows by these slots, and the ordinary stages run on one line per group. Reporting an unnecessary slot
//! only costs time.
//!
//! - `plan`: the sources and the role of each label, from one backward pass over the pipeline.
//! - `parser`: the line that a parser reads, and the labels that it may set.
//! - `label_test`: the filters on one label, which storage applies to a column before it groups rows.
//! - `marks`, `probe`: the slots that `json` and `logfmt` turn into used labels.
//! - `within_values`: the labels that these two may find within a value.
//! - `captures`: the slots that `pattern` turns into used labels.
//! - `regexp_forms`, `shape_regex`, `regex_groups`: the same for `regexp`.
//! - `reach`: the slots that the matches of a regular expression or of `|>` can reach.
//! - `excerpt`: a shape without the keys that the query ignores.

mod captures;
mod excerpt;
mod label_test;
mod marks;
mod parser;
mod plan;
mod probe;
mod reach;
mod regex_groups;
mod regexp_forms;
mod shape_regex;
mod within_values;

use std::sync::Arc;

use skald_model::{
    FieldReader, LineColumn, LineCondition, LineKind, LineShape, LineTest, Outcome, SampleCache, ShapeUse,
};

use label_test::LabelTestExec;
pub use plan::FieldPlan;
use plan::Sample;
use probe::Probe;

use crate::{
    error::QueryError,
    row::label_hash,
    stage::{LineFilterExec, unwrap},
    syntax::ast::{Conversion, Stage},
};

/// The [`FieldReader`] of a query.
#[derive(Debug)]
pub struct FieldQuery {
    plan: Arc<FieldPlan>,
    /// The plan's renamable names that the current page has as stream labels or metadata.
    taken: Vec<String>,
    probe: Probe,
    line_filters: Vec<LineFilterExec>,
    label_tests: Vec<LabelTestExec>,
    samples: SampleCache,
}

impl FieldQuery {
    /// Creates a reader for use by one thread.
    ///
    /// # Errors
    /// A stage of the query does not compile.
    pub fn new(plan: Arc<FieldPlan>) -> Result<Self, QueryError> {
        let line_filters: Result<Vec<_>, _> = plan.line_filters.iter().map(LineFilterExec::compile).collect();
        Ok(Self {
            probe: Probe::new(&plan)?,
            line_filters: line_filters.map_err(QueryError::BadRequest)?,
            label_tests: plan.label_tests.iter().map(|_| LabelTestExec::default()).collect(),
            taken: Vec::new(),
            samples: SampleCache::default(),
            plan,
        })
    }
}

impl FieldReader for FieldQuery {
    fn begin_page(&mut self, names: &[&str]) {
        // Cached roles depend on the taken names. These rarely change, so they are compared before they are copied.
        let taken = names.iter().copied().filter(|name| self.plan.is_renamable(name));
        if !taken.clone().eq(&self.taken) {
            self.taken = taken.map(str::to_owned).collect();
            self.probe.clear_cache();
        }
    }

    fn reads_label(&self, name: &str) -> bool {
        self.plan.role(name, &self.taken).is_some()
    }

    fn reads_lengths(&self) -> bool {
        self.plan.sample == Sample::Length
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let plan = &*self.plan;
        // The slots that parsers read depend on the shape alone, and are cached. All the rest depends on the page.
        let parsed = self.probe.uses(plan, &self.taken, shape)?;
        if !plan.stored_logfmt().all(|parser| follows_shape(&parser.stage, shape)) {
            return None;
        }
        if !plan.parses_text() {
            return Some(parsed);
        }
        let mut used = ShapeUse::clone(&parsed);
        for pattern in &plan.patterns {
            if captures::add(pattern, plan, &self.taken, shape, &mut used).is_break() {
                // All lines of the shape are dropped, which any one of them shows.
                return Some(Arc::default());
            }
        }
        for regex in &plan.regexes {
            regex_groups::add(regex, plan, &self.taken, shape, &mut used)?;
        }
        used.compared.sort_unstable();
        used.compared.dedup();
        // The rows of a group agree in a compared slot, so its example line already gives their sample.
        used.sampled = used.sampled.filter(|slot| !used.compared.contains(slot));
        Some(Arc::new(used))
    }

    fn sample(&self, value: &[u8]) -> Option<f64> {
        let Sample::Value(conversion) = self.plan.sample else { return None };
        // A number contains no backslash, so a value that converts needs no unescaping.
        let text = str::from_utf8(value).ok().filter(|text| !text.is_empty())?;
        unwrap::convert(conversion, text).ok()
    }

    fn samples_numbers(&self) -> bool {
        self.plan.sample == Sample::Value(Conversion::Number)
    }

    fn digest(&self, name_hash: u64, value: &[u8]) -> u128 {
        label_hash(name_hash, value)
    }

    fn line_tests(&self) -> &[LineTest] {
        &self.plan.line_tests
    }

    fn filtered_slots(&self, shape: &dyn LineShape) -> Option<Vec<usize>> {
        self.plan.reach.as_ref().map(|reach| reach.slots(shape))
    }

    fn filter_lines(&mut self, lines: &LineColumn, rows: &mut Vec<u32>) {
        for filter in &self.line_filters {
            skald_job::spend(lines.buffer().len());
            filter.select(lines, rows);
        }
    }

    fn test(&mut self, number: usize, value: &[u8]) -> Outcome {
        self.label_tests[number].outcome(&self.plan.label_tests[number], value)
    }

    fn test_numbers(&self, number: usize, values: &[f64]) -> Option<Vec<Outcome>> {
        self.plan.label_tests[number].of_numbers(values)
    }

    fn drops_by_value(&self) -> bool {
        self.plan.label_tests.iter().any(|test| test.required != 0)
    }

    fn exception(&self) -> Option<&LineCondition> {
        self.probe.stray_pairs.as_ref()
    }

    fn sample_cache(&mut self) -> Option<&mut SampleCache> {
        Some(&mut self.samples)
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
