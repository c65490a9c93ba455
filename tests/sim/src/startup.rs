//! Starts the index gateways, the compactors and the delivery of gossip.

use std::{rc::Rc, sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use skald_blob::{MeteredStore, Operation};
use skald_catalog::{FoldPolicy, MergePolicy};
use skald_compactor::{Compactor, CompactorConfig, CompactorParts, MarkSealed};
use skald_index_gateway::{GatewayConfig, GatewayParts, IndexGateway};
use skald_memory::Memory;
use skald_ring::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Instance, PROTOCOL, RingConfig, State};
use skald_runtime::Clock;
use skald_wire::{RpcError, api::GatewayApi, pb};
use tokio_util::sync::CancellationToken;

use crate::{
    bucket::{Access, Link},
    gossip::{LAG_MAX_MS, Listener},
    peers::compactor_id,
    removal,
    services::{GatewaySlot, reachable},
    settings::{GATEWAYS, GC_INTERVAL, GRACE, SEAL_AFTER},
    variant::Variant,
    world::World,
};

/// Possible skews of a compactor's clock, in seconds.
const SKEWS_S: [i64; 6] = [0, 0, 0, -8 * 3600, -90, 8 * 3600];

impl World {
    /// Restarts gateway `i` with empty memory.
    pub(crate) async fn start_gateway(&self, i: usize) {
        let slot = GatewaySlot::default();
        let before = std::mem::replace(&mut self.services.gateways.lock()[i], slot.clone());
        before.shutdown.cancel();
        let addr = format!("gateway-{i}:1");
        let mut instance = Instance::new(INDEX_GATEWAY_RING, &addr, &addr);
        instance.state = State::Active;
        instance.protocol = PROTOCOL;
        self.network.gossip.update(INDEX_GATEWAY_RING, instance).expect("a small record");
        let access = Access { bucket: self.faults.clone(), link: slot.link.clone(), variant: Variant::Protocol };
        let store = Arc::new(MeteredStore::new(Arc::new(access)));
        // With a longer grace period than the compactors', it considers every view fresh.
        let grace = if self.variant == Variant::StepFromOldView { GRACE * 1000 } else { GRACE };
        let parts = GatewayParts {
            config: GatewayConfig {
                root_probe: Duration::from_secs(4),
                log_probe: Duration::from_secs(11),
                grace,
                ..GatewayConfig::default()
            },
            store: store.clone(),
            clock: self.time.monotonic(),
            rings: self.network.subscribe(Listener::Gateway(i)),
            shutdown: slot.shutdown.clone(),
        };
        let gateway = IndexGateway::start(parts, &mut Registry::default());
        gateway.opened().await;
        // It retries its startup after a bucket error, and each attempt counts as a start.
        let lists = store.stats().of(Operation::List).requests;
        self.services.starts.set(self.services.starts.get() + lists.div_ceil(2));
        self.services.gateways.lock()[i].gateway = Some(gateway);
        self.checks.borrow_mut().covers.restarted(i);
    }

    /// Starts compactor `i`.
    pub(crate) fn start_compactor(&self, i: usize) {
        self.services.starts.set(self.services.starts.get() + 1);
        let seed = self.services.next_seed();
        let mut rng = SmallRng::seed_from_u64(seed);
        let pushes = Mutex::new(SmallRng::seed_from_u64(rng.random()));
        let ids = Mutex::new(rng);
        let (gateways, gossip, time) = (self.services.gateways.clone(), self.network.gossip.clone(), self.time);
        let link: Arc<Link> = Arc::default();
        let access = Access { bucket: self.faults.clone(), link: link.clone(), variant: self.variant };
        let skew_ns = SKEWS_S[self.random_below(SKEWS_S.len() as u64) as usize] * 1_000_000_000;
        let limits = self.limits.clone();
        let parts = CompactorParts {
            workers: skald_server::Workers::new(1),
            config: self.compactor_config(),
            instance_id: compactor_id(i),
            store: Arc::new(access),
            wall_clock: Clock::new(move || time.now_ns() + skew_ns),
            clock: self.time.monotonic(),
            ids: Arc::new(move || ids.lock().random()),
            rings: self.network.subscribe(Listener::Compactor(i)),
            ring_config: RingConfig { heartbeat_timeout: Duration::from_secs(100_000), ..RingConfig::default() },
            limits: Arc::new(move || limits.clone()),
            announce: Arc::new(move |name, generation| gossip.raise_generation(name, generation)),
            mark_sealed: self.watched_marks(),
            gateways: Arc::new(move |member| {
                let at = (0..GATEWAYS).find(|i| member.addr == format!("gateway-{i}:1"));
                let target = at.and_then(|i| reachable(&gateways.lock()[i]));
                let lost = pushes.lock().random_range(0..100) < 50;
                Arc::new(LossyGateway(target.filter(|_| !lost))) as Arc<dyn GatewayApi>
            }),
            compactors: self.services.peers.clone().clients(),
            measure_disk: None,
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
        };
        let compactor = Compactor::start(parts, &mut Registry::default());
        self.services.peers.started.lock().insert(compactor_id(i), Arc::downgrade(&compactor));
        self.services.compactors.borrow_mut()[i] = Some((compactor, link));
        self.register_compactor(i, State::Active);
    }

