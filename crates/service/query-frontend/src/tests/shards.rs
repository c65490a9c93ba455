//! Queries that queriers find too large.

use skald_model::StreamRange;

use super::*;

/// A fake querier with one series, whose value is 1 and 2 in the two shards and 9 over all streams.
fn divided(task: &Task) -> Result<Outcome, RpcError> {
    let middle = Labels::from_pairs([("app", "x")]);
    let first = pb::StreamRange::from(&StreamRange { from: Labels::empty(), to: Some(middle.clone()) });
    let second = pb::StreamRange::from(&StreamRange { from: middle, to: None });
    let shards = || {
        Ok(Outcome::Shards(pb::ShardsOutcome {
            streams: vec![first.clone(), second.clone()],
            bytes: 0,
            long_pages: true,
            page_span_ns: 0,
        }))
    };
    let (metric, streams) = match task {
        Task::Metric(metric) => (metric, None),
        Task::Leaf(leaf) => (leaf.metric.as_ref().unwrap(), leaf.streams.as_ref()),
        other => panic!("unexpected task {other:?}"),
    };
    let value = match streams {
        None if metric.bytes_max > 0 => return shards(),
        None => 9.0,
        Some(range) if *range == first => 1.0,
        Some(_) => 2.0,
    };
    let times = if metric.step_ns == 0 { vec![metric.start_ns] } else { vec![metric.start_ns, metric.end_ns] };
    let series = pb::MetricSeries {
        labels: app(),
        values: vec![value; times.len()],
        timestamps_ms: times.into_iter().map(|time| time / 1_000_000).collect(),
    };
    Ok(Outcome::Metric(pb::MetricOutcome { scalar: false, series: vec![series] }))
}

#[tokio::test]
async fn large_queries_are_put_together_from_shards() {
    let world = World::new(Limits { max_query_parallelism: 2, ..Limits::default() }, divided);
    // Query, value, number of tasks.
    let table = [
        ("sum by (app) (count_over_time(X[1m]))", "3", 3),
        ("topk(1, count_over_time(X[1m])) * 2", "6", 3),
        ("max by (app) (max_over_time(X | unwrap n [1m]))", "2", 3),
        // Both shards have the series, and a quantile cannot be merged.
        ("quantile_over_time(0.5, X | unwrap n [1m])", "9", 4),
        ("quantile_over_time(0.5, X | unwrap n [1m]) by (app)", "9", 2),
        // Each leaf first runs unsharded, to find out whether it is too large.
        ("count_over_time(X[1m]) / count_over_time(X[2m])", "1", 7),
    ];
    for (query, value, tasks) in table {
        let query: String = query.replace('X', "{app=\"x\"}").bytes().map(|byte| format!("%{byte:02x}")).collect();
        let instant = format!("/loki/api/v1/query?query={query}&time=60");
        let range = format!("/loki/api/v1/query_range?query={query}&start=60&end=120&step=60");
        let (status, body) = world.get(&instant, &[("cache-control", "no-cache")]).await;
        assert!(status == 200 && body.ends_with(&format!("\"value\":[60,\"{value}\"]}}]")), "{query}: {body}");
        assert_eq!(world.take_tasks().len(), tasks, "{query}");
        let (status, body) = world.get(&range, &[("cache-control", "no-cache")]).await;
        let values = format!("\"values\":[[60,\"{value}\"],[120,\"{value}\"]]}}]");
        assert!(status == 200 && body.ends_with(&values), "{query}: {body}");
        assert_eq!(world.take_tasks().len(), tasks, "{query}");
    }
}

