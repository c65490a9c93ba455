//! Effects of a lost disk on reads, flushes and auto-forget.

use super::member;
use crate::{AutoForget, Instance, LostLog, RingConfig, RingView, Rings, State, auto_forget};
use skald_model::Writer;
use std::time::Duration;

/// Members of the ring of [`state`] are silent after this.
const TIMEOUT_MS: u64 = 1000;

fn ingester(id: &str, log: &str) -> Instance {
    Instance { writer: Writer::new(log), ..member(id, "") }
}

#[test]
fn returning_with_another_log_loses_unflushed_rows() {
    let earlier = LostLog { flushed_ms: 2, ended_ms: 3 };
    let known = Instance { flushed_ms: 7000, heartbeat_ms: 9000, ..ingester("i", "old") };
    let lost = Some(LostLog { flushed_ms: 7000, ended_ms: 9000 });
    let forgotten = Instance { state: State::Left, forgotten: true, ..known.clone() };
    let cases = [
        ("its log is there", known.clone(), "old", None),
        ("its log is gone", known.clone(), "new", lost),
        ("forgotten meanwhile", forgotten.clone(), "new", lost),
        ("forgotten and sealed", Instance { sealed: true, ..forgotten.clone() }, "new", None),
        ("left in order", Instance { forgotten: false, ..forgotten }, "new", None),
        ("a departure that was not finished", Instance { state: State::Leaving, ..known.clone() }, "new", lost),
        (
            "it stopped with all rows flushed",
            Instance { state: State::Leaving, holds_nothing: true, ..known.clone() },
            "new",
            None,
        ),
        ("it never took rows", Instance { registered_ms: 0, ..known.clone() }, "new", None),
        ("it had no log", Instance { writer: None, ..known.clone() }, "new", None),
        ("once before", Instance { lost: Some(earlier), ..known.clone() }, "old", Some(earlier)),
        (
            "for the second time",
            Instance { lost: Some(earlier), ..known },
            "new",
            Some(LostLog { flushed_ms: 2, ended_ms: 9000 }),
        ),
    ];
    for (what, known, log, expect) in cases {
        assert_eq!(LostLog::on_return(&known, Writer::new(log).as_ref()), expect, "{what}");
    }
}

/// At 60 s, "a" lost the rows it had accepted since 50 s. `b` and `c` are (last heartbeat, flushed) in seconds.
fn state(b: (u64, u64), c: (u64, u64)) -> Rings {
    let mut rings = Rings::new();
    let lost = Some(LostLog { flushed_ms: 50_000, ended_ms: 60_000 });
    rings.update("r", Instance { lost, flushed_ms: 99_000, ..ingester("a", "a2") }, 100_000).unwrap();
    for (id, (heartbeat, flushed)) in [("b", b), ("c", c)] {
        let instance = Instance { flushed_ms: flushed * 1000, ..ingester(id, id) };
        rings.update("r", instance, heartbeat * 1000).unwrap();
    }
    rings
}

#[test]
fn a_lost_log_counts_until_nobody_can_have_the_last_copies() {
    let config = RingConfig { heartbeat_timeout: Duration::from_millis(TIMEOUT_MS), ..RingConfig::default() };
    let rule = AutoForget {
        silent_for: 10 * config.heartbeat_timeout,
        heartbeat_timeout: config.heartbeat_timeout,
        replication_factor: 3,
    };
    let cases: [(&str, _, _, bool, &[&str]); 6] = [
        ("all have flushed", (100, 62), (100, 90), false, &[]),
        ("one has not", (100, 61), (100, 90), true, &[]),
        ("one was silent by then, and may be the only one that has a row", (55, 40), (100, 90), true, &[]),
        ("one fell silent later and had not flushed", (80, 60), (100, 90), true, &[]),
        ("one fell silent later and had flushed", (80, 70), (100, 90), false, &["b"]),
        ("one was gone before that", (48, 0), (100, 90), false, &["b"]),
    ];
    for (what, b, c, counts, forgotten) in cases {
        let rings = state(b, c);
        let view = RingView::new(&rings, "r", 100_000, &config);
        let lost: Vec<_> = view.read_set().members.iter().map(|member| member.lost_rows).collect();
        assert_eq!(lost, [counts, false, false], "{what}");
        assert_eq!(view.flush_up_to_ms(), if counts { 61_000 } else { 0 }, "{what}");
        assert_eq!(auto_forget(&rings, "r", 100_000, &rule), forgotten, "{what}");
        // An operator may forget a member that will not return.
        let mut rings = rings;
        if b.0 < 100 {
            rings.forget("r", "b", 100_000);
            assert!(!RingView::new(&rings, "r", 100_000, &config).members()[0].lost_rows, "{what}");
        }
    }
}

#[test]
fn only_running_members_are_named_as_holders_of_last_copies() {
    let heartbeat_timeout = Duration::from_millis(TIMEOUT_MS);
    let cases: [(&str, _, _, usize, &[&str]); 6] = [
        ("none has flushed", (100, 55), (100, 61), 3, &["b", "c"]),
        ("one has flushed", (100, 62), (100, 61), 3, &["c"]),
        ("all have flushed", (100, 62), (100, 62), 3, &[]),
        ("one is dead", (80, 55), (100, 61), 3, &["c"]),
        ("one is dead, and the other has flushed", (80, 55), (100, 62), 3, &[]),
        ("there are no copies", (100, 55), (100, 55), 1, &[]),
    ];
    for (what, b, c, replication_factor, holders) in cases {
        let config = RingConfig { heartbeat_timeout, replication_factor, ..RingConfig::default() };
        let view = RingView::new(&state(b, c), "r", 100_000, &config);
        assert_eq!(view.last_copy_holders("a"), holders, "{what}");
        assert!(view.last_copy_holders("c").is_empty(), "{what}");
    }
}
