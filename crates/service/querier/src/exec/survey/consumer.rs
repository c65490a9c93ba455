//! Passes the batches of a sample to a survey. Rows first run through the query's stages.

use std::sync::Arc;

use skald_logql::{Budget, LogEvaluator, LogExpr, LogParams};
use skald_model::{Direction, Rows, Stretch, Timestamp};
use skald_segment::{PageRead, ValueSink};
use skald_server::TimeSlice;

use super::Survey;
use crate::{
    cpu::ROWS_AT_ONCE,
    error::Failure,
    snapshot::{Attempt, Batch, Consumer, SampleConsumer},
};

/// A survey in progress.
pub(super) struct SurveyConsumer<S> {
    pub(super) survey: S,
    expr: Arc<LogExpr>,
    params: LogParams,
    budget: Budget,
    now: Timestamp,
    weight: f64,
}

impl<S: Survey> SurveyConsumer<S> {
    pub(super) fn new(attempt: &Attempt, survey: S, expr: Arc<LogExpr>, (start, end): Stretch) -> Self {
        let params = LogParams { start, end, direction: Direction::Forward, limit: ROWS_AT_ONCE, interval_ns: 0 };
        Self { survey, expr, params, budget: attempt.budget.clone(), now: attempt.now, weight: 1.0 }
    }

    fn push_rows(&mut self, rows: &Rows, weight: f64, time_slice: &TimeSlice) -> Result<(), Failure> {
        for first in (0..rows.len()).step_by(ROWS_AT_ONCE) {
            time_slice.check()?;
            let mut evaluator = LogEvaluator::new(&self.expr, self.params)?.with_budget(&self.budget);
            evaluator.set_now(self.now);
            evaluator.push(&rows.slice(first..rows.len().min(first + ROWS_AT_ONCE)))?;
            self.survey.entries(&evaluator.finish(), weight);
        }
        Ok(())
    }
}

impl<S: Survey> Consumer for SurveyConsumer<S> {
    // A survey has a budget of its own, at which it samples instead of failing.
    const IS_METERED: bool = false;

    fn consume(&mut self, batch: Batch<'_, '_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Rows(rows) => self.push_rows(&rows, self.weight, time_slice),
            Batch::Columns(page) => {
                debug_assert!(self.expr.only_selects(), "columns would bypass the stages");
                let (rows, weight) = self.survey.columns(page, self.weight)?;
                self.push_rows(&rows, weight, time_slice)
            }
            Batch::Head(page) => {
                self.survey.head(page);
                Ok(())
            }
            Batch::Stubs(_) | Batch::Groups { .. } | Batch::Counts { .. } => Err(Batch::unrequested()),
        }
    }
}

impl<S: Survey> SampleConsumer for SurveyConsumer<S> {
    const COLUMN_BYTES: u64 = S::COLUMN_BYTES;
    const NEEDS_TIMES: bool = S::NEEDS_TIMES;

    fn set_weight(&mut self, weight: f64) {
        self.weight = weight;
    }

    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        self.survey.sketch_sink()
    }

    fn skims(&self) -> bool {
        self.survey.skims()
    }

    fn knows(&mut self, page: &PageRead) -> bool {
        self.survey.knows(page)
    }
}
