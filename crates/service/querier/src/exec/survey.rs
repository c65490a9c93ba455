//! Survey tasks, which summarise a selection's lines in bounded time: fields, example lines, or counts of patterns
//! or of values.
//!
//! - `consumer`: feeds a sample of a snapshot into a [`Survey`].
//! - `detect`, `tally`, `values`: the four kinds of survey.

mod consumer;
mod detect;
mod tally;
mod values;

use std::sync::Arc;

use skald_logql::{LogEntries, LogExpr};
use skald_model::Rows;
use skald_segment::{ColumnPage, PageRead, ValueSink};
use skald_server::TimeSlice;
use skald_wire::{
    pb,
    task::{SurveyKind, SurveyTask},
};

use super::run_phases;
use crate::{
    error::Failure,
    snapshot::{AllRows, Attempt, Coverage, Scope, Snapshot},
};
use consumer::SurveyConsumer;
use detect::{ExampleSurvey, FieldSurvey};
use tally::Tally;
use values::ValueSurvey;

/// A consumer of sampled lines, each of which represents `weight` lines.
trait Survey: Send + 'static {
    /// Whether the survey counts rows, so that they must be deduplicated.
    const COUNTS: bool;
    /// Number of bytes of columnar lines that cost as much as one byte of text.
    const COLUMN_BYTES: u64;
    /// False if it ignores the times of rows.
    const NEEDS_TIMES: bool;

    /// Consumes lines that have passed the query's stages.
    fn entries(&mut self, entries: &LogEntries, weight: f64);

    /// Consumes the selected rows of a page, which have passed the query's filters. Returns the rows that it also needs as entries, with their weight.
    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure>;

    /// Consumes the head of a page that the sample leaves out, and none of whose rows is hidden.
    fn head(&mut self, _page: &PageRead) {}

    /// Returns a sink for the heads and sketches of pages, if the survey can take these in place of the pages.
    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        None
    }

    /// See [`SampleConsumer::skims`](crate::snapshot::SampleConsumer::skims).
    fn skims(&self) -> bool {
        false
    }

    /// See [`SampleConsumer::knows`](crate::snapshot::SampleConsumer::knows).
    fn knows(&mut self, _page: &PageRead) -> bool {
        false
    }

    fn finish(self) -> pb::SurveyOutcome;
}

/// A compiled survey task.
struct SurveyQuery<S> {
    scope: Scope,
    bytes_max: u64,
    consumer: SurveyConsumer<S>,
}

/// Runs a survey task.
pub(crate) async fn survey(attempt: &Arc<Attempt>, task: &SurveyTask) -> Result<pb::SurveyOutcome, Failure> {
    let SurveyTask { range, bytes_max, .. } = *task;
    match task.kind.clone() {
        SurveyKind::Fields { name, limit, all } => {
            run(attempt, task, move |_, _| Ok(FieldSurvey::new(name, limit, all, bytes_max))).await
        }
        SurveyKind::Values { only } => {
            run(attempt, task, move |attempt, expr| ValueSurvey::new(expr, &only, &attempt.budget)).await
        }
        SurveyKind::Examples { limit } => run(attempt, task, move |_, _| Ok(ExampleSurvey::new(limit))).await,
        SurveyKind::Counts { patterns, step_ns } => {
            run(attempt, task, move |attempt, _| Tally::new(&patterns, step_ns, range, &attempt.budget)).await
        }
    }
}

/// Runs `task` with the survey that `create` returns. That may be CPU-bound.
async fn run<S: Survey>(
    attempt: &Arc<Attempt>,
    task: &SurveyTask,
    create: impl FnOnce(&Attempt, &LogExpr) -> Result<S, Failure> + Send + 'static,
) -> Result<pb::SurveyOutcome, Failure> {
    run_phases(attempt, task.clone(), |attempt, task| compile(attempt, task, create), read, finish).await
}

fn compile<S: Survey>(
    attempt: &Attempt,
    task: SurveyTask,
    create: impl FnOnce(&Attempt, &LogExpr) -> Result<S, Failure>,
) -> Result<Option<SurveyQuery<S>>, Failure> {
    let expr = Arc::new(skald_logql::parse_log_task(&task.query)?);
    let survey = create(attempt, &expr)?;
    let Some(scope) = Scope::of_rows(attempt, expr.clone(), task.range) else { return Ok(None) };
    let consumer = SurveyConsumer::new(attempt, survey, expr, scope.range());
    Ok(Some(SurveyQuery { scope, bytes_max: task.bytes_max, consumer }))
}

async fn read<S: Survey>(attempt: Arc<Attempt>, query: SurveyQuery<S>) -> Result<(S, Coverage), Failure> {
    let rows = if S::COUNTS { AllRows::WHOLE } else { AllRows::WITH_DUPLICATES };
    let snapshot = Snapshot::open(&attempt, query.scope, rows).await?;
    let (consumer, coverage) = snapshot.sample(query.bytes_max, query.consumer).await?;
    Ok((consumer.survey, coverage))
}

fn finish<S: Survey>(
    _: &Attempt,
    (survey, coverage): (S, Coverage),
    _: &TimeSlice,
) -> Result<pb::SurveyOutcome, Failure> {
    let mut outcome = survey.finish();
    outcome.sampled |= coverage.sampled;
    outcome.stored_bytes = coverage.stored_bytes;
    Ok(outcome)
}
