use bytes::Bytes;
use skald_blob::{BlobStore, MemoryStore};
use skald_model::{SegmentFormat, Timestamp};

use super::*;
use crate::{
    Change, ClusterId, CommitId, LossSubject, WatermarkRecord, encode_seal,
    state::samples::{entry, section, vector, writer},
};

const HOUR: Duration = Duration::from_secs(3600);

/// Audits a bucket at hour 3, with root 1 from hour 0 and root 2 from hour 2. Log `a` is folded up to 2 and continues
/// to 4. Log `b` ended at 2.
async fn bucket(without: &[&str], with: &[&str]) -> Audit {
    let hour = std::sync::Arc::new(std::sync::atomic::AtomicI64::new(0));
    let clock = hour.clone();
    let now = move || clock.load(std::sync::atomic::Ordering::Relaxed) * 3_600_000;
    let store = MemoryStore::with_clock(skald_runtime::Clock::new(move || now() * 1_000_000));
    let catalog = Catalog::new(std::sync::Arc::new(store.clone()), 0);
    let flushed = |id: &str, seq| keys::log_key(&writer(id), seq);
    for id in ["a", "b"] {
        catalog.register_writer(&writer(id)).await.unwrap();
    }
    let seal = encode_seal(&skald_model::LogPosition { writer: writer("b"), seq: 2 });
    store.put(&flushed("b", 2), seal).await.unwrap();
    let objects = ["seg/0/20261118/old", "seg/0/20261118/x", "seg/0/20261118/y", "rules/t/g"].map(str::to_owned);
    for key in objects.into_iter().chain((2..=4).map(|seq| flushed("a", seq))).chain(with.iter().map(|&k| k.into())) {
        store.put(&key, Bytes::from_static(b"0123456789")).await.unwrap();
    }
    let commit = async |base: &Content, id, change| match catalog.commit(base, CommitId(id), Timestamp(0), change).await
    {
        Ok(crate::RootOutcome::Committed(content)) => content,
        other => panic!("{other:?}"),
    };
    let old = entry("seg/0/20261118/old", section("t", 0, 900, 0, "a1"));
    let change = Change { consumed: vector("a1"), added: vec![old.clone()], ..Change::default() };
    let first = commit(&Content::genesis(0), 1, change).await;
    hour.store(2, std::sync::atomic::Ordering::Relaxed);
    let added = vec![
        entry("seg/0/20261118/x", SectionEntry { run_id: 8, ..section("t", 0, 500, 0, "a2") }),
        entry("seg/0/20261118/y", section("t", 400, 900, 0, "b1")),
        entry("seg/0/20261118/y", section("t", 1400, 1900, 200, "b1")),
        // Same run, so no duplicates.
        entry("seg/0/20261118/y", section("t", 1500, 1900, 400, "b1")),
    ];
    let change = Change {
        consumed: vector("a2 b2"),
        ended: vec![writer("b")],
        added,
        removed: vec![old.key()],
        ..Change::default()
    };
    commit(&first, 2, change).await;
    hour.store(3, std::sync::atomic::Ordering::Relaxed);
    store.put(keys::CLOCK_KEY, Bytes::new()).await.unwrap();
    let deleted: Vec<String> = without.iter().map(|&key| key.to_owned()).collect();
    store.delete(&deleted).await.unwrap();
    catalog.audit(HOUR * 2).await.unwrap()
}

#[tokio::test]
async fn every_object_has_its_role() {
    let audit = bucket(&[], &["seg/0/20261118/lost"]).await;
    assert_eq!(audit.root.as_ref().unwrap().generation, 2);
    let counts: Vec<_> = audit.roles.iter().map(|(role, (count, _))| (*role, *count)).collect();
    // Catalog objects: two registrations, two roots, a copy, a SEAL and the clock.
    let expect = [
        (Role::Folded, 2),
        (Role::Flushed, 2),
        (Role::Superseded, 2),
        (Role::Unreferenced, 1),
        (Role::Catalog, 7),
        (Role::Foreign, 1),
    ];
    assert_eq!(counts, expect);
    assert_eq!(audit.losses, []);
    let live: Vec<_> = audit.live.iter().map(|live| (live.key.as_str(), live.sections.len())).collect();
    let flushed = [3, 4].map(|seq| keys::log_key(&writer("a"), seq));
    assert_eq!(live, [(&*flushed[0], 0), (&*flushed[1], 0), ("seg/0/20261118/x", 1), ("seg/0/20261118/y", 3)]);
    let orphans: Vec<_> = audit.orphans.iter().map(|meta| meta.key.as_str()).collect();
    assert_eq!(orphans, ["seg/0/20261118/lost"]);
    let overlaps: Vec<_> = audit.overlaps.iter().map(|o| (o.key.window_start.0, o.sections)).collect();
    assert_eq!(overlaps, [(0, 2)]);
}

