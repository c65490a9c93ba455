//! Replication: sends a push to the replicas of its streams and waits for each stream's quorum.
//!
//! Each ingester gets one request with all the batches that it replicates, and all replicas get the same bytes. The
//! push ends as soon as every stream has reached its quorum or is rejected, or one has lost it to failures. The
//! remaining requests continue in the background, limited by `stragglers` and by their timeout.
//!
//! A large push is sent in parts, one after the other.
//!
//! Nothing is rolled back if the client disconnects. The push may be stored without an acknowledgement, and the rows of
//! its retry are then duplicates.
//!
//! `plan` places the batches and chooses their owners, avoiding those in `failures`. `request` makes frames of them,
//! and `quorums` counts the responses.

mod failures;
mod plan;
mod quorums;
mod request;
mod stragglers;

use std::{pin::pin, sync::Arc, time::Duration};

use skald_model::{BatchId, TenantId};
use skald_replica::ReplicaId;
use skald_ring::RingView;
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi},
    pb,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::{admission::PlacedBatch, report::Metrics};
use failures::Failures;
use plan::{Assignment, Plan};
use quorums::Quorums;
pub(super) use quorums::{Outcome, RejectedStreams, ReplicateError};
use request::{Content, Request};
use stragglers::Stragglers;

/// Limit on the bytes in flight to ingesters, counted once per replica. At the limit, pushes wait and then fail with
/// 503. Half of it is kept for the requests that pushes wait for.
const BACKGROUND_BYTES_MAX: usize = 512 << 20;

/// Time that a push waits for its share of [`BACKGROUND_BYTES_MAX`].
const RESERVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Size at which a part of a push ends. The timeout of a request, the largest message and an ingester's memory would
/// each fail a much larger part at every retry.
const PART_BYTES: usize = 16 << 20;

/// Sends pushes to ingesters.
pub(crate) struct Replicator {
    clients: ClientFactory<dyn IngesterApi>,
    failures: Arc<Failures>,
    timeout: Duration,
    distributor: String,
    budget: Arc<Semaphore>,
    stragglers: Arc<Stragglers>,
    metrics: Arc<Metrics>,
}

/// A push, or a part of a large one, on its way to the ingesters.
pub(super) struct Push {
    number: u64,
    batches: Vec<PlacedBatch>,
    outcome: oneshot::Sender<Outcome>,
}

impl Push {
    /// Returns the push of `batches`, which must not be empty, and its outcome.
    pub(super) fn new(number: u64, batches: Vec<PlacedBatch>) -> (Self, impl Future<Output = Outcome>) {
        let (outcome, receiver) = oneshot::channel();
        let ended = || Err(ReplicateError::Quorum("ingester calls ended early".into()));
        (Self { number, batches, outcome }, async move { receiver.await.unwrap_or_else(|_| ended()) })
    }
}

/// Response of one ingester.
struct Response {
    assignment: usize,
    outcome: Result<pb::PushOutcome, RpcError>,
}

impl Replicator {
    pub(crate) fn new(
        clients: ClientFactory<dyn IngesterApi>,
        timeout: Duration,
        distributor: String,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            clients,
            failures: Arc::default(),
            timeout,
            distributor,
            budget: Arc::new(Semaphore::new(BACKGROUND_BYTES_MAX)),
            stragglers: Arc::new(Stragglers::new(BACKGROUND_BYTES_MAX / 2)),
            metrics,
        }
    }

    /// Stores `batches` on their replicas in `view`. Returns the rejected streams, once all others are stored.
    ///
    /// # Errors
    /// If a stream loses its quorum to failures. Other streams of the push may have been stored.
    pub(crate) async fn replicate(
        &self,
        view: &RingView,
        tenant: &TenantId,
        mut number: u64,
        mut batches: Vec<PlacedBatch>,
    ) -> Outcome {
        let mut rejected = None;
        while !batches.is_empty() {
            let rest = batches.split_off(part_len(&batches));
            let lines: usize = batches.iter().map(|placed| placed.batch.len()).sum();
            let (push, outcome) = Push::new(number, batches);
            self.replicate_together(view, tenant, vec![push]).await;
            if let Some(more) = outcome.await? {
                RejectedStreams::add(&mut rejected, more);
            }
            // A push owns one number for each row, so each part has an id of its own.
            number += lines as u64;
            batches = rest;
        }
        Ok(rejected)
    }

    /// Stores `pushes` with one request for each ingester, and gives each push its own outcome.
    pub(super) async fn replicate_together(&self, view: &RingView, tenant: &TenantId, pushes: Vec<Push>) {
        let Some(number) = pushes.first().map(|push| push.number) else { return };
        let (mut plan, mut quorums, mut batches) = (Plan::default(), Quorums::default(), Vec::new());
        let suspects = self.failures.suspects();
        for push in pushes {
            match plan.add_push(view, &push.batches, &suspects) {
                Ok(()) => {
                    quorums.add(&plan, &push.batches, push.outcome);
                    batches.extend(push.batches);
                }
                Err(error) => _ = push.outcome.send(Err(ReplicateError::Ring(error))),
            }
        }
        plan.add_probes(view, &suspects);
        let id = BatchId { distributor: self.distributor.clone(), number };
        // Without standbys, compression would only cost time.
        let contents = if view.config().replication_factor > 1 {
            self.metrics.frames.inc_by(plan.groups.len() as u64);
            Content::frames(&plan, &batches, tenant, &id).await
        } else {
            Content::batches(&plan, &batches)
        };
        drop(batches);
        let (responses, mut receiver) = mpsc::channel(contents.len().max(1));
        for (index, content) in contents.into_iter().enumerate() {
            let request = Request { tenant: tenant.clone(), id: id.clone(), content };
            match self.reserve(&request).await {
                Ok(permit) => self.send(index, &plan.assignments[index], request, permit, responses.clone()),
                Err(error) => return quorums.fail(&error),
            }
        }
        drop(responses);
        while !quorums.are_decided()
            && let Some(Response { assignment, outcome }) = receiver.recv().await
        {
            quorums.count(&plan, &plan.assignments[assignment], &outcome);
        }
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
            tracing::warn!(
                "the distributor is shutting down with writes to ingesters still in flight; some lines may have fewer \
                 replicas"
            );
        }
    }
}

/// The number of `batches` in their first part.
fn part_len(batches: &[PlacedBatch]) -> usize {
    let mut bytes = 0;
    let last = batches.iter().position(|placed| {
        bytes += placed.batch.bytes().len();
        bytes >= PART_BYTES
    });
    last.map_or(batches.len(), |last| last + 1)
}

#[cfg(test)]
mod tests;
