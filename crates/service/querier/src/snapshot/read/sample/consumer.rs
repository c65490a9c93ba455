//! Passes the batches of a sample to a survey. Rows first run through the query's stages.

use std::sync::Arc;

use skald_logql_engine::{LogEntries, LogEvaluator, LogParams};
use skald_model::{Direction, ValueSink};
use skald_segment::{ColumnPage, PageRead};
use skald_server::TimeSlice;
use skald_wire::pb;

use super::choose::random;
use crate::{
    cpu::ROWS_AT_ONCE,
    error::Failure,
    snapshot::{Batch, Consumer, open::context::ReadContext},
};

/// A consumer of sampled lines, each of which represents `weight` lines.
pub(crate) trait Survey: Send + 'static {
    /// True for counts, which need deduplicated rows.
    const COUNTS: bool;
    /// Number of bytes of columnar lines that cost as much as one byte of text.
    const COLUMN_BYTES: u64;
    /// False if it ignores the times of rows.
    const NEEDS_TIMES: bool;
    /// True if a sample should favour the pages with rare shapes and values.
    const SEEKS_RARE_LINES: bool = true;
    /// The part of the rows that it reads in the pages that a sample ratio has chosen.
    const SAMPLED_ROWS: f64 = 1.0;

    /// Consumes lines that have passed the query's stages.
    fn entries(&mut self, entries: &LogEntries, weight: f64);

    /// Returns whether [`Survey::columns`] can take `page`.
    fn takes_columns(page: &PageRead) -> bool {
        page.has_columns()
    }

    /// Consumes the selected rows of a page, which have passed the query's filters.
    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure>;

    /// Returns a sink for the heads and sketches of pages, if the survey can take these in place of the pages.
    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        None
    }

    /// Returns its findings.
    fn finish(self) -> pb::SurveyOutcome;
}

/// A survey with the extent of its sample.
pub(crate) struct Surveyed<S> {
    pub(crate) survey: S,
    /// True for a partial sample.
    pub(super) sampled: bool,
    /// Bytes of the pages from which the sample was drawn.
    pub(super) stored_bytes: u64,
    pub(super) context: Arc<ReadContext>,
    /// The number of rows that each row of the next batch stands for.
    pub(super) weight: f64,
    /// The part of those rows that the survey gets.
    pub(super) row_ratio: f64,
    /// The number of rows that were drawn or passed over.
    draws: u64,
}

impl<S: Survey> Surveyed<S> {
    pub(super) fn new(survey: S, context: &Arc<ReadContext>) -> Self {
        Self {
            survey,
            sampled: false,
            stored_bytes: 0,
            context: context.clone(),
            weight: 1.0,
            row_ratio: 1.0,
            draws: 0,
        }
    }

    /// Returns whether the survey gets the next row.
    pub(super) fn draws_row(&mut self) -> bool {
        self.draws += 1;
        let is_drawn = random(self.draws) < self.row_ratio;
        self.sampled |= !is_drawn;
        is_drawn
    }

    pub(crate) fn finish(self) -> pb::SurveyOutcome {
        let outcome = self.survey.finish();
        pb::SurveyOutcome { sampled: self.sampled || outcome.sampled, stored_bytes: self.stored_bytes, ..outcome }
    }
}

impl<S: Survey> Consumer for Surveyed<S> {
    // A survey has a budget of its own, at which it samples instead of failing.
    const IS_METERED: bool = false;

    fn consume(&mut self, batch: Batch<'_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        let Batch::Rows(mut rows) = batch else { return Err(Batch::unrequested()) };
        if self.row_ratio < 1.0 {
            rows = rows.gather(&(0..rows.len() as u32).filter(|_| self.draws_row()).collect::<Vec<_>>());
        }
        let ReadContext { attempt, scope, .. } = &*self.context;
        let (start, end) = scope.range();
        let params = LogParams { start, end, direction: Direction::Forward, limit: ROWS_AT_ONCE, interval_ns: 0 };
        for first in (0..rows.len()).step_by(ROWS_AT_ONCE) {
            time_slice.check()?;
            let evaluator = LogEvaluator::with_optimizations(&scope.expr, params, scope.optimizations)?;
            let mut evaluator = evaluator.with_budget(&attempt.budget);
            evaluator.set_now(attempt.now);
            evaluator.push(&rows.slice(first..rows.len().min(first + ROWS_AT_ONCE)))?;
            self.survey.entries(&evaluator.finish(), self.weight / self.row_ratio);
        }
        Ok(())
    }
}
