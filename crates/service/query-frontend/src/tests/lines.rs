//! Log queries: splitting, limits and intervals.

use super::*;

#[tokio::test]
async fn log_queries_stop_at_the_limit() {
    let world = World::new(Limits::default(), hourly);
    let uri = format!("/loki/api/v1/query_range?query={{app=%22x%22}}&limit=2&start={}&end={NOW}", NOW - 10 * HOUR);
    let (status, body) = world.get(&uri, &[]).await;
    let time = |hours: i64| NOW - hours * HOUR + SECOND;
    let expect = format!(
        "{{\"status\":\"success\",\"data\":{{\"resultType\":\"streams\",\"result\":[{{\"stream\":{{\"app\":\"x\"}},\
         \"values\":[[\"{}\",\"l\"],[\"{}\",\"l\"]]}}]",
        time(1),
        time(2)
    );
    assert_eq!((status, body), (200, expect));
    assert_eq!(world.take_tasks().len(), 1);
    let (_, body) = world
        .get(&format!("{uri}&direction=forward"), &[("X-Loki-Response-Encoding-Flags", "categorize-labels")])
        .await;
    let expect = format!("\"values\":[[\"{}\",\"l\",{{}}],[\"{}\",\"l\",{{}}]]}}]", time(10), time(9));
    assert!(
        body.contains("\"encodingFlags\":[\"categorize-labels\"],\"result\":[") && body.ends_with(&expect),
        "{body}"
    );
}

/// Each day is a split. The first runs alone, then two run at a time, and the last of these is cancelled.
#[tokio::test]
async fn splits_beyond_the_limit_are_not_run() {
    let world = World::new(Limits::default(), hourly);
    let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&limit=30&since=240h", &[]).await;
    assert_eq!((status, body.matches("\"l\"").count()), (200, 30), "{body}");
    assert!((2..=3).contains(&world.take_tasks().len()));
}

/// The querier reports the size of a task, and the frontend splits it accordingly at hour boundaries.
#[tokio::test]
async fn log_queries_too_large_for_a_querier_are_cut() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Log(log) if log.bytes_max > 0 => {
            Ok(Outcome::Shards(pb::ShardsOutcome { bytes: log.bytes_max * 5 / 2, ..Default::default() }))
        }
        task => hourly(task),
    });
    let uri = format!("/loki/api/v1/query_range?query={{app=%22x%22}}|=%22l%22&start={}&end={NOW}", NOW - 10 * HOUR);
    let (status, body) = world.get(&uri, &[]).await;
    assert_eq!((status, body.matches("\"l\"").count()), (200, 10), "{body}");
    let length = |task: Task| match task {
        Task::Log(task) => (task.to_ns - task.from_ns) / HOUR,
        other => panic!("not a log task: {other:?}"),
    };
    let lengths: Vec<i64> = world.take_tasks().into_iter().map(length).collect();
    assert_eq!(lengths, [10, 2, 2, 2, 2, 2]);
}

/// Of four large days with 180 matches each, only the first looks for the whole limit at once.
#[tokio::test]
async fn large_parts_that_run_ahead_stop_early_and_run_again_if_they_are_needed() {
    const GAP: i64 = 8 * 60 * SECOND;
    let end = NOW - 22 * HOUR;
    // The limit, and those of the tasks that read the second day. A second one looks only for the missing entries.
    let cases: [(i64, &[u64]); 5] =
        [(90, &[90]), (200, &[100]), (500, &[125, 320]), (700, &[175, 520]), (1000, &[250])];
    for (limit, expected) in cases {
        let world = World::new(Limits::default(), |task| {
            let Task::Log(task) = task else { panic!("not a log task: {task:?}") };
            if (1..=64 << 20).contains(&task.bytes_max) {
                return Ok(Outcome::Shards(pb::ShardsOutcome { bytes: 100 << 20, ..Default::default() }));
            }
            let times = (task.from_ns / GAP..task.to_ns / GAP).rev().take(task.limit as usize);
            let rows: Vec<Row<'_>> = times.map(|gaps| ("x", gaps * GAP, "l", [].as_slice())).collect();
            let entries = answer("{app=\"x\"}", Direction::Backward, &rows).encode().into();
            Ok(Outcome::Log(pb::LogOutcome { entries, next_hash: None }))
        });
        let range = format!("start={}&end={end}&limit={limit}", end - 96 * HOUR);
        let (status, body) =
            world.get(&format!("/loki/api/v1/query_range?query={{app=%22x%22}}|=%22l%22&{range}"), &[]).await;
        let values: Vec<_> = (1..=limit.min(720)).map(|gaps| format!("[\"{}\",\"l\"]", end - gaps * GAP)).collect();
        assert!(status == 200 && body.contains(&format!("\"values\":[{}]", values.join(","))), "{limit}: {body}");
        let of_second_day = world.take_tasks().into_iter().filter_map(|task| match task {
            Task::Log(task) if task.to_ns == end - 24 * HOUR && task.bytes_max > 64 << 20 => Some(task.limit),
            _ => None,
        });
        let sent: Vec<u64> = of_second_day.collect();
        // The first day may have filled the limit before any was sent.
        assert!(sent == expected || sent.is_empty() && limit <= 180, "{limit}: {sent:?}");
    }
}

