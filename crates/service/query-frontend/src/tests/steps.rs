//! Metric range queries: the results cache, and combining splits into one task.

use std::assert_matches;

use super::*;

/// A fake querier that counts the computed steps. The value of a step is its time in seconds.
fn clockwork(
    steps: Arc<AtomicUsize>,
    fingerprint: Arc<AtomicUsize>,
    memory_from: i64,
) -> impl Fn(&Task) -> Result<Outcome, RpcError> {
    move |task| match task {
        Task::Metric(task) => {
            let times: Vec<i64> = (task.start_ns..=task.end_ns).step_by(task.step_ns as usize).collect();
            steps.fetch_add(times.len(), Ordering::Relaxed);
            let timestamps_ms = times.iter().map(|t| t / 1_000_000).collect();
            let values = times.iter().map(|t| (t / SECOND) as f64).collect();
            let series = pb::MetricSeries { labels: app(), timestamps_ms, values };
            Ok(Outcome::Metric(pb::MetricOutcome { scalar: false, series: vec![series] }))
        }
        Task::Freshness(task) => {
            let fingerprint = fingerprint.load(Ordering::Relaxed) as u64;
            let flushed = task.parts.iter().filter(|part| part.to_ns <= memory_from);
            let stamps = flushed
                .map(|part| pb::Stamp {
                    from_ns: part.from_ns,
                    to_ns: part.to_ns,
                    fingerprint,
                    is_sum: false,
                    has_arrivals: Some(false),
                })
                .collect();
            Ok(Outcome::Freshness(pb::FreshnessOutcome { stamps: Some(pb::Stamps { stamps }), ..Default::default() }))
        }
        other => panic!("unexpected task {other:?}"),
    }
}

#[tokio::test]
async fn without_fine_stamps_whole_splits_are_cached() {
    let (steps, fingerprint) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(1)));
    let world = World::new(Limits::default(), clockwork(steps.clone(), fingerprint.clone(), NOW - HOUR));
    let query = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])&step=600";
    let uri = |from: i64| format!("{query}&start={}&end={}", NOW - from * HOUR, NOW - SECOND);
    let run = async |uri: String, headers: &'static [(&'static str, &'static str)]| {
        steps.store(0, Ordering::Relaxed);
        let (status, body) = world.get(&uri, headers).await;
        assert_eq!(status, 200, "{body}");
        (steps.load(Ordering::Relaxed), body)
    };
    // Three hours of six steps each, plus the end, which is rounded up to a step.
    let (computed, first) = run(uri(3), &[]).await;
    assert_eq!(computed, 19);
    // Only hours without rows in ingesters come from the cache.
    assert_eq!(run(uri(3), &[]).await, (7, first.clone()));
    // Extending the range by an hour computes that hour.
    assert_eq!(run(uri(4), &[]).await.0, 13);
    assert_eq!(run(uri(4), &[]).await.0, 7);
    assert_eq!(run(uri(3), &[("cache-control", "No-Cache")]).await, (19, first.clone()));
    // A commit invalidates the cached results.
    fingerprint.store(2, Ordering::Relaxed);
    assert_eq!(run(uri(3), &[]).await, (19, first.clone()));
    assert_eq!(run(uri(3), &[]).await, (7, first));
}

#[tokio::test]
async fn a_refresh_takes_one_freshness_task_and_the_changed_steps() {
    let steps = Arc::new(AtomicUsize::new(0));
    let answer = clockwork(steps.clone(), Arc::default(), i64::MIN);
    let arrivals = AtomicUsize::new(1);
    let world = World::new(Limits::default(), move |task| {
        let Task::Freshness(task) = task else { return answer(task) };
        let edge = NOW - 90 * SECOND;
        let fingerprint = arrivals.fetch_add(1, Ordering::Relaxed) as u64;
        let stamps = vec![
            pb::Stamp { from_ns: task.from_ns, to_ns: edge, fingerprint: 0, is_sum: false, has_arrivals: Some(false) },
            pb::Stamp { from_ns: edge, to_ns: task.to_ns, fingerprint, is_sum: false, has_arrivals: Some(false) },
        ];
        Ok(Outcome::Freshness(pb::FreshnessOutcome { stamps: Some(pb::Stamps { stamps }), ..Default::default() }))
    });
    let uri = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])&step=60&since=6h";
    let first = world.get(uri, &[]).await;
    assert_eq!(steps.swap(0, Ordering::Relaxed), 361);
    world.take_tasks();
    assert_eq!(world.get(uri, &[]).await, first);
    assert_eq!(steps.load(Ordering::Relaxed), 2);
    assert_matches!(world.take_tasks()[..], [Task::Freshness(_), Task::Metric(_)]);
}

