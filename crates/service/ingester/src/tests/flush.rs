//! Tests of flushing: objects, the commit vector and bucket failures.

use skald_blob::{FaultPlan, Operation};
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_model::{LogPosition, Writer};

use super::*;

#[tokio::test]
async fn rows_move_from_memory_to_the_bucket_in_one_step() {
    let world = World::new(1);
    let ingester = world.start().await;
    let mut rows = BTreeSet::new();
    for number in 1..=20 {
        rows.insert(push(&ingester, number).await.unwrap());
    }
    let (need, found) = query(&ingester, all()).await.unwrap();
    assert!(need.is_empty() && world.bucket_keys().await.is_empty());
    assert_eq!(found.into_iter().collect::<BTreeSet<_>>(), rows);
    ingester.flush().await;
    let (need, found) = query(&ingester, all()).await.unwrap();
    assert!(found.is_empty());
    let (writer, seq) = need.iter().next().map(|(w, s)| (w.clone(), s)).unwrap();
    assert_eq!((seq, world.bucket_keys().await), (1, vec![format!("log/{writer}/{:020}", 1)]));
    assert_eq!(world.bucket_rows().await.into_iter().collect::<BTreeSet<_>>(), rows);
    assert_eq!(world.memory.list("writers/", None, 9).await.unwrap()[0].key, format!("writers/{writer}"));
    assert_eq!(ingester.shared().dir.bytes(), 0);
    let text = world.metrics();
    for expect in [
        "skald_ingester_flushes_total 1",
        "skald_ingester_flushed_rows_total 20",
        "loki_ingester_wal_records_logged_total 20",
    ] {
        assert!(text.contains(expect), "{expect} in {text}");
    }
}

#[tokio::test]
async fn a_full_memtable_and_an_old_one_are_flushed_by_themselves() {
    let mut world = World::new(1);
    world.memtable_bytes = 1;
    let ingester = world.start().await;
    push(&ingester, 1).await.unwrap();
    let committed =
        |n: usize| move |t: &Tables| t.frozen().is_empty() && t.snapshot().need.iter().any(|(_, seq)| seq == n as u64);
    ingester.shared().tables.wait_until(committed(1)).await;
    ingester.shutdown().await;

    world.memtable_bytes = 1 << 20;
    let ingester = world.start().await;
    push(&ingester, 2).await.unwrap();
    world.now_ns.fetch_add(61_000_000_000, Relaxed);
    ingester.shared().tables.wait_until(committed(2)).await;
}

#[tokio::test]
async fn a_section_has_one_window_and_one_tenant() {
    let world = World::new(1);
    let ingester = world.start().await;
    let hour = 3600 * 1_000_000_000i64;
    let lines: Vec<(i64, String)> =
        [-5 * hour, -1, 0, 1, 7 * hour, i64::MAX, i64::MIN].iter().map(|t| (*t, format!("at {t}"))).collect();
    ingester.push(push_of(1, vec![batch("a", 1, &lines), batch("b", 20, &lines[..2])])).await.unwrap();
    let other = pb::PushBatches { tenant: "u".to_owned(), ..push_of(2, vec![batch("c", 1, &lines[..1])]) };
    ingester.push(other).await.unwrap();
    ingester.flush().await;
    let object = world.memory.get(&world.bucket_keys().await[0]).await.unwrap();
    let DirectoryRead::Directory(directory) = Directory::locate(&object, object.len() as u64).unwrap() else {
        panic!()
    };
    let tenants: Vec<_> = directory.sections.iter().map(|s| s.key.tenant.as_str().to_owned()).collect();
    assert_eq!(tenants, ["t", "t", "t", "t", "t", "t", "u"]);
    assert!(directory.sections.iter().all(|s| s.key.contains(s.tmin.0) && s.key.contains(s.tmax.0)));
    assert_eq!(rows_of_object(&object).len(), 10);
}

#[tokio::test]
async fn uploads_of_unknown_outcome_make_one_object_each() {
    for seed in 0..skald_effort::cases(8) {
        let world = World::new(seed);
        world.store.set_plan(FaultPlan { landed: 400, lost: 400, ..FaultPlan::default() });
        let ingester = world.start().await;
        let mut rows = BTreeSet::new();
        for number in 1..=4 {
            rows.insert(push(&ingester, number).await.unwrap());
            ingester.flush().await;
        }
        assert_eq!(world.bucket_keys().await.len(), 4);
        let stored = world.bucket_rows().await;
        assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (4, rows));
    }
}

