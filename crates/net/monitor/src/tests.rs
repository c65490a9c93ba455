//! Two distributors and three ingesters, with the default timeouts and a paused clock.

use std::{cell::Cell, future::pending, sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::{encoding::text::encode, registry::Registry};
use skald_gossip::Gossip;
use skald_ring::{INGESTER_RING, Incarnation, Instance, RingConfig};
use skald_runtime::Clock;
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi, RpcStream},
    pb,
};
use tokio::time::{Instant, sleep};

use crate::{Dependency, Membership, Monitor, Work, watched_ingesters};

/// The way from a distributor to an ingester.
#[derive(Clone, Copy, Debug)]
enum Link {
    Up,
    Down,
    DropsLargePackets,
    Overloaded,
    OlderVersion,
}

#[async_trait]
impl IngesterApi for Link {
    async fn probe(&self, request: pb::Padding) -> Result<pb::Padding, RpcError> {
        match self {
            Self::Down => pending().await,
            Self::DropsLargePackets if request.bytes.len() > 9000 => pending().await,
            Self::OlderVersion => Err(RpcError::Invalid(String::new())),
            Self::Overloaded => {
                sleep(Duration::from_secs(10)).await;
                Ok(request)
            }
            _ => Ok(request),
        }
    }

    async fn push(&self, _: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        match self {
            Self::Up | Self::OlderVersion => Ok(pb::PushOutcome::default()),
            Self::Overloaded => Err(RpcError::Unavailable("full".to_owned())),
            Self::Down | Self::DropsLargePackets => pending().await,
        }
    }

    async fn push_frames(&self, _: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        unreachable!()
    }

    async fn confirm(&self, _: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        unreachable!()
    }

    async fn query(&self, _: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        unreachable!()
    }

    async fn read_section(&self, _: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        unreachable!()
    }

    async fn streams(&self, _: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        unreachable!()
    }

    async fn bounds(&self, _: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        unreachable!()
    }

    async fn tail(&self, _: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        unreachable!()
    }
}

struct Distributor {
    monitor: Monitor,
    /// Its link to the ingesters b and c.
    link: Arc<Mutex<Link>>,
    clients: ClientFactory<dyn IngesterApi>,
}

impl Distributor {
    fn start(gossip: &Gossip, random: u64, link: Link) -> Self {
        let ring = RingConfig::default();
        let monitor = Monitor::new(ring.heartbeat_timeout);
        monitor.add_work(Work::Pushes, &[Dependency::Gossip, Dependency::Ingesters]);
        let link = Arc::new(Mutex::new(link));
        let (current, checked) = (Arc::clone(&link), monitor.clone());
        let ingesters: ClientFactory<dyn IngesterApi> =
            Arc::new(move |member| Arc::new(if member.id == "a" { Link::Up } else { *current.lock() }));
        let clients = watched_ingesters(monitor.clone(), Arc::clone(&ingesters));
        let incarnation = Incarnation { started_ms: 1, random };
        let is_ready = Arc::new(move || checked.ready().is_ok());
        tokio::spawn(
            Membership {
                identity: Default::default(),
                monitor: monitor.clone(),
                gossip: gossip.clone(),
                ring,
                incarnation,
                ingesters,
                is_ready,
            }
            .run(),
        );
        Self { monitor, link, clients }
    }
}

fn ingester(id: &str) -> Instance {
    Instance { registered_ms: 1, ..Instance::new(INGESTER_RING, id, "") }
}

