//! Folds adopt complete sections without copies, and store the same rows as a merge of everything.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use axum::{
    body::{Body, to_bytes},
    http::Request,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use skald_blob::Operation;
use skald_catalog::{Entry, keys};
use skald_limits::{ChunkEncoding, Period, StreamRetention};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp, Writer};
use skald_segment::{
    Codec, Directory, DirectoryRead, SectionEntry, SectionIndex, SectionKey, WriterOptions, sort_rows, verify,
};
use tower::ServiceExt;

use super::{
    cluster::{Cluster, NOW_MS},
    copying::final_round,
    deletion::delete_api,
    imported::{PUSHED, import, key, rows},
    site::Site,
};
use crate::rewrite::{CopyProbe, Input};

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.flush_options = WriterOptions::complete(true);
    cluster
}

/// Flushes `texts` with one more row of a stream of its own, which makes the section large.
async fn flush_large(cluster: &Cluster, id: &str, texts: &[&str]) {
    let rows = rows(texts, PUSHED);
    let mut padding = RowsBuilder::new();
    let value = vec![b' '; 2 << 20];
    let labels = Labels::from_pairs([("app", "padding"), ("writer", id)]);
    padding.push(&labels, Timestamp(rows.timestamps[0]), PUSHED, b"", [("value", &value[..])]);
    cluster.flush_rows(id, 1, [(key(), sort_rows(vec![rows, padding.finish()]).into_rows())]).await;
}

/// Returns the folded rows without the padding, sorted.
async fn folded(cluster: &Cluster) -> Vec<String> {
    let mut rows = cluster.folded().await.concat();
    rows.retain(|row| !row.contains("padding"));
    rows.sort();
    rows
}

async fn flushed(cluster: &Cluster, id: &str) -> Entry {
    let key = keys::log_key(&Writer::new(id).unwrap(), 1);
    let bytes = cluster.catalog.store().get(&key).await.unwrap();
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&bytes, bytes.len() as u64) else {
        panic!("{key}")
    };
    Entry::flushed(&key.into(), &directory.sections[0])
}

#[tokio::test]
async fn exactly_the_complete_sections_without_copies_are_adopted() {
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        // Neighbours overlap in time, and often share a timestamp. Now and then they share a row.
        let mut sections: Vec<Vec<String>> = vec![Vec::new(); 5];
        for (start, texts) in (0..).step_by(4).zip(&mut sections) {
            for at in start..start + 8 {
                texts.push(format!("{} - {at} {} -", random.random_range(0..2), random.random_range(0..6)));
            }
        }
        let mut adopting = cluster();
        let merging = Cluster::new();
        let mut expect = 0;
        for (number, own) in sections.iter().enumerate() {
            let id = format!("w{number}");
            let texts: Vec<&str> = own.iter().map(String::as_str).collect();
            merging.flush_rows(&id, 1, [(key(), rows(&texts, PUSHED))]).await;
            let is_complete = random.random_bool(0.7);
            adopting.flush_options = if is_complete { WriterOptions::complete(true) } else { WriterOptions::default() };
            adopting.flush_rows(&id, 1, [(key(), rows(&texts, PUSHED))]).await;
            if is_complete && sections.iter().flatten().filter(|text| own.contains(text)).count() == own.len() {
                expect += own.len() as u64;
            }
        }
        let summary = adopting.compactor().run_now().await.unwrap();
        merging.compactor().run_now().await.unwrap();
        assert_eq!(folded(&adopting).await, folded(&merging).await, "seed {seed}");
        assert_eq!((summary.adopted_rows, summary.merges), (expect, 0), "seed {seed}");
    }
}

#[tokio::test]
async fn each_retention_class_of_a_flush_is_adopted() {
    let cluster = cluster();
    let rule = StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::days(50_000) };
    cluster.limits.lock().retention_stream = vec![rule];
    let large = format!("a - 1 {} -", "x".repeat(2 << 20));
    cluster.flush_rows("i", 1, [(key(), rows(&[&large], PUSHED)), (key(), rows(&["b - 1 y -"], PUSHED))]).await;
    assert_eq!(cluster.compactor().run_now().await.unwrap().adopted_rows, 2);
}

