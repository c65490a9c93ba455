//! Fake ingesters that accept, reject, fail or hang, and a ring of them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::Mutex;
use skald_model::{Labels, StreamBatch};
use skald_replica::Frame;
use skald_ring::{INGESTER_RING, Instance, RingConfig, RingView, Rings, State};
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi, RpcStream},
    pb,
};

/// A fake ingester's reaction to a push.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Behaviour {
    #[default]
    Store,
    /// Stores one push after the other, at this many bytes per second.
    Slow(f64),
    Reject,
    /// Rejects the streams that have this label value, and stores the others.
    RejectOnly(&'static str),
    Fail,
    DiskFull,
    Silent,
}

/// Requests that the ingesters stored.
pub(crate) type Stored = Arc<Mutex<Vec<pb::PushBatches>>>;

struct Fake {
    behaviour: Behaviour,
    stored: Stored,
    disk: tokio::sync::Mutex<()>,
}

impl Fake {
    fn store_except(&self, mut request: pb::PushBatches, is_rejected: impl Fn(&Labels) -> bool) -> pb::PushOutcome {
        let mut refused = Vec::new();
        for (batch, bytes) in (0..).zip(std::mem::take(&mut request.batches)) {
            if is_rejected(StreamBatch::decode(bytes.clone()).unwrap().labels()) {
                refused.push(pb::RejectedStream {
                    batch,
                    reason: "stream_limit".into(),
                    message: "too many".into(),
                    status: 429,
                });
            } else {
                request.batches.push(bytes);
            }
        }
        if !request.batches.is_empty() {
            self.stored.lock().push(request);
        }
        pb::PushOutcome { refused }
    }
}

#[async_trait]
impl IngesterApi for Fake {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        match self.behaviour {
            Behaviour::Store => {
                self.stored.lock().push(request);
                Ok(pb::PushOutcome::default())
            }
            Behaviour::Slow(rate) => {
                let _disk = self.disk.lock().await;
                let bytes: usize = request.batches.iter().map(|batch| batch.len()).sum();
                tokio::time::sleep(Duration::from_secs_f64(bytes as f64 / rate)).await;
                self.stored.lock().push(request);
                Ok(pb::PushOutcome::default())
            }
            Behaviour::Reject => Ok(self.store_except(request, |_| true)),
            Behaviour::RejectOnly(value) => {
                Ok(self.store_except(request, |labels| labels.iter().any(|pair| pair.1 == value)))
            }
            Behaviour::DiskFull => Err(RpcError::Unavailable(format!("{}: free some", skald_wire::DISK_FULL))),
            Behaviour::Fail => Err(RpcError::Unavailable("gone".into())),
            Behaviour::Silent => std::future::pending().await,
        }
    }

    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        let pb::FramePush { tenant, distributor, number, frames, .. } = request;
        let batches = frames.into_iter().flat_map(|frame| Frame::decode(frame).unwrap().batches().unwrap());
        let batches = batches.map(|batch| batch.bytes().clone()).collect();
        self.push(pb::PushBatches { tenant, distributor, number, batches }).await
    }

    async fn confirm(&self, _: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        unreachable!("only ingesters ask")
    }

    async fn query(&self, _: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        unreachable!("a distributor does not query")
    }

    async fn read_section(&self, _: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        unreachable!("a distributor does not query")
    }

    async fn streams(&self, _: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        unreachable!("a distributor does not query")
    }

    async fn bounds(&self, _: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        unreachable!("a distributor does not query")
    }

    async fn tail(&self, _: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        unreachable!("a distributor does not query")
    }
}

/// Creates ingesters. Returns their clients and the stored requests.
pub(crate) fn ingesters<const N: usize>(behaviours: [Behaviour; N]) -> (ClientFactory<dyn IngesterApi>, Stored) {
    let stored = Stored::default();
    let fake = |behaviour| Arc::new(Fake { behaviour, stored: Arc::clone(&stored), disk: Default::default() });
    let fakes: BTreeMap<_, _> = behaviours.into_iter().enumerate().map(|(i, b)| (address(i), fake(b))).collect();
    (Arc::new(move |member: &Instance| fakes[&member.addr].clone() as Arc<dyn IngesterApi>), stored)
}

/// A ring of the first `count` ingesters.
pub(crate) fn ring(count: usize) -> RingView {
    ring_with(count, &RingConfig::default())
}

/// Like [`ring`]. With zone awareness, the ingesters take turns in as many zones as there are replicas.
pub(crate) fn ring_with(count: usize, config: &RingConfig) -> RingView {
    let mut rings = Rings::new();
    for i in 0..count {
        let mut instance = Instance::new(INGESTER_RING, &format!("ingester-{i}"), &address(i));
        instance.state = State::Active;
        if config.zone_awareness {
            instance.zone = format!("zone-{}", i % config.replication_factor);
        }
        instance.registered_ms = 1;
        instance.protocol = skald_ring::PROTOCOL;
        instance.heartbeat_ms = 1000;
        rings.update(INGESTER_RING, instance, 1000).expect("valid instance");
    }
    RingView::new(&rings, INGESTER_RING, 1000, config)
}

fn address(ingester: usize) -> String {
    format!("addr-{ingester}")
}
