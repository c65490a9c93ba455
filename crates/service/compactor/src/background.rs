//! Work on lines gives way to pushes and queries, on the cores and at the bucket. It keeps a small share of both, and stops
//! giving way once it has fallen behind.
//!
//! Commits and reads of the catalog do not pass through here, and neither does the work that frees a full disk.

use std::time::Duration;

use skald_blob::on_behalf_of;
use skald_memory::Memory;
use skald_pace::Class;
use skald_runtime::blocking;
use skald_server::{JobError, Jobs, Workers};
use tokio::time::Instant;

use crate::error::CompactError;

/// A queue has fallen behind once it has had work for this long without a break. The next fold is due by then.
const OVERDUE_AFTER: Duration = Duration::from_mins(5);

struct Background {
    workers: Workers,
    busy_since: Instant,
}

tokio::task_local! {
    static BACKGROUND: Background;
}

/// Runs the `jobs` of a queue that has had work since `busy_since`.
pub(crate) fn run<F: Future>(
    workers: &Workers,
    busy_since: Instant,
    jobs: F,
) -> impl Future<Output = F::Output> + use<F> {
    // Tasks have reserved their memory already, and must not be ended like queries.
    let workers = workers.clone().with_memory(Memory::unlimited());
    BACKGROUND.scope(Background { workers, busy_since }, jobs)
}

fn class() -> Class {
    let is_on_time = BACKGROUND.try_with(|background| background.busy_since.elapsed() < OVERDUE_AFTER);
    if is_on_time == Ok(true) { Class::Background } else { Class::Overdue }
}

/// Makes the requests of `transfer` as background work. The result may be spawned.
pub(crate) fn transfer<F: Future>(transfer: F) -> impl Future<Output = F::Output> {
    on_behalf_of(class(), transfer)
}

/// Runs CPU-bound `work`. If that is long, it must report to [`skald_job::spend`], where it gives way.
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, CompactError> {
    let Ok(workers) = BACKGROUND.try_with(|background| background.workers.for_jobs(Jobs::of(class()))) else {
        return blocking(work).await.map_err(CompactError::from_blocking);
    };
    workers.run(|_| work()).await.map_err(|error| match error {
        JobError::Blocking(error) => CompactError::from_blocking(error),
        // Without a limit on its memory, only a cancellation interrupts it.
        JobError::Interrupted(_) => CompactError::Stopping,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_queue_gives_way_until_it_has_fallen_behind() {
        let classes = run(&Workers::new(1), Instant::now(), async {
            let first = class();
            tokio::time::sleep(OVERDUE_AFTER).await;
            [first, class()]
        });
        assert_eq!(classes.await, [Class::Background, Class::Overdue]);
    }
}
