//! The record of refusals: every reason in a cluster, and what each user sees of it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::{Binaries, Service, Topology, cluster::own_address, load::now};
use skald_usage::Reason;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    process::Command,
};

use super::{Caller, Skald, answer, token, until, user, users_file};
use crate::{TIMEOUT, start_unchanged};

const PUSH: &str = "/loki/api/v1/push";
const DAY_NS: i64 = 86_400_000_000_000;

/// Lines and pushes by tenant, reason, and whether they are attempts.
type Counts = BTreeMap<(String, String, bool), (u64, u64)>;

/// A push that each distributor records. Its tenant has the name of the reason.
struct Case {
    reason: Reason,
    limits: Value,
    body: String,
    status: u16,
    /// The lines and pushes that the record must gain.
    counts: (u64, u64),
}

/// A body with three lines.
fn body(labels: &Value, time_ns: i64, metadata: &Value) -> String {
    let values = ["first", "second", "third"].map(|line| json!([time_ns.to_string(), line, metadata]));
    json!({"streams": [{"stream": labels, "values": values}]}).to_string()
}

fn cases() -> Vec<Case> {
    let (app, none) = (json!({"app": "shop"}), json!({}));
    let of_labels = |labels: Value| body(&labels, now(), &none);
    let at = |time_ns| body(&app, time_ns, &none);
    let with_metadata = || body(&app, now(), &json!({"a": "1", "b": "2"}));
    let strict = |name: &str, limit: u32| json!({name: limit, "demote_labels": {"over_limit": false}});
    let entry = json!({"ts": jiff::Timestamp::now().to_string(), "line": "first"});
    let rule = |rule: Value| json!({"ingestion_rules": [rule]});
    let (week, lines) = (json!({"reject_old_samples": true, "reject_old_samples_max_age": "7d"}), (3, 0));
    [
        (Reason::MissingLabels, json!({}), of_labels(json!({})), 400, lines),
        (Reason::InvalidLabels, json!({}), of_labels(json!({"a b": "1"})), 400, lines),
        (
            Reason::MaxLabelNames,
            strict("max_label_names_per_series", 1),
            of_labels(json!({"a": "1", "b": "2"})),
            400,
            lines,
        ),
        (Reason::LabelNameTooLong, strict("max_label_name_length", 2), at(now()), 400, lines),
        (Reason::LabelValueTooLong, strict("max_label_value_length", 2), at(now()), 400, lines),
        (
            Reason::DuplicateLabelNames,
            json!({}),
            json!({"streams": [{"labels": r#"{a="1", a="2"}"#, "entries": [entry]}]}).to_string(),
            400,
            (1, 0),
        ),
        (Reason::MissingEnforcedLabels, json!({"enforced_labels": ["team"]}), at(now()), 400, lines),
        (Reason::LineTooLong, json!({"max_line_size": 5}), at(now()), 400, (1, 0)),
        (Reason::TooOld, week, at(now() - 30 * DAY_NS), 400, lines),
        (Reason::OtherUnit, json!({"reject_old_samples": false}), at(now() / 1_000_000), 400, lines),
        (Reason::Expired, json!({"retention_period": "1d"}), at(now() - 2 * DAY_NS), 204, lines),
        (Reason::TooFarInFuture, json!({}), at(now() + DAY_NS), 400, lines),
        (Reason::MetadataTooLarge, json!({"max_structured_metadata_size": 2}), with_metadata(), 400, lines),
        (Reason::MetadataTooMany, json!({"max_structured_metadata_entries_count": 1}), with_metadata(), 400, lines),
        (Reason::RateLimited, tiny_rate(), at(now()), 429, lines),
        (
            Reason::PerStreamRateLimit,
            json!({"per_stream_rate_limit": 1, "per_stream_rate_limit_burst": 1, "shard_streams": {"enabled": false}}),
            at(now()),
            429,
            lines,
        ),
        (Reason::StreamLimit, json!({"max_global_streams_per_user": 1}), at(now()), 429, lines),
        (Reason::Blocked, json!({"block_ingestion_until": "2100-01-01T00:00:00Z"}), at(now()), 260, lines),
        (Reason::Unreadable, json!({}), at(1234).replace("1234", "noon"), 400, lines),
        (Reason::UnreadableBody, json!({}), "{\"streams\":".to_owned(), 400, (0, 1)),
        (Reason::UnknownBody, json!({}), json!({"resourceLogs": [{}]}).to_string(), 422, (0, 1)),
        (Reason::PushTooLarge, json!({}), " ".repeat(3000), 413, (0, 1)),
        (
            Reason::RuleDrop,
            rule(json!({"name": "r", "action": "drop", "selector": "{} |= `ir`"})),
            at(now()),
            204,
            (2, 0),
        ),
        (Reason::RuleSample, rule(json!({"name": "r", "action": "sample", "ratio": 1e-12})), at(now()), 204, lines),
        (
            Reason::RuleThrottle,
            rule(json!({"name": "r", "action": "throttle", "lines_per_second": 1})),
            at(now()),
            204,
            (2, 0),
        ),
    ]
    .into_iter()
    .map(|(reason, limits, body, status, counts)| Case { reason, limits, body, status, counts })
    .collect()
}

fn tiny_rate() -> Value {
    json!({"ingestion_rate_mb": 0.000_001, "ingestion_burst_size_mb": 0.000_001})
}

async fn push(caller: &Caller, body: &str, expect: u16) -> Result<()> {
    // Only the legacy form can name a label twice.
    let path = if body.contains("\"entries\"") { "/api/prom/push" } else { PUSH };
    let request = caller.request(Method::POST, path, &[])?.header("content-type", "application/json");
    let (status, text) = answer(request.body(body.to_owned())).await?;
    ensure!(status == expect, "{:?}: {status} {text}", caller.headers);
    Ok(())
}

/// Returns the record of all tenants, which is empty while no gateway answers.
async fn recorded(operator: &Caller) -> Result<Counts> {
    let (_, text) = operator.get("/tenants/refusals", &[("since", "24h")]).await?;
    let report: Value = serde_json::from_str(&text).unwrap_or_default();
    let count = |row: &Value| {
        let key = (row["tenant"].as_str()?.to_owned(), row["reason"].as_str()?.to_owned(), row["retryable"] == true);
        Some((key, (row["lines"].as_u64()?, row["pushes"].as_u64()?)))
    };
    let lists = [&report["data"]["rows"], &report["data"]["expired"]["rows"]];
    lists.into_iter().filter_map(Value::as_array).flatten().map(count).collect::<Option<_>>().context(text)
}

async fn until_recorded(operator: &Caller, expect: &Counts) -> Result<()> {
    let mut found = Counts::new();
    let waited = until("the record has all counts", async || {
        found = recorded(operator).await?;
        // The listener has retried its message any number of times.
        found.remove(&("syslog".to_owned(), Reason::RateLimited.name().to_owned(), true));
        let is_possible = |(key, counts): (_, &(u64, u64))| expect.get(key).is_some_and(|all| counts <= all);
        ensure!(found.iter().all(is_possible), "too much is recorded");
        Ok(found == *expect)
    });
    waited.await.with_context(|| format!("found {found:?}\nexpected {expect:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_reason_is_counted_by_two_distributors_across_restarts() -> Result<()> {
    let (folder, cases) = (tempfile::tempdir()?, cases());
    let users = users_file(folder.path(), vec![user("reader", &["t"], &["query"], &json!({}))])?;
    let mut overrides: Value = cases.iter().map(|case| (case.reason.name(), case.limits.clone())).collect();
    overrides["syslog"] = tiny_rate();
    let overrides_file = folder.path().join("overrides.yaml");
    std::fs::write(&overrides_file, json!({"overrides": overrides}).to_string())?;
    let topology = Topology { queriers: 1, rulers: 0, redis: false, ..Topology::quick() }
        .with("auth.users_file", &users)
        .with("runtime_config.file", &overrides_file.display().to_string())
        .with("compactor.retention_enabled", "true")
        .with("distributor.max_recv_msg_size", "2000");
    let mut cluster = start_unchanged(topology).await;
    let syslog = format!("{}:1514", own_address());
    cluster.set("syslog.listeners", &json!([{"listen_address": syslog, "tenant": "syslog"}]).to_string());
    cluster.reconfigure("distributor-0")?.restart(TIMEOUT).await?;
    let mut url_of = |name: &str| anyhow::Ok(cluster.process(name)?.http_url());
    let (distributors, frontend) = ([url_of("distributor-0")?, url_of("distributor-1")?], url_of("query-frontend-0")?);
    let operator = Caller::new(&frontend, "admin", "");

    let mut expect = Counts::new();
    let mut count = |tenant: &str, reason: Reason, is_attempt: bool, (lines, pushes): (u64, u64)| {
        let sums = expect.entry((tenant.to_owned(), reason.name().to_owned(), is_attempt)).or_default();
        *sums = (sums.0 + lines, sums.1 + pushes);
    };
    let valid = body(&json!({"app": "first"}), now(), &json!({}));
    push(&Caller::new(&distributors[0], "admin", Reason::StreamLimit.name()), &valid, 204).await?;
    // A full token bucket lets one push of any size pass. At a byte a second, this one empties it for the whole test.
    let large = body(&json!({"app": "shop"}), now(), &json!({})).replace("second", &"x".repeat(1500));
    for url in &distributors {
        for tenant in [Reason::RateLimited.name(), Reason::PerStreamRateLimit.name(), "syslog"] {
            push(&Caller::new(url, "admin", tenant), &large, 204).await?;
        }
    }
    // The listener keeps this message until its process stops.
    TcpStream::connect(&syslog).await?.write_all(b"<14>1 - host app - - - stuck\n").await?;
    until("the message waits", async || Ok(recorded(&operator).await?.keys().any(|key| key.0 == "syslog"))).await?;
    count("syslog", Reason::SyslogDropped, false, (1, 0));

    for url in distributors.iter().rev() {
        for Case { reason, body, status, counts, .. } in &cases {
            push(&Caller::new(url, "admin", reason.name()), body, *status).await?;
            count(reason.name(), *reason, *status == 429, *counts);
        }
        for (user, tenant, status, reason) in [
            ("", "t", 401, Reason::NoCredentials),
            ("stranger", "t", 401, Reason::WrongCredentials),
            ("reader", "t", 403, Reason::Forbidden),
            ("admin", "", 401, Reason::NoTenant),
            ("admin", "a/b", 400, Reason::InvalidTenant),
            ("admin", "a|b", 400, Reason::InvalidTenant),
        ] {
            push(&Caller::new(url, user, tenant), &valid, status).await?;
            count("", reason, false, (0, 1));
        }
        let mut page = Caller::new(url, "admin", "t");
        page.headers.push(("origin", "https://shop.example".to_owned()));
        push(&page, &valid, 403).await?;
        count("", Reason::CrossSite, false, (0, 1));
        let address = url.trim_start_matches("http://");
        let mut socket = TcpStream::connect(address).await?;
        let login = format!("Authorization: Bearer {}\r\nX-Scope-OrgID: t", token("admin"));
        let request = format!(
            "POST {PUSH} HTTP/1.1\r\nHost: {address}\r\n{login}\r\nTransfer-Encoding: chunked\r\n\r\nno chunk\r\n"
        );
        socket.write_all(request.as_bytes()).await?;
        socket.read_exact(&mut [0; 12]).await?;
        count("t", Reason::BrokenOff, true, (0, 1));
    }
    cluster.process("distributor-0")?.restart(TIMEOUT).await?;

    for name in ["ingester-0", "ingester-1"] {
        cluster.process(name)?.kill();
    }
    for url in &distributors {
        push(&Caller::new(url, "admin", "t"), &valid, 500).await?;
        count("t", Reason::Unavailable, true, (3, 0));
    }
    let covered = BTreeSet::from_iter(expect.keys().map(|key| key.1.as_str()));
    // A full disk needs a file system of its own, so the tests of the ingester and the distributor simulate one.
    let reasons = || Reason::ALL.iter().filter(|reason| **reason != Reason::DiskFull);
    let missing: Vec<_> = reasons().filter(|reason| !covered.contains(reason.name())).collect();
    ensure!(missing.is_empty(), "add a case for {missing:?}");
    until_recorded(&operator, &expect).await?;
    for name in cluster.names(Service::IndexGateway) {
        cluster.process(&name)?.restart(TIMEOUT).await?;
    }
    until_recorded(&operator, &expect).await?;

    let (_, status) = operator.get("/status", &[]).await?;
    ensure!(reasons().all(|reason| status.contains(reason.name())), "{status}");
    let log = std::fs::read_to_string(cluster.process("distributor-1")?.log())?;
    let is_logged = log.lines().any(|line| line.contains("pushes were refused") && line.contains("wrong_credentials"));
    ensure!(is_logged && !log.contains(&token("")), "{log}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_learns_of_its_own_refusals_only() -> Result<()> {
    let red = user("red", &["t"], &["query"], &json!({"t": "{team=`red`}"}));
    let settings = ["-limits_config.max_line_size=5", "-querier.multi_tenant_wildcard_enabled=true"];
    let reds = user("reds", &["*"], &["query"], &json!({"*": "{team=`red`}"}));
    let no_debug = user("no-debug", &["t"], &["query"], &json!({"t": "{detected_level!=`debug`}"}));
    let skald = Skald::start(vec![red, reds, no_debug], &settings).await?;
    let (admin, red) = (skald.as_user("admin", "t"), skald.as_user("red", "t"));
    push(&admin, "{\"streams\":", 400).await?;
    push(&skald.as_user("admin", "u"), &body(&json!({"team": "red", "app": "u"}), now(), &json!({})), 400).await?;
    push(&admin, &body(&json!({"team": "blue"}), now(), &json!({})), 400).await?;
    let long =
        json!({"streams": [{"stream": {"team": "red", "app": "report"}, "values": [[now().to_string(), "too long"]]}]});
    push(&admin, &long.to_string(), 400).await?;
    let data = async |caller: &Caller, path: &str, query: &str| {
        let (_, text) = caller.get(&format!("/loki/api/v1/{path}"), &[("query", query)]).await?;
        anyhow::Ok(serde_json::from_str::<Value>(&text).context(text)?["data"].take())
    };
    until("the last push is counted", async || Ok(data(&red, "refusals", "").await?["rows"] != json!([]))).await?;

    let own = data(&red, "refusals", "").await?;
    let labels = json!({"app": "report", "service_name": "report", "team": "red"});
    ensure!(
        own["rows"][0]["labels"] == labels && own["rows"][1].is_null() && own["unattributed"] == json!([]),
        "{own}"
    );
    ensure!(own["reasons"][0]["lines"] == 1 && own["reasons"][0]["bytes"] == 8 && own["reasons"][1].is_null(), "{own}");
    for (caller, is_warned) in [(&red, true), (&admin, false)] {
        let (_, text) = caller.get("/loki/api/v1/refusals", &[]).await?;
        ensure!(text.contains("only a user without a selector") == is_warned, "{text}");
    }
    ensure!(red.get("/tenants/refusals", &[]).await?.0 == 403);
    for (caller, query, expect) in [
        (&red, "{app=`report`}", Some("refused 1 line of")),
        (&red, "sum(rate({app=`report`}[1h]))", Some("refused 1 line of")),
        (&red, "{team=`blue`}", None),
        (&admin, "{team=`blue`} |= `second`", Some("refused 1 line of")),
        (&admin, "{team=`green`}", Some("refused 1 push whose streams are unknown")),
    ] {
        let reasons = data(caller, "search/reasons", query).await?.to_string();
        ensure!(expect.map_or(!reasons.contains("refused"), |text| reasons.contains(text)), "{query}: {reasons}");
    }

    let mut skaldctl = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    skaldctl.args(["refusals", "--addr", &skald.url, "--org-id", "t", "--bearer-token", &token("red")]);
    let output = skaldctl.output().await?;
    let text = String::from_utf8_lossy(&output.stdout);
    let is_told = text.contains(r#"app="report""#) && text.contains(Reason::LineTooLong.text());
    ensure!(output.status.success() && is_told && !text.contains("blue"), "{output:?}");

    let body_of = async |caller: &Caller, query: &str| {
        anyhow::Ok(caller.get("/loki/api/v1/query_range", &[("query", query)]).await?.1)
    };
    until("queries warn", async || Ok(body_of(&red, "{app=`report`}").await?.contains("did not store"))).await?;
    let [both, all, all_of_red, reds, no_debug] =
        [("admin", "t|u"), ("admin", "*"), ("red", "*"), ("reds", "*"), ("no-debug", "t")]
            .map(|(name, tenant)| skald.as_user(name, tenant));
    for (caller, query, expect) in [
        (&red, "{team=~`.+`}", Some("did not store 1 line of")),
        (&red, "{team=`blue`}", None),
        (&red, "{team=`red`} | logfmt | id in ({team=`blue`} | logfmt)", Some("did not store 1 line of")),
        (&admin, "{team=~`.+`}", Some("did not store 2 lines of")),
        (&both, "{team=~`.+`}", Some("did not store 3 lines of")),
        (&both, "{__tenant_id__=`u`}", Some("did not store 1 line of")),
        (&both, "{team=`blue`, __tenant_id__=`u`}", None),
        (&all, "{team=~`.+`}", Some("did not store 3 lines of")),
        (&all, "{__tenant_id__=`u`}", Some("did not store 1 line of")),
        (&all_of_red, "{team=~`.+`}", Some("did not store 1 line of")),
        (&all_of_red, "{__tenant_id__=`u`}", None),
        (&reds, "{team=~`.+`, detected_level=`error`}", Some("did not store 2 lines of")),
        (&reds, "{team=`blue`, detected_level=`error`}", None),
        // The missing lines may have had a level that this user must not see.
        (&no_debug, "{team=~`.+`}", None),
        (&no_debug, "{team=~`.+`, detected_level!=`debug`}", None),
        (&no_debug, "{team=~`.+`, detected_level=`error`}", None),
    ] {
        let text = body_of(caller, query).await?;
        let is_right = expect.map_or(!text.contains("did not store"), |warning| text.contains(warning));
        ensure!(text.contains(r#""status":"success""#) && is_right, "{query}: {text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_past_their_retention_period_are_reported_apart() -> Result<()> {
    let red = user("red", &["t"], &["query"], &json!({"t": "{team=`red`}"}));
    let skald =
        Skald::start(vec![red], &["-compactor.retention_enabled=true", "-limits_config.retention_period=1d"]).await?;
    let (admin, red) = (skald.as_user("admin", "t"), skald.as_user("red", "t"));
    let skaldctl = async |arguments: &[&str]| {
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        command.args(arguments).args(["--addr", &skald.url, "--org-id", "t", "--bearer-token", &token("admin")]);
        let output = command.output().await?;
        ensure!(output.status.success(), "{output:?}");
        anyhow::Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
    };
    let file = tempfile::NamedTempFile::new()?;
    let old = jiff::Timestamp::from_nanosecond((now() - 2 * DAY_NS).into())?;
    std::fs::write(&file, format!("{old} first\n{old} second\n"))?;
    let pushed = skaldctl(&["push", "--labels", "team=blue", "--parse-time", &file.path().to_string_lossy()]).await?;
    ensure!(pushed.contains("past their retention period") && pushed.contains("retention hides 2"), "{pushed}");

    until("the lines are recorded", async || Ok(skaldctl(&["refusals"]).await?.contains("blue"))).await?;
    let listed = skaldctl(&["refusals"]).await?;
    ensure!(listed.starts_with("No refused or dropped lines.") && listed.contains("Stored, but hidden"), "{listed}");
    ensure!(skaldctl(&["refusals", "-o", "jsonl"]).await?.contains(Reason::Expired.name()));
    let (_, status) = admin.get("/status", &[]).await?;
    ensure!(status.contains("has refused no line") && status.contains(Reason::Expired.name()), "{status}");
    for (caller, query, is_told) in [
        (&admin, "{team=`blue`}", true),
        (&admin, "sum(rate({team=`blue`} |= `first` [1h]))", true),
        (&admin, "{team=`green`}", false),
        (&red, "{team=~`.+`}", false),
    ] {
        let (_, reasons) = caller.get("/loki/api/v1/search/reasons", &[("query", query)]).await?;
        ensure!(reasons.contains(r#""kind":"expired""#) == is_told && !reasons.contains("refused"), "{reasons}");
    }
    Ok(())
}
