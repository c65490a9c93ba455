//! The first two steps of every read: the ingesters, then a view of the catalog that covers what they said.
//!
//! The order is what makes an answer complete. One message of an ingester says both which rows it still holds and
//! up to where its log is in the bucket. So rows that left its memory before are in the view, and rows that leave
//! it later are in its answer.

use std::{collections::HashSet, future::Future, sync::Arc, time::Duration};

use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use skald_model::{CommitVector, TenantId, TimeSet, Timestamp};
use skald_ring::{Instance, Member, Progress};
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    pb,
};
use tokio::time::Instant;

use crate::{
    cluster::Cluster,
    counters::{Counters, Timer, add},
    error::Failure,
};

/// How long an ingester may take to begin its answer: it has only memory to look at, so past this it
/// is as good as gone, and waiting longer only delays what the others have said.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The same for one whose heartbeats have stopped: it gets a chance, but nobody waits for it.
const UNHEALTHY_TIMEOUT: Duration = Duration::from_millis(500);

/// The same for those without whom the answer is complete, from the moment it is. What only they hold are rows whose
/// push failed and will be repeated, so an ingester that was cut off a moment ago delays nobody for long.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers of all ingesters that gave one, and what the catalog view must cover.
pub(crate) struct Responses<T> {
    pub(crate) by_ingester: Vec<(Arc<Instance>, T)>,
    pub(crate) need: CommitVector,
}

/// The rows of one ingester: those of its first message, and the messages to come.
pub(crate) struct IngesterRows {
    pub(crate) first: pb::QueryRowsPart,
    /// Where in time they lie: nowhere else.
    pub(crate) times: TimeSet,
    pub(crate) rest: RpcStream<pb::QueryRowsPart>,
}

impl IngesterRows {
    /// True when it has sent all it had, and that was nothing. Reads on until that is known.
    pub(crate) async fn is_empty(&mut self) -> Result<bool, RpcError> {
        while self.first.rows.is_empty() {
            match self.rest.next().await {
                Some(part) => self.first = part?,
                None => return Ok(true),
            }
        }
        Ok(false)
    }
}

/// Asks all ingesters that may hold rows of `tenant` at once. `excluded` ones count as failed.
///
/// # Errors
/// When more fail to answer than the replication makes up for.
async fn call_all<T, F>(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
    excluded: &HashSet<String>,
    call: impl Fn(Arc<dyn IngesterApi>) -> F,
) -> Result<Responses<T>, Failure>
where
    T: Send + 'static,
    F: Future<Output = Result<(Option<pb::CommitVector>, T), RpcError>> + Send + 'static,
{
    let _timer = Timer::start(&counters.times.ingesters);
    let (set, mut need) = cluster.read_set(tenant);
    if set.members.is_empty() {
        return Err(Failure::internal("empty ring: no ingester is registered"));
    }
    let mut tracker = set.tracker();
    let mut calls: FuturesUnordered<BoxFuture<'_, _>> = FuturesUnordered::new();
    for member in &set.members {
        if excluded.contains(&member.instance.id) {
            calls.push(async move { (member, Err(RpcError::Unavailable("went away".into()))) }.boxed());
            continue;
        }
        let timeout = if member.healthy { RESPONSE_TIMEOUT } else { UNHEALTHY_TIMEOUT };
        let response = call((cluster.ingesters)(&member.instance.addr));
        let response = async move {
            let response = tokio::time::timeout(timeout, response).await;
            let response =
                response.unwrap_or_else(|_| Err(RpcError::Deadline(format!("no answer within {timeout:?}"))));
            (member, response)
        };
        calls.push(response.boxed());
    }
    let mut responses = Vec::new();
    let mut pending: Vec<&Member> = set.members.iter().collect();
    let (mut failure, mut quorum_at) = (String::new(), None::<Instant>);
    loop {
        let next = match quorum_at {
            None => calls.next().await,
            Some(since) => match tokio::time::timeout_at(since + STRAGGLER_TIMEOUT, calls.next()).await {
                Ok(next) => next,
                Err(_) => break,
            },
        };
        let Some((member, response)) = next else { break };
        let Instance { id, zone, .. } = &*member.instance;
        pending.retain(|other| other.instance.id != *id);
        let progress = match response {
            Ok((positions, response)) => {
                need.merge(&positions.as_ref().map(CommitVector::try_from).transpose()?.unwrap_or_default());
                responses.push((member.instance.clone(), response));
                if member.lost_rows { tracker.incomplete(zone) } else { tracker.success() }
            }
            // It understood and refused: so would the others.
            Err(error @ RpcError::Invalid(_)) => return Err(error.into()),
            Err(error) => {
                tracing::debug!(ingester = %id, %error, "ingester did not answer");
                failure = format!("{id}: {error}");
                tracker.failure(zone)
            }
        };
        if progress == Progress::Lost {
            let lost = set.members.iter().filter(|member| member.lost_rows).map(|member| &*member.instance.id);
            return Err(Failure::internal(quorum_error(&failure, &lost.collect::<Vec<_>>())));
        }
        if quorum_at.is_none() && tracker.survives(pending.iter().map(|member| &*member.instance.zone)) {
            quorum_at = Some(Instant::now());
        }
    }
    add(&counters.ingesters, responses.len() as u64);
    responses.sort_by(|a, b| a.0.id.cmp(&b.0.id));
    Ok(Responses { by_ingester: responses, need })
}

/// Why a read is not complete: the last `failure`, and who answered without the log it had.
fn quorum_error(failure: &str, lost: &[&str]) -> String {
    let mut text = format!("too many ingesters failed to answer, the last one {failure}");
    if !lost.is_empty() {
        text += "; those that are silent may have the last copies of what was lost with the disk of ";
        text += &lost.join(", ");
    }
    text
}

/// Rows in memory.
pub(crate) async fn rows(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
    excluded: &HashSet<String>,
    request: &pb::QueryRows,
) -> Result<Responses<IngesterRows>, Failure> {
    call_all(cluster, counters, tenant, excluded, |api| {
        let request = request.clone();
        async move {
            let mut rest = api.query(request).await?;
            let first = rest.next().await;
            let mut first = first.ok_or_else(|| RpcError::Internal("an ingester answered nothing".into()))??;
            let times = TimeSet::union(first.times.iter().map(|t| (Timestamp(t.from_ns), Timestamp(t.to_ns))));
            Ok((first.need.take(), IngesterRows { first, times, rest }))
        }
    })
    .await
}

/// Streams in memory, or the labels of them that the selection asks for.
pub(crate) async fn streams(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
    selection: &pb::Selection,
) -> Result<Responses<pb::StreamsAnswer>, Failure> {
    call_all(cluster, counters, tenant, &HashSet::new(), |api| {
        let selection = selection.clone();
        async move {
            let mut response = api.streams(selection).await?;
            Ok((response.need.take(), response))
        }
    })
    .await
}

/// The time range of rows in memory.
pub(crate) async fn bounds(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
) -> Result<Responses<Option<(i64, i64)>>, Failure> {
    call_all(cluster, counters, tenant, &HashSet::new(), |api| {
        let request = pb::BoundsRequest { tenant: tenant.as_str().to_owned() };
        async move {
            let response = api.bounds(request).await?;
            Ok((response.need, response.any.then_some((response.min_ns, response.max_ns))))
        }
    })
    .await
}
