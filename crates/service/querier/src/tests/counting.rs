//! Counts from indexes must equal counts of rows.

use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};

use super::{
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    mixed_locations,
};

pub(super) const MINUTE: i64 = 60 * SECOND;

/// Rows of three streams over two windows, many of them on or next to minute boundaries.
fn rows(location: impl Fn(usize) -> Vec<Location>) -> Vec<(Row, Vec<Location>)> {
    let one = |i: usize| {
        let near = [0, 1, -1, 7 * SECOND, 30 * SECOND][i % 5];
        let time = WINDOW + MINUTE + (i as i64 * 7 % 230) * MINUTE + near;
        row(["a", "b", "c"][i % 3], time, i as u64, &"line".repeat(i % 7))
    };
    (0..1_400).map(|i| (one(i), location(i))).collect()
}

/// Series as labels and formatted points.
pub(super) type SeriesPoints = Vec<(String, Vec<(i64, String)>)>;

pub(super) async fn run_query(
    world: &World,
    query: &str,
    (start_ns, end_ns, step_ns): (i64, i64, i64),
) -> (SeriesPoints, pb::TaskStats) {
    let task = pb::MetricTask { query: query.to_owned(), start_ns, end_ns, step_ns, ..Default::default() };
    let outcome = world.outcome(Task::Metric(task)).await;
    let Some(Outcome::Metric(answer)) = outcome.outcome else { panic!("{query}: {:?}", outcome.outcome) };
    let series = answer.series.iter().map(|series| {
        let values = series.timestamps_ms.iter().copied().zip(series.values.iter().map(f64::to_string));
        (labels_from_bytes(&series.labels).unwrap().to_string(), values.collect())
    });
    (series.collect(), outcome.stats.unwrap())
}

const QUERIES: [&str; 9] = [
    "sum by (app) (count_over_time({app=~\".+\"}[RANGE]))",
    "sum by (app, detected_level) (rate({app=~\"a|c\"}[RANGE]))",
    "sum by (detected_level, level) (count_over_time({app!=\"b\"} | drop __error__ [RANGE]))",
    "sum(bytes_over_time({app=~\".+\"}[RANGE]))",
    "sum(bytes_rate({app=~\".+\"} | detected_level=\"error\" [RANGE]))",
    "count_over_time({app=\"b\"} | drop trace [RANGE])",
    "count_over_time({app=\"a\"}[RANGE])",
    "absent_over_time({app=\"a\"} | detected_level=\"info\" [RANGE])",
    "sum(count_over_time({app=\"a\"}[RANGE])) / sum(bytes_over_time({app=\"a\"}[RANGE]))",
];

