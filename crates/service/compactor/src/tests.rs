mod adoption;
mod capacity;
mod clock;
mod cluster;
mod copying;
mod damage;
mod deletion;
mod demoted;
mod erasure;
mod floors;
mod formats;
mod full_bucket;
mod imported;
mod metadata;
mod not_served;
mod pending;
mod preview;
mod progress;
mod reclaim;
mod recovery;
mod repair;
mod retries;
mod round_trips;
mod scrubbing;
mod sharing;
mod site;
mod sizes;
mod summaries;
mod usage;
mod walk;
pub(crate) mod window_filters;

use std::sync::atomic::Ordering;

use axum::{
    body::Body,
    http::{Request, StatusCode},
};
use skald_catalog::LogObject;
use skald_limits::ChunkEncoding;
use skald_model::Writer;
use skald_segment::Level;
use tower::ServiceExt;

use cluster::{Cluster, Line};

/// Incompressible digits that differ for each `seed`.
fn digits(seed: u64) -> String {
    (1..20).map(|k| format!("{:016x}", seed.wrapping_mul(0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(k)))).collect()
}

#[tokio::test]
async fn duplicates_become_one_row_per_tenant_and_window() {
    let cluster = Cluster::new();
    let line = |tenant, app, timestamp, arrival, text: &str| (tenant, app, timestamp, arrival, text.to_owned());
    let (one, two) = (line("t", "x", 10, 1, "one"), line("t", "x", 10, 2, "two"));
    let (late, other) = (line("t", "x", -5, 3, "late"), line("u", "y", 10, 1, "other"));
    let retry = line("t", "x", 10, 9, "one");
    cluster.flush("a", 1, &[one.clone(), two.clone(), other.clone()]).await;
    cluster.flush("b", 1, &[two.clone(), one.clone(), late.clone()]).await;
    cluster.flush("b", 2, &[other, retry]).await;
    let compactor = cluster.compactor();
    let summary = compactor.run_now().await.unwrap();
    assert_eq!((summary.folds, summary.objects, summary.sections, summary.generation), (1, 3, 3, 1));
    assert_eq!((summary.rows, summary.duplicates), (8, 4));
    let expect = [vec!["t x -5 late"], vec!["t x 10 one", "t x 10 two"], vec!["u y 10 other"]];
    assert_eq!(cluster.folded().await, expect);
    let content = cluster.content().await;
    let objects: Vec<_> = content.entries().map(|entry| entry.object.clone()).collect();
    assert!(objects.windows(2).all(|w| w[0] == w[1]), "small sections share an object: {objects:?}");
    let sources: Vec<_> = content.entries().map(|entry| entry.section.sources.len()).collect();
    assert_eq!(sources, [1, 2, 2]);
    assert_eq!(compactor.run_now().await.unwrap().folds, 0, "nothing is left to do");
    compactor.shutdown().await;
    assert!(compactor.run_now().await.is_err());
}

#[tokio::test]
async fn a_window_larger_than_a_slice_is_folded_in_order() {
    let cluster = Cluster::new();
    let filler = "x".repeat(1 << 20);
    let lines: Vec<Line> =
        (0..80u64).map(|i| ("t", "big", (i * 7 % 80) as i64, i, format!("{:02} {filler}", i * 7 % 80))).collect();
    cluster.flush("a", 1, &lines).await;
    cluster.flush("b", 1, &lines[20..]).await;
    let summary = cluster.compactor().run_now().await.unwrap();
    assert_eq!((summary.rows, summary.duplicates), (140, 60));
    let rows: Vec<String> =
        cluster.folded().await.concat().iter().map(|row| row[..row.len() - filler.len()].to_owned()).collect();
    let expect: Vec<String> = (0..80).map(|i| format!("t big {i} {i:02} ")).collect();
    assert_eq!(rows, expect);
}

#[tokio::test]
async fn concurrent_compactors_fold_an_object_once() {
    let cluster = Cluster::new();
    let (first, second) = (cluster.compactor(), cluster.compactor());
    for seq in 1..=4 {
        cluster.flush("a", seq, &[("t", "x", seq as i64, seq, format!("line {seq}"))]).await;
        let (a, b) = tokio::join!(first.run_now(), second.run_now());
        assert_eq!(a.unwrap().folds + b.unwrap().folds, 1, "an object is folded once");
    }
    assert_eq!(cluster.folded().await.concat().len(), 4);
}

