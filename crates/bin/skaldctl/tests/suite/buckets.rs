//! Tests of `bucket verify`, `catalog inspect` and `segment inspect` on intact and deliberately damaged buckets.

use std::{assert_matches, fs, path::PathBuf, sync::Arc};

use skald_blob::{BlobStore, StoreConfig};
use skald_catalog::{Catalog, Change, CommitId, Content, Entry, FlushBody, FlushOutcome, RootOutcome, keys};
use skald_model::{CommitVector, Labels, LogPosition, RowsBuilder, TenantId, Timestamp, Writer};
use skald_segment::{Codec, CommitInfo, Directory, Level, ObjectWriter, SectionIndex, SectionKey, WriterOptions};

use crate::support::{Run, Server, command, finish};

const FOLDED: &str = "seg/0/20260101/FOLDED";

/// A bucket in a folder: one folded object, root 1 that names it, one flushed object above it, and a sealed log.
struct Bucket {
    folder: tempfile::TempDir,
    store: Arc<dyn BlobStore>,
}

impl Bucket {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let store = skald_blob::open(&StoreConfig::Filesystem { directory: folder.path().to_owned() }).unwrap();
        let catalog = Catalog::new(store.clone(), 0);
        let (alive, sealed) = (Writer::new("alive").unwrap(), Writer::new("gone").unwrap());
        for writer in [&alive, &sealed] {
            catalog.register_writer(writer).await.unwrap();
        }
        for seq in 1..=2 {
            let (body, _) = object(Some(LogPosition { writer: alive.clone(), seq }));
            let outcome = catalog.commit_flush(&alive, seq, 7, FlushBody::Bytes(body.into())).await.unwrap();
            assert_eq!(outcome, FlushOutcome::Committed);
        }
        assert!(catalog.seal_log(&LogPosition { writer: sealed.clone(), seq: 1 }).await.unwrap());
        let (body, directory) = object(None);
        store.put(FOLDED, body.into()).await.unwrap();
        let added = directory.sections.into_iter().map(|section| Entry::new(FOLDED.into(), section)).collect();
        let consumed: CommitVector = [(alive, 1), (sealed.clone(), 1)].into_iter().collect();
        let change = Change { consumed, ended: vec![sealed], added, ..Change::default() };
        let commit = catalog.commit(&Content::genesis(0), CommitId(1), Timestamp(0), change).await.unwrap();
        assert_matches!(commit, RootOutcome::Committed(_));
        Self { folder, store }
    }

    async fn run(&self, words: &str) -> Run {
        let folder = self.folder.path().to_str().unwrap();
        let args: Vec<&str> = words.split(' ').chain(["--folder", folder]).collect();
        finish(command(&args), b"").await
    }

    fn file(&self, key: &str) -> PathBuf {
        self.folder.path().join("objects").join(key)
    }
}

/// Forty rows in one section.
fn object(position: Option<LogPosition>) -> (Vec<u8>, Directory) {
    let key = SectionKey {
        shard: 0,
        tenant: TenantId::new("shop").unwrap(),
        window_start: Timestamp(0),
        window_len: 7_200_000_000_000,
    };
    let mut rows = RowsBuilder::new();
    for i in 0..40 {
        let line = format!("line {i}");
        rows.push(&Labels::from_pairs([("app", "till")]), Timestamp(i * 1_000_000_000), i as u64, line.as_bytes(), []);
    }
    let mut writer =
        ObjectWriter::new(Vec::new(), WriterOptions { codec: Codec::None, ..WriterOptions::complete(false) }).unwrap();
    writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
    writer.push(&rows.finish()).unwrap();
    writer.finish(position.map(|position| CommitInfo { position, flush_id: 7, row_hash: 0, receipts: vec![] })).unwrap()
}

#[tokio::test]
async fn intact_bucket_passes() {
    let bucket = Bucket::new().await;
    let run = bucket.run("bucket verify").await;
    assert_eq!(run.code, Some(0), "{run:?}");
    let last = run.stdout.lines().last().unwrap();
    assert_eq!(
        last,
        "80 lines in 2 objects can be read; 0 missing, 0 damaged, 0 orphaned, 0 windows overlap, 1 not folded yet"
    );
    let summary = bucket.run("bucket verify -o jsonl").await.records().pop().unwrap();
    assert!(summary["kind"] == "summary" && summary["lines"] == 80 && summary["not_folded"] == 1, "{summary}");
    let quick = bucket.run("bucket verify --quick").await;
    assert!(quick.code == Some(0) && quick.stdout.contains("80 lines in 2 objects are named"), "{quick:?}");
}

