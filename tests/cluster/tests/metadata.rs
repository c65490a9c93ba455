//! Structured metadata in Grafana's variables, and in selectors.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use crate::users::{Caller, Skald, user};

const HOUR_NS: i64 = 3_600_000_000_000;

/// Pushes one line for each hour and pod, to the namespaces `prod` and `secret`. Every third line is an error.
async fn push_pods(caller: &Caller) -> Result<()> {
    let stream = |namespace: &str| {
        let line = |n: i64| {
            let text = format!("level={} number={n}", if n % 3 == 0 { "error" } else { "info" });
            json!([(now() - (6 - n) * HOUR_NS).to_string(), text, {"pod": format!("{namespace}-{n}"), "by": "me"}])
        };
        json!({"stream": {"namespace": namespace}, "values": (0..6).map(line).collect::<Vec<_>>()})
    };
    caller.push(&[stream("prod"), stream("secret")]).await
}

async fn get(caller: &Caller, path: &str, params: &[(&str, &str)]) -> Result<Value> {
    let (status, text) = caller.get(&format!("/loki/api/v1/{path}"), params).await?;
    ensure!(status == 200, "{path} {params:?}: {status} {text}");
    Ok(serde_json::from_str(&text)?)
}

/// Returns the complete list of the values of `name`, joined by spaces.
async fn values(caller: &Caller, name: &str, selector: &str, since: &str) -> Result<String> {
    let list = get(caller, &format!("label/{name}/values"), &[("query", selector), ("since", since)]).await?;
    ensure!(list["warnings"].is_null(), "{list}");
    Ok(list["data"].as_array().into_iter().flatten().filter_map(Value::as_str).collect::<Vec<_>>().join(" "))
}

