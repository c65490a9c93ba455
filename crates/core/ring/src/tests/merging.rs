//! The CRDT laws and the codec.

use crate::{
    AutoForget, DecodeError, Instance, LostLog, RECORD_BYTES_MAX, Rings, State, auto_forget, decode, record_codec,
};
use proptest::prelude::*;
use skald_model::{LogPosition, Writer};
use std::time::Duration;

fn instance() -> impl Strategy<Value = (String, Instance)> {
    let state = prop::sample::select(vec![State::Active, State::Leaving, State::Pending, State::Joining, State::Left]);
    let numbers = (0..6u64, 0..3u64, any::<u32>(), prop::option::of(0..5u64), prop::option::of(0..3u64));
    ("[ab]", "[abc]", "[xyz]{0,2}", state, numbers, any::<(bool, bool, bool)>()).prop_map(
        |(ring, id, addr, state, numbers, (forgotten, sealed, earlier))| {
            let (stamp, registered_ms, token, read_only_since_ms, seq) = numbers;
            let mut instance = Instance::new(&ring, &id, &addr);
            (instance.state, instance.stamp, instance.token) = (state, stamp, token);
            (instance.forgotten, instance.sealed) = (forgotten, sealed);
            (instance.registered_ms, instance.read_only_since_ms) = (registered_ms, read_only_since_ms);
            instance.writer = seq.map(|_| Writer::new("w").unwrap());
            instance.last_seq = seq.unwrap_or(0);
            instance.earlier = earlier.then(|| LogPosition { writer: Writer::new("v").unwrap(), seq: stamp });
            instance.wal_position = stamp;
            instance.shard_sizes = registered_ms as u32;
            instance.holds_nothing = token % 2 == 1;
            instance.flushed_ms = registered_ms;
            instance.lost = read_only_since_ms.map(|ms| LostLog { flushed_ms: ms, ended_ms: stamp });
            instance.login = read_only_since_ms.map(|ms| [ms as u8; 32]);
            (ring, instance)
        },
    )
}

fn rings() -> impl Strategy<Value = Rings> {
    let numbers = || prop::collection::vec(("[abc]", 1..9u64), 0..4);
    (prop::collection::vec(instance(), 0..8), numbers(), numbers()).prop_map(|(instances, watermarks, generations)| {
        let mut rings = Rings::new();
        for (ring, instance) in instances {
            let mut one = Rings::new();
            one.put(&ring, crate::Record::new(instance.into(), 0));
            rings.merge(&one, 0);
        }
        for (writer, seq) in watermarks {
            rings.raise_watermark(&Writer::new(&writer).unwrap(), seq, 0);
        }
        for (shard, generation) in generations {
            rings.raise_generation(&shard, generation, 0);
        }
        rings
    })
}

fn merged(a: &Rings, b: &Rings) -> Rings {
    let mut out = a.clone();
    out.merge(b, 7);
    out
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(256)))]

    #[test]
    fn merge_is_commutative_associative_idempotent(a in rings(), b in rings(), c in rings()) {
        prop_assert_eq!(merged(&a, &b), merged(&b, &a));
        prop_assert_eq!(merged(&merged(&a, &b), &c), merged(&a, &merged(&b, &c)));
        prop_assert_eq!(merged(&a, &a), a);
    }

    #[test]
    fn the_items_that_are_ahead_are_those_that_a_merge_changes(a in rings(), b in rings()) {
        let ahead: Vec<_> = merged(&a, &b).items().into_iter().filter(|item| a.is_ahead_of(&b, item)).collect();
        prop_assert_eq!(ahead, b.clone().merge(&a, 7).items());
    }

    #[test]
    fn a_delta_is_exactly_what_changed(a in rings(), b in rings()) {
        let mut whole = a.clone();
        let delta = whole.merge(&b, 7);
        prop_assert_eq!(merged(&a, &delta), whole.clone());
        prop_assert!(whole.merge(&delta, 7).is_empty());
    }

    #[test]
    fn bytes_round_trip_and_packets_are_small(a in rings()) {
        prop_assert_eq!(decode(&a.encode()).unwrap(), a.clone());
        let (mut again, items, mut sent) = (Rings::new(), a.items(), 0);
        while sent < items.len() {
            let (piece, taken) = a.extract(&items[sent..], 100);
            prop_assert!(taken > 0 && piece.encode().len() <= 100, "{} bytes", piece.encode().len());
            again.merge(&piece, 0);
            sent += taken;
        }
        prop_assert_eq!(again, a);
    }

    #[test]
    fn mutated_bytes_never_panic(a in rings(), cuts in prop::collection::vec((any::<usize>(), any::<u8>()), 1..6)) {
        let mut bytes = a.encode();
        for (position, byte) in cuts {
            let position = position % bytes.len();
            bytes[position] = byte;
        }
        if let Ok(rings) = decode(&bytes) {
            prop_assert_eq!(decode(&rings.encode()).unwrap(), rings);
        }
        let _ = decode(&bytes[..bytes.len() / 2]);
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let _ = decode(&bytes);
    }
}

