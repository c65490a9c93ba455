//! Merges copy the large sections of earlier merges, and store the same rows as if they had encoded everything.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use axum::{
    body::{Body, to_bytes},
    http::Request,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use skald_catalog::{Entry, plan_merges};
use skald_limits::{ChunkEncoding, Period, StreamRetention};
use skald_model::Timestamp;
use skald_segment::{WriterOptions, verify};
use tokio::time::timeout;
use tower::ServiceExt;

use super::{
    cluster::{Cluster, FIRST_PAGE_BYTE, Line},
    deletion::delete_api,
};

const DAY: i64 = 86_400_000_000_000;

/// A cluster in which a section of a few rows counts as large.
fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.config.merge.copy_bytes_min = 0;
    cluster.config.merge.copy_stream_bytes_min = 0;
    cluster
}

/// A line at each of the `times`, in two streams. Lines with the same time and `text` are duplicates.
fn lines(times: Range<i64>, text: &str) -> Vec<Line> {
    let line = |at: i64| {
        let note = format!("{}{}", "ab".repeat(at as usize % 40), "cd".repeat(at as usize % 37));
        ("t", ["a", "b"][at as usize % 2], at, 1, format!("level=info text={text} note={note}"))
    };
    times.map(line).collect()
}

fn shown(lines: &[Line]) -> BTreeSet<String> {
    lines.iter().map(|(tenant, app, at, _, text)| format!("{tenant} {app} {at} {text}")).collect()
}

async fn assert_stored(cluster: &Cluster, expect: &BTreeSet<String>, case: &str) {
    let mut stored = cluster.folded().await.concat();
    stored.sort();
    assert!(stored.iter().eq(expect), "{case}: {} rows for {}", stored.len(), expect.len());
}

/// Runs a round with the merges that would wait for further folds, and returns a `counter` of its summary.
pub(super) async fn final_round(cluster: &Cluster, counter: &str) -> u64 {
    let request = Request::post("/compactor/run?final=true").body(Body::empty()).unwrap();
    let response = timeout(Duration::from_mins(10), cluster.compactor().router().oneshot(request)).await;
    let response = response.expect("the merges come to an end").unwrap();
    if response.status() == 204 {
        return 0;
    }
    assert_eq!(response.status(), 200);
    let summary: serde_json::Value =
        serde_json::from_slice(&to_bytes(response.into_body(), 1 << 16).await.unwrap()).unwrap();
    summary[counter].as_u64().unwrap()
}

#[tokio::test]
async fn a_section_is_copied_only_if_encoding_would_neither_drop_nor_change_anything() {
    // The cause, and the copied rows. The earlier section has 300, and the later one 200.
    for (cause, expect) in [
        ("none", 500),
        ("same times", 500),
        ("lz4 throughout", 500),
        ("duplicate", 0),
        ("small", 300),
        ("small streams", 300),
        ("from lz4", 200),
        ("from none", 200),
        ("to lz4", 200),
        ("to none", 200),
        ("from text", 200),
        ("to text", 200),
    ] {
        let mut cluster = cluster();
        let (before, after) = match cause {
            "lz4 throughout" => (ChunkEncoding::Lz4, ChunkEncoding::Lz4),
            "from lz4" => (ChunkEncoding::Lz4, ChunkEncoding::Zstd),
            "from none" => (ChunkEncoding::None, ChunkEncoding::Zstd),
            "to lz4" => (ChunkEncoding::Zstd, ChunkEncoding::Lz4),
            "to none" => (ChunkEncoding::Zstd, ChunkEncoding::None),
            _ => (ChunkEncoding::Zstd, ChunkEncoding::Zstd),
        };
        let earlier = lines(0..300, "x");
        let later = match cause {
            "same times" => lines(100..300, "y"),
            "duplicate" => lines(299..499, "x"),
            _ => lines(300..500, "x"),
        };
        cluster.limits.lock().chunk_encoding = before;
        cluster.config.field_columns = cause != "from text";
        cluster.flush("i", 1, &earlier).await;
        cluster.compactor().run_now().await.unwrap();

        let raw_bytes = cluster.content().await.entries().next().unwrap().section.raw_bytes;
        match cause {
            "small" => cluster.config.merge.copy_bytes_min = raw_bytes,
            "small streams" => cluster.config.merge.copy_stream_bytes_min = raw_bytes / 2,
            _ => {}
        }
        cluster.limits.lock().chunk_encoding = after;
        cluster.config.field_columns = cause != "to text";
        cluster.flush("i", 2, &later).await;
        let summary = cluster.compactor().run_now().await.unwrap();
        assert_eq!((summary.merges, summary.adopted_rows), (1, expect), "{cause}");
        assert_stored(&cluster, &shown(&[earlier, later].concat()), cause).await;
        assert_eq!(final_round(&cluster, "merges").await, 0, "{cause}");
    }
}