#[tokio::test]
async fn damage_is_found_named_and_repaired() {
    let flushed = keys::log_key(&Writer::new("alive").unwrap(), 2);
    let root = keys::root_key(0, 1);
    // Key; whether to delete the file or to corrupt one byte; expected output; whether `--quick` also detects it.
    let cases = [
        (FOLDED, true, "missing      seg/0/20260101/FOLDED: is not there; the newest root names 40 lines", true),
        (FOLDED, false, "damaged      seg/0/20260101/FOLDED: ", false),
        (flushed.as_str(), false, "damaged      log/alive/00000000000000000002: ", false),
        (root.as_str(), false, "missing      cat/0/r/fffffffffffffffe: ", true),
        ("writers/alive", true, "missing      writers/alive: ", true),
    ];
    for (key, delete, message, quick_detects) in cases {
        let bucket = Bucket::new().await;
        // The input of the fold would be a copy of its rows.
        fs::remove_file(bucket.file("log/alive/00000000000000000001")).unwrap();
        let file = bucket.file(key);
        if delete {
            fs::remove_file(file).unwrap();
        } else {
            let mut body = fs::read(&file).unwrap();
            body[20] ^= 0x55;
            fs::write(file, body).unwrap();
        }
        let run = bucket.run("bucket verify").await;
        assert_eq!(run.code, Some(1), "{key}: {run:?}");
        assert!(run.stdout.contains(message) && run.stderr.contains("skaldctl bucket repair"), "{key}: {run:?}");
        assert_eq!(run.stderr.contains("error: lines are lost"), [FOLDED, &flushed].contains(&key), "{run:?}");
        assert_eq!(bucket.run("bucket verify --quick").await.code == Some(1), quick_detects, "{key}");

        let records = bucket.run("bucket verify -o jsonl").await.records();
        assert!(records[0]["key"] == key && message.starts_with(records[0]["kind"].as_str().unwrap()), "{records:?}");

        let before = bucket.store.list("", None, 100).await.unwrap();
        let plan = bucket.run("bucket repair").await;
        let rows = if [FOLDED, &flushed].contains(&key) { "gives up 40 lines" } else { "gives up no lines" };
        assert!(
            plan.code == Some(0) && [key, rows, "--apply"].iter().all(|part| plan.stdout.contains(part)),
            "{plan:?}"
        );
        let summary = bucket.run("bucket repair -o jsonl").await.records().pop().unwrap();
        assert_eq!(summary["lines_given_up"], if rows.contains("40") { 40 } else { 0 });
        assert_eq!(bucket.store.list("", None, 100).await.unwrap(), before, "a plan changes nothing");
        let applied = bucket.run("bucket repair --apply").await;
        assert_eq!(applied.code, Some(0), "{applied:?}");
        let after = bucket.run("bucket verify").await;
        assert!(after.code == Some(0) && after.stdout.contains(key), "the record stays: {after:?}");
    }
}

#[tokio::test]
async fn a_damaged_full_text_index_loses_no_rows() {
    let bucket = Bucket::new().await;
    fs::remove_file(bucket.file("log/alive/00000000000000000001")).unwrap();
    let (mut body, directory) = object(None);
    let entry = &directory.sections[0];
    let region = body[entry.index.start as usize..entry.index.end as usize].to_vec();
    let index = SectionIndex::decode(entry, &region.into()).unwrap();
    body[index.full_text().unwrap().ranges().next().unwrap().start as usize] ^= 1;
    fs::write(bucket.file(FOLDED), body).unwrap();
    let run = bucket.run("bucket verify").await;
    assert!(run.code == Some(1) && run.stdout.contains("full-text index at byte"), "{run:?}");
    assert!(run.stderr.contains("some queries are slower, but all lines can be read"), "{run:?}");
    let repaired = bucket.run("bucket repair --apply").await;
    assert!(repaired.stdout.contains("gives up no lines"), "{repaired:?}");
    assert_eq!(bucket.run("bucket verify").await.code, Some(0));
}

