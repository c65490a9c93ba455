//! Volumes that disagree with the bucket: older, newer, copied, or of another cluster.

use std::assert_matches;

use skald_catalog::{Change, CommitId, Content, LossState, LossSubject, WatermarkRecord, keys};
use skald_model::Writer;

use super::*;

fn writer(ingester: &Ingester) -> Writer {
    ingester.shared().dir.manifest().writer
}

async fn flush_each(ingester: &Ingester, numbers: impl IntoIterator<Item = u64>) {
    for number in numbers {
        push(ingester, number).await.unwrap();
        ingester.flush().await;
    }
}

/// Numbers of the rows in the log of `writer`.
async fn log_of(world: &World, writer: &Writer) -> Vec<i64> {
    let mut numbers = Vec::new();
    for meta in world.memory.list(&format!("log/{writer}/"), None, 100).await.unwrap() {
        numbers.extend(rows_of_object(&world.memory.get(&meta.key).await.unwrap()).iter().map(|row| row.1));
    }
    numbers
}

#[tokio::test]
async fn an_older_volume_flushes_into_a_new_log() {
    for objects in ["present", "folded", "collected"] {
        for bucket_is_away in [false, true] {
            let mut world = World::without_final_flush();
            let ingester = world.start().await;
            let old = writer(&ingester);
            world.store.reject_next(u64::MAX);
            push(&ingester, 1).await.unwrap();
            ingester.freeze().await;
            ingester.shared().tables.wait_until(|t| t.frozen()[0].file().is_some()).await;
            let snapshot = world.volume();
            world.store.reject_next(0);
            flush_each(&ingester, 2..=3).await;
            world.stop(&ingester).await;
            if objects != "present" {
                let change = Change { consumed: [(old.clone(), 3)].into_iter().collect(), ..Change::default() };
                let catalog = Catalog::new(world.memory.clone(), SHARD_ZERO);
                catalog.commit(&Content::genesis(SHARD_ZERO), CommitId(1), Timestamp(0), change).await.unwrap();
            }
            if objects == "collected" {
                world.memory.delete(&world.bucket_keys().await).await.unwrap();
            }

            world.mount(&snapshot);
            world.store.reject_next(if bucket_is_away { u64::MAX } else { 0 });
            let ingester = world.start().await;
            assert_eq!(writer(&ingester) == old, bucket_is_away, "{objects}");
            push(&ingester, 4).await.unwrap();
            world.store.reject_next(0);
            ingester.flush().await;
            let new = writer(&ingester);
            assert_eq!(log_of(&world, &new).await, [1, 4], "{objects}");
            assert_eq!(query(&ingester, all()).await.unwrap().0, [(old, 3), (new, 2)].into_iter().collect());
            assert!(!world.is_witness());
            assert_eq!(world.losses().await.len(), 1);
        }
    }
}

#[tokio::test]
async fn the_ring_shows_a_volume_that_lacks_unflushed_rows() {
    for is_empty in [false, true] {
        let mut world = World { keeps_ring: true, ..World::without_final_flush() };
        let ingester = world.start().await;
        push(&ingester, 1).await.unwrap();
        let snapshot = if is_empty { Files::new() } else { world.volume() };
        push(&ingester, 2).await.unwrap();
        world.stop(&ingester).await;
        world.mount(&snapshot);
        assert_ne!(writer(&*world.start().await), writer(&ingester));
        assert!(!world.is_witness());
        assert_eq!(world.losses().await.len(), 1);
    }
}

#[tokio::test]
async fn a_cold_start_doubts_a_volume_that_may_lack_unflushed_rows() {
    // the watermark record's lead over the WAL | creation time of the directory | is a witness | loss records
    for (lead, created_ms, is_witness, losses) in [(0, 0, true, 0), (1, 0, false, 1), (0, 1, false, 0)] {
        let mut world = World::without_final_flush();
        let ingester = world.start().await;
        push(&ingester, 1).await.unwrap();
        world.stop(&ingester).await;
        let key = keys::watermark_key(&writer(&ingester));
        let mut watermark = WatermarkRecord::decode(&world.memory.get(&key).await.unwrap()).unwrap();
        watermark.wal_position = ingester.shared().dir.position() + lead;
        world.memory.put(&key, watermark.encode()).await.unwrap();
        world.origin.created_ms = created_ms;
        world.start().await.flush().await;
        assert_eq!(world.is_witness(), is_witness, "{lead} {created_ms}");
        assert_eq!(world.losses().await.len(), losses, "{lead} {created_ms}");
        assert_eq!(world.bucket_rows().await.len(), 1);
    }
}

