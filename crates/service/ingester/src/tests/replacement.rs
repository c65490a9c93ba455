//! Ingesters that return without their volumes: the flush at shutdown, and readiness after a loss.

use skald_replica::Trust;
use skald_ring::{Instance, State};

use super::{replicas::Trio, *};

const ALL: &[usize] = &[0, 1, 2];

fn record(world: &World) -> Arc<Instance> {
    let rings = world.gossip.lock().as_ref().unwrap().snapshot();
    rings.get(INGESTER_RING, world.id).unwrap().instance.clone()
}

async fn confirmed(standby: &Ingester) {
    standby
        .shared()
        .replication
        .standby()
        .wait_until(|tracker| tracker.serve("t", &Trust::All).frames.is_empty())
        .await;
}

#[tokio::test]
async fn the_only_replica_loses_nothing_with_its_volume_after_a_shutdown() {
    let mut world = World { keeps_ring: true, unregister: false, ..World::new(1) };
    let ingester = world.start().await;
    let row = push(&ingester, 1).await.unwrap();
    ingester.shutdown().await;
    let stopped = record(&world);
    assert_eq!((stopped.state, stopped.last_seq, stopped.has_place()), (State::Leaving, 1, true));

    world.mount(&Files::new());
    let replaced = world.start().await;
    assert_eq!(read_everything(&world, &replaced).await, BTreeSet::from([row]));
    assert_eq!(replaced.readiness(), Ok(()));
    assert!(world.is_witness() && world.losses().await.is_empty());
}

#[tokio::test]
async fn a_shutdown_gives_up_on_a_bucket_that_fails_or_hangs() {
    for hangs in [false, true] {
        let mut world = World { keeps_ring: true, unregister: false, ..World::new(1) };
        world.shutdown_wait = Duration::from_millis(50);
        let ingester = world.start().await;
        let row = push(&ingester, 1).await.unwrap();
        match hangs {
            true => world.store.set_hook(|_, _| Box::pin(std::future::pending())),
            false => world.store.reject_next(u64::MAX),
        }
        ingester.shutdown().await;
        assert_eq!((record(&world).state, record(&world).holds_nothing), (State::Leaving, false));
        assert_eq!(world.bucket_rows().await, []);

        world.store = Arc::new(FaultStore::new(world.memory.clone(), 1));
        let restarted = world.start().await;
        assert_eq!(read_everything(&world, &restarted).await, BTreeSet::from([row]));
    }
}

#[tokio::test]
async fn a_shutdown_flushes_no_frame_that_a_running_owner_has() {
    let trio = Trio::start(|_| ()).await;
    let rows = trio.push(1, &["a"], ALL).await;
    trio.terminate(2).await;
    assert_eq!(trio.bucket_rows().await, []);

    trio.terminate(0).await;
    assert_eq!(trio.bucket_rows().await, rows);
    assert!(trio.ingester(1).shared().replication.standby().is_empty(), "the standby has learned of the commit");
}

#[tokio::test]
async fn a_shutdown_flushes_the_frames_of_an_owner_that_is_gone() {
    let trio = Trio::start(|_| ()).await;
    let mut rows = trio.push(1, &["a"], ALL).await;
    confirmed(&trio.ingester(1)).await;
    trio.stop(0).await;
    rows.extend(trio.push(2, &["a"], &[1, 2]).await);
    trio.terminate(1).await;
    assert_eq!(trio.bucket_rows().await, rows);
}

#[tokio::test]
async fn a_replaced_ingester_is_ready_once_those_that_run_have_flushed() {
    for is_one_dead in [false, true] {
        let mut trio = Trio::start(|worlds| {
            worlds.iter_mut().for_each(|world| world.heartbeat_period = Duration::from_millis(10));
        })
        .await;
        let rows = trio.push(1, &["a"], ALL).await;
        trio.stop(0).await;
        trio.start_one(0).await;
        assert_eq!(trio.ingester(0).readiness(), Ok(()), "a restart is no loss");

        trio.stop(0).await;
        if is_one_dead {
            trio.stop(2).await;
        }
        trio.worlds[0].mount(&Files::new());
        trio.start_one(0).await;
        let replaced = trio.ingester(0);
        assert!(replaced.readiness().unwrap_err().contains("waits for ing-1, ing-2 to flush"));
        assert_eq!(trio.ingester(1).readiness(), Ok(()));

        // In steps below the heartbeat timeout, so that those that run stay healthy.
        let gossip = trio.worlds[0].gossip.lock().clone().unwrap();
        let running = &trio.worlds[..if is_one_dead { 2 } else { 3 }];
        for _ in 0..2 {
            trio.worlds[0].now_ns.fetch_add(31_000_000_000, Relaxed);
            let mut rings = gossip.subscribe();
            while running.iter().any(|world| record(world).heartbeat_ms < gossip.now_ms()) {
                rings.changed().await.unwrap();
            }
        }
        let mut rings = gossip.subscribe();
        while replaced.readiness().is_err() {
            rings.changed().await.unwrap();
        }
        let mut flushed = trio.bucket_rows().await;
        flushed.dedup();
        assert_eq!(flushed, rows, "{is_one_dead}");
    }
}

#[tokio::test]
async fn only_a_volume_without_rows_makes_an_unknown_ingester_new() {
    let world = World::without_final_flush();
    for (has_rows, flush) in [(false, FinalFlush::Nothing), (true, FinalFlush::All), (false, FinalFlush::All)] {
        let ingester = world.try_start_pending().await.unwrap();
        assert_eq!(record(&world).is_new(), !has_rows);
        assert!(ingester.readiness().is_err());
        ingester.activate();
        push(&ingester, world.incarnations.load(Relaxed)).await.unwrap();
        ingester.stop(StopOptions { flush, delete_token: false }).await;
    }
}
