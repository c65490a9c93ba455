//! The lifecycler without a network.

use super::{manual_clock, until};
use crate::{Gossip, Lifecycler, LifecyclerConfig};
use skald_model::Writer;
use skald_ring::{AutoForget, Instance, RingConfig, State};
use std::{sync::atomic::Ordering, time::Duration};

fn config(id: &str) -> LifecyclerConfig {
    let mut config = LifecyclerConfig::new("r", id, "127.0.0.1:9095");
    config.heartbeat_period = Duration::from_millis(5);
    config
}

#[tokio::test]
async fn lifecycle_from_pending_to_left() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    let states = |expected: &str| {
        let snapshot = gossip.snapshot();
        let instance = snapshot.get("r", "a").unwrap().instance.clone();
        assert_eq!(instance.state.name(), expected);
        instance
    };
    let mut config = config("a");
    config.writer = Writer::new("w");
    let lifecycler = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    assert_eq!(states("PENDING").registered_ms, 0);
    lifecycler.activate();
    assert_eq!(states("ACTIVE").registered_ms, 1000);
    let stamp = states("ACTIVE").stamp;
    until(&gossip, "it beats though the clock stands", |rings| rings.get("r", "a").unwrap().instance.stamp > stamp + 2)
        .await;

    time.store(2000, Ordering::Relaxed);
    lifecycler.set_read_only(true);
    assert_eq!(states("ACTIVE").read_only_since_ms, Some(2000));
    time.store(3000, Ordering::Relaxed);
    lifecycler.set_read_only(false);
    let instance = states("ACTIVE");
    assert_eq!((instance.read_only_since_ms, instance.registered_ms), (None, 3000));

    lifecycler.set_last_seq(4);
    lifecycler.leaving(3);
    let instance = states("LEAVING");
    assert_eq!((instance.last_seq, instance.read_only_since_ms), (4, Some(3000)));
    lifecycler.leave(6).await;
    assert_eq!(states("LEFT").last_seq, 6);
    assert_eq!(lifecycler.state(), State::Left);
    let view = gossip.view("r", &RingConfig::default());
    assert_eq!(view.leaving_positions().get(&Writer::new("w").unwrap()), 6);

    // Returning after LEFT starts a new membership with the old token.
    let token = lifecycler.record().token;
    time.store(9000, Ordering::Relaxed);
    let again = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    again.activate();
    let instance = states("ACTIVE");
    assert_eq!((instance.registered_ms, instance.token, instance.read_only_since_ms), (9000, token, None));

    // After a return with an empty disk, only this record tells readers where the old log ended.
    again.leave(8).await;
    config.writer = Writer::new("w2");
    let _moved = Lifecycler::start(gossip.clone(), config).await.unwrap();
    let view = gossip.view("r", &RingConfig::default());
    assert_eq!(view.leaving_positions().get(&Writer::new("w").unwrap()), 8);
}

#[tokio::test]
async fn restart_without_unregistering_keeps_the_membership() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    let dir = tempfile::tempdir().unwrap();
    let mut config = config("a");
    config.unregister_on_shutdown = false;
    config.tokens_file = Some(dir.path().join("tokens"));
    let lifecycler = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    lifecycler.activate();
    lifecycler.leave(0).await;
    assert_eq!(lifecycler.state(), State::Leaving);
    assert!(lifecycler.record().has_place());
    time.store(5000, Ordering::Relaxed);
    let again = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    assert_eq!((again.state(), again.record().registered_ms), (State::Pending, 1000));
    again.activate();
    again.unregister_on_leave();
    again.leave(0).await;
    assert_eq!((again.state(), again.record().has_place()), (State::Left, false));

    // With the same token file, it owns the same keys under another name.
    config.id = "renamed".to_owned();
    let renamed = Lifecycler::start(gossip, config.clone()).await.unwrap();
    assert_eq!(renamed.record().token, lifecycler.record().token);
    std::fs::write(config.tokens_file.as_ref().unwrap(), "broken").unwrap();
    assert!(Lifecycler::start(Gossip::in_process(manual_clock(1).1), config).await.is_err());
}

#[tokio::test]
async fn instance_is_writable_after_an_unfinished_departure() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    let lifecycler = Lifecycler::start(gossip.clone(), config("a")).await.unwrap();
    lifecycler.activate();
    lifecycler.leaving(0);
    lifecycler.stay_registered_on_leave();
    lifecycler.leave(0).await;
    assert_eq!((lifecycler.state(), lifecycler.record().read_only_since_ms), (State::Leaving, Some(1000)));
    time.store(5000, Ordering::Relaxed);
    let again = Lifecycler::start(gossip, config("a")).await.unwrap();
    again.activate();
    let record = again.record();
    assert_eq!((record.state, record.read_only_since_ms, record.registered_ms), (State::Active, None, 5000));
}

