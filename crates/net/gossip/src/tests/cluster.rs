//! memberlist between nodes of this process.

use super::{TIMEOUT, keys, until};
use crate::{ClearText, Encryption, Gossip, GossipConfig, GossipError, Lifecycler, LifecyclerConfig, MemberlistStatus};
use skald_model::Writer;
use skald_ring::{Instance, Rings, State};
use skald_runtime::Clock;
use std::{assert_matches, net::SocketAddr, time::Duration};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
};

pub(super) async fn node(host: u8, join: &[&Gossip], change: impl FnOnce(&mut GossipConfig)) -> Gossip {
    let mut config = GossipConfig {
        instance: format!("node-{host}"),
        bind_addr: ([127, 0, 0, host], 0).into(),
        join_members: join.iter().map(|peer| peer.advertise_addr().unwrap().to_string()).collect(),
        cluster_label: "test".to_owned(),
        gossip_interval: Duration::from_millis(20),
        pull_push_interval: Duration::from_millis(500),
        ..GossipConfig::default()
    };
    change(&mut config);
    Gossip::start(config, Clock::system()).await.unwrap()
}

fn state_of(rings: &Rings, id: &str) -> Option<State> {
    rings.get("r", id).map(|record| record.instance.state)
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_and_departures_reach_all_nodes() {
    let a = node(11, &[], |_| {}).await;
    // Written before any peer joins, so it spreads with the first state exchange.
    a.update("r", Instance::new("r", "early", "")).unwrap();
    let b = node(12, &[&a], |_| {}).await;
    let c = node(13, &[&a], |_| {}).await;
    assert!(b.joined(TIMEOUT).await && c.joined(TIMEOUT).await && a.joined(TIMEOUT).await);
    for node in [&b, &c] {
        until(node, "the early record is there", |rings| state_of(rings, "early").is_some()).await;
    }

    let writer = Writer::new("w").unwrap();
    let mut config = LifecyclerConfig::new("r", "life", "127.0.0.13:9095");
    config.heartbeat_period = Duration::from_millis(50);
    config.writer = Some(writer.clone());
    let lifecycler = Lifecycler::start(c.clone(), config).await.unwrap();
    lifecycler.activate();
    b.raise_watermark(&writer, 5);
    a.raise_generation("0", 9);
    for node in [&a, &b, &c] {
        until(node, "the instance is active", |rings| state_of(rings, "life") == Some(State::Active)).await;
        until(node, "the head is known", |rings| rings.watermarks().get(&writer) == 5).await;
        until(node, "the generation is known", |rings| rings.generation("0") == 9).await;
    }

    // An instance forgotten by a peer registers again by itself.
    let stamp = b.snapshot().get("r", "life").unwrap().instance.stamp;
    assert!(b.forget("r", "life") && !b.forget("r", "nobody"));
    until(&b, "it registered again", |rings| {
        let instance = &rings.get("r", "life").unwrap().instance;
        instance.state == State::Active && instance.stamp > stamp
    })
    .await;

    let status = MemberlistStatus::new(&a).await;
    assert_eq!(status.members.len(), 3, "{status:?}");
    assert!(status.json().contains("node-13-") && status.json().contains("node-12-"));

    lifecycler.leave(17).await;
    c.leave().await;
    for node in [&a, &b] {
        until(node, "it left with the end of its log", |rings| {
            let instance = &rings.get("r", "life").unwrap().instance;
            (instance.state, instance.last_seq, instance.forgotten) == (State::Left, 17, false)
        })
        .await;
    }
    a.leave().await;
    b.leave().await;
}

/// A node that peers reach only over TCP. It advertises the address of a TCP relay, where packets are lost.
async fn node_behind_tcp(host: u8, join: &[&Gossip]) -> Gossip {
    let relay = TcpListener::bind(SocketAddr::from(([127, 0, 0, host + 100], 0))).await.unwrap();
    // Below the kernel's range of ephemeral ports.
    let bind: SocketAddr = ([127, 0, 0, host], 27_947).into();
    let advertise = relay.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut client, _) = relay.accept().await.unwrap();
            tokio::spawn(async move {
                if let Ok(mut node) = TcpStream::connect(bind).await {
                    let _ = tokio::io::copy_bidirectional(&mut client, &mut node).await;
                }
            });
        }
    });
    let change = |config: &mut GossipConfig| {
        config.bind_addr = bind;
        config.advertise_addr = Some(advertise);
        // Keep state exchanges and rejoins from delivering the changes.
        config.pull_push_interval = Duration::from_secs(3600);
        config.rejoin_interval = Duration::ZERO;
    };
    node(host, join, change).await
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_go_over_tcp_when_packets_are_lost() {
    let a = node_behind_tcp(61, &[]).await;
    let b = node_behind_tcp(62, &[&a]).await;
    assert!(b.joined(TIMEOUT).await);
    for (from, to, id) in [(&a, &b, "a"), (&b, &a, "b")] {
        from.update("r", Instance::new("r", id, "")).unwrap();
        until(to, "the news arrived", |rings| state_of(rings, id).is_some()).await;
    }
    a.leave().await;
    b.leave().await;
}

