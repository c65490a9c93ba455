//! Pushes in other protocols than Loki's obey the same logins, rights and tenants.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{Caller, Skald, lines, user};

const EXPORT: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

fn users() -> Vec<Value> {
    vec![user("agent", &["t"], &["push"], &json!({})), user("reader", &["t"], &["query"], &json!({}))]
}

/// The lines of tenant `t` that match `query`, sorted.
async fn stored(skald: &Skald, query: &str) -> Result<Vec<String>> {
    let (_, text) = skald.as_user("reader", "").get("/loki/api/v1/query_range", &[("query", query)]).await?;
    Ok(lines(&serde_json::from_str::<Value>(&text)?["data"]["result"]))
}

/// Calls `path` with an export of one record. Returns the gRPC code of a failure, or `ok` after an empty response.
async fn call(caller: Caller, path: &str, line: &str) -> Result<String> {
    // From the inside out: string value, body, record, scope, resource.
    let field = |bytes: Vec<u8>, number: u8| [vec![number << 3 | 2, bytes.len() as u8], bytes].concat();
    let export = [1, 5, 2, 2, 1].into_iter().fold(line.as_bytes().to_vec(), field);
    let caller = Caller { http: reqwest::Client::builder().http2_prior_knowledge().build()?, ..caller };
    let request = caller.request(reqwest::Method::POST, path, &[])?.header("content-type", "application/grpc");
    let response = request.body([vec![0, 0, 0, 0, export.len() as u8], export].concat()).send().await?;
    if let Some(code) = response.headers().get("grpc-status") {
        return Ok(code.to_str()?.to_owned());
    }
    ensure!(response.bytes().await? == [0; 5][..], "the response is not one empty message");
    Ok("ok".to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn otlp_over_grpc_needs_the_right_to_push_on_every_port() -> Result<()> {
    let skald = Skald::start(users(), &["-server.otlp_listen_port=4317"]).await?;
    let at = |port: &str, user, tenant| Caller::new(&skald.url.replace(":3100", &format!(":{port}")), user, tenant);
    let ports = ["3100", "4317", "9095"];
    for port in ports {
        for (user, tenant, expect) in [
            ("", "t", "16"),
            ("unknown", "t", "16"),
            ("reader", "t", "7"),
            ("agent", "other", "7"),
            ("admin", "t|other", "3"),
            ("agent", "", "ok"),
        ] {
            let got = call(at(port, user, tenant), EXPORT, port).await?;
            ensure!(got == expect, "port {port} as {user:?} of {tenant:?}: {got}");
        }
    }
    let got = stored(&skald, r#"{service_name="unknown_service"}"#).await?;
    ensure!(got == ports, "{got:?}");
    // Code 12 is `Unimplemented`.
    for path in ["/skald.v1.Ingester/Push", "/grpc.health.v1.Health/Check", "/loki/api/v1/push", "/config"] {
        let got = call(at("4317", "admin", "t"), path, "").await?;
        ensure!(got == "12", "the OTLP port serves {path}: {got}");
    }
    for method in ["Ingester/Tenants", "IndexGateway/View", "Usage/List", "Compactor/RunShare", "Distributor/Demand"]
        .map(|method| format!("/skald.v1.{method}"))
    {
        let got = call(at("9095", "", "t"), &method, "").await?;
        ensure!(got == "12", "a process without peers serves {method}: {got}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_of_a_bulk_request_come_back_with_labels_level_and_fields() -> Result<()> {
    let skald = Skald::start(users(), &[]).await?;
    let document = json!({"message": "paid", "service": {"name": "shop"}, "log": {"level": "WARN"}, "user": {"id": 7}});
    let body = format!("{{\"create\":{{}}}}\n{document}\n");
    for (user, tenant, expect) in [("", "t", 401), ("reader", "t", 403), ("agent", "other", 403), ("agent", "", 200)] {
        let caller = skald.as_user(user, tenant);
        let got = caller.send(reqwest::Method::POST, "/elasticsearch/logs-shop-prod/_bulk", &[], &body).await?;
        ensure!(got.0 == expect, "as {user:?} of {tenant:?}: {got:?}");
    }
    let query = r#"{index="logs-shop-prod", service_name="shop"} | detected_level="warn" | user_id="7""#;
    let got = stored(&skald, query).await?;
    ensure!(got == ["paid"], "{got:?}");
    Ok(())
}
