//! The segment format that jobs write, and the rewrite of older days.

use std::sync::Arc;

use axum::{
    body::{Body, to_bytes},
    http::Request,
};
use bytes::Bytes;
use serde_json::Value;
use skald_blob::{BlobStore, MemoryStore, MeteredStore, Operation};
use skald_catalog::{Change, Entry, LossState, format_range, keys};
use skald_model::{
    SegmentFormat::{self, V1, V2},
    Timestamp,
};
use skald_segment::{Column, Directory, Located, SectionIndex, WriterOptions};
use tower::ServiceExt;

use super::{
    cluster::{Cluster, Line},
    digits,
    site::{Harm, Site},
    summaries::commit,
};
use crate::Compactor;

const DAY: i64 = 24 * 3600 * 1_000_000_000;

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

/// Returns a site with three days in `format`, each in an object of its own.
async fn three_days(format: SegmentFormat) -> Site {
    let mut site = Site::new();
    site.cluster.set_format(format);
    for day in [2, 0, 1] {
        site.write((0..20).map(|i| day * DAY + i)).await;
        site.round().await;
    }
    site
}

#[tokio::test]
async fn days_are_rewritten_oldest_first_in_either_direction() {
    for (old, new) in [(V1, V2), (V2, V1)] {
        let mut site = three_days(old).await;
        site.write([3 * DAY]).await;
        assert_eq!(site.cluster.catalog.latest_format(&*site.cluster.content().await).await.unwrap(), old);
        site.cluster.set_format(new);
        // One object for each step.
        site.cluster.config.merge.job_sections_max = 1;
        let compactor = site.cluster.compactor();
        assert_eq!(progress(&compactor, "GET", "").await, [0, 3, 1, 0, 0]);
        assert_eq!(progress(&compactor, "POST", "start=1970-01-03T00:00:00Z").await, [1, 0, 1, 0, 1]);
        assert_eq!(formats(&site.cluster).await, [old, old, new]);
        assert_eq!(progress(&compactor, "POST", &format!("format={new}")).await, [2, 1, 1, 0, 1]);
        assert_eq!(formats(&site.cluster).await, [new, old, new]);

        // Another compactor goes on.
        let compactor = site.cluster.compactor();
        assert_eq!(progress(&compactor, "POST", "").await, [3, 0, 1, 0, 1]);
        assert_eq!(progress(&compactor, "POST", "").await, [3, 0, 1, 0, 0]);
        compactor.run_now().await.unwrap();
        assert_eq!(progress(&compactor, "GET", "").await, [4, 0, 0, 0, 0]);
        assert_eq!((formats(&site.cluster).await, site.rows().await), (vec![new; 4], site.written.clone()));
        assert_eq!(site.cluster.catalog.latest_format(&*site.cluster.content().await).await.unwrap(), new);
        assert!(site.verify().await.losses.is_empty());
    }
}

#[tokio::test]
async fn stored_columns_of_format_1_are_merged_with_all_their_rows() {
    let object = Bytes::from_static(include_bytes!("../../../../core/segment/tests/samples/format-1-programs.seg"));
    let Ok(Located::Directory(directory)) = Directory::locate(&object, object.len() as u64) else { panic!() };
    let mut cluster = Cluster::new();
    cluster.set_format(V2);
    commit(&cluster, Change::default()).await;
    assert_eq!(cluster.catalog.latest_format(&*cluster.content().await).await.unwrap(), V2, "an empty catalog");
    let name: Arc<str> = keys::segment_key(0, Timestamp(0), 1).into();
    cluster.catalog.store().put(&name, object).await.unwrap();
    let added = Vec::from_iter(directory.sections.into_iter().map(|section| Entry::new(name.clone(), section)));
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
async fn bad_requests_rewrite_nothing() {
    let mut site = three_days(V1).await;
    site.cluster.set_format(V2);
    let compactor = site.cluster.compactor();
    for (query, status, text) in [
        ("format=1", 409, "compactor.segment_format"),
        ("start=yesterday", 400, "invalid start time"),
        ("start=1700000001&end=1700000000", 400, "start must be before end"),
    ] {
        let answer = call(&compactor, "POST", query).await;
        assert!(answer.0 == status && answer.1.contains(text), "{query}: {answer:?}");
    }
    assert_eq!(formats(&site.cluster).await, [V1; 3]);
}

#[tokio::test]
async fn a_damaged_object_is_reported_and_holds_up_no_other() {
    for harm in [Harm::Delete, Harm::Flip] {
        let mut site = three_days(V2).await;
        let oldest = site.cluster.content().await.entries().next().unwrap().object.clone();
        site.harm(&oldest, harm).await;
        site.cluster.set_format(V1);
        let compactor = site.cluster.compactor();
        progress(&compactor, "POST", "").await;
        assert_eq!(progress(&compactor, "POST", "").await[..4], [2, 0, 0, 1], "{harm:?}");
    }
}

#[tokio::test]
async fn only_sections_of_the_written_format_are_adopted() {
    let lines: Vec<Line> = (0..30).map(|i| ("t", "x", i, 1, i.to_string().repeat(50_000))).collect();
    for (flushed, written) in [(V1, V1), (V1, V2), (V2, V1), (V2, V2)] {
        let mut cluster = Cluster::new();
        cluster.set_format(written);
        cluster.flush_options = WriterOptions::complete(true).in_format(flushed);
        cluster.flush("a", 1, &lines).await;
        let summary = cluster.compactor().run_now().await.unwrap();
        assert_eq!(summary.adopted_rows, if flushed == written { 30 } else { 0 }, "{flushed} to {written}");
        assert_eq!(formats(&cluster).await, [written]);
    }
}

#[tokio::test]
async fn a_merge_of_lanes_takes_few_requests() {
    let store = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
    let mut cluster = Cluster::on(store.clone());
    cluster.set_format(V2);
    cluster.window_ns = DAY;
    let line = |i: i64| format!(r#"{{"status":{},"took":{},"id":"{}"}}"#, 200 + i % 3, i * 31 % 997, digits(i as u64));
    cluster.flush("a", 1, &(0..12_000).map(|i| ("t", "x", i, 1, line(i))).collect::<Vec<_>>()).await;
    cluster.compactor().run_now().await.unwrap();
    let rows = cluster.folded().await;
    cluster.set_format(V1);
    let before = store.stats().of(Operation::GetRange).requests;
    assert_eq!(progress(&cluster.compactor(), "POST", "").await, [1, 0, 0, 0, 1]);
    let requests = store.stats().of(Operation::GetRange).requests - before;
    assert!(requests <= 10, "{requests} requests");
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
    site.cluster.set_format(V2);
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