#[tokio::test]
async fn a_large_fold_takes_requests_for_its_objects_and_not_for_their_sections() {
    let padding = vec![b' '; 1 << 20];
    let mut requests = Vec::new();
    // The second fold has more bytes than every task may fetch at a time.
    for sections in [2, 12] {
        let Site { mut cluster, store, .. } = Site::new();
        cluster.flush_options = WriterOptions { codec: Codec::None, ..WriterOptions::complete(true) };
        cluster.limits.lock().chunk_encoding = ChunkEncoding::None;
        for seq in 1..=3 {
            let section = |number: i64| {
                let (mut rows, at) = (RowsBuilder::new(), Timestamp(seq * 100 + number));
                rows.push(&Labels::from_pairs([("app", "a")]), at, PUSHED, b"line", [("padding", &padding[..])]);
                (key(), rows.finish())
            };
            cluster.flush_rows("i", seq as u64, (0..sections).map(section)).await;
        }
        let counts: Arc<[AtomicU64; 2]> = Arc::default();
        let counted = counts.clone();
        store.set_hook(move |operation, key| {
            let place = ["log/", "seg/"].iter().position(|prefix| key.starts_with(prefix));
            if let Some(place) = place
                && operation == Operation::GetRange
            {
                counted[place].fetch_add(1, Relaxed);
            }
            Box::pin(async {})
        });
        assert_eq!(cluster.compactor().run_now().await.unwrap().adopted_rows, 3 * sections as u64);
        requests.push(counts.each_ref().map(|count| count.load(Relaxed)));
    }
    let [[few, _], [flushed, packed]] = requests[..] else { panic!("{requests:?}") };
    assert_eq!(flushed, few);
    // The summary and the window filters read the indexes with one request each, and the latter each section's text filters.
    assert!((2..=2 + 36).contains(&packed), "{packed}");
}

#[tokio::test]
async fn a_section_that_the_fold_would_change_is_encoded_again() {
    // The cause, the adopted rows, and the stored ones without the padding.
    for (cause, expect) in [
        ("none", (3, 2)),
        ("no filters", (0, 2)),
        ("codec", (0, 2)),
        ("no columns", (0, 2)),
        ("classes", (0, 2)),
        ("expired", (0, 0)),
        ("delete", (0, 1)),
        ("import", (0, 2)),
        ("variant", (0, 2)),
    ] {
        let mut cluster = cluster();
        let compactor = cluster.compactor();
        let rule = StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::days(50_000) };
        match cause {
            "no filters" => cluster.flush_options = WriterOptions::default(),
            "codec" => cluster.limits.lock().chunk_encoding = ChunkEncoding::Lz4,
            "no columns" => cluster.flush_options = WriterOptions::complete(false),
            "classes" => cluster.limits.lock().retention_stream = vec![rule],
            "expired" => {
                cluster.limits.lock().retention_period = Period::days(1);
                // A compactor reads the bucket's time once it has a section that may expire.
                cluster.flush_rows("j", 1, [(key(), rows(&["c - 1 z -"], PUSHED))]).await;
                compactor.run_now().await.unwrap();
            }
            "delete" => {
                let request = "query=%7Bapp=%22b%22%7D&start=1970-01-01T00:00:00Z";
                assert_eq!(delete_api(&compactor, "POST", request).await.0, 204);
                // The request is due only once the compactor has read the bucket's time.
                compactor.run_now().await.unwrap();
            }
            "import" => import(&cluster, &["b - 6 y -"]).await,
            "variant" => cluster.flush_rows("j", 1, [(key(), rows(&["a pod=__demoted__ 5 x pod=1"], PUSHED))]).await,
            _ => {}
        }
        flush_large(&cluster, "i", &["a pod=1 5 x -", "b - 6 y -"]).await;
        let summary = compactor.run_now().await.unwrap();
        assert_eq!((summary.adopted_rows, folded(&cluster).await.len()), expect, "{cause}");
    }
}

