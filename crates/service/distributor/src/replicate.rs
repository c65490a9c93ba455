//! Replication: sends a push to the replicas of its streams and waits for each stream's quorum.
//!
//! Each ingester gets one request with all the batches that it replicates, and all replicas get the same bytes. The
//! push ends as soon as every stream has reached its quorum, or one has lost it. The remaining requests continue in the
//! background, limited by `stragglers` and by their timeout.
//!
//! Nothing is rolled back if the client disconnects. The push may be stored without an acknowledgement, and the rows of
//! its retry are then duplicates.
//!
//! `plan` places the batches and chooses their owners, avoiding those in `failures`. `request` makes frames of them.

mod failures;
mod plan;
mod request;
mod stragglers;

use std::{pin::pin, sync::Arc, time::Duration};

use skald_model::{BatchId, TenantId};
use skald_replica::ReplicaId;
use skald_ring::{Progress, QuorumTracker, RingError, RingView};
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi},
    pb,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::{metrics::Metrics, sharding::PlacedBatch};
use failures::Failures;
use plan::{Assignment, Plan};
use request::{Content, Request};
use stragglers::Stragglers;

/// Limit on the bytes in flight to ingesters, counted once per replica. At the limit, pushes wait and then fail with
/// 503. Half of it is kept for the requests that pushes wait for.
const BACKGROUND_BYTES_MAX: usize = 512 << 20;

/// Time that a push waits for its share of [`BACKGROUND_BYTES_MAX`].
const RESERVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Reason why a push was not fully stored.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ReplicateError {
    /// The ring has too few replicas.
    Ring(RingError),
    /// Ingesters rejected streams. Has the status and text for the client, and the size of those streams.
    Rejected { status: u16, reason: String, text: String, lines: u64, bytes: u64 },
    /// A stream lost its quorum.
    Quorum(String),
    /// Too many bytes are already in flight.
    Busy,
}

/// Sends pushes to ingesters.
pub(crate) struct Replicator {
    clients: ClientFactory<dyn IngesterApi>,
    send_frames: bool,
    failures: Arc<Failures>,
    timeout: Duration,
    distributor: String,
    budget: Arc<Semaphore>,
    stragglers: Arc<Stragglers>,
    metrics: Arc<Metrics>,
}

/// Response of one ingester.
struct Response {
    assignment: usize,
    outcome: Result<pb::PushOutcome, RpcError>,
}

impl Replicator {
    pub(crate) fn new(
        clients: ClientFactory<dyn IngesterApi>,
        send_frames: bool,
        timeout: Duration,
        distributor: String,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            clients,
            send_frames,
            failures: Arc::default(),
            timeout,
            distributor,
            budget: Arc::new(Semaphore::new(BACKGROUND_BYTES_MAX)),
            stragglers: Arc::new(Stragglers::new(BACKGROUND_BYTES_MAX / 2)),
            metrics,
        }
    }

    /// Stores `batches` on their replicas in `view`.
    ///
    /// # Errors
    /// If a stream does not reach its quorum. Other streams of the push may have been stored.
    pub(crate) async fn replicate(
        &self,
        view: &RingView,
        tenant: &TenantId,
        number: u64,
        batches: Vec<PlacedBatch>,
    ) -> Result<(), ReplicateError> {
        let plan = Plan::new(view, &batches, &self.failures.failing()).map_err(ReplicateError::Ring)?;
        let mut streams: Vec<Stream> =
            batches.iter().zip(&plan.trackers).map(|(b, &tracker)| Stream::new(b, tracker)).collect();
        let id = BatchId { distributor: self.distributor.clone(), number };
        // Without standbys, compression would only cost time.
        let contents = if view.config().replication_factor > 1 && self.send_frames {
            self.metrics.frames.inc_by(plan.groups.len() as u64);
            Content::frames(&plan, &batches, tenant, &id).await
        } else {
            Content::batches(&plan, &batches)
        };
        drop(batches);
        let (responses, mut receiver) = mpsc::channel(contents.len().max(1));
        for (index, content) in contents.into_iter().enumerate() {
            let request = Request { tenant: tenant.clone(), id: id.clone(), content };
            let permit = self.reserve(&request).await?;
            self.send(index, &plan.assignments[index], request, permit, responses.clone());
        }
        drop(responses);
        let mut pending = streams.len();
        while pending > 0 {
            let response =
                receiver.recv().await.ok_or_else(|| ReplicateError::Quorum("ingester calls ended early".into()))?;
            pending -= count_response(&plan, response, &mut streams)?;
        }
        Ok(())
    }

    async fn reserve(&self, request: &Request) -> Result<OwnedSemaphorePermit, ReplicateError> {
        let permits = request.content.bytes().clamp(1, BACKGROUND_BYTES_MAX) as u32;
        let permit = Arc::clone(&self.budget).acquire_many_owned(permits);
        match tokio::time::timeout(RESERVE_TIMEOUT, permit).await {
            Ok(acquired) => Ok(acquired.expect("the semaphore is never closed")),
            Err(_) => Err(ReplicateError::Busy),
        }
    }

    /// Spawns one request. The task owns its data, so it can outlive the push.
    fn send(
        &self,
        index: usize,
        assignment: &Assignment,
        request: Request,
        permit: OwnedSemaphorePermit,
        responses: mpsc::Sender<Response>,
    ) {
        let client = (self.clients)(&assignment.instance);
        let timeout = self.timeout;
        let metrics = Arc::clone(&self.metrics);
        let failures = Arc::clone(&self.failures);
        let instance = Arc::clone(&assignment.instance);
        let stragglers = Arc::clone(&self.stragglers);
        tokio::spawn(skald_server::in_current_request(async move {
            let replica = ReplicaId::of(&instance.id);
            let mut call = pin!(async {
                let outcome = tokio::time::timeout(timeout, request.send(&*client)).await;
                let late =
                    |_| RpcError::Deadline(format!("ingester {} did not answer within {timeout:?}", instance.id));
                outcome.map_err(late)?
            });
            let outcome = tokio::select! {
                biased;
                outcome = &mut call => outcome,
                // The receiver is dropped once the outcome of the push is decided.
                () = responses.closed() => match stragglers.admit(replica, permit.num_permits()) {
                    Some(_admitted) => call.await,
                    None => Err(RpcError::Deadline(format!("ingester {} is too far behind", instance.id))),
                },
            };
            metrics.append(&instance.addr, outcome.as_ref().err());
            failures.record(replica, outcome.as_ref().err());
            let _ = responses.send(Response { assignment: index, outcome }).await;
            drop(permit);
        }));
    }

    /// Waits at most `bound` for all requests in flight to end.
    pub(crate) async fn drain(&self, bound: Duration) {
        let all = Arc::clone(&self.budget).acquire_many_owned(BACKGROUND_BYTES_MAX as u32);
        if tokio::time::timeout(bound, all).await.is_err() {
            tracing::warn!("stopped with calls to ingesters still under way");
        }
    }
}

