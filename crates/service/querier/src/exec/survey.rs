//! Survey tasks, which summarise a selection's lines in bounded time: fields, examples for patterns, or counts of
//! patterns, words or values.

mod examples;
mod fields;
mod masked;
mod tally;
mod values;

use std::sync::Arc;

use skald_logql::{LogExpr, field_names::Naming};
use skald_patterns::fields::{FieldDetector, Fields};
use skald_wire::{
    pb,
    task::{SurveyKind, SurveyTask},
};

use super::run_phases;
use crate::{
    error::Failure,
    snapshot::{AllRows, Attempt, SampleSize, Scope, Snapshot, Survey},
};
use examples::ExampleSurvey;
use masked::MaskedSurvey;
use tally::Tally;
use values::ValueSurvey;

/// Runs a survey task.
pub(crate) async fn survey(attempt: &Arc<Attempt>, task: &SurveyTask) -> Result<pb::SurveyOutcome, Failure> {
    let SurveyTask { range, bytes_max, .. } = *task;
    match task.kind.clone() {
        SurveyKind::Fields { name, limit, all, own_names } => {
            let fields = Fields::new(name, limit, all).named(if own_names { Naming::Own } else { Naming::Labels });
            run(attempt, task, move |_, _| Ok(FieldDetector::new(fields, bytes_max))).await
        }
        SurveyKind::Values { only, derives } => {
            run(attempt, task, move |attempt, expr| ValueSurvey::new(expr, &only, derives, &attempt.budget)).await
        }
        SurveyKind::Examples { limit } => run(attempt, task, move |_, _| Ok(ExampleSurvey::new(limit))).await,
        SurveyKind::MaskedExamples { limit } => {
            run(attempt, task, move |attempt, _| Ok(MaskedSurvey::of_examples(limit, range.0.0, &attempt.budget))).await
        }
        SurveyKind::Words { patterns, known } => {
            run(attempt, task, move |attempt, _| MaskedSurvey::of_words(&patterns, &known, &attempt.budget)).await
        }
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
    let (range, size) = (task.range, SampleSize { bytes_max: task.bytes_max, ratio: task.sample });
    let compile = move |attempt: &Attempt, query: String| {
        let expr = Arc::new(skald_logql::parse_log_task(&query)?);
        let survey = create(attempt, &expr)?;
        Ok(Scope::of_rows(attempt, expr, range).map(|scope| (scope, size, survey)))
    };
    let read = |attempt: Arc<Attempt>, (scope, size, survey): (Scope, SampleSize, S)| async move {
        let rows = if S::COUNTS { AllRows::WHOLE } else { AllRows::WITH_DUPLICATES };
        let snapshot = Snapshot::open(&attempt, scope, rows).await?;
        snapshot.sample(size, survey).await
    };
    run_phases(attempt, task.query.clone(), compile, read, |_, surveyed, _| Ok(surveyed.finish())).await
}
