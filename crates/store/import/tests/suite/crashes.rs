//! Imports that are killed, hit by faults, and overtaken by compactors and other importers.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::FutureExt;
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IteratorRandom};
use skald_blob::{BlobStore, FaultPlan, FaultStore, Operation};
use skald_catalog::{Change, DeleteChange, DeleteRequest};
use skald_import::ImportError;
use skald_model::{TenantId, Timestamp};
use skald_runtime::{InlineBlocking, MonotonicClock};
use tokio::sync::{mpsc, oneshot};

use crate::{
    random::{add_chunks, empty_world},
    world::{DAY, HOUR, NOW, Outcome, TINY, World, entries},
};

/// Runs an import that pauses before each request to either bucket while `before` runs. If that returns false, the
/// import is dropped on the spot, like a killed process, and the result is `None`.
async fn interleave(
    world: &World,
    skald: &Arc<FaultStore>,
    mut before: impl AsyncFnMut(Operation, &str) -> bool,
) -> Option<Result<Outcome, ImportError>> {
    let loki = Arc::new(FaultStore::new(world.loki_store.clone(), 0));
    let (sender, mut requests) = mpsc::channel(1);
    for store in [skald, &loki] {
        let sender = sender.clone();
        store.set_hook(move |operation, key| {
            let (sender, key, (resume, resumed)) = (sender.clone(), key.to_owned(), oneshot::channel::<()>());
            async move { drop((sender.send((operation, key, resume)).await, resumed.await)) }.boxed()
        });
    }
    let mut import = pin!(world.import_through(skald.clone(), loki));
    loop {
        tokio::select! {
            biased;
            outcome = &mut import => return Some(outcome),
            Some((operation, key, _resume_on_drop)) = requests.recv() => {
                if !before(operation, &key).await {
                    return None;
                }
            }
        }
    }
}

fn fault_store(world: &World, seed: u64) -> Arc<FaultStore> {
    Arc::new(FaultStore::new(world.skald.catalog.store().clone(), seed))
}

/// Three packs in two days, with a chunk across midnight.
async fn small_world() -> World {
    let mut world = World::new();
    world.settings.budgets = TINY;
    world.chunk("acme", &[("app", "a")], &entries(DAY + 20 * HOUR, HOUR / 4, 30));
    world.chunk("acme", &[("app", "b")], &entries(DAY, 1000, 40));
    world.chunk("acme", &[("app", "c")], &entries(DAY, 1000, 40));
    world.flush(false).await;
    world
}

