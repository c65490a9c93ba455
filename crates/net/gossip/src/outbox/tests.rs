//! The packets that changes cost, and the time that they take to spread.

use super::*;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use skald_ring::State;

#[test]
fn changes_are_retransmitted_and_updates_reset_the_count() {
    let mut state = Rings::new();
    let outbox = Outbox::default();
    for n in 0..20 {
        outbox.add(&state.update("r", Instance::new("r", &format!("i{n}"), "addr"), 1000).unwrap());
    }
    let mut received = Rings::new();
    let (mut messages, mut updated) = (0, false);
    while let Some(message) = outbox.next(&state, 400, 3, 0) {
        let bytes = message.encode();
        assert!(bytes.len() <= 400);
        received.merge(&skald_ring::decode(&bytes).unwrap(), 0);
        messages += 1;
        if messages == 5 {
            outbox.add(&state.update("r", Instance::new("r", "i7", "moved"), 2000).unwrap());
            updated = true;
        }
        assert!(messages < 100);
    }
    assert!(updated && received == state);
    assert!(outbox.pending(&state).is_empty());
}

#[test]
fn retransmits_grow_with_the_logarithm() {
    assert_eq!([1, 3, 9, 10, 99, 100].map(retransmits), [4, 4, 4, 8, 8, 12]);
}

#[test]
fn only_a_timely_heartbeat_without_other_changes_is_no_news() {
    let member = Instance::new("r", "a", "addr");
    let mut before = Rings::new();
    before.update("r", member.clone(), 1000).unwrap();
    let cases = [
        (Instance { flushed_ms: 1, wal_position: 1, ..member.clone() }, 6000, true),
        (member.clone(), 30_000, false),
        (Instance { state: State::Leaving, ..member.clone() }, 6000, false),
        (Instance { last_seq: 1, ..member }, 6000, false),
        (Instance::new("r", "b", "addr"), 6000, false),
    ];
    for (instance, now_ms, expected) in cases {
        let delta = before.clone().update("r", instance, now_ms).unwrap();
        assert_eq!(is_heartbeat(&before, &delta, &delta.items()[0]), expected, "{delta:?}");
    }
}

#[test]
fn only_the_heartbeats_of_others_wait() {
    let delta = Rings::new().update("r", Instance::new("r", "a", "addr"), 0).unwrap();
    let cases = [
        (60, vec![Change::Heartbeat], false),
        (12, vec![Change::Heartbeat], true),
        (60, vec![Change::OwnHeartbeat], true),
        (60, vec![Change::News, Change::Heartbeat], true),
    ];
    for (timeout, changes, expected) in cases {
        let outbox = Outbox::new(Duration::from_secs(timeout));
        for change in &changes {
            outbox.add_as(&delta, |_| *change);
        }
        assert_eq!(outbox.is_due(0), expected, "{timeout} {changes:?}");
        assert!(outbox.is_due(WAIT_MS));
    }
}

/// Nodes on a network that loses a tenth of all packets, without exchanges of the full state.
struct Cluster {
    nodes: Vec<(Rings, Outbox)>,
    random: StdRng,
    now_ms: u64,
    /// Packets other than pings and their acknowledgements.
    packets: u64,
}

impl Cluster {
    /// One gossip interval of `node`.
    fn tick(&mut self, node: usize, is_member: bool) {
        let own_ms = self.now_ms + node as u64 * 600;
        if is_member && own_ms.is_multiple_of(5000) {
            let (state, outbox) = &mut self.nodes[node];
            let delta = state.update("r", Instance::new("r", &node.to_string(), &"x".repeat(100)), self.now_ms);
            outbox.add_as(&delta.unwrap(), |_| Change::OwnHeartbeat);
        }
        if own_ms.is_multiple_of(1000) {
            let peer = self.peer_of(node);
            self.send(node, peer);
            self.send(peer, node);
        }
        for _ in 0..3 {
            if self.nodes[node].1.is_due(self.now_ms) {
                let peer = self.peer_of(node);
                self.send(node, peer);
                self.packets += 1;
            }
        }
    }

    fn peer_of(&mut self, node: usize) -> usize {
        (node + self.random.random_range(1..self.nodes.len())) % self.nodes.len()
    }

    fn send(&mut self, from: usize, to: usize) {
        let (state, outbox) = &self.nodes[from];
        let message = outbox.next(state, 1200, self.nodes.len(), self.now_ms);
        if let Some(message) = message.filter(|_| self.random.random_range(0..10) > 0) {
            let (state, outbox) = &mut self.nodes[to];
            outbox.add_as(&state.merge(&message, self.now_ms), |_| Change::Heartbeat);
        }
    }
}

#[test]
fn waiting_heartbeats_cost_few_packets_and_arrive_within_half_the_timeout() {
    const SECONDS: u64 = 180;
    for (nodes, members, packets_per_second_max) in [(2, 1, 1), (12, 9, 12), (100, 6, 10), (50, 50, 200)] {
        let mut cluster = Cluster {
            nodes: (0..nodes).map(|_| (Rings::new(), Outbox::new(WAITING_TIMEOUT_MIN))).collect(),
            random: StdRng::seed_from_u64(0),
            now_ms: 0,
            packets: 0,
        };
        while cluster.now_ms < SECONDS * 1000 {
            cluster.now_ms += 200;
            (0..nodes).for_each(|node| cluster.tick(node, node < members));
            for record in cluster.nodes.iter().flat_map(|(state, _)| state.records("r")) {
                assert!(cluster.now_ms - record.seen_ms < 30_000, "{nodes} nodes");
            }
        }
        assert!(cluster.nodes.iter().all(|(state, _)| state.records("r").count() == members));
        assert!(cluster.packets <= SECONDS * packets_per_second_max, "{nodes} nodes: {}", cluster.packets);
    }
}
