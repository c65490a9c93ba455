//! Jobs on stored objects of format 1, and on the parts that only format 2 has.

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use axum::{
    body::{Body, to_bytes},
    http::Request,
};
use bytes::Bytes;
use serde_json::Value;
use skald_blob::{BlobStore, FaultStore, MemoryStore, Operation};
use skald_catalog::{Change, Entry, LossState, format_range, keys};
use skald_model::{
    SegmentFormat::{self, V1, V2},
    Timestamp,
};
use skald_segment::{Column, Directory, DirectoryRead, SectionIndex};
use tower::ServiceExt;

use super::{
    cluster::Cluster,
    digits,
    site::{Harm, Site},
    summaries::commit,
};
use crate::Compactor;

const DAY: i64 = 24 * 3600 * 1_000_000_000;

/// A folded object of format 1, with a section of columns for each of several programs.
const PROGRAMS: &[u8] = include_bytes!("../../../../core/segment/tests/samples/format-1-programs.seg");

/// Returns the format of each folded section, in time order.
async fn formats(cluster: &Cluster) -> Vec<SegmentFormat> {
    let mut formats = Vec::new();
    for entry in cluster.content().await.entries() {
        formats.extend(cluster.catalog.formats(&entry.object, &[format_range(&entry.section)]).await.unwrap().unwrap());
    }
    formats
}

async fn call(compactor: &Compactor, method: &str, query: &str) -> (u16, String) {
    let request = Request::builder().method(method).uri(format!("/compactor/rewrite?{query}"));
    let response = compactor.router().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    let status = response.status().as_u16();
    (status, String::from_utf8(to_bytes(response.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap())
}

/// Returns the sections that are done, left, unfolded, unreadable and rewritten.
async fn progress(compactor: &Compactor, method: &str, query: &str) -> [u64; 5] {
    let (status, body) = call(compactor, method, query).await;
    assert_eq!(status, 200, "{body}");
    let answer: Value = serde_json::from_str(&body).unwrap();
    ["done", "left", "unfolded", "unreadable", "rewritten"].map(|name| answer[name]["sections"].as_u64().unwrap())
}

/// Returns a site with the stored bucket of format 1, and all its rows as written. It has a folded object for each of three
/// days, of which the first has 16 sections, and a flushed object for the third.
async fn stored_site() -> Site {
    let mut site = Site::new();
    let bucket = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../store/catalog/samples/format-1-bucket");
    let mut paths = vec![bucket.clone()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            let key = path.strip_prefix(&bucket).unwrap().to_str().unwrap();
            site.store.put(key, fs::read(&path).unwrap().into()).await.unwrap();
        }
    }
    let time = |n: i64| Timestamp::from_secs(1_767_225_601 + n % 200 * 30).0 + n / 200 * DAY;
    let row = |n: i64| format!(r#"fake shop {} {{"status":{},"id":"{n:032x}"}}"#, time(n), 200 + n % 4 * 100);
    site.written = (0..600).map(row).collect();
    site
}

#[tokio::test]
async fn days_are_rewritten_oldest_first() {
    let mut site = stored_site().await;
    // One object for each step.
    site.cluster.config.merge.job_sections_max = 1;
    let compactor = site.cluster.compactor();
    assert_eq!(progress(&compactor, "GET", "").await, [0, 18, 1, 0, 0]);
    assert_eq!(progress(&compactor, "POST", "start=2026-01-03T00:00:00Z").await, [1, 0, 1, 0, 1]);
    assert_eq!(formats(&site.cluster).await[15..], [V1, V1, V2]);
    assert_eq!(progress(&compactor, "POST", "format=2").await, [17, 1, 1, 0, 16]);
    assert_eq!(formats(&site.cluster).await[15..], [V2, V1, V2]);

    // Another compactor goes on.
    let compactor = site.cluster.compactor();
    assert_eq!(progress(&compactor, "POST", "").await, [18, 0, 1, 0, 1]);
    assert_eq!(progress(&compactor, "POST", "").await, [18, 0, 1, 0, 0]);
    compactor.run_now().await.unwrap();
    assert_eq!(progress(&compactor, "GET", "").await, [18, 0, 0, 0, 0]);
    assert_eq!((formats(&site.cluster).await, site.rows().await), (vec![V2; 18], site.written.clone()));
    assert!(site.verify().await.losses.is_empty());
}

/// Stores a `sample` as a folded object, and returns its entries.
async fn put_folded(cluster: &Cluster, sample: &'static [u8]) -> Vec<Entry> {
    let object = Bytes::from_static(sample);
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&object, object.len() as u64) else { panic!() };
    let name: Arc<str> = keys::segment_key(0, Timestamp(0), 1).into();
    cluster.catalog.store().put(&name, object).await.unwrap();
    directory.sections.into_iter().map(|section| Entry::new(name.clone(), section)).collect()
}

#[tokio::test]
async fn stored_columns_of_format_1_are_merged_with_all_their_rows() {
    let cluster = Cluster::new();
    commit(&cluster, Change::default()).await;
    let added = put_folded(&cluster, PROGRAMS).await;
    let count = added.len();
    commit(&cluster, Change { added, ..Change::default() }).await;
    let rows = async || {
        let mut rows = cluster.folded().await.concat();
        rows.sort();
        rows
    };
    let before = rows().await;
    assert_eq!(formats(&cluster).await, vec![V1; count]);
    cluster.compactor().run_now().await.unwrap();
    assert_eq!(formats(&cluster).await, [V2]);
    assert!(before.len() > 1000 && rows().await == before);
}

#[tokio::test]
async fn a_move_encodes_a_section_of_format_1_again() {
    let cluster = Cluster::new();
    commit(&cluster, Change::default()).await;
    let mut added = put_folded(&cluster, PROGRAMS).await;
    // The sections before the last are dead.
    commit(&cluster, Change { added: Vec::from_iter(added.pop()), ..Change::default() }).await;
    let rows = cluster.folded().await;
    let summary = cluster.compactor().run_now().await.unwrap();
    assert_eq!((summary.merges, summary.adopted_rows), (1, 0));
    assert_eq!((formats(&cluster).await, cluster.folded().await), (vec![V2], rows));
}

#[tokio::test]
async fn bad_requests_rewrite_nothing() {
    let site = stored_site().await;
    let compactor = site.cluster.compactor();
    for (query, status, text) in [
        ("format=1", 409, "1.3.0 is the last to write format 1"),
        ("start=yesterday", 400, "invalid start time"),
        ("start=1700000001&end=1700000000", 400, "start must be before end"),
    ] {
        let answer = call(&compactor, "POST", query).await;
        assert!(answer.0 == status && answer.1.contains(text), "{query}: {answer:?}");
    }
    assert_eq!(formats(&site.cluster).await, [V1; 18]);
}

#[tokio::test]
async fn a_damaged_object_is_reported_and_holds_up_no_other() {
    for harm in [Harm::Delete, Harm::Flip] {
        let site = stored_site().await;
        let oldest = site.cluster.content().await.entries().next().unwrap().object.clone();
        site.harm(&oldest, harm).await;
        let compactor = site.cluster.compactor();
        progress(&compactor, "POST", "").await;
        assert_eq!(progress(&compactor, "POST", "").await[..4], [2, 0, 1, 16], "{harm:?}");
    }
}

#[tokio::test]
async fn a_complete_flush_of_format_1_is_not_adopted() {
    let object = Bytes::from_static(include_bytes!("../../../../core/segment/tests/samples/complete-flush.seg"));
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&object, object.len() as u64) else { panic!() };
    let position = directory.commit.unwrap().position;
    let cluster = Cluster::new();
    cluster.catalog.register_writer(&position.writer).await.unwrap();
    cluster.catalog.store().put(&keys::log_key(&position.writer, position.seq), object).await.unwrap();
    let summary = cluster.compactor().run_now().await.unwrap();
    assert_eq!((summary.rows, summary.adopted_rows), (600, 0));
    assert_eq!(formats(&cluster).await, [V2]);
}

