//! Contrasts in a real process: a planted cause among 50 fields, and no report where nothing differs.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use reqwest::Method;
use serde_json::{Map, Value, json};
use skald_testkit::load::now;

use super::{Caller, Params, Skald, until, user};

const SECOND_NS: i64 = 1_000_000_000;
const RECORDS: i64 = 4000;
const FIELDS: u64 = 50;

/// The records with an incident, in which `f07` has another value.
const INCIDENT: std::ops::Range<i64> = 2500..2800;

/// Returns records whose fields are independent, except that those with `f23="v1"` fail more often, that one customer
/// among hundreds is slow, and for the incident. `offset` is a keyword of LogQL.
fn records() -> Vec<Map<String, Value>> {
    let mut rng = StdRng::seed_from_u64(7);
    let record = |n| {
        let mut record = Map::new();
        for field in 0..FIELDS {
            let value = if field == 7 && INCIDENT.contains(&n) { 99 } else { rng.random_range(0..2 + field % 12) };
            record.insert(format!("f{field:02}"), format!("v{value}").into());
        }
        let fails = rng.random_bool(if record["f23"] == "v1" { 0.5 } else { 0.03 });
        let is_slow = rng.random_bool(0.05);
        let customer = if is_slow && rng.random_bool(0.2) { 0 } else { rng.random_range(0..900) };
        record.insert("status".to_owned(), if fails { 502 } else { 200 }.into());
        record.insert("took".to_owned(), if is_slow { "3s" } else { "5ms" }.into());
        record.insert("customer".to_owned(), format!("c{customer}").into());
        record.insert("coin".to_owned(), rng.random_range(0..10).into());
        record.insert("offset".to_owned(), rng.random_range(0..2).into());
        record.insert("id".to_owned(), n.into());
        record
    };
    (0..RECORDS).map(record).collect()
}

async fn contrast(caller: &Caller, params: &Params<'_>) -> Result<Value> {
    let params = [params, &[("query", "{app=`shop`}"), ("since", "3h")]].concat();
    let (status, body) = caller.get("/loki/api/v1/contrast", &params).await?;
    ensure!(status == 200, "{params:?}: {status} {body}");
    Ok(serde_json::from_str::<Value>(&body)?["data"].take())
}

