//! Retention and delete requests.

use std::{assert_matches, sync::Arc};

use axum::{body::Body, http::Request};
use skald_catalog::{Change, CommitId, DeleteChange, keys};
use skald_limits::{DeletionMode, Limits, Period, StreamRetention};
use skald_model::Timestamp;
use tower::ServiceExt;

use super::{
    cluster::{Cluster, Line},
    digits,
};
use crate::Compactor;

#[tokio::test]
async fn expired_rows_go_section_by_section_and_when_rules_change() {
    const DAY: i64 = 86_400 * 1_000_000_000;
    let cluster = Cluster::new();
    let store_time = cluster.catalog.store_time_ms().await.unwrap() * 1_000_000;
    let ago = |days: i64| store_time - days * DAY;
    let line = |app, days: i64| ("t", app, ago(days), 1, format!("{app} {days}"));
    cluster.flush("a", 1, &[line("x", 1), line("x", 9), line("x", 40), line("y", 9), line("y", 40)]).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    let left = async || {
        let mut rows: Vec<String> =
            cluster.folded().await.concat().iter().map(|row| row.splitn(4, ' ').nth(3).unwrap().to_owned()).collect();
        rows.sort();
        rows.join(", ")
    };
    assert_eq!(left().await, "x 1, x 40, x 9, y 40, y 9");
    let rule = |days| vec![StreamRetention { selector: "{app=\"y\"}".into(), priority: 1, period: Period::days(days) }];
    // days for the tenant and for y → rows left
    for (period, days, expect) in [
        (0, 50, "x 1, x 40, x 9, y 40, y 9"),
        (50, 30, "x 1, x 40, x 9, y 9"),
        (50, 7, "x 1, x 40, x 9"),
        (30, 7, "x 1, x 9"),
        (30, 60, "x 1, x 9"),
    ] {
        *cluster.limits.lock() =
            Limits { retention_period: Period::days(period), retention_stream: rule(days), ..Limits::default() };
        compactor.run_now().await.unwrap();
        assert_eq!(left().await, expect, "{period} {days}");
        assert_eq!(compactor.run_now().await.unwrap().expired_rows, 0);
    }
}

/// Calls the delete API as tenant `t`. Returns the status, the request id and the body.
pub(super) async fn delete_api(compactor: &Arc<Compactor>, method: &str, query: &str) -> (u16, Option<String>, String) {
    delete_api_of("t", compactor, method, query).await
}

