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
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The same for one whose heartbeats have stopped: it gets a chance, but nobody waits for it.
const SILENT_TIMEOUT: Duration = Duration::from_millis(500);

/// The same for those without whom the answer is complete, from the moment it is. What only they hold are rows whose
/// push failed and will be repeated, so an ingester that was cut off a moment ago delays nobody for long.
const SPARE_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers of all ingesters that gave one, and what the catalog view must cover.
pub(crate) struct Asked<T> {
    pub(crate) answers: Vec<(Arc<Instance>, T)>,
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
async fn ask_all<T, F>(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
    excluded: &HashSet<String>,
    call: impl Fn(Arc<dyn IngesterApi>) -> F,
) -> Result<Asked<T>, Failure>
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
        let patience = if member.healthy { ANSWER_TIMEOUT } else { SILENT_TIMEOUT };
        let answer = call((cluster.ingesters)(&member.instance.addr));
        let answer = async move {
            let answer = tokio::time::timeout(patience, answer).await;
            let answer = answer.unwrap_or_else(|_| Err(RpcError::Deadline(format!("no answer within {patience:?}"))));
            (member, answer)
        };
        calls.push(answer.boxed());
    }
    let mut answers = Vec::new();
    let mut silent: Vec<&Member> = set.members.iter().collect();
    let (mut failure, mut complete) = (String::new(), None::<Instant>);
    loop {
        let next = match complete {
            None => calls.next().await,
            Some(since) => match tokio::time::timeout_at(since + SPARE_TIMEOUT, calls.next()).await {
                Ok(next) => next,
                Err(_) => break,
            },
        };
        let Some((member, answer)) = next else { break };
        let Instance { id, zone, .. } = &*member.instance;
        silent.retain(|other| other.instance.id != *id);
        let progress = match answer {
            Ok((said, answer)) => {
                need.merge(&said.as_ref().map(CommitVector::try_from).transpose()?.unwrap_or_default());
                answers.push((member.instance.clone(), answer));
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
            return Err(Failure::internal(too_few(&failure, &lost.collect::<Vec<_>>())));
        }
        if complete.is_none() && tracker.survives(silent.iter().map(|member| &*member.instance.zone)) {
            complete = Some(Instant::now());
        }
    }
    add(&counters.ingesters, answers.len() as u64);
    answers.sort_by(|a, b| a.0.id.cmp(&b.0.id));
    Ok(Asked { answers, need })
}

/// Why a read is not complete: the last `failure`, and who answered without the log it had.
fn too_few(failure: &str, lost: &[&str]) -> String {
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
) -> Result<Asked<IngesterRows>, Failure> {
    ask_all(cluster, counters, tenant, excluded, |api| {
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
) -> Result<Asked<pb::StreamsAnswer>, Failure> {
    ask_all(cluster, counters, tenant, &HashSet::new(), |api| {
        let selection = selection.clone();
        async move {
            let mut answer = api.streams(selection).await?;
            Ok((answer.need.take(), answer))
        }
    })
    .await
}

/// The time range of rows in memory.
pub(crate) async fn bounds(
    cluster: &Cluster,
    counters: &Counters,
    tenant: &TenantId,
) -> Result<Asked<Option<(i64, i64)>>, Failure> {
    ask_all(cluster, counters, tenant, &HashSet::new(), |api| {
        let request = pb::BoundsRequest { tenant: tenant.as_str().to_owned() };
        async move {
            let answer = api.bounds(request).await?;
            Ok((answer.need, answer.any.then_some((answer.min_ns, answer.max_ns))))
        }
    })
    .await
}
