//! Summaries, abridged views and portions must give the answers that reading all sections at once gives.

use std::sync::Arc;

use skald_blob::BlobStore;
use skald_limits::{Limits, Period, StreamRetention};
use skald_model::{TimeSet, Timestamp};
use skald_retention::Retention;
use skald_wire::{
    pb::{self, query_task::Task, task_outcome::Outcome},
    task::{Listing, MetricTask, StreamsTask, requested_range},
};

use super::{
    cancel::{attempt_with, storage},
    counting::{MINUTE, run_query},
    fakes::{Location, Row, SECOND, WINDOW, World, row, shown},
    log_task,
};
use crate::{exec, snapshot::Attempt};

/// The run that was folded after the summaries were written.
const LATE_RUN: u8 = 50;

const SELECTORS: [&str; 4] = [r#"{app=~".+"}"#, r#"{app="a"}"#, r#"{pod=~"0|3"}"#, r#"{app!="b", pod="1"}"#];
const QUERIES: [&str; 7] = [
    "sum by (app) (count_over_time(X[R]))",
    "sum by (detected_level) (count_over_time(X[R]))",
    "sum by (pod) (bytes_over_time(X[R]))",
    "sum(bytes_over_time(X | detected_level=\"error\" [R]))",
    "sum by (trace) (count_over_time(X[R]))",
    "count_over_time(X | drop trace [R])",
    "sum(count_over_time(X |= \"1\" [R]))",
];

type Placed = Vec<(Row, Vec<Location>)>;

/// Six hours of three services whose pods change, in runs of 40 minutes that overlap a little.
fn folded() -> Placed {
    let rows = (0..720_i64).map(|i| {
        let app = ["a", "b", "c"][i as usize % 3];
        let time = WINDOW + i / 2 * MINUTE + [1, 0, 7 * SECOND, MINUTE - 1, 30 * SECOND, 0, 5][i as usize % 7];
        let labels = vec![("service_name", app.to_owned()), ("pod", (i % 2 + i / 170).to_string())];
        let location = Location::Run(((i + i % 5) / 80) as u8, (i % 3) as u8);
        (Row { labels, ..row(app, time, i as u64 / 2, &format!("line {i}")) }, vec![location])
    });
    rows.collect()
}

/// Adds copies and newer rows to [`folded`]. Also returns the time of the copy between summarised runs.
fn disturbed() -> (Placed, TimeSet) {
    let mut rows = folded();
    rows[100].1.push(Location::Run(40, 0));
    for (at, location) in [(300, Location::Run(LATE_RUN, 0)), (500, Location::Flushed(0)), (700, Location::Memory(1))] {
        rows[at].1.push(location);
        rows[at + 1].1 = vec![location];
    }
    rows[650].0.demoted = vec!["pod"];
    let copied = Timestamp(rows[100].0.time);
    (rows, TimeSet::union([(copied, copied.saturating_add(1))]))
}

async fn world_with(rows: &Placed, summaries: &[(String, Vec<u8>)]) -> World {
    let world = World::new(rows).await;
    for (key, bytes) in summaries {
        world.bucket.put(key, bytes.clone().into()).await.unwrap();
    }
    world
}

/// The reference, which has no summaries, and the worlds that must agree with it.
async fn worlds() -> Vec<(&'static str, World)> {
    let (rows, inexact) = disturbed();
    let reference = World::new(&rows).await;
    let summaries = reference.summaries(LATE_RUN, &inexact).await;
    let mut large = world_with(&rows, &summaries).await;
    large.abridge_views();
    large.shrink_portions();

    // The first summary has a section that was removed since, and the others are damaged.
    let mut earlier = rows.clone();
    earlier.push((row("gone", WINDOW + 70 * MINUTE, 0, "x"), vec![Location::Run(41, 0)]));
    let mut wrong = World::new(&earlier).await.summaries(LATE_RUN, &inexact).await;
    wrong[1].1[60] ^= 1;
    *wrong[2].1.last_mut().unwrap() ^= 1;
    let mut broken = world_with(&rows, &wrong).await;
    broken.shrink_portions();
    vec![
        ("reference", reference),
        ("summarised", world_with(&rows, &summaries).await),
        ("large", large),
        ("broken", broken),
    ]
}

/// An attempt for which the first 30 minutes have expired, and the first 150 of `expiring`.
fn attempt(world: &World, expiring: Option<&str>) -> Arc<Attempt> {
    let mut storage = storage(world);
    if let Some(selector) = expiring {
        let stream = StreamRetention { selector: selector.into(), priority: 1, period: Period::hours(46) };
        let limits = Limits { retention_period: Period::days(2), retention_stream: vec![stream], ..Limits::default() };
        storage.retention = Retention::new(&limits).unwrap();
    }
    attempt_with(storage, Timestamp(WINDOW + (48 * 60 + 30) * MINUTE + 9 * SECOND), 2)
}

/// Returns the answers to the queries with this `number`.
async fn answers(attempt: &Arc<Attempt>, number: u64) -> Vec<String> {
    let choices = xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes()).to_le_bytes().map(usize::from);
    let selector = SELECTORS[choices[0] % SELECTORS.len()];
    let start = WINDOW + [-60, 0, 60, 75, 130][choices[1] % 5] * MINUTE + [0, 0, 1, 20 * SECOND][choices[2] % 4];
    let end = start + [40, 120, 240, 420][choices[3] % 4] * MINUTE;
    let (range, step) = [("4h", 0), ("1h", 60), ("10m", 10), ("90s", 7), ("2h", 60)][choices[4] % 5];
    let query = QUERIES[choices[5] % QUERIES.len()].replace('R', range).replace('X', selector);
    let task = MetricTask::new(query, if step == 0 { end } else { start }, end, step * MINUTE);
    let mut answers = vec![format!("{task:?}: {:?}", exec::metric(attempt, &task).await.unwrap())];

    let listings = [Listing::Streams, Listing::Counts, Listing::labels("pod".into()), Listing::labels("app".into())];
    let listing = listings[choices[6] % 4].clone();
    let task = StreamsTask { selector: selector.into(), range: requested_range(start, end), listing, divisible: false };
    let outcome = exec::streams(attempt, &task).await.unwrap();
    // The other sizes are estimates.
    let rows =
        outcome.streams.iter().map(|stream| (&stream.labels, (task.listing == Listing::Counts).then_some(stream.rows)));
    answers.push(format!("{task:?}: {:?} {:?}", outcome.labels, Vec::from_iter(rows)));
    answers
}