#[tokio::test(start_paused = true)]
async fn a_kill_before_any_request_loses_and_duplicates_nothing() {
    let _inline = InlineBlocking::enter();
    for kill_at in 1.. {
        let (world, mut requests) = (small_world().await, 0);
        let survives = async |_, _: &str| {
            requests += 1;
            requests < kill_at
        };
        let outcome = interleave(&world, &fault_store(&world, 0), survives).await;
        world.skald.collect_garbage().await;
        world.import().await;
        world.check().await;
        assert_eq!(world.skald.rows().await.len(), world.expected.len(), "killed at request {kill_at}");
        assert_eq!(world.import().await.requests.chunk_reads, 0);
        if outcome.is_some() {
            return assert!(kill_at > 20, "only {kill_at} requests");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn faults_kills_compactors_and_other_importers_lose_and_duplicate_nothing() {
    let _inline = InlineBlocking::enter();
    for seed in 0..30 {
        println!("seed {seed}");
        let rng = &mut SmallRng::seed_from_u64(seed);
        let mut world = empty_world(rng);
        world.settings.budgets = TINY;
        add_chunks(&mut world, rng, 5).await;
        let skald = fault_store(&world, seed);
        skald.set_plan(FaultPlan { rejected: 20, landed: 100, lost: 100, late: 100, doubled: 100, torn: 0 });
        let mut late_merge = None;
        let mut disturb = async |_, _: &str| {
            match rng.random_range(0..200) {
                0..4 => return false,
                4..8 => world.skald.collect_garbage().await,
                8..10 => world.skald.merge().await,
                10..16 => world.skald.fold(world.expected.iter().choose(rng).unwrap()).await,
                16..24 => late_merge = Some((world.skald.content().await, world.skald.prepare_late_merge().await)),
                24..36 => {
                    if let Some((prepared, change)) = late_merge.take()
                        && change.still_fits(prepared.root(), &world.skald.content().await)
                    {
                        world.skald.commit(change).await;
                    }
                }
                36..44 => drop(skald.land_late().await),
                44..47 => {
                    let survives = async |_, _: &str| rng.random_ratio(29, 30);
                    interleave(&world, &fault_store(&world, 0), survives).await.transpose().unwrap();
                }
                _ => {}
            }
            true
        };
        while !matches!(interleave(&world, &skald, &mut disturb).await, Some(Ok(_))) {}
        skald.land_late().await;
        world.check().await;
    }
}

/// Imports the small world and runs `event` before the root of the second pack is created.
async fn before_second_root(world: &World, event: impl AsyncFn()) -> Outcome {
    let mut roots = 0;
    let before = async |operation, _: &str| {
        roots += u64::from(operation == Operation::Create);
        if operation == Operation::Create && roots == 2 {
            event().await;
        }
        true
    };
    interleave(world, &fault_store(world, 0), before).await.unwrap().unwrap()
}

#[tokio::test]
async fn garbage_collection_costs_an_upload_but_no_chunk_request() {
    let world = small_world().await;
    let outcome = before_second_root(&world, async || world.skald.collect_garbage().await).await;
    world.check().await;
    assert_eq!((outcome.requests.chunk_reads, outcome.notices), (3, vec![]));
}

#[tokio::test]
async fn rows_that_arrive_meanwhile_are_compared_too() {
    let world = small_world().await;
    let outcome = before_second_root(&world, async || world.skald.fold(world.expected.last().unwrap()).await).await;
    assert_eq!((outcome.lines.present, outcome.notices.len()), (1, 1));
    assert_eq!(world.skald.rows().await.len(), world.expected.len());
}

#[tokio::test]
async fn a_delete_request_that_finishes_meanwhile_is_applied() {
    let mut world = small_world().await;
    let request = DeleteRequest {
        number: 0,
        tenant: TenantId::new("acme").unwrap(),
        query: r#"{app="c"}"#.to_owned(),
        from: Timestamp(DAY),
        through: Timestamp(NOW),
        created_at: Timestamp(NOW),
        sections: 0,
        rows: 0,
        finished_at: Some(Timestamp(NOW)),
    };
    let change = Change { deletes: vec![DeleteChange::Add(request)], ..Change::default() };
    before_second_root(&world, async || world.skald.commit(change.clone()).await).await;
    world.expected.retain(|(_, labels, _)| labels.get("app") != Some("c"));
    world.check().await;
}

#[tokio::test]
async fn a_commit_after_a_long_pause_is_not_trusted() {
    let (mut world, hours) = (small_world().await, Arc::new(AtomicU64::new(0)));
    let clock = hours.clone();
    world.destination.monotonic =
        MonotonicClock::new(move || Duration::from_secs(clock.load(Ordering::Relaxed) * 3600));
    let outcome = before_second_root(&world, async || hours.store(3, Ordering::Relaxed)).await;
    assert!(outcome.notices[0].contains("took too long to be confirmed") && outcome.lines.present > 0, "{outcome:?}");
    assert_eq!(world.skald.rows().await.len(), world.expected.len());
}

#[tokio::test]
async fn an_index_file_that_loki_compacts_is_listed_again() {
    let world = small_world().await;
    let compact = async |operation, key: &str| {
        if operation == Operation::Get && key.starts_with("index/") && !key.contains("moved") {
            let object = world.loki_store.get(key).await.unwrap();
            world.loki_store.put(&key.replace(".tsdb", "-moved.tsdb"), object).await.unwrap();
            world.loki_store.delete(&[key.to_owned()]).await.unwrap();
        }
        true
    };
    let outcome = interleave(&world, &fault_store(&world, 0), compact).await.unwrap().unwrap();
    assert_eq!((outcome.notices.len(), outcome.damaged.len()), (2, 0));
    world.check().await;
}
