//! The replacement of memberlist, after departures and after panics.

use super::{TIMEOUT, cluster::node, keys, until};
use crate::{ClearText, Encryption, Gossip, GossipConfig};
use skald_ring::Instance;
use skald_runtime::Clock;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{interval, timeout},
};

/// Waits until every one of `nodes` lists exactly these as members, dead ones included.
async fn until_members_are(nodes: &[&Gossip]) {
    let expected: BTreeSet<String> = nodes.iter().map(|node| node.name().unwrap().to_owned()).collect();
    for node in nodes {
        let names = || async { node.members().await.into_iter().map(|member| member.name).collect::<BTreeSet<_>>() };
        let mut ticks = interval(Duration::from_millis(10));
        let waiting = async {
            while names().await != expected {
                ticks.tick().await;
            }
        };
        assert!(timeout(TIMEOUT, waiting).await.is_ok(), "{:?} has the members {:?}", node.name(), names().await);
    }
}

/// Writes a record at `from`, and waits until it has reached `to`.
async fn spread(id: &str, from: &Gossip, to: &Gossip) {
    from.update("r", Instance::new("r", id, "")).unwrap();
    until(to, "the record has arrived", |rings| rings.get("r", id).is_some()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_left_are_dropped_and_the_others_stay() {
    let (_keys, current) = watch::channel(keys("A"));
    let settings = |config: &mut GossipConfig| {
        config.dead_member_timeout = Duration::from_millis(100);
        // Only the replacement itself can find the other members again.
        config.rejoin_interval = Duration::ZERO;
        config.encryption = Some(Encryption { keys: current.clone(), clear_text: ClearText::Dropped });
    };
    let a = node(71, &[], settings).await;
    let b = node(72, &[&a], settings).await;
    let c = node(73, &[&b], settings).await;
    for round in 0..2 {
        let (d, e) = (node(74, &[&a], settings).await, node(75, &[&c], settings).await);
        until_members_are(&[&a, &b, &c, &d, &e]).await;
        d.leave().await;
        e.leave().await;
        until_members_are(&[&a, &b, &c]).await;
        spread(&format!("a-{round}"), &a, &c).await;
        spread(&format!("c-{round}"), &c, &b).await;
    }
    for node in [a, b, c] {
        node.leave().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn gossip_goes_on_after_its_tasks_have_panicked() {
    skald_runtime::count_panics();
    // Without exchanges of the whole state, changes travel only in packets.
    let settings = |config: &mut GossipConfig| {
        config.pull_push_interval = Duration::ZERO;
        config.rejoin_interval = Duration::ZERO;
    };
    let a = node(76, &[], settings).await;
    let is_armed = Arc::new(AtomicBool::new(false));
    let trigger = is_armed.clone();
    let clock = Clock::new(move || {
        assert!(!trigger.swap(false, Relaxed), "a bug");
        Clock::system().now_ns()
    });
    let mut config = GossipConfig {
        bind_addr: ([127, 0, 0, 77], 0).into(),
        join_members: vec![a.advertise_addr().unwrap().to_string()],
        cluster_label: "test".to_owned(),
        gossip_interval: Duration::from_millis(20),
        dead_member_timeout: Duration::from_millis(100),
        ..GossipConfig::default()
    };
    settings(&mut config);
    let b = Gossip::start(config, clock).await.unwrap();
    until_members_are(&[&a, &b]).await;

    // memberlist's task for broadcasts reads the clock in every round.
    is_armed.store(true, Relaxed);
    let mut ticks = interval(Duration::from_millis(10));
    let restarted = async {
        while is_armed.load(Relaxed) || b.gossip_restarts() == 0 {
            ticks.tick().await;
        }
    };
    timeout(TIMEOUT, restarted).await.unwrap();
    until_members_are(&[&a, &b]).await;
    spread("from-b", &b, &a).await;
    spread("from-a", &a, &b).await;
    b.leave().await;
    a.leave().await;
}
