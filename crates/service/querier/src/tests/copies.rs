//! Only rows that may have copies are merged, and the answers are those of a merge of everything.

use skald_wire::pb::{self, query_task::Task};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    count,
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    lines, log_task,
    statistics::{ALL, counted},
};
use Location::{Flushed, Folded, Memory};

const LOCATIONS: [Location; 6] = [Folded, Flushed(0), Flushed(1), Flushed(2), Memory(0), Memory(1)];

fn metric(query: &str) -> Task {
    let step_ns = 60 * SECOND;
    let end_ns = WINDOW + 5 * step_ns;
    Task::Metric(pb::MetricTask { query: query.into(), start_ns: WINDOW, end_ns, step_ns, ..Default::default() })
}

/// Returns rows that fill one location after another. The seed decides how coarse their timestamps are, and how many are
/// late or retried.
fn history(seed: u64) -> Vec<(Row, Vec<Location>)> {
    let mut rows = Vec::new();
    for i in 0..180u64 {
        let [app, late, delay, retried, elsewhere, ..] = xxh3_64_with_seed(&i.to_le_bytes(), seed).to_le_bytes();
        let second = if late < [0, 20][seed as usize % 2] { i.saturating_sub(delay.into()) } else { i };
        let tick = [1, 7][seed as usize / 2 % 2];
        let time = WINDOW + (1 + second / tick * tick) as i64 * SECOND;
        let first = row(["a", "b", "c", "d"][usize::from(app) % 4], time, i, &format!("kind={} n={i}", i % 3));
        if retried < [0, 5, 120][seed as usize % 3] {
            // The metadata of a row repeats with every twelfth arrival number.
            rows.push((Row { arrival: i + 1200, ..first.clone() }, vec![LOCATIONS[usize::from(elsewhere) % 6]]));
        }
        rows.push((first, vec![LOCATIONS[i as usize / 30]]));
    }
    rows
}

#[tokio::test]
async fn answers_equal_those_of_one_merged_section() {
    for seed in 0..24 {
        let rows = history(seed);
        let world = World::new(&rows).await;
        let folded: Vec<_> = rows.into_iter().map(|(row, _)| (row, vec![Folded])).collect();
        let merged = World::new(&folded).await;
        // The first tasks compare a part of the rows, and later ones build on their outcomes.
        let part = WINDOW + 25 * SECOND..WINDOW + 95 * SECOND;
        for (matchers, range) in [("{app=\"b\"}", part), ("{app=~\"b|c\"}", ALL)] {
            let found = counted(&world, matchers, range.clone()).await.0;
            assert_eq!(found, counted(&merged, matchers, range).await.0, "seed {seed}: {matchers}");
        }
        for query in [
            "sum(count_over_time({app=~\".+\"} |= \"kind=1\" [1m]))",
            "sum(bytes_over_time({app=~\".+\"}[1m]))",
            "sum(sum_over_time({app=~\".+\"} | logfmt | unwrap n [90s]))",
        ] {
            assert_eq!(world.run(metric(query)).await, merged.run(metric(query)).await, "seed {seed}: {query}");
        }
        for task in [log_task(true, 70), log_task(false, 70), log_task(true, 1000)] {
            assert_eq!(lines(&world, task.clone()).await, lines(&merged, task).await, "seed {seed}");
        }
        assert_eq!(count(&world).await, 180.0, "seed {seed}");
    }
}

#[tokio::test]
async fn rows_without_copies_are_counted_in_indexes() {
    // A flushed section has streams a and b at the seconds 2, 4 to 40. One more row, and the rows counted in indexes.
    for (app, second, line, location, expect) in [
        ("c", 10, "x", Memory(0), 40),
        ("a", 11, "x", Memory(0), 40),
        ("a", 10, "x", Memory(0), 20),
        ("a", 11, "x", Flushed(1), 41),
        ("a", 10, "y", Flushed(1), 41),
        ("a", 10, "x", Flushed(1), 20),
    ] {
        let flushed = (1..=20).flat_map(|i| ["a", "b"].map(|app| row(app, WINDOW + 2 * i * SECOND, 0, "x")));
        let mut rows: Vec<_> = flushed.map(|row| (row, vec![Flushed(0)])).collect();
        rows.push((row(app, WINDOW + second * SECOND, 0, line), vec![location]));
        let world = World::new(&rows).await;
        let task = metric("sum(count_over_time({app=~\".+\"}[1m]))");
        assert_eq!(world.stats(task.clone()).await.rows_counted, expect, "{app} {second} {line} {location:?}");
        if expect == 41 {
            let pages = world.stats(task).await.page_cache.unwrap_or_default();
            assert_eq!(pages.requested, 0, "the outcome is remembered");
        }
    }
}

#[tokio::test]
async fn an_answer_that_is_too_large_to_receive_in_advance_is_merged_by_its_times() {
    let line = "x".repeat(90_000);
    let long = (1..=100).map(|i| (row("a", WINDOW + i, 0, &line), vec![Memory(0)]));
    let copied = (1..=50).map(|i| (row("b", WINDOW + i, 0, "x"), vec![Memory(0), Flushed(0)]));
    let world = World::new(&Vec::from_iter(long.chain(copied))).await;
    let stats = world.stats(metric("sum(count_over_time({app=~\".+\"} |= \"x\" [1m]))")).await;
    assert_eq!((stats.rows, stats.duplicates), (150, 50));
}
