//! Instant, label, series and volume endpoints, and behaviour common to all endpoints.

use super::*;

#[tokio::test]
async fn tasks_carry_the_request_and_its_trace() {
    let world = World::new(Limits::default(), hourly);
    let traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}&since=30m";
    let (status, body) = skald_server::with_request("r-1".into(), traceparent, world.get(uri, &[])).await;
    assert_eq!(status, 200, "{body}");
    assert_eq!(*world.scheduler.last_caller.lock(), ("r-1".to_owned(), traceparent.to_owned()));
}

#[tokio::test]
async fn forms_and_query_strings_are_one() {
    let world = World::new(Limits::default(), hourly);
    let request = Request::post("/loki/api/v1/query_range?limit=1")
        .header("x-scope-orgid", "t")
        .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(Body::from("query=%7Bapp%3D%22x%22%7D&since=2h"))
        .unwrap();
    let (status, body) = world.send(request).await;
    assert_eq!(status, 200, "{body}");
    assert!(body.contains("\"values\":[[\""), "{body}");
}

#[tokio::test]
async fn a_misread_search_is_warned_of_beside_its_lines_but_not_in_the_header() {
    let world = World::new(Limits::default(), hourly);
    let warning = "`or` was searched as text. Unless you mean that text, write `a OR b`";
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}|search%22a+or+b%22&since=2h";
    let (_, body) = world.whole(uri, &[]).await;
    assert!(body.contains("\"values\":[[\"") && body.contains(warning), "{body}");
    assert_eq!(world.header(uri, &[], skald_http_formats::WARNING).await, (200, String::new()));

    for (text, expect, warnings) in
        [("{app=%22x%22}+a+or+b", r#"{app="x"} | search "a OR b""#, &[warning][..]), ("{app=x}", r#"{app="x"}"#, &[])]
    {
        let (_, body) = world.get(&format!("/loki/api/v1/search/query?query={text}"), &[]).await;
        let body: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert_eq!(body["data"]["suggestion"]["query"], expect);
        assert_eq!(body["warnings"], serde_json::json!(warnings));
    }
}

#[tokio::test]
async fn instants_series_and_labels() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Metric(task) => Ok(Outcome::Metric(pb::MetricOutcome {
            scalar: task.query.starts_with('1'),
            series: vec![pb::MetricSeries {
                labels: labels_to_bytes(&Labels::empty()),
                timestamps_ms: vec![task.start_ns / 1_000_000],
                values: vec![2.0],
            }],
        })),
        Task::Streams(selection) => {
            let stream = |name: &str| pb::StreamUse {
                labels: labels_to_bytes(&Labels::from_pairs([("app", name), ("ns", "n")])),
                rows: 2,
                bytes: 20,
            };
            let streams = if selection.matchers == "{}" { vec![stream("x"), stream("y")] } else { vec![stream("x")] };
            Ok(Outcome::Streams(match &selection.labels {
                Some(request) => {
                    let texts = match request.name.as_str() {
                        "" => ["ns", "app"],
                        _ => ["y", "x"],
                    };
                    pb::StreamsOutcome {
                        labels: texts.map(str::to_owned).into(),
                        has_all_values: true,
                        ..Default::default()
                    }
                }
                None => listed(selection, streams, 3),
            }))
        }
        other => panic!("unexpected task {other:?}"),
    });
    let table = [
        (
            "/loki/api/v1/query?query=vector(1)%2Bvector(1)&time=4",
            r#"{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[4,"2"]}]"#,
        ),
        (
            "/loki/api/v1/query?query=1%2B1&time=4",
            r#"{"status":"success","data":{"resultType":"scalar","result":[4,"2"]"#,
        ),
        ("/loki/api/v1/labels", "{\"status\":\"success\",\"data\":[\"app\",\"ns\"]}\n"),
        ("/loki/api/v1/label?query={app=%22x%22}", "{\"status\":\"success\",\"data\":[\"app\",\"ns\"]}\n"),
        ("/loki/api/v1/label/app/values", "{\"status\":\"success\",\"data\":[\"x\",\"y\"]}\n"),
        ("/api/prom/label/app/values", "{\"values\":[\"x\",\"y\"]}\n"),
        (
            "/loki/api/v1/series?match[]={app=%22x%22}&match[]={app=%22x%22}",
            "{\"status\":\"success\",\"data\":[{\"app\":\"x\",\"ns\":\"n\"}]}\n",
        ),
        ("/loki/api/v1/index/stats?query={app=%22x%22}", "{\"streams\":1,\"chunks\":3,\"bytes\":20,\"entries\":2}\n"),
    ];
    for (uri, expect) in table {
        assert_eq!(world.get(uri, &[]).await, (200, expect.to_owned()), "{uri}");
    }
    let (status, body) = world.get("/loki/api/v1/format_query?query={app=%22x%22", &[]).await;
    assert_eq!(status, 400);
    assert!(body.starts_with("{\"status\":\"invalid-query\",\"error\":\"parse error"), "{body}");
}

