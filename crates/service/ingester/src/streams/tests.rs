//! The stream limit on one ingester, and in whole rings.

use std::sync::Arc;

use skald_limits::Limits;
use skald_ring::{INGESTER_RING, Instance, PROTOCOL, RingConfig, RingView, Rings, State, stream_token};

use super::*;

fn tenant() -> TenantId {
    TenantId::new("t").unwrap()
}

/// A ring with an ingester for each letter, which is its zone.
fn ring(zones: &str) -> Arc<RingView> {
    let mut rings = Rings::new();
    for (number, zone) in zones.chars().enumerate() {
        let new = Instance::new(INGESTER_RING, &number.to_string(), "");
        let member = Instance { zone: zone.into(), state: State::Active, registered_ms: 1, protocol: PROTOCOL, ..new };
        rings.update(INGESTER_RING, member, 1).unwrap();
    }
    let config = RingConfig { replication_factor: 3, zone_awareness: zones.contains('b'), ..RingConfig::default() };
    Arc::new(RingView::new(&rings, INGESTER_RING, 1, &config))
}

fn limit(global: u64, ring: Arc<RingView>, ingester: &str) -> Option<StreamLimit> {
    let limits = Limits { max_global_streams_per_user: global, ..Limits::default() };
    StreamLimit::of(&tenant(), &limits, ring, ingester.into())
}

fn alone(global: u64) -> Option<StreamLimit> {
    limit(global, ring("a"), "0")
}

#[test]
fn the_limit_counts_active_streams_only() {
    let (streams, tenant) = (Streams::default(), tenant());
    let admit = |names: &[&str], now| {
        let pushed: Vec<Labels> = names.iter().map(|name| Labels::from_pairs([("app", *name)])).collect();
        streams.admit(&tenant, pushed.iter(), alone(2).as_ref(), now)
    };
    assert_eq!(admit(&["a", "b", "c"], 1), (vec![true, true, false], 2));
    assert_eq!(admit(&["b", "c"], 5), (vec![true, false], 0));
    assert_eq!(streams.expire(5), [(tenant.clone(), 1, 1)]);
    assert_eq!(admit(&["c", "a"], 6), (vec![true, false], 1));
    assert_eq!(streams.expire(7), [(tenant.clone(), 2, 0)]);
}

#[test]
fn a_stream_counts_once_whether_it_is_owned_or_in_standby_frames() {
    let (streams, tenant) = (Streams::default(), tenant());
    let [a, b, c] = ["a", "b", "c"].map(|app| Labels::from_pairs([("app", app)]));
    assert_eq!(streams.admit(&tenant, [&a].into_iter(), alone(2).as_ref(), 1).1, 1);
    for (frame, global, created) in [([&a, &b, &c], 2, None), ([&a, &b, &b], 2, Some(1)), ([&a, &b, &b], 1, Some(0))] {
        let hashes = frame.into_iter().map(Labels::hash64);
        assert_eq!(streams.admit_hashes(&tenant, hashes, alone(global).as_ref(), 2), created);
    }
    assert_eq!(streams.admit(&tenant, [&b, &c].into_iter(), alone(2).as_ref(), 3), (vec![true, false], 0));
    assert_eq!(streams.expire(2), [(tenant, 0, 2)]);
}

/// The active streams of each ingester.
struct Cluster {
    global: u64,
    ingesters: HashMap<String, Streams>,
}

impl Cluster {
    /// Pushes the streams of `pods` around the `failed` ingesters, whose heartbeats have not timed out yet. Returns the
    /// number of streams that any replica has refused, and the number without a quorum.
    fn push(&mut self, zones: &str, failed: &[&str], pods: std::ops::Range<u64>) -> (u64, u64) {
        let (ring, tenant) = (ring(zones), tenant());
        let shard = Arc::clone(&ring).for_writes("t", Limits::default().ingestion_tenant_shard_size as usize);
        let fails = |instance: &Instance| failed.contains(&instance.id.as_str());
        let (mut refused, mut lost) = (0, 0);
        for labels in pods.map(|pod| Labels::from_pairs([("pod", pod.to_string())])) {
            let set = shard.replicas_despite(stream_token("t", labels.hash64()), fails).unwrap();
            let mut verdicts = Vec::new();
            for target in set.targets.iter().filter(|target| !fails(target)) {
                let limit = limit(self.global, Arc::clone(&ring), &target.id);
                let streams = self.ingesters.entry(target.id.clone()).or_default();
                verdicts.extend(streams.admit(&tenant, [&labels].into_iter(), limit.as_ref(), 1).0);
            }
            refused += u64::from(verdicts.contains(&false));
            lost += u64::from(verdicts.iter().filter(|is_admitted| **is_admitted).count() < set.quorum);
        }
        (refused, lost)
    }
}

#[test]
fn a_tenant_is_refused_nothing_at_80_percent_and_is_refused_at_twice_its_limit() {
    // the ring before and after, and the ingesters that fail afterwards
    let cases: [(&str, &str, &[&str]); 8] = [
        ("abc", "abcabcabcabc", &[]),
        ("abc", "abcabcabcabcabcabcabc", &[]),
        ("aaa", "aaaaaaaaaa", &[]),
        ("abcabcabc", "abcabc", &[]),
        ("abcababab", "abcababab", &["0"]),
        ("abcabc", "abcabc", &["0", "1"]),
        ("aaaaaa", "aaaaaa", &["0", "1"]),
        ("abcd", "abcdabcda", &["0", "1"]),
    ];
    for (before, after, failed) in cases {
        for global in [100, 1000] {
            let mut cluster = Cluster { global, ingesters: HashMap::new() };
            assert_eq!(cluster.push(before, &[], 0..global * 7 / 10), (0, 0), "{global} {before}");
            assert_eq!(cluster.push(after, failed, 0..global * 8 / 10), (0, 0), "{global} {after} {failed:?}");
            let stored = 2 * global - cluster.push(after, failed, 0..2 * global).1;
            assert!(stored < global + global / 10 + 50, "{global} {after} {failed:?}: {stored}");
        }
    }
}

#[test]
fn idle_streams_make_room_in_a_share() {
    let mut cluster = Cluster { global: 1000, ingesters: HashMap::new() };
    assert!(cluster.push("abcabc", &[], 0..1500).1 > 0);
    for streams in cluster.ingesters.values() {
        let mut tenants = streams.tenants.lock();
        tenants.values_mut().flat_map(|active| active.streams.iter_mut().step_by(2)).for_each(|it| it.last_ns = 0);
        drop(tenants);
        streams.expire(1);
    }
    assert_eq!(cluster.push("abcabc", &[], 2000..2300), (0, 0));
}