#[test]
fn the_largest_record_fits_a_packet() {
    let mut instance = Instance::new("r", &"i".repeat(128), &"a".repeat(160));
    (instance.http_addr, instance.zone, instance.version) = ("h".repeat(160), "z".repeat(64), "v".repeat(48));
    instance.writer = Writer::new(&"w".repeat(100));
    instance.earlier = instance.writer.clone().map(|writer| LogPosition { writer, seq: u64::MAX });
    (instance.registered_ms, instance.stamp, instance.heartbeat_ms) = (u64::MAX / 2, u64::MAX / 2, u64::MAX);
    (instance.flushed_ms, instance.login) = (u64::MAX, Some([255; 32]));
    instance.lost = Some(LostLog { flushed_ms: u64::MAX, ended_ms: u64::MAX });
    (instance.read_only_since_ms, instance.last_seq, instance.protocol) = (Some(u64::MAX), u64::MAX, u32::MAX);
    instance.wal_position = u64::MAX;
    (instance.holds_nothing, instance.shard_sizes) = (true, u32::MAX);
    let ring = "r".repeat(32);
    assert!(instance.validate(&ring).is_ok());
    let bytes = record_codec::encode_record(&ring, &instance).len();
    assert!(bytes <= RECORD_BYTES_MAX, "{bytes}");
    instance.process = Some(crate::Process { name: "n".repeat(128), roles: u32::MAX });
    assert!(instance.validate(&ring).is_err());
    (instance.writer, instance.earlier, instance.last_seq) = (None, None, 0);
    let encoded = record_codec::encode_record(&ring, &instance);
    assert!(encoded.len() <= RECORD_BYTES_MAX, "{}", encoded.len());
    assert_eq!(record_codec::decode_record(&encoded), Some((&*ring, instance.clone())));
    instance.zone.push('z');
    assert!(instance.validate(&ring).is_err());
}

#[test]
fn unknown_versions_and_trailing_bytes_are_refused() {
    assert_eq!(decode(&[2, 0, 0, 0]).unwrap_err(), DecodeError::Version(2));
    assert_eq!(decode(&[1, 0, 0, 0, 0]).unwrap_err(), DecodeError::Malformed(4));
    assert!(decode(&[1, 0, 0, 0]).unwrap().is_empty());
}

#[test]
fn no_clock_jump_blocks_the_owner() {
    let mut rings = Rings::new();
    // The clock: right, far ahead, back again, behind.
    for now in [1_000_000, 4_000_000_000_000, 1_000_100, 10] {
        let delta = rings.update("r", Instance::new("r", "a", &now.to_string()), now).unwrap();
        assert!(!delta.is_empty());
        assert_eq!(rings.get("r", "a").unwrap().instance.addr, now.to_string());
    }
}

