use skald_model::Writer;

use super::*;
use crate::store::Entry;

const PERIOD: Duration = Duration::from_secs(10);
const LEFT_TIMEOUT: Duration = Duration::from_secs(300);
const KEY: &str = "members/ingester/a";
const NOW_MS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    Author,
    Bridge,
    Other,
}

fn log() -> Writer {
    Writer::new("log").unwrap()
}

/// A state with one record, written at `now_ms`.
fn record(state: State, now_ms: u64) -> Rings {
    let instance = Instance { state, writer: Some(log()), ..Instance::new(INGESTER_RING, "a", "a:1") };
    Rings::new().update(INGESTER_RING, instance, now_ms).unwrap()
}

fn mirror_of(entries: impl IntoIterator<Item = (&'static str, Vec<u8>)>) -> Mirror {
    let mut mirror = Mirror::default();
    for (key, value) in entries {
        mirror.set(key, Some(&Entry { revision: Revision(1), value }));
    }
    mirror
}

fn planner() -> Planner {
    let config = SyncConfig { instance: "me".to_owned(), heartbeat_period: PERIOD, left_timeout: LEFT_TIMEOUT };
    Planner::new(config, Some("memberlist"), 0.5)
}

/// The second at which `key` is first written (true) or deleted (false), if nothing else changes.
fn first_write(role: Role, state: &Rings, mirror: &Mirror, key: &str) -> Option<(u64, bool)> {
    let authored = state.items().into_iter().filter(|_| role == Role::Author).collect();
    let (mut planner, start) = (planner(), Instant::now());
    (0..400).find_map(|second| {
        let local = Local { state, authored: &authored, now_ms: NOW_MS };
        let writes = planner.due(&local, mirror, start + Duration::from_secs(second));
        writes.iter().find(|write| write.key == key).map(|write| (second, write.value.is_some()))
    })
}

#[test]
fn each_process_waits_for_its_turn() {
    let (old, new) = (record(State::Active, NOW_MS - 1), record(State::Active, NOW_MS));
    let (left, long_left) = (record(State::Left, NOW_MS), record(State::Left, 1));
    let unsealed = record(State::Active, 1).forget(INGESTER_RING, "a", 2);
    let put = |seconds: [u64; 3]| seconds.map(|second| Some((second, true)));
    // (case, local state, stored value, first write of the author, the bridge and another process)
    for (case, state, stored, expect) in [
        ("up to date", &new, Some(new.encode()), [None; 3]),
        ("store ahead", &old, Some(new.encode()), [None; 3]),
        ("heartbeat", &new, Some(old.encode()), put([0, 5, 50])),
        ("departure", &left, Some(old.encode()), put([0, 0, 50])),
        ("missing", &new, None, put([0, 0, 10])),
        ("unreadable", &new, Some(b"?".to_vec()), [Some((0, true)), None, None]),
        ("missing new tombstone", &left, None, put([0, 0, 10])),
        ("missing old tombstone", &long_left, None, [None; 3]),
        ("missing unsealed log", &unsealed, None, put([0, 0, 10])),
        ("tombstone", &left, Some(left.encode()), [Some((330, false)); 3]),
        ("return", &new, Some(long_left.encode()), put([0, 0, 50])),
        ("unsealed log", &unsealed, Some(unsealed.encode()), [None; 3]),
        ("expired unsealed log", &Rings::new(), Some(unsealed.encode()), [Some((330, false)); 3]),
    ] {
        let got = [Role::Author, Role::Bridge, Role::Other].map(|role| {
            let lease = ("bridges/memberlist", keys::lease(if role == Role::Bridge { "me" } else { "you" }, 1));
            let mirror = mirror_of(stored.clone().map(|value| (KEY, value)).into_iter().chain([lease]));
            first_write(role, state, &mirror, KEY)
        });
        assert_eq!(got, expect, "{case}");
    }
}

#[test]
fn watermarks_are_kept_while_a_record_names_their_log() {
    let mut named = record(State::Active, NOW_MS);
    let watermark = named.raise_watermark(&log(), 3, NOW_MS);
    for (state, is_stored, expect) in [
        (&named, false, Some((0, true))),
        (&named, true, None),
        (&watermark, false, None),
        (&watermark, true, Some((330, false))),
    ] {
        let mirror = mirror_of(is_stored.then(|| ("heads/log", watermark.encode())));
        assert_eq!(first_write(Role::Author, state, &mirror, "heads/log"), expect, "{state:?} {is_stored}");
    }
}

#[test]
fn leases_are_taken_renewed_and_removed() {
    for (key, holder, expect) in [
        ("bridges/memberlist", None, (0, true)),
        ("bridges/memberlist", Some("me"), (10, true)),
        ("bridges/memberlist", Some("you"), (35, true)),
        ("bridges/consul", Some("you"), (330, false)),
    ] {
        let mirror = mirror_of(holder.map(|holder| (key, keys::lease(holder, 1))));
        assert_eq!(first_write(Role::Other, &Rings::new(), &mirror, key), Some(expect), "{key} {holder:?}");
    }
}

#[test]
fn a_write_by_another_process_restarts_the_wait() {
    let (state, authored) = (record(State::Active, NOW_MS), HashSet::new());
    let local = Local { state: &state, authored: &authored, now_ms: NOW_MS };
    let (mut planner, mut mirror, start) = (planner(), Mirror::default(), Instant::now());
    // The store is always behind, but keeps changing.
    for period in 1..20 {
        let value = record(State::Active, period.into()).encode();
        mirror.set(KEY, Some(&Entry { revision: Revision(period.into()), value }));
        assert!(planner.due(&local, &mirror, start + PERIOD * period).iter().all(|write| write.key != KEY));
    }
}