#[tokio::test]
async fn a_sealed_log_continues_under_a_new_id() {
    let world = World::new(1);
    let ingester = world.start().await;
    let mut rows = BTreeSet::from([push(&ingester, 1).await.unwrap()]);
    ingester.flush().await;
    let old = ingester.shared().dir.manifest().writer;
    let catalog = Catalog::new(world.memory.clone(), SHARD_ZERO);
    assert!(catalog.seal_log(&LogPosition { writer: old.clone(), seq: 2 }).await.unwrap());
    rows.insert(push(&ingester, 2).await.unwrap());
    ingester.flush().await;
    rows.insert(push(&ingester, 3).await.unwrap());
    ingester.flush().await;
    let new = ingester.shared().dir.manifest().writer;
    assert_ne!(new, old);
    let (need, _) = query(&ingester, all()).await.unwrap();
    assert_eq!(need, [(old.clone(), 1), (new.clone(), 2)].into_iter().collect());
    assert_eq!(world.bucket_rows().await.into_iter().collect::<BTreeSet<_>>(), rows);
    assert_eq!(world.memory.list("writers/", None, 9).await.unwrap().len(), 2);
    ingester.shutdown().await;
    // After a restart the commit vector still has both writers.
    let (need, _) = query(&*world.start().await, all()).await.unwrap();
    assert_eq!((need.get(&old), need.get(&new)), (1, 2));
}

/// Pushes `rows` incompressible lines to each of three streams.
async fn push_incompressible(ingester: &Ingester, number: u64, rows: u64) -> BTreeSet<Row> {
    let mut state = number;
    let mut word = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        format!("{:016x}", state ^ (state >> 29))
    };
    let mut pushed = BTreeSet::new();
    let mut batches = Vec::new();
    for app in 0..3 {
        let lines: Vec<(i64, String)> = (0..rows).map(|i| (i as i64, (0..12).map(|_| word()).collect())).collect();
        let name = format!("app{app}");
        batches.push(batch(&name, number + app * rows, &lines));
        pushed.extend(lines.into_iter().map(|(t, line)| (name.clone(), t, line)));
    }
    assert!(ingester.push(push_of(number, batches)).await.unwrap().refused.is_empty());
    pushed
}

#[tokio::test]
async fn an_oversized_memtable_becomes_several_objects_in_order() {
    let mut world = World::new(1);
    world.object_bytes_max = 20_000;
    let ingester = world.start().await;
    let rows = push_incompressible(&ingester, 1000, 200).await;
    ingester.flush().await;
    let mut next_arrival = 0;
    let keys = world.bucket_keys().await;
    assert!(keys.len() >= 4, "{keys:?}");
    for (i, key) in keys.iter().enumerate() {
        assert!(key.ends_with(&format!("{:020}", i + 1)), "{key}");
        let object = world.memory.get(key).await.unwrap();
        assert!(object.len() as u64 <= world.object_bytes_max, "{key} has {} bytes", object.len());
        let arrivals = arrivals_of_object(&object);
        assert!(arrivals.start() >= &next_arrival, "{key}");
        next_arrival = arrivals.end() + 1;
    }
    let stored = world.bucket_rows().await;
    assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (600, rows));
    let (need, found) = query(&ingester, all()).await.unwrap();
    assert_eq!((need.iter().map(|(_, seq)| seq).collect::<Vec<_>>(), found.len()), (vec![keys.len() as u64], 0));
}

#[tokio::test]
async fn a_divided_memtable_survives_a_restart_and_a_sealed_log() {
    for sealed in [false, true] {
        let mut world = World::new(1);
        world.object_bytes_max = 20_000;
        world.unregister = false;
        let ingester = world.start().await;
        world.store.reject_next(u64::MAX);
        let mut rows = push_incompressible(&ingester, 1000, 200).await;
        ingester.freeze().await;
        rows.insert(push(&ingester, 9).await.unwrap());
        ingester.freeze().await;
        let divided = |t: &Tables| t.frozen().len() > 4 && t.frozen().iter().all(|f| f.file().is_some());
        ingester.shared().tables.wait_until(divided).await;
        let parts = ingester.shared().tables.frozen().len();
        let found = query(&ingester, all()).await.unwrap().1;
        assert_eq!((found.len(), found.into_iter().collect::<BTreeSet<_>>()), (601, rows.clone()));
        // The first part reaches the bucket. The process ends during the upload of the second.
        let (creates, second) = (Arc::new(AtomicU64::new(0)), Arc::new(tokio::sync::Notify::new()));
        let (count, reached) = (creates.clone(), second.clone());
        world.store.set_hook(move |operation, _| {
            let stop = operation == Operation::Create && count.fetch_add(1, Relaxed) == 1;
            let reached = reached.clone();
            Box::pin(async move {
                if stop {
                    reached.notify_one();
                    std::future::pending::<()>().await;
                }
            })
        });
        world.store.reject_next(0);
        second.notified().await;
        world.stop(&ingester).await;
        drop(ingester);
        world.disk.crash(skald_disk::Loss::Everything);

        let restarted = world.start().await;
        assert_eq!(read_everything(&world, &restarted).await, rows);
        if sealed {
            let writer = restarted.shared().dir.manifest().writer;
            let catalog = Catalog::new(world.memory.clone(), SHARD_ZERO);
            // However much the restarted ingester has flushed by now, its next upload finds the log sealed.
            let mut seq = 2;
            while !catalog.seal_log(&LogPosition { writer: writer.clone(), seq }).await.unwrap() {
                seq += 1;
            }
        }
        restarted.flush().await;
        let stored = world.bucket_rows().await;
        assert_eq!(world.bucket_keys().await.len(), parts + usize::from(sealed));
        assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (601, rows));
    }
}

