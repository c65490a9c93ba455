//! A few labels of each row of a page, from its columns. Rankings and tables need no more of most lines.
//!
//! Storage groups the rows with these labels as keyed values. The stages run on the examples, and a group's own values
//! then replace those of its example.

use std::{convert::Infallible, ops::Range, sync::Arc};

use skald_logql::{
    QueryError, analysis,
    pipeline::{Program, runs},
    row::{NameId, Names},
    stage::Needed,
    syntax::ast::LogExpr,
};
use skald_model::{GroupedRows, Ranking, Timestamp};

use crate::fields::{FieldPlan, FieldQuery};

/// The labels to read of the rows that pass a query.
#[derive(Clone, Debug)]
pub struct LabelPlan {
    pub(super) fields: Arc<FieldPlan>,
    pub(super) names: Vec<String>,
    /// True if the labels must be those of a result, for which parsers read malformed lines up to their errors.
    parses_all: bool,
}

impl LabelPlan {
    /// Plans the labels of the groups of `ranking`, followed by the ranked label. Returns `None` if `log` needs whole lines.
    pub fn of_ranking(log: &LogExpr, ranking: &Ranking) -> Option<Self> {
        let ranked = ranking.order.label();
        let names: Vec<String> = ranking.per.iter().cloned().chain(ranked.map(str::to_owned)).collect();
        let fields = FieldPlan::of_labels(&analysis::for_labels(log, &names), &ranking.per, ranked)?;
        Some(Self { fields: Arc::new(fields), names, parses_all: false })
    }

    /// Plans the labels `names`, as the result of `log` has them.
    pub(super) fn of_result(log: &LogExpr, names: Vec<String>) -> Option<Self> {
        Some(Self { fields: Arc::new(FieldPlan::of_labels(log, &names, None)?), names, parses_all: true })
    }

    /// Creates a reader for use by one thread.
    ///
    /// # Errors
    /// A stage of the query does not compile.
    pub fn reader(&self) -> Result<LabelReader, QueryError> {
        let mut names = Names::new();
        let labels: Vec<_> = self.names.iter().map(|name| (names.id(name), self.fields.key_of(name))).collect();
        let mut needed = if self.parses_all { Needed::All } else { Needed::none() };
        labels.iter().for_each(|(label, _)| needed.add(*label));
        // A query that reads the current time has no plan.
        let program = Program::compile(&self.fields.example_stages(), names, needed, Timestamp(0))?;
        Ok(LabelReader { fields: FieldQuery::new(self.fields.clone())?, program, labels })
    }
}

/// The compiled form of a [`LabelPlan`].
#[derive(Debug)]
pub struct LabelReader {
    /// Storage groups rows for this.
    pub fields: FieldQuery,
    program: Program,
    /// Each with its number among the keyed labels.
    labels: Vec<(NameId, Option<usize>)>,
}

impl LabelReader {
    /// Runs the stages on the examples of `rows`.
    pub fn read(&mut self, rows: GroupedRows) -> GroupLabels {
        let examples = &rows.examples;
        let all: Vec<u32> = (0..examples.len() as u32).collect();
        let (mut starts, mut spans, mut text) = (vec![None; all.len()], Vec::new(), String::new());
        for run in runs(examples, &all) {
            let base = self.program.base_labels(examples, &run);
            let Ok(()) = self.program.run(examples, &base, &run.selected, |passed| {
                starts[passed.row] = Some(spans.len());
                spans.extend(self.labels.iter().map(|(label, _)| {
                    let start = text.len();
                    text.push_str(&passed.labels.get_text(passed.base, *label)?);
                    Some(start..text.len())
                }));
                Ok::<_, Infallible>(())
            });
        }
        self.program.end_batch();
        GroupLabels { rows, keys: self.labels.iter().map(|(_, key)| *key).collect(), starts, spans, text }
    }
}

/// Grouped rows with the labels of a [`LabelPlan`].
#[derive(Debug)]
pub struct GroupLabels {
    pub(super) rows: GroupedRows,
    keys: Vec<Option<usize>>,
    /// For each example that passes the stages, the position of its first label in `spans`.
    starts: Vec<Option<usize>>,
    spans: Vec<Option<Range<usize>>>,
    text: String,
}

impl GroupLabels {
    /// Returns the number of rows whose whole lines were read.
    pub fn whole_rows(&self) -> usize {
        self.rows.whole_rows
    }

    /// Returns whether the row at this index of the selection passes the stages.
    pub fn passes(&self, row: usize) -> bool {
        self.group_passes(self.rows.groups[row])
    }

    pub(super) fn group_passes(&self, group: u32) -> bool {
        self.starts[self.rows.example_of(group)].is_some()
    }

    /// Returns the value that an example has for the plan's `label`.
    #[inline]
    pub(super) fn of_example(&self, example: usize, label: usize) -> Option<&str> {
        Some(&self.text[self.spans[self.starts[example]? + label].clone()?])
    }

    /// Returns the value that a group has for the plan's `label`. It is UTF-8.
    #[inline]
    pub(super) fn of_group(&self, group: u32, label: usize) -> Option<&[u8]> {
        let of_example = self.of_example(self.rows.example_of(group), label)?;
        if !of_example.is_empty()
            && let (Some(keyed), Some(key)) = (&self.rows.keyed, self.keys[label])
            && let Some(own) = keyed.get(group as usize, key)
        {
            return Some(own);
        }
        Some(of_example.as_bytes())
    }
}
