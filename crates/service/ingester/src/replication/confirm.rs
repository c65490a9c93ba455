//! The exchange between standbys and owners: which frames has the owner stored, and which has it committed?
//!
//! The tracker and the receipts of `skald-replica` decide. This module makes and answers their calls.

use std::{collections::HashMap, sync::Arc, time::Duration};

use skald_gossip::Gossip;
use skald_replica::{Confirmation, Question, ReplicaId, Tracker};
use skald_ring::INGESTER_RING;
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi},
    pb,
};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{
    Replication, WritePath,
    standby::StandbyFrame,
    takeover::{hand_over, take_over},
};

/// Time between rounds, unless reads or a flush call for an earlier one.
const ROUND: Duration = Duration::from_secs(1);
/// Shortest time between rounds.
const ROUND_MIN: Duration = Duration::from_millis(50);
/// Rounds are longer in large clusters, which bounds the calls of an ingester to 100 a second.
const ROUND_PER_OWNER: Duration = Duration::from_millis(10);
/// Time between questions that only ask for commits.
const COMMIT_POLL: Duration = Duration::from_secs(2);
/// Time within which a standby asks each of its owners.
pub(crate) const ASKED_WITHIN: Duration = COMMIT_POLL.saturating_add(ROUND);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
const TAKEOVER_RETRY: Duration = Duration::from_secs(2);

impl Replication {
    /// Answers a standby.
    pub(crate) async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        // An owner that cannot show its rows to readers must be passed over.
        self.integrity.admit_read().await?;
        let question = Question::try_from(request)?;
        if question.flush_file.is_some_and(|file| self.tables.has_active_frames(file)) {
            self.wal.freeze().await;
        }
        Ok(self.tables.receipts().confirm(&question).into())
    }
}

/// The last question to an owner.
struct Call {
    began: Instant,
    task: AbortOnDropHandle<()>,
}

/// Asks the owners of this ingester's standby frames.
pub(crate) struct Confirmer {
    replication: Arc<Replication>,
    write_path: Arc<dyn WritePath>,
    gossip: Gossip,
    clients: ClientFactory<dyn IngesterApi>,
    calls: HashMap<ReplicaId, Call>,
    takeover: Option<AbortOnDropHandle<()>>,
}

impl Confirmer {
    pub(crate) fn new(
        replication: Arc<Replication>,
        write_path: Arc<dyn WritePath>,
        gossip: Gossip,
        clients: ClientFactory<dyn IngesterApi>,
    ) -> Self {
        Self { replication, write_path, gossip, clients, calls: HashMap::new(), takeover: None }
    }

    /// Runs rounds until `stop`. Any step may be cancelled, because the WAL keeps the frames.
    pub(crate) async fn run(&mut self, stop: CancellationToken) {
        let rounds = async {
            loop {
                self.replication.standby.wait_until(|tracker| !tracker.is_empty()).await;
                sleep(ROUND_MIN.max(ROUND_PER_OWNER * self.calls.len() as u32)).await;
                // The round follows in either case.
                let _ = timeout(ROUND - ROUND_MIN, self.replication.standby.round_wanted()).await;
                // Frames must not leave a volume that may be another cluster's.
                if self.replication.integrity.serves_reads() {
                    self.round();
                }
            }
        };
        stop.run_until_cancelled(rounds).await;
    }

    fn round(&mut self) {
        let round = self.replication.standby.update(Tracker::round);
        self.calls.retain(|owner, call| round.questions.contains_key(owner) || !call.task.is_finished());
        let ring = self.gossip.view(INGESTER_RING, &self.replication.ring);
        let instances = ring.members().iter().map(|member| &member.instance);
        let instances: HashMap<_, _> = instances.map(|instance| (ReplicaId::of(&instance.id), instance)).collect();
        for (owner, question) in round.questions {
            let Some(instance) = instances.get(&owner) else {
                self.replication.standby.update(|tracker, now_ms| tracker.left(owner, now_ms));
                continue;
            };
            if self.is_due(owner, &question) {
                let task = tokio::spawn(ask(self.replication.clone(), owner, (self.clients)(instance), question));
                self.calls.insert(owner, Call { began: Instant::now(), task: AbortOnDropHandle::new(task) });
            }
        }
        if !round.to_take_over.is_empty() && self.takeover.as_ref().is_none_or(AbortOnDropHandle::is_finished) {
            let task =
                tokio::spawn(replace_owners(self.replication.clone(), self.write_path.clone(), round.to_take_over));
            self.takeover = Some(AbortOnDropHandle::new(task));
        }
    }

    fn is_due(&self, owner: ReplicaId, question: &Question) -> bool {
        let Some(last) = self.calls.get(&owner) else { return true };
        let has_news = !question.frames.is_empty() || question.flush_file.is_some();
        last.task.is_finished() && (has_news || last.began.elapsed() >= COMMIT_POLL)
    }
}

async fn ask(replication: Arc<Replication>, owner: ReplicaId, client: Arc<dyn IngesterApi>, question: Question) {
    let answer = match call(&*client, &question).await {
        Ok(answer) => answer,
        Err(error) => {
            tracing::debug!(%error, "an owner did not confirm its frames");
            return replication.standby.update(|tracker, now_ms| tracker.failed(owner, now_ms));
        }
    };
    let missing = replication.standby.update(|tracker, now_ms| {
        let outcome = tracker.answered(owner, &question, answer, now_ms);
        // Under the tracker's lock, so that a read finds each frame there or is sent to its objects.
        for mut covered in outcome.covered {
            covered.frames.sort_unstable_by_key(|frame| frame.location);
            for frames in covered.frames.chunk_by(|a, b| a.location.file == b.location.file) {
                let ids: Vec<_> = frames.iter().map(|frame| frame.id).collect();
                replication.kept.cover(frames[0].location.file, &ids, &covered.objects);
            }
        }
        outcome.to_hand_over
    });
    if let Err(error) = hand_over(&replication, &*client, missing).await {
        tracing::info!(%error, "an owner did not take the frames that it lacks");
        replication.standby.update(|tracker, now_ms| tracker.refused(owner, now_ms));
    }
}

async fn call(client: &dyn IngesterApi, question: &Question) -> Result<Confirmation, RpcError> {
    let response = timeout(CONFIRM_TIMEOUT, client.confirm(question.into())).await;
    response.map_err(|_| RpcError::Deadline(format!("no answer within {CONFIRM_TIMEOUT:?}")))??.try_into()
}

async fn replace_owners(replication: Arc<Replication>, write_path: Arc<dyn WritePath>, frames: Vec<StandbyFrame>) {
    tracing::info!(frames = frames.len(), "takes over frames whose owner is gone or late");
    if let Err(error) = take_over(&replication, &*write_path, frames).await {
        tracing::warn!(
            %error,
            "cannot take over the flush of lines from a missing or late replica; retrying, and the lines stay in the \
             WAL"
        );
        sleep(TAKEOVER_RETRY).await;
    }
}