#[tokio::test]
async fn a_result_is_cached_only_under_the_state_that_it_was_computed_from() {
    let basis = |generation, deletions, retention, horizon_ns| {
        Some(pb::Basis {
            lacks_ingester: false,
            view: Some(pb::ViewBasis { generation, deletions }),
            retention,
            horizons_ns: vec![horizon_ns],
            semantics_version: skald_logql::SEMANTICS_VERSION,
        })
    };
    let long_ago = NOW - 100 * HOUR;
    let of_stamps = basis(5, 1, 1, long_ago);
    for (name, of_results, is_cached) in [
        ("the same state a moment later", basis(5, 1, 1, long_ago + SECOND), true),
        ("a newer root", basis(6, 1, 1, long_ago), true),
        ("an older root", basis(4, 1, 1, long_ago), false),
        ("other delete requests", basis(6, 2, 1, long_ago), false),
        ("other retention rules", basis(5, 1, 2, long_ago), false),
        ("a clock that is far ahead", basis(5, 1, 1, NOW + 100 * HOUR), false),
        ("no basis", None, false),
        (
            "another meaning of queries",
            of_stamps.clone().map(|basis| pb::Basis { semantics_version: 0, ..basis }),
            false,
        ),
    ] {
        let steps = Arc::new(AtomicUsize::new(0));
        let world = World::new(Limits::default(), clockwork(steps.clone(), Arc::default(), i64::MAX));
        *world.scheduler.bases.lock() = [of_stamps.clone(), of_results];
        let uri = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])&step=600&since=3h";
        let first = world.get(uri, &[]).await;
        assert_eq!((first.0, steps.swap(0, Ordering::Relaxed)), (200, 19), "{name}");
        assert_eq!(world.get(uri, &[]).await, first, "{name}");
        assert_eq!(steps.load(Ordering::Relaxed), if is_cached { 0 } else { 19 }, "{name}");
    }
}

/// Adjacent hours are computed by one task, unless the querier finds it too large.
#[tokio::test]
async fn steps_are_computed_together_where_they_can() {
    for large in [false, true] {
        let steps = Arc::new(AtomicUsize::new(0));
        let answer = clockwork(steps.clone(), Arc::default(), i64::MIN);
        let world = World::new(Limits::default(), move |task| match task {
            Task::Metric(metric) if large && metric.divisible => Ok(Outcome::Shards(pb::ShardsOutcome::default())),
            task => answer(task),
        });
        let uri = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])&step=600&since=3h";
        let (status, body) = world.get(uri, &[("cache-control", "no-cache")]).await;
        assert_eq!((status, body.matches("],[").count()), (200, 18), "{body}");
        assert_eq!((steps.load(Ordering::Relaxed), world.take_tasks().len()), (19, if large { 5 } else { 1 }));
    }
}

#[tokio::test]
async fn tasks_follow_the_amount_of_data() {
    // The hours that fit into one task, and the tasks for 721 steps.
    for (hours, tasks) in [(1000, 1), (181, 12), (1, 722)] {
        let steps = Arc::new(AtomicUsize::new(0));
        let answer = clockwork(steps.clone(), Arc::default(), i64::MIN);
        let world = World::new(Limits::default(), move |task| match task {
            Task::Metric(metric) if metric.divisible && metric.end_ns - metric.start_ns >= hours * HOUR => {
                let needed = ((metric.end_ns - metric.start_ns) / HOUR / hours + 1) as u64;
                Ok(Outcome::Shards(pb::ShardsOutcome {
                    bytes: needed * skald_wire::task::INDEXED_BYTES_MAX,
                    ..Default::default()
                }))
            }
            task => answer(task),
        });
        let uri = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1h])&step=3600&since=720h";
        let (status, body) = world.get(uri, &[("cache-control", "no-cache")]).await;
        assert_eq!((status, body.matches("],[").count()), (200, 720), "{body}");
        assert_eq!((steps.load(Ordering::Relaxed), world.take_tasks().len()), (721, tasks));
    }
}