#[tokio::test]
async fn indexes_and_rows_give_the_same_numbers() {
    let in_memory = World::new(&rows(|_| vec![Location::Memory(0)])).await;
    let folded = World::new(&rows(|_| vec![Location::Folded])).await;
    let everywhere = World::new(&rows(mixed_locations)).await;
    let end = WINDOW + 238 * MINUTE;
    let steps = [
        (end, end, 0),
        (end + 1, end + 1, 0),
        (WINDOW, end, 10 * MINUTE),
        (WINDOW + 17 * SECOND, end, 30 * MINUTE),
        (WINDOW + MINUTE - 1, end, 59 * SECOND),
    ];
    for query in QUERIES {
        for range in ["4h", "5m", "90s"] {
            let query = query.replace("RANGE", range);
            for params in steps {
                let (expect, _) = run_query(&in_memory, &query, params).await;
                for world in [&folded, &everywhere] {
                    assert_eq!(run_query(world, &query, params).await.0, expect, "{query} {params:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn pages_are_read_only_where_steps_cut_minutes() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let end = WINDOW + 235 * MINUTE;
    let query = "sum by (app, detected_level) (count_over_time({app=~\".+\"}[10m]))";
    let (_, stats) = run_query(&world, query, (WINDOW + 10 * MINUTE, end, 10 * MINUTE)).await;
    assert_eq!((stats.rows, stats.rows_counted, stats.pages_read), (0, 1_400, 0));
    // An instant query that ends after the last row reads only the minute in which its range starts.
    let query = "sum(count_over_time({app=~\".+\"}[3h]))";
    let (_, stats) = run_query(&world, query, (end - 20 * SECOND, end - 20 * SECOND, 0)).await;
    assert!(stats.rows > 0 && stats.rows < 20 && stats.rows_counted > 900, "{stats:?}");
    // If its range also starts before the first row, nothing is read.
    let query = "sum(count_over_time({app=~\".+\"}[4h]))";
    let (answer, stats) = run_query(&world, query, (end - 20 * SECOND, end - 20 * SECOND, 0)).await;
    assert_eq!((stats.rows, stats.rows_counted, stats.pages_read), (0, 1_400, 0));
    assert_eq!(answer[0].1[0].1, "1400");
}

/// Covers range boundaries within minutes, between rows and far from any row.
#[tokio::test]
async fn any_range_is_counted_as_its_rows_are() {
    let in_memory = World::new(&rows(|_| vec![Location::Memory(0)])).await;
    let folded = World::new(&rows(|_| vec![Location::Folded])).await;
    let everywhere = World::new(&rows(mixed_locations)).await;
    let mut state = 7u64;
    let mut below = |bound: i64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as i64 % bound
    };
    for _ in 0..400 {
        let query = QUERIES[below(QUERIES.len() as i64) as usize];
        let range = [below(300), below(5_000), below(20_000)][below(3) as usize] + 1;
        let query = query.replace("RANGE", &format!("{range}s"));
        let start = WINDOW + below(260) * MINUTE + [0, 1, below(MINUTE)][below(3) as usize];
        let step = (below(40) + 1) * 31 * SECOND;
        let params = if below(2) == 0 { (start, start, 0) } else { (start, start + below(9) * step, step) };
        let (expect, _) = run_query(&in_memory, &query, params).await;
        for world in [&folded, &everywhere] {
            assert_eq!(run_query(world, &query, params).await.0, expect, "{query} {params:?}");
        }
    }
}

#[tokio::test]
async fn a_delete_request_costs_only_the_rows_that_it_tests() {
    let end = WINDOW + 240 * MINUTE;
    let query = "sum by (app) (count_over_time({app=~\".+\"}[10m]))";
    // The request, the rows that are read and counted, and the actions of the plan.
    for (request, expect, actions) in [
        ("{app=\"other\"} |= \"line\"", (0, 1_400), &["count"][..]),
        ("{app=\"b\"}", (0, 933), &["count", "skip"]),
        ("{app=\"b\"} |= \"line\"", (467, 933), &["count", "rows"]),
    ] {
        let world = World::new(&rows(|_| vec![Location::Folded])).await;
        world.delete(request, WINDOW, end);
        let (_, stats) = run_query(&world, query, (WINDOW + 10 * MINUTE, end, 10 * MINUTE)).await;
        assert_eq!((stats.rows, stats.rows_counted), expect, "{request}");
        assert_eq!(Vec::from_iter(stats.plan.iter().map(|pieces| &pieces.action)), actions, "{request}");
    }
}

#[tokio::test]
async fn samples_with_equal_timestamps_keep_the_order_of_their_pushes_across_sections() {
    use Location::{Flushed, Folded};
    let at = WINDOW + MINUTE;
    for places in [[Flushed(0), Flushed(1)], [Flushed(1), Flushed(0)], [Folded, Flushed(0)], [Flushed(0), Folded]] {
        let rows = (1..).zip(places).map(|(number, place)| (row("a", at, number, &format!("n={number}")), vec![place]));
        let world = World::new(&Vec::from_iter(rows)).await;
        // The sum caches that the sections have no row in common.
        for (function, expect) in [("last", "2"), ("sum", "3"), ("last", "2"), ("first", "1")] {
            let samples = format!("{function}_over_time({{app=`a`}} | logfmt | keep n | unwrap n [1m])");
            let (series, _) = run_query(&world, &samples, (at, at, 0)).await;
            assert_eq!(series[0].1[0].1, expect, "{function} {places:?}");
        }
    }
}
