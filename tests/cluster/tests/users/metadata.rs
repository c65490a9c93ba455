//! Matchers on structured metadata, in queries and in users' selectors. [`super::bounds`] compares every route that reads
//! lines or streams with an oracle; this has the others, and the changes of the setting.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald, lines, until, user};

const SECOND_NS: i64 = 1_000_000_000;
const SHOP: &str = r#"{app="shop"}"#;

/// Pushes the lines `first..first + 12` of one stream. Three pods write in turn, and every fourth line is an error.
async fn push(caller: &Caller, start_ns: i64, first: i64) -> Result<()> {
    let line = |n: i64| {
        let text = format!("{n:02} level={}", if n % 4 == 0 { "error" } else { "info" });
        json!([(start_ns + n * SECOND_NS).to_string(), text, {"pod": format!("cart-{}", n % 3)}])
    };
    caller.push(&[json!({"stream": {"app": "shop"}, "values": Vec::from_iter((first..first + 12).map(line))})]).await
}

async fn get(caller: &Caller, path: &str, query: &str) -> Result<Value> {
    let name = if path == "series" { "match[]" } else { "query" };
    let (status, text) = caller.get(&format!("/loki/api/v1/{path}"), &[(name, query), ("step", "1m")]).await?;
    ensure!(status == 200, "{path} {query}: {status} {text}");
    Ok(serde_json::from_str(&text)?)
}

/// Returns the numbers of the lines of a log query.
async fn numbers(caller: &Caller, query: &str) -> Result<String> {
    let found = lines(&get(caller, "query_range", query).await?["data"]["result"]);
    Ok(found
        .iter()
        .map(|line| line[..2].trim_start_matches('0'))
        .map(|n| if n.is_empty() { "0" } else { n })
        .collect::<Vec<_>>()
        .join(" "))
}

async fn check(caller: &Caller, cases: &[(&str, &str)]) -> Result<()> {
    for (query, expect) in cases {
        let got = numbers(caller, query).await?;
        ensure!(got == *expect, "{query}: {got}");
    }
    Ok(())
}