#[tokio::test]
async fn pushes_succeed_and_memory_is_freed_while_the_bucket_is_down() {
    let mut world = World::new(1);
    world.frozen_bytes_max = 4000;
    let ingester = world.start().await;
    world.store.reject_next(u64::MAX);
    let mut rows = BTreeSet::new();
    for number in 1..=30 {
        rows.insert(push(&ingester, number).await.unwrap());
        if number % 5 == 0 {
            ingester.freeze().await;
        }
    }
    let tables = &ingester.shared().tables;
    let on_disk = |t: &Tables| t.frozen().iter().filter(|f| matches!(f.backing(), Backing::File(_))).count();
    tables.wait_until(|t| on_disk(t) >= 4 && t.frozen_bytes() <= 4000).await;
    let (_, found) = query(&ingester, all()).await.unwrap();
    assert!(found.is_sorted_by_key(|r| (r.0.clone(), r.1)));
    assert_eq!((found.len(), found.into_iter().collect::<BTreeSet<_>>()), (30, rows.clone()));
    let limited = pb::QueryRows { limit: 7, backward: true, ..all() };
    let (_, newest) = query(&ingester, limited).await.unwrap();
    assert_eq!(newest.iter().map(|r| r.1).collect::<BTreeSet<_>>(), (24..=30).collect());
    let streams = ingester.streams(selection("{}", 0, 100)).await.unwrap();
    assert_eq!(streams.streams.iter().map(|s| s.rows).collect::<Vec<_>>(), [10, 10, 10]);
    // In the first file, `app1` has the times 1 and 4, and `app2` has 2 and 5.
    for (from, to, expect) in [(2, 4, "app0 app2"), (3, 4, "app0"), (3, 5, "app0 app1")] {
        let labels = Some(pb::LabelsRequest { name: "app".to_owned(), seen_from_ns: 0 });
        let values = ingester.streams(pb::Selection { labels, ..selection("{}", from, to) }).await.unwrap().labels;
        let streams = ingester.streams(selection("{}", from, to)).await.unwrap().streams;
        assert_eq!((values.join(" ").as_str(), streams.len()), (expect, values.len()), "{from}..{to}");
    }
    let bounds = ingester.bounds(pb::BoundsRequest { tenant: "t".to_owned(), standby: None }).await.unwrap();
    assert_eq!((bounds.any, bounds.min_ns, bounds.max_ns), (true, 1, 30));
    world.store.reject_next(0);
    ingester.flush().await;
    let stored = world.bucket_rows().await;
    assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (30, rows));
}

#[tokio::test]
async fn a_sealed_log_with_spilled_memtables_loses_nothing() {
    let mut world = World::new(1);
    world.frozen_bytes_max = 4000;
    let ingester = world.start().await;
    world.store.reject_next(u64::MAX);
    let mut rows = BTreeSet::new();
    for number in 1..=20 {
        rows.insert(push(&ingester, number).await.unwrap());
        if number % 5 == 0 {
            ingester.freeze().await;
        }
    }
    let spilled = |t: &Tables| t.frozen().iter().any(|f| matches!(f.backing(), Backing::File(_)));
    ingester.shared().tables.wait_until(spilled).await;
    let old: Writer = ingester.shared().dir.manifest().writer;
    let catalog = Catalog::new(world.memory.clone(), SHARD_ZERO);
    catalog.seal_log(&LogPosition { writer: old, seq: 1 }).await.unwrap();
    world.store.reject_next(0);
    ingester.flush().await;
    let stored = world.bucket_rows().await;
    assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (20, rows));
}

#[tokio::test]
async fn neither_a_restart_nor_a_clock_that_was_ahead_makes_a_memtable_young() {
    for restarts in [true, false] {
        let world = World::without_final_flush();
        let right_ns = world.now_ns.fetch_add(if restarts { 0 } else { 3_600_000_000_000 }, Relaxed);
        let mut ingester = world.start().await;
        let row = push(&ingester, 1).await.unwrap();
        if restarts {
            world.stop(&ingester).await;
            world.now_ns.fetch_add(61_000_000_000, Relaxed);
            ingester = world.start().await;
        } else {
            world.now_ns.store(right_ns, Relaxed);
        }
        ingester.shared().tables.wait_until(Tables::is_empty).await;
        assert_eq!(world.bucket_rows().await, [row], "{restarts}");
    }
}