/// Returns an offset in `object` at which a flipped bit damages the histogram alone.
fn within_histogram(section: &SectionEntry, object: &[u8]) -> usize {
    let region = section.index.start as usize..section.index.end as usize;
    let hits = |at: &usize| {
        let mut index = object[region.clone()].to_vec();
        index[at - region.start] ^= 1;
        SectionIndex::decode(section, &index.into()).is_ok_and(|index| index.histogram().is_err())
    };
    region.clone().rfind(hits).unwrap()
}

#[tokio::test]
async fn damage_is_not_copied_into_a_pack() {
    for is_in_page in [true, false] {
        let cluster = cluster();
        flush_large(&cluster, "i", &["a - 5 x -"]).await;
        let store = cluster.catalog.store();
        let Entry { object, section, .. } = flushed(&cluster, "i").await;
        let mut bytes = store.get(&object).await.unwrap().to_vec();
        let at = if is_in_page { section.data.start as usize } else { within_histogram(&section, &bytes) };
        bytes[at] ^= 1;
        store.put(&object, bytes.into()).await.unwrap();
        let summary = cluster.compactor().run_now().await.unwrap();
        assert_eq!(summary.adopted_rows, 0);
        assert_eq!(cluster.content().await.root().losses.len(), usize::from(is_in_page));
        assert_eq!(folded(&cluster).await.len(), usize::from(!is_in_page));
        for pack in cluster.objects().await {
            assert_eq!(verify(&store.get(&pack).await.unwrap()).faults, []);
        }
    }
}

#[tokio::test]
async fn the_probe_tells_copies_from_interleaved_rows() {
    let cluster = cluster();
    let mut probe = CopyProbe::default();
    for (id, texts, expect) in [
        ("i", ["a - 1 x -", "a - 5 x -"], false),
        ("j", ["a - 3 x -", "a - 5 y -"], false),
        ("k", ["a - 5 x -", "a - 9 x -"], true),
    ] {
        flush_large(&cluster, id, &texts).await;
        let new = vec![Input::from(flushed(&cluster, id).await)];
        assert_eq!(probe.finds_copies(cluster.catalog.store(), new).await.unwrap(), expect, "{id}");
    }
}

/// Returns whether each folded section has a full-text index, after the length of its window in hours.
async fn windows(cluster: &Cluster) -> Vec<(u64, bool)> {
    let mut windows = Vec::new();
    for Entry { object, section, .. } in cluster.content().await.entries() {
        let bytes = cluster.catalog.store().get(object).await.unwrap();
        let index = bytes.slice(section.index.start as usize..section.index.end as usize);
        let is_indexed = SectionIndex::decode(section, &index).unwrap().full_text().is_some();
        windows.push((section.key.window_len / HOUR_NS as u64, is_indexed));
    }
    windows
}

const HOUR_NS: i64 = 3_600_000_000_000;

/// A section of 3 MB in 50 streams, in one hour of the day before yesterday.
fn hour_of_pods(hour: i64) -> (SectionKey, Rows) {
    hour_of(hour, 100..150, 0)
}

/// The same in these `apps`. The `offset` is 0 for even timestamps, and 1 for odd ones.
fn hour_of(hour: i64, apps: Range<i64>, offset: i64) -> (SectionKey, Rows) {
    let rows_of_app = 10_000 / (apps.end - apps.start);
    let day = (NOW_MS as i64 / 86_400_000 - 2) * 24 * HOUR_NS;
    let mut rows = RowsBuilder::new();
    for number in 0..10_000 {
        let labels = Labels::from_pairs([("app", (apps.start + number / rows_of_app).to_string())]);
        let line = format!("request {} {}", number * 7919 % 100_003, "was served in time ".repeat(15));
        rows.push(
            &labels,
            Timestamp(day + hour * HOUR_NS + number % rows_of_app * 2 + offset),
            PUSHED,
            line.as_bytes(),
            [],
        );
    }
    let window_start = Timestamp(day + hour / 2 * 2 * HOUR_NS);
    (SectionKey { window_start, window_len: 2 * HOUR_NS as u64, ..key() }, rows.finish())
}