#[tokio::test]
async fn logs_of_writers_that_left_are_sealed_after_a_while() {
    let cluster = Cluster::new();
    cluster.flush("gone", 1, &[("t", "x", 1, 1, "line".into())]).await;
    cluster.flush("here", 1, &[("t", "x", 1, 1, "line".into())]).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    cluster.join("here");
    let gone = Writer::new("gone").unwrap();
    // seconds, whether the log has ended by then
    for (at, sealed) in [(10, false), (3609, false), (3610, true)] {
        cluster.seconds.store(at, Ordering::Relaxed);
        compactor.run_now().await.unwrap();
        let next = cluster.catalog.log_object(&gone, 2).await.unwrap();
        assert_eq!(matches!(next, Some(LogObject::Seal)), sealed, "at {at}");
    }
    let root = cluster.content().await.root().clone();
    assert!(root.ended.contains(&gone) && root.ended.len() == 1);
    assert_eq!(root.consumed.get(&gone), 2);
}

#[tokio::test]
async fn ingesters_sealed_during_their_absence_are_marked_in_the_ring() {
    let cluster = Cluster::new();
    cluster.flush("gone", 1, &[("t", "x", 1, 1, "line".into())]).await;
    let (first, second) = (cluster.compactor(), cluster.compactor());
    ["here", "gone", "idle"].into_iter().for_each(|id| cluster.join_with(id, id != "gone"));
    cluster.forget("gone");
    cluster.forget("idle");
    // The first compactor does not run again until near the end.
    first.run_now().await.unwrap();
    // Runs the second compactor at `at` seconds, and returns the ingesters that the ring counts as missing.
    let missed = async |at: u64| {
        cluster.seconds.store(at, Ordering::Relaxed);
        second.run_now().await.unwrap();
        cluster.missed()
    };
    assert_eq!(missed(10).await, ["gone", "idle"]);
    assert_eq!(missed(3609).await, ["gone", "idle"]);
    assert_eq!(missed(3610).await, ["idle"], "its empty log was not tracked yet");
    // After returning with a sealed log, it may have accepted rows. Its earlier absence must not count.
    cluster.join("gone");
    cluster.forget("gone");
    first.run_now().await.unwrap();
    assert_eq!(missed(3611).await, ["gone", "idle"]);
    assert_eq!(missed(7210).await, ["gone", "idle"]);
    assert!(missed(7211).await.is_empty());
}

