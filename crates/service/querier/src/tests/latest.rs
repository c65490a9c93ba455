//! The pages that log queries without filters fetch and read.

use std::collections::BTreeSet;

use skald_wire::pb::query_task::Task;

use super::{
    fakes::{Location, SECOND, WINDOW, World, row},
    lines, log_task,
};

/// The limit takes a few lines of each stream, so their pages are fetched together.
#[tokio::test]
async fn the_latest_pages_of_busy_streams_share_requests() {
    const STREAMS: i64 = 20;
    let at = |i: i64| (row(&format!("app-{:02}", i % STREAMS), WINDOW + i * SECOND, 0, "x"), vec![Location::Folded]);
    let world = World::new(&(0..STREAMS * 300).map(at).collect::<Vec<_>>()).await;
    let stats = world.stats(Task::Log(log_task(true, 100))).await;
    // Pages have 512 rows, so each has the end of a stream. One request is for the index.
    assert_eq!((stats.pages_read, stats.bucket_requests), (12, 2));
    let times = lines(&world, log_task(true, 100)).await.into_iter().map(|(_, time, _)| (time - WINDOW) / SECOND);
    assert!(times.collect::<BTreeSet<_>>().into_iter().eq(5900..6000));
}

/// Agents send a few lines of each stream every few minutes, and a page has the lines of one stream.
#[tokio::test]
async fn the_latest_lines_are_in_few_pages() {
    const STREAMS: i64 = 50;
    let burst = |at: i64| {
        let app = format!("app-{:02}", at * 7 % STREAMS);
        (0..25).map(move |i| (row(&app, WINDOW + (at * 10 * 25 + i) * SECOND / 25, 0, "x"), vec![Location::Folded]))
    };
    let rows: Vec<_> = (0..STREAMS * 12).flat_map(burst).collect();
    let world = World::new(&rows).await;
    let mut expected: Vec<i64> = rows.iter().map(|(row, _)| row.time).collect();
    expected.sort_unstable();
    let (first, last) = (&expected[..100], &expected[expected.len() - 100..]);
    // With a delete request, the number of pages needed is unknown until they are read.
    for deletes in [false, true] {
        if deletes {
            world.delete("{app=\"other\"}", WINDOW, WINDOW + 7_200 * SECOND);
        }
        for (backward, expected) in [(true, last), (false, first)] {
            let task = log_task(backward, 100);
            let mut times: Vec<i64> = lines(&world, task.clone()).await.into_iter().map(|(_, time, _)| time).collect();
            times.sort_unstable();
            assert_eq!(times, expected);
            let read = world.stats(Task::Log(task)).await.pages_read;
            assert!((4..=if deletes { 12 } else { 8 }).contains(&read), "{read} pages were read");
        }
    }
}
