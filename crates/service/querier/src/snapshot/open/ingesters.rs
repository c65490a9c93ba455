//! Calls to all ingesters that may have rows of a tenant, and the quorum of their responses.

mod calls;
mod rounds;

use std::{future::Future, mem::take, sync::Arc};

use futures::{Stream, StreamExt};
use skald_logql::LogExpr;
use skald_model::{CommitVector, Rows, TimeSet, Timestamp};
use skald_ring::{Instance, ReadQuorum};
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    pb,
};

use self::rounds::Reply;
use crate::{
    cluster::Targets,
    cost::{TaskCost, Timer, add},
    error::Failure,
    responder::Responder,
    snapshot::{
        Scope,
        attempt::{Attempt, Storage},
    },
};

/// One value for each ingester, ordered by id.
pub(crate) type ByIngester<T> = Vec<(Arc<Instance>, T)>;

/// Responses of the ingesters, and the log positions that the catalog view must cover.
pub(crate) struct Responses<T> {
    pub(crate) by_ingester: ByIngester<T>,
    pub(crate) need: CommitVector,
    quorum: ReadQuorum,
    /// Ids of the ingesters that were asked, and whose response is not here.
    pub(crate) silent: Vec<String>,
}

/// A memory section, and the ingester that has it.
pub(crate) type OfferedSection = (pb::MemorySection, Arc<Responder>);

/// Rows of one ingester: its first message and the stream of the remaining ones.
pub(crate) struct IngesterRows {
    first: pb::QueryRowsPart,
    /// Time ranges that contain all of its rows.
    pub(crate) times: TimeSet,
    /// See [`pb::QueryRowsPart::has_altered_streams`].
    pub(crate) has_altered: bool,
    rest: RpcStream<pb::QueryRowsPart>,
    responder: Arc<Responder>,
}

impl IngesterRows {
    /// Takes the memory sections, which have the rows that the ingester does not send.
    pub(crate) fn take_sections(&mut self) -> Vec<OfferedSection> {
        let sections = std::mem::take(&mut self.first.sections);
        sections.into_iter().map(|section| (section, self.responder.clone())).collect()
    }

    /// Returns whether the ingester has no rows. Reads messages until the first row or the end of the stream.
    pub(crate) async fn is_empty(&mut self) -> Result<bool, RpcError> {
        while self.first.rows.is_empty() {
            match self.rest.next().await {
                Some(part) => self.first = part?,
                None => return Ok(true),
            }
        }
        Ok(false)
    }

    /// Returns all messages, for [`decode_message`].
    pub(crate) fn into_messages(self) -> impl Stream<Item = Result<pb::QueryRowsPart, RpcError>> + Send + Unpin {
        futures::stream::iter([Ok(self.first)]).chain(self.rest)
    }
}

/// Decodes the rows in a message of the ingester `id`. There may be none.
pub(crate) fn decode_message(
    cost: &TaskCost,
    id: &str,
    message: Result<pb::QueryRowsPart, RpcError>,
) -> Result<Rows, Failure> {
    let message = message.map_err(|error| Failure::ingester_lost(id, error))?;
    if message.rows.is_empty() {
        return Ok(Rows::default());
    }
    let rows = Rows::decode(&message.rows).map_err(|error| Failure::ingester_lost(id, error))?;
    add(&cost.ingester_rows, rows.len() as u64);
    Ok(rows)
}