async fn pass_second(gossip: &Gossip, heard: &str) {
    heard.split(' ').for_each(|id| gossip.update(INGESTER_RING, ingester(id)).unwrap());
    sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_distributor_turns_unready_in_time_and_recovers_without_traffic() {
    use Link::*;
    // Its link, that of an idle peer, the ingesters that are heard, whether it pushes, and when and why it is unready.
    for case @ (link, peers_link, heard, pushes, expect) in [
        (Down, Up, "a b c", true, Some((10..25, "calls to the ingesters fail: b (no answer within 11.5s), c"))),
        (Down, Up, "a b c", false, Some((10..35, "calls to the ingesters fail"))),
        (DropsLargePackets, Up, "a b c", true, Some((10..25, "calls to the ingesters fail"))),
        (DropsLargePackets, DropsLargePackets, "a b c", true, None),
        (Overloaded, Up, "a b c", true, None),
        (OlderVersion, Up, "a b c", true, None),
        (Down, Down, "a", false, Some((20..25, "cut off from gossip: no heartbeat of the ingesters b, c arrives"))),
        (Up, Up, "a", true, Some((45..55, "cut off from gossip"))),
        (Up, Up, "a b", true, None),
    ]
    .iter()
    {
        let started = Instant::now();
        let gossip = Gossip::in_process(Clock::new(move || 1_000_000_000 + started.elapsed().as_nanos() as i64));
        pass_second(&gossip, "a b c").await;
        let (own, peer) = (Distributor::start(&gossip, 1, *link), Distributor::start(&gossip, 2, *peers_link));
        let mut ready = Vec::new();
        for _ in 0..100 {
            if *pushes && own.monitor.ready().is_ok() {
                let client = (own.clients)(&ingester("b"));
                tokio::spawn(async move { client.push(pb::PushBatches::default()).await });
            }
            pass_second(&gossip, heard).await;
            ready.push(own.monitor.ready().is_ok());
        }
        let Some((seconds, text)) = expect else {
            assert!(!ready.contains(&false), "{case:?}");
            continue;
        };
        let second = ready.iter().position(|is_ready| !is_ready).unwrap();
        assert!(seconds.contains(&second) && !ready[second..].contains(&true), "{case:?}: {second}");
        assert!(own.monitor.ready().unwrap_err().starts_with(text), "{:?}", own.monitor.ready());

        (*own.link.lock(), *peer.link.lock()) = (Up, Up);
        for _ in 0..30 {
            pass_second(&gossip, "a b c").await;
        }
        assert_eq!(own.monitor.ready(), Ok(()), "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_frontend_is_better_off_only_if_its_probes_pass() {
    for is_outage_common in [true, false] {
        let [busy, idle] = [(); 2].map(|()| Monitor::new(Duration::from_secs(60)));
        for monitor in [&busy, &idle] {
            monitor.add_work(Work::Queries, &[Dependency::Schedulers]);
        }
        let exchange = async {
            for _ in 0..30 {
                busy.compare(&[idle.report(true)]);
                idle.compare(&[busy.report(true)]);
                assert!(busy.ready().is_ok() || !is_outage_common);
                sleep(Duration::from_secs(1)).await;
            }
        };
        let has_failed = Cell::new(false);
        tokio::select! {
            () = busy.follow(Dependency::Schedulers, || (), || true) => {}
            () = idle.follow(Dependency::Schedulers, || has_failed.set(is_outage_common), || has_failed.get()) => {}
            () = exchange => {}
        }
        assert_eq!([busy.ready().is_ok(), idle.ready().is_ok()], [is_outage_common, true]);
    }
}

#[test]
fn the_metric_names_the_failing_dependency() {
    let (monitor, mut registry, mut text) = (Monitor::new(Duration::from_secs(60)), Registry::default(), String::new());
    monitor.add_work(Work::Tasks, &[Dependency::Ingesters, Dependency::BucketReads]);
    monitor.require_proof(Dependency::BucketReads);
    registry.register_collector(Box::new(monitor));
    encode(&mut text, &registry).unwrap();
    for series in [r#"skald_dependency_up{dependency="ingesters"} 1"#, r#"{dependency="bucket_reads"} 0"#] {
        assert!(text.contains(series), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn too_few_zones_are_reported_once_that_has_lasted() {
    let gossip = Gossip::in_process(Clock::fixed(1_000_000_000));
    let ring = RingConfig { zone_awareness: true, ..RingConfig::default() };
    let monitor = Monitor::new(ring.heartbeat_timeout);
    let membership = Membership {
        identity: Default::default(),
        monitor: monitor.clone(),
        gossip: gossip.clone(),
        ring,
        incarnation: Incarnation { started_ms: 1, random: 1 },
        ingesters: Arc::new(|_| Arc::new(Link::Up)),
        is_ready: Arc::new(|| true),
    };
    tokio::spawn(membership.run());
    let mut registry = Registry::default();
    registry.register_collector(Box::new(monitor.clone()));
    sleep(Duration::from_secs(600)).await;
    // The ingester that joins, its zone, the seconds after that, and the missing zones then.
    for (id, zone, seconds, missing) in [("a1", "a", 50, 0), ("a2", "a", 20, 2), ("b1", "b", 10, 1), ("c1", "c", 10, 0)]
    {
        gossip.update(INGESTER_RING, Instance { zone: zone.to_owned(), ..ingester(id) }).unwrap();
        sleep(Duration::from_secs(seconds)).await;
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        assert!(text.contains(&format!("skald_ring_missing_zones {missing}\n")), "{id}: {text}");
        assert_eq!((monitor.zone_problem().is_some(), monitor.ready()), (missing > 0, Ok(())), "{id}");
    }
}