    /// Sets the state of compactor `i` in the ring. The others take over the share of one that is not active.
    pub(crate) fn register_compactor(&self, i: usize, state: State) {
        if self.services.is_divided {
            let instance =
                Instance { state, protocol: PROTOCOL, ..Instance::new(COMPACTOR_RING, &compactor_id(i), "c:1") };
            self.network.gossip.update(COMPACTOR_RING, instance).expect("a small record");
        }
    }

    /// The compactors' callback for marking an ingester as sealed. Reports each effective mark to the checkers.
    fn watched_marks(&self) -> MarkSealed {
        let (gossip, watch) = (self.network.gossip.clone(), self.watch.clone());
        Arc::new(move |id, stamp| {
            gossip.mark_sealed(INGESTER_RING, id, stamp);
            let rings = gossip.snapshot();
            let marked = rings.get(INGESTER_RING, id).map(|record| &record.instance).filter(|i| i.sealed);
            if let Some((instance, writer)) = marked.and_then(|i| Some((i, i.writer.as_ref()?))) {
                let silent = Duration::from_millis(gossip.now_ms().saturating_sub(instance.heartbeat_ms));
                watch.lock().marked_sealed(writer, silent);
            }
        })
    }

    /// Scaled-down settings: hours become seconds, and runs of a few rows already count as large or small.
    fn compactor_config(&self) -> CompactorConfig {
        // The broken garbage collector of this variant replaces the real one.
        let idle = self.variant == Variant::DeleteBeforeCommit;
        CompactorConfig {
            policy: FoldPolicy { fold_age: Duration::from_millis(600), job_objects_max: 5, ..FoldPolicy::default() },
            merge: MergePolicy {
                late_age: Duration::from_secs(3),
                late_pieces_max: 3,
                late_factor: 2,
                copy_bytes_min: 0,
                copy_stream_bytes_min: 0,
                ..MergePolicy::default()
            },
            retention_enabled: true,
            retention_interval: Duration::from_secs(1),
            delete_cancel_period: removal::CANCEL_PERIOD,
            delete_settle: removal::DELETE_SETTLE,
            interval: Duration::from_millis(400),
            seal_after: SEAL_AFTER,
            cores: 2,
            part_bytes: 256,
            peer_timeout: Duration::from_secs(3),
            grace: GRACE,
            gc_interval: if idle { Duration::MAX } else { GC_INTERVAL },
            ..CompactorConfig::default()
        }
    }
}

/// A gateway behind a network that loses pushes.
struct LossyGateway(Option<Arc<IndexGateway>>);

#[async_trait]
impl GatewayApi for LossyGateway {
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        self.reach()?.view(request).await
    }

    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError> {
        self.reach()?.committed(notice).await
    }

    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError> {
        self.reach()?.rooted(notice).await
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        self.reach()?.seen().await
    }
}

impl LossyGateway {
    fn reach(&self) -> Result<&Arc<IndexGateway>, RpcError> {
        self.0.as_ref().ok_or_else(|| RpcError::Unavailable("lost".into()))
    }
}

/// Spawns one task per listener that delivers the state at random intervals.
pub(crate) fn spread_gossip(world: &Rc<World>) -> Vec<tokio::task::JoinHandle<()>> {
    let listener = |number| {
        let world = world.clone();
        tokio::task::spawn_local(async move {
            while !world.over.get() {
                world.idle(50..LAG_MAX_MS).await;
                world.network.deliver(number);
            }
        })
    };
    (0..world.network.listener_count()).map(listener).collect()
}
