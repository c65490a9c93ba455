//! Evaluation of tasks, one module per kind. Each compiles its query, consumes a snapshot and encodes the result.

mod counts;
mod filtered_streams;
mod log;
mod metric;
mod pick;
mod streams;
mod survey;

use std::sync::Arc;

use skald_server::TimeSlice;

pub(crate) use log::log;
pub(crate) use metric::{leaf, metric};
pub(crate) use pick::pick;
pub(crate) use streams::streams;
pub(crate) use survey::survey;

use crate::{cpu::Compute, error::Failure, snapshot::Attempt};

/// Runs the three phases of a task, each on its kind of thread. The modules below never change threads themselves.
///
/// - `compile` runs on a query worker. It returns `None` if there is nothing to read, which gives an empty outcome.
/// - `read` is asynchronous and must only wait. Snapshots call their consumers on query workers.
/// - `finish` runs on a query worker.
async fn run_phases<Task, Query, Read, State, Outcome>(
    attempt: &Arc<Attempt>,
    task: Task,
    compile: impl FnOnce(&Attempt, Task) -> Result<Option<Query>, Failure> + Send + 'static,
    read: fn(Arc<Attempt>, Query) -> Read,
    finish: fn(&Attempt, State, &TimeSlice) -> Result<Outcome, Failure>,
) -> Result<Outcome, Failure>
where
    Task: Send + 'static,
    Query: Send + 'static,
    Read: Future<Output = Result<State, Failure>>,
    State: Send + 'static,
    Outcome: Default + Send + 'static,
{
    let Some(query) = attempt.compute(move |attempt, _| compile(attempt, task)).await? else {
        return Ok(Outcome::default());
    };
    let state = read(attempt.clone(), query).await?;
    attempt.compute(move |attempt, time_slice| finish(attempt, state, time_slice)).await
}