#[tokio::test]
async fn a_negative_line_filter_after_fields_gets_a_warning() {
    for (stages, advice) in [
        ("|fields!=%22a%22", Some(r#"write `!=\"a\" | fields`"#)),
        ("|fields!~%22a%22!=%22b%22", Some(r#"write `!~\"a\" | fields`"#)),
        ("!=%22a%22|fields", None),
        ("|fields=%22a%22", None),
        ("|json|fields!=%22%22", None),
        ("|json|field!=%22a%22", None),
    ] {
        let log = format!("{{app=%22x%22}}{stages}");
        for query in [format!("sum(rate({log}[1m]))"), log] {
            let others = clockwork(Arc::default(), Arc::default(), i64::MIN);
            let world = World::new(Limits::default(), move |task| match task {
                Task::Log(_) => {
                    let entries = skald_logql_engine::LogEntries::default().encode().into();
                    Ok(Outcome::Log(pb::LogOutcome { entries, next_hash: None }))
                }
                task => others(task),
            });
            let (status, body) =
                world.whole(&format!("/loki/api/v1/query_range?query={query}&step=600&since=1h"), &[]).await;
            assert!(status == 200 && body.contains("warnings") == advice.is_some(), "{query}: {body}");
            assert!(body.contains(advice.unwrap_or_default()), "{query}: {body}");
        }
    }
}

#[tokio::test]
async fn a_group_after_a_backslash_gets_a_warning() {
    for (replacement, is_warned) in [("%5C1", true), ("$1", false)] {
        let world = World::new(Limits::default(), clockwork(Arc::default(), Arc::default(), i64::MIN));
        let query =
            format!("sum(label_replace(rate({{app=%22x%22}}[1m]),%22a%22,%60{replacement}%60,%22b%22,%22(.)%22))");
        let (status, body) =
            world.whole(&format!("/loki/api/v1/query_range?query={query}&step=600&since=1h"), &[]).await;
        assert_eq!((status, body.contains("label_replace: a backslash")), (200, is_warned), "{body}");
    }
}

/// Each task waits for the bucket a few times, so tasks beyond the slots of the queriers only add round trips.
#[tokio::test]
async fn a_query_is_divided_only_as_far_as_queriers_can_run_its_parts_at_once() {
    const HOUR_BYTES: u64 = 40 << 20;
    // The slots of all queriers, and the tasks that compute the steps of 25 splits.
    for (slots, expected) in [(1, 7), (4, 13), (32, 25), (0, 25)] {
        let steps = Arc::new(AtomicUsize::new(0));
        let computed = Arc::new(AtomicUsize::new(0));
        let (answer, counter) = (clockwork(steps.clone(), Arc::default(), i64::MIN), computed.clone());
        let world = World::new(Limits::default(), move |task| {
            let Task::Metric(metric) = task else { return answer(task) };
            let bytes = ((metric.end_ns - metric.start_ns) / HOUR + 1) as u64 * HOUR_BYTES;
            if metric.divisible && bytes > metric.bytes_max {
                let names = (0..bytes.div_ceil(metric.bytes_max)).map(|number| format!("{number:03}"));
                let streams: Vec<_> = names.map(|name| Labels::from_pairs([("app", name.as_str())])).collect();
                let shards = skald_model::StreamRange::cut(streams.iter().map(|s| (s, 1)), streams.len() as u64);
                return Ok(Outcome::Shards(skald_wire::task::TooLarge::Shards(shards).into()));
            }
            counter.fetch_add(1, Ordering::Relaxed);
            answer(task)
        });
        world.scheduler.slots.store(slots, Ordering::Relaxed);
        let uri = "/loki/api/v1/query_range?query=rate({app=%22x%22}[5m])&step=300&since=24h";
        let (status, body) = world.get(uri, &[("cache-control", "no-cache")]).await;
        assert_eq!((status, steps.load(Ordering::Relaxed)), (200, 289), "{body}");
        assert_eq!(computed.load(Ordering::Relaxed), expected, "{slots} slots");
    }
}
