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
//! and `quorums` counts the responses. With `distributor.send_quorum_only`, `spares` holds back the requests to the
//! replicas beyond a quorum.

mod failures;
mod plan;
mod quorums;
mod request;
mod spares;
mod stragglers;

use std::{pin::pin, sync::Arc, time::Duration};

use skald_model::{BatchId, TenantId};
use skald_replica::ReplicaId;
use skald_ring::RingView;
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::Instant,
};

use crate::{admission::PlacedBatch, report::Metrics};
use failures::{Failures, Suspects};
use plan::Plan;
use quorums::Quorums;
pub(super) use quorums::{Outcome, RejectedStreams, ReplicateError};
use request::{Call, Content, Request, Response};
use spares::Spares;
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
    quorum_only_zone: Option<Arc<str>>,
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
            quorum_only_zone: None,
            budget: Arc::new(Semaphore::new(BACKGROUND_BYTES_MAX)),
            stragglers: Arc::new(Stragglers::new(BACKGROUND_BYTES_MAX / 2)),
            metrics,
        }
    }

    /// With the distributor's `zone`, sends a stream only to a quorum of its replicas, unless the others are needed.
    pub(crate) fn with_quorum_only(self, zone: Option<&str>) -> Self {
        Self { quorum_only_zone: zone.map(Arc::from), ..self }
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
        let mut plan = Plan::new(self.quorum_only_zone.clone());
        let (mut quorums, mut batches) = (Quorums::default(), Vec::new());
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
        let requests = contents.into_iter().map(|content| Request { tenant: tenant.clone(), id: id.clone(), content });
        if let Err(error) = self.call(&plan, &suspects, requests.collect(), &mut quorums).await {
            quorums.fail(&error);
        }
    }

    /// Sends the `requests`, one for each assignment of `plan`, and counts the responses until `quorums` are decided.
    async fn call(
        &self,
        plan: &Plan,
        suspects: &Suspects,
        requests: Vec<Request>,
        quorums: &mut Quorums,
    ) -> Result<(), ReplicateError> {
        let (responses, mut receiver) = mpsc::channel(requests.len().max(1));
        let (held, first): (Vec<_>, Vec<_>) =
            requests.into_iter().enumerate().partition(|(index, _)| plan.assignments[*index].is_spare);
        let largest = first.iter().map(|(_, request)| request.content.bytes()).max().unwrap_or(0);
        let late_after = (!held.is_empty()).then(|| spares::late_after(largest, self.timeout));
        for (assignment, request) in first {
            let permit = self.reserve(request.content.bytes()).await?;
            let responses = responses.clone();
            self.send(plan, Call { assignment, request, permit, responses, timeout: self.timeout, late_after });
        }
        // The channel must close once no call can answer any more, so only the spares keep a sender.
        let mut spares = match late_after {
            Some(late_after) => {
                let permit = self.reserve(held.iter().map(|(_, request)| request.content.bytes()).sum()).await?;
                let deadline = Instant::now() + self.timeout;
                Some(Spares { requests: held, permit, responses, deadline, late_after })
            }
            None => {
                drop(responses);
                None
            }
        };
        let late_at = Instant::now() + late_after.unwrap_or_default();
        while !quorums.are_decided() {
            if let Some(waiting) = &mut spares {
                let is_late = Instant::now() >= late_at && receiver.is_empty();
                let is_needed = |index: usize| {
                    let spare = &plan.assignments[index];
                    plan.involves(spare, suspects) || quorums.need(plan, spare, is_late)
                };
                for call in waiting.take(is_needed) {
                    self.metrics.spare_calls.inc();
                    self.send(plan, call);
                }
                spares.take_if(|_| is_late);
            }
            let response = match spares {
                Some(_) => tokio::time::timeout_at(late_at, receiver.recv()).await,
                None => Ok(receiver.recv().await),
            };
            match response {
                Ok(Some(Response { assignment, outcome })) => {
                    quorums.count(plan, &plan.assignments[assignment], &outcome)
                }
                Ok(None) => break,
                Err(_late) => {}
            }
        }
        Ok(())
    }

    async fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, ReplicateError> {
        let permits = bytes.clamp(1, BACKGROUND_BYTES_MAX) as u32;
        let permit = Arc::clone(&self.budget).acquire_many_owned(permits);
        match tokio::time::timeout(RESERVE_TIMEOUT, permit).await {
            Ok(acquired) => Ok(acquired.expect("the semaphore is never closed")),
            Err(_) => Err(ReplicateError::Busy),
        }
    }

    /// Spawns one request. The task owns its data, so it can outlive the push.
    fn send(&self, plan: &Plan, call: Call) {
        let Call { assignment: index, request, permit, responses, timeout, late_after } = call;
        let assignment = &plan.assignments[index];
        let client = (self.clients)(&assignment.instance);
        let metrics = Arc::clone(&self.metrics);
        let failures = Arc::clone(&self.failures);
        let instance = Arc::clone(&assignment.instance);
        let stragglers = Arc::clone(&self.stragglers);
        tokio::spawn(skald_server::in_current_request(async move {
            let (replica, began) = (ReplicaId::of(&instance.id), Instant::now());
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
            failures.record_lateness(replica, late_after.is_some_and(|after| began.elapsed() > after));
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