/// The interval applies across splits and pages, in both directions.
#[tokio::test]
async fn entries_an_interval_apart() {
    let world = World::new(Limits::default(), hourly);
    let uri = format!("/loki/api/v1/query_range?query={{app=%22x%22}}&start={}&end={NOW}", NOW - 10 * HOUR);
    let time = |hours: i64| NOW - hours * HOUR + SECOND;
    for (more, expect) in [
        ("&limit=3&interval=2h", vec![1, 3, 5]),
        ("&interval=4h", vec![1, 5, 9]),
        ("&interval=150m&direction=forward", vec![10, 7, 4, 1]),
        ("&limit=2&interval=1s&direction=forward", vec![10, 9]),
    ] {
        let (status, body) = world.get(&format!("{uri}{more}"), &[]).await;
        let expect: Vec<_> = expect.into_iter().map(|hours| format!("[\"{}\",\"l\"]", time(hours))).collect();
        assert!(status == 200 && body.contains(&format!("\"values\":[{}]", expect.join(","))), "{more}: {body}");
        let limits: Vec<_> = world.take_tasks().iter().map(|t| matches!(t, Task::Log(t) if t.limit == 1000)).collect();
        assert!(limits.len() <= 10 && limits.iter().all(|ok| *ok), "{more}: {limits:?}");
    }
}

#[test]
fn entries_that_are_left_out_take_no_memory() {
    let long = "y".repeat(1000);
    let rows: &[Row<'_>] = &[
        ("a", 1, &long, &[("k", "1")]),
        ("b", 2, "two", &[("k", "2"), ("m", "x")]),
        ("a", 3, "", &[]),
        ("c", 4, "four", &[("m", "")]),
        ("b", 5, "five", &[("k", "5")]),
    ];
    let all = answer("{app=~\".+\"} | label_format n=app", Direction::Forward, rows);
    let shown = |entries: &LogEntries, times: u32| -> Vec<String> {
        let requested = entries.iter().filter(|entry| times >> entry.timestamp().0 & 1 == 1);
        let shown = |entry: skald_logql_engine::LogEntry<'_>| {
            let pairs: Vec<_> = entry.labels().collect();
            format!("{:?} {:?} {:?} {pairs:?}", entry.timestamp(), entry.line(), entry.stream())
        };
        requested.map(shown).collect()
    };
    for times in (0..64).step_by(2) {
        let mut left = all.clone();
        left.retain(|time| times >> time.0 & 1 == 1);
        assert_eq!(shown(&left, u32::MAX), shown(&all, times));
        assert_eq!(left.bytes() > 1000, times & 2 == 2, "{times}");
    }
}

#[tokio::test]
async fn a_week_shares_a_task_only_without_stages() {
    for (stages, tasks) in [("", 3..=3), ("|=%22l%22", 7..=8)] {
        let world = World::new(Limits::default(), hourly);
        let uri = format!("/loki/api/v1/query_range?query={{app=%22x%22}}{stages}&limit=500&since=168h");
        let (status, body) = world.get(&uri, &[]).await;
        assert_eq!((status, body.matches("\"l\"").count()), (200, 168));
        assert!(tasks.contains(&world.take_tasks().len()), "{stages}");
    }
}

#[tokio::test]
async fn thin_days_share_a_task() {
    for (is_large, tasks) in [(false, 3), (true, 12)] {
        let world = World::new(Limits::default(), move |task| match task {
            Task::Log(log) if is_large && log.to_ns - log.from_ns > 24 * HOUR => {
                Ok(Outcome::Shards(pb::ShardsOutcome { bytes: 1 << 30, ..Default::default() }))
            }
            task => hourly(task),
        });
        let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&limit=500&since=240h", &[]).await;
        assert_eq!((status, body.matches("\"l\"").count(), world.take_tasks().len()), (200, 240, tasks));
    }
}
