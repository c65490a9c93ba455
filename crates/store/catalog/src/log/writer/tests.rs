use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use skald_blob::{BlobStore, FaultStore, MemoryStore, MeteredStore, Operation};
use skald_model::{LogPosition, Timestamp};
use skald_runtime::Clock;
use skald_segment::{CommitInfo, ObjectWriter, WriterOptions};

use super::*;
use crate::{
    Change, CommitId, GRACE, Root, encode_seal,
    state::samples::{directory, section, vector, writer},
};

const CLUSTER: ClusterId = ClusterId(1);
const BUCKET: Bucket = Bucket { cluster: CLUSTER, placed_ms: 0 };
const OWN: u128 = 7;

#[derive(Clone)]
struct Rig {
    store: Arc<MemoryStore>,
    now_s: Arc<AtomicI64>,
}

impl Rig {
    /// A bucket with the log `a`, one character per position: an `o`wn object, a `f`oreign or `d`amaged one, a `S`EAL,
    /// or `-` for none. The root has consumed the positions before a `|`.
    async fn with(log: &str) -> Self {
        let now_s = Arc::new(AtomicI64::new(0));
        let time = now_s.clone();
        let store = Arc::new(MemoryStore::with_clock(Clock::new(move || time.load(Relaxed) * 1_000_000_000)));
        let bucket = Self { store, now_s };
        bucket.catalog().name_cluster(CLUSTER, SegmentFormat::V1).await.unwrap();
        bucket.catalog().register_writer(&writer("a")).await.unwrap();
        bucket.set(log).await;
        bucket
    }

    async fn set(&self, log: &str) {
        for (seq, kind) in (1..).zip(log.chars().filter(|&kind| kind != '|')) {
            let key = keys::log_key(&writer("a"), seq);
            self.store.delete(std::slice::from_ref(&key)).await.unwrap();
            let body = match kind {
                'o' => object(seq, OWN),
                'f' => object(seq, OWN + 1),
                'd' => Bytes::from_static(b"damaged"),
                'S' => encode_seal(&LogPosition { writer: writer("a"), seq }),
                _ => continue,
            };
            self.store.put(&key, body).await.unwrap();
        }
        if let Some(consumed) = log.find('|') {
            let ended = log.contains("S|").then(|| writer("a")).into_iter().collect();
            let change = Change { consumed: vector(&format!("a{consumed}")), ended, ..Change::default() };
            let root = Root::genesis(0).successor(CommitId(1), Timestamp(0), change);
            self.store.put(&keys::root_key(0, 1), root.encode()).await.unwrap();
        }
    }

    fn catalog(&self) -> Catalog {
        Catalog::new(self.store.clone(), 0)
    }

    fn log_writer(&self) -> LogWriter {
        self.log_writer_over(self.store.clone())
    }

    fn log_writer_over(&self, store: Arc<dyn BlobStore>) -> LogWriter {
        let now_s = self.now_s.clone();
        let clock = MonotonicClock::new(move || Duration::from_secs(now_s.load(Relaxed).unsigned_abs()));
        LogWriter::new(Catalog::new(store, 0), clock, GRACE, ClusterId(9))
    }
}

fn object(seq: u64, flush_id: u128) -> Bytes {
    let position = LogPosition { writer: writer("a"), seq };
    let commit = CommitInfo { position, flush_id, row_hash: 0, receipts: Vec::new() };
    ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap().finish(Some(commit)).unwrap().0.into()
}

fn volume(committed: u64) -> Volume {
    Volume { bucket: Some(BUCKET), writer: writer("a"), committed, pending: Some(OWN), former: Vec::new() }
}

fn show(correction: &Correction) -> String {
    let end = correction.end.iter().map(|end| format!("{end:?}"));
    let former = correction.former.iter().map(|(_, seq)| format!("need {seq}"));
    let gaps = correction.gaps.iter().map(|gap| format!("gap {:?}", gap.seqs));
    end.chain(former).chain(gaps).collect::<Vec<_>>().join(", ")
}

async fn commit(log: &mut LogWriter, seq: u64) -> String {
    match log
        .commit(&volume(seq - 1), OWN, &directory("a", seq, Vec::new()), FlushBody::Bytes(object(seq, OWN)))
        .await
        .unwrap()
    {
        CommitOutcome::Committed | CommitOutcome::Found => "committed".to_owned(),
        CommitOutcome::Refused(correction) => show(&correction),
    }
}

