//! Asks ingesters until their replies support each other.
//!
//! A standby leaves out the frames that their owner has confirmed. If that owner is silent, or replied before it had
//! them, the standby is asked again and told how far each owner has come. Nearly always one round is enough.

use std::sync::Arc;

use skald_model::CommitVector;
use skald_replica::{Reliance, Trust};
use skald_ring::{Instance, Member, ReadQuorum, ReadSet};
use skald_server::query_text;
use skald_wire::{RpcError, StandbyRequest, api::IngesterApi, pb};

use super::calls::Calls;
use crate::{error::Failure, snapshot::attempt::Attempt};

/// Rounds in which standbys may leave frames to their owners. Each after the second needs an ingester to fail, restart
/// or reply late.
const TRUSTING_ROUNDS_MAX: usize = 3;

/// The first response of an ingester.
pub(super) struct Reply<T> {
    pub(super) need: CommitVector,
    reliance: Reliance,
    pub(super) response: T,
}

impl<T> Reply<T> {
    pub(super) fn new(
        need: Option<pb::CommitVector>,
        reliance: Option<pb::Reliance>,
        response: T,
    ) -> Result<Self, RpcError> {
        let need = CommitVector::try_from(&need.unwrap_or_default())?;
        Ok(Self { need, reliance: reliance.unwrap_or_default().into(), response })
    }
}

/// Returns the replies of the members of `set`, and their quorum, which the caller must check.
pub(super) async fn run<T, F>(
    attempt: &Attempt,
    set: &ReadSet,
    bystanders: &[String],
    call: &impl Fn(Arc<dyn IngesterApi>, pb::StandbyRequest) -> F,
) -> Result<(Vec<(Arc<Instance>, Reply<T>)>, ReadQuorum), Failure>
where
    T: Send + 'static,
    F: Future<Output = Result<Reply<T>, RpcError>> + Send + 'static,
{
    let cluster = &attempt.storage.cluster;
    let lost_writers = attempt.lost_writers();
    let mut quorum = set.quorum();
    lost_writers.iter().for_each(|writer| quorum.discount(writer));
    // A standby may not know yet that the owner has moved its frames into the lost object.
    let trust = if lost_writers.is_empty() { Trust::All } else { Trust::NOBODY };
    let mut request = StandbyRequest { trust, lost_writers };
    let mut to_ask = Vec::with_capacity(set.members.len());
    for member in &set.members {
        if attempt.storage.excluded.contains(&member.instance.id) {
            quorum.failed(&member.instance.id, RpcError::Unavailable("went away".into()));
        } else {
            to_ask.push(member.clone());
        }
    }
    let mut replies = Vec::new();
    // A call outlives its round, in case a later one turns out to need it.
    let mut calls = Calls::new(cluster.laggards.clone());
    let mut rounds = 0;
    while !to_ask.is_empty() && !quorum.is_lost() {
        rounds += 1;
        if rounds > TRUSTING_ROUNDS_MAX {
            request.trust = Trust::NOBODY;
        }
        for member in to_ask {
            quorum.asked(&member.instance.id);
            let client = (cluster.ingesters)(&member.instance);
            let is_bystander = bystanders.contains(&member.instance.id);
            calls.add(member, is_bystander, call(client, (&request).into()));
        }
        replies.extend(receive(&mut calls, &mut quorum).await?);
        request.trust = Trust::only(replies.iter().map(|(_, reply)| reply.reliance.own));
        let unsupported = replies.extract_if(.., |(_, reply)| !request.trust.supports(&reply.reliance));
        to_ask = unsupported.map(|(member, _)| member).collect();
    }
    calls.finish_in_background();
    Ok((replies.into_iter().map(|(member, reply)| (member.instance, reply)).collect(), quorum))
}

/// Waits for the `calls` of one round, as long as they matter for the quorum.
async fn receive<T: Send + 'static>(
    calls: &mut Calls<T>,
    quorum: &mut ReadQuorum,
) -> Result<Vec<(Member, T)>, Failure> {
    let mut replies = Vec::new();
    while !quorum.is_lost() {
        let Some((member, reply)) = calls.next(quorum.is_certain()).await else { break };
        let id = &member.instance.id;
        match reply {
            Ok(reply) => {
                quorum.answered(id);
                replies.push((member, reply));
            }
            // The request is invalid, so the other ingesters would reject it too.
            Err(error @ RpcError::Invalid(_)) => return Err(error.into()),
            Err(error) => {
                tracing::debug!(ingester = %id, error = query_text(&error), "ingester did not answer");
                quorum.failed(id, error);
            }
        }
    }
    Ok(replies)
}
