//! The tasks for Grafana's requests.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skald_wire::task::StreamsTask;

use super::*;

/// Returns the tasks of a request, up to the first that fails.
async fn first_tasks(path: &str, query: &str, headers: &[(&str, &str)]) -> Vec<Task> {
    let world = World::new(Limits::default(), |task| match task {
        Task::Streams(_) => {
            let streams = vec![pb::StreamUse { labels: app(), rows: 1, bytes: 1 }];
            Ok(Outcome::Streams(pb::StreamsOutcome { streams, ..Default::default() }))
        }
        _ => Err(RpcError::Invalid("no querier".into())),
    });
    let uri = format!("{path}&query={}", utf8_percent_encode(query, NON_ALPHANUMERIC));
    world.get(&uri, &[headers, &[("cache-control", "no-cache")]].concat()).await;
    world.take_tasks()
}

#[tokio::test]
async fn a_listing_of_an_instant_covers_its_millisecond() {
    let at = NOW - HOUR;
    for (path, (start, end), (from, to)) in [
        ("labels", (0, 0), (0, 1_000_000)),
        ("label/app/values", (7, 7), (0, 1_000_000)),
        ("series", (0, 1), (0, 1_000_000)),
        ("detected_labels", (0, 0), (0, 1_000_000)),
        ("labels", (0, 1_000_000), (0, 1_000_000)),
        ("labels", (7, 1_000_007), (0, 2_000_000)),
        ("labels", (7, 1_000_008), (7, 1_000_008)),
        ("index/stats", (7, 9), (7, 9)),
    ] {
        let uri = format!("/loki/api/v1/{path}?start={}&end={}", at + start, at + end);
        let Some(Task::Streams(task)) = first_tasks(&uri, "", &[]).await.into_iter().next() else { panic!("{uri}") };
        assert_eq!(StreamsTask::from(task).range, (Timestamp(at + from), Timestamp(at + to)), "{uri}");
    }
}

#[tokio::test]
async fn no_task_has_an_alias() {
    let log = "{app=`x`} | __search__=`word`";
    let metric = &*format!("count_over_time({log} [1m])");
    for (path, query) in [
        ("/loki/api/v1/query_range", log),
        ("/loki/api/v1/query_range", metric),
        ("/loki/api/v1/query", metric),
        ("/loki/api/v1/export", log),
        ("/loki/api/v1/detected_fields", log),
        ("/loki/api/v1/patterns", log),
        ("/loki/api/v1/contrast", log),
        ("/api/prom/query", log),
    ] {
        let tasks = format!("{:?}", first_tasks(&format!("{path}?since=1m"), query, &[]).await);
        assert!(tasks.contains("| search ") && !tasks.contains("__search__"), "{path}: {tasks}");
    }
}

#[tokio::test]
async fn only_the_histogram_drops_errors_and_only_once() {
    for (tags, stages, drops) in [
        ("Source=logvolhist", "| json | search `a`", 1),
        ("team=a, source=logvolhist", "| json | top 1 by a", 1),
        ("Source=logvolhist", "| json | drop __error__", 1),
        ("Source=logsample", "| json | search `a`", 0),
    ] {
        let query = format!("sum by (level) (count_over_time({{app=`x`}} {stages}[1m]))");
        let mut tasks = first_tasks("/loki/api/v1/query_range?since=1m", &query, &[("x-query-tags", tags)]).await;
        let Some(Task::Metric(task)) = tasks.pop() else { panic!("{query}") };
        assert_eq!(task.query.matches("drop __error__").count(), drops, "{tags} {query}");
    }
}

#[tokio::test]
async fn only_an_empty_graph_of_grafana_that_may_lack_lines_gets_a_series() {
    const FLAGS: &str = "x-loki-response-encoding-flags";
    const GRAFANA: (&str, &str) = (FLAGS, "categorize-labels");
    let world = World::new(Limits::default(), |task| match task {
        Task::Metric(task) => Ok(instants::evaluate(task).0),
        _ => Err(RpcError::Invalid("no querier".into())),
    });
    let query = utf8_percent_encode("sum(count_over_time({app=`x`} |= `absent` [1m]))", NON_ALPHANUMERIC);
    let cause = pb::omission::Cause::GivenUp.into();
    let cases: [(&str, bool, &[(&str, &str)], &str); 7] = [
        ("query_range", true, &[GRAFANA], r#"[{"metric":{},"values":[]}]"#),
        ("query_range", false, &[GRAFANA], "[]"),
        ("query_range", true, &[], "[]"),
        ("query_range", true, &[(FLAGS, "categorize-labels,no-empty-series")], "[]"),
        ("query_range", true, &[GRAFANA, ("fromalert", "true")], "[]"),
        ("query", true, &[GRAFANA], "[]"),
        ("query", false, &[], "[]"),
    ];
    for (path, is_lost, headers, expect) in cases {
        let omission = is_lost.then_some(pb::Omission { cause, from_ns: 0, to_ns: NOW, is_read: true });
        *world.scheduler.omissions.lock() = Vec::from_iter(omission);
        let headers = [headers, &[("cache-control", "no-cache")]].concat();
        let (_, body) = world.whole(&format!("/loki/api/v1/{path}?query={query}&step=60"), &headers).await;
        assert!(body.contains(&format!(r#""result":{expect}"#)), "{path} {headers:?}: {body}");
        assert_eq!(body.contains("have been given up"), is_lost, "{body}");
    }
}
