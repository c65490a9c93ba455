//! Inner queries, rankings and the series of instant queries in a real process, under selectors and limits.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Params, Skald, lines, user};

const SECOND_NS: i64 = 1_000_000_000;
const REQUESTS: i64 = 10_001;

/// The requests that met a deadlock.
const DEADLOCKED: &str = "{app=`api`} | logfmt | trace in ({app=`db`} |= `deadlock` | logfmt)";

fn stream(app: &str, env: &str, start_ns: i64, lines: impl Iterator<Item = (i64, String)>) -> Value {
    let values = lines.map(|(second, line)| json!([(start_ns + second * SECOND_NS).to_string(), line]));
    json!({"stream": {"app": app, "env": env}, "values": values.collect::<Value>()})
}

fn request(n: i64) -> String {
    format!("trace={n:032} user=u{} took={}ms", n % 7, n * 37 % REQUESTS)
}

fn deadlock(n: i64) -> (i64, String) {
    (n, format!("deadlock trace={n:032}"))
}

/// Starts a process with one request each second, of which 5 and 9000 have a deadlock, and 6 a secret one.
async fn start(settings: &[&str]) -> Result<(Skald, i64)> {
    let skald = Skald::start(vec![user("ann", &["t"], &["query"], &json!({"t": "{env=`prod`}"}))], settings).await?;
    let start_ns = now() - (REQUESTS + 60) * SECOND_NS;
    let streams = [
        stream("api", "prod", start_ns, (0..REQUESTS).map(|n| (n, request(n)))),
        stream("db", "prod", start_ns, [5, 9000].into_iter().map(deadlock)),
        stream("db", "secret", start_ns, [6].into_iter().map(deadlock)),
    ];
    skald.as_user("admin", "t").push(&streams).await?;
    Ok((skald, start_ns))
}

/// Returns the body of a query over the last four hours, or its error.
async fn ask(caller: &Caller, path: &str, query: &str, more: &Params<'_>) -> Result<Result<Value, String>> {
    let params = [more, &[("query", query), ("since", "4h")]].concat();
    let (status, body) = caller.get(&format!("/loki/api/v1/{path}"), &params).await?;
    ensure!(status == 200 || status == 400, "{status} {body}");
    Ok(if status == 200 { Ok(serde_json::from_str(&body)?) } else { Err(body) })
}

async fn answer(caller: &Caller, path: &str, query: &str, more: &Params<'_>) -> Result<Value> {
    ask(caller, path, query, more).await?.map_err(anyhow::Error::msg).context(query.to_owned())
}

async fn expect_requests(caller: &Caller, query: &str, more: &Params<'_>, numbers: &[i64]) -> Result<Value> {
    let body = answer(caller, "query_range", query, more).await?;
    let got = lines(&body["data"]["result"]);
    ensure!(got == numbers.iter().copied().map(request).collect::<Vec<_>>(), "{query}: {got:?}");
    Ok(body)
}