#[tokio::test]
async fn a_volume_with_two_commits_is_compared_with_the_bucket() {
    for (log, pending, expect) in [
        ("oo", None, ""),
        ("--|", None, ""),
        ("od", None, ""),
        ("ooo", Some(OWN), ""),
        ("oooS", Some(OWN), ""),
        ("ooS", None, "Sealed, need 2"),
        ("--S|", Some(OWN), "Sealed, need 2"),
        ("ooo|", Some(OWN), "Consumed, need 2"),
        ("---|", Some(OWN), "Consumed, need 2"),
        ("ood", Some(OWN), "Consumed, need 2"),
        ("oof", None, "Overtaken, need 3"),
        ("oof", Some(OWN), "Overtaken, need 3"),
        ("ooof", Some(OWN), "Overtaken, need 4"),
        ("---|", None, "Overtaken, need 3"),
        ("----|fS", Some(OWN), "Overtaken, need 5"),
        ("o", None, "Broken, need 1, gap 2..=2"),
        ("o-o", Some(OWN), "Broken, need 1, gap 2..=2"),
        ("oS", None, "Broken, need 1, gap 2..=2"),
        ("-S|", None, "Broken, need 1, gap 2..=2"),
        ("", None, "Broken, gap 1..=2"),
        ("-o", None, "Broken, need 2"),
    ] {
        let mut restored = Rig::with(log).await.log_writer().with_directory_created_at(1);
        let correction = restored.check(&Volume { pending, ..volume(2) }).await.unwrap();
        assert_eq!(show(&correction), expect, "{log} {pending:?}");
    }
}

#[tokio::test]
async fn a_former_log_is_demanded_as_far_as_the_bucket_has_it() {
    let volume = Volume { writer: writer("b"), former: vec![(writer("a"), 3)], ..volume(0) };
    let correction = Rig::with("o").await.log_writer().with_directory_created_at(1).check(&volume).await.unwrap();
    assert_eq!(show(&correction), "need 1, gap 2..=3");
}

#[tokio::test]
async fn missing_objects_are_a_gap_only_with_proof_of_a_restore() {
    // log of five commits | its watermark record | creation time of the bucket's directory | correction
    for (log, watermark, created_ms, expect) in [
        ("oooo", None, 0, "Broken, need 5"),
        ("oo", None, 0, "Broken, need 5"),
        ("", None, 0, "Broken, need 5"),
        ("oo", Some(5), 0, "Broken, need 5"),
        ("oo", Some(5), 1, "Broken, need 5"),
        ("ooo", Some(1), 0, "Broken, need 5"),
        ("oo", None, 1, "Broken, need 2, gap 3..=5"),
        ("oo", Some(1), 0, "Broken, need 2, gap 3..=5"),
        ("oooo", Some(4), 0, "Broken, need 4, gap 5..=5"),
        ("ooooo", Some(7), 0, "Overtaken, need 7"),
    ] {
        let bucket = Rig::with(log).await;
        if let Some(seq) = watermark {
            let record = WatermarkRecord {
                cluster: CLUSTER,
                seq,
                wal_position: 0,
                default_format: SegmentFormat::V1,
                outline_seq: 0,
            };
            bucket.store.put(&keys::watermark_key(&writer("a")), record.encode()).await.unwrap();
        }
        let correction = bucket.log_writer().with_directory_created_at(created_ms).check(&volume(5)).await.unwrap();
        assert_eq!(show(&correction), expect, "{log} {watermark:?} {created_ms}");
    }
}

#[tokio::test]
async fn the_watermark_record_outlasts_the_last_object() {
    let bucket = Rig::with("o").await;
    assert_eq!(commit(&mut bucket.log_writer(), 2).await, "committed");
    bucket.set("--").await;
    assert_eq!(bucket.catalog().log_watermarks(&Root::genesis(0)).await.unwrap(), vector("a2"));
}

#[tokio::test]
async fn the_wal_position_is_stored_once_a_minute_and_shows_an_older_volume() {
    let bucket = Rig::with("o").await;
    let mut log = bucket.log_writer();
    for (now_s, position, stored) in [(0, 10, 10), (59, 20, 10), (60, 30, 30), (9000, 30, 30), (9001, 40, 40)] {
        bucket.now_s.store(now_s, Relaxed);
        assert_eq!(log.probe(&volume(1)).await.unwrap(), None);
        log.note_progress(&volume(1), position).await.unwrap();
        for (wal_end, expect) in [(stored, ""), (stored - 1, "Overtaken, need 1")] {
            let correction = bucket.log_writer().with_wal_end(wal_end).check(&volume(1)).await.unwrap();
            assert_eq!(show(&correction), expect, "at {now_s}");
        }
    }
}