/// Calls all ingesters that may have rows of the tenant, and checks that their responses together lack none.
///
/// # Errors
/// If more ingesters fail than the replication factor tolerates, unless the task may read `scope` from the bucket alone.
async fn call_all<T, F>(
    attempt: &Attempt,
    scope: &Scope,
    call: impl Fn(Arc<dyn IngesterApi>, pb::StandbyRequest) -> F + Sync,
) -> Result<Responses<T>, Failure>
where
    T: Send + 'static,
    F: Future<Output = Result<Reply<T>, RpcError>> + Send + 'static,
{
    let Attempt { tenant, cost, storage: Storage { cluster, .. }, .. } = attempt;
    let _timer = Timer::start(&cost.times.ingesters);
    if cluster.rings.borrow().awaits_restore() {
        return Err(Failure::internal("the querier has not read the list of ingesters from the bucket yet"));
    }
    // `need` starts with the positions of ingesters that have left or are not asked, since nobody else reports those.
    let Targets { set, bystanders, mut need } = cluster.read_set(tenant, !attempt.lost_writers().is_empty()).await;
    let (replies, quorum) = rounds::run(attempt, &set, &bystanders, &call).await?;
    let checked = if set.members.is_empty() {
        Err("empty ring: no ingester is registered".to_owned())
    } else {
        quorum.check().map_err(|error| error.to_string())
    };
    if let Err(reason) = checked {
        let (from, to) = scope.range;
        if cost.history_before_ns.is_none_or(|before_ns| to.0 > before_ns) {
            return Err(Failure::internal(reason));
        }
        let cause = pb::omission::Cause::IngestersDown.into();
        attempt.add_omissions(&[pb::Omission { cause, from_ns: from.0, to_ns: to.0, is_read: true }], scope.range);
        attempt.views.lock().is_unsettled = true;
        // The replies so far are left out, because chance decides which have arrived. Heartbeats tell the last flushes.
        for member in &set.members {
            member.instance.writer.iter().for_each(|writer| need.raise(writer, member.instance.last_seq));
        }
        return Ok(Responses { by_ingester: Vec::new(), need, quorum, silent: Vec::new() });
    }
    let mut by_ingester = Vec::with_capacity(replies.len());
    for (instance, reply) in replies {
        need.merge(&reply.need);
        by_ingester.push((instance, reply.response));
    }
    // A merge breaks ties by the order of its inputs, which must not depend on who responded first.
    by_ingester.sort_by(|a, b| a.0.id.cmp(&b.0.id));
    add(&cost.ingesters, by_ingester.len() as u64);
    let asked = set.members.iter().map(|member| &member.instance.id);
    let silent = asked.filter(|id| by_ingester.iter().all(|(instance, _)| instance.id != **id)).cloned().collect();
    Ok(Responses { by_ingester, need, quorum, silent })
}

/// Requests the rows in memory.
pub(crate) async fn rows(
    attempt: &Attempt,
    scope: &Scope,
    mut request: pb::QueryRows,
) -> Result<Responses<IngesterRows>, Failure> {
    if scope.pushed_down().is_some_and(LogExpr::has_changed_meaning) {
        (request.changed_query, request.changed_limit) = (take(&mut request.query), take(&mut request.limit));
    }
    let calls = call_all(attempt, scope, |api, standby| {
        let mut request = request.clone();
        request.selection.get_or_insert_default().standby = Some(standby);
        async move {
            let mut rest = api.query(request).await?;
            let first = rest.next().await;
            let mut first = first.ok_or_else(|| RpcError::Internal("an ingester sent an empty response".into()))??;
            Reply::new(first.need.take(), first.reliance.take(), (api, first, rest))
        }
    });
    let Responses { by_ingester: begun, need, quorum, silent } = calls.await?;
    let mut by_ingester = Vec::with_capacity(begun.len());
    for (instance, (client, first, rest)) in begun {
        let responder = Arc::new(Responder {
            instance: instance.clone(),
            client,
            laggards: attempt.storage.cluster.laggards.clone(),
            can_be_spared: quorum.is_certain_without(&instance.id),
        });
        let times = TimeSet::union(first.times.iter().map(|t| (Timestamp(t.from_ns), Timestamp(t.to_ns))));
        let rest = responder.clone().watch(rest);
        by_ingester
            .push((instance, IngesterRows { has_altered: first.has_altered_streams(), first, times, rest, responder }));
    }
    Ok(Responses { by_ingester, need, quorum, silent })
}

/// Requests the streams in memory, or their labels if the selection says so.
pub(crate) async fn streams(
    attempt: &Attempt,
    scope: &Scope,
    selection: &pb::Selection,
) -> Result<Responses<pb::StreamsResponse>, Failure> {
    call_all(attempt, scope, |api, standby| {
        let selection = pb::Selection { standby: Some(standby), ..selection.clone() };
        async move {
            let mut response = api.streams(selection).await?;
            Reply::new(response.need.take(), response.reliance.take(), response)
        }
    })
    .await
}

/// Requests the time range of the rows in memory. The responses have arrivals only if no ingester is silent.
pub(crate) async fn bounds(attempt: &Attempt, scope: &Scope) -> Result<Responses<pb::BoundsResponse>, Failure> {
    let calls = call_all(attempt, scope, |api, standby| {
        let request = pb::BoundsRequest { tenant: attempt.tenant.as_str().to_owned(), standby: Some(standby) };
        async move {
            let mut response = api.bounds(request).await?;
            Reply::new(response.need.take(), response.reliance.take(), response)
        }
    });
    let mut responses: Responses<pb::BoundsResponse> = calls.await?;
    if !responses.silent.is_empty() {
        responses.by_ingester.iter_mut().for_each(|(_, bounds)| bounds.arrivals = None);
    }
    Ok(responses)
}
