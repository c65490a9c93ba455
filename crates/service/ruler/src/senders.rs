//! Tasks that send what waits in queues, and how they end with the ruler.

use std::time::Duration;

use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// How long a stopping ruler goes on sending what waits. Samples that are left follow after the restart.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A group of such tasks.
#[derive(Default)]
pub(crate) struct Senders {
    tasks: TaskTracker,
    /// Senders end when their queues are empty.
    drain: CancellationToken,
    /// Senders end.
    stop: CancellationToken,
}

impl Senders {
    /// Cancelled when a sender is to end as soon as its queue is empty.
    pub(crate) fn drain(&self) -> CancellationToken {
        self.drain.clone()
    }

    /// Runs a sender; cancelling what is returned ends it, wherever it is.
    pub(crate) fn spawn(&self, sender: impl Future<Output = ()> + Send + 'static) -> CancellationToken {
        let stop = self.stop.child_token();
        let stopped = stop.clone();
        self.tasks.spawn(async move { stopped.run_until_cancelled(sender).await });
        stop
    }

    /// Sends what waits, within bounds, and ends.
    pub(crate) async fn shutdown(&self) {
        self.tasks.close();
        self.drain.cancel();
        if tokio::time::timeout(DRAIN_TIMEOUT, self.tasks.wait()).await.is_err() {
            self.stop.cancel();
            self.tasks.wait().await;
        }
    }
}
