//! Log queries over pages whose lines are columns of their fields. The filters are decided on the columns, the timestamps
//! of the rows that pass move the horizon, and only rows that are still before it in the end are restored.

use std::sync::Arc;

use parking_lot::Mutex;
use skald_logql::{FieldPlan, FieldQuery, LogExpr, Pipeline};
use skald_model::{LineCondition, Rows, Timestamp};
use skald_segment::{ColumnPage, Selection};

use super::horizon::Horizon;
use crate::{error::Failure, source::FetchedPage};

/// The filters of a query, where they need no whole lines.
pub(super) struct ColumnFilter {
    filters: LogExpr,
    plan: Arc<FieldPlan>,
    /// Compiled filters that no thread uses at the moment: at most one for each piece that is read ahead.
    idle: Mutex<Vec<(FieldQuery, Pipeline)>>,
}

impl ColumnFilter {
    pub(super) fn of(expr: &LogExpr) -> Option<Self> {
        let filters = expr.filtering();
        Some(Self { plan: Arc::new(FieldPlan::of_filters(&filters)?), filters, idle: Mutex::default() })
    }

    /// Leaves exactly the rows selected that pass.
    pub(super) fn select(&self, page: &mut ColumnPage<'_>, condition: &LineCondition) -> Result<(), Failure> {
        if self.filters.stages.is_empty() || page.selection.is_empty() {
            return Ok(());
        }
        let idle = self.idle.lock().pop();
        let (mut reader, mut pipeline) = match idle {
            Some(compiled) => compiled,
            // These filters have no templates, which alone ask for the time.
            None => (FieldQuery::new(self.plan.clone())?, Pipeline::compile(&self.filters, Timestamp(0))?),
        };
        let rows = page.groups(condition, &mut reader)?;
        let (mut passed, mut passes) = (Vec::new(), vec![false; rows.sizes.len()]);
        pipeline.select(&rows.examples, &mut passed)?;
        passed.iter().for_each(|&group| passes[group as usize] = true);
        page.selection.retain(|row, _| passes[rows.groups[row] as usize]);
        self.idle.lock().push((reader, pipeline));
        Ok(())
    }
}

/// Rows of a page that pass the filters and are not restored yet.
pub(super) struct Candidates {
    pub(super) page: FetchedPage,
    pub(super) selection: Selection,
}

impl Candidates {
    /// The memory that they hold.
    pub(super) fn bytes(&self) -> u64 {
        self.page.page.bytes() + (self.selection.len() * size_of::<(u32, i64)>()) as u64
    }

    /// Restores those that are before the horizon.
    pub(super) fn restore(mut self, horizon: &Horizon) -> Result<Rows, Failure> {
        self.selection.retain(|_, timestamp| horizon.includes(timestamp));
        if self.selection.is_empty() {
            return Ok(Rows::default());
        }
        Ok(self.page.page.reopen(&self.page.fetched, self.selection)?.rows()?)
    }
}
