//! Teams that share a cluster: queries of all tenants, a tenant's limits, and the log of slow queries.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald, answer, until, user};

const WILDCARD: &str = "-querier.multi_tenant_wildcard_enabled=true";

async fn push(skald: &Skald, tenant: &str) -> Result<()> {
    let stream = |team| json!({"stream": {"team": team}, "values": [[now().to_string(), "x"]]});
    skald.as_user("admin", tenant).push(&[stream("one"), stream("two")]).await
}

/// Returns the number of lines of each tenant, as in `a=2 b=1`.
async fn counts(caller: &Caller) -> Result<String> {
    let query = [("query", r#"sum by (__tenant_id__) (count_over_time({team=~".+"}[1h]))"#)];
    let (status, text) = caller.get("/loki/api/v1/query", &query).await?;
    ensure!(status == 200, "{status} {text}");
    let result: Value = serde_json::from_str(&text)?;
    let count =
        |series: &Value| format!("{}={}", series["metric"]["__tenant_id__"], series["value"][1]).replace('"', "");
    Ok(result["data"]["result"].as_array().into_iter().flatten().map(count).collect::<Vec<_>>().join(" "))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wildcard_stands_for_the_tenants_that_a_user_may_read() -> Result<()> {
    let users = vec![
        user("some", &["a", "c", "empty"], &["query"], &json!({"a": r#"{team="one"}"#})),
        user("one", &["b"], &["query"], &json!({})),
        user("agent", &["*"], &["push"], &json!({})),
    ];
    let skald = Skald::start(users, &[WILDCARD]).await?;
    let [admin, some, one, agent] = ["admin", "some", "one", "agent"].map(|name| skald.as_user(name, "*"));
    push(&skald, "a").await?;
    push(&skald, "b").await?;
    ensure!(admin.send(Method::POST, "/flush", &[], "").await?.0 == 204);
    ensure!(counts(&admin).await? == "a=2 b=2");
    // The bucket does not know these two yet. In a push, `*` is a name.
    push(&skald, "c").await?;
    push(&skald, "*").await?;
    for (caller, expect) in [(&admin, "*=2 a=2 b=2 c=2"), (&some, "a=1 c=2"), (&one, "b=2")] {
        let got = counts(caller).await?;
        ensure!(got == expect, "{got} is not {expect}");
    }
    ensure!(agent.get("/loki/api/v1/labels", &[]).await?.0 == 403);

    for number in 0..97 {
        push(&skald, &format!("t{number}")).await?;
    }
    let (status, text) = admin.get("/loki/api/v1/labels", &[]).await?;
    ensure!(status == 400 && text.contains("stands for 101 tenants"), "{status} {text}");
    ensure!(counts(&some).await? == "a=1 c=2");
    Ok(())
}

/// Rule files do not pass the API, which refuses `*`.
#[tokio::test(flavor = "multi_thread")]
async fn a_rule_of_the_tenant_named_like_the_wildcard_reads_only_that_tenant() -> Result<()> {
    let rules = tempfile::tempdir()?;
    let rule = json!({"alert": "Lines", "expr": r#"sum by (team) (count_over_time({team=~".+"}[1h]))"#});
    let group = json!({"name": "g", "interval": "1s", "rules": [rule]});
    std::fs::create_dir(rules.path().join("*"))?;
    std::fs::write(rules.path().join("*/n.yaml"), json!({"groups": [group]}).to_string())?;
    let files = format!("-ruler.storage.local.directory={}", rules.path().display());
    for users in [&[][..], &["-auth.users_file="]] {
        let skald = Skald::start(Vec::new(), &[&[WILDCARD, &files], users].concat()).await?;
        let all = skald.as_user("admin", "*");
        push(&skald, "a").await?;
        all.push(&[json!({"stream": {"team": "own"}, "values": [[now().to_string(), "x"]]})]).await?;
        ensure!(counts(&all).await? == "*=1 a=2");
        let alerts = async || anyhow::Ok(all.get("/prometheus/api/v1/alerts", &[]).await?.1);
        until("the rule fires", async || Ok(alerts().await?.contains(r#""team":"own""#))).await?;
        let text = alerts().await?;
        ensure!(text.matches("firing").count() == 1, "{users:?}: {text}");

        for (method, path) in [(Method::GET, "tail"), (Method::POST, "delete"), (Method::POST, "rules/n")] {
            let (status, text) = all.send(method, &format!("/loki/api/v1/{path}"), &[], "").await?;
            ensure!(status == 400 && text.contains("stands for all tenants"), "{path}: {status} {text}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_query_is_logged_with_its_sender_and_a_tenant_sees_its_limits() -> Result<()> {
    let skald = Skald::start(Vec::new(), &["-frontend.log_queries_longer_than=1ns"]).await?;
    push(&skald, "a").await?;
    let admin = skald.as_user("admin", "a");
    // Without the setting, `*` is a name.
    ensure!(counts(&skald.as_user("admin", "*")).await?.is_empty());

    let query = format!("{{team=\"one\"}}\n!= \"{}\"", "y".repeat(30_000));
    let request = admin.request(Method::POST, "/loki/api/v1/query_range", &[])?;
    let form = reqwest::Url::parse_with_params(
        "http://x",
        [("query", &*query), ("start", "1700000000"), ("end", "1700000060")],
    )?;
    let request =
        request.header("content-type", "application/x-www-form-urlencoded").body(form.query().unwrap_or("").to_owned());
    ensure!(answer(request.header("X-Dashboard-Uid", "board").header("X-Grafana-User", "v \"7\"")).await?.0 == 200);
    until("the query is logged", async || Ok(skald.log().contains("dashboard=board"))).await?;
    let log = skald.log();
    let line = log.lines().find(|line| line.contains("dashboard=board")).unwrap_or_default();
    for part in [
        "slow query",
        "user=admin",
        r#"{team=\"one\"}\n!="#,
        "end=2023-11-14T22:14:20Z",
        "status=200",
        r#"grafana_user="v \"7\"""#,
    ] {
        ensure!(line.contains(part) && line.len() < 20_000, "{part} is not in {line}");
    }

    let (status, text) = admin.get("/config/tenant/v1/limits", &[]).await?;
    ensure!(status == 200 && text.contains("\ningestion_rate_mb: ") && !text.contains("ingestion_rules"), "{text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_sees_the_tightest_of_the_defaults_and_its_own_limits() -> Result<()> {
    let mut ann = user("ann", &["t"], &["query"], &json!({}));
    ann["limits"] = json!({"max_query_series": 50, "max_query_parallelism": 9});
    let overrides = tempfile::NamedTempFile::new()?;
    std::fs::write(&overrides, "defaults: {max_query_series: 77, max_query_parallelism: 3}")?;
    let skald = Skald::start(vec![ann], &[&format!("-runtime_config.file={}", overrides.path().display())]).await?;
    for (name, series) in [("admin", 77), ("ann", 50)] {
        let (_, text) = skald.as_user(name, "t").get("/config/tenant/v1/limits", &[]).await?;
        for expect in [format!("max_query_series: {series}"), "max_query_parallelism: 3".to_owned()] {
            ensure!(text.lines().any(|line| line == expect), "{name}: {text}");
        }
    }
    Ok(())
}
