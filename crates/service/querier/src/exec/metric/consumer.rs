//! Passes the batches of a scan to the range selectors of a metric evaluator.

use std::{num::NonZeroUsize, sync::Arc};

use skald_logql::demoted;
use skald_logql_engine::{MetricEvaluator, RangeNeed, RowCounts};
use skald_model::{GroupedRows, Rows};
use skald_server::TimeSlice;

use crate::{
    cost::{TaskCost, Timer, add},
    cpu::in_chunks,
    error::Failure,
    snapshot::{Batch, Consumer, ScanRequest},
};

/// The evaluator during one scan.
pub(super) struct MetricConsumer {
    evaluator: MetricEvaluator,
    /// Indexes of the scan's selectors in the evaluator.
    selectors: Vec<usize>,
    request: Arc<ScanRequest>,
    cost: Arc<TaskCost>,
    /// The scan ends once there are more series.
    enough_series: Option<NonZeroUsize>,
}

impl Consumer for MetricConsumer {
    fn may_end_scan(&self) -> bool {
        self.enough_series.is_some()
    }

    fn consume(&mut self, batch: Batch<'_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Counts { rows, counts } => return self.push_counts(rows, counts),
            Batch::Groups { first, groups } => self.push_groups(first, groups)?,
            // A query that needs lines gets stubs only if it needs just their lengths.
            Batch::Stubs(stubs) if self.request.need.needs_lines => self.push_rows(stubs.blank_lines(), time_slice)?,
            Batch::Stubs(rows) | Batch::Rows(rows) => self.push_rows(rows, time_slice)?,
            Batch::Table(_) => return Err(Batch::unrequested()),
        }
        if self.has_enough() { Err(Failure::Enough) } else { Ok(()) }
    }
}

impl MetricConsumer {
    pub(super) fn new(
        evaluator: MetricEvaluator,
        selectors: Vec<usize>,
        request: Arc<ScanRequest>,
        cost: Arc<TaskCost>,
        enough_series: Option<NonZeroUsize>,
    ) -> Self {
        Self { evaluator, selectors, request, cost, enough_series }
    }

    fn has_enough(&self) -> bool {
        let Some(enough) = self.enough_series else { return false };
        self.selectors.iter().all(|&selector| self.evaluator.has_more_series_than(selector, enough.get()))
    }

    pub(super) fn into_evaluator(self) -> MetricEvaluator {
        self.evaluator
    }

    fn push_counts(&mut self, rows: &Rows, counts: &[RowCounts]) -> Result<(), Failure> {
        for &selector in &self.selectors {
            self.evaluator.push_counts(selector, rows, counts)?;
        }
        Ok(())
    }

    /// Runs the stages on one line per group, for the selectors from position `first` on.
    fn push_groups(&mut self, first: usize, groups: Vec<GroupedRows>) -> Result<(), Failure> {
        let _timer = Timer::start(&self.cost.times.evaluate);
        for (&selector, mut groups) in self.selectors[first..].iter().zip(groups) {
            drop_unneeded_metadata(&mut groups.examples, &self.request.need);
            self.evaluator.push_groups(selector, &groups)?;
        }
        Ok(())
    }

    fn push_rows(&mut self, mut rows: Rows, time_slice: &TimeSlice) -> Result<(), Failure> {
        if self.request.need.only_lengths {
            add(&self.cost.rows_from_columns, rows.len() as u64);
        }
        drop_unneeded_metadata(&mut rows, &self.request.need);
        for &selector in &self.selectors {
            in_chunks(&rows, time_slice, |rows| self.evaluator.push(selector, rows))?;
        }
        Ok(())
    }
}

/// Metadata that was read only for merges, retention or delete requests must not become labels.
fn drop_unneeded_metadata(rows: &mut Rows, need: &RangeNeed) {
    if !need.needs_metadata {
        rows.metadata = demoted::only_values(rows);
    }
}
