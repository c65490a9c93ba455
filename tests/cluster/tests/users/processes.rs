//! Users in a cluster, where rulers and tail-proxying frontends call other processes over HTTP.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::json;
use skald_testkit::{Service, Topology, load::now};

use super::{Caller, line_of, token, until, user, users_file};
use crate::start_unchanged;

/// Number of rule groups, enough that each of two rulers owns some.
const GROUPS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn rules_and_tails_work_across_processes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = user("dev", &["t"], &["push", "query", "rules"], &json!({"*": "{env=\"dev\"}"}));
    let file = users_file(folder.path(), vec![dev])?;
    let small = Topology { distributors: 1, queriers: 1, rulers: 2, redis: false, ..Topology::quick() };
    let mut cluster = start_unchanged(small.with("auth.users_file", &file)).await;
    // Add a querier without a users file, as during a rollout, behind its own frontend.
    cluster.set("auth.users_file", "");
    let querier = cluster.add(Service::Querier)?;
    let querier = cluster.process(&querier)?.http_url();
    cluster.set("auth.users_file", &file);
    cluster.set("frontend.tail_proxy_url", &querier);
    cluster.set("server.log_level", "trace");
    cluster.add(Service::QueryFrontend)?;
    let log = cluster.process("query-frontend-1")?.log();
    cluster.wait_ready().await?;
    let mut at = |name: &str| anyhow::Ok(Caller::new(&cluster.process(name)?.http_url(), "dev", ""));

    let distributor = at("distributor-0")?;
    for name in ["query-frontend-0", "query-frontend-1", "querier-0"] {
        let start = now().to_string();
        let mut tail = at(name)?.tail(&[("query", "{app=\"x\"}"), ("start", &start)]).await?;
        for env in ["prod", "dev", "prod", "dev"] {
            distributor.push(&[line_of(env, now())]).await?;
        }
        let got = tail.lines(2).await?;
        ensure!(got == ["of dev", "of dev"], "the tail at {name} has {got:?}");
    }

    let log = std::fs::read_to_string(log)?;
    ensure!(log.contains("/loki/api/v1/tail") && !log.contains(&token("")), "the log of a frontend: {log}");

    let ruler = at("ruler-0")?;
    for number in 0..GROUPS {
        let rule = json!({"alert": "A", "expr": "sum by (env) (count_over_time({app=\"x\"}[1h]))"});
        let group = json!({"name": format!("g{number}"), "interval": "1s", "rules": [rule]}).to_string();
        let got = ruler.send(Method::POST, "/loki/api/v1/rules/ns", &[], &group).await?;
        ensure!(got.0 == 202, "{got:?}");
    }
    until("the alerts of both rulers fire", async || {
        let (_, alerts) = ruler.get("/prometheus/api/v1/alerts", &[]).await?;
        ensure!(!alerts.contains("prod"), "{alerts}");
        Ok(alerts.matches("firing").count() == GROUPS)
    })
    .await
}
