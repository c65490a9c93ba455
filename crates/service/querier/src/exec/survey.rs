//! A survey of a selection's lines in bounded time: their fields, examples of them, or the counts of patterns.
//!
//! - `choose`: the pages that are read where there are too many.
//! - `read`: rows of ingesters and pages, those that may be seen, into a [`Survey`].
//! - `collect`, `tally`: the three kinds of survey.

mod choose;
mod detect;
mod read;
mod tally;

use skald_logql::LogEntries;
use skald_model::Rows;
use skald_segment::ColumnPage;
use skald_wire::{
    pb,
    task::{SurveyKind, SurveyTask},
};

use crate::{attempt::Attempt, cpu::on_thread, error::Failure};

/// A consumer of lines, each of which stands for `weight` lines.
trait Survey: Send + 'static {
    /// True when a row must come once, however many copies it has.
    const COUNTS: bool;
    /// Bytes of lines in columns that cost as much as one in text.
    const COLUMN_BYTES: u64;

    /// Takes lines that have passed the query's stages.
    fn entries(&mut self, entries: &LogEntries, weight: f64) -> Result<(), Failure>;

    /// Takes the selected rows of a page. Returns those that it wants as entries, with their weight.
    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure>;

    fn finish(self) -> pb::SurveyOutcome;
}

/// Runs a survey task.
pub(crate) async fn survey(attempt: &Attempt, task: &SurveyTask) -> Result<pb::SurveyOutcome, Failure> {
    match task.kind.clone() {
        SurveyKind::Fields { name, limit } => {
            read::read(attempt, task, detect::FieldSurvey::new(name, limit, task.bytes_max)).await
        }
        SurveyKind::Examples { limit } => {
            read::read(attempt, task, detect::ExampleSurvey::new(limit, task.bytes_max)).await
        }
        SurveyKind::Counts { patterns, step_ns } => {
            let (range, budget) = (task.range.half_open(), attempt.budget.clone());
            let tally =
                on_thread(&attempt.workers, move |_| tally::Tally::new(&patterns, step_ns, range, &budget)).await?;
            read::read(attempt, task, tally).await
        }
    }
}
