//! A compiled log query, shared by the steps that plan, decode and evaluate it.

use std::sync::Arc;

use skald_logql::LogExpr;
use skald_model::Rows;

use super::{columns::ColumnFilter, horizon::Horizon};
use crate::{
    attempt::{Attempt, count},
    error::Failure,
    imports::Imports,
    prune::PageFilter,
};

/// State shared by all pieces of a query.
pub(super) struct Query {
    pub(super) attempt: Attempt,
    pub(super) expr: Arc<LogExpr>,
    pub(super) page_filter: Arc<PageFilter>,
    pub(super) limit: u64,
    /// See [`skald_wire::task::LogTask::bytes_max`].
    pub(super) bytes_max: u64,
    /// Rows of each ingester that has any.
    pub(super) in_memory: Vec<Rows>,
    pub(super) imports: Imports,
    pub(super) horizon: Horizon,
    /// Whether matching rows may move the horizon before evaluation. Requires that none of them is hidden.
    pub(super) may_bound_early: bool,
    pub(super) filter: Option<ColumnFilter>,
}

impl Query {
    /// Counts rows as processed.
    pub(super) fn count(&self, rows: &Rows) -> Result<(), Failure> {
        count(
            &self.attempt.counters,
            &self.attempt.limits,
            rows.len() as u64,
            rows.raw_bytes(),
            rows.metadata.value_bytes() as u64,
        )
    }
}
