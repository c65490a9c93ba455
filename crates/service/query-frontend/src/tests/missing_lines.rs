//! Warnings of lines that were rejected or throttled.

use std::time::Duration;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skald_model::{DEMOTED_VALUE, TenantId};
use skald_usage::{Amount, Kind, Meter, Reason, Refusal, Table};
use skald_wire::api::UsageApi;
use tokio::time::{sleep, timeout};

use super::*;

const WARNING: &str = "Skald did not store 7 lines of the selected streams between 2023-11-14T19:00:00Z and \
                       2023-11-14T20:00:00Z (throttled_by_rule). An ingestion rule drops";

/// A gateway whose record has seven throttled lines of the tenant `t`, which arrived three hours before [`NOW`].
#[derive(Default)]
struct Gateway {
    reads: AtomicUsize,
    /// Reads after this many never end.
    answers_max: usize,
}

#[async_trait]
impl UsageApi for Gateway {
    async fn refusals(&self, _: pb::RefusalsRequest) -> Result<pb::RefusalTables, RpcError> {
        if self.reads.fetch_add(1, Ordering::Relaxed) >= self.answers_max {
            return std::future::pending().await;
        }
        let (meter, mut table) = (Meter::of(Kind::Refusals, u64::MAX), Table::of(Kind::Refusals));
        let labels = Labels::from_pairs([("app", "x"), ("team", "red"), ("user", DEMOTED_VALUE)]);
        let refusal = Refusal::of_stream(Reason::RuleThrottle, &labels);
        meter.refused(Some(&TenantId::new("t").unwrap()), refusal, Amount::of_lines(7, 70));
        table.merge(meter.take(), 19);
        let days = vec![pb::RefusalTable { day: (NOW / HOUR / 24) as u32, encoded: table.encode().into() }];
        Ok(pb::RefusalTables { days, ..Default::default() })
    }