/// IPv6 from end to end: listening, advertising and joining.
#[tokio::test(flavor = "multi_thread")]
async fn ipv6_members_meet() {
    if TcpListener::bind("[::1]:0").await.is_err() {
        // Many containers have no IPv6 at all.
        return;
    }
    let v6 = |config: &mut GossipConfig| config.bind_addr = "[::1]:0".parse().unwrap();
    let a = node(71, &[], v6).await;
    let b = node(72, &[&a], v6).await;
    assert!(b.joined(TIMEOUT).await && a.advertise_addr().unwrap().is_ipv6());
    a.update("r", Instance::new("r", "a", "")).unwrap();
    until(&b, "the news arrived", |rings| state_of(rings, "a").is_some()).await;
    a.leave().await;
    b.leave().await;
}

fn encryption(letters: &str, clear_text: ClearText) -> Option<Encryption> {
    Some(Encryption { keys: watch::channel(keys(letters)).1, clear_text })
}

fn strict(letters: &str) -> Option<Encryption> {
    encryption(letters, ClearText::Dropped)
}

/// Waits until each node has received an update from the other.
async fn exchange_updates(a: &Gossip, b: &Gossip, topic: &str) {
    for (sender, receiver, id) in [(a, b, format!("{topic}-a")), (b, a, format!("{topic}-b"))] {
        sender.update("r", Instance::new("r", &id, "")).unwrap();
        until(receiver, "the news arrived", |rings| state_of(rings, &id).is_some()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn neighbouring_steps_towards_encryption_understand_each_other() {
    let steps = [None, encryption("A", ClearText::Sent), encryption("A", ClearText::Accepted), strict("A")];
    for pair in steps.windows(2) {
        let a = node(71, &[], |config| config.encryption = pair[0].clone()).await;
        let b = node(72, &[&a], |config| config.encryption = pair[1].clone()).await;
        exchange_updates(&a, &b, "step").await;
        a.leave().await;
        b.leave().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_change_while_gossip_runs() {
    let live =
        |sender: &watch::Sender<_>| Some(Encryption { keys: sender.subscribe(), clear_text: ClearText::Dropped });
    let (of_a, of_b) = (watch::Sender::new(keys("A")), watch::Sender::new(keys("A")));
    let a = node(81, &[], |config| config.encryption = live(&of_a)).await;
    let b = node(82, &[&a], |config| config.encryption = live(&of_b)).await;
    for letters in ["AB", "BA", "B"] {
        for (number, sender) in [&of_a, &of_b].into_iter().enumerate() {
            sender.send_replace(keys(letters));
            exchange_updates(&a, &b, &format!("{letters}{number}")).await;
        }
    }
    let newcomer = node(83, &[&a], |config| config.encryption = strict("B")).await;
    exchange_updates(&newcomer, &b, "new").await;
    for node in [a, b, newcomer] {
        node.leave().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_of_other_clusters_stay_out() {
    let a = node(21, &[], |config| config.encryption = strict("A")).await;
    a.update("r", Instance::new("r", "a", "")).unwrap();
    let label = node(22, &[&a], |config| {
        config.cluster_label = "other".to_owned();
        config.encryption = strict("A");
    })
    .await;
    let keyed = node(23, &[&a], |config| config.encryption = strict("B")).await;
    let clear = node(25, &[&a], |_| {}).await;
    for stranger in [&label, &keyed, &clear] {
        stranger.update("r", Instance::new("r", "stranger", "")).unwrap();
    }
    // A legitimate node that starts after the strangers joins, and receives the whole state of `a`.
    let friend = node(24, &[&a], |config| config.encryption = strict("A")).await;
    until(&friend, "the friend is told", |rings| state_of(rings, "a").is_some()).await;
    friend.update("r", Instance::new("r", "friend", "")).unwrap();
    until(&a, "the friend's record arrived", |rings| state_of(rings, "friend").is_some()).await;
    for (node, foreign) in [(&a, "stranger"), (&friend, "stranger"), (&label, "a"), (&keyed, "a"), (&clear, "a")] {
        assert_eq!(state_of(&node.snapshot(), foreign), None);
    }
    for node in [friend, keyed, clear, label, a] {
        node.leave().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_join_member_is_retried() {
    // Below the kernel's range of ephemeral ports.
    let port = 27_946;
    let early = node(32, &[], |config| config.join_members = vec![format!("127.0.0.31:{port}")]).await;
    early.update("r", Instance::new("r", "early", "")).unwrap();
    let late = node(31, &[], |config| config.bind_addr.set_port(port)).await;
    until(&late, "the early one joined", |rings| state_of(rings, "early").is_some()).await;
    assert!(early.joined(TIMEOUT).await);
    early.leave().await;
    late.leave().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_records_spread_though_no_packet_holds_them() {
    let a = node(41, &[], |_| {}).await;
    let b = node(42, &[&a], |_| {}).await;
    assert!(b.joined(TIMEOUT).await);
    for n in 0..200 {
        let mut instance = Instance::new("r", &format!("instance-{n}"), &"x".repeat(100));
        instance.zone = "z".repeat(60);
        a.update("r", instance).unwrap();
    }
    until(&b, "all arrived", |rings| rings.records("r").count() == 200).await;
    a.leave().await;
    b.leave().await;
}

#[tokio::test]
async fn impossible_settings_are_named() {
    let start = async |change: fn(&mut GossipConfig)| {
        let mut config = GossipConfig { bind_addr: ([127, 0, 0, 51], 0).into(), ..GossipConfig::default() };
        change(&mut config);
        Gossip::start(config, Clock::system()).await.err()
    };
    assert_matches!(start(|c| c.cluster_label = "l".repeat(300)).await, Some(GossipError::Label));
    assert_matches!(start(|c| c.bind_addr = ([203, 0, 113, 1], 1).into()).await, Some(GossipError::Start { .. }));
}