async fn expect_refusal(caller: &Caller, path: &str, query: &str, more: &Params<'_>, reason: &str) -> Result<()> {
    let error = ask(caller, path, query, more).await?.err().with_context(|| format!("{query} is answered"))?;
    ensure!(error.contains(reason), "{query}: {error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inner_query_sees_the_whole_range_and_only_the_users_streams() -> Result<()> {
    let (skald, start_ns) = start(&["-compactor.retention_enabled=true"]).await?;
    let (admin, ann) = (skald.as_user("admin", "t"), skald.as_user("ann", "t"));
    expect_requests(&admin, DEADLOCKED, &[], &[5, 6, 9000]).await?;
    expect_requests(&ann, DEADLOCKED, &[], &[5, 9000]).await?;
    let secret = "{app=`api`} | logfmt | trace in ({app=`api`} | logfmt | trace in ({env=`secret`} | logfmt))";
    expect_requests(&admin, secret, &[], &[6]).await?;
    expect_requests(&ann, secret, &[], &[]).await?;
    // The slowest request is that with took=10000ms.
    let slowest = (0..REQUESTS).max_by_key(|n| n * 37 % REQUESTS).unwrap_or(0);
    expect_requests(&ann, "{app=`api`} | logfmt | trace in ({app=`api`} | logfmt | top 1 by took)", &[], &[slowest])
        .await?;

    // Neither end of a range is rounded, however short it is.
    let fifth_ns = start_ns + 5 * SECOND_NS;
    admin.push(&[stream("db", "prod", fifth_ns - 1, [(0, format!("early trace={:032}", 5))].into_iter())]).await?;
    let early = "{app=`api`} | logfmt | trace in ({app=`db`} |= `early` | logfmt)";
    for length_ns in [1, 1_500_000, SECOND_NS] {
        for (from_ns, expect) in [(fifth_ns, &[][..]), (fifth_ns - 1, &[5])] {
            let (start, end) = (from_ns.to_string(), (fifth_ns + length_ns).to_string());
            expect_requests(&ann, early, &[("start", &start), ("end", &end)], expect).await?;
        }
    }

    let count = async |caller: &Caller, query: &str| {
        let counting = format!("sum(count_over_time({query} [4h]))");
        anyhow::Ok(answer(caller, "query", &counting, &[]).await?["data"]["result"][0]["value"][1].take())
    };
    ensure!(count(&ann, &DEADLOCKED.replace(" in ", " not in ")).await? == "9999");
    let most = "{app=`api`} | logfmt | trace in ({app=`api`} | logfmt | took > 0s)";
    ensure!(count(&ann, most).await? == "10000");
    let all = "{app=`api`} | logfmt | trace in ({app=`api`} | logfmt)";
    expect_refusal(&ann, "query_range", all, &[], "more than 10000 values of trace").await?;

    // A late line changes the values, which neither the results cache nor a cursor may miss.
    let (start, end) = (start_ns.to_string(), (start_ns + REQUESTS * SECOND_NS).to_string());
    let range = [("start", &start[..]), ("end", &end), ("step", "600"), ("limit", "1")];
    let graph = format!("sum(count_over_time({DEADLOCKED} [10m]))");
    let points = async || {
        let body = answer(&ann, "query_range", &graph, &range).await?;
        anyhow::Ok(body["data"]["result"][0]["values"].as_array().map_or(0, Vec::len))
    };
    ensure!(points().await? == 2);
    let page = expect_requests(&ann, DEADLOCKED, &[&range[..], &[("cursor", "new")]].concat(), &[9000]).await?;
    let next = [&range[..], &[("cursor", page["data"]["cursor"].as_str().context("no cursor")?)]].concat();
    expect_requests(&ann, DEADLOCKED, &next, &[5]).await?;
    admin.push(&[stream("db", "prod", start_ns, [(9500, deadlock(2000).1)].into_iter())]).await?;
    ensure!(points().await? == 3);
    expect_refusal(&ann, "query_range", DEADLOCKED, &next, "other values than for the previous page").await?;

    let (status, exported) =
        ann.get("/loki/api/v1/export", &[("query", DEADLOCKED), ("since", "4h"), ("format", "raw")]).await?;
    ensure!(status == 200 && exported.lines().eq([5, 2000, 9000].map(request)), "{exported}");
    for path in ["patterns", "detected_fields", "contrast"] {
        answer(&ann, path, DEADLOCKED, &[]).await?;
    }
    ensure!(ann.tail(&[("query", DEADLOCKED)]).await.is_err());
    for (query, reason) in [
        (DEADLOCKED, "an inner query"),
        ("{app=`api`} | json t=`t[*]` | t=`x`", "[*]"),
        ("{app=`api`} | search `x`", "a search stage"),
    ] {
        let (status, text) =
            admin.send(Method::POST, "/loki/api/v1/delete", &[("query", query), ("start", "1000000000")], "").await?;
        ensure!(status == 400 && text.contains(reason), "{status} {text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_apply_to_an_inner_query() -> Result<()> {
    let settings = [
        "-limits_config.required_labels=[app]",
        "-limits_config.max_query_bytes_read=10KB",
        "-limits_config.blocked_queries=[{pattern: '{app=\"blocked\"}'}]",
    ];
    let (skald, _) = start(&settings).await?;
    for name in ["admin", "ann"] {
        let caller = skald.as_user(name, "t");
        answer(&caller, "query_range", "{app=`db`} | logfmt | trace in ({app=`db`} | logfmt)", &[]).await?;
        for (inner, reason) in [
            ("{env=`prod`}", "required_labels"),
            ("{app=`api`}", "max_query_bytes_read"),
            ("{app=`blocked`}", "blocked_queries"),
        ] {
            let query = format!("{{app=`db`}} | logfmt | trace in ({{app=`db`}} | trace in ({inner}))");
            expect_refusal(&caller, "query_range", &query, &[], reason).await?;
            expect_refusal(&caller, "query", &format!("rate({query} [4h])"), &[], reason).await?;
            expect_refusal(&caller, "contrast", "{app=`db`}", &[("where", &format!("trace in ({inner})"))], reason)
                .await?;
        }
        expect_refusal(&caller, "contrast", "{app=`api`}", &[("where", "user=`u1`")], "max_query_bytes_read").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rankings_have_each_group_or_say_what_is_missing() -> Result<()> {
    let (skald, _) = start(&[]).await?;
    let ann = skald.as_user("ann", "t");
    let of_users = |best: fn(i64) -> i64| {
        let best_of = |user| (0..REQUESTS).filter(|n| n % 7 == user).max_by_key(|n| best(*n));
        let mut numbers: Vec<i64> = (0..7).filter_map(best_of).collect();
        numbers.sort_unstable();
        numbers
    };
    for (stage, expect) in [
        ("last 1 per user", of_users(|n| n)),
        ("first per user", of_users(|n| -n)),
        ("top 1 by took per user", of_users(|n| n * 37 % REQUESTS)),
        ("bottom 1 by took per (user, app)", of_users(|n| -(n * 37 % REQUESTS))),
        ("first 2", vec![0, 1]),
    ] {
        for direction in ["forward", "backward"] {
            expect_requests(&ann, &format!("{{app=`api`}} | logfmt | {stage}"), &[("direction", direction)], &expect)
                .await?;
        }
    }
    let body = answer(&ann, "query_range", "{app=`db`} | first 5 per env", &[]).await?;
    ensure!(body["data"]["result"].as_array().map(Vec::len) == Some(1), "{body}");
    ensure!(body["data"]["result"][0]["values"][0][1] == deadlock(9000).1, "{body}");

    let each = "{app=`api`} | logfmt | last 1 per trace";
    let body = expect_requests(&ann, each, &[("limit", "2")], &[REQUESTS - 2, REQUESTS - 1]).await?;
    ensure!(body["warnings"].to_string().contains("more than 2 lines"), "{body}");
    expect_refusal(&ann, "query_range", each, &[], "max_entries_limit_per_query").await?;
    expect_refusal(&ann, "export", each, &[], "max_entries_limit_per_query").await
}

#[tokio::test(flavor = "multi_thread")]
async fn instant_queries_have_more_series_unless_the_limit_is_set() -> Result<()> {
    let series = |count| format!("sum by (trace) (count_over_time({{app=`api`}} | logfmt | took < {count}ms [4h]))");
    let (skald, _) = start(&[]).await?;
    let ann = skald.as_user("ann", "t");
    let body = answer(&ann, "query", &series(10_000), &[]).await?;
    ensure!(body["data"]["result"].as_array().map(Vec::len) == Some(10_000));
    expect_refusal(&ann, "query", &series(10_001), &[], "number of series (10000)").await?;
    expect_refusal(&ann, "query_range", &series(501), &[("step", "1h")], "number of series (500)").await?;
    for (header, limit) in [
        (("x-query-tags", "source=ruler,rule_name=a"), 500),
        (("x-loki-query-limits", r#"{"max_query_series":900}"#), 900),
    ] {
        let mut caller = skald.as_user("ann", "t");
        caller.headers.push((header.0, header.1.to_owned()));
        answer(&caller, "query", &series(limit), &[]).await?;
        expect_refusal(&caller, "query", &series(limit + 1), &[], &format!("number of series ({limit})")).await?;
    }
    let (skald, _) = start(&["-limits_config.max_query_series=500"]).await?;
    expect_refusal(&skald.as_user("ann", "t"), "query", &series(501), &[], "number of series (500)").await
}
