//! The calls of one read to ingesters, and the time for which it waits for them.

use std::{collections::BTreeMap, time::Duration};

use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use skald_ring::Member;
use skald_wire::RpcError;
use tokio::time::{Instant, timeout, timeout_at};

use crate::laggards::{LATENESS_MIN, Laggards, WAIT_MAX};

/// Timeout for an ingester's first response. Ingesters read only memory, so a slower one has probably failed, and
/// waiting would only delay the result.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for an ingester whose heartbeats have stopped. It is still tried, but only briefly.
const UNHEALTHY_TIMEOUT: Duration = Duration::from_millis(500);

/// The calls under way, at most one to each ingester.
pub(super) struct Calls<T> {
    laggards: Laggards,
    running: FuturesUnordered<BoxFuture<'static, (String, Result<T, RpcError>)>>,
    by_id: BTreeMap<String, Call>,
}

struct Call {
    member: Member,
    is_bystander: bool,
    began: Instant,
    /// Time at which the others had formed a quorum.
    behind_since: Option<Instant>,
}

impl<T: Send + 'static> Calls<T> {
    pub(super) fn new(laggards: Laggards) -> Self {
        Self { laggards, running: FuturesUnordered::new(), by_id: BTreeMap::new() }
    }

    /// Adds a call to `member`. A quorum never waits for a bystander.
    pub(super) fn add(
        &mut self,
        member: Member,
        is_bystander: bool,
        call: impl Future<Output = Result<T, RpcError>> + Send + 'static,
    ) {
        let limit = if member.healthy { RESPONSE_TIMEOUT } else { UNHEALTHY_TIMEOUT };
        let id = member.instance.id.clone();
        self.by_id.insert(id.clone(), Call { member, is_bystander, began: Instant::now(), behind_since: None });
        let limited = async move {
            let reply = timeout(limit, call).await;
            (id, reply.unwrap_or_else(|_| Err(RpcError::Deadline(format!("no answer within {limit:?}")))))
        };
        self.running.push(limited.boxed());
    }

    /// Waits for the next reply. If the read `has_quorum`, returns `None` once no call is worth waiting for.
    pub(super) async fn next(&mut self, has_quorum: bool) -> Option<(Member, Result<T, RpcError>)> {
        let (id, reply) = match has_quorum {
            true => timeout_at(self.begin_wait(), self.running.next()).await.ok()??,
            false => self.running.next().await?,
        };
        let call = self.by_id.remove(&id)?;
        call.judge(&self.laggards);
        Some((call.member, reply))
    }

    /// Lets the remaining calls run until they count as late, for at most [`WAIT_MAX`]. That shows when a laggard has
    /// recovered, even if it is always the last.
    pub(super) fn finish_in_background(mut self) {
        let Some(deadline) = self.by_id.values().filter_map(Call::late_from).max() else { return };
        tokio::spawn(async move {
            while let Ok(Some(_)) = timeout_at(deadline, self.next(false)).await {}
            self.by_id.values().for_each(|call| call.judge(&self.laggards));
        });
    }

    /// Returns until when a quorum waits for the remaining calls.
    fn begin_wait(&mut self) -> Instant {
        let now = Instant::now();
        let mut deadline = now;
        for call in self.by_id.values_mut() {
            let behind_since = *call.behind_since.get_or_insert(now);
            if !call.is_bystander {
                let limit = self.laggards.begin_wait(&call.member).min(behind_since + WAIT_MAX);
                deadline = deadline.max(limit);
            }
        }
        deadline
    }
}

impl Call {
    /// An answer is late once it has taken twice as long as the quorum.
    fn late_from(&self) -> Option<Instant> {
        let behind_since = self.behind_since?;
        Some(behind_since + (behind_since - self.began).clamp(LATENESS_MIN, WAIT_MAX))
    }

    /// Reports the call as it ends now.
    fn judge(&self, laggards: &Laggards) {
        let is_late = self.late_from().is_some_and(|late_from| late_from <= Instant::now());
        match self.behind_since {
            Some(behind_since) if is_late => laggards.late(&self.member.instance, behind_since.elapsed()),
            _ => laggards.prompt(&self.member.instance),
        }
    }
}
