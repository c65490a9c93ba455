//! Tests of pushes that go only to a quorum, with ingesters that accept, reject, fail, lag or hang.

use std::{assert_matches, sync::Arc, time::Duration};

use prometheus_client::registry::Registry;
use skald_model::{BatchId, TenantId};
use skald_replica::ReplicaId;
use skald_ring::{RingConfig, RingView};
use tokio::time::{Instant, sleep};

use super::{
    super::{
        BACKGROUND_BYTES_MAX, ReplicateError, Replicator, failures::Suspects, plan::Plan, request::Content,
        tests::batch,
    },
    LATE_AFTER, late_after,
};
use crate::{
    admission::PlacedBatch,
    report::Metrics,
    tests::fakes::{
        Behaviour::{self, DiskFull, Fail, Reject, RejectOnly, Silent, Slow, Store},
        Stored, ingesters, ring, ring_with,
    },
};

const ZONE: &str = "zone-0";
const TIMEOUT: Duration = Duration::from_secs(5);

/// The timer of a small push, and its rounding.
const TIMER: std::ops::Range<Duration> = LATE_AFTER..LATE_AFTER.saturating_add(Duration::from_millis(5));

fn zones(count: usize, replication_factor: usize) -> RingView {
    ring_with(count, &RingConfig { replication_factor, zone_awareness: true, ..RingConfig::default() })
}

fn tenant() -> TenantId {
    TenantId::new("t").unwrap()
}

/// A distributor, and one ingester in each zone.
struct World {
    replicator: Replicator,
    view: RingView,
    stored: Stored,
}

impl World {
    fn new<const N: usize>(behaviours: [Behaviour; N], zone: Option<&str>) -> Self {
        let (clients, stored) = ingesters(behaviours);
        let metrics = Arc::new(Metrics::register(&mut Registry::default(), &skald_config::LimitsHandle::default(), N));
        let replicator = Replicator::new(clients, TIMEOUT, "d".into(), metrics).with_quorum_only(zone);
        Self { replicator, view: zones(N, N), stored }
    }

    /// A stream that `ingester-1` owns. Of three ingesters, `ingester-0` is then its standby, and `ingester-2` its spare.
    fn remote_stream(&self) -> Vec<PlacedBatch> {
        let owner = |placed: &PlacedBatch| self.view.replicas_for_write(placed.token).unwrap().targets[0].id.clone();
        Vec::from_iter((0..).map(|app: u32| batch(&app.to_string())).find(|placed| owner(placed) == "ingester-1"))
    }

    /// Returns the number of rejected lines, and the time that the push took.
    async fn push(&self, batches: Vec<PlacedBatch>) -> (Result<u64, ReplicateError>, Duration) {
        let began = Instant::now();
        let outcome = self.replicator.replicate(&self.view, &tenant(), 1, batches).await;
        (outcome.map(|rejected| rejected.map_or(0, |rejected| rejected.lines)), began.elapsed())
    }

    fn copies(&self) -> usize {
        self.stored.lock().iter().map(|request| request.batches.len()).sum()
    }

    fn spare_calls(&self) -> u64 {
        self.replicator.metrics.spare_calls.get()
    }

    fn reserved_bytes(&self) -> usize {
        BACKGROUND_BYTES_MAX - self.replicator.budget.available_permits()
    }
}

fn many_streams() -> Vec<PlacedBatch> {
    (0..12).map(|app| batch(&app.to_string())).collect()
}