#[tokio::test]
async fn long_pages_are_sharded_instead_of_split() {
    let world = World::new(Limits::default(), divided);
    let table = [
        ("sum by (app) (rate(X | json [1m])) or vector(0)", true),
        ("topk(3, sum by (app) (rate(X |= `error` [1m]))) > 1", true),
        // Over the whole range, the leaves may have too many series.
        ("count(sum by (user) (rate(X | json [1m])))", false),
        ("sum by (user) (rate(X | json [1m])) > 1", false),
        ("quantile_over_time(0.5, X | unwrap n [1m]) by (app)", false),
    ];
    for (query, is_sharded) in table {
        let encoded: String = query.replace('X', "{app=\"x\"}").bytes().map(|byte| format!("%{byte:02x}")).collect();
        let uri = format!("/loki/api/v1/query_range?query={encoded}&start=0&end=10800&step=600");
        let (status, body) = world.get(&uri, &[("cache-control", "no-cache")]).await;
        assert_eq!(status, 200, "{query}: {body}");
        assert_eq!(world.take_tasks().len() == 3, is_sharded, "{query}");
        assert!(!is_sharded || body.contains(r#"[[0,"3"],[10800,"3"]]"#), "{query}: {body}");
    }
}

#[tokio::test]
async fn other_graphs_are_divided_into_parts_as_long_as_a_page_if_these_fit_in_memory() {
    let queries = [
        "topk(5, sum by (user) (rate(X | json [1m])))",
        "quantile_over_time(0.5, X | unwrap n [1m]) by (app)",
        "avg_over_time(X | unwrap n [1m]) by (app)",
    ];
    // Minutes that a page spans, the most hours that fit in memory, and the hours of the parts that read rows.
    for (minutes, fitting, expect) in [(30, 24, 1), (110, 24, 2), (1400, 24, 24), (110, 1, 1), (1400, 1, 1)] {
        let read = Arc::new(std::sync::Mutex::new(std::collections::BTreeSet::new()));
        let noted = read.clone();
        let world = World::new(Limits::default(), move |task| {
            let metric = match task {
                Task::Leaf(leaf) => leaf.metric.as_ref().unwrap(),
                Task::Metric(metric) => metric,
                other => panic!("unexpected task {other:?}"),
            };
            let hours = (metric.end_ns - metric.start_ns) / HOUR + 1;
            match divided(task)? {
                Outcome::Shards(shards) => {
                    Ok(Outcome::Shards(pb::ShardsOutcome { page_span_ns: minutes * HOUR / 60, ..shards }))
                }
                _ if hours > fitting => {
                    let message = "the query needs too much memory (max_query_memory)".to_owned();
                    Ok(Outcome::Error(pb::TaskError { status: 400, message, ..Default::default() }))
                }
                outcome => {
                    noted.lock().unwrap().insert((metric.start_ns / HOUR, hours));
                    Ok(outcome)
                }
            }
        });
        for query in queries {
            let encoded: String =
                query.replace('X', "{app=\"x\"}").bytes().map(|byte| format!("%{byte:02x}")).collect();
            let uri = format!("/loki/api/v1/query_range?query={encoded}&start=0&end=85800&step=600");
            let (status, body) = world.get(&uri, &[("cache-control", "no-cache")]).await;
            assert_eq!(status, 200, "{query}: {body}");
            let parts = (0..24).step_by(expect as usize).map(|start| (start, expect)).collect();
            assert_eq!(std::mem::take(&mut *read.lock().unwrap()), parts, "{query}, pages of {minutes} minutes");
        }
    }
}

#[tokio::test]
async fn shard_results_stay_within_the_budget() {
    let limits = Limits { max_query_memory: ByteSize(40), ..Limits::default() };
    let world = World::new(limits, divided);
    let uri = "/loki/api/v1/query?query=rate({app=%22x%22}[1m])";
    let (status, body) = world.get(uri, &[]).await;
    assert!(status == 400 && body.contains("max_query_memory"), "{body}");
}

#[tokio::test]
async fn large_volumes_are_put_together_from_shards() {
    let world = World::new(Limits::default(), divided);
    let (status, body) = world.get("/loki/api/v1/index/volume?query={}&targetLabels=app&start=0&end=60", &[]).await;
    assert!(status == 200 && body.contains("[60,\"3\"]"), "{body}");
}

#[tokio::test]
async fn large_listings_are_split_by_time() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Streams(selection) if selection.divisible => Ok(Outcome::Shards(pb::ShardsOutcome {
            bytes: 3 * skald_wire::task::LISTED_BYTES_MAX,
            ..Default::default()
        })),
        Task::Streams(selection) => {
            let hours = ((selection.to_ns - selection.from_ns) / HOUR) as u64;
            let streams = vec![pb::StreamUse { labels: app(), rows: hours, bytes: 10 * hours }];
            Ok(Outcome::Streams(listed(selection, streams, 1)))
        }
        other => panic!("unexpected task {other:?}"),
    });
    let (_, body) = world.get("/loki/api/v1/index/stats?query={app=%22x%22}&start=0&end=86400", &[]).await;
    for part in ["\"streams\":1", "\"chunks\":3", "\"entries\":24", "\"bytes\":240"] {
        assert!(body.contains(part), "{body}");
    }
}
