//! The logs that reads do without after ingesters were forgotten.

use crate::{INGESTER_RING, Instance, LostLog, RingConfig, Rings, State};
use skald_model::Writer;

const MINUTE_MS: u64 = 60_000;
const NOW_MS: u64 = 100 * MINUTE_MS;

/// Each word is an ingester: its zone and number, its fate, and the minutes of its last flush and its last heartbeat.
fn ring(words: &str) -> Rings {
    let mut rings = Rings::new();
    for word in words.split(' ') {
        let [id, fate, flushed, heartbeat] = word.split(':').collect::<Vec<_>>()[..] else { panic!("{word}") };
        let [flushed_ms, heartbeat_ms] = [flushed, heartbeat].map(|minute| minute.parse::<u64>().unwrap() * MINUTE_MS);
        let instance = Instance {
            state: State::Active,
            zone: id[..1].to_owned(),
            version: fate.to_owned(),
            writer: Writer::new(if fate == "heir" { "a1" } else { id }),
            flushed_ms,
            holds_nothing: fate == "drained",
            lost: (fate == "replaced").then_some(LostLog { flushed_ms, ended_ms: heartbeat_ms }),
            ..Instance::new(INGESTER_RING, id, "")
        };
        rings.update(INGESTER_RING, instance, heartbeat_ms).unwrap();
        match fate {
            "forgotten" | "drained" => rings.forget(INGESTER_RING, id, NOW_MS),
            "renamed" => rings.forget_former_name(INGESTER_RING, id, NOW_MS),
            _ => continue,
        };
    }
    rings
}

#[test]
fn logs_are_missing_only_beyond_what_replication_tolerates() {
    // replication factor, zone awareness, ingesters, and the missing logs with their last minutes
    let cases = [
        (3, false, "a1:forgotten:5:10 b1:running:5:100", ""),
        (1, false, "a1:forgotten:5:10", "a1:11"),
        (3, false, "a1:forgotten:5:10 b1:forgotten:8:12", "a1:11 b1:13"),
        (5, false, "a1:forgotten:5:10 b1:forgotten:8:12", ""),
        (3, false, "a1:forgotten:5:10 b1:forgotten:12:20", ""),
        (3, false, "a1:forgotten:5:10 a2:forgotten:5:10", "a1:11 a2:11"),
        (3, true, "a1:forgotten:5:10 a2:forgotten:5:10", ""),
        (3, true, "a1:forgotten:5:10 b1:forgotten:5:10 c1:forgotten:50:60", "a1:11 b1:11"),
        (3, false, "a1:forgotten:5:10 b1:silent:8:12", "a1:11 b1:11"),
        (3, false, "a1:forgotten:5:10 b1:silent:12:20", ""),
        (3, false, "a1:silent:5:10 b1:silent:5:10 c1:forgotten:1:2", ""),
        (3, false, "a1:forgotten:5:10 b1:replaced:8:12", "a1:11"),
        (3, false, "a1:forgotten:5:10 b1:replaced:1:2", ""),
        (3, false, "a1:forgotten:5:10 b1:drained:8:12", ""),
        (1, false, "a1:renamed:0:0", ""),
        (1, false, "a1:forgotten:5:10 b1:heir:50:100", ""),
        // Reads still ask an ingester that may be alive.
        (1, false, "a1:forgotten:95:100", ""),
        // After a cold start, neither time is known.
        (3, false, "a1:forgotten:0:0 b1:forgotten:0:0", "a1:100 b1:100"),
    ];
    for (replication_factor, zone_awareness, words, expect) in cases {
        let config = RingConfig { replication_factor, zone_awareness, ..RingConfig::default() };
        let missing = ring(words).missing_logs(NOW_MS, &config, |instance| instance.version == "silent");
        let missing = Vec::from_iter(missing.iter().map(|log| format!("{}:{}", log.writer, log.until_ms / MINUTE_MS)));
        assert_eq!(missing.join(" "), expect, "{replication_factor} {zone_awareness} {words}");
    }
}

#[test]
fn volumes_are_lost_in_turn_if_the_next_had_flushed() {
    for (words, since, expect) in [
        ("a1:replaced:5:10 b1:replaced:12:14 c1:replaced:16:18", 0, Some(3)),
        ("a1:replaced:5:10 b1:replaced:11:14", 0, None),
        ("a1:replaced:5:10 b1:replaced:5:10 c1:replaced:50:60", 40, Some(1)),
    ] {
        assert_eq!(ring(words).volumes_lost_in_turn(since * MINUTE_MS, &RingConfig::default()), expect, "{words}");
    }
}
