//! Tasks that read too much, and come back to be divided or stop early.

use std::assert_matches;

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    fakes::{Location, SECOND, WINDOW, World, row},
    mixed_locations, rows,
};

#[tokio::test]
async fn large_tasks_come_back_as_shards_that_make_up_the_whole() {
    let world = World::new(&rows(mixed_locations)).await;
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "sum by (app) (bytes_over_time({app=~\".+\"} |= \"line\" [4h]))".to_owned();
    let task =
        |bytes_max| pb::MetricTask { query: query.clone(), start_ns: end_ns, end_ns, bytes_max, ..Default::default() };
    let series = |outcome| match outcome {
        Outcome::Metric(outcome) => outcome.series,
        other => panic!("not a metric outcome: {other:?}"),
    };
    let whole = series(world.run(Task::Metric(task(1 << 30))).await);
    assert_eq!(whole.len(), 3);
    let Outcome::Shards(shards) = world.run(Task::Metric(task(5_000))).await else { panic!("not divided") };
    assert_eq!(shards.streams.len(), 3, "{shards:?}");
    let mut parts = Vec::new();
    for streams in shards.streams {
        let leaf = pb::LeafTask { metric: Some(task(0)), streams: Some(streams), kept: None };
        parts.extend(series(world.run(Task::Leaf(leaf)).await));
    }
    assert_eq!(parts, whole);
    // One stream cannot be divided.
    let query = "sum(count_over_time({app=\"a\"}[4h]))".to_owned();
    assert_matches!(world.run(Task::Metric(pb::MetricTask { query, ..task(5_000) })).await, Outcome::Metric(_));
}

#[tokio::test]
async fn a_task_stops_only_once_it_has_more_than_enough_series() {
    const LINES: i64 = 600;
    let line = |i: i64| row("a", WINDOW + i * SECOND, i as u64, &format!("id={i} {}", "text ".repeat(40)));
    for is_folded in [true, false] {
        let location = |i| if is_folded { vec![Location::Folded] } else { mixed_locations(i as usize) };
        let world = World::new(&(0..LINES).map(|i| (line(i), location(i))).collect::<Vec<_>>()).await;
        let series = async |seconds: i64, enough_series| {
            let query = format!("sum by (id) (count_over_time({{app=`a`}} | logfmt [{seconds}s]))");
            let end_ns = WINDOW + (LINES - 1) * SECOND;
            let task = pb::MetricTask { query, start_ns: end_ns, end_ns, enough_series, ..Default::default() };
            match world.run(Task::Leaf(pb::LeafTask { metric: Some(task), streams: None, kept: None })).await {
                Outcome::Metric(outcome) => outcome.series,
                other => panic!("not a metric outcome: {other:?}"),
            }
        };
        // A short range begins within a page, whose earlier lines must not count.
        for seconds in [3, 25, 333, LINES] {
            let all = series(seconds, 0).await;
            assert_eq!(all.len(), seconds as usize);
            for enough in [1, 2, 3, 24, 25, 300, 599, 600] {
                let some = series(seconds, enough).await;
                assert!(some.iter().all(|series| all.contains(series)), "{seconds} {enough}");
                assert!(some.len() == all.len() || some.len() > enough as usize, "{seconds} {enough}: {}", some.len());
            }
        }
        // A merge delivers these few lines at once.
        if is_folded {
            assert!(series(LINES, 10).await.len() < LINES as usize / 2);
        }
    }
}

#[tokio::test]
async fn large_tasks_tell_whether_their_pages_span_several_splits() {
    for (gap_ns, is_long) in [(SECOND, false), (1000 * SECOND, true)] {
        let rows = ["a", "b"].into_iter().flat_map(|app| (0..7).map(move |i| row(app, WINDOW + i * gap_ns, 0, "line")));
        let world = World::new(&rows.map(|row| (row, vec![Location::Folded])).collect::<Vec<_>>()).await;
        let task = pb::MetricTask {
            query: r#"sum(bytes_over_time({app=~".+"} | decolorize [1m]))"#.into(),
            start_ns: WINDOW,
            end_ns: WINDOW + 7_200 * SECOND,
            step_ns: 60 * SECOND,
            bytes_max: 200,
            divisible: true,
            ..Default::default()
        };
        let outcome = world.run(Task::Metric(task)).await;
        assert_matches!(&outcome, Outcome::Shards(shards) if shards.long_pages == is_long);
        assert_matches!(&outcome, Outcome::Shards(it) if (it.page_span_ns > 720 * SECOND) == is_long);
    }
}

#[tokio::test]
async fn pruned_pages_do_not_count_towards_task_size() {
    // Each line fills a page.
    let line = |name: &str| format!("{name} has happened; ").repeat(400);
    let stored = |app, name| (row(app, WINDOW, 0, &line(name)), vec![Location::Folded]);
    let world = World::new(&[stored("a", "alpha"), stored("b", "kappa")]).await;
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    for (text, divided) in [("happened", true), ("alpha has", false)] {
        let query = format!("sum(count_over_time({{app=~\".+\"}} |= \"{text}\" [4h]))");
        let task = pb::MetricTask { query, start_ns: end_ns, end_ns, bytes_max: 10_000, ..Default::default() };
        let outcome = world.run(Task::Metric(task)).await;
        assert_eq!(matches!(outcome, Outcome::Shards(_)), divided, "{text}: {outcome:?}");
    }
}
