//! The new rows from all ingesters of a tail, and the news that some were missed.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt, stream::FuturesUnordered};
use skald_logql::LogExpr;
use skald_memory::Memory;
use skald_model::{Rows, TenantId};
use skald_ring::{Member, ReadSet, ReadTracker};
use skald_runtime::Clock;
use skald_wire::pb;
use tokio::time::timeout_at;
use tokio_stream::{StreamMap, wrappers::ReceiverStream};

use super::{
    coverage::Coverage,
    cursor::IN_FLIGHT_NS,
    link::{self, Event},
    request::TailParams,
    span::RowSpan,
};
use crate::{cluster::Cluster, executor::Executor};

/// News from the ingesters.
pub(super) enum Update {
    /// New rows, and the bounds of rows that an ingester has dropped before it sent these.
    Rows { rows: Box<Rows>, dropped: Option<RowSpan> },
    /// Rows that were acknowledged since this time may have been missed.
    Interrupted { since_ns: i64 },
}

/// Connections to all ingesters of the tenant's read set.
pub(super) struct Feed {
    cluster: Arc<Cluster>,
    memory: Memory,
    clock: Clock,
    tenant: TenantId,
    request: pb::TailRequest,
    set: ReadSet,
    /// Time at which `set` was taken from the ring.
    refreshed_ns: i64,
    links: StreamMap<String, ReceiverStream<Event>>,
    coverage: Coverage,
}

impl Feed {
    /// Connects to the healthy ingesters. The caller then reads the earlier rows from storage.
    pub(super) async fn open(executor: &Executor, clock: Clock, tenant: TenantId, params: &TailParams) -> Self {
        let (tenant_name, query) = (tenant.as_str().to_owned(), params.query.clone());
        let mut request = pb::TailRequest { tenant: tenant_name, query, ..Default::default() };
        if params.expr.has_changed_meaning() {
            let selector = LogExpr { matchers: params.expr.matchers.clone(), stages: Vec::new() };
            request.changed_query = std::mem::replace(&mut request.query, selector.to_string());
        }
        let now_ns = clock.now_ns();
        let cluster = executor.cluster.clone();
        let set = cluster.recent_shard(&tenant);
        let coverage = Coverage::new(now_ns);
        let mut feed = Self {
            cluster,
            memory: executor.memory.clone(),
            clock,
            tenant,
            request,
            set,
            refreshed_ns: now_ns,
            links: StreamMap::new(),
            coverage,
        };
        feed.connect(|member| member.healthy);
        feed.await_links(now_ns).await;
        feed.coverage.restart(now_ns);
        feed
    }

    /// Waits until the new links are connected or have failed. Laggards that a quorum can spare connect later.
    async fn await_links(&mut self, now_ns: i64) {
        let laggards = &self.cluster.laggards;
        let mut quorum = self.set.quorum();
        let mut waiting: Vec<&Member> = self.set.members.iter().filter(|member| member.healthy).collect();
        let mut first_events = FuturesUnordered::new();
        for (id, link) in self.links.iter_mut() {
            first_events.push(async move { (id.clone(), link.next().await) });
        }
        loop {
            let is_certain = quorum.is_certain();
            let deadline = waiting.iter().filter(|_| is_certain).map(|member| laggards.begin_wait(member)).max();
            let next = match deadline {
                Some(deadline) => timeout_at(deadline, first_events.next()).await.unwrap_or(None),
                None => first_events.next().await,
            };
            let Some((id, event)) = next else { break };
            for member in waiting.extract_if(.., |member| member.instance.id == id) {
                laggards.end_wait(&member.instance);
            }
            if let Some(Event::Connected) = event {
                quorum.answered(&id);
                self.coverage.connected(&id, now_ns);
            }
        }
    }

    /// Returns the time before which every acknowledged row has been in an [`Update`], itself or as a missed one.
    pub(super) fn complete_ns(&self) -> i64 {
        self.coverage.complete_ns()
    }

    /// Checks that the connected ingesters get every acknowledged row.
    pub(super) fn check_quorum(&self) -> Result<(), String> {
        if !self.coverage.is_connected() {
            return Err("no ingester can be reached for the live tail, try again in a moment".to_owned());
        }
        let mut quorum = self.set.quorum();
        self.set.members.iter().for_each(|member| quorum.failed(&member.instance.id, "not connected"));
        self.coverage.connections().for_each(|id| quorum.answered(id));
        quorum.check().map_err(|error| error.to_string())
    }

    /// Follows changes of the ring, and opens lost connections again.
    pub(super) fn refresh(&mut self) {
        let now_ns = self.clock.now_ns();
        if now_ns - self.refreshed_ns > IN_FLIGHT_NS {
            // The client has held the tail up for so long that an ingester may have joined and left unnoticed.
            self.links.keys().for_each(|id| self.coverage.disconnected(id));
            self.links.clear();
        }
        self.refreshed_ns = now_ns;
        self.set = self.cluster.recent_shard(&self.tenant);
        self.connect(|_| true);
    }

    /// Disconnects from ingesters outside the read set, and connects to each member that `is_wanted`.
    fn connect(&mut self, is_wanted: fn(&Member) -> bool) {
        let zones: BTreeMap<&str, &str> =
            self.set.members.iter().map(|member| (&*member.instance.id, &*member.instance.zone)).collect();
        self.coverage.set_members(&zones, self.refreshed_ns);
        let gone: Vec<String> = self.links.keys().filter(|id| !zones.contains_key(id.as_str())).cloned().collect();
        for id in gone {
            self.links.remove(&id);
        }
        for member in &self.set.members {
            if is_wanted(member) && !self.links.contains_key(&member.instance.id) {
                let api = (self.cluster.ingesters)(&member.instance);
                self.links.insert(
                    member.instance.id.clone(),
                    link::open(api, self.request.clone(), self.memory.clone(), self.refreshed_ns),
                );
            }
        }
    }

    /// Brings [`Feed::complete_ns`] up to date.
    pub(super) fn advance(&mut self) -> Option<Update> {
        let quorum = ReadTracker::new(self.set.members.len(), self.set.tolerated, self.set.by_zone);
        // Ingesters that have joined since the last refresh are unknown, so nothing later can be complete.
        let since_ns = self.coverage.advance(&quorum, self.refreshed_ns)?;
        Some(Update::Interrupted { since_ns })
    }

    /// Waits for news. Returns `None` if there are no connections. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Update> {
        loop {
            match self.links.next().await? {
                (id, Event::Connected) => {
                    self.coverage.connected(&id, self.clock.now_ns());
                    // A gap is reported before the rows that follow it.
                    if let Some(update) = self.advance() {
                        return Some(update);
                    }
                }
                (id, Event::Part(part)) => {
                    if let Some(through_ns) = part.through_ns {
                        self.coverage.progressed(&id, through_ns);
                    }
                    return Some(Update::Rows { rows: Box::new(part.rows), dropped: part.dropped });
                }
                (id, Event::Ended) => self.coverage.disconnected(&id),
            }
        }
    }
}
