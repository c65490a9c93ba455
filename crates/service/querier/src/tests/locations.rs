//! Rows are returned and counted once, and in order, wherever they and their duplicates lie.

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    count, error, expected,
    fakes::{self, Location, SECOND, WINDOW, World, row},
    lines, log_task, mixed_locations, rows,
};

#[tokio::test]
async fn rows_are_deduplicated_across_all_locations() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    for backward in [false, true] {
        let mut got = lines(&world, log_task(backward, 5_000)).await;
        assert!(fakes::in_direction(&got, backward));
        got.sort();
        assert_eq!(got, expected(&rows));
    }
    assert_eq!(count(&world).await, 1_400.0);
}

#[tokio::test]
async fn folded_rows_are_counted_from_the_columns_needed() {
    let rows = rows(|_| vec![Location::Folded]);
    let world = World::new(&rows).await;
    assert_eq!(count(&world).await, 1_400.0);
}

#[tokio::test]
async fn a_limit_takes_the_first_rows_of_the_direction() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    for backward in [false, true] {
        let mut times: Vec<i64> = rows.iter().map(|(r, _)| r.time).collect();
        times.sort_unstable();
        if backward {
            times.reverse();
        }
        let mut got: Vec<i64> =
            lines(&world, log_task(backward, 12)).await.into_iter().map(|(_, time, _)| time).collect();
        got.sort_unstable();
        let mut expect = times[..12].to_vec();
        expect.sort_unstable();
        assert_eq!(got, expect, "backward {backward}");
    }
}

#[tokio::test]
async fn equal_timestamps_keep_the_order_of_arrival() {
    // A thousand lines with one timestamp. Some have metadata, which splits the streams of the result.
    for locations in [
        [Location::Memory(0), Location::Memory(2)],
        [Location::Flushed(1), Location::Memory(0)],
        [Location::Folded, Location::Folded],
    ] {
        let rows: Vec<_> = (0..1_000u64)
            .map(|i| (row("a", WINDOW + SECOND, 7_000 + i, &format!("{i:04}")), locations.to_vec()))
            .collect();
        let world = World::new(&rows).await;
        let mut expect: Vec<String> = (0..1_000).map(|i| format!("{i:04}")).collect();
        for backward in [false, true] {
            let got: Vec<String> =
                lines(&world, log_task(backward, 5_000)).await.into_iter().map(|(_, _, line)| line).collect();
            assert_eq!(got, expect, "{locations:?} backward {backward}");
            expect.reverse();
        }
    }
}

#[tokio::test]
async fn freshness_follows_commits_and_memory() {
    async fn fresh(world: &World) -> (u64, bool) {
        let task = pb::FreshnessTask { from_ns: WINDOW, to_ns: WINDOW + 14_400 * SECOND, ..Default::default() };
        match world.run(Task::Freshness(task)).await {
            Outcome::Freshness(f) => (f.fingerprint, f.rows_in_memory),
            other => panic!("not a freshness outcome: {other:?}"),
        }
    }
    let flushed = World::new(&rows(|_| vec![Location::Flushed(0)])).await;
    let folded = World::new(&rows(|_| vec![Location::Folded])).await;
    let both = World::new(&rows(|_| vec![Location::Flushed(0), Location::Flushed(1)])).await;
    let memory = World::new(&rows(|_| vec![Location::Memory(1)])).await;
    assert!(!fresh(&flushed).await.1);
    // The folded segment comes from the first writer's object.
    assert_eq!(fresh(&flushed).await, fresh(&folded).await);
    assert_ne!(fresh(&flushed).await.0, fresh(&both).await.0);
    assert!(fresh(&memory).await.1);
    let before = fresh(&folded).await;
    folded.delete("{app=\"a\"}", WINDOW, WINDOW + SECOND);
    let hidden = fresh(&folded).await;
    assert_ne!(hidden, before);
    folded.finish_deletes(u64::MAX);
    assert_eq!(fresh(&folded).await, hidden, "results from before the request are out of date for ever");
}

#[tokio::test]
async fn streams_are_exact_and_duplicates_count_once() {
    let rows = rows(|i| match i % 3 {
        0 => vec![Location::Memory(0), Location::Memory(1), Location::Memory(2)],
        1 => vec![Location::Flushed(0), Location::Flushed(1), Location::Flushed(2)],
        _ => vec![Location::Folded],
    });
    let world = World::new(&rows).await;
    let selection = |matchers: &str| pb::Selection {
        tenant: String::new(),
        matchers: matchers.into(),
        from_ns: WINDOW,
        to_ns: WINDOW + 14_400 * SECOND,
        ..Default::default()
    };
    for (matchers, expect) in [("{}", vec![("a", 467), ("b", 467), ("c", 466)]), ("{app=\"b\"}", vec![("b", 467)])] {
        let Outcome::Streams(outcome) = world.run(Task::Streams(selection(matchers))).await else { panic!() };
        let got: Vec<(String, u64)> = outcome.streams.iter().map(|s| (fakes::app_of(&s.labels), s.rows)).collect();
        let expect: Vec<_> = expect.into_iter().map(|(app, rows)| (app.to_owned(), rows)).collect();
        assert_eq!(got, expect, "{matchers}");
    }
    assert_eq!(error(&world, Task::Streams(selection("{app=\"b\"} |= \"x\""))).await.0, 400);
    for (matchers, name, expect) in
        [("{}", "", "app"), ("{}", "app", "a b c"), ("{app!=\"b\"}", "app", "a c"), ("{app=\"d\"}", "", "")]
    {
        let labels = Some(pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
        let task = Task::Streams(pb::Selection { labels, ..selection(matchers) });
        let Outcome::Streams(outcome) = world.run(task).await else { panic!() };
        assert_eq!((outcome.labels.join(" ").as_str(), outcome.streams.len()), (expect, 0), "{matchers} {name}");
    }
}

#[tokio::test]
async fn other_tenants_see_nothing() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    assert_eq!(fakes::shown_of(world.run_as("other", Task::Log(log_task(false, 100))).await), []);
}