#[test]
fn clock_skew_does_not_affect_health() {
    for skew in [4_000_000_000_000u64, 0] {
        let (mut owner, mut peer) = (Rings::new(), Rings::new());
        let mut instance = Instance::new("r", "a", "");
        (instance.state, instance.registered_ms) = (State::Active, 1);
        for beat in 0..3 {
            let delta = owner.update("r", instance.clone(), skew + beat).unwrap();
            peer.merge(&delta, 1_000_000_000 + beat * 1000);
        }
        let healthy = |now| crate::RingView::new(&peer, "r", now, &crate::RingConfig::default()).healthy_count();
        assert_eq!(healthy(1_000_002_000), 1, "skew {skew}");
        assert_eq!(healthy(1_000_063_000), 0, "skew {skew}");
    }
}

#[test]
fn forgetting_wins_until_the_owner_beats_again_and_tombstones_end() {
    let mut rings = super::active(&super::names(2));
    assert!(!rings.forget("r", "ingester-0", 900).is_empty());
    assert!(rings.forget("r", "ingester-0", 900).is_empty());
    assert!(rings.forget("r", "nobody", 900).is_empty());
    let left = rings.get("r", "ingester-0").unwrap().instance.clone();
    assert_eq!((left.state, left.forgotten, left.stamp), (State::Left, true, 1001));
    assert_eq!(rings.prune(1500, 1000), 0);
    assert_eq!(rings.clone().prune(1900, 1000), 1);
    rings.update("r", super::member("ingester-0", ""), 800).unwrap();
    assert_eq!(rings.get("r", "ingester-0").unwrap().instance.state, State::Active);
}

#[test]
fn the_note_of_a_sealing_is_for_one_absence() {
    let member = Instance { writer: Writer::new("w"), ..super::member("i", "") };
    let mut gone = Rings::new();
    gone.update("r", member.clone(), 1000).unwrap();
    assert!(gone.mark_sealed("r", "i", 1000, 5000).is_empty(), "it is a member");
    gone.forget("r", "i", 5000);
    assert!(gone.mark_sealed("r", "i", 4999, 9000).is_empty(), "the note is for another record");
    // Two compactors write the same update, and merging an older state does not undo it.
    let (mut noted, mut second) = (gone.clone(), gone.clone());
    let note = noted.mark_sealed("r", "i", 5000, 9000);
    assert_eq!(note, second.mark_sealed("r", "i", 5000, 9500));
    assert!(noted.mark_sealed("r", "i", 5000, 9600).is_empty() && noted.merge(&gone, 9700).is_empty());
    let record = |rings: &Rings| rings.get("r", "i").unwrap().instance.clone();
    assert!(record(&noted).sealed && !record(&noted).has_unsealed_log() && record(&gone).has_unsealed_log());
    // The member returns with a correct or a lagging clock, with or without having seen the update.
    for now in [9000, 10] {
        for knows_note in [false, true] {
            let mut returned = if knows_note { noted.clone() } else { gone.clone() };
            returned.update("r", member.clone(), now).unwrap();
            let (mut early, mut late) = (returned.clone(), noted.clone());
            early.merge(&note, 9900);
            late.merge(&returned, 9900);
            assert_eq!(early, late);
            assert_eq!((record(&early).state, record(&early).sealed), (State::Active, false), "{now} {knows_note}");
            assert!(early.mark_sealed("r", "i", 5000, 9900).is_empty());
        }
    }
}

#[test]
fn recently_forgotten_members_are_read_even_if_sealed() {
    let mut rings = Rings::new();
    rings.update("r", Instance { writer: Writer::new("w"), ..super::member("i", "") }, 1000).unwrap();
    rings.forget("r", "i", 2000);
    rings.mark_sealed("r", "i", 2000, 2000);
    // Seconds since its last heartbeat, and whether reads include it.
    for (seconds, queried) in [(1, 1), (60, 1), (61, 0)] {
        let view = crate::RingView::new(&rings, "r", 1000 + seconds * 1000, &crate::RingConfig::default());
        assert_eq!(view.read_set().members.len(), queried, "after {seconds} s");
    }
}

