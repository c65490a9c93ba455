//! The pages that a task need not fetch.

use skald_wire::pb::{self, query_task::Task};

use super::{
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    lines, log_task, rows,
};

#[tokio::test]
async fn stored_bytes_are_fetched_once() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let first = world.stats(Task::Log(log_task(false, 5_000))).await;
    let second = world.stats(Task::Log(log_task(false, 5_000))).await;
    assert!(first.fetched_bucket_bytes > 0 && first.pages_read > 2, "{first:?}");
    assert_eq!((second.fetched_bucket_bytes, second.bucket_requests), (0, 0));
    assert_eq!(first.rows, second.rows);
}

#[tokio::test]
async fn text_filters_spare_pages_and_lose_no_line() {
    let names = ["alpha", "kappa", "gamma", "delta", "epsilon", "omicron"];
    // Each line fills a page of its own, and has few distinct words for its size.
    let line = |name: &str| format!("{name} has happened; ").repeat(600);
    let rows: Vec<(Row, Vec<Location>)> = (0..6)
        .map(|i| (row("a", WINDOW + i as i64 * SECOND, i as u64, &line(names[i])), vec![Location::Folded]))
        .collect();
    let world = World::new(&rows).await;
    for (i, name) in names.iter().enumerate() {
        let task = pb::LogTask { query: format!("{{app=\"a\"}} |= \"{name} has\""), ..log_task(false, 10) };
        assert_eq!(lines(&world, task.clone()).await, [("a".to_owned(), WINDOW + i as i64 * SECOND, line(name))]);
        let stats = world.stats(Task::Log(task)).await;
        assert_eq!((stats.pages_read, stats.pages_skipped_by_text), (1, 5), "{name}");
        let end_ns = WINDOW + 14_400 * SECOND - 1;
        let query = format!("sum(count_over_time({{app=\"a\"}} |= \"{name}\" [4h]))");
        let task = Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() });
        let stats = world.stats(task).await;
        assert_eq!((stats.pages_read, stats.pages_skipped_by_text), (1, 5), "{name}");
    }
    let all = pb::LogTask { query: "{app=\"a\"} |= \"happened\"".into(), ..log_task(false, 10) };
    assert_eq!(lines(&world, all).await.len(), 6);
}