async fn store(skald: &Skald) -> Result<()> {
    for path in ["/flush", "/compactor/run"] {
        let (status, text) = skald.as_user("admin", "").send(Method::POST, path, &[], "").await?;
        ensure!(matches!(status, 200 | 204), "{path}: {status} {text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_have_the_values_of_visible_lines() -> Result<()> {
    const PROD: &str = r#"{namespace="prod"}"#;
    let overrides = tempfile::NamedTempFile::new()?;
    let tenants =
        "as_loki: {list_metadata_values: false}, as_label: {demote_labels: {metadata: [pod, detected_level]}}";
    std::fs::write(&overrides, format!("overrides: {{{tenants}}}"))?;
    let settings = [
        &format!("-runtime_config.file={}", overrides.path().display()),
        "-compactor.retention_enabled=true",
        "-querier.multi_tenant_queries_enabled=true",
    ];
    let restricted = user("restricted", &["plain"], &["query"], &json!({"plain": PROD}));
    let skald = Skald::start(vec![restricted], &settings).await?;
    let [plain, as_loki, as_label] = ["plain", "as_loki", "as_label"].map(|tenant| skald.as_user("admin", tenant));
    for caller in [&plain, &as_loki, &as_label] {
        push_pods(caller).await?;
    }
    let mixed = skald.as_user("admin", "mixed");
    push_pods(&mixed).await?;
    let broken = json!([[(now() - HOUR_NS).to_string(), "{\"number\": 9}"], [(now() - HOUR_NS).to_string(), "{"]]);
    for caller in [&mixed, &as_label] {
        caller.push(&[json!({"stream": {"namespace": "dev", "pod": "mail-0"}, "values": broken})]).await?;
    }
    let (restricted, both) = (skald.as_user("restricted", "plain"), skald.as_user("admin", "plain|as_label"));
    let cases = [
        (&plain, "pod", PROD, "7h", "prod-0 prod-1 prod-2 prod-3 prod-4 prod-5"),
        (&plain, "pod", "", "150m", "prod-4 prod-5 secret-4 secret-5"),
        (
            &plain,
            "pod",
            "",
            "30d",
            &*["prod", "secret"].map(|it| (0..6).map(|n| format!("{it}-{n} ")).collect::<String>()).concat(),
        ),
        (&plain, "detected_level", PROD, "7h", "error info"),
        // A keyword of LogQL.
        (&plain, "by", PROD, "7h", "me"),
        (&plain, "number", PROD, "7h", ""),
        (&plain, "number", r#"{namespace="prod"} | logfmt | level="error""#, "7h", "0 3"),
        (&restricted, "pod", r#"{namespace=~".+"} |= "error""#, "7h", "prod-0 prod-3"),
        (&mixed, "number", r#"{namespace="dev"} | json"#, "7h", "9"),
        (&mixed, "pod", "", "90m", "mail-0 prod-5 secret-5"),
        (&as_label, "pod", "", "90m", "mail-0 prod-5 secret-5"),
        (&restricted, "pod", "", "150m", "prod-4 prod-5"),
        (&both, "by", PROD, "7h", "me"),
        (&as_loki, "pod", PROD, "7h", ""),
        (&as_label, "pod", r#"{namespace="prod", detected_level="error"}"#, "7h", "prod-0 prod-3"),
        (&as_label, "detected_level", r#"{pod="prod-1"}"#, "7h", "info"),
    ];
    for phase in ["in memory", "stored"] {
        for (caller, name, selector, since, expect) in cases {
            let got = values(caller, name, selector, since).await?;
            ensure!(got == expect.trim_end(), "{phase}: {name} of {selector} since {since}: {got}");
        }
        store(&skald).await?;
    }
    let params = [("query", r#"{namespace="prod"} |= "error""#), ("start", "1700000000")];
    ensure!(plain.send(Method::POST, "/loki/api/v1/delete", &params, "").await?.0 == 204);
    let left = values(&plain, "pod", PROD, "7h").await?;
    ensure!(left == "prod-1 prod-2 prod-4 prod-5", "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_too_many_values_is_cut_with_a_warning() -> Result<()> {
    let skald = Skald::start(Vec::new(), &["-limits_config.reject_old_samples=false"]).await?;
    let caller = skald.as_user("admin", "t");
    let line = |n: i64| json!([(now() - n * HOUR_NS / 20).to_string(), "x", {"trace_id": format!("{n:08x}")}]);
    caller.push(&[json!({"stream": {"app": "a"}, "values": (1..=10_001).map(line).collect::<Vec<_>>()})]).await?;
    let list = get(&caller, "label/trace_id/values", &[("since", "30d")]).await?;
    ensure!(list["data"].as_array().map(Vec::len) == Some(10_000));
    ensure!(list["warnings"].to_string().contains("trace_id has more than 10000 values"), "{}", list["warnings"]);
    ensure!(values(&caller, "trace_id", "", "200m").await?.split(' ').count() == 66);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn labels_beyond_the_default_limits_still_restrict_expire_and_mask() -> Result<()> {
    let overrides = tempfile::NamedTempFile::new()?;
    let tenant = r#"{retention_stream: [{selector: '{owner_id="brief"}', period: 1d}],
        ingestion_rules: [{name: tokens, action: replace, regex: 'token=\w+', replacement: masked}]}"#;
    std::fs::write(&overrides, format!("overrides: {{t: {tenant}}}"))?;
    let settings =
        [&format!("-runtime_config.file={}", overrides.path().display()), "-compactor.retention_enabled=true"];
    let users = [("own", r#"{owner_id="own"}"#), ("others", r#"{owner_id!="own"}"#)];
    let users = users.map(|(name, selector)| user(name, &["t"], &["query"], &json!({"t": selector})));
    let skald = Skald::start(users.into(), &settings).await?;
    let stream = |owner: &str| {
        let mut labels =
            json!({"app": "shop", "owner_id": owner, "note": format!("token=secret {}", "x".repeat(3000))});
        (0..15).for_each(|number| labels[format!("label_{number}")] = "x".into());
        let line = |age: i64, name| json!([(now() - age * HOUR_NS).to_string(), format!("{name}:{owner}")]);
        json!({"stream": labels, "values": [line(48, "old"), line(1, "new")]})
    };
    skald.as_user("admin", "t").push(&["own", "other", "brief"].map(stream)).await?;
    for phase in ["in memory", "stored"] {
        for (name, expect) in [("own", "new:own old:own"), ("others", "new:brief new:other old:other")] {
            let params = [("query", r#"{app="shop"}"#), ("since", "3d")];
            let found = get(&skald.as_user(name, "t"), "query_range", &params).await?;
            let streams = found["data"]["result"].as_array().into_iter().flatten();
            let values = streams.flat_map(|stream| stream["values"].as_array().into_iter().flatten());
            let mut lines: Vec<_> = values.filter_map(|value| value[1].as_str()).collect();
            lines.sort_unstable();
            ensure!(lines.join(" ") == expect, "{phase}, {name}: {lines:?}");
            let text = found.to_string();
            ensure!(text.contains("masked xxx") && !text.contains("secret"), "{phase}, {name}: {text}");
        }
        store(&skald).await?;
    }
    Ok(())
}