#[tokio::test(start_paused = true)]
async fn healthy_replicas_get_only_a_quorum_of_copies() {
    let without_zones = World { view: ring(3), ..World::new([Store; 3], Some(ZONE)) };
    for (world, copies) in [
        (World::new([Store; 3], Some(ZONE)), 2),
        (World::new([Store; 5], Some(ZONE)), 3),
        (World::new([Store; 3], Some("a zone without ingesters")), 2),
        (World::new([Store; 1], Some(ZONE)), 1),
        (World::new([Store; 3], None), 3),
        (without_zones, 3),
    ] {
        assert_eq!(world.push(many_streams()).await, (Ok(0), Duration::ZERO));
        sleep(TIMEOUT).await;
        assert_eq!((world.copies(), world.spare_calls(), world.reserved_bytes()), (copies * 12, 0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_spare_is_called_at_once_after_a_failure_and_by_the_timer_after_silence() {
    for (trouble, waits) in [(Fail, false), (DiskFull, false), (Reject, false), (Silent, true), (Slow(10.0), true)] {
        for behaviours in [[trouble, Store, Store], [Store, trouble, Store]] {
            let world = World::new(behaviours, Some(ZONE));
            let (outcome, took) = world.push(world.remote_stream()).await;
            assert_eq!((outcome, world.copies(), world.spare_calls()), (Ok(0), 2, 1), "{behaviours:?}");
            assert!(if waits { TIMER.contains(&took) } else { took.is_zero() }, "{behaviours:?}: {took:?}");
        }
    }
}

/// Compares all combinations of `kinds` with a distributor that sends every copy.
async fn compare_outcomes<const N: usize>(kinds: &[Behaviour]) {
    for case in 0..kinds.len().pow(N as u32) {
        let behaviours: [_; N] = std::array::from_fn(|i| kinds[case / kinds.len().pow(i as u32) % kinds.len()]);
        let (all, quorum) = (World::new(behaviours, None), World::new(behaviours, Some(ZONE)));
        let (expected, _) = all.push(many_streams()).await;
        let (outcome, took) = quorum.push(many_streams()).await;
        // Of a stream that is lost to both failures and rejections, the order of the responses decides the error.
        assert_eq!(outcome == Ok(0), expected == Ok(0), "{behaviours:?}: {outcome:?}, not {expected:?}");
        if behaviours.iter().all(|it| matches!(it, Store | Reject | RejectOnly(_))) {
            assert_eq!(outcome, expected, "{behaviours:?}");
        }
        assert!(took <= TIMEOUT, "{behaviours:?}: {took:?}");
        if outcome == Ok(0) {
            for placed in many_streams() {
                let stored = quorum.stored.lock();
                let copies = stored.iter().filter(|request| request.batches.contains(placed.batch.bytes()));
                assert!(copies.count() > N / 2, "{behaviours:?}: acknowledged without a quorum");
            }
        }
        quorum.replicator.drain(TIMEOUT * 2).await;
        assert_eq!(quorum.reserved_bytes(), 0, "{behaviours:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_push_succeeds_exactly_if_it_would_with_all_copies() {
    compare_outcomes::<3>(&[Store, Fail, Silent, Reject, RejectOnly("3"), RejectOnly("8")]).await;
    compare_outcomes::<5>(&[Store, Fail, Silent, RejectOnly("3")]).await;
}

#[tokio::test(start_paused = true)]
async fn no_push_waits_for_an_ingester_that_was_late_or_has_failed() {
    let second = |world: &World| world.remote_stream()[0].batch.bytes().len() as f64;
    let slow = Slow(second(&World::new([Store; 3], None)));
    for (trouble, waits) in [(slow, [true, true, false, false]), (Silent, [true, false, false, false])] {
        for behaviours in [[trouble, Store, Store], [Store, trouble, Store]] {
            let world = World::new(behaviours, Some(ZONE));
            for waits in waits {
                let (outcome, took) = world.push(world.remote_stream()).await;
                assert_eq!((outcome, !took.is_zero()), (Ok(0), waits), "{behaviours:?}");
                sleep(TIMEOUT * 2).await;
            }
            assert_eq!(world.spare_calls(), 4);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_saving_returns_once_a_suspect_answers_in_time() {
    for suspect in ["ingester-0", "ingester-1", "ingester-2"].map(ReplicaId::of) {
        for has_failed in [false, true] {
            let world = World::new([Store; 3], Some(ZONE));
            let failures = &world.replicator.failures;
            for _ in 0..2 {
                failures.record(suspect, has_failed.then(|| skald_wire::RpcError::Unavailable("gone".into())).as_ref());
                failures.record_lateness(suspect, !has_failed);
            }
            for copies in [3, 2, 2] {
                sleep(TIMEOUT).await;
                assert_eq!(world.push(world.remote_stream()).await.0, Ok(0));
                world.replicator.drain(TIMEOUT).await;
                assert_eq!(std::mem::take(&mut *world.stored.lock()).len(), copies);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_spare_has_its_memory_from_the_start_and_a_shutdown_waits_for_it() {
    let mut reserved = Vec::new();
    for zone in [None, Some(ZONE)] {
        let world = World::new([Silent; 3], zone);
        let watch = async {
            for pause in [LATE_AFTER / 2, LATE_AFTER] {
                sleep(pause).await;
                reserved.push(world.reserved_bytes());
            }
        };
        let ((outcome, _), ()) = tokio::join!(world.push(many_streams()), watch);
        assert_matches!(outcome, Err(ReplicateError::Quorum(_)));
    }
    assert!(reserved[0] > 0 && reserved == [reserved[0]; 4], "{reserved:?}");

    // A waiting shutdown claims all free memory, so the spare could not get any later.
    let world = World::new([Silent, Store, Store], Some(ZONE));
    let shutdown = async {
        sleep(LATE_AFTER / 2).await;
        world.replicator.drain(TIMEOUT * 2).await;
        (world.copies(), world.reserved_bytes())
    };
    let ((outcome, took), drained) = tokio::join!(world.push(world.remote_stream()), shutdown);
    assert_eq!((outcome, drained), (Ok(0), (2, 0)));
    assert!(TIMER.contains(&took), "{took:?}");
}

#[tokio::test]
async fn a_frame_lists_its_owner_then_the_own_zone_and_its_spares_last() {
    let batches: Vec<_> = (0..400).map(|app| batch(&app.to_string())).collect();
    let id = BatchId { distributor: "d".into(), number: 1 };
    for (count, replicas) in [(3, 3), (7, 3), (24, 3), (5, 5), (10, 5)] {
        let view = zones(count, replicas);
        let (mut usual, mut plan) = (Plan::default(), Plan::new(Some(ZONE.into())));
        usual.add_push(&view, &batches, &Suspects::default()).unwrap();
        plan.add_push(&view, &batches, &Suspects::default()).unwrap();
        let owners = |plan: &Plan| Vec::from_iter(plan.groups.iter().map(|it| (it.replicas[0], it.batches.clone())));
        assert_eq!(owners(&plan), owners(&usual));

        let mut addresses = vec![Vec::new(); plan.groups.len()];
        let contents = Content::frames(&plan, &batches, &tenant(), &id).await;
        for (assignment, content) in plan.assignments.iter().zip(&contents) {
            let Content::Frames(frames) = content else { panic!("no frames") };
            for (&group, frame) in assignment.groups.iter().zip(frames) {
                let place = frame.replicas().iter().position(|it| *it == ReplicaId::of(&assignment.instance.id));
                assert_eq!(assignment.is_spare, place.unwrap() > replicas / 2);
                assert!(assignment.instance.zone != ZONE || place.unwrap() < 2);
                addresses[group].push(frame.bytes().as_ptr());
            }
        }
        assert!(addresses.iter().all(|copies| *copies == vec![copies[0]; replicas]), "all get the same bytes");
    }
}

#[test]
fn a_large_request_is_late_later_but_leaves_time_for_its_spare() {
    assert_eq!(late_after(0, TIMEOUT), LATE_AFTER);
    assert_eq!(late_after(2_500_000, TIMEOUT), Duration::from_millis(700));
    assert_eq!(late_after(100 << 20, TIMEOUT), TIMEOUT / 4);
}
