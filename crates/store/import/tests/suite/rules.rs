//! Single rules of an import: deletion, retention, damage, pushed rows, windows and runs.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use skald_blob::BlobStore;
use skald_catalog::{Change, DeleteChange, DeleteRequest, MergePolicy, plan_merges};
use skald_import::{Amount, Budgets, ImportError, Share};
use skald_limits::{Limits, LimitsTable, Period, StreamRetention};
use skald_loki_writer::{DAY_NS, Entry, Format, Store, sqlite_deletes};
use skald_model::{Labels, TenantId, Timestamp};
use skald_retention::{Configured, RetentionRecord};
use skald_runtime::Clock;

use crate::world::{DAY, HOUR, NOW, TINY, World, entries};

const A: &[(&str, &str)] = &[("app", "a")];
const B: &[(&str, &str)] = &[("app", "b")];

const MS: i64 = 1_000_000;

#[tokio::test]
async fn the_report_compares_index_chunks_and_skald() {
    let mut world = World::new();
    let lines: Vec<_> = (0..10).map(|n| Entry::new(DAY + n, [b'x'; 1024])).collect();
    for replica in [&lines[..], &lines[..4], &lines[4..]] {
        world.chunk("acme", A, replica);
    }
    world.flush(true).await;
    world.settings.dry_run = true;
    let planned = world.import().await;
    assert_eq!((planned.days[0].chunk_counts.pending, planned.requests.chunk_reads), (3, 0));
    assert_eq!(world.skald.catalog.list_all("").await.unwrap(), []);

    world.settings.dry_run = false;
    let amount = |lines| Amount { streams: 1, lines, bytes: lines * 1024 };
    for (recheck, written, duplicates) in [(false, 10, 10), (false, 0, 0), (true, 0, 10)] {
        world.settings.recheck = recheck;
        let day = world.import().await.days.remove(0);
        assert_eq!([day.index, day.chunks, day.skald], [amount(20), amount(20), amount(10)]);
        assert_eq!((day.line_counts.written, day.line_counts.duplicates), (written, duplicates));
    }
}

#[tokio::test]
async fn equal_timestamps_are_ordered_by_metadata_and_then_as_written() {
    let mut world = World::new();
    let lines = [("b", "2"), ("c", "1"), ("a", "2"), ("e", "1"), ("d", "1")];
    let lines = lines.map(|(line, value)| Entry::new(DAY, line).with("k", value));
    world.chunk("acme", A, &lines);
    world.flush(true).await;
    world.import().await;
    assert_eq!(world.skald.rows().await.into_iter().flat_map(|row| row.2.line).collect::<Vec<_>>(), b"cedba");
}

#[tokio::test]
async fn lines_pushed_to_both_systems_are_not_imported() {
    let mut world = World::new();
    let line = |n: i64| Entry::new(DAY + n, "line");
    let lines = [0, 1, 2, 3].map(|n| line(n).with("a_b", "1").with("detected_level", "unknown"));
    world.chunk("acme", &[("__stream_shard__", "7"), ("app", "a")], &lines);
    world.flush(true).await;
    let pushed = |entry: Entry| ("acme".to_owned(), Labels::from_pairs(A.iter().copied()), entry);
    world.skald.fold(&pushed(line(0).with("a__b", "1").with("detected_level", "info"))).await;
    world.skald.flush(&pushed(line(1).with("a_b", "1"))).await;
    world.skald.fold(&pushed(line(2).with("a_b", "other"))).await;
    let lines = world.import().await.lines;
    assert_eq!((lines.present, lines.written), (2, 2));
}

