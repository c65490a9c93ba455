//! Expired and deleted rows appear in no result, wherever they are stored.

use skald_limits::{Limits, LimitsTable, Period, StreamRetention};
use skald_model::Timestamp;
use skald_retention::Retention;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    cancel::{attempt_with, storage},
    count, expected,
    fakes::{self, Location, SECOND, WINDOW, World},
    lines, log_task, mixed_locations, rows,
    statistics::{ALL, counted, sizes},
};
use crate::{
    exec,
    snapshot::{Storage, cache_validators},
};

#[tokio::test]
async fn deleted_rows_are_hidden_and_the_limit_is_filled_with_others() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    assert_eq!(count(&world).await, 1_400.0);
    let middle = WINDOW + 5_000 * SECOND;
    world.delete("{app=\"a\"} |= \"line 1\"", 0, i64::MAX);
    world.delete("{app=~\"b|c\"}", 0, middle);
    let is_gone = |(app, time, line): &(String, i64, String)| match app.contains("\"a\"") || app == "a" {
        true => line.contains("line 1"),
        false => *time <= middle,
    };
    let left: Vec<_> = expected(&rows).into_iter().filter(|row| !is_gone(row)).collect();
    assert!(left.len() > 100 && left.len() < 1_200);
    assert_eq!(count(&world).await, left.len() as f64);
    for backward in [false, true] {
        let mut all = lines(&world, log_task(backward, 5_000)).await;
        all.sort();
        assert_eq!(all, left, "backward {backward}");
        let mut times: Vec<i64> = left.iter().map(|(_, time, _)| *time).collect();
        times.sort_unstable();
        if backward {
            times.reverse();
        }
        let mut first: Vec<i64> = lines(&world, log_task(backward, 12)).await.iter().map(|row| row.1).collect();
        first.sort_unstable();
        times.truncate(12);
        times.sort_unstable();
        assert_eq!(first, times, "backward {backward}");
    }
}

#[tokio::test]
async fn expired_rows_are_hidden_exactly_at_the_limit() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    let now = Timestamp(WINDOW + 10 * 86_400 * SECOND + 7_000 * SECOND);
    let stream = StreamRetention { selector: "{app=\"c\"}".into(), priority: 1, period: Period::days(9) };
    let limits = Limits { retention_period: Period::days(10), retention_stream: vec![stream], ..Limits::default() };
    let storage = Storage { retention: Retention::new(&limits).unwrap(), ..storage(&world) };
    let attempt = attempt_with(storage, now, 2);
    let since = WINDOW + 7_000 * SECOND;
    let kept = |row: &(String, i64, String)| row.1 >= since && !row.0.contains('c');
    let left: Vec<_> = expected(&rows).into_iter().filter(kept).collect();
    let outcome = exec::log(&attempt, &log_task(false, 5_000).into()).await.unwrap();
    let mut shown = fakes::shown(outcome);
    shown.sort();
    assert_eq!(shown, left);
    let selection = pb::Selection {
        tenant: "t".into(),
        matchers: "{}".into(),
        from_ns: WINDOW,
        to_ns: WINDOW + 14_400 * SECOND,
        ..Default::default()
    };
    let streams = exec::streams(&attempt, &selection.clone().into()).await.unwrap().streams;
    assert_eq!(streams.len(), 2, "a stream whose rows have all expired is not listed");
    let labels = Some(pb::LabelsRequest { name: "app".into(), seen_from_ns: 0 });
    let values = exec::streams(&attempt, &pb::Selection { labels, ..selection.clone() }.into()).await.unwrap().labels;
    assert_eq!(values, ["a", "b"], "nor are its labels");
    let task =
        skald_wire::task::FreshnessTask::of_parts(vec![(Timestamp(selection.from_ns), Timestamp(selection.to_ns))]);
    let outcome = cache_validators(&attempt, &task).await.unwrap();
    assert!(outcome.rows_in_memory && outcome.stamps.unwrap().stamps.is_empty(), "answers there are not kept");
}

