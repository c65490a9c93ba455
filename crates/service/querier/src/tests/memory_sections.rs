//! Memory sections give the same results as the rows in them, also if they cannot be read.

use std::assert_matches;

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    count, expected,
    fakes::{Location, Reads, World},
    imports::pattern_count,
    lines, log_task, mixed_locations, rows,
    statistics::{ALL, counted, sizes},
};

/// The id of a flush that no view has.
const UNFLUSHED: u128 = 7;

fn metric_task(query: &str) -> pb::MetricTask {
    pb::MetricTask { query: query.into(), start_ns: ALL.end - 1, end_ns: ALL.end - 1, ..Default::default() }
}

#[tokio::test]
async fn every_kind_of_query_has_each_row_once() {
    let rows = rows(mixed_locations);
    for reads in [Reads::Succeed, Reads::FailAfter(0), Reads::FailAfter(3), Reads::ReturnZeros, Reads::ReturnNothing] {
        let world = World::new(&rows).await;
        world.encode_memory(0, UNFLUSHED, reads);
        world.encode_memory(1, UNFLUSHED, Reads::Succeed);
        assert_eq!([count(&world).await, pattern_count(&world).await], [1_400.0; 2], "{reads:?}");
        let mut found = lines(&world, log_task(true, 5_000)).await;
        found.sort();
        assert_eq!(found, expected(&rows), "{reads:?}");
        assert_eq!(counted(&world, "{}", ALL).await.0, sizes(&rows, ALL), "{reads:?}");
        assert_eq!(world.executor.metrics.redone.get() == 0, matches!(reads, Reads::Succeed), "{reads:?}");
    }
}

#[tokio::test]
async fn rows_that_are_only_in_a_dropped_section_are_sent_instead() {
    let world = World::new(&rows(|_| vec![Location::Memory(0)])).await;
    world.encode_memory(0, UNFLUSHED, Reads::FailAfter(2));
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
}

#[tokio::test]
async fn sections_are_counted_sharded_and_cached_like_stored_ones() {
    let world = World::new(&rows(|i| vec![Location::Memory(i % 3)])).await;
    (0..3).for_each(|ingester| world.encode_memory(ingester, UNFLUSHED, Reads::Succeed));
    let stats = world.stats(Task::Metric(metric_task(r#"sum(count_over_time({app=~".+"}[5h]))"#))).await;
    assert_eq!([stats.rows_counted, stats.pages_read], [1_400, 0]);

    let search = metric_task(r#"sum(count_over_time({app=~".+"} |= "line" [5h]))"#);
    let stats = world.stats(Task::Metric(search.clone())).await;
    assert_eq!([stats.rows, stats.ingester_rows, stats.bucket_requests], [1_400, 1_400, 0]);
    let reads = world.section_reads(0);
    world.run(Task::Metric(search.clone())).await;
    assert_eq!(world.section_reads(0), reads);

    let outcome = world.run(Task::Metric(pb::MetricTask { bytes_max: 1, ..search })).await;
    assert_matches!(&outcome, Outcome::Shards(shards) if shards.streams.len() == 3);
}

#[tokio::test]
async fn sections_whose_flush_is_in_the_view_are_skipped() {
    let world = World::new(&rows(|_| vec![Location::Memory(0), Location::Flushed(0)])).await;
    world.encode_memory(0, 1, Reads::Succeed);
    assert_eq!((count(&world).await, world.section_reads(0)), (1_400.0, 0));
}

#[tokio::test]
async fn pending_and_finished_deletes_hide_rows_in_sections() {
    let world = World::new(&rows(|_| vec![Location::Memory(0)])).await;
    world.encode_memory(0, UNFLUSHED, Reads::Succeed);
    world.delete(r#"{app=~"a|b"} |= "line""#, 0, i64::MAX);
    assert_eq!(count(&world).await, 466.0);
    world.finish_deletes(u64::MAX);
    assert_eq!(count(&world).await, 466.0);
}