#[tokio::test]
async fn a_service_name_that_only_skald_has_added_is_ignored() {
    let mut world = World::new();
    let lines = entries(DAY, 1, 2);
    for labels in [A, &[("app", "b"), ("service_name", "b")]] {
        world.chunk("acme", labels, &lines);
    }
    world.flush(true).await;
    for app in ["a", "b"] {
        let labels = Labels::from_pairs([("app", app), ("service_name", "z")]);
        world.skald.fold(&("acme".to_owned(), labels, lines[0].clone())).await;
    }
    let lines = world.import().await.lines;
    assert_eq!((lines.present, lines.written), (1, 3));
}

#[tokio::test]
async fn equal_lines_in_two_shards_are_both_imported() {
    let mut world = World::new();
    for shard in ["1", "2"] {
        world.chunk("acme", &[("__stream_shard__", shard), ("app", "a")], &entries(DAY, 1, 3));
        world.flush(true).await;
        world.import().await;
    }
    world.check().await;
}

#[tokio::test]
async fn delete_requests_of_both_systems_are_respected() {
    let mut world = World::new();
    for (tenant, labels) in [("acme", A), ("acme", B), ("beta", A)] {
        world.chunk(tenant, labels, &entries(DAY, MS / 2, 10));
    }
    // Both ends are inclusive, as exact nanoseconds: this covers lines 2 to 4.
    world.loki.delete("acme", r#"{app="a"} != "n=3""#, DAY / MS + 1, DAY / MS + 2);
    world.flush(false).await;
    for (line, finished_at) in [("n=7", Some(Timestamp(NOW))), ("n=8", None)] {
        let request = DeleteRequest {
            number: 0,
            tenant: TenantId::new("acme").unwrap(),
            query: format!(r#"{{app="b"}} |= "{line}""#),
            from: Timestamp(DAY),
            through: Timestamp(NOW),
            created_at: Timestamp(NOW),
            sections: 0,
            rows: 0,
            finished_at,
        };
        world.skald.commit(Change { deletes: vec![DeleteChange::Add(request)], ..Change::default() }).await;
    }
    assert_eq!(world.import().await.lines.deleted, 3);
    world.expected.retain(|(tenant, labels, entry)| {
        let row = (tenant.as_str(), labels.get("app").unwrap(), (entry.timestamp - DAY) / (MS / 2));
        !matches!(row, ("acme", "a", 2 | 4) | ("acme", "b", 7))
    });
    world.check().await;
    // The pending request has number 2, and compactors must still apply it.
    let content = world.skald.content().await;
    assert_eq!(content.entries().map(|entry| entry.deletes).collect::<Vec<_>>(), [1, 2]);
}

#[tokio::test]
async fn delete_requests_in_sqlite_are_respected_and_unreadable_ones_stop_the_import() {
    let mut world = World::new();
    world.chunk("acme", A, &entries(DAY, MS, 10));
    world.flush(true).await;
    let key = "index/delete_requests/delete_requests.sqlite.gz";
    let file = sqlite_deletes(&[("acme", r#"{app="a"}"#, 0, DAY / MS + 3)]);
    world.loki_store.put(key, file[..600].to_vec().into()).await.unwrap();
    let outcome = world.import_through(world.skald.catalog.store().clone(), world.loki_store.clone()).await;
    let error = outcome.unwrap_err().to_string();
    assert!(error.contains(key) && error.contains("--ignore-delete-requests"), "{error}");

    world.loki_store.put(key, file.into()).await.unwrap();
    assert_eq!(world.import().await.lines.deleted, 4);
}

#[tokio::test]
async fn a_line_that_either_version_of_loki_deletes_stays_out() {
    const LINES: [&str; 4] = ["paid 1 app=x", "not paid yet", "sent 2", "was sent late"];
    // A filter, and the lines that it selects in Loki 3.7 and in 4.0, as bits from the right.
    let filters = [
        (r#"|> "paid <_>""#, 0b0011_u8, 0b0001_u8),
        (r#"!> "paid <_>""#, 0b1100, 0b1110),
        (r#"|> "sent <_>""#, 0b1100, 0b0100),
        (r#"|> "<_> paid <_>""#, 0b0010, 0b0010),
        (r#"|= "late""#, 0b1000, 0b1000),
        (r#"| drop app | logfmt | app="x""#, 0b0000, 0b0001),
        (r#"| drop app | logfmt | app_extracted="x""#, 0b0001, 0b0000),
        (r#"| drop app | pattern "<app> <_>" | app="paid""#, 0b0000, 0b0001),
        (r#"| drop app | pattern "<app> <_>" | app_extracted="sent""#, 0b0100, 0b0000),
    ];
    for (first, second) in filters.iter().flat_map(|first| filters.iter().map(move |second| (first, second))) {
        let mut world = World::new();
        world.chunk("acme", A, &Vec::from_iter((0..).zip(LINES).map(|(n, line)| Entry::new(DAY + n, line))));
        for (filter, ..) in [first, second] {
            world.loki.delete("acme", &format!(r#"{{app="a"}} {filter}"#), 0, NOW / MS);
        }
        world.flush(false).await;
        let (in_3, in_4) = (first.1 | second.1, first.2 | second.2);
        let lines = world.import().await.lines;
        let expected = [in_3 | in_4, in_3 ^ in_4].map(|bits| u64::from(bits.count_ones()));
        assert_eq!([lines.deleted, lines.deleted_by_one_version], expected, "{first:?} {second:?}");
        world.expected.retain(|(_, _, entry)| ((in_3 | in_4) >> (entry.timestamp - DAY)) & 1 == 0);
        world.check().await;
    }
}

/// A world with a chunk on each of the last ten days.
async fn ten_days() -> World {
    ten_days_in(Format::v13(Store::S3)).await
}

async fn ten_days_in(format: Format) -> World {
    let mut world = World::with_format(format);
    for day in 0..10 {
        world.chunk("acme", A, &entries(DAY + day * DAY_NS, HOUR, 2));
    }
    world.flush(true).await;
    world.destination.retention_enabled = true;
    world
}

/// A format with TSDB, and one with boltdb-shipper, whose index has no labels.
fn both_indexes() -> [Format; 2] {
    [Format::v13(Store::S3), Format { tsdb_version: None, ..Format::v13(Store::S3) }]
}

fn period(days: u64) -> LimitsTable {
    LimitsTable::new(Limits { retention_period: Period::days(days), ..Limits::default() })
}

#[tokio::test]
async fn chunks_that_only_loki_keeps_are_counted_in_every_run() {
    for (of_skald, of_loki) in [0, 3, 6].into_iter().flat_map(|skald| [0, 3, 6].map(|loki| (skald, loki))) {
        let ranges = [(10_u64, true), (10, false), (3, true), (4, false)];
        for ((requested, is_settled), format) in
            ranges.into_iter().flat_map(|range| both_indexes().map(|it| (range, it)))
        {
            let mut world = ten_days_in(format).await;
            (world.destination.limits, world.loki_retention) = (period(of_skald), Some(period(of_loki)));
            if is_settled {
                world.destination.retention_record = RetentionRecord::settled(&Configured::new(&period(of_skald), 0));
            }
            world.settings.times.0 = Timestamp(NOW - requested as i64 * DAY_NS);
            // A long import must not move the start of the range out of the period.
            world.destination.clock = Clock::fixed(NOW + HOUR);
            let kept = |days: u64| if days == 0 { requested } else { days.min(requested) };
            let expected = (requested - kept(of_loki), kept(of_loki).saturating_sub(kept(of_skald)));
            for dry_run in [true, false, false] {
                world.settings.dry_run = dry_run;
                let chunks = world.import().await.chunks;
                let found = (chunks.expired, chunks.past_skald_retention);
                assert_eq!(found, expected, "{of_skald} {of_loki} {requested} {is_settled}");
            }
        }
    }
}

#[tokio::test]
async fn lines_that_skald_was_about_to_remove_are_read_again_once_its_period_is_longer() {
    let mut world = ten_days().await;
    world.destination.limits = period(4);
    assert_eq!(world.import().await.lines.written, 20);
    world.destination.limits = period(0);
    let outcome = world.import().await;
    assert_eq!((outcome.requests.chunk_reads, outcome.chunks.past_skald_retention), (6, 0));
}

#[tokio::test]
async fn chunks_before_the_cutoff_of_a_size_are_counted() {
    for format in both_indexes() {
        let world = ten_days_in(format).await;
        world.import().await;
        let cutoffs = Some([(TenantId::new("acme").unwrap(), Timestamp(DAY + 3 * DAY_NS))].into());
        world.skald.commit(Change { cutoffs, ..Change::default() }).await;
        assert_eq!(world.import().await.chunks.past_skald_retention, 3);
    }
}

#[tokio::test]
async fn a_period_that_is_set_after_an_import_is_counted_by_the_labels() {
    for format in both_indexes() {
        let mut world = ten_days_in(format).await;
        world.import().await;
        assert_eq!(world.import().await.requests.chunk_reads, 0, "without retention, no run needs labels");
        for (app, chunks) in [("a", 6), ("b", 0)] {
            world.destination.limits = rule(&format!(r#"{{app="{app}"}}"#), 4);
            assert_eq!(world.import().await.chunks.past_skald_retention, chunks, "{app}");
        }
    }
}

fn rule(selector: &str, days: u64) -> LimitsTable {
    let rule = StreamRetention { selector: selector.to_owned(), priority: 1, period: Period::days(days) };
    LimitsTable::new(Limits { retention_stream: vec![rule], ..Limits::default() })
}

#[tokio::test]
async fn lines_that_a_rule_on_metadata_hides_are_counted_in_every_run() {
    const LEVELS: [&str; 3] = ["debug", "info", "error"];
    for (seed, format) in (0..8).flat_map(|seed| both_indexes().map(|format| (seed, format))) {
        let (mut world, mut rng) = (World::with_format(format), SmallRng::seed_from_u64(seed));
        // Seed 0 has no debug line.
        let levels = &LEVELS[usize::from(seed == 0)..];
        for (labels, start) in [A, B].into_iter().flat_map(|labels| (0..8).map(move |n| (labels, DAY + n * 29 * HOUR)))
        {
            let with_level = |entry: Entry| entry.with("detected_level", levels.choose(&mut rng).unwrap());
            let lines = Vec::from_iter(entries(start, 7 * HOUR, 4).into_iter().map(with_level));
            for replica in [&lines[..], &lines[1..]] {
                world.chunk("acme", labels, replica);
            }
        }
        world.loki.delete("acme", r#"{app="a"} |= "n=2""#, 0, NOW / MS);
        world.flush(true).await;
        let (of_skald, of_loki) = (rng.random_range(1..5), rng.random_range(3..11));
        world.settings.budgets = if rng.random() { TINY } else { Budgets::default() };
        world.destination.retention_enabled = true;
        world.destination.limits = rule(r#"{app="a", detected_level="debug"}"#, of_skald);
        world.destination.retention_record = RetentionRecord::settled(&Configured::new(&world.destination.limits, 0));
        world.loki_retention = Some(period(of_loki));

        let only_in_loki = NOW - of_loki as i64 * DAY_NS..NOW - of_skald as i64 * DAY_NS;
        let hidden = world.expected.iter().filter(|(_, labels, entry)| {
            let is_debug = *entry == Entry::new(entry.timestamp, entry.line.clone()).with("detected_level", "debug");
            let is_served = only_in_loki.contains(&entry.timestamp) && !entry.line.starts_with(b"n=2");
            labels.get("app") == Some("a") && is_debug && is_served
        });
        let hidden = hidden.count() as u64;
        for run in 0..3 {
            let outcome = world.import().await;
            let found = (outcome.lines.past_skald_retention, outcome.chunks.past_skald_retention);
            assert_eq!(found, (hidden, 0), "seed {seed}, run {run}");
            assert_eq!(outcome.lines.written > 0, run == 0, "seed {seed}, run {run}");
            assert!(run == 0 || hidden > 0 || outcome.lines.present == 0, "seed {seed}: nothing is read again");
        }
        world.destination.limits = period(0);
        for is_read_again in [hidden > 0, false] {
            let lines = world.import().await.lines;
            assert_eq!((lines.past_skald_retention, lines.present > 0), (0, is_read_again), "seed {seed}");
        }
    }
}

#[tokio::test]
async fn only_a_store_without_any_index_is_an_error() {
    let mut world = World::new();
    let outcome = world.import_through(world.skald.catalog.store().clone(), world.loki_store.clone()).await;
    assert!(matches!(outcome, Err(ImportError::NoIndex(_))), "{outcome:?}");
    world.chunk("acme", A, &entries(DAY, 1, 5));
    world.flush(true).await;
    world.settings.times.0 = Timestamp(DAY + DAY_NS);
    assert_eq!(world.import().await.days, []);
}

#[tokio::test]
async fn the_shorter_retention_applies_and_sections_expire_whole() {
    let mut world = World::new();
    for labels in [A, B] {
        for day in 0..10 {
            world.chunk("acme", labels, &entries(DAY + day * DAY_NS, HOUR, 2));
        }
    }
    world.flush(true).await;
    let short = StreamRetention { selector: r#"{app="a"}"#.to_owned(), priority: 1, period: Period::days(2) };
    world.destination.limits = LimitsTable::new(Limits { retention_stream: vec![short], ..Limits::default() });
    world.destination.retention_enabled = true;
    world.destination.retention_record = RetentionRecord::settled(&Configured::new(&world.destination.limits, 0));
    world.loki_retention = Some(LimitsTable::new(Limits { retention_period: Period::days(5), ..Limits::default() }));
    assert_eq!(world.import().await.requests.chunk_reads, 2 + 5);
    let days_kept = |labels: &Labels| if labels.get("app") == Some("a") { 2 } else { 5 };
    world.expected.retain(|(_, labels, entry)| entry.timestamp >= NOW - days_kept(labels) * DAY_NS);
    world.check().await;
    for entry in world.skald.content().await.entries() {
        let seconds = if entry.section.first.get("app") == Some("a") { 2 * 86_400 } else { 0 };
        assert_eq!((entry.section.streams, entry.keep.unwrap().seconds), (1, seconds));
    }
}

#[tokio::test]
async fn lines_are_imported_for_the_longest_period_that_their_metadata_could_give_them() {
    // Loki's rules see no metadata, so its own would have removed these lines.
    for (is_of_loki, chunks) in [(false, 10), (true, 2)] {
        let mut world = World::new();
        for day in 0..10 {
            world.chunk("acme", A, &entries(DAY + day * DAY_NS, HOUR, 2));
        }
        world.flush(true).await;
        let selector = r#"{app="a", detected_level!="error"}"#.to_owned();
        let retention_stream = vec![StreamRetention { selector, priority: 1, period: Period::days(2) }];
        world.destination.limits = LimitsTable::new(Limits { retention_stream, ..Limits::default() });
        world.destination.retention_enabled = true;
        world.destination.retention_record = RetentionRecord::settled(&Configured::new(&world.destination.limits, 0));
        world.loki_retention = is_of_loki.then(|| world.destination.limits.clone());
        assert_eq!(world.import().await.requests.chunk_reads, chunks);
        let content = world.skald.content().await;
        assert!(content.entries().all(|entry| entry.keep.is_none()), "compactors must look at these rows");
    }
}

#[tokio::test]
async fn a_pending_change_leaves_out_only_what_the_earlier_settings_or_loki_do() {
    // the recorded period and Loki's, in days | chunks
    for (recorded, of_loki, chunks) in [(None, 0, 10), (Some(5), 0, 5), (Some(2), 0, 2), (None, 3, 3)] {
        let mut world = ten_days().await;
        world.destination.limits = period(2);
        let record = recorded.map(|days| RetentionRecord::settled(&Configured::new(&period(days), 0)));
        world.destination.retention_record = record.unwrap_or_default();
        world.loki_retention = Some(period(of_loki));
        assert_eq!(world.import().await.requests.chunk_reads, chunks, "{recorded:?} {of_loki}");
    }
}

#[tokio::test]
async fn damage_costs_only_the_damaged_objects_and_only_until_they_are_restored() {
    let mut world = World::new();
    world.chunk("acme", A, &entries(DAY, 1, 5));
    let intact = world.expected.clone();
    let missing = world.chunk("acme", A, &entries(DAY + 23 * HOUR, HOUR, 5));
    let truncated = world.chunk("acme", B, &entries(DAY, 1, 5));
    world.chunk("beta", B, &entries(DAY, 1, 5));
    world.flush(true).await;
    let index = world.loki.objects.keys().find(|key| key.contains("/beta/")).unwrap().clone();
    world.loki_store.delete(std::slice::from_ref(&missing)).await.unwrap();
    for key in [&truncated, &index] {
        world.loki_store.put(key, world.loki.objects[key][..30].to_vec().into()).await.unwrap();
    }
    assert_eq!(world.import().await.damaged, [missing, index, truncated]);
    assert_eq!(world.skald.rows().await.into_iter().collect::<BTreeSet<_>>(), intact);

    world.flush(true).await;
    assert_eq!(world.import().await.requests.chunk_reads, 3);
    world.check().await;
}

#[tokio::test]
async fn a_damaged_journal_costs_only_requests() {
    let mut world = World::new();
    world.chunk("acme", A, &entries(DAY, 1, 5));
    world.flush(true).await;
    world.import().await;
    let record = world.skald.catalog.list_all("import/").await.unwrap().remove(0);
    world.skald.catalog.store().put(&record.key, "damaged".into()).await.unwrap();
    let outcome = world.import().await;
    assert_eq!((outcome.lines.present, outcome.lines.written, outcome.damaged.len()), (5, 0, 0));
}

#[tokio::test]
async fn windows_and_runs_leave_compactors_nothing_to_merge() {
    // time of the import, size limit of a day window, expected window length
    let cases = [(NOW, 1 << 20, DAY_NS), (NOW, 0, 2 * HOUR), (DAY + 23 * HOUR, 1 << 20, 2 * HOUR)];
    for (now, day_window_bytes, window_ns) in cases {
        let mut world = World::new();
        world.destination.clock = Clock::fixed(now);
        world.settings.budgets = Budgets { day_window_bytes, ..TINY };
        for labels in [A, B] {
            world.chunk("acme", labels, &entries(DAY, HOUR / 20, 100));
            world.flush(true).await;
            world.import().await;
        }
        let content = world.skald.content().await;
        assert!(content.entries().all(|entry| entry.section.key.window_len == window_ns as u64));
        let policy = MergePolicy { promote_bytes_max: 0, ..MergePolicy::default() };
        assert_eq!(plan_merges(content.entries(), Timestamp(now), false, &policy), []);
    }
}

#[tokio::test]
async fn shares_divide_the_days() {
    let mut world = World::new();
    world.chunk("acme", A, &entries(DAY, 5 * HOUR, 24));
    world.flush(true).await;
    let mut days = Vec::new();
    for number in 1..=3 {
        world.settings.share = Share::new(number, 3).unwrap();
        days.extend(world.import().await.days.iter().map(|report| report.day - DAY / DAY_NS));
    }
    assert_eq!(days, [4, 1, 2, 3, 0]);
    world.check().await;
}
