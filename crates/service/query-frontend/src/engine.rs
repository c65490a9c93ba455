//! Running a checked query: cut it, run the parts, merge their outcomes.
//!
//! Everything runs inside the future of the request: when the client goes away the future is dropped,
//! and with it every task.

use std::{sync::Arc, time::Instant};

use skald_cache::Cache;
use skald_server::{Turn, Workers};

use crate::{error::QueryError, metrics::Metrics, stats::Stats, tasks::Tasks};

/// The machinery behind the endpoints.
pub(crate) struct Engine {
    pub(crate) tasks: Tasks,
    /// `None`: results are not cached.
    pub(crate) cache: Option<Arc<dyn Cache>>,
    /// Threads for the work that grows with queries and answers.
    pub(crate) workers: Workers,
    /// Metric queries end on a step, not after it.
    pub(crate) align_with_step: bool,
    pub(crate) metrics: Arc<Metrics>,
}

impl Engine {
    /// Runs `work` off the runtime's threads: a query may be long, and an answer have many streams, series or lines.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.work_cancellable(move |_| work()).await
    }

    /// The same for work of more than some milliseconds, which asks whether to go on.
    pub(crate) async fn work_cancellable<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Turn) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.workers.run(work).await.map_err(|error| QueryError::internal(error.to_string()))?
    }

    pub(crate) fn close(&self, stats: &mut Stats, started: Instant) {
        stats.elapsed = started.elapsed();
        self.metrics.queue_seconds.observe(stats.tasks.queue_ns as f64 / 1e9);
    }
}
