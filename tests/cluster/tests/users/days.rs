//! Rankings and inner queries of a range that Grafana splits into days, for users who see different streams.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald, answer, user};

const MILLISECOND_NS: i64 = 1_000_000;
const DAY_MS: i64 = 86_400_000;

/// Returns the sorted lines for a `day` of the two that end at `end_ms`, of which 0 is the newest.
async fn lines_of_day(caller: &Caller, query: &str, end_ms: i64, day: i64) -> Result<Vec<String>> {
    let [start, end] = [day + 1, day].map(|days| ((end_ms - days * DAY_MS) * MILLISECOND_NS).to_string());
    let parameters = [("query", query), ("start", start.as_str()), ("end", end.as_str())];
    let request = caller.request(Method::GET, "/loki/api/v1/query_range", &parameters)?;
    let request = request.header("x-loki-query-group-from", end_ms - 2 * DAY_MS);
    let (_, text) = answer(request.header("x-loki-query-group-to", end_ms)).await?;
    let body: Value = serde_json::from_str(&text).with_context(|| text.clone())?;
    let streams = body["data"]["result"].as_array().context(text)?;
    let entries = streams.iter().filter_map(|stream| stream["values"].as_array()).flatten();
    let mut lines: Vec<String> = entries.filter_map(|entry| entry[1].as_str()).map(str::to_owned).collect();
    lines.sort();
    Ok(lines)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_user_gets_the_result_of_the_own_streams_of_all_days() -> Result<()> {
    let red = user("red", &["t"], &["query"], &json!({"t": "{team=`red`}"}));
    let reds = user("reds", &["*"], &["query"], &json!({"*": "{team=`red`}"}));
    let skald = Skald::start(vec![red, reds], &["-querier.multi_tenant_wildcard_enabled=true"]).await?;
    let end_ms = now() / MILLISECOND_NS;
    for (tenant, team, day, line) in [
        ("t", "red", 0, "id=a took=1"),
        ("t", "red", 0, "id=b took=1"),
        ("t", "red", 0, "id=c took=1"),
        ("t", "red", 1, "id=a took=2"),
        ("t", "blue", 1, "id=b took=3"),
        ("u", "red", 1, "id=c took=4"),
    ] {
        let time = ((end_ms - day * DAY_MS - 1000) * MILLISECOND_NS).to_string();
        skald.as_user("admin", tenant).push(&[json!({"stream": {"team": team}, "values": [[time, line]]})]).await?;
    }

    // Each caller, and the index of its result.
    let callers =
        [("red", "t", 0), ("admin", "t", 1), ("admin", "t|u", 2), ("red", "*", 0), ("admin", "*", 2), ("reds", "*", 3)];
    let ranking = "{team=~`.+`} | logfmt | top 1 by took";
    let inner = "{team=~`.+`} | logfmt | id in ({team=~`.+`} != `took=1` | logfmt)";
    // Each caller asks for the older day after all have stored their results.
    for (query, day, expect) in [
        (ranking, 0, ["", "", "", ""]),
        (ranking, 1, ["id=a took=2", "id=b took=3", "id=c took=4", "id=c took=4"]),
        (
            inner,
            0,
            [
                "id=a took=1",
                "id=a took=1, id=b took=1",
                "id=a took=1, id=b took=1, id=c took=1",
                "id=a took=1, id=c took=1",
            ],
        ),
        (
            inner,
            1,
            [
                "id=a took=2",
                "id=a took=2, id=b took=3",
                "id=a took=2, id=b took=3, id=c took=4",
                "id=a took=2, id=c took=4",
            ],
        ),
    ] {
        for (name, tenant, index) in callers {
            let lines = lines_of_day(&skald.as_user(name, tenant), query, end_ms, day).await?.join(", ");
            ensure!(lines == expect[index], "{query}, day {day}, {name} of {tenant}: {lines}");
        }
    }

    // A line that arrives between the days of a ranking belongs to the next refresh.
    let (all, best) = (skald.as_user("admin", "*"), "{team=~`.+`} | logfmt | top 1 by took per team");
    let of_day = async |day| anyhow::Ok(lines_of_day(&all, best, end_ms, day).await?.join(", "));
    let push = async |day: i64, line: &str| {
        let time = ((end_ms - day * DAY_MS - 500) * MILLISECOND_NS).to_string();
        skald.as_user("admin", "u").push(&[json!({"stream": {"team": "red"}, "values": [[time, line]]})]).await
    };
    push(0, "took=5").await?;
    let mut found = vec![of_day(0).await?];
    push(1, "took=6").await?;
    for day in [1, 0, 1] {
        found.push(of_day(day).await?);
    }
    ensure!(found == ["took=5", "id=b took=3", "", "id=b took=3, took=6"], "{found:?}");
    Ok(())
}