#[tokio::test]
async fn volumes_as_logs_drilldown_asks_for_them() {
    let answer = |task: &Task| {
        let Task::Metric(task) = task else { panic!("unexpected task {task:?}") };
        assert!(task.without_metadata);
        let times: Vec<i64> = (task.start_ns..=task.end_ns).step_by(task.step_ns.max(1) as usize).collect();
        let series = ["a", "b"].into_iter().enumerate().map(|(i, name)| pb::MetricSeries {
            labels: labels_to_bytes(&Labels::from_pairs([("service_name", name)])),
            timestamps_ms: times.iter().map(|t| t / 1_000_000).collect(),
            values: times.iter().map(|_| 10.0 + i as f64).collect(),
        });
        Ok(Outcome::Metric(pb::MetricOutcome { scalar: false, series: series.collect() }))
    };
    let world = World::new(Limits::default(), answer);
    let of = |path: &str| format!("/loki/api/v1/index/{path}&start={}&end={NOW}", NOW - 2 * HOUR);
    let head = |kind: &str| format!("{{\"status\":\"success\",\"data\":{{\"resultType\":\"{kind}\",\"result\":[");
    let (now, end) = (NOW / SECOND, (NOW - HOUR) / SECOND - 1);
    let selector = "query={service_name=~%22.%2B%22}";
    let table = [
        (
            of(&format!("volume?{selector}&targetLabels=service_name&limit=1")),
            head("vector") + &format!("{{\"metric\":{{\"service_name\":\"b\"}},\"value\":[{now},\"11\"]}}]"),
        ),
        (
            of(&format!("volume?{selector}&aggregateBy=labels")),
            head("vector") + &format!("{{\"metric\":{{\"service_name\":\"\"}},\"value\":[{now},\"21\"]}}]"),
        ),
        (
            of(&format!("volume_range?{selector}&step=1h&limit=1")),
            head("matrix")
                + &format!("{{\"metric\":{{\"service_name\":\"b\"}},\"values\":[[{end}.999,\"11\"],[{now},\"11\"]]}}]"),
        ),
        (
            of(&format!("volume_range?{selector}&step=1d&aggregateBy=labels")),
            head("vector") + "{\"metric\":{\"service_name\":\"\"},\"value\":[",
        ),
    ];
    for (uri, expect) in table {
        let (status, body) = world.get(&uri, &[]).await;
        assert!(status == 200 && body.starts_with(&expect), "{uri}: {body}");
    }
}

#[tokio::test]
async fn a_time_in_another_unit_gets_a_warning() {
    let world = World::new(Limits::default(), hourly);
    let uri =
        |start: i64, end: i64| format!("/loki/api/v1/query_range?query=%7Bapp%3D%22x%22%7D&start={start}&end={end}");
    for (unit_ns, name) in [(1, None), (1_000, Some("microseconds")), (1_000_000, Some("milliseconds")), (SECOND, None)]
    {
        let (start, end) = ((NOW - HOUR) / unit_ns, NOW / unit_ns);
        let expect = name.map(|name| format!("start={start} looks like {name}"));
        let (_, header) = world.header(&uri(start, end), &[], skald_http_formats::WARNING).await;
        // With a right end, the range is too long.
        let texts = [header, world.whole(&uri(start, end), &[]).await.1, world.whole(&uri(start, NOW), &[]).await.1];
        for text in texts {
            assert_eq!(text.contains(expect.as_deref().unwrap_or("looks like")), name.is_some(), "{unit_ns}: {text}");
        }
    }
}
