//! The header that switches optimisations off.

use std::mem::take;

use skald_http_formats::NO_OPTIMIZATIONS;

use super::*;

const OFF: &[(&str, &str)] = &[(NO_OPTIMIZATIONS, "true")];
const LINES: &str = "/loki/api/v1/query_range?query={app=%22x%22}";

/// A querier with one stream of 1000 bytes.
fn querier(task: &Task) -> Result<Outcome, RpcError> {
    Ok(match task {
        Task::Log(_) => return hourly(task),
        Task::Pick(pick) => return hourly(&Task::Log(pick.log.clone().unwrap())),
        Task::Metric(_) | Task::Leaf(_) => Outcome::Metric(Default::default()),
        Task::Survey(_) => Outcome::Survey(Default::default()),
        Task::Streams(selection) => {
            Outcome::Streams(listed(selection, vec![pb::StreamUse { labels: app(), rows: 1, bytes: 1_000 }], 1))
        }
        Task::Freshness(_) => panic!("the results cache is used"),
    })
}

fn uri(route: &str) -> String {
    format!("/loki/api/v1/{}", route.replace('X', "{app=%22x%22}"))
}

#[tokio::test]
async fn the_header_reaches_every_task_and_bypasses_the_cache() {
    let world = World::new(Limits::default(), querier);
    for route in [
        "query_range?query=X",
        "query_range?query=X|logfmt|id+in+(X|logfmt)",
        "query_range?query=X|first+3",
        "query_range?query=rate(X[1m])&since=6h",
        "query?query=sum(count_over_time(X[23h]))",
        "export?query=X",
        "labels",
        "label/app/values",
        "series?match[]=X",
        "index/stats?query=X",
        "index/volume?query=X",
        "index/volume_range?query=X",
        "detected_labels?query=X",
        "detected_fields?query=X",
        "patterns?query=X",
    ] {
        assert_eq!(world.header(&uri(route), OFF, NO_OPTIMIZATIONS).await, (200, "true".into()), "{route}");
        let asked = take(&mut *world.scheduler.no_optimizations.lock());
        assert!(!asked.is_empty() && !asked.contains(&false), "{route}: {asked:?}");
    }
}

#[tokio::test]
async fn only_true_and_false_are_values() {
    let world = World::new(Limits::default(), querier);
    for (value, status, echo) in [("True", 200, "true"), ("false", 200, ""), ("1", 400, ""), ("", 400, "")] {
        assert_eq!(world.header(LINES, &[(NO_OPTIMIZATIONS, value)], NO_OPTIMIZATIONS).await, (status, echo.into()));
        assert_eq!(take(&mut *world.scheduler.no_optimizations.lock()).contains(&true), echo == "true", "{value}");
    }
}

#[tokio::test]
async fn the_read_limit_is_checked_before_any_line_is_read() {
    let world = World::new(Limits { max_query_bytes_read: ByteSize(999), ..Limits::default() }, querier);
    for route in ["query_range?query=X", "index/stats?query=X", "index/volume?query=X"] {
        let (status, body) = world.get(&uri(route), OFF).await;
        assert!(status == 400 && body.contains("max_query_bytes_read"), "{route}: {body}");
    }
    assert!(!world.scheduler.no_optimizations.lock().contains(&true));
}