#[tokio::test]
async fn no_expired_or_deleted_row_is_copied() {
    for cause in ["none", "expired", "class", "deleted"] {
        let mut cluster = cluster();
        cluster.window_ns = i64::MAX / 2;
        let now = cluster.catalog.store_time_ms().await.unwrap() * 1_000_000;
        // Too little of the section expires for retention to rewrite it.
        let mut all = [lines(now - 40 * DAY..now - 40 * DAY + 2, "old"), lines(now - 600..now - 300, "x")].concat();
        cluster.flush("i", 1, &all).await;
        let compactor = cluster.compactor();
        compactor.run_now().await.unwrap();
        match cause {
            "expired" => {
                cluster.limits.lock().retention_period = Period::days(35);
                all.drain(..2);
            }
            "class" => {
                let rule = StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::days(35) };
                cluster.limits.lock().retention_stream = vec![rule];
                all.remove(1);
            }
            "deleted" => {
                let request = "query=%7Bapp=~%22a%7Cb%22%7D%7C=%22old%22&start=1970-01-01T00:00:00Z";
                assert_eq!(delete_api(&compactor, "POST", request).await.0, 204);
                all.drain(..2);
            }
            _ => {}
        }
        let later = lines(now - 300..now - 100, "x");
        cluster.flush("i", 2, &later).await;
        let summary = compactor.run_now().await.unwrap();
        assert_eq!((summary.merges, summary.adopted_rows == 502), (1, cause == "none"), "{cause}: {summary:?}");
        assert_stored(&cluster, &shown(&[all, later].concat()), cause).await;
    }
}

#[tokio::test]
async fn a_small_share_of_a_window_is_encoded_again() {
    let cluster = cluster();
    // The last section has a ninth of the lines, and is too large to count as late.
    for (seq, times) in [(1, 0..800), (2, 800..900)] {
        cluster.flush("i", seq, &lines(times, "x")).await;
        let summary = cluster.compactor().run_now().await.unwrap();
        assert_eq!((summary.merges, summary.adopted_rows), (seq - 1, 800 * (seq - 1)));
    }
}

#[tokio::test]
async fn copies_leave_a_window_few_enough_streams_for_its_day_to_be_joined() {
    let mut cluster = cluster();
    cluster.flush("i", 1, &lines(0..150, "x")).await;
    cluster.compactor().run_now().await.unwrap();
    // A merge can hold the indexes of twelve windows with four such sections, but not with five.
    let weight = cluster.content().await.entries().next().unwrap().section.index_weight();
    cluster.config.merge.group_streams_max = 56 * weight;
    for step in 1..6 {
        cluster.flush("i", step as u64 + 1, &lines(step * 150..(step + 1) * 150, "x")).await;
        assert!(cluster.compactor().run_now().await.unwrap().adopted_rows > 0, "step {step}");
        let weights: Vec<u64> = cluster.content().await.entries().map(|entry| entry.section.index_weight()).collect();
        assert!(weights.len() <= 4, "step {step}: {weights:?}");
    }
    assert_stored(&cluster, &shown(&lines(0..900, "x")), "copied in part").await;
}

