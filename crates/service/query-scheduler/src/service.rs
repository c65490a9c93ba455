//! The implementation of [`SchedulerApi`] on top of the state.

#[cfg(test)]
mod tests;

use std::{mem::DropGuard, pin::pin, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::StreamExt;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_outliers::Outliers;
use skald_runtime::spawn_roaming;
use skald_wire::{
    RpcError,
    api::{RpcStream, SchedulerApi},
    pb,
};
use tokio::{
    sync::{Notify, mpsc, oneshot},
    time::{Instant, sleep},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use crate::{
    metrics::Metrics,
    queriers::{Queriers, watch_tasks},
    state::{MESSAGES_MAX, State, stopping},
};

/// Interval between attempts to reject a query, while no querier works.
const REJECTION_INTERVAL: Duration = Duration::from_secs(1);

/// Settings and dependencies of a scheduler.
pub struct QuerySchedulerParts<'a> {
    /// Maximum number of queued tasks per tenant. Further ones are rejected with "too many outstanding requests".
    pub max_outstanding_requests_per_tenant: usize,
    /// Registry for the scheduler's metrics.
    pub registry: &'a mut Registry,
}

/// A running scheduler.
pub struct QueryScheduler {
    state: Arc<Mutex<State>>,
    stopped: CancellationToken,
}

impl QueryScheduler {
    /// Starts a scheduler.
    pub fn start(parts: QuerySchedulerParts<'_>) -> Arc<Self> {
        let metrics = Metrics::new(parts.registry);
        let state = Arc::new_cyclic(|state| {
            let outliers = Outliers::new(Queriers(state.clone()), metrics.ejected.clone());
            Mutex::new(State::new(parts.max_outstanding_requests_per_tenant, outliers, metrics))
        });
        Arc::new(Self { state, stopped: CancellationToken::new() })
    }

    /// See [`Outliers::ejected`].
    pub fn avoided_queriers(&self) -> Vec<(String, bool)> {
        self.state.lock().ejected()
    }

    /// Rejects new tasks, waits up to `timeout` for the accepted ones, then ends all streams.
    pub async fn shutdown(&self, timeout: Duration) {
        let accepted = self.state.lock().close();
        if tokio::time::timeout(timeout, accepted.wait()).await.is_err() {
            tracing::warn!(
                "the query scheduler is shutting down with unfinished tasks; their queries fail unless the query \
                 frontend's retry succeeds"
            );
        }
        self.state.lock().abandon();
        self.stopped.cancel();
    }

    /// Has the query of a task admitted or rejected after `wait_ms`.
    async fn decide_after(&self, number: u64, wait_ms: Option<u64>) {
        let Some(wait_ms) = wait_ms else { return };
        sleep(Duration::from_millis(wait_ms)).await;
        while !self.state.lock().admit_or_reject(number, Instant::now()) {
            sleep(REJECTION_INTERVAL).await;
        }
    }
}

#[async_trait]
impl SchedulerApi for QueryScheduler {
    async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        let (response, mut outcome) = oneshot::channel();
        let timeout_ms = request.timeout_ms;
        let refuse_after_ms = request.ticket.as_ref().and_then(|ticket| ticket.refuse_after_ms);
        let number = self.state.lock().add(request, response, Instant::now())?;
        // The task goes when its caller stops waiting for any reason.
        let _cancel = DropGuard::new(number, |number| {
            self.state.lock().withdraw(number, Err(RpcError::Cancelled), Instant::now());
        });
        let outcome = async {
            let response = tokio::select! {
                biased;
                response = &mut outcome => response,
                () = self.decide_after(number, refuse_after_ms) => outcome.await,
            };
            response.unwrap_or_else(|_| Err(stopping()))
        };
        if timeout_ms == 0 {
            return outcome.await;
        }
        let timeout = tokio::time::timeout(Duration::from_millis(timeout_ms), outcome).await;
        timeout.unwrap_or_else(|_| Err(RpcError::Deadline(format!("no answer within {timeout_ms} ms"))))
    }

    async fn work(
        &self,
        mut messages: RpcStream<pb::WorkerMessage>,
    ) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        let (sender, receiver) = mpsc::channel(MESSAGES_MAX);
        let task_started = Arc::new(Notify::new());
        let worker = self.state.lock().connect(sender.clone(), task_started.clone())?;
        let (state, stopped) = (self.state.clone(), self.stopped.clone());
        // Runs until either of the querier's streams ends or the scheduler stops, then removes the querier.
        tokio::spawn(spawn_roaming(async move {
            let mut watching = pin!(watch_tasks(&state, worker, &task_started));
            loop {
                let message = tokio::select! {
                    message = messages.next() => message,
                    () = &mut watching => None,
                    () = sender.closed() => None,
                    () = stopped.cancelled() => None,
                };
                let Some(Ok(message)) = message else { break };
                let now = Instant::now();
                match message.message {
                    Some(pb::worker_message::Message::Ready(ready)) => state.lock().ready(worker, ready, now),
                    Some(pb::worker_message::Message::Done(done)) => state.lock().done(worker, done, now),
                    Some(pb::worker_message::Message::States(states)) => state.lock().update(worker, &states, now),
                    None => state.lock().pass_probe(worker),
                }
            }
            state.lock().disconnect(worker, Instant::now());
        }));
        Ok(ReceiverStream::new(receiver).map(Ok).boxed())
    }
}