#[tokio::test]
async fn a_row_after_the_range_does_not_list_a_stream_whose_rows_within_have_expired() {
    let at = |minute: i64| WINDOW + minute * 60 * SECOND;
    let rule = StreamRetention { selector: r#"{app=~".+"}"#.into(), priority: 1, period: Period::minutes(30) };
    let by_rule = Limits { retention_period: Period::days(1), retention_stream: vec![rule], ..Limits::default() };
    let by_default = Limits { retention_period: Period::minutes(30), ..Limits::default() };
    for (location, is_demoted) in [
        (Location::Folded, false),
        (Location::Folded, true),
        (Location::Flushed(0), false),
        (Location::Memory(0), false),
    ] {
        let row = |(arrival, (app, minute)): (usize, (&str, i64))| {
            let mut row = fakes::row(app, at(minute), arrival as u64, "line");
            row.labels = vec![("pod", "p".to_owned())];
            row.demoted = Vec::from_iter(is_demoted.then_some("pod"));
            (row, vec![location])
        };
        let minutes = [("expired", 10), ("expired", 45), ("kept", 10), ("kept", 30), ("kept", 45)];
        let world = World::new(&Vec::from_iter(minutes.into_iter().enumerate().map(row))).await;
        for limits in [&by_rule, &by_default] {
            let storage = Storage { retention: Retention::new(limits).unwrap(), ..storage(&world) };
            let attempt = attempt_with(storage, Timestamp(at(50)), 2);
            let all = pb::Selection { matchers: "{}".into(), from_ns: at(0), to_ns: at(40), ..Default::default() };
            let streams = exec::streams(&attempt, &all.clone().into()).await.unwrap().streams;
            let apps = Vec::from_iter(streams.iter().map(|stream| fakes::app_of(&stream.labels)));
            let labels = Some(pb::LabelsRequest { name: "app".into(), seen_from_ns: 0 });
            let values = exec::streams(&attempt, &pb::Selection { labels, ..all }.into()).await.unwrap().labels;
            assert_eq!([apps, values], [["kept"]; 2], "{location:?} {is_demoted} {:?}", limits.retention_period);
        }
    }
}

/// Returns the values of `app`, after checking that the list of streams has the same.
async fn listed_apps(world: &World) -> Vec<String> {
    let all = pb::Selection { matchers: "{}".into(), from_ns: ALL.start, to_ns: ALL.end, ..Default::default() };
    let Outcome::Streams(listed) = world.run(Task::Streams(all.clone())).await else { panic!("no streams") };
    let labels = Some(pb::LabelsRequest { name: "app".into(), seen_from_ns: 0 });
    let values = world.run(Task::Streams(pb::Selection { labels, ..all })).await;
    let Outcome::Streams(values) = values else { panic!("no values") };
    assert_eq!(listed.streams.iter().map(|stream| fakes::app_of(&stream.labels)).collect::<Vec<_>>(), values.labels);
    values.labels
}

#[tokio::test]
async fn emptied_streams_leave_listings_and_deleted_rows_leave_statistics() {
    let middle = WINDOW + 5_000 * SECOND;
    let stages: [fn(usize) -> Vec<Location>; 3] =
        [|_| vec![Location::Folded], |i| vec![Location::Memory(i % 3), Location::Memory((i + 1) % 3)], mixed_locations];
    for locations in stages {
        let mut rows = rows(locations);
        let world = World::new(&rows).await;
        // The stream, line filter and times of each request, and the streams that are left after it.
        for (app, text, times, left) in [
            ("a", "", 0..=middle, "abc"),
            ("b", "line 1", 0..=ALL.end, "abc"),
            ("a", "", middle + 1..=ALL.end, "bc"),
            ("b", "line", 0..=ALL.end, "c"),
            ("c", "", 0..=ALL.end, ""),
        ] {
            let filter = if text.is_empty() { String::new() } else { format!("|= {text:?}") };
            world.delete(&format!("{{app={app:?}}} {filter}"), *times.start(), *times.end());
            rows.retain(|(row, _)| {
                row.app != app || !times.contains(&row.time) || !row.line.starts_with(text.as_bytes())
            });
            assert_eq!(listed_apps(&world).await.concat(), left);
            assert_eq!(counted(&world, "{}", ALL).await.0, sizes(&rows, ALL));
        }
    }
}

#[tokio::test]
async fn ranges_and_offsets_end_at_the_lookback() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    let limits = Limits { max_query_lookback: Period::hours(1), ..Limits::default() };
    world.executor.cluster.limits.replace(LimitsTable::new(limits.clone()));
    let attempt = attempt_with(storage(&world), Timestamp(ALL.end), 2);
    let recent = rows.iter().filter(|(row, _)| row.time >= ALL.end - 3_600 * SECOND).count();
    for (range, expect) in [("[4h]", Some(recent as f64)), ("[1h] offset 2h", None)] {
        let query = format!("sum(count_over_time({{app=~\".+\"}}{range}))");
        let task = skald_wire::task::MetricTask::new(query, ALL.end, ALL.end, 0);
        let outcome = exec::metric(&attempt, &task).await.unwrap();
        assert_eq!(outcome.series.first().map(|series| series.values[0]), expect, "{range}");
    }
    let folded = World::new(&super::rows(|_| vec![Location::Folded])).await;
    folded.executor.cluster.limits.replace(LimitsTable::new(limits));
    let attempt = attempt_with(storage(&folded), Timestamp(ALL.end), 2);
    for (from_ns, is_cached) in [(ALL.start, false), (ALL.end - SECOND, true)] {
        let task = skald_wire::task::FreshnessTask::of_parts(vec![(Timestamp(from_ns), Timestamp(ALL.end))]);
        assert_eq!(cache_validators(&attempt, &task).await.unwrap().rows_in_memory, !is_cached);
    }
}
