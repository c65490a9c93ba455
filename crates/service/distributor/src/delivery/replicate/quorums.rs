//! Counts the responses of ingesters, and decides each push as soon as all its own streams are decided. No I/O.

use std::collections::HashSet;

use skald_ring::{Progress, QuorumTracker, RingError};
use skald_wire::{RpcError, pb};
use tokio::sync::oneshot;

use super::plan::{Assignment, Plan};
use crate::admission::PlacedBatch;

/// The streams that ingesters have rejected, with the status, reason and text of the first.
#[derive(Debug)]
pub(crate) struct RejectedStreams {
    pub(crate) first: pb::RejectedStream,
    /// The hashes of their labels.
    pub(crate) hashes: HashSet<u64>,
    pub(crate) lines: u64,
    /// Whether one of them also had a failed request, without which it might have reached its quorum.
    pub(crate) has_failure: bool,
}

/// Reason why the outcome of a push is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplicateError {
    /// The ring has too few replicas.
    Ring(RingError),
    /// A stream lost its quorum.
    Quorum(String),
    /// Too many bytes are already in flight.
    Busy,
}

/// The outcome of a push: the rejected streams, once all others are stored.
pub(crate) type Outcome = Result<Option<RejectedStreams>, ReplicateError>;

/// The pushes that share requests to ingesters.
#[derive(Default)]
pub(super) struct Quorums {
    pushes: Vec<Push>,
    /// The streams of all pushes, in the order of the plan's batches.
    streams: Vec<Stream>,
}

struct Push {
    /// Number of undecided streams.
    pending: usize,
    /// `None` once the push is decided.
    outcome: Option<oneshot::Sender<Outcome>>,
    rejected: Option<RejectedStreams>,
}

/// Quorum state and lines of one stream, and the error to report if it fails.
struct Stream {
    push: usize,
    tracker: QuorumTracker,
    lines: u64,
    hash: u64,
    has_failure: bool,
    rejection: Option<pb::RejectedStream>,
}

impl Quorums {
    /// Adds the push that `plan` has placed last.
    pub(super) fn add(&mut self, plan: &Plan, batches: &[PlacedBatch], outcome: oneshot::Sender<Outcome>) {
        let trackers = &plan.trackers[self.streams.len()..];
        for (PlacedBatch { batch, .. }, &tracker) in batches.iter().zip(trackers) {
            self.streams.push(Stream {
                push: self.pushes.len(),
                tracker,
                lines: batch.len() as u64,
                hash: batch.labels().hash64(),
                has_failure: false,
                rejection: None,
            });
        }
        self.pushes.push(Push { pending: batches.len(), outcome: Some(outcome), rejected: None });
    }

    /// Whether every push has its outcome.
    pub(super) fn are_decided(&self) -> bool {
        self.pushes.iter().all(|push| push.outcome.is_none())
    }

    /// True if the `spare` has an undecided stream that another replica has not stored, or that `is_late`.
    pub(super) fn need(&self, plan: &Plan, spare: &Assignment, is_late: bool) -> bool {
        plan.batches_of(spare).map(|index| &self.streams[index]).any(|stream| {
            stream.tracker.progress() == Progress::Pending
                && (is_late || stream.has_failure || stream.rejection.is_some())
        })
    }

    /// Fails the undecided pushes.
    pub(super) fn fail(&mut self, error: &ReplicateError) {
        self.pushes.iter_mut().for_each(|push| push.decide(Err(error.clone())));
    }

    /// Counts the response to the request of `assignment`.
    pub(super) fn count(&mut self, plan: &Plan, assignment: &Assignment, response: &Result<pb::PushOutcome, RpcError>) {
        let mut rejections = response.iter().flat_map(|outcome| &outcome.refused).peekable();
        for (position, index) in plan.batches_of(assignment).enumerate() {
            let rejection = rejections.next_if(|rejection| rejection.batch as usize == position);
            let stream = &mut self.streams[index];
            if stream.tracker.progress() != Progress::Pending {
                continue;
            }
            stream.has_failure |= response.is_err();
            stream.rejection = rejection.cloned().or(stream.rejection.take());
            let is_stored = response.is_ok() && rejection.is_none();
            let progress = if is_stored { stream.tracker.success() } else { stream.tracker.failure() };
            let push = &mut self.pushes[stream.push];
            match (progress, stream.rejection.take_if(|_| progress == Progress::Lost), response) {
                (Progress::Pending, ..) => continue,
                // A rejection is more informative than a failed request, and a retry would hit it again.
                (Progress::Lost, Some(rejection), _) => {
                    RejectedStreams::add(&mut push.rejected, stream.rejected(rejection))
                }
                (Progress::Lost, None, Err(error)) => {
                    let text = format!("ingester {}: {error}", assignment.instance.addr);
                    push.decide(Err(ReplicateError::Quorum(text)));
                }
                _ => {}
            }
            push.pending -= 1;
            if push.pending == 0 {
                let rejected = push.rejected.take();
                push.decide(Ok(rejected));
            }
        }
    }
}

impl Push {
    /// Only the first decision counts. The client may have stopped waiting for it.
    fn decide(&mut self, outcome: Outcome) {
        if let Some(sender) = self.outcome.take() {
            let _ = sender.send(outcome);
        }
    }
}

impl Stream {
    fn rejected(&self, first: pb::RejectedStream) -> RejectedStreams {
        let Self { lines, has_failure, hash, .. } = *self;
        RejectedStreams { first, hashes: HashSet::from([hash]), lines, has_failure }
    }
}

impl RejectedStreams {
    /// Adds `more` to `all`.
    pub(super) fn add(all: &mut Option<Self>, more: Self) {
        let Some(all) = all else { return *all = Some(more) };
        all.hashes.extend(more.hashes);
        all.has_failure |= more.has_failure;
        all.lines += more.lines;
    }
}