#[tokio::test]
async fn missing_objects_are_reported() {
    // deleted key | expected reason
    let cases = [
        ("seg/0/20261118/x", "names 10 lines in it"),
        ("log/a/00000000000000000003", "a/4 is"),
        ("log/b/00000000000000000002", "no lines are lost"),
        ("writers/a", "no lines are lost"),
        ("cat/0/r/fffffffffffffffd", "no lines are lost"),
    ];
    for (key, reason) in cases {
        let losses = bucket(&[key], &[]).await.losses;
        assert_eq!(losses.len(), 1, "{key}: {losses:?}");
        assert!(losses[0].key == key && losses[0].reason.contains(reason), "{losses:?}");
    }
    // Objects that only older roots need may be deleted at any time.
    assert_eq!(bucket(&["seg/0/20261118/old", "log/a/00000000000000000002"], &[]).await.losses, []);
}

/// A bucket with a cluster id, a loss record, and the first object of a log whose watermark record is at `seq`.
async fn with_records(seq: u64) -> (Catalog, LossRecord) {
    let catalog = Catalog::new(Arc::new(MemoryStore::new()), 0);
    let (cluster, default_format) = catalog.name_cluster(ClusterId(7), SegmentFormat::V2).await.unwrap();
    catalog.register_writer(&writer("a")).await.unwrap();
    catalog.store().put(&keys::log_key(&writer("a"), 1), "rows".into()).await.unwrap();
    let watermark = WatermarkRecord { cluster, seq, wal_position: 0, default_format, outline_seq: 0 };
    catalog.store().put("heads/a", watermark.encode()).await.unwrap();
    let loss = LossRecord::new(LossSubject::Object("x".into()), "gone", LossState::Healed, Vec::new(), Timestamp(0));
    catalog.report_loss(&loss, CommitId(1)).await.unwrap();
    (catalog, loss)
}

#[tokio::test]
async fn the_missing_end_of_a_log_is_reported() {
    for (watermark, expect) in [
        (1, None),
        (2, Some(LossSubject::Object(keys::log_key(&writer("a"), 2)))),
        (4, Some(LossSubject::Gap { writer: writer("a"), seqs: 2..=4 })),
    ] {
        let audit = with_records(watermark).await.0.audit(HOUR).await.unwrap();
        let found: Vec<LossKind> = audit.losses.into_iter().map(|loss| loss.kind).collect();
        assert_eq!(found, Vec::from_iter(expect.map(LossKind::Flushed)));
    }
}

#[tokio::test]
async fn a_corrupt_record_is_rewritten_from_its_copy_or_removed() {
    let (catalog, loss) = with_records(1).await;
    // key | is deleted rather than overwritten | has a copy
    for (key, is_deleted, has_copy) in [
        (keys::CLUSTER_KEY.to_owned(), true, true),
        (keys::CLUSTER_KEY.to_owned(), false, true),
        (loss.key(), false, true),
        (keys::loss_key(1), false, false),
        ("heads/a".to_owned(), false, false),
        (keys::CLUSTER_KEY.to_owned(), false, false),
    ] {
        let intact = catalog.bytes_of(&key).await.unwrap();
        match is_deleted {
            true => catalog.store().delete(std::slice::from_ref(&key)).await.unwrap(),
            false => catalog.store().put(&key, "damaged".into()).await.unwrap(),
        }
        let losses = catalog.audit(HOUR).await.unwrap().losses;
        let [Loss { kind: LossKind::Flaw(flaw), .. }] = &losses[..] else { panic!("{key}: {losses:?}") };
        catalog.fix(flaw).await.unwrap();
        assert_eq!(catalog.bytes_of(&key).await.unwrap(), intact.filter(|_| has_copy), "{key}");
        assert_eq!(catalog.audit(HOUR).await.unwrap().losses, []);
    }
}
