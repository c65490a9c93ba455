//! Log queries over pages that store lines as columns of fields.
//!
//! Filters are evaluated on the columns, and the timestamps of matching rows move the horizon. Lines are restored only
//! for the rows that end up within the horizon.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use skald_logql::{FieldPlan, FieldQuery, LogExpr, Pipeline};
use skald_model::{LineCondition, Rows, Timestamp};
use skald_segment::{ColumnPage, Need, PageRead, Selection};

use super::horizon::Horizon;
use crate::{error::Failure, snapshot::fetch::FetchedPage};

/// The filters of a query, if none of them needs whole lines.
pub(super) struct ColumnFilter {
    filters: LogExpr,
    plan: Arc<FieldPlan>,
    /// Pool of idle compiled filters, at most one per prefetched step.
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

    /// See [`FieldPlan::searches_decide`].
    pub(super) fn searches_decide(&self) -> bool {
        self.plan.searches_decide()
    }

    /// Returns the ranges of `page` that [`ColumnFilter::select`] will read and that are not `fetched` yet.
    pub(super) fn missing(
        &self,
        page: &PageRead,
        fetched: &[Bytes],
        condition: &LineCondition,
    ) -> Result<Vec<Range<u64>>, Failure> {
        let (mut reader, pipeline) = self.compiled()?;
        let missing = page.missing(fetched, Need::Groups(condition, &mut reader))?;
        self.idle.lock().push((reader, pipeline));
        Ok(missing)
    }

    fn compiled(&self) -> Result<(FieldQuery, Pipeline), Failure> {
        if let Some(compiled) = self.idle.lock().pop() {
            return Ok(compiled);
        }
        // A query that reads the current time has no plan.
        Ok((FieldQuery::new(self.plan.clone())?, Pipeline::compile(&self.plan.example_stages(), Timestamp(0))?))
    }

    /// Narrows the page's selection to exactly the matching rows. Returns the number of whole lines that this took.
    pub(super) fn select(&self, page: &mut ColumnPage<'_>, condition: &LineCondition) -> Result<usize, Failure> {
        if self.passes_all() || page.selection.is_empty() {
            return Ok(0);
        }
        let (mut reader, mut pipeline) = self.compiled()?;
        let rows = page.groups(condition, &mut reader)?;
        let mut passed = Vec::new();
        let mut passes = vec![false; rows.sizes.len()];
        pipeline.select(&rows.examples, &mut passed)?;
        passed.iter().for_each(|&group| passes[group as usize] = true);
        page.selection.retain(|row, _| passes[rows.groups[row] as usize]);
        self.idle.lock().push((reader, pipeline));
        Ok(rows.whole_rows)
    }
}

/// Matching rows of a page whose lines are not restored yet.
pub(super) struct Candidates {
    pub(super) page: FetchedPage,
    pub(super) selection: Selection,
}

impl Candidates {
    /// Size in memory.
    pub(super) fn bytes(&self) -> u64 {
        self.page.page.bytes() + (self.selection.len() * size_of::<(u32, i64)>()) as u64
    }

    /// Restores the rows that are within the horizon.
    pub(super) fn restore(mut self, horizon: &Horizon) -> Result<Rows, Failure> {
        self.selection.retain(|_, timestamp| horizon.includes(timestamp));
        if self.selection.is_empty() {
            return Ok(Rows::default());
        }
        Ok(self.page.page.reopen(&self.page.fetched, self.selection)?.rows()?)
    }
}