#[tokio::test]
async fn what_a_restored_bucket_lacks_is_a_gap() {
    for noticed_by in ["start", "flush", "probe"] {
        let mut world = World::without_final_flush();
        let now_ns = world.now_ns.clone();
        world.memory = Arc::new(MemoryStore::with_clock(Clock::new(move || now_ns.load(Relaxed))));
        world.store = Arc::new(FaultStore::new(world.memory.clone(), 1));
        if noticed_by == "probe" {
            world.probe_interval = Duration::from_millis(5);
        }
        let mut ingester = world.start().await;
        let old = writer(&ingester);
        flush_each(&ingester, 1..=3).await;
        push(&ingester, 4).await.unwrap();
        world.now_ns.fetch_add(1_000_000_000, Relaxed);
        world.memory.delete(&[keys::watermark_key(&old)]).await.unwrap();
        world.memory.put(keys::CLUSTER_KEY, world.memory.get(keys::CLUSTER_KEY).await.unwrap()).await.unwrap();
        world.memory.delete(&world.bucket_keys().await[1..]).await.unwrap();
        match noticed_by {
            "start" => {
                world.stop(&ingester).await;
                ingester = world.start().await;
            }
            "flush" => ingester.flush().await,
            _ => ingester.shared().tables.wait_until(|t| t.snapshot().need.get(&old) < 3).await,
        }
        assert_eq!(query(&ingester, all()).await.unwrap().0.get(&old), 1, "{noticed_by}");
        ingester.flush().await;
        assert_eq!(log_of(&world, &writer(&ingester)).await, [4], "{noticed_by}");
        let losses: Vec<_> = world.losses().await.into_iter().map(|loss| (loss.subject, loss.state)).collect();
        assert_eq!(losses, [(LossSubject::Gap { writer: old, seqs: 2..=3 }, LossState::GivenUp)], "{noticed_by}");
    }
}

#[tokio::test]
async fn objects_that_vanish_between_two_starts_are_still_demanded() {
    let world = World::new(1);
    let ingester = world.start().await;
    let old = writer(&ingester);
    flush_each(&ingester, 1..=3).await;
    ingester.shutdown().await;
    world.memory.delete(&world.bucket_keys().await[1..]).await.unwrap();
    let ingester = world.start().await;
    assert_eq!(query(&ingester, all()).await.unwrap().0.get(&old), 3);
    assert!(world.losses().await.is_empty());
}

#[tokio::test]
async fn a_copy_of_a_volume_gets_a_log_of_its_own() {
    for id in ["ing-0", "ing-1"] {
        let mut world = World::new(1);
        let original = world.start().await;
        flush_each(&original, [1]).await;
        world.mount(&world.volume());
        world.id = id;
        let copy = world.start().await;
        assert_eq!(writer(&copy) == writer(&original), id == "ing-0");
        flush_each(&original, [2]).await;
        flush_each(&copy, [3]).await;
        flush_each(&original, [4]).await;
        assert_eq!(log_of(&world, &writer(&original)).await, [1, 2, 4]);
        assert_eq!(log_of(&world, &writer(&copy)).await, [3]);
    }
}

/// A cluster whose ingester is given another cluster's volume, with one row.
async fn with_foreign_volume() -> World {
    let other = World { incarnations: AtomicU64::new(100), ..World::without_final_flush() };
    let ingester = other.start().await;
    push(&ingester, 1).await.unwrap();
    other.stop(&ingester).await;
    let mut world = World::new(1);
    world.start().await.shutdown().await;
    world.mount(&other.volume());
    world
}

#[tokio::test]
async fn the_volume_of_another_cluster_stops_the_start_and_stays_untouched() {
    for (rejected, label, keeps_ring, bucket, reason) in [
        (0, "", false, "", "the WAL belongs to cluster"),
        (u64::MAX, "b", false, "", "memberlist.cluster_label"),
        (u64::MAX, "", true, "", "with another WAL"),
        (u64::MAX, "", false, "s3 other", "last used with the bucket"),
    ] {
        let origin = Origin { bucket: bucket.to_owned(), created_ms: 1 };
        let world = World { label, keeps_ring, origin, ..with_foreign_volume().await };
        let before = world.volume();
        world.store.reject_next(rejected);
        let Err(IngesterError::Foreign(error)) = world.try_start().await else { panic!("{reason}") };
        assert!(error.to_string().contains(reason), "{error}");
        assert_eq!(world.volume(), before);
    }
}

#[tokio::test]
async fn without_the_bucket_a_start_needs_the_origin_or_the_ring() {
    for (has_origin, keeps_ring) in [(true, false), (false, true), (false, false)] {
        let mut world = World { keeps_ring, ..World::without_final_flush() };
        world.start().await.shutdown().await;
        let mut files = world.volume();
        files.retain(|name, _| has_origin || name != "origin");
        world.mount(&files);
        world.store.reject_next(u64::MAX);
        assert_eq!(world.try_start().await.is_ok(), has_origin || keeps_ring);
    }
}

#[tokio::test]
async fn a_foreign_volume_that_is_noticed_late_is_neither_served_nor_flushed() {
    let world = with_foreign_volume().await;
    let before = world.volume();
    world.store.reject_next(u64::MAX);
    let ingester = world.start().await;
    assert_matches!(query(&ingester, all()).await, Err(RpcError::Unavailable(_)));
    world.store.reject_next(0);
    world.terminate.cancelled().await;
    assert!(push(&ingester, 2).await.is_err());
    ingester.shutdown().await;
    assert!(world.bucket_keys().await.is_empty());
    assert_eq!(world.volume(), before);
}

#[tokio::test]
async fn a_volume_without_a_cluster_or_indexes_is_claimed() {
    let mut world = with_foreign_volume().await;
    let mut files = world.volume();
    files.retain(|name, _| name != "cluster" && !name.ends_with(".idx"));
    world.mount(&files);
    world.start().await.flush().await;
    assert_eq!(world.bucket_rows().await.len(), 1);
    assert!(world.volume().contains_key("cluster") && world.losses().await.is_empty());
}
