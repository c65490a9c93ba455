//! CPU-bound work of a task, run on the query workers.

use skald_logql::QueryError;
use skald_model::Rows;
use skald_server::{TimeSlice, Workers};

use crate::error::Failure;

/// Runs CPU-bound work on the query workers once one is free. Dropping the future cancels the work.
pub(crate) async fn on_thread<T: Send + 'static>(
    workers: &Workers,
    work: impl FnOnce(&TimeSlice) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    workers.run(work).await.map_err(|error| Failure::internal(error.to_string()))?
}

/// Rows evaluated between two cancellation checks. With expensive stages they take some hundred milliseconds.
pub(crate) const ROWS_AT_ONCE: usize = 8192;

/// Passes `rows` to `push` in batches, and checks for cancellation between them.
///
/// # Errors
/// If `push` fails or the task is cancelled.
pub(crate) fn in_pieces(
    rows: &Rows,
    time_slice: &TimeSlice,
    mut push: impl FnMut(&Rows) -> Result<(), QueryError>,
) -> Result<(), Failure> {
    if rows.len() <= ROWS_AT_ONCE {
        return Ok(push(rows)?);
    }
    for start in (0..rows.len()).step_by(ROWS_AT_ONCE) {
        time_slice.check()?;
        push(&rows.slice(start..rows.len().min(start + ROWS_AT_ONCE)))?;
    }
    Ok(())
}
