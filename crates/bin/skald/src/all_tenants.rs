//! The list of all tenants, for `X-Scope-OrgID: *` and the status pages.
//!
//! The bucket does not know a tenant whose first lines are still in the ingesters. So, as in a query, a quorum of ingesters
//! answers first, and then an index gateway that has seen all that they have flushed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt, stream::FuturesUnordered};
use skald_model::{CommitVector, TenantId};
use skald_ring::{INGESTER_RING, Member};
use skald_server::ListTenants;
use skald_wire::pb;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use crate::{shared::Shared, usage};

const INGESTER_TIMEOUT: Duration = Duration::from_secs(5);

/// A gateway reads its whole catalog for the list, so the panels of a dashboard share one. Only a tenant that an import has
/// just created can be missing from it.
const STORED_AGE_MAX: Duration = Duration::from_secs(10);

/// Timeout per gateway, and the number of gateways to try.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(5);
const GATEWAYS_MAX: usize = 2;

/// Returns the content of the bucket, including the log positions `need`, or the reason why it is unknown.
pub(crate) async fn stored(shared: &Shared, need: &CommitVector) -> Result<Vec<pb::TenantStored>, String> {
    let request = pb::StoredRequest { need: Some(need.into()), ..Default::default() };
    let mut reason = "no index gateway is in the ring.".to_owned();
    for gateway in usage::live_gateways(shared).iter().take(GATEWAYS_MAX) {
        let addr = &gateway.addr;
        reason = match timeout(GATEWAY_TIMEOUT, usage::client(shared, gateway).stored(request.clone())).await {
            Ok(Ok(all)) => return Ok(all),
            Ok(Err(error)) => format!("the index gateway {addr} has failed. {error}"),
            Err(_) => format!("the index gateway {addr} does not answer in time."),
        };
    }
    Err(reason)
}

/// The tenants that the bucket had at some time, when it covered these log positions.
struct InBucket {
    asked_at: Instant,
    covered: CommitVector,
    names: Vec<String>,
}

pub(crate) fn lister(shared: Arc<Shared>) -> ListTenants {
    let last = Arc::new(Mutex::new(None));
    Arc::new(move || Box::pin(list(Arc::clone(&shared), Arc::clone(&last))))
}

async fn list(shared: Arc<Shared>, last: Arc<Mutex<Option<InBucket>>>) -> Result<BTreeSet<TenantId>, String> {
    let (mut names, need) = of_ingesters(&shared).await?;
    let mut last = last.lock().await;
    let in_bucket = match last.take() {
        Some(known) if known.asked_at.elapsed() < STORED_AGE_MAX && known.covered.covers(&need) => known,
        _ => {
            let asked_at = Instant::now();
            let names = stored(&shared, &need).await?.into_iter().map(|stored| stored.tenant).collect();
            InBucket { asked_at, covered: need, names }
        }
    };
    names.extend_from_slice(&last.insert(in_bucket).names);
    names.iter().map(|name| TenantId::new(name).map_err(|error| error.to_string())).collect()
}

/// Returns the tenants that may have unflushed lines, and log positions that cover the lines of all others.
async fn of_ingesters(shared: &Shared) -> Result<(Vec<String>, CommitVector), String> {
    let ring = shared.view(INGESTER_RING);
    let (set, mut need, mut names) = (ring.read_set(), ring.leaving_positions().clone(), Vec::new());
    let (mut quorum, mut unable) = (set.quorum(), None);
    let mut calls: FuturesUnordered<_> =
        set.members.iter().map(|member| async move { (member, of_ingester(shared, member).await) }).collect();
    while !quorum.is_certain()
        && let Some((member, answer)) = calls.next().await
    {
        match answer {
            Ok((more, flushed)) => {
                names.extend(more);
                need.merge(&flushed);
                quorum.answered(&member.instance.id);
            }
            Err(NoList::Silent(reason)) => quorum.failed(&member.instance.id, reason),
            Err(NoList::Unable(reason)) => {
                unable = Some(format!("the ingester {} {reason}", member.instance.id));
                quorum.failed(&member.instance.id, reason.to_owned());
            }
        }
    }
    // The quorum's error advises to forget silent ingesters, which would lose the lines of a healthy one.
    quorum.check().map_err(|error| unable.unwrap_or_else(|| error.to_string()))?;
    Ok((names, need))
}

enum NoList {
    Silent(String),
    /// The ingester is healthy.
    Unable(&'static str),
}

async fn of_ingester(shared: &Shared, member: &Member) -> Result<(Vec<String>, CommitVector), NoList> {
    let client = shared.watched_ingesters()(&member.instance);
    let call = client.tenants(pb::TenantsRequest { known_version: 0, wants_names: true });
    let list = timeout(INGESTER_TIMEOUT, call).await.map_err(|_| NoList::Silent("too slow".to_owned()))?;
    let list = list.map_err(|error| NoList::Silent(error.to_string()))?;
    if !list.tenants.is_empty() {
        return Err(NoList::Unable("has a version that cannot name its tenants; name them until the upgrade is done"));
    }
    if !list.is_complete {
        return Err(NoList::Unable("is flushing the lines from before its restart; try again in a few seconds"));
    }
    let flushed = CommitVector::try_from(&list.need.unwrap_or_default());
    Ok((list.names, flushed.map_err(|error| NoList::Silent(error.to_string()))?))
}
