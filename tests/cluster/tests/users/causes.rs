//! Deep contrasts: each kind of cause leads, and every row counts the lines that its filter selects.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald};

const LINES: i64 = 2000;

/// Returns a line that has the cause if `is_bad`. Failed lines have the word `FAILED`.
type Writer = fn(&mut StdRng, bool, &str) -> String;

/// The app, its lines, and the kind, the field and the text of its cause.
const CAUSES: [(&str, Writer, &str); 7] = [
    (
        "route",
        |rng, is_bad, outcome| {
            let route = if is_bad { "n(e)ws" } else { "laws" };
            let path = format!("/{route}/{}/show{}", rng.random::<u32>(), ["", "?a=b"][rng.random_range(0..2)]);
            json!({"request": {"path": path}, "msg": outcome}).to_string()
        },
        "template request_path /n(e)ws/<_>/show",
    ),
    (
        "number",
        |rng, is_bad, outcome| {
            let wait = if is_bad { rng.random_range(3.0..9.0) } else { rng.random_range(-1.0..0.2) };
            // Some values are no numbers, and some lines break off.
            let (wait, end) =
                (if rng.random_bool(0.02) { json!("none") } else { json!(wait) }, ["}", ",x"][rng.random_range(0..2)]);
            format!(r#"{{"msg":"{outcome}","cache_s":{wait}{end}"#)
        },
        "range cache_s 3 or more",
    ),
    (
        "duration",
        |rng, is_bad, outcome| {
            format!("msg={outcome} lookup={}ms", rng.random_range(0..500) + if is_bad { 1200 } else { 0 })
        },
        "range lookup 1.2s or more",
    ),
    (
        "size",
        |rng, is_bad, outcome| {
            format!("msg={outcome} upload={}{}", rng.random_range(20..900), if is_bad { "MB" } else { "KB" })
        },
        "range upload 20MB or more",
    ),
    (
        "array",
        |rng, is_bad, outcome| {
            let flag = if is_bad { "new \"cart\"" } else { "old" };
            json!({"msg": outcome, "user": {"flags": [rng.random_range(0..3), flag, flag]}}).to_string()
        },
        "element user_flags new \"cart\"",
    ),
    (
        "syslog",
        |rng, is_bad, outcome| {
            let host = if is_bad { 4 } else { rng.random_range(0..4) };
            format!("Mar  1 12:00:00 mx{host}.example smtp[{}]: from mx4.example {outcome}", rng.random::<u16>())
        },
        "header hostname mx4.example",
    ),
    (
        "text",
        |rng, is_bad, outcome| {
            let message = if is_bad { "the broker is unreachable for worker" } else { "nothing to do in queue" };
            format!("{message} {} {outcome}", rng.random::<u32>())
        },
        "pattern __line__ the broker is unreachable for worker <_> FAILED",
    ),
];

async fn get(caller: &Caller, path: &str, params: &[(&str, &str)]) -> Result<Value> {
    let (status, body) = caller.get(&format!("/loki/api/v1/{path}"), params).await?;
    ensure!(status == 200, "{params:?}: {status} {body}");
    Ok(serde_json::from_str(&body)?)
}

async fn count(caller: &Caller, query: &str) -> Result<u64> {
    let query = format!("sum(count_over_time({query} | drop __error__, __error_details__ [3h]))");
    Ok(get(caller, "query", &[("query", &query)]).await?["data"]["result"][0]["value"][1]
        .as_str()
        .unwrap_or("0")
        .parse()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_cause_leads_with_the_counts_of_its_filter() -> Result<()> {
    let skald = Skald::start(Vec::new(), &[]).await?;
    let (caller, start_ns) = (skald.as_user("admin", "t"), now() - 3_600_000_000_000);
    for (app, write, _) in CAUSES {
        let mut rng = StdRng::seed_from_u64(1);
        let line = |n: i64| {
            let is_bad = n % 5 == 0;
            let outcome = if rng.random_bool(if is_bad { 0.6 } else { 0.01 }) { "FAILED" } else { "served" };
            json!([(start_ns + n).to_string(), write(&mut rng, is_bad, outcome)])
        };
        caller.push(&[json!({"stream": {"app": app}, "values": (0..LINES).map(line).collect::<Vec<_>>()})]).await?;
    }
    for phase in ["in memory", "stored"] {
        for (app, _, expect) in CAUSES {
            let all = format!("{{app=`{app}`}}");
            let params = [("query", &*all), ("where", "|= `FAILED`"), ("since", "3h"), ("deep", "true")];
            let answer = get(&caller, "contrast", &params).await?;
            let rows = answer["data"]["values"].as_array().context("no values")?;
            let first = ["kind", "field", "value"].map(|key| rows[0][key].as_str().unwrap_or_default()).join(" ");
            ensure!(first == expect && answer["warnings"].is_null(), "{phase}: {answer}");
            for found in
                rows.iter().flat_map(|row| [row].into_iter().chain(row["same"].as_array().into_iter().flatten()))
            {
                let filter = found["filter"].as_str().context("no filter")?;
                let selected = count(&caller, &format!("{all} |= `FAILED` {filter}")).await?;
                let baseline = count(&caller, &format!("{all} != `FAILED` {filter}")).await?;
                ensure!(
                    found["selected"] == selected && found["baseline"] == baseline,
                    "{phase}: {selected} {baseline} {found}"
                );
            }
        }
        for path in ["/flush", "/compactor/run"] {
            ensure!(matches!(caller.send(Method::POST, path, &[], "").await?.0, 200 | 204));
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_selects_the_lines_of_its_row_if_its_field_is_also_a_label() -> Result<()> {
    let skald = Skald::start(Vec::new(), &[]).await?;
    let (caller, start_ns) = (skald.as_user("admin", "t"), now() - 3_600_000_000_000);
    let stream = |labels: Value, line: &str, metadata: Value| {
        let values: Vec<_> = (0..50).map(|n| json!([(start_ns + n).to_string(), line, metadata])).collect();
        json!({"stream": labels, "values": values})
    };
    let streams = [
        stream(json!({"app": "shop"}), "FAILED code=7", json!({})),
        stream(json!({"app": "shop"}), r#"{"msg":"FAILED","code":7,"app":"inner"}"#, json!({})),
        stream(json!({"app": "shop"}), r#"{"msg":"retry after code=7 went well"}"#, json!({})),
        stream(json!({"app": "shop"}), "FAILED with metadata", json!({"code": "7"})),
        stream(json!({"app": "shop", "code": "7"}), "FAILED with a label", json!({})),
    ];
    caller.push(&streams).await?;
    for (stages, field, value, lines) in [
        ("| logfmt", "code", "7", 200),
        ("| json | logfmt", "code", "7", 200),
        ("| json | keep msg", "code", "7", 200),
        ("| json | keep msg", "app", "inner", 50),
        ("| drop app", "app", "inner", 50),
    ] {
        let all = format!("{{app=`shop`}} {stages}");
        let params = [("query", &*all), ("where", "|= `FAILED`"), ("since", "3h"), ("limit", "50")];
        let answer = get(&caller, "contrast", &params).await?;
        let mut rows = answer["data"]["values"].as_array().context("no values")?.iter();
        let row = rows.find(|row| row["field"] == field && row["value"] == value);
        let row = row.with_context(|| format!("{stages}: {answer}"))?;
        let filter = row["filter"].as_str().context("no filter")?;
        let found = count(&caller, &format!("{all} {filter}")).await?;
        ensure!(row["selected"] == lines && row["baseline"] == 0 && found == lines, "{stages}: {found} {row}");
    }
    Ok(())
}
