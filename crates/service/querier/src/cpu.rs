//! CPU-bound work of a task, run on the query workers.

use skald_logql::QueryError;
use skald_model::Rows;
use skald_server::{Turn, Workers};

use crate::error::Failure;

/// Runs CPU work off the runtime's threads, when its turn comes; dropping the future tells the work to stop.
pub(crate) async fn on_thread<T: Send + 'static>(
    workers: &Workers,
    work: impl FnOnce(&Turn) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    workers.run(work).await.map_err(|error| Failure::internal(error.to_string()))?
}

/// Rows that are evaluated between two looks at whether the task was given up: with expensive stages some hundred
/// milliseconds of work.
pub(crate) const ROWS_AT_ONCE: usize = 8192;

/// Gives `rows` to `push` in pieces that take no long time.
///
/// # Errors
/// Those of `push`, and when the task was given up.
pub(crate) fn in_pieces(
    rows: &Rows,
    turn: &Turn,
    mut push: impl FnMut(&Rows) -> Result<(), QueryError>,
) -> Result<(), Failure> {
    if rows.len() <= ROWS_AT_ONCE {
        return Ok(push(rows)?);
    }
    for start in (0..rows.len()).step_by(ROWS_AT_ONCE) {
        turn.check()?;
        push(&rows.slice(start..rows.len().min(start + ROWS_AT_ONCE)))?;
    }
    Ok(())
}