#[tokio::test]
async fn a_lost_catalog_is_no_gap() {
    let bucket = Rig::with("--").await;
    bucket.store.put(&keys::root_copy_key(0), Bytes::from_static(b"damaged")).await.unwrap();
    assert_matches!(bucket.log_writer().check(&volume(2)).await, Err(CatalogError::Lost { .. }));
}

#[tokio::test]
async fn a_commit_counts_only_if_readers_will_see_it() {
    // The log changes, and seconds pass, while the create of object 3 is on its way.
    for (log, pause_s, expect) in [
        ("oo", 0, "committed"),
        ("--|", 9000, "committed"),
        ("oof", 0, "Overtaken, need 3"),
        ("---|", 0, "Consumed, need 2"),
        ("oo-|", 9000, "Consumed, need 2"),
        ("o-", 0, "Broken, need 2"),
    ] {
        let bucket = Rig::with("oo").await;
        let store = Arc::new(FaultStore::new(bucket.store.clone(), 1));
        let mut log_writer = bucket.log_writer_over(store.clone());
        store.set_hook(move |operation, _| {
            let bucket = bucket.clone();
            Box::pin(async move {
                if operation == Operation::Create {
                    bucket.now_s.fetch_add(pause_s, Relaxed);
                    bucket.set(log).await;
                }
            })
        });
        assert_eq!(commit(&mut log_writer, 3).await, expect, "{log}");
    }
}

#[tokio::test]
async fn an_outline_counts_only_if_the_store_has_not_forgotten_a_later_one() {
    let (registration, watermark) = (keys::writer_key(&writer("a")), keys::watermark_key(&writer("a")));
    for (forgotten, expect) in
        [(vec![], Some("u")), (vec![&registration], None), (vec![&registration, &watermark], None)]
    {
        let bucket = Rig::with("").await;
        let mut log = bucket.log_writer();
        let mut synced = Vec::new();
        for (seq, tenant) in [(1, "t"), (2, "u"), (3, "u")] {
            let directory = directory("a", seq, vec![section(tenant, 1, 2, 8, "")]);
            log.commit(&volume(seq - 1), OWN, &directory, FlushBody::Bytes(object(seq, OWN))).await.unwrap();
            for key in forgotten.iter().filter(|_| seq == 1) {
                synced.push((key, bucket.store.get(key).await.unwrap()));
            }
        }
        for (key, body) in synced {
            bucket.store.put(key, body).await.unwrap();
        }
        let extents = bucket.catalog().outline(&LogPosition { writer: writer("a"), seq: 3 }).await.unwrap();
        assert_eq!(extents[0].tenant.as_ref().map(|tenant| tenant.as_str()), expect, "{forgotten:?}");
    }
}

#[tokio::test]
async fn a_healthy_commit_takes_three_requests_and_a_probe_one() {
    let bucket = Rig::with("").await;
    let store = Arc::new(MeteredStore::new(bucket.store.clone()));
    let mut log = bucket.log_writer_over(store.clone());
    assert_eq!(commit(&mut log, 1).await, "committed");
    let before = store.stats().requests();
    assert_eq!(commit(&mut log, 2).await, "committed");
    assert_eq!(log.probe(&volume(2)).await.unwrap(), None);
    log.note_progress(&volume(2), 0).await.unwrap();
    assert_eq!(store.stats().requests() - before, 4);
}

#[tokio::test]
async fn a_running_writer_reports_a_gap_only_after_a_restore() {
    for restored in [keys::CLUSTER_KEY.to_owned(), keys::root_key(0, 1)] {
        let bucket = Rig::with("o|o").await;
        let mut log = bucket.log_writer();
        assert_eq!(log.probe(&volume(2)).await.unwrap(), None);
        bucket.set("o-").await;
        assert_eq!(show(&log.probe(&volume(2)).await.unwrap().unwrap()), "Broken, need 2");
        bucket.now_s.fetch_add(1, Relaxed);
        bucket.store.delete(&[restored]).await.unwrap();
        assert_eq!(show(&log.probe(&volume(2)).await.unwrap().unwrap()), "Broken, need 1, gap 2..=2");
    }
}

