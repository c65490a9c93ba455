//! Survey tasks, which summarise a selection's lines in bounded time: fields, example lines or pattern counts.
//!
//! - `choose`: samples the pages if there are too many.
//! - `read`: feeds the visible rows of ingesters and pages into a [`Survey`].
//! - `detect`, `tally`: the three kinds of survey.

mod choose;
mod detect;
mod read;
mod tally;

use skald_logql::LogEntries;
use skald_model::Rows;
use skald_segment::{ColumnPage, PageRead, ValueSink};
use skald_wire::{
    pb,
    task::{SurveyKind, SurveyTask},
};

use crate::{attempt::Attempt, cpu::on_thread, error::Failure};

/// A consumer of sampled lines, each of which represents `weight` lines.
trait Survey: Send + 'static {
    /// Whether the survey counts rows, so that they must be deduplicated.
    const COUNTS: bool;
    /// Number of bytes of columnar lines that cost as much as one byte of text.
    const COLUMN_BYTES: u64;

    /// Consumes lines that have passed the query's stages.
    fn entries(&mut self, entries: &LogEntries, weight: f64) -> Result<(), Failure>;

    /// Consumes the selected rows of a page. Returns the rows that it also needs as entries, with their weight.
    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure>;

    /// Consumes the head of a page that the sample leaves out, and none of whose rows is hidden.
    fn head(&mut self, _page: &PageRead) {}

    /// Returns a sink for the heads and sketches of pages, if the survey can take these in place of the pages.
    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        None
    }

    fn finish(self) -> pb::SurveyOutcome;
}

/// Runs a survey task.
pub(crate) async fn survey(attempt: &Attempt, task: &SurveyTask) -> Result<pb::SurveyOutcome, Failure> {
    match task.kind.clone() {
        SurveyKind::Fields { name, limit, accepts_sketches } => {
            read::read(attempt, task, detect::FieldSurvey::new(name, limit, accepts_sketches, task.bytes_max)).await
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