#[tokio::test]
async fn a_merge_of_lanes_takes_few_requests() {
    let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 0));
    let mut cluster = Cluster::on(store.clone());
    cluster.window_ns = DAY;
    let line = |i: i64| format!(r#"{{"status":{},"took":{},"id":"{}"}}"#, 200 + i % 3, i * 31 % 997, digits(i as u64));
    let lines: Vec<_> = (0..12_000).map(|i| ("t", "x", i, 1, line(i))).collect();
    cluster.flush("a", 1, &lines).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    let (rows, folded) = (cluster.folded().await, cluster.objects().await.pop_first().unwrap());
    // These copies make a merge read the whole section.
    cluster.flush("a", 2, &lines).await;
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = requests.clone();
    store.set_hook(move |operation, key| {
        counted.fetch_add(usize::from(operation == Operation::GetRange && *key == *folded), Relaxed);
        Box::pin(async {})
    });
    assert_eq!(compactor.run_now().await.unwrap().merges, 1);
    assert!((2..=10).contains(&requests.load(Relaxed)), "{requests:?} requests");
    assert_eq!(cluster.folded().await, rows);
}

#[tokio::test]
async fn damaged_runs_of_minutes_are_healed_without_a_copy() {
    is_healed_without_a_copy(Column::MINUTES).await;
}

#[tokio::test]
async fn a_damaged_full_text_index_is_built_again() {
    is_healed_without_a_copy(Column::FULL_TEXT).await;
}

#[tokio::test]
async fn a_damaged_directory_of_paths_and_damaged_copies_are_written_again() {
    is_healed_without_a_copy(Column::PATHS).await;
    is_healed_without_a_copy(Column::EXTRACTED).await;
}

async fn is_healed_without_a_copy(column: Column) {
    let mut site = Site::new();
    site.cluster.window_ns = DAY;
    site.cluster.config.field_columns = true;
    // Copies get a part of the page's size, so the lines need values that hardly compress.
    let noise = |i: i64| (23..29).map(|power| format!("{:016x}", (2 * i + 1).wrapping_pow(power))).collect::<String>();
    let line = |i: i64| format!(r#"{{"a":{{"b":{{"plan":{},"k{}":"{}"}}}}}}"#, i * i % 7, i % 400, noise(i));
    site.write_lines((1..500).map(|i| (i * i * i, line(i)))).await;
    site.round().await;
    site.delete_all("log/").await;
    let entry = site.cluster.content().await.entries().next().unwrap().clone();
    let index = site.store.get_range(&entry.object, entry.section.index.clone()).await.unwrap();
    let index = SectionIndex::decode(&entry.section, &index).unwrap();
    let chunk = index.pages()[0].chunks.iter().find(|chunk| chunk.column == column).unwrap();
    let mut body = site.store.get(&entry.object).await.unwrap().to_vec();
    body[(entry.section.data.start + chunk.offset) as usize] ^= 1;
    site.store.put(&entry.object, body.into()).await.unwrap();

    let damage = crate::inspect::inspect(&*site.store, &entry.object, std::slice::from_ref(&entry)).await.unwrap();
    assert!(damage.is_some_and(|damage| damage.extents.is_empty() && damage.cause.contains("checksum")));
    site.repair(0).await;
    assert_eq!((site.states().await, site.rows().await), (vec![LossState::Healed], site.written.clone()));
    assert_eq!(formats(&site.cluster).await, [V2]);
    assert!(site.verify().await.losses.is_empty());
}
