//! Passes the batches of a scan to the range selectors of a metric evaluator.

use std::sync::Arc;

use skald_logql::{FieldQuery, MetricEvaluator, RangeNeed, RowCounts, demoted};
use skald_model::{GroupedRows, Rows};
use skald_segment::{SegmentError, Selection};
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
    /// A reader for each selector, compiled for the first columnar page.
    readers: Vec<FieldQuery>,
    request: Arc<ScanRequest>,
    cost: Arc<TaskCost>,
}

impl Consumer for MetricConsumer {
    fn takes_metadata(&self) -> bool {
        !self.request.need.needs_lines
    }

    fn consume(&mut self, batch: Batch<'_, '_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Counts { rows, counts } => self.push_counts(rows, counts),
            Batch::Columns { page, condition } => self.push_groups(
                page,
                |page| &mut page.selection,
                |page, reader| page.groups(condition, reader),
                time_slice,
            ),
            Batch::Metadata(page) => {
                self.push_groups(page, |page| &mut page.selection, |page, reader| page.groups(reader), time_slice)
            }
            // A query that needs lines gets stubs only if it needs just their lengths.
            Batch::Stubs(stubs) if self.request.need.needs_lines => self.push_rows(stubs.blank_lines(), time_slice),
            Batch::Stubs(rows) | Batch::Rows(rows) => self.push_rows(rows, time_slice),
            Batch::Head(_) => Err(Batch::unrequested()),
        }
    }
}

impl MetricConsumer {
    pub(super) fn new(
        evaluator: MetricEvaluator,
        selectors: Vec<usize>,
        request: Arc<ScanRequest>,
        cost: Arc<TaskCost>,
    ) -> Self {
        Self { evaluator, selectors, readers: Vec::new(), request, cost }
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

    /// Groups the rows that agree in the fields that a selector reads. The stages then run on one line per group.
    fn push_groups<Page>(
        &mut self,
        page: &mut Page,
        selection: impl Fn(&mut Page) -> &mut Selection,
        group: impl Fn(&mut Page, &mut FieldQuery) -> Result<GroupedRows, SegmentError>,
        time_slice: &TimeSlice,
    ) -> Result<(), Failure> {
        if self.readers.is_empty() {
            self.readers = self.request.field_readers()?;
        }
        assert_eq!(self.readers.len(), self.selectors.len(), "a scan yields columns only if all selectors read fields");
        let need = &self.request.need;
        let rows = selection(page).len();
        let mut whole_rows = 0;
        if need.has_gaps() {
            // A row between windows must not fail the query.
            selection(page).retain(|_, timestamp| need.is_in_window(timestamp));
        }
        // Each selector deselects the rows that its own filters drop.
        let shared = (self.selectors.len() > 1).then(|| selection(page).clone());
        for (&selector, reader) in self.selectors.iter().zip(&mut self.readers) {
            time_slice.check()?;
            if let Some(shared) = &shared {
                selection(page).clone_from(shared);
            }
            let grouping = Timer::start(&self.cost.times.decode);
            let mut groups = group(page, reader)?;
            drop(grouping);
            whole_rows = groups.whole_rows.max(whole_rows);
            let _timer = Timer::start(&self.cost.times.evaluate);
            drop_unneeded_metadata(&mut groups.examples, need);
            self.evaluator.push_groups(selector, &groups)?;
        }
        add(&self.cost.rows_from_columns, rows.saturating_sub(whole_rows) as u64);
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

/// Metadata that was read only for merges or delete requests must not become labels.
fn drop_unneeded_metadata(rows: &mut Rows, need: &RangeNeed) {
    if !need.needs_metadata {
        rows.metadata = demoted::only_values(rows);
    }
}