/// Checks that `cause` comes first, and every count. `side` tells whether a record is selected, or in the baseline.
fn check(data: &Value, cause: (&str, &str), side: impl Fn(i64, &Map<String, Value>) -> Option<bool>) -> Result<()> {
    let records = records();
    let count = |is_selected, has: &dyn Fn(&Map<String, Value>) -> bool| {
        (0..).zip(&records).filter(|(n, record)| side(*n, record) == Some(is_selected) && has(record)).count()
    };
    ensure!(data["values"][0]["field"] == cause.0 && data["values"][0]["value"] == cause.1, "{data}");
    ensure!(data["selected"] == count(true, &|_| true) && data["baseline"] == count(false, &|_| true), "{data}");
    ensure!(data["fields"].as_u64() > Some(FIELDS), "{data}");
    for found in data["values"].as_array().context("no values")? {
        let has = |record: &Map<String, Value>| record[cause.0] == found["value"];
        ensure!(found["field"] == cause.0, "{found} is no cause");
        ensure!(found["selected"] == count(true, &has) && found["baseline"] == count(false, &has), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_planted_cause_comes_first_and_chance_is_not_reported() -> Result<()> {
    let skald = Skald::start(vec![user("ann", &["t"], &["query"], &json!({"t": "{env=`prod`}"}))], &[]).await?;
    let (admin, ann) = (skald.as_user("admin", "t"), skald.as_user("ann", "t"));
    let start_ns = (now() / SECOND_NS - RECORDS - 60) * SECOND_NS;
    let time = |n: i64| (start_ns + n * SECOND_NS).to_string();
    let values: Value =
        (0..).zip(records()).map(|(n, record)| json!([time(n), Value::from(record).to_string()])).collect();
    let hidden: Value = (0..500).map(|n| json!([time(n), format!("status=500 leak=yes n={n}")])).collect();
    let stream = |env: &str, values: Value| json!({"stream": {"app": "shop", "env": env}, "values": values});
    admin.push(&[stream("prod", values), stream("secret", hidden)]).await?;

    // The lines are in an ingester, and then in columns in the bucket.
    for is_stored in [false, true] {
        if is_stored {
            admin.send(Method::POST, "/flush", &[], "").await?;
            until("the lines are stored as columns", async || {
                admin.send(Method::POST, "/compactor/run", &[], "").await?;
                let query = "sum by (f01) (count_over_time({env=`prod`} | json [3h]))";
                let (_, body) = admin.get("/loki/api/v1/query", &[("query", query), ("explain", "true")]).await?;
                Ok(body.contains("% from columns") && !body.contains(" 0.0 % from columns"))
            })
            .await?;
        }
        let failed = contrast(&ann, &[("where", "status>=500")]).await?;
        check(&failed, ("f23", "v1"), |_, record| Some(record["status"] == 502))?;
        ensure!(failed["values"][0]["filter"] == r#"| search `f23:="v1"`"# && !failed.to_string().contains("leak"));
        // The baseline of a service stays within the user's selector, and has no row for the values that fail less.
        let query = ("query", "{app=`shop`} | search `status:>=500`");
        let causes = contrast(&ann, &[query, ("against", "services"), ("order", "causes")]).await?;
        check(&causes, ("f23", "v1"), |_, record| Some(record["status"] == 502))?;
        ensure!(causes["services"] == json!(["shop"]) && causes["values"][1].is_null(), "{causes}");
        let slow = contrast(&ann, &[("where", "took > 1s")]).await?;
        check(&slow, ("customer", "c0"), |_, record| Some(record["took"] == "3s"))?;

        let (start, end) = (time(INCIDENT.start), time(INCIDENT.end));
        let earlier = contrast(&ann, &[("start", &start), ("end", &end), ("against", "1000s")]).await?;
        check(&earlier, ("f07", "v99"), |n, _| {
            (INCIDENT.contains(&n) || INCIDENT.contains(&(n + 1000))).then(|| INCIDENT.contains(&n))
        })?;
        let (first, last) = (time(0), time(RECORDS));
        let around = [("start", &start[..]), ("end", &end), ("baseline_start", &first), ("baseline_end", &last)];
        check(&contrast(&ann, &around).await?, ("f07", "v99"), |n, _| Some(INCIDENT.contains(&n)))?;

        let (start, end) = (time(1000), time(2000));
        for params in [&[("where", "coin=`3`")][..], &[("start", &start), ("end", &end), ("against", "1000s")]] {
            let same = contrast(&ann, params).await?;
            ensure!(same["values"] == json!([]) && same["selected"].as_u64() > Some(300), "{same}");
        }
    }

    // Lines in logfmt and labels of streams take part as well.
    let all = contrast(&admin, &[("where", "!= `{`"), ("limit", "1000")]).await?;
    for (field, value) in [("env", "secret"), ("leak", "yes"), ("offset", "")] {
        let mut values = all["values"].as_array().context("no values")?.iter();
        let found = values.find(|found| found["field"] == field && found["value"] == value);
        ensure!(found.is_some_and(|found| found["selected"] == 500 && found["baseline"] == 0), "{field}: {found:?}");
    }
    let facets = contrast(&ann, &[]).await?;
    ensure!(facets["values"][0]["value"] == "5ms" && facets["selected"] == RECORDS, "{facets}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_beyond_ascii_are_tested_and_listed_under_their_own_names() -> Result<()> {
    let skald = Skald::start(Vec::new(), &[]).await?;
    let admin = skald.as_user("admin", "t");
    let start_ns = now() - 300 * SECOND_NS;
    let entry = |n: i64| {
        let (code, size) = if n % 5 == 0 { (502, "L") } else { (200, "S") };
        json!([
            (start_ns + n * SECOND_NS).to_string(),
            json!({"код": code, "größe": size, "msg": "x a=1 y"}).to_string()
        ])
    };
    let values: Value = (0..200).map(entry).collect();
    admin.push(&[json!({"stream": {"app": "shop"}, "values": values})]).await?;
    let expect = json!([["größe", "L", 40, 0], ["größe", "S", 0, 160]]);
    let cases = [
        ("{app=`shop`} | fields code=`код`", "code>=500"),
        ("{app=`shop`}", "код:502"),
        ("{app=`shop`}", "код>=500"),
        ("{app=`shop`} | json | logfmt", "код=`502`"),
    ];
    for (query, condition) in cases {
        let data = contrast(&admin, &[("query", query), ("where", condition)]).await?;
        let row = |found: &Value| json!([found["field"], found["value"], found["selected"], found["baseline"]]);
        let found: Value = data["values"].as_array().context("no values")?.iter().map(row).collect();
        ensure!(found == expect, "{query} where {condition}: {data}");
    }
    Ok(())
}
