//! Callees, senders, rivals, stored records and isolation.

use super::member;
use crate::{
    CLUSTER_HEADER, Callee, ClusterTag, INCARNATION_HEADER, INGESTER_RING, Incarnation, Instance, RingConfig, RingView,
    Rings, Rival, Sender, decode, decode_message,
};
use skald_model::Writer;
use std::collections::HashMap;

const NOW_MS: u64 = 1_800_000_000_000;

fn run(number: u64) -> Incarnation {
    Incarnation { started_ms: number, random: 0xabc }
}

fn ingester(id: &str, number: u64) -> Instance {
    Instance { incarnation: Some(run(number)), writer: Writer::new(id), ..member(id, "") }
}

fn view(rings: &Rings, now_ms: u64) -> RingView {
    RingView::new(rings, INGESTER_RING, now_ms, &RingConfig::default())
}

#[test]
fn only_the_process_that_is_meant_accepts_a_call() {
    let own = Callee { cluster: Some(ClusterTag(1)), incarnation: Some(run(1)) };
    for (cluster, number, accepted) in [
        (Some(1), Some(1), true),
        (None, Some(1), true),
        (Some(2), Some(1), false),
        (Some(1), Some(2), false),
        (Some(1), None, false),
    ] {
        let meant = Callee { cluster: cluster.map(ClusterTag), incarnation: number.map(run) };
        let headers: HashMap<_, _> = meant.headers().collect();
        let cluster = headers.get(CLUSTER_HEADER).map(String::as_str);
        assert_eq!(own.accepts(cluster, Some(&headers[INCARNATION_HEADER])), accepted, "{meant:?}");
        assert_eq!(meant.is_author(None), number.is_none(), "{meant:?}");
    }
    assert!(own.accepts(None, None) && own.accepts(Some("1"), None) && !own.accepts(Some("2"), None));
}

#[test]
fn the_sender_is_no_part_of_the_state() {
    let mut rings = Rings::new();
    rings.raise_watermark(&Writer::new("cluster-1").unwrap(), 3, 0);
    for sender in [Sender::Unnamed, Sender::Of(None), Sender::Of(Some(ClusterTag(u128::MAX)))] {
        assert_eq!(decode_message(&rings.encode_from(sender)).unwrap(), (sender, rings.clone()));
    }
}

#[test]
fn the_incarnation_survives_a_relay_by_a_version_that_knows_none() {
    let relayed = Instance { version: "0.3.0+7.0000000000000abc".to_owned(), ..member("a", "") };
    let message = Rings::new().update("r", relayed, 1).unwrap().encode();
    let found = decode(&message).unwrap().get("r", "a").unwrap().instance.clone();
    assert_eq!((&*found.version, found.incarnation), ("0.3.0", Some(run(7))));
}

#[test]
fn a_name_that_returns_to_an_earlier_process_is_no_witness() {
    let mut rings = Rings::new();
    for (number, after_ms, doubted) in [(1, 0, false), (2, 1, false), (1, 2, true), (2, 3, true), (2, 70_000, false)] {
        rings.update(INGESTER_RING, ingester("a", number), NOW_MS + after_ms).unwrap();
        assert_eq!(view(&rings, NOW_MS + after_ms).has_lost_rows("a"), doubted, "after {after_ms}");
    }
    let found = [member("a", ""), ingester("a", 1), ingester("a", 2), ingester("a", 3)];
    let rivals = found.map(|found| ingester("a", 2).rival(&found));
    assert_eq!(rivals, [Some(Rival::Older), Some(Rival::Older), None, Some(Rival::Younger)]);
}

#[test]
fn the_stored_sample_is_read_and_damage_is_noticed() {
    const SAMPLE: &[u8] = b"SKALDRNG\x01\x08ingester\x01a\x06a:9095\0\0\0\x02\x07\0\0\0\xe8\x07\x09\0\x01a\0\
        \x13+1.0000000000000abc\0\0\x90\xb4\xc1\x33\x7d\xd6\xb5\xe3";
    let stored = Instance { stamp: 9, token: 7, protocol: 0, ..ingester("a", 1).to_stored() };
    assert_eq!(stored.encode_stored().escape_ascii().to_string(), SAMPLE.escape_ascii().to_string());
    assert_eq!(Instance::decode_stored(SAMPLE), Some(stored));
    for at in 0..SAMPLE.len() {
        let mut damaged = SAMPLE.to_vec();
        damaged[at] ^= 1;
        assert_eq!(Instance::decode_stored(&damaged).or(Instance::decode_stored(&SAMPLE[..at])), None, "at {at}");
    }
}

#[test]
fn a_restored_member_is_unhealthy_and_stays_forgotten() {
    let mut rings = Rings::new();
    rings.restore(INGESTER_RING, ingester("a", 1).to_stored(), NOW_MS);
    assert_eq!(view(&rings, NOW_MS).unhealthy().count(), 1);
    rings.forget(INGESTER_RING, "a", NOW_MS);
    rings.prune(NOW_MS + 1000, 300_000);
    rings.restore(INGESTER_RING, ingester("a", 1).to_stored(), NOW_MS + 1000);
    assert!(view(&rings, NOW_MS + 1000).read_set().members.is_empty());
}

#[test]
fn silence_is_the_time_since_the_heartbeat_of_another_process() {
    for (replication_factor, own, silent_ms, expect) in
        [(3, 1, 30_000, 30_000), (1, 1, 90_000, 0), (1, 9, 30_000, 30_000)]
    {
        let mut rings = Rings::new();
        rings.update(INGESTER_RING, ingester("a", 1), NOW_MS).unwrap();
        rings.update(INGESTER_RING, ingester("b", 2), NOW_MS).unwrap();
        rings.update("distributor", ingester("own", own), NOW_MS + silent_ms).unwrap();
        rings.update(crate::HEALTH_RING, ingester("querier", 7), NOW_MS + silent_ms).unwrap();
        let config = RingConfig { replication_factor, ..RingConfig::default() };
        assert_eq!(rings.silence_ms(run(own), NOW_MS + silent_ms, &config), expect, "{own} {silent_ms}");
    }
}