#[tokio::test]
async fn the_run_route_returns_a_summary() {
    let cluster = Cluster::new();
    let compactor = cluster.compactor();
    let post = || Request::post("/compactor/run").body(Body::empty()).unwrap();
    let status = compactor.router().oneshot(post()).await.unwrap().status();
    assert_eq!(status, StatusCode::NO_CONTENT);
    cluster.flush("a", 1, &[("t", "x", 1, 1, "line".into())]).await;
    let response = compactor.router().oneshot(post()).await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    let body = axum::body::to_bytes(response.into_body(), 1000).await.unwrap();
    let text = String::from_utf8(body.to_vec()).unwrap();
    assert!(text.contains(r#""folds":1"#) && text.contains(r#""generation":1"#), "{text}");
}

#[tokio::test]
async fn runs_of_a_window_become_one_and_late_rows_join_it() {
    let cluster = Cluster::new();
    // Incompressible lines, so that a few rows are much smaller than many.
    let line = |i: u64| ("t", "x", 10 + i as i64, i, digits(i + 1));
    let lines = |range: std::ops::Range<u64>| range.map(line).collect::<Vec<Line>>();
    let compactor = cluster.compactor();
    // range of lines, and how many are new: a client's retries arrive in another flush
    for (seq, (range, new)) in
        [(0..200, 200), (150..400, 200), (399..401, 1), (0..1, 0), (400..403, 2)].into_iter().enumerate()
    {
        let before: usize = cluster.folded().await.iter().map(Vec::len).sum();
        cluster.flush("a", seq as u64 + 1, &lines(range)).await;
        compactor.run_now().await.unwrap();
        let content = cluster.content().await;
        let sections: Vec<_> = content.entries().map(|entry| &entry.section).collect();
        assert!(sections.iter().all(|a| a.run_id == sections[0].run_id), "all rows belong to one run");
        assert_eq!(sections.iter().map(|section| section.rows).sum::<u64>() as usize, before + new, "flush {seq}");
    }
    let levels: Vec<_> = cluster.content().await.entries().map(|entry| entry.section.level).collect();
    assert_eq!(levels, [Level::FOLDED, Level::LATE, Level::LATE]);
    let mut rows = cluster.folded().await.concat();
    rows.sort();
    let mut expect: Vec<String> = lines(0..403).iter().map(|l| format!("t x {} {}", l.2, l.4)).collect();
    expect.sort();
    assert_eq!(rows, expect);
    assert!(compactor.run_now().await.unwrap().is_idle());
}

#[tokio::test]
async fn fields_become_columns_where_that_is_switched_on() {
    for field_columns in [false, true] {
        let mut cluster = Cluster::new();
        cluster.config.field_columns = field_columns;
        let lines: Vec<Line> = (0..50)
            .map(|i| ("t", "x", i, i as u64, format!("level=info took={}ms msg=\"is done\"", i * i * 7919 % 1000)))
            .collect();
        cluster.flush("a", 1, &lines).await;
        cluster.compactor().run_now().await.unwrap();
        let encodings = cluster.line_encodings().await;
        assert_eq!(encodings[0].contains("columns"), field_columns, "{encodings:?}");
        let expect = lines.iter().map(|line| format!("t x {} {}", line.2, line.4));
        assert!(cluster.folded().await.concat().into_iter().eq(expect));
    }
}

#[tokio::test]
async fn lines_use_the_tenants_current_codec() {
    for field_columns in [false, true] {
        let mut cluster = Cluster::new();
        cluster.config.field_columns = field_columns;
        fold_with_each_codec(&cluster).await;
    }
}

async fn fold_with_each_codec(cluster: &Cluster) {
    const DAY: i64 = 24 * 3600 * 1_000_000_000;
    let text = |i: i64| format!("msg={} request is done, and all is well", "very".repeat(i as usize));
    let line = |day: i64, i: i64| ("t", "x", day * DAY + i, i as u64, text(i));
    let cases = [
        (ChunkEncoding::Zstd, "zstd"),
        (ChunkEncoding::Lz4, "lz4"),
        (ChunkEncoding::Snappy, "snappy"),
        (ChunkEncoding::None, "none"),
    ];
    let compactor = cluster.compactor();
    for ((encoding, _), day) in cases.iter().zip(1..) {
        let lines: Vec<Line> = (0..50).map(|i| line(day, i)).collect();
        cluster.flush("a", day as u64, &lines).await;
        cluster.limits.lock().chunk_encoding = *encoding;
        compactor.run_now().await.unwrap();
    }
    let sizes = Vec::from_iter(cluster.content().await.entries().map(|entry| entry.section.stored_bytes));
    let [zstd, lz4, snappy, none] = sizes[..] else { panic!("{sizes:?}") };
    assert!(zstd < lz4 && lz4 < snappy && snappy < none, "{sizes:?}");
    // Only for text does the index name the codec.
    if !cluster.config.field_columns {
        for (encoding, (_, codec)) in cluster.line_encodings().await.iter().zip(cases) {
            assert!(encoding.ends_with(&format!("/{codec}")), "{encoding}: expected {codec}");
        }
    }
    let rows = cluster.folded().await.concat();
    assert_eq!(rows.len(), 200);
    assert!(rows.iter().all(|row| row.ends_with("request is done, and all is well")), "{}", rows[0]);
}

#[tokio::test]
async fn a_backfilled_year_becomes_one_section_per_day() {
    const HOUR: i64 = 3600 * 1_000_000_000;
    let mut cluster = Cluster::new();
    cluster.window_ns = 2 * HOUR;
    let row = |i: i64| ("t", "x", i * 6 * HOUR, i as u64, format!("line {i}"));
    let year: Vec<Line> = (0..4 * 365).map(row).collect();
    cluster.flush("a", 1, &year).await;
    // The client got no response and sends half of the rows again.
    cluster.flush("b", 1, &year[..730]).await;
    let compactor = cluster.compactor();
    let summary = compactor.run_now().await.unwrap();
    assert_eq!((summary.folds, summary.merges, summary.sections), (1, 0, 365), "every row is written once");
    assert_eq!(cluster.content().await.entries().count(), 365);
    let expect: Vec<String> = year.iter().map(|line| format!("t x {} {}", line.2, line.4)).collect();
    assert_eq!(cluster.folded().await.concat(), expect);
    assert!(compactor.run_now().await.unwrap().is_idle());
}
