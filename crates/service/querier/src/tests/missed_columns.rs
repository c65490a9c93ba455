//! A column that a plan has missed makes a task slower, and does not fail it.

use skald_wire::pb;

use super::{
    counting::{MINUTE, run_query},
    fakes::{Location, PAGE_BYTES, SECOND, WINDOW, World, row},
    lines, log_task,
};

#[tokio::test]
async fn the_task_is_repeated_with_whole_pages_and_counted() {
    PAGE_BYTES.set(16 << 10);
    let line = |i: u64| format!(r#"{{"status":{},"took":{}}}"#, [200, 404, 500][i as usize % 3], i * 7919 % 1009);
    let rows = (1..=1500).map(|i| (row("a", WINDOW + i as i64 * SECOND, i, &line(i)), vec![Location::Folded]));
    let mut world = World::new(&Vec::from_iter(rows)).await;
    world.fetcher_mut().misses_columns = true;
    world.fetcher_mut().thresholds.store.round_trip_bytes = 0;
    let missed = || world.executor.metrics.missed_columns.get();

    let query = "{app=`a`} | json | status=`500`";
    let end = WINDOW + 60 * MINUTE;
    let (series, stats) = run_query(&world, &format!("sum(count_over_time({query} [1h]))"), (end, end, 0)).await;
    // The rows of the first attempt do not count towards the read limit.
    assert_eq!((&series[0].1[0].1[..], stats.rows, missed()), ("500", 1500, 1));

    let found = lines(&world, pb::LogTask { query: query.into(), ..log_task(true, 1000) }).await;
    assert_eq!((found.len(), missed()), (500, 2));
    assert_eq!(world.executor.metrics.redone.get(), 0, "the caches are not suspected");
}