    async fn stored(&self, _: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError> {
        unreachable!()
    }

    async fn record(&self, _: pb::UsageBatch) -> Result<(), RpcError> {
        unreachable!()
    }

    async fn list(&self, _: pb::UsageDays) -> Result<Vec<pb::UsageObject>, RpcError> {
        unreachable!()
    }

    async fn read(&self, _: pb::UsageObject) -> Result<pb::UsageTable, RpcError> {
        unreachable!()
    }
}

fn world(answers_max: usize) -> (World, Arc<Gateway>) {
    let mut limits = Limits::default();
    limits.demote_labels.metadata = ["pod", "team"].map(str::to_owned).into();
    let world = World::new(limits, |task| match task {
        Task::Metric(task) => Ok(instants::evaluate(task).0),
        Task::Leaf(leaf) => Ok(instants::evaluate(leaf.metric.as_ref().unwrap()).0),
        Task::Freshness(_) => Ok(Outcome::Freshness(pb::FreshnessOutcome::default())),
        Task::Log(_) => hourly(task),
        _ => Err(RpcError::Invalid("no querier".into())),
    });
    let gateway = Arc::new(Gateway { answers_max, ..Default::default() });
    world.gateways.lock().push(gateway.clone());
    (world, gateway)
}

/// Returns the body of a successful response.
async fn body(world: &World, path: &str, query: &str, headers: &[(&str, &str)]) -> String {
    let mut request =
        Request::get(format!("/loki/api/v1/{path}&query={}", utf8_percent_encode(query, NON_ALPHANUMERIC)));
    if !headers.iter().any(|(name, _)| *name == "x-scope-orgid") {
        request = request.header("x-scope-orgid", "t");
    }
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let (status, body) = world.answer(request.body(Body::empty()).unwrap()).await;
    assert_eq!(status, 200, "{path} {query}: {body}");
    body
}

async fn is_warned(world: &World) -> bool {
    body(world, "query_range?since=6h", "{app=`x`}", &[]).await.contains(WARNING)
}

async fn until_warned(world: &World) {
    timeout(Duration::from_mins(1), async { while !is_warned(world).await {} }).await.unwrap();
}

#[tokio::test]
async fn only_a_reader_of_the_stream_and_the_hour_is_warned() {
    const RANGE: &str = "query_range?since=6h";
    let (world, gateway) = world(1);
    until_warned(&world).await;
    let cases: &[(&str, &str, &[(&str, &str)], bool)] = &[
        (RANGE, "{app=`y`}", &[], false),
        (RANGE, "{app=`x`} |= `absent`", &[], true),
        (RANGE, "{app=`y`} | logfmt | path in ({app=`x`} | logfmt)", &[], true),
        (RANGE, "sum(rate({app=`x`}[1m])) / sum(rate({team=`red`}[5m]))", &[], true),
        ("query_range?since=2h", "{app=`x`}", &[], false),
        ("query_range?since=121m", "{app=`x`}", &[], true),
        ("query?limit=1", "sum(rate({app=`x`}[1h]))", &[], false),
        ("query?limit=1", "sum(rate({app=`x`}[3h]))", &[], true),
        ("query?limit=1", "sum(rate({app=`x`}[1h] offset 2h))", &[], true),
        ("query?limit=1", "sum(rate({app=`x`}[1h] offset 4h))", &[], false),
        (RANGE, "{app=`x`}", &[("x-scope-orgid", "u")], false),
        (RANGE, "{app=`x`}", &[("x-loki-query-limits", r#"{"maxQueryLookback":"2h"}"#)], false),
        ("query?limit=1", "sum(rate({app=`x`}[3h]))", &[("x-query-tags", "source=ruler")], false),
        ("export?since=6h", "{app=`x`}", &[], false),
    ];
    for (path, query, headers, expect) in cases {
        let body = body(&world, path, query, headers).await;
        assert_eq!((body.contains(WARNING), body.contains("did not")), (*expect, *expect), "{path} {query} {body}");
    }
    let graph = "sum(rate({app=`x`} |= `absent` [1m]))";
    let of_grafana = body(&world, RANGE, graph, &[("x-loki-response-encoding-flags", "categorize-labels")]).await;
    assert!(of_grafana.contains(r#"[{"metric":{},"values":[]}]"#) && of_grafana.contains(WARNING), "{of_grafana}");
    // The ruler and `skaldctl copy` read this header.
    let uri = "/loki/api/v1/query_range?since=6h&query={app=%22x%22}";
    assert_eq!(world.header(uri, &[], skald_http_formats::WARNING).await, (200, String::new()));
    assert!(gateway.reads.load(Ordering::Relaxed) <= 2, "queries do not read the record");

    world.now_ns.store(NOW + 26 * HOUR, Ordering::Relaxed);
    assert!(!body(&world, "query_range?since=48h", "{app=`x`}", &[]).await.contains(WARNING), "a copy expires");
}

#[tokio::test]
async fn only_the_labels_of_a_stream_rule_out_its_warning() {
    let (world, _) = world(1);
    until_warned(&world).await;
    // Each matcher, and whether it selects the value `red`.
    let tests = [
        ("=`red`", true),
        ("=`blue`", false),
        ("!=`red`", false),
        ("=~`r.+`", true),
        ("!~`b.*`", true),
        ("=``", false),
    ];
    // The stream has `team`, which also tests metadata, as a label.
    for name in ["detected_level", "pod", "user", "team"] {
        for (test, selects_red) in tests {
            for app in ["x", "y"] {
                let query = format!("{{app=`{app}`, {name}{test}}}");
                let expect = app == "x" && (name != "team" || selects_red);
                let body = body(&world, "query_range?since=6h", &query, &[]).await;
                assert_eq!(body.contains(WARNING), expect, "{query}");
            }
        }
    }
}

#[tokio::test]
async fn a_silent_gateway_delays_no_query_and_ends_no_warning() {
    for answers_max in [0, 1] {
        let (world, gateway) = world(answers_max);
        if answers_max > 0 {
            until_warned(&world).await;
        }
        tokio::time::pause();
        sleep(Duration::from_mins(10)).await;
        tokio::time::resume();
        assert!(gateway.reads.load(Ordering::Relaxed) > answers_max + 1, "a refresh is given up, and tried again");
        assert_eq!(is_warned(&world).await, answers_max > 0);
    }
}

#[tokio::test(start_paused = true)]
async fn queries_speed_up_the_refreshes_and_the_end_of_the_frontend_stops_them() {
    let (world, gateway) = world(usize::MAX);
    let reads = || gateway.reads.swap(0, Ordering::Relaxed);
    sleep(Duration::from_secs(125)).await;
    assert_eq!(reads(), 3);
    for _ in 0..30 {
        is_warned(&world).await;
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(reads(), 3);
    drop(world);
    sleep(Duration::from_mins(10)).await;
    assert_eq!(reads(), 0);
}
