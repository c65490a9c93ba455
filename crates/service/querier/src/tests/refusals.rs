//! Tasks that are invalid, or need too much memory.

use std::assert_matches;

use skald_limits::{ByteSize, Limits, LimitsTable};
use skald_memory::Part;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    count, error,
    fakes::{Location, SECOND, WINDOW, World, row},
    lines, log_task, mixed_locations, rows,
};

#[tokio::test]
async fn a_query_beyond_its_memory_fails_alone() {
    let allow = |world: &World, max_query_memory: ByteSize| {
        let limits = Limits { max_query_memory, ..Limits::default() };
        world.executor.cluster.limits.replace(LimitsTable::new(limits));
    };
    let beyond = |(status, message): (u32, String)| {
        assert_eq!(status, 400, "{message}");
        assert!(message.contains("memory (max_query_memory)"), "{message}");
    };
    let world = World::new(&rows(mixed_locations)).await;
    let log_query = Task::Log(log_task(true, 5_000));
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "count_over_time({app=~\".+\"} | pattern \"line <n>\" [4h])".to_owned();
    let series = Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() });
    allow(&world, ByteSize(50_000));
    let (of_lines, of_series, counted) =
        tokio::join!(error(&world, log_query), error(&world, series.clone()), count(&world));
    beyond(of_lines);
    beyond(of_series);
    assert_eq!(counted, 1_400.0);
    allow(&world, ByteSize(0));
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert_matches!(world.run(series).await, Outcome::Metric(_));

    let others = world.executor.memory.share(Part::Folds);
    others.force_hold(u64::MAX / 16 * 15);
    let (status, message) = error(&world, Task::Log(log_task(true, 5_000))).await;
    assert!(status == 429 && message.contains("common.memory_limit"), "{status} {message}");
    drop(others);

    // The limit is one line, but all rows from an ingester stay in memory until the result is built.
    let long = "long ".repeat(400);
    for (location, fits) in [(Location::Memory(0), false), (Location::Folded, true)] {
        let rows: Vec<_> = (0..100).map(|i| (row("a", WINDOW + i * SECOND, i as u64, &long), vec![location])).collect();
        let world = World::new(&rows).await;
        allow(&world, ByteSize(50_000));
        match fits {
            true => assert_eq!(lines(&world, log_task(true, 1)).await.len(), 1),
            false => beyond(error(&world, Task::Log(log_task(true, 1))).await),
        }
    }
}

#[tokio::test]
async fn invalid_queries_return_400() {
    let world = World::new(&[]).await;
    let task = pb::LogTask { query: "{app=".into(), ..log_task(false, 1) };
    assert_eq!(error(&world, Task::Log(task)).await.0, 400);
    let task = pb::MetricTask { query: "{app=\"a\"}".into(), ..Default::default() };
    assert_eq!(error(&world, Task::Metric(task)).await.0, 400);
}
