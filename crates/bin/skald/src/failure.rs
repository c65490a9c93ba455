//! The end of a process that has lost an essential task.

use std::time::Duration;

use skald_runtime::{failed_task, task_failure};
use skald_server::Lifecycle;
use tokio::time::sleep;

/// Time for the shutdown, whose steps may wait for the lost task in vain.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_mins(1);

/// Stops the process once an essential task has failed.
pub(crate) async fn watch(lifecycle: Lifecycle) {
    task_failure().await;
    lifecycle.request_stop();
    sleep(SHUTDOWN_TIMEOUT).await;
    tracing::error!(error = reason(), "the shutdown after a failed task timed out; exiting with status 1");
    std::process::exit(1);
}

/// The error with which the process must exit, if any.
pub(crate) fn reason() -> Option<String> {
    failed_task().map(|task| format!("the task `{task}` has failed, which is a defect; the log has its panic"))
}

#[cfg(test)]
mod tests {
    use skald_runtime::essential;

    use super::*;

    #[tokio::test]
    async fn the_panic_of_an_essential_task_stops_the_process_with_an_error() {
        let lifecycle = Lifecycle::new();
        tokio::spawn(watch(lifecycle.clone()));
        tokio::spawn(essential("uploader", async { panic!("a bug") }));
        lifecycle.stop_requested().await;
        assert!(reason().unwrap().starts_with("the task `uploader` has failed"));
    }
}
