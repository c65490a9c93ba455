//! Finds exactly the matching rows of a page by its columns.

use std::sync::Arc;

use parking_lot::Mutex;
use skald_logql::{LogExpr, Pipeline, syntax::ast::Stage};
use skald_logql_engine::{FieldPlan, FieldQuery};
use skald_model::{GroupedRows, LineCondition, Timestamp};
use skald_segment::{ColumnPage, Grouped, Groups, PageGroups, PageReader, Precision, Reply, Selection};

use crate::{error::Failure, snapshot::delivery::Batch};

/// The outcome of the filters in a page.
pub(super) struct Tested {
    /// The number of rows before the filters.
    pub(super) searched: usize,
    pub(super) passing: Selection,
    /// The number of rows that only their whole lines decide.
    pub(super) whole_rows: usize,
}

/// The filters of a query, if none of them needs whole lines.
pub(crate) struct ColumnFilter {
    filters: LogExpr,
    plan: Arc<FieldPlan>,
    /// Compiled filters that are not in use.
    idle: Mutex<Vec<(FieldQuery, Pipeline)>>,
}

impl ColumnFilter {
    pub(super) fn of(expr: &LogExpr) -> Option<Self> {
        let filters = skald_logql::filters_of(expr);
        Some(Self { plan: Arc::new(FieldPlan::of_filters(&filters)?), filters, idle: Mutex::default() })
    }

    /// Returns whether every row matches, so that no column need be read to select rows.
    pub(super) fn passes_all(&self) -> bool {
        self.filters.stages.is_empty()
    }

    /// Returns whether it tests more than the text of lines.
    pub(super) fn tests_fields(&self) -> bool {
        self.filters.stages.iter().any(|stage| matches!(stage, Stage::LabelFilter(_) | Stage::Search(_)))
    }

    /// See [`FieldPlan::searches_decide`].
    pub(super) fn searches_decide(&self) -> bool {
        self.plan.searches_decide()
    }

    /// Finds exactly the matching rows of a page with columns.
    pub(super) fn test(
        &self,
        page: &mut PageReader,
        condition: &LineCondition,
        precision: Precision,
    ) -> Result<Reply<Tested>, Failure> {
        self.with_compiled(|reader, pipeline| {
            match page.ask(&mut Groups { condition, readers: std::slice::from_mut(reader), precision })? {
                Reply::Missing(missing) => Ok(Reply::Missing(missing)),
                Reply::Answer(Grouped::Rows(_)) => Err(Batch::unrequested()),
                Reply::Answer(Grouped::Groups(PageGroups { searched, groups, rows: mut passing, .. })) => {
                    keep_passing(pipeline, &groups[0], &mut passing)?;
                    Ok(Reply::Answer(Tested { searched, passing, whole_rows: groups[0].whole_rows }))
                }
            }
        })
    }

    /// Deselects the rows of an open page that do not match.
    pub(super) fn narrow(&self, page: &mut ColumnPage<'_>, condition: &LineCondition) -> Result<(), Failure> {
        self.with_compiled(|reader, pipeline| {
            let groups = page.groups(condition, reader)?;
            keep_passing(pipeline, &groups, &mut page.selection)
        })
    }

    fn with_compiled<T>(
        &self,
        run: impl FnOnce(&mut FieldQuery, &mut Pipeline) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let idle = self.idle.lock().pop();
        let (mut reader, mut pipeline) = match idle {
            Some(compiled) => compiled,
            // A query that reads the current time has no plan.
            None => {
                (FieldQuery::new(self.plan.clone())?, Pipeline::compile(&self.plan.example_stages(), Timestamp(0))?)
            }
        };
        let result = run(&mut reader, &mut pipeline)?;
        self.idle.lock().push((reader, pipeline));
        Ok(result)
    }
}

/// Keeps the `rows` of those `groups` whose examples pass `pipeline`.
fn keep_passing(pipeline: &mut Pipeline, groups: &GroupedRows, rows: &mut Selection) -> Result<(), Failure> {
    let mut passed = Vec::new();
    pipeline.select(&groups.examples, &mut passed)?;
    let mut passes = vec![false; groups.sizes.len()];
    passed.iter().for_each(|&group| passes[group as usize] = true);
    rows.retain(|row, _| passes[groups.groups[row] as usize]);
    Ok(())
}