async fn delete(caller: &Caller, query: &str) -> Result<()> {
    let answer =
        caller.send(Method::POST, "/loki/api/v1/delete", &[("query", query), ("start", "1700000000")], "").await?;
    ensure!(answer.0 == 204, "{query}: {answer:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_read_limit_treats_a_matcher_as_its_filter() -> Result<()> {
    let users = vec![user("some", &["t"], &["query"], &json!({"t": r#"{detected_level!="info"}"#}))];
    let skald = Skald::start(users, &[]).await?;
    let [mut admin, mut some] = ["admin", "some"].map(|name| skald.as_user(name, "t"));
    push(&admin, now() - 600 * SECOND_NS, 0).await?;
    for caller in [&mut admin, &mut some] {
        caller.headers.push(("x-loki-query-limits", r#"{"maxQueryBytesRead": "100B"}"#.to_owned()));
    }
    let ask = async |caller: &Caller, query| caller.get("/loki/api/v1/query_range", &[("query", query)]).await;
    let refused = ask(&admin, r#"{app="shop"} | detected_level="error""#).await?;
    ensure!(refused.0 == 400 && refused.1.contains("(query: "), "{refused:?}");
    ensure!(ask(&admin, r#"{app="shop", detected_level="error"}"#).await? == refused);
    let (status, text) = ask(&some, SHOP).await?;
    ensure!(status == 400 && text.contains("too many bytes;"), "the size includes hidden lines: {text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn listing_a_name_changes_selectors_and_no_stored_line() -> Result<()> {
    let overrides = tempfile::NamedTempFile::new()?;
    std::fs::write(&overrides, "overrides: {}")?;
    let file = format!("-runtime_config.file={}", overrides.path().display());
    let users = vec![
        user("others", &["t"], &["query", "delete"], &json!({"t": r#"{pod!="cart-0"}"#})),
        user("errors", &["t"], &["query", "rules", "delete"], &json!({"t": r#"{detected_level="error"}"#})),
    ];
    let skald =
        Skald::start(users, &[&file, "-runtime_config.period=100ms", "-compactor.retention_enabled=true"]).await?;
    let [admin, others, errors] = ["admin", "others", "errors"].map(|name| skald.as_user(name, "t"));
    let start_ns = now() - 600 * SECOND_NS;
    push(&admin, start_ns, 0).await?;

    let unlisted = [
        (r#"{app="shop", detected_level="error"}"#, "0 4 8"),
        (r#"{detected_level="error"} |= "04" | context 1"#, "3 4 5"),
        (r#"{app="shop"} | pod="cart-1" |= "04" | context 1"#, "1 4 7"),
        (r#"{app="shop"} | logfmt | pod="cart-1" |= "04" | context 1"#, "1 4 7"),
        (r#"{pod="cart-0"}"#, ""),
    ];
    check(&admin, &unlisted).await?;
    let hint = r#"pod is structured metadata, which needs a filter after the selector: {service_name="shop"} | pod="cart-0" finds lines"#;
    ensure!(get(&admin, "query_range", r#"{pod="cart-0"}"#).await?["warnings"] == json!([hint]));
    ensure!(get(&admin, "search/reasons", r#"{pod="cart-0"}"#).await?["data"][0]["message"] == format!("{hint}."));
    for empty in [r#"{pod="cart-9"}"#, r#"{app="shop"} |= "absent""#, r#"{app="shop", detected_level="fatal"}"#] {
        ensure!(get(&admin, "query_range", empty).await?["warnings"].is_null(), "{empty}");
    }
    for path in ["query_range", "labels", "rules", "delete"] {
        let (status, text) = errors.get(&format!("/loki/api/v1/{path}"), &[("query", SHOP)]).await?;
        ensure!(
            status == 403 && text.contains("add detected_level to the tenant's demote_labels.metadata"),
            "{path}: {text}"
        );
    }
    ensure!(errors.tail(&[("query", SHOP)]).await.is_err());
    // It matches no stream, and must keep that meaning.
    delete(&admin, r#"{pod="cart-2"}"#).await?;

    std::fs::write(&overrides, "overrides: {t: {demote_labels: {metadata: [pod, detected_level]}}}")?;
    until("the names are listed", async || Ok(numbers(&admin, r#"{pod="cart-0"}"#).await? == "0 3 6 9")).await?;
    let mut tail = others.tail(&[("query", r#"{detected_level="error"}"#)]).await?;
    ensure!(tail.lines(2).await? == ["04 level=error", "08 level=error"]);
    push(&admin, start_ns, 12).await?;
    ensure!(tail.lines(2).await? == ["16 level=error", "20 level=error"]);

    for phase in ["in memory", "stored"] {
        let listed = [
            (r#"{pod="cart-2"}"#, "2 5 8 11 14 17 20 23"),
            (r#"{pod!="cart-0", detected_level="error"}"#, "4 8 16 20"),
            (r#"{pod="cart-0"} |= "12" | context 1"#, "9 12 15"),
            (r#"{pod=~"cart-0|cart-9"} |= "12" | context 1"#, "11 12 13"),
        ];
        check(&admin, &listed).await?;
        check(&others, &[(r#"{app="shop"} |= "11" | context 2"#, "8 10 11 13 14")]).await?;
        check(&errors, &[(r#"{app="shop"} |= "12" | context 1"#, "8 12 16")]).await?;
        let series = get(&admin, "series", r#"{pod="cart-0"}"#).await?;
        ensure!(series["data"] == json!([{"app": "shop", "service_name": "shop"}]), "{phase}: {series}");
        let absent = get(&admin, "query", r#"absent_over_time({app="shop", pod="$0"}[1h])"#).await?;
        ensure!(absent["data"]["result"][0]["metric"] == json!({"app": "shop", "pod": "$0"}), "{phase}: {absent}");
        let volume = get(&admin, "index/volume", r#"{detected_level="error"}"#).await?["data"]["result"].take();
        ensure!(volume[0]["metric"] == json!({"detected_level": "error"}) && volume[0]["value"][1] == "84", "{volume}");
        for path in ["/flush", "/compactor/run"] {
            ensure!(matches!(admin.send(Method::POST, path, &[], "").await?.0, 200 | 204));
        }
    }
    let query = [("query", r#"sum(count_over_time({detected_level="error"}[1d]))"#), ("explain", "true")];
    let counted = admin.get("/loki/api/v1/query", &query).await?.1;
    ensure!(counted.contains(r#""6"]"#) && counted.contains(r#""totalLinesProcessed":0"#), "{counted}");

    // Usage knows only whole streams, of which this user may see none.
    ensure!(get(&admin, "usage", SHOP).await?["data"]["total"]["received"] != 0);
    let usage = get(&others, "usage", SHOP).await?;
    ensure!(
        usage["data"]["total"]["received"] == 0 && usage["warnings"].to_string().contains("kept by stream"),
        "{usage}"
    );
    let patterns = get(&others, "usage/patterns", SHOP).await?["data"].take();
    let is_bounded = |it: &Value| it["selector"].as_str().is_some_and(|it| it.contains(r#"} | pod!="cart-0" |> "#));
    ensure!(patterns.as_array().is_some_and(|all| !all.is_empty() && all.iter().all(is_bounded)), "{patterns}");

    delete(&others, r#"{detected_level="info"}"#).await?;
    let requests = get(&others, "delete", "").await?;
    let stored = r#"{} | detected_level="info" | pod!="cart-0""#;
    ensure!(requests.as_array().is_some_and(|all| all.iter().any(|it| it["query"] == stored)), "{requests}");
    let left = [(SHOP, "0 3 4 6 8 9 12 15 16 18 20 21")];
    check(&admin, &left).await?;
    std::fs::write(&overrides, "overrides: {}")?;
    until("the names are unlisted", async || Ok(numbers(&admin, r#"{pod="cart-0"}"#).await?.is_empty())).await?;
    check(&admin, &left).await
}
