//! The cache keeps the bytes that a fold only moves, and never serves those that a rewrite has replaced.

use std::{assert_matches, sync::Arc};

use futures::FutureExt;
use skald_bench_corpus::Random;
use skald_segment::Level;

use super::{
    counting::MINUTE,
    fakes::{CacheLog, Packed, TENANT},
    *,
};

const FLUSHES: i64 = 14;
const END: i64 = WINDOW + FLUSHES * MINUTE;

async fn empty_world() -> (World, Arc<CacheLog>) {
    let mut world = World::new(&[]).await;
    // Concurrent reads all begin before the first has ended, as with a real bucket.
    world.bucket.set_hook(|_, _| tokio::spawn(async {}).map(drop).boxed());
    let cache = world.restart_querier();
    (world, cache)
}

/// Returns the flush of a minute, with a busy retention class of 18 applications and two quiet ones.
fn flush(minute: i64) -> Packed {
    let mut random = Random::new(minute as u64);
    let mut class = |apps: std::ops::Range<i64>, rows: i64| -> Vec<Row> {
        let one = |number: i64| {
            let (status, took) = (200 + random.below(4) * 100, random.below(1000));
            let outcome = ["served", "served", "timed out", "panic"][random.below(4) as usize];
            let token: String = (0..96).map(|_| format!("{:08x}", random.below(1 << 32))).collect();
            let line = format!(r#"{{"status":{status},"took":{took},"msg":"{outcome}","token":"{token}"}}"#);
            let app = format!("app-{:02}", apps.start + number % (apps.end - apps.start));
            row(&app, WINDOW + minute * MINUTE + 1 + number * MINUTE / rows, number as u64, &line)
        };
        (0..rows).map(one).collect()
    };
    let sections = [class(0..18, 900), class(18..19, 100), class(19..20, 10)];
    Packed::encode(&format!("log/w0/{minute}"), TENANT, Level::FLUSHED, minute as u64 + 1, &sections)
}

/// Returns 12 panels and 60 rules, after the task with which a frontend checks its cached results.
fn tasks() -> Vec<Task> {
    let metric = |query: String, start_ns: i64| {
        Task::Metric(pb::MetricTask { query, start_ns, end_ns: END, step_ns: MINUTE, ..Default::default() })
    };
    let log = |query: &str| Task::Log(pb::LogTask { query: query.to_owned(), ..log_task(true, 100) });
    let graphs = [
        "sum by (app) (count_over_time({app=~`.+`} [1m]))",
        "sum by (status) (rate({app=`app-01`} | json [1m]))",
        "sum by (status) (rate({app=`app-18`} | json [1m]))",
        "quantile_over_time(0.9, {app=`app-02`} | json | unwrap took [1m]) by (app)",
        "sum by (msg) (count_over_time({app=~`app-1.`} | json | status >= 500 [1m]))",
        "sum by (app) (count_over_time({app=~`.+`} |= `panic` [5m]))",
        "sum(count_over_time({app=`app-19`} |~ `timed out|panic` [1m]))",
        "sum(bytes_rate({app=`app-04`} != `served` [1m]))",
        "max(max_over_time({app=~`app-0.`} | json | unwrap took [1m]))",
        "sum(count_over_time({app=~`.+`} |= `5f0c2a9e7b314d68a1c0e9d27f4b8356` [1m]))",
    ];
    let panels = graphs.map(|query| metric(query.to_owned(), WINDOW + MINUTE));
    let lists = ["{app=`app-07`} | json | line_format `{{.msg}}`", "{app=~`app-1.`} |= `panic`"].map(log);
    let rules = (0..20).flat_map(|app| {
        let stages = ["|= `timed out`", "|= `out of memory`", "| json | status >= 500"];
        stages.map(|stages| metric(format!("sum(count_over_time({{app=`app-{app:02}`}} {stages} [5m]))"), END))
    });
    let freshness = Task::Freshness(pb::FreshnessTask { from_ns: WINDOW, to_ns: END, ..Default::default() });
    [freshness].into_iter().chain(panels).chain(lists).chain(rules).collect()
}

/// Runs the [`tasks`]. Returns the answers of the queries, and the requests of all.
async fn refresh(world: &World) -> (Vec<String>, u64) {
    let (mut answers, mut requests) = (Vec::new(), 0);
    for task in tasks() {
        let outcome = world.outcome(task).await;
        requests += outcome.stats.unwrap().bucket_requests;
        match outcome.outcome.unwrap() {
            Outcome::Log(log) => answers.push(format!("{:?}", fakes::shown(log))),
            Outcome::Metric(metric) => {
                let mut series: Vec<_> = metric.series.iter().map(|series| format!("{series:?}")).collect();
                series.sort();
                answers.push(series.concat());
            }
            other => assert_matches!(other, Outcome::Freshness(_)),
        }
    }
    (answers, requests)
}

#[tokio::test]
async fn a_fold_costs_a_warm_querier_few_requests_and_a_cold_one_no_further_ones() {
    let (mut world, _) = empty_world().await;
    let flushes: Vec<_> = (0..FLUSHES).map(flush).collect();
    world.commit(&flushes).await;
    let (expected, unfolded) = refresh(&world).await;
    assert!(expected.iter().filter(|answer| !answer.is_empty()).count() > 45);

    world.commit(&[Packed::fold("seg/a", &flushes[..9]), Packed::fold("seg/b", &flushes[9..])]).await;
    let (answers, warm) = refresh(&world).await;
    assert!(answers == expected && warm <= 30, "{warm} requests");

    world.restart_querier();
    let (answers, cold) = refresh(&world).await;
    assert!(answers == expected && cold <= unfolded, "{cold} requests, and {unfolded} before the fold");
}

/// Returns 200 lines with `word`.
fn saying(word: &str) -> Vec<Row> {
    (0..200).map(|number| row("a", WINDOW + number * SECOND + 1, 1, &format!("{number:03} says {word}"))).collect()
}

/// Checks that the tenant has exactly `rows`, and returns the requests that this took.
async fn expect_rows(world: &World, tenant: &str, rows: &[Row]) -> u64 {
    let task = Some(pb::QueryTask { task: Some(Task::Log(log_task(false, 5_000))) });
    let outcome = world.send(pb::ExecuteRequest { tenant: tenant.into(), task, ..Default::default() }).await;
    let rows: Vec<_> = rows.iter().map(|row| (row.clone(), Vec::new())).collect();
    assert_eq!(fakes::shown_of(outcome.outcome.unwrap()), expected(&rows));
    outcome.stats.unwrap().bucket_requests
}

#[tokio::test]
async fn sections_with_equal_entries_share_no_bytes() {
    for level in [Level::FLUSHED, Level::FOLDED] {
        let (mut world, _) = empty_world().await;
        let mut entries = Vec::new();
        for word in ["one", "two", "six"] {
            let object = [Packed::encode(&format!("seg/{word}"), TENANT, level, 1, &[saying(word)])];
            world.commit(&object).await;
            expect_rows(&world, TENANT, &saying(word)).await;
            // A checksum would have caught the bytes of another section, and the task would have been tried again.
            assert_eq!(world.executor.metrics.redone.get(), 0);
            entries.push(object[0].entries.clone());
        }
        assert!(entries.iter().all(|own| *own == entries[0]), "{entries:?}");
    }
}

#[tokio::test]
async fn tenants_with_equal_sections_share_no_bytes() {
    let (mut world, cache) = empty_world().await;
    let flush = |tenant| Packed::encode(&format!("log/{tenant}"), tenant, Level::FLUSHED, 1, &[saying("one")]);
    world.commit(&[Packed::fold("seg/a", &["t", "u"].map(flush))]).await;
    for tenant in ["t", "u"] {
        assert_eq!(expect_rows(&world, tenant, &saying("one")).await, 2, "the index and the pages");
        assert!(cache.take().iter().flatten().all(|key| key.starts_with(&format!("page/{tenant}/"))));
    }
}

/// The tiers remove a value at a fixed time after it was written or last used, which is what erases its lines.
#[tokio::test]
async fn a_fold_renews_no_value_and_a_rewrite_leaves_the_old_ones_unused() {
    let (rows, other) = (saying("secret"), vec![row("b", WINDOW + 1, 1, "other")]);
    // A delete request and a repair drop rows, and a merge adds some. All keep the sources.
    for rewritten in [rows[1..].to_vec(), [rows.clone(), other.clone()].concat()] {
        let (mut world, cache) = empty_world().await;
        let flushed = [Packed::encode("log/w0/1", TENANT, Level::FLUSHED, 1, std::slice::from_ref(&rows))];
        world.commit(&flushed).await;
        expect_rows(&world, TENANT, &rows).await;
        let [_, old] = cache.take();
        // Release 1.1.0 names the object here, with escaped slashes, and counts offsets from its start.
        assert!(!old.is_empty() && old.iter().all(|key| !key.contains("%2F")), "{old:?}");

        // The section of another tenant moves it to another offset.
        let before = Packed::encode("log/w0/0", "s", Level::FLUSHED, 1, std::slice::from_ref(&other));
        world.commit(&[Packed::fold("seg/a", &[before, flushed[0].clone()])]).await;
        assert_eq!(expect_rows(&world, TENANT, &rows).await, 1, "only the index");
        let [read, written] = cache.take();
        assert!(!read.is_empty() && read.is_subset(&old) && written.is_empty(), "{read:?} {written:?}");

        world.commit(&[Packed::encode("seg/b", TENANT, Level::FOLDED, 1, std::slice::from_ref(&rewritten))]).await;
        expect_rows(&world, TENANT, &rewritten).await;
        assert!(cache.take().iter().all(|keys| !keys.is_empty() && keys.is_disjoint(&old)));
    }
}

#[tokio::test]
async fn bad_bytes_from_one_copy_of_a_section_give_way_to_another() {
    let rows = saying("one");
    let flushed = Packed::encode("log/w0/1", TENANT, Level::FLUSHED, 1, std::slice::from_ref(&rows));
    let pack = Packed::fold("seg/a", std::slice::from_ref(&flushed));
    for (damaged, intact) in [(&flushed, &pack), (&pack, &flushed)] {
        let (mut world, _) = empty_world().await;
        let (mut bytes, data) = (damaged.bytes.to_vec(), &damaged.entries[0].data);
        bytes[data.start as usize..data.end as usize].iter_mut().for_each(|byte| *byte ^= 1);
        world.commit(&[Packed { bytes: bytes.into(), ..damaged.clone() }]).await;
        let (_, message) = error(&world, Task::Log(log_task(false, 5_000))).await;
        assert!(message.contains(&damaged.key), "{message}");

        world.commit(std::slice::from_ref(intact)).await;
        expect_rows(&world, TENANT, &rows).await;
        assert_eq!(world.executor.metrics.redone.get(), 1, "the cache had the bad bytes");
        assert_eq!(expect_rows(&world, TENANT, &rows).await, 0, "the cache has the right ones");
    }
}