async fn delete_api_of(
    tenant: &str,
    compactor: &Arc<Compactor>,
    method: &str,
    query: &str,
) -> (u16, Option<String>, String) {
    let request = Request::builder().method(method).header("X-Scope-OrgID", tenant);
    let request = request.uri(format!("/loki/api/v1/delete?{query}")).body(Body::empty()).unwrap();
    let response = compactor.router().oneshot(request).await.unwrap();
    let status = response.status().as_u16();
    let id = response.headers().get("x-delete-request-id").map(|id| id.to_str().unwrap().to_owned());
    let body = axum::body::to_bytes(response.into_body(), 10_000).await.unwrap();
    (status, id, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn delete_requests_remove_matching_rows_and_report_it() {
    let cluster = Cluster::new();
    let at = 1_600_000_000_000_000_000;
    let line = |app, i: i64, text: &str| ("t", app, at + i, i as u64, text.to_owned());
    cluster.flush("a", 1, &[line("x", 1, "secret"), line("x", 2, "open"), line("y", 1, "secret")]).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    cluster.flush("a", 2, &[line("x", 3, "secret"), line("z", 9, "whole")]).await;

    let query = |text: &str| {
        format!("query={}&start=1500000000", text.replace('"', "%22").replace(' ', "%20").replace('|', "%7C"))
    };
    let (status, id, body) = delete_api(&compactor, "POST", &query("{app=\"x\"} |= \"secret\"")).await;
    let id = id.unwrap();
    assert_eq!((status, &*body), (204, ""));
    assert_eq!(delete_api(&compactor, "PUT", &query("{app=\"y\"}")).await.0, 204);
    assert_eq!(delete_api(&compactor, "POST", "query=%7B%7D").await, (400, None, "start time not set\n".into()));
    let listed = delete_api(&compactor, "GET", "").await.2;
    assert!(
        listed.contains(&format!(r#""request_id":"{id}""#)) && listed.contains(r#""status":"received""#),
        "{listed}"
    );
    assert!(listed.contains(r#""start_time":1500000000,"#), "logcli wants an integer: {listed}");

    let summary = compactor.run_now().await.unwrap();
    assert_eq!(summary.deleted_rows, 3);
    let mut rows = cluster.folded().await.concat();
    rows.sort();
    assert_eq!(rows, [format!("t x {} open", at + 2), format!("t z {} whole", at + 9)]);
    let listed = delete_api(&compactor, "GET", "").await.2;
    assert!(!listed.contains("received") && listed.contains(r#""lines_removed":2"#), "{listed}");

    let cancel = |id: &str| format!("request_id={id}");
    let processed = "deletion of request which is in process or already processed is not allowed\n";
    assert_eq!(delete_api(&compactor, "DELETE", &cancel(&id)).await, (400, None, processed.into()));
    let unknown = "could not find delete request with given id\n";
    assert_eq!(delete_api(&compactor, "DELETE", &cancel("77")).await, (404, None, unknown.into()));
    let waiting = delete_api(&compactor, "POST", &query("{app=\"z\"}")).await.1.unwrap();
    assert_eq!(delete_api(&compactor, "DELETE", &format!("{}&force=true", cancel(&waiting))).await.0, 204);
    compactor.run_now().await.unwrap();
    assert_eq!(cluster.folded().await.concat().len(), 2, "rows of a cancelled request are kept");

    cluster.limits.lock().deletion_mode = DeletionMode::Disabled;
    let disabled = (403, None, "deletion is not available for this tenant\n".to_owned());
    assert_eq!(delete_api(&compactor, "GET", "").await, disabled);
}

#[tokio::test]
async fn without_retention_the_delete_api_names_the_setting() {
    let compactor = Cluster::new().compactor_with(false);
    for method in ["POST", "PUT", "GET", "DELETE"] {
        let (status, id, text) = delete_api(&compactor, method, "query=%7B%7D&start=1500000000").await;
        assert_eq!((status, id), (404, None), "{method}");
        assert_eq!(text, "deletes are not enabled: set compactor.retention_enabled to true\n", "{method}");
    }
}

#[tokio::test]
async fn live_sections_move_out_of_objects_with_deleted_rows() {
    let cluster = Cluster::new();
    let at = 1_600_000_000_000_000_000;
    let line = |tenant, i: i64, text: &str| (tenant, "x", at + i, i as u64, text.to_owned());
    // Large enough to stay in its object when the smaller section is merged into another one.
    let large = line("u", 1, &digits(400));
    cluster.flush("a", 1, &[line("t", 1, "secret"), large.clone()]).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    let before = cluster.objects().await;
    cluster.flush("a", 2, &[line("t", 2, "another secret")]).await;
    compactor.run_now().await.unwrap();
    assert!(cluster.objects().await.is_superset(&before), "the object has stayed for the sake of u");

    let query = "query=%7Bapp%3D%22x%22%7D&start=1500000000";
    *cluster.filter_only.lock() = Some("t");
    assert_eq!(delete_api(&compactor, "POST", query).await.0, 204);
    assert_eq!(delete_api_of("v", &compactor, "POST", query).await.0, 204);
    compactor.run_now().await.unwrap();
    assert!(cluster.objects().await.is_superset(&before), "the later request is done first, and has nothing here");

    *cluster.filter_only.lock() = None;
    compactor.run_now().await.unwrap();
    assert_eq!(cluster.folded().await.concat(), [format!("u x {} {}", at + 1, large.4)]);
    assert!(cluster.objects().await.is_disjoint(&before), "objects with deleted rows are garbage");
    assert!(compactor.run_now().await.unwrap().is_idle());
}

const SECRETS: &str = "query=%7B%7D%7C%3D%22secret%22&start=1500000000";

/// A line of tenant `t`, `offset` nanoseconds into the same window.
fn line(offset: i64, arrival: u64, text: &str) -> Line {
    ("t", "x", 1_600_000_000_000_000_000 + offset, arrival, text.to_owned())
}

async fn folded_lines(cluster: &Cluster) -> Vec<String> {
    let rows = cluster.folded().await.concat();
    let mut lines: Vec<_> = rows.iter().map(|row| row.splitn(4, ' ').last().unwrap().to_owned()).collect();
    lines.sort();
    lines
}

/// Deletes the roots after `generation`.
async fn rewind(cluster: &Cluster, generation: u64) {
    let newer = generation + 1..=cluster.content().await.root().generation;
    let newer: Vec<_> = newer.map(|generation| keys::root_key(0, generation)).collect();
    cluster.catalog.store().delete(&newer).await.unwrap();
}

#[tokio::test]
async fn an_older_root_brings_back_neither_deleted_rows_nor_cancelled_requests() {
    // The root that comes back: from before both requests, with the first, or with both.
    for requests in 0..=2 {
        let cluster = Cluster::new();
        cluster.flush("a", 1, &[line(1, 1, "secret"), line(2, 2, "open")]).await;
        let compactor = cluster.compactor();
        let before = compactor.run_now().await.unwrap().generation;
        let all = delete_api(&compactor, "POST", "query=%7B%7D&start=1500000000").await.1.unwrap();
        assert_eq!(delete_api(&compactor, "POST", SECRETS).await.0, 204);
        assert_eq!(delete_api(&compactor, "DELETE", &format!("request_id={all}&force=true")).await.0, 204);
        compactor.run_now().await.unwrap();
        cluster.flush("a", 2, &[line(3, 1 << 62, "secret pushed afterwards")]).await;

        rewind(&cluster, before + requests).await;
        cluster.compactor().run_now().await.unwrap();
        assert_eq!(folded_lines(&cluster).await, ["open", "secret pushed afterwards"], "{requests}");
        let content = cluster.content().await;
        assert_matches!(&content.root().deletes[..], [request] if !request.is_pending(), "{requests}");
    }
}

#[tokio::test]
async fn a_fold_applies_requests_that_the_root_has_dropped() {
    let cluster = Cluster::new();
    let compactor = cluster.compactor();
    assert_eq!(delete_api(&compactor, "POST", SECRETS).await.0, 204);
    compactor.run_now().await.unwrap();
    let content = cluster.content().await;
    let forget = Change { deletes: vec![DeleteChange::Forget(content.root().deletes[0].number)], ..Change::default() };
    cluster.catalog.commit(&content, CommitId(999), Timestamp(0), forget).await.unwrap();

    cluster.flush("a", 1, &[line(1, 1, "secret"), line(2, 2, "open")]).await;
    cluster.compactor().run_now().await.unwrap();
    assert_eq!(folded_lines(&cluster).await, ["open"]);
    assert_eq!(cluster.content().await.root().deletes, []);
}

#[tokio::test]
async fn a_request_that_becomes_too_costly_fails_alone() {
    let cluster = Cluster::new();
    let at = 1_600_000_000_000_000_000;
    let line = |i: i64, text: &str| ("t", "x", at + i, i as u64, text.to_owned());
    cluster.flush("a", 1, &[line(1, "9999999"), line(2, "secret")]).await;
    let compactor = cluster.compactor();
    let add = async |stages: &str| {
        let encoded: String = format!("{{app=`x`}} {stages}").bytes().map(|byte| format!("%{byte:02X}")).collect();
        delete_api(&compactor, "POST", &format!("query={encoded}&start=1500000000")).await
    };
    let (status, _, reason) = add(r#"| line_format `{{repeat 9999999 "x"}}` |= "x""#).await;
    assert!(status == 400 && reason.contains("too costly: result longer than"), "{reason}");
    let costly = add(r#"| line_format `{{repeat (int __line__) "x"}}` |= "x""#).await.1.unwrap();
    assert_eq!(add("|= `secret`").await.0, 204);

    // The second compactor starts without knowing of the failure.
    for compactor in [compactor.clone(), cluster.compactor()] {
        compactor.run_now().await.unwrap();
        assert_eq!(cluster.folded().await.concat(), [format!("t x {} 9999999", at + 1)]);
        let listed = delete_api(&compactor, "GET", "").await.2;
        let (first, second) = listed.split_once("},{").unwrap();
        assert!(first.contains("received") && first.contains("cannot be evaluated: result longer"), "{first}");
        assert!(second.contains("processed"), "{second}");
        assert_eq!(compactor.run_now().await.unwrap().sections, 0);
    }
    assert_eq!(delete_api(&compactor, "DELETE", &format!("request_id={costly}&force=true")).await.0, 204);
}

#[tokio::test]
async fn a_finished_request_that_fails_on_late_rows_is_pending_again() {
    let cluster = Cluster::new();
    let at = 1_600_000_000_000_000_000;
    let compactor = cluster.compactor();
    let stages = r#"| label_format long=`{{repeat (int __line__) "x"}}`"#.repeat(20);
    let query: String = format!("{{app=`x`}} {stages} | long=`x`").bytes().map(|byte| format!("%{byte:02X}")).collect();
    assert_eq!(delete_api(&compactor, "POST", &format!("query={query}&start=1500000000")).await.0, 204);
    compactor.run_now().await.unwrap();
    assert!(!cluster.content().await.root().deletes[0].is_pending());

    let late: Vec<_> = (1..=100).map(|i| ("t", "x", at + i, i as u64, "200000".to_owned())).collect();
    cluster.flush("a", 1, &late).await;
    compactor.run_now().await.unwrap();
    compactor.run_now().await.unwrap();
    assert_eq!(folded_lines(&cluster).await.len(), late.len());
    let pending: Vec<bool> =
        cluster.content().await.root().deletes.iter().map(|request| request.is_pending()).collect();
    assert_eq!(pending, [false, true]);
}