#[tokio::test]
async fn any_object_can_be_inspected() {
    let bucket = Bucket::new().await;
    let page = {
        let (_, directory) = object(None);
        let entries: Vec<_> =
            directory.sections.into_iter().map(|section| Entry::new(FOLDED.into(), section)).collect();
        let (page, bytes) = skald_catalog::encode_page(9, &entries);
        let key = keys::page_key(0, page.hash);
        bucket.store.put(&key, bytes).await.unwrap();
        key
    };
    let cases = [
        ("catalog inspect".to_owned(), "root 1 of shard 0"),
        (format!("catalog inspect {}", keys::root_key(0, 1)), "gone              1"),
        (format!("catalog inspect {page}"), "page of 1 sections, written for root 9"),
        ("catalog inspect log/gone/00000000000000000001".to_owned(), "SEAL: the log of gone has ended"),
        ("catalog inspect log/alive/00000000000000000002".to_owned(), "log object alive/2"),
        (format!("catalog inspect {FOLDED}"), "40 rows in 1 streams"),
        ("catalog inspect writers/alive".to_owned(), "registration: alive"),
        (format!("segment inspect --streams --verify {FOLDED}"), "verified: 40 rows"),
    ];
    for (words, message) in cases {
        let run = bucket.run(&words).await;
        assert!(run.code == Some(0) && run.stdout.contains(message), "{words}: {run:?}");
        let records = bucket.run(&format!("{words} -o jsonl")).await.records();
        assert!(!records.is_empty() && records.iter().all(|record| record["kind"].is_string()), "{words}: {records:?}");
    }
    let run = bucket.run("catalog inspect seg/0/none").await;
    assert!(run.code == Some(1) && run.stderr.contains("the bucket has no such object"), "{run:?}");
}

#[tokio::test]
async fn the_bucket_of_a_configuration() {
    let bucket = Bucket::new().await;
    let config = bucket.folder.path().join("skald.yaml");
    let directory = bucket.folder.path().display();
    fs::write(&config, format!("storage_config:\n  filesystem:\n    directory: {directory}\n")).unwrap();
    let run = finish(command(&["bucket", "verify", "--config.file", config.to_str().unwrap()]), b"").await;
    assert_eq!(run.code, Some(0), "{run:?}");
    let run = finish(command(&["bucket", "verify", "--folder", "/nowhere/x"]), b"").await;
    assert!(run.code == Some(1) && run.stderr.contains("no such folder"), "{run:?}");
}

#[tokio::test]
async fn compact_calls_the_compactor() {
    let server = Server::start([(200, r#"{"folds":2}"#), (204, ""), (500, "no")]).await;
    let run = server.run(&["bucket", "compact", "--wait"], b"").await;
    assert!(run.code == Some(0) && run.stdout == "WORK   COUNT\nfolds      2\n", "{run:?}");
    assert!(server.run(&["bucket", "compact", "--wait"], b"").await.stderr.contains("nothing to do"));
    assert_eq!(server.run(&["bucket", "compact"], b"").await.code, Some(1));
    assert!(server.received().iter().all(|request| request.uri == "/compactor/run"));
}

/// An answer of `/compactor/rewrite` with these numbers of sections, of 100 kB each.
fn progress(rewritten: u64, left: u64, unfolded: u64) -> &'static str {
    let amount = |sections: u64| format!(r#"{{"sections":{sections},"stored_bytes":{}}}"#, sections * 100_000);
    let [done, left, unfolded, unreadable, rewritten] = [7, left, unfolded, 0, rewritten].map(amount);
    let counts = format!(r#""done":{done},"left":{left},"unfolded":{unfolded},"unreadable":{unreadable}"#);
    format!(r#"{{"format":2,{counts},"rewritten":{rewritten},"is_lost":false}}"#).leak()
}

#[tokio::test]
async fn rewrite_keeps_its_rate_and_folds_the_rest() {
    let answers = [(200, progress(3, 1, 1)), (200, progress(0, 1, 1)), (204, ""), (200, progress(1, 0, 0))];
    let server = Server::start(answers).await;
    let began = std::time::Instant::now();
    let run = server.run(&["bucket", "rewrite", "--format", "2", "--mb-per-second", "1"], b"").await;
    assert!(run.code == Some(0) && run.stdout == "in segment format 2: 7 sections (700.0 kB)\n", "{run:?}");
    assert!(began.elapsed().as_millis() >= 300);
    let step = "/compactor/rewrite?format=2";
    assert!(server.received().iter().map(|request| &request.uri).eq([step, step, "/compactor/run", step]));
}

#[tokio::test]
async fn rewrite_fails_while_sections_are_left() {
    let stuck = (200, progress(0, 0, 2));
    let server = Server::start([(200, progress(0, 2, 0)), (200, progress(0, 0, 0)), stuck, (204, ""), stuck]).await;
    let run = server.run(&["bucket", "rewrite", "--check"], b"").await;
    assert!(run.code == Some(1) && run.stdout.contains("in another format: 2 sections"), "{run:?}");
    assert_eq!(server.run(&["bucket", "rewrite", "--check"], b"").await.code, Some(0));
    let run = server.run(&["bucket", "rewrite"], b"").await;
    assert!(run.code == Some(1) && run.stderr.contains("still write format 1"), "{run:?}");
}
