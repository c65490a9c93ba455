//! The streams of new rows from all ingesters of a tail.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::StreamExt;
use skald_model::{Labels, Rows, TenantId};
use skald_wire::{RpcError, api::IngesterApi, labels_from_bytes, pb};
use tokio::{sync::mpsc, task::AbortHandle, task::JoinSet};

use crate::cluster::Cluster;

/// Number of buffered updates from all ingesters. Under backpressure an ingester drops rows itself.
const PARTS_MAX: usize = 4;

/// Timeout for opening an ingester's stream, during which the tail is paused. A slower ingester is retried at the next
/// [`Feed::refresh`].
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A decoded message from an ingester.
pub(super) struct TailUpdate {
    /// New rows.
    pub(super) rows: Rows,
    /// Rows that it dropped because the querier was too slow. Another ingester may have sent them.
    pub(super) dropped: Vec<Dropped>,
}

/// A row that was not sent.
#[derive(Clone, Debug)]
pub(super) struct Dropped {
    pub(super) stream: Labels,
    pub(super) timestamp_ns: i64,
    pub(super) row_hash: u64,
}

impl TailUpdate {
    /// Returns `None` for a malformed message.
    fn decode(part: &pb::TailPart) -> Option<Self> {
        let rows = if part.rows.is_empty() { Rows::default() } else { Rows::decode(&part.rows).ok()? };
        let dropped = part.dropped_rows.iter().map(|row| {
            let stream = labels_from_bytes(&row.labels).ok()?;
            Some(Dropped { stream, timestamp_ns: row.timestamp_ns, row_hash: row.row_hash })
        });
        Some(Self { rows, dropped: dropped.collect::<Option<_>>()? })
    }

    fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.dropped.is_empty()
    }
}

/// Connection state of a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connectivity {
    /// At least one ingester has been connected ever since the last refresh.
    Connected,
    /// Connected after a time without any ingester, in which rows may have been missed.
    Reconnected,
    /// No ingester is connected.
    Disconnected,
}

/// New rows from all ingesters of the read set.
pub(crate) struct Feed {
    cluster: Arc<Cluster>,
    request: pb::TailRequest,
    tenant: TenantId,
    sender: mpsc::Sender<TailUpdate>,
    updates: mpsc::Receiver<TailUpdate>,
    tasks: JoinSet<()>,
    connected: HashMap<String, AbortHandle>,
}

impl Feed {
    pub(crate) fn new(cluster: Arc<Cluster>, tenant: TenantId, query: String) -> Self {
        let (sender, updates) = mpsc::channel(PARTS_MAX);
        let request = pb::TailRequest { tenant: tenant.as_str().to_owned(), query };
        Self { cluster, request, tenant, sender, updates, tasks: JoinSet::new(), connected: HashMap::new() }
    }

    /// Connects to new ingesters of the read set, and disconnects from those that have left it.
    pub(crate) async fn refresh(&mut self) -> Connectivity {
        while self.tasks.try_join_next().is_some() {}
        self.connected.retain(|_, task| !task.is_finished());
        let (set, _) = self.cluster.read_set(&self.tenant);
        self.connected.retain(|id, task| {
            let stays = set.members.iter().any(|m| m.instance.id == *id);
            if !stays {
                task.abort();
            }
            stays
        });
        let steady = !self.connected.is_empty();
        let mut calls = Vec::new();
        for member in set.members.iter().filter(|m| m.healthy && !self.connected.contains_key(&m.instance.id)) {
            let api: Arc<dyn IngesterApi> = (self.cluster.ingesters)(&member.instance.addr);
            let id = member.instance.id.clone();
            let request = self.request.clone();
            calls.push(async move {
                let stream = tokio::time::timeout(CONNECT_TIMEOUT, api.tail(request)).await;
                let stream =
                    stream.unwrap_or_else(|_| Err(RpcError::Deadline(format!("no answer within {CONNECT_TIMEOUT:?}"))));
                (id, stream)
            });
        }
        for (id, stream) in futures::future::join_all(calls).await {
            match stream {
                Ok(mut stream) => {
                    let sender = self.sender.clone();
                    let task = self.tasks.spawn(async move {
                        while let Some(Ok(part)) = stream.next().await {
                            let Some(part) = TailUpdate::decode(&part) else { break };
                            if !part.is_empty() && sender.send(part).await.is_err() {
                                break;
                            }
                        }
                    });
                    self.connected.insert(id, task);
                }
                Err(error) => tracing::debug!(ingester = %id, %error, "cannot tail"),
            }
        }
        match (steady, self.connected.is_empty()) {
            (true, _) => Connectivity::Connected,
            (false, false) => Connectivity::Reconnected,
            (false, true) => Connectivity::Disconnected,
        }
    }

    /// Returns the next part from any ingester. Stays pending if none is connected, which only [`Feed::refresh`]
    /// detects.
    pub(super) async fn next(&mut self) -> Option<TailUpdate> {
        self.updates.recv().await
    }
}