/// Quorum state and size of one stream, and the error to report if it fails.
struct Stream {
    tracker: QuorumTracker,
    lines: u64,
    bytes: u64,
    rejection: Option<(u16, String, String)>,
    failed: Option<String>,
}

impl Stream {
    fn new(PlacedBatch { batch, .. }: &PlacedBatch, tracker: QuorumTracker) -> Self {
        Self { tracker, lines: batch.len() as u64, bytes: batch.raw_bytes() as u64, rejection: None, failed: None }
    }
}

/// Counts one ingester's response. Returns the number of streams that it brought to their quorum.
fn count_response(plan: &Plan, response: Response, streams: &mut [Stream]) -> Result<usize, ReplicateError> {
    let assignment = &plan.assignments[response.assignment];
    let outcome = response.outcome;
    let mut reached = 0;
    let mut lost = Vec::new();
    let rejections = match &outcome {
        Ok(outcome) => &outcome.refused[..],
        Err(_) => &[],
    };
    let mut rejections = rejections.iter().peekable();
    for (position, index) in plan.batches_of(assignment).enumerate() {
        let stream = &mut streams[index];
        let decided = stream.tracker.progress() != Progress::Pending;
        let rejection = rejections.next_if(|rejection| rejection.batch as usize == position);
        let progress = match (&outcome, rejection) {
            (Ok(_), None) => stream.tracker.success(),
            (Ok(_), Some(rejection)) => {
                stream.rejection = Some((rejection.status as u16, rejection.reason.clone(), rejection.message.clone()));
                stream.tracker.failure()
            }
            (Err(error), _) => {
                stream.failed = Some(format!("ingester {}: {error}", assignment.instance.addr));
                stream.tracker.failure()
            }
        };
        match progress {
            Progress::Reached if !decided => reached += 1,
            Progress::Lost => lost.push(index),
            _ => {}
        }
    }
    if lost.is_empty() { Ok(reached) } else { Err(quorum_error(&lost, streams)) }
}

/// Builds the error for streams that lost their quorum. The first of them determines the reason.
fn quorum_error(lost: &[usize], streams: &[Stream]) -> ReplicateError {
    let first = &streams[lost[0]];
    // A rejection is more informative than a failed request, and a retry would hit it again.
    let Some((status, reason, text)) = first.rejection.clone() else {
        return ReplicateError::Quorum(first.failed.clone().unwrap_or_default());
    };
    let rejected = || lost.iter().map(|&index| &streams[index]).filter(|stream| stream.rejection.is_some());
    let (lines, bytes) = (rejected().map(|s| s.lines).sum(), rejected().map(|s| s.bytes).sum());
    ReplicateError::Rejected { status, reason, text, lines, bytes }
}

#[cfg(test)]
mod tests;