#[test]
fn ingesters_are_forgotten_only_while_a_quorum_of_every_stream_stays() {
    let writer = |n: usize| Writer::new(&format!("w{n}")).unwrap();
    let state = |silent: usize| {
        let mut rings = Rings::new();
        for n in 0..5 {
            let mut instance = super::member(&format!("i{n}"), "");
            instance.writer = Some(writer(n));
            rings.update("r", instance, if n < silent { 1000 } else { 99_000 }).unwrap();
        }
        rings
    };
    let rule = |rf| AutoForget {
        silent_for: Duration::from_secs(50),
        heartbeat_timeout: Duration::from_secs(5),
        replication_factor: rf,
    };
    let cases: [(usize, usize, &[&str]); 7] = [
        (0, 3, &[]),
        (1, 3, &["i0"]),
        (2, 3, &[]),
        (2, 5, &["i0", "i1"]),
        (1, 1, &[]),
        // An unlimited replication factor forgets every silent member, even if rows are lost.
        (1, usize::MAX, &["i0"]),
        (4, usize::MAX, &["i0", "i1", "i2", "i3"]),
    ];
    for (silent, rf, expect) in cases {
        assert_eq!(auto_forget(&state(silent), "r", 100_000, &rule(rf)), expect, "{silent} silent, rf {rf}");
    }
    // A member that just fell silent counts as missing: it may hold the same rows.
    let mut rings = state(1);
    rings.update("r", Instance { writer: Some(writer(9)), ..super::member("i9", "") }, 94_000).unwrap();
    assert!(auto_forget(&rings, "r", 100_000, &rule(3)).is_empty());
    assert_eq!(auto_forget(&rings, "r", 100_000, &rule(5)), ["i0"]);
    // So does a member that replays its log, because it serves no reads yet.
    let mut rings = state(1);
    rings
        .update("r", Instance { writer: Some(writer(9)), state: State::Pending, ..super::member("i9", "") }, 99_000)
        .unwrap();
    assert!(auto_forget(&rings, "r", 100_000, &rule(3)).is_empty());
    // A forgotten member still counts, so the next silent one is kept.
    let mut rings = state(2);
    rings.forget("r", "i0", 100_000);
    assert!(auto_forget(&rings, "r", 100_000, &rule(3)).is_empty());
    rings.prune(200_000, 1000);
    assert!(auto_forget(&rings, "r", 100_000, &rule(3)).is_empty());
    // Unless its log came back under another name.
    let mut moved = super::member("i9", "");
    moved.writer = Some(writer(0));
    let mut back = rings.clone();
    back.update("r", moved, 99_000).unwrap();
    assert_eq!(auto_forget(&back, "r", 100_000, &rule(3)), ["i1"]);
    // Or its log was sealed. Its record is then pruned like any other tombstone.
    let stamp = rings.get("r", "i0").unwrap().instance.stamp;
    rings.mark_sealed("r", "i0", stamp, 100_000);
    assert_eq!(auto_forget(&rings, "r", 100_000, &rule(3)), ["i1"]);
    assert_eq!(rings.prune(101_000, 1000), 1);
    // Without logs, all silent members are forgotten.
    let rings = super::active(&super::names(4));
    assert_eq!(auto_forget(&rings, "r", 100_000, &rule(3)).len(), 4);
}

#[test]
fn excused_silence_keeps_the_age_of_members_and_not_of_tombstones() {
    let mut rings = Rings::new();
    for (id, state, seen_ms) in [("dead", State::Active, 10), ("left", State::Left, 20), ("own", State::Active, 190)] {
        rings.update("r", Instance { state, ..Instance::new("r", id, "x") }, seen_ms).unwrap();
    }
    rings.excuse_silence(100, 200);
    assert_eq!(rings.records("r").map(|record| record.seen_ms).collect::<Vec<_>>(), [110, 20, 200]);
}