#[tokio::test]
async fn instance_reports_its_lost_log() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    let config = LifecyclerConfig { writer: Writer::new("w"), ..config("a") };
    let lifecycler = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    lifecycler.activate();
    time.store(5000, Ordering::Relaxed);
    lifecycler.set_flushed(4000);
    lifecycler.set_flushed(3000);
    until(&gossip, "it told", |rings| rings.get("r", "a").unwrap().instance.flushed_ms == 4000).await;
    drop(lifecycler);
    time.store(9000, Ordering::Relaxed);
    let again = Lifecycler::start(gossip.clone(), config.clone()).await.unwrap();
    assert_eq!((again.record().flushed_ms, again.record().lost), (4000, None));
    drop(again);
    let moved = LifecyclerConfig { writer: Writer::new("w2"), ..config };
    let moved = Lifecycler::start(gossip.clone(), moved).await.unwrap();
    let lost = moved.record().lost.unwrap();
    assert_eq!((moved.record().flushed_ms, lost.flushed_ms, lost.ended_ms), (4000, 4000, 9000));
    time.store(12_000, Ordering::Relaxed);
    moved.report_lost_rows();
    let lost = gossip.snapshot().get("r", "a").unwrap().instance.lost.unwrap();
    assert_eq!((lost.flushed_ms, lost.ended_ms), (0, 12_000));
}

#[tokio::test]
async fn instance_forgotten_while_alive_is_a_new_member() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    let config = LifecyclerConfig { writer: Writer::new("w"), ..config("a") };
    let lifecycler = Lifecycler::start(gossip.clone(), config).await.unwrap();
    lifecycler.activate();
    time.store(5000, Ordering::Relaxed);
    let record = || gossip.snapshot().get("r", "a").unwrap().instance.clone();
    assert!(gossip.forget("r", "a"));
    let left = record();
    gossip.mark_sealed("r", "a", left.stamp);
    assert!(record().sealed);
    until(&gossip, "it is back", |rings| rings.get("r", "a").unwrap().instance.registered_ms == 5000).await;
    // Another compactor reports the same seal, too late.
    gossip.mark_sealed("r", "a", left.stamp);
    let back = record();
    assert_eq!((back.state, back.forgotten, back.sealed), (State::Active, false, false));
}

#[tokio::test]
async fn silent_members_are_forgotten_only_after_enough_uptime() {
    let (time, clock) = manual_clock(1000);
    let gossip = Gossip::in_process(clock);
    gossip.update("r", Instance::new("r", "silent", "")).unwrap();
    let mut config = config("a");
    config.auto_forget = Some(AutoForget {
        silent_for: Duration::from_millis(100),
        heartbeat_timeout: Duration::from_millis(100),
        replication_factor: 3,
    });
    let lifecycler = Lifecycler::start(gossip.clone(), config).await.unwrap();
    // A jump of the clock looks like a pause, so no member is forgotten.
    time.store(50_000, Ordering::Relaxed);
    let stamp = gossip.snapshot().get("r", "a").unwrap().instance.stamp.max(50_000);
    until(&gossip, "a few beats passed", |rings| rings.get("r", "a").unwrap().instance.stamp > stamp + 3).await;
    assert_eq!(gossip.snapshot().get("r", "silent").unwrap().instance.state, State::Pending);
    // Advance in small steps, so that consecutive heartbeats are within three periods.
    let mut states = gossip.subscribe();
    for _ in 0..40 {
        time.fetch_add(5, Ordering::Relaxed);
        states.mark_unchanged();
        states.changed().await.unwrap();
    }
    until(&gossip, "the silent one is forgotten", |rings| {
        let instance = &rings.get("r", "silent").unwrap().instance;
        instance.state == State::Left && instance.forgotten
    })
    .await;
    assert_eq!(lifecycler.state(), State::Pending);
}

#[tokio::test]
async fn an_empty_instance_is_new_unless_the_ring_knows_it_with_rows() {
    for (before, starts_empty, is_new) in [
        ("nothing", true, true),
        ("nothing", false, false),
        ("a start that crashed", true, true),
        ("a departure", true, true),
        ("a crash", true, false),
        ("a forgotten crash", true, false),
    ] {
        let gossip = Gossip::in_process(manual_clock(1000).1);
        if before != "nothing" {
            let config = LifecyclerConfig { writer: Writer::new("old"), starts_empty: true, ..config("a") };
            let earlier = Lifecycler::start(gossip.clone(), config).await.unwrap();
            if before != "a start that crashed" {
                earlier.activate();
            }
            match before {
                "a departure" => earlier.leave(0).await,
                "a forgotten crash" => assert!(gossip.forget("r", "a")),
                _ => {}
            }
        }
        let config = LifecyclerConfig { writer: Writer::new("new"), starts_empty, ..config("a") };
        let lifecycler = Lifecycler::start(gossip, config).await.unwrap();
        assert_eq!(lifecycler.record().is_new(), is_new, "{before} {starts_empty}");
        lifecycler.activate();
        assert!(!lifecycler.record().holds_nothing);
    }
}

#[tokio::test]
async fn the_times_of_a_clock_that_was_ahead_do_not_last() {
    let (time, clock) = manual_clock(900_000);
    let config = LifecyclerConfig { writer: Writer::new("w"), ..config("a") };
    let lifecycler = Lifecycler::start(Gossip::in_process(clock), config).await.unwrap();
    lifecycler.set_flushed(900_000);
    lifecycler.report_lost_rows();
    time.store(5000, Ordering::Relaxed);
    lifecycler.set_flushed(4000);
    lifecycler.activate();
    let record = lifecycler.record();
    assert_eq!((record.flushed_ms, record.lost.unwrap().ended_ms), (4000, 5000));
}