#[tokio::test]
async fn answers_equal_those_of_the_sections_under_retention_and_deletes() {
    let worlds = worlds().await;
    let stages = [
        (None, None),
        (Some(r#"{app="b"}"#), None),
        (Some(r#"{pod="1"}"#), None),
        (None, Some((r#"{app="a"}"#, 50, 250))),
        (None, Some((r#"{pod="3"}"#, 0, 400))),
        (Some(r#"{app="c"}"#), Some((r#"{app="b"} |= "2""#, 170, 200))),
        (None, Some((r#"{app=~".+"} |~ "line (3|65)0[0-2]?$""#, 0, 400))),
        (Some(r#"{pod="1"}"#), Some((r#"{pod!="2"} !~ "[0-35-9]""#, 0, 400))),
    ];
    for (stage, (expiring, deleted)) in (0..).zip(stages) {
        if let Some((query, from, to)) = deleted {
            worlds.iter().for_each(|(_, world)| world.delete(query, WINDOW + from * MINUTE, WINDOW + to * MINUTE));
        }
        let attempts: Vec<_> = worlds.iter().map(|(name, world)| (name, attempt(world, expiring))).collect();
        for number in stage * 1000..stage * 1000 + 30 {
            let expected = answers(&attempts[0].1, number).await;
            for (name, attempt) in &attempts[1..] {
                assert_eq!(answers(attempt, number).await, expected, "{name} {number}");
            }
        }
    }
}

#[tokio::test]
async fn portions_return_each_line_once_and_in_order() {
    let worlds = worlds().await;
    for (backward, limit) in [(false, 5000), (true, 5000), (false, 110), (true, 30)] {
        let task = pb::LogTask { to_ns: WINDOW + 400 * MINUTE, ..log_task(backward, limit) }.into();
        let expected = shown(exec::log(&attempt(&worlds[0].1, None), &task).await.unwrap());
        assert_eq!(expected.len() as u64, limit.min(720));
        assert_eq!(shown(exec::log(&attempt(&worlds[2].1, None), &task).await.unwrap()), expected);
    }
}

#[tokio::test]
async fn one_request_for_each_window_serves_counts_and_listings() {
    let rows = folded();
    let summaries = World::new(&rows).await.summaries(LATE_RUN, &TimeSet::new()).await;
    let world = world_with(&rows, &summaries).await;
    let end = WINDOW + 360 * MINUTE;
    let (_, stats) = run_query(&world, r#"sum by (pod) (bytes_over_time({app=~".+"}[7h]))"#, (end, end, 0)).await;
    assert_eq!((stats.bucket_requests, stats.rows_counted), (3, 720));

    world.delete(r#"{app="a"}"#, 0, end);
    let (_, stats) = run_query(&world, r#"sum by (app) (rate({app=~".+"}[1m]))"#, (WINDOW, end, MINUTE)).await;
    assert_eq!((stats.bucket_requests, stats.rows_counted), (0, 480));
    for counts in [false, true] {
        let selection =
            pb::Selection { matchers: "{}".into(), from_ns: WINDOW, to_ns: end, counts, ..Default::default() };
        let outcome = world.outcome(Task::Streams(selection)).await;
        let Some(Outcome::Streams(listed)) = outcome.outcome else { panic!("no streams") };
        assert_eq!(listed.streams.iter().map(|stream| stream.rows).sum::<u64>(), 480);
        assert_eq!(outcome.stats.unwrap().bucket_requests, 0);
    }
}

#[tokio::test]
async fn many_sections_without_a_summary_are_sharded_before_any_is_opened() {
    let mut rows = folded();
    for (number, (_, locations)) in rows.iter_mut().enumerate() {
        *locations = vec![Location::Run((number / 12) as u8, (number % 3) as u8)];
    }
    let mut world = World::new(&rows).await;
    world.shrink_portions();
    let query = r#"sum(count_over_time({app=~".+"}[7h]))"#.to_owned();
    let end_ns = WINDOW + 360 * MINUTE;
    let task = pb::MetricTask { query, start_ns: end_ns, end_ns, bytes_max: 1 << 30, ..Default::default() };
    let outcome = world.outcome(Task::Metric(task)).await;
    let Some(Outcome::Shards(shards)) = outcome.outcome else { panic!("no shards") };
    assert_eq!((shards.streams.len(), outcome.stats.unwrap().bucket_requests), (3, 3));
}