#[tokio::test]
async fn joining_a_day_encodes_all_its_sections() {
    let cluster = cluster();
    // The second window joins the first, and the third joins the day.
    for (seq, copied) in [(1, 0), (2, 0), (3, 600)] {
        cluster.flush("i", seq, &lines(seq as i64 * 1000..seq as i64 * 1000 + 300, "x")).await;
        assert_eq!(cluster.compactor().run_now().await.unwrap().adopted_rows, copied, "window {seq}");
    }
    assert_stored(&cluster, &shown(&[1000, 2000, 3000].map(|at| lines(at..at + 300, "x")).concat()), "day").await;
}

#[tokio::test]
async fn damage_is_not_copied_by_a_merge() {
    let cluster = cluster();
    cluster.flush("i", 1, &lines(0..300, "x")).await;
    cluster.compactor().run_now().await.unwrap();
    let store = cluster.catalog.store();
    let object = cluster.objects().await.pop_first().unwrap();
    let mut bytes = store.get(&object).await.unwrap().to_vec();
    bytes[FIRST_PAGE_BYTE] ^= 1;
    store.put(&object, bytes.into()).await.unwrap();

    cluster.flush("i", 2, &lines(300..500, "x")).await;
    assert_eq!(cluster.compactor().run_now().await.unwrap().repairs, 1);
    assert_stored(&cluster, &shown(&lines(0..500, "x")), "healed").await;
    for pack in cluster.objects().await {
        assert_eq!(verify(&store.get(&pack).await.unwrap()).faults, []);
    }
}

#[tokio::test]
async fn merges_end_with_every_row_once_also_with_late_rows_and_a_compactor_that_never_copies() {
    let mut copied = 0;
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut cluster = cluster();
        cluster.config.merge.late_pieces_max = 2;
        // Merges are split into parts, whose inputs lack the copied sections.
        cluster.config.cores = 2;
        cluster.config.part_bytes = 500;
        let (mut seqs, mut written) = ([0; 3], BTreeSet::new());
        for step in 0..10 {
            for _ in 0..random.random_range(1..3) {
                // Few rows join their window as late ones. An earlier step's text may repeat some of its rows.
                let (from, count) = (random.random_range(0..800), [2, 10, 100, 200][random.random_range(0..4)]);
                let text = if random.random_bool(0.2) { random.random_range(0..=step) } else { step };
                let flushed = lines(from..from + count, &text.to_string());
                let is_complete = random.random_bool(0.5);
                cluster.flush_options = if is_complete { WriterOptions::complete(true) } else { Default::default() };
                let writer = random.random_range(0..3);
                seqs[writer] += 1;
                cluster.flush(&format!("w{writer}"), seqs[writer], &flushed).await;
                written.extend(shown(&flushed));
            }
            // Compactors of 1.3 plan and merge as if no section were large enough.
            cluster.config.merge.copy_bytes_min = if random.random_bool(0.25) { u64::MAX } else { 0 };
            let before = cluster.content().await;
            cluster.compactor().run_now().await.unwrap();
            final_round(&cluster, "merges").await;

            let (case, after) = (format!("seed {seed}, step {step}"), cluster.content().await);
            assert_stored(&cluster, &written, &case).await;
            for copy_bytes_min in [0, u64::MAX] {
                cluster.config.merge.copy_bytes_min = copy_bytes_min;
                assert_eq!(plan_merges(after.entries(), Timestamp::MAX, true, &cluster.config.merge), [], "{case}");
            }
            let is_copy = |new: &&Entry| {
                let size = |entry: &Entry| (entry.section.rows, entry.section.stored_bytes);
                before.entries().any(|old| old.section.run_id != new.section.run_id && size(old) == size(new))
            };
            copied += after.entries().filter(is_copy).count();
        }
    }
    assert!(copied > 10, "only {copied} sections were copied");
}