#[tokio::test]
async fn a_backfill_of_many_pods_keeps_its_windows_and_each_gets_a_full_text_index() {
    let mut cluster = cluster();
    cluster.config.merge.short_range_bytes_max = 1 << 20;
    cluster.flush_rows("i", 1, [hour_of_pods(0), hour_of_pods(2)]).await;
    cluster.flush_rows("i", 2, [hour_of_pods(3)]).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    assert_eq!(windows(&cluster).await, [(2, true), (2, false), (2, false)], "two flushes wait for their merge");
    for status in [200, 204] {
        let request = Request::post("/compactor/run?final=true").body(Body::empty()).unwrap();
        assert_eq!(compactor.router().oneshot(request).await.unwrap().status(), status);
        assert_eq!(windows(&cluster).await, [(2, true), (2, true)]);
    }
}

#[tokio::test]
async fn a_backfill_whose_flushes_overlap_is_merged_once() {
    // The apps of the second flush, and the windows. One window suits 8 streams, but not 16.
    for (apps, expect) in [(100..108, &[(24, true)][..]), (108..116, &[(2, true), (2, true)])] {
        let mut cluster = cluster();
        cluster.config.merge.short_range_bytes_max = 1 << 20;
        cluster.flush_rows("i", 1, [0, 2].map(|hour| hour_of(hour, 100..108, 0))).await;
        cluster.flush_rows("i", 2, [0, 2].map(|hour| hour_of(hour, apps.clone(), 1))).await;
        assert_eq!(cluster.compactor().run_now().await.unwrap().adopted_rows, 40_000);
        assert_eq!(final_round(&cluster, "rows").await, 40_000, "{apps:?}");
        assert_eq!(windows(&cluster).await, expect);
    }
}

#[tokio::test]
async fn the_fold_joins_the_small_sections_of_a_day_that_has_one_flush() {
    let cluster = cluster();
    let later = SectionKey { window_start: Timestamp(1000), ..key() };
    cluster.flush_rows("i", 1, [(key(), rows(&["a - 1 x -"], PUSHED)), (later, rows(&["a - 1001 x -"], PUSHED))]).await;
    let summary = cluster.compactor().run_now().await.unwrap();
    assert_eq!((summary.sections, summary.adopted_rows, summary.merges), (1, 0, 0));
}

#[tokio::test]
async fn a_move_copies_an_encoded_section_unless_it_has_several_periods() {
    let rule = StreamRetention { selector: "{app=\"100\"}".into(), priority: 1, period: Period::days(50_000) };
    for (rules, copied) in [(vec![], 10_000), (vec![rule], 0)] {
        let mut cluster = cluster();
        cluster.config.merge.short_range_bytes_max = 1 << 20;
        cluster.flush_rows("i", 1, [hour_of_pods(0), hour_of_pods(2)]).await;
        cluster.flush_rows("i", 2, [hour_of_pods(3)]).await;
        cluster.compactor().run_now().await.unwrap();
        let before = folded(&cluster).await;

        // The merge of the second window leaves the first one alone in its object.
        cluster.limits.lock().retention_stream = rules;
        let request = Request::post("/compactor/run?final=true").body(Body::empty()).unwrap();
        let body = cluster.compactor().router().oneshot(request).await.unwrap().into_body();
        let summary: serde_json::Value = serde_json::from_slice(&to_bytes(body, 1 << 16).await.unwrap()).unwrap();
        assert_eq!([&summary["merges"], &summary["adopted_rows"]], [2, copied], "{summary}");
        assert!(before.len() == 30_000 && folded(&cluster).await == before);
        assert_eq!(windows(&cluster).await[0], (2, true));
    }
}
