//! The network between the compactors.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use async_trait::async_trait;
use parking_lot::Mutex;
use skald_compactor::Compactor;
use skald_wire::{
    RpcError,
    api::{ClientFactory, CompactorApi},
    pb,
};

/// One response in this many is lost, after its part has been written.
const LOSS_RARITY: u64 = 7;

/// The compactors by their ids. Killed ones no longer answer.
#[derive(Default)]
pub(crate) struct Peers {
    pub(crate) started: Mutex<BTreeMap<String, Weak<Compactor>>>,
    /// Parts that a compactor has merged for another.
    pub(crate) parts: AtomicU64,
}

impl Peers {
    pub(crate) fn clients(self: Arc<Self>) -> ClientFactory<dyn CompactorApi> {
        Arc::new(move |member| Arc::new(Client { peers: self.clone(), id: member.id.clone() }))
    }
}

pub(crate) fn compactor_id(i: usize) -> String {
    format!("compactor-{i}")
}

struct Client {
    peers: Arc<Peers>,
    id: String,
}

impl Client {
    fn reach(&self) -> Result<Arc<dyn CompactorApi>, RpcError> {
        let compactor = self.peers.started.lock().get(&self.id).and_then(Weak::upgrade);
        compactor.map(|compactor| compactor.peer_api()).ok_or_else(|| RpcError::Unavailable("killed".into()))
    }
}

#[async_trait]
impl CompactorApi for Client {
    async fn merge_part(&self, request: pb::MergePartRequest) -> Result<pb::MergePartResponse, RpcError> {
        let response = self.reach()?.merge_part(request).await?;
        let is_lost = self.peers.parts.fetch_add(1, Relaxed).is_multiple_of(LOSS_RARITY);
        if is_lost { Err(RpcError::Unavailable("lost".into())) } else { Ok(response) }
    }

    async fn run_share(&self, request: pb::RunShareRequest) -> Result<pb::RunShareResponse, RpcError> {
        self.reach()?.run_share(request).await
    }

    async fn pending_retention(&self) -> Result<Vec<pb::PendingChange>, RpcError> {
        self.reach()?.pending_retention().await
    }

    async fn apply_retention(&self, request: pb::ApplyRetentionRequest) -> Result<(), RpcError> {
        self.reach()?.apply_retention(request).await
    }
}