#[tokio::test]
async fn a_bucket_is_known_by_its_id_or_by_a_registration() {
    let bucket = Rig::with("").await;
    let mut log = bucket.log_writer();
    let foreign = Volume { bucket: Some(Bucket { cluster: ClusterId(2), ..BUCKET }), writer: writer("b"), ..volume(0) };
    assert_matches!(log.check(&foreign).await, Err(CatalogError::ForeignVolume { .. }));
    assert_eq!(log.check(&Volume { bucket: None, ..volume(0) }).await.unwrap().bucket, BUCKET);
    bucket.store.put(keys::CLUSTER_KEY, Bytes::from_static(b"damaged")).await.unwrap();
    assert_matches!(log.check(&foreign).await, Err(CatalogError::ForeignVolume { .. }));
    assert!(!log.check(&volume(0)).await.unwrap().changes(&volume(0)));
    assert_eq!(bucket.catalog().cluster_id().await.unwrap(), Some(CLUSTER));
    assert_eq!(bucket.catalog().writers().await.unwrap(), [writer("a")]);
}

#[tokio::test]
async fn a_new_cluster_id_records_the_written_format_and_an_existing_one_stays() {
    use SegmentFormat::{V1, V2};
    for (stored, expect) in [(None, V2), (Some(V1), V1), (Some(V2), V2)] {
        let bucket = Rig::with("o").await;
        bucket.store.delete(&[keys::CLUSTER_KEY.to_owned()]).await.unwrap();
        if let Some(format) = stored {
            bucket.catalog().name_cluster(CLUSTER, format).await.unwrap();
        }
        bucket.now_s.fetch_add(1, Relaxed);
        let mut log = bucket.log_writer();
        let id = log.join_cluster(&Volume { bucket: None, ..volume(0) }).await.unwrap();
        assert_eq!(bucket.catalog().read_cluster().await.unwrap(), Some((id, expect)), "{stored:?}");
        let is_written = bucket.store.head(keys::CLUSTER_KEY).await.unwrap().modified_ms > 0;
        assert_eq!(is_written, stored.is_none(), "{stored:?}");
    }
}

#[tokio::test]
async fn a_lost_cluster_id_returns_with_its_format() {
    let bucket = Rig::with("o").await;
    assert_eq!(commit(&mut bucket.log_writer(), 2).await, "committed");
    bucket.store.delete(&[keys::CLUSTER_KEY.to_owned()]).await.unwrap();
    bucket.log_writer().join_cluster(&volume(2)).await.unwrap();
    assert_eq!(bucket.catalog().read_cluster().await.unwrap(), Some((CLUSTER, SegmentFormat::V1)));
}

#[tokio::test]
async fn the_root_fences_a_writer_whose_log_is_retired() {
    // The second upload has waited since before the SEAL, and finds its position free.
    for log in ["---", "--o"] {
        let rig = Rig::with("oo").await;
        let mut paused = rig.log_writer();
        assert_eq!(show(&paused.check(&volume(2)).await.unwrap()), "");
        rig.set(log).await;
        let ended = vec![writer("a")];
        let change = Change { consumed: vector("a3"), collected: vector("a3"), ended, ..Change::default() };
        let root = Root::genesis(0).successor(CommitId(1), Timestamp(0), change);
        rig.store.put(&keys::root_key(0, 1), root.encode()).await.unwrap();
        rig.store.delete(&[keys::writer_key(&writer("a"))]).await.unwrap();
        // Even if its clock stood still meanwhile.
        assert_eq!(commit(&mut paused, 3).await, "Sealed", "{log}");
        assert_eq!(commit(&mut rig.log_writer(), 3).await, "Sealed", "{log}");
        let older = rig.log_writer().check(&Volume { pending: None, ..volume(1) }).await.unwrap();
        assert_eq!(show(&older), "Overtaken", "{log}");
    }
}

#[tokio::test]
async fn a_cluster_id_that_is_not_served_comes_from_a_watermark_record() {
    let rig = Rig::with("o").await;
    let store = Arc::new(FaultStore::new(rig.store.clone(), 0));
    store.set_error(keys::CLUSTER_KEY, BlobError::NotServed { key: keys::CLUSTER_KEY.into(), reason: "500".into() });
    let mut log = rig.log_writer_over(store);
    assert!(log.check(&volume(1)).await.unwrap_err().is_not_served());
    assert_eq!(commit(&mut rig.log_writer(), 2).await, "committed");
    assert_eq!(commit(&mut log, 3).await, "committed");
    let foreign = Volume { bucket: Some(Bucket { cluster: ClusterId(2), ..BUCKET }), writer: writer("b"), ..volume(0) };
    assert_matches!(log.check(&foreign).await, Err(CatalogError::ForeignVolume { .. }));
}
