//! The requests of Grafana's Explore and dashboards, in the forms that its data source 13.1 gives them.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_page_tests::{Skald, client, now, tools};
use skald_testkit::{Client, Line};

const SECOND_NS: i64 = 1_000_000_000;

/// The part of each line's time that Grafana cuts off.
const FRACTION_NS: i64 = 123_456;

/// The number of the last line, which is no JSON.
const PANIC: i64 = 12;

const SHOP: &str = r#"{app="shop"} | json"#;

/// The stage that a click on a field or an ad hoc filter adds.
const CLICK: &str = "| method=`GET`";

const DISTINCT: &str = r#"count_over_time({app="shop"} | json | __distinct__="user by ()" | method=`GET` [3600s])"#;

/// An addition, its alias, the numbers of their lines, those after [`CLICK`], and the total of the histogram.
type Addition = (&'static str, &'static str, &'static [i64], &'static [i64], u64);

const ADDITIONS: [Addition; 9] = [
    (r#"search "failed""#, r#"__search__="failed""#, &[0, 4, 8, 12], &[4, 8], 4),
    ("top 3 by took", r#"__top__="3 by took""#, &[9, 10, 11], &[8, 10, 11], 13),
    ("bottom 2 by took", r#"__bottom__="2 by took""#, &[0, 1], &[1, 2], 13),
    ("first 2", r#"__first__="2""#, &[0, 1], &[1, 2], 13),
    ("last 1 per user", r#"__last__="1 per user""#, &[7, 8, 9, 10, 11, 12], &[4, 7, 8, 10, 11], 13),
    ("user=`u1` | context before=1", r#"user=`u1` | __context__="before=1""#, &[1, 4, 6, 9, 11], &[1, 9, 11], 3),
    (r#"user in ("u1", "u3")"#, r#"__in__=`user in ("u1", "u3")`"#, &[1, 3, 6, 8, 11], &[1, 8, 11], 5),
    (
        r#"user in ({app="db"} | logfmt)"#,
        r#"__in__=`user in ({app="db"} | logfmt)`"#,
        &[1, 2, 6, 7, 11],
        &[1, 2, 7, 11],
        5,
    ),
    (
        r#"user not in ({app="db"} | logfmt)"#,
        r#"__in__=`user not in ({app="db"} | logfmt)`"#,
        &[0, 3, 4, 5, 8, 9, 10, 12],
        &[4, 5, 8, 10],
        8,
    ),
];

fn histogram_of(query: &str) -> String {
    format!("sum by (level, detected_level) (count_over_time({query}[1m]))")
}

#[test]
fn grafanas_grammar_accepts_the_aliases_but_not_the_additions() -> Result<()> {
    let mut valid = vec![DISTINCT.to_owned(), format!(r#"{SHOP} tag="tags[*]""#)];
    valid.push(format!("approx_count_distinct(user, {SHOP} [1h]) by ()"));
    let mut invalid = Vec::new();
    for (addition, alias, ..) in ADDITIONS {
        valid.push(format!("{SHOP} | {alias} {CLICK}"));
        valid.push(histogram_of(&format!("{SHOP} | {alias} | drop __error__")));
        invalid.push(format!("{SHOP} | {addition}"));
    }
    let refused = tools::refused_by_grafana(&[valid, invalid.clone()].concat())?;
    ensure!(refused == invalid, "{refused:#?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn grafanas_requests_get_right_answers_before_and_after_a_flush() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let grafana = Grafana { http: client(), url: server.url(), first_ns: (now() / SECOND_NS - 600) * SECOND_NS };
    grafana.push().await?;
    server.push(&[("app", "db")], &[(301_000, "user=u1"), (300_000, "user=u2")]).await?;
    grafana.show_context().await.context("in memory")?;
    grafana.click().await?;
    grafana.count_distinct().await?;
    grafana.suggest().await?;
    grafana.http.post(format!("{}/flush/tenant", grafana.url)).send().await?.error_for_status()?;
    grafana.show_context().await.context("in the bucket")
}

/// A client of a server whose line `n` is `n` seconds after `first_ns`. Two pods take turns.
struct Grafana {
    http: reqwest::Client,
    url: String,
    first_ns: i64,
}

impl Grafana {
    async fn push(&self) -> Result<()> {
        let client = Client::new(vec![self.url.clone()], vec![self.url.clone()], "ignored")?;
        for n in 0..=PANIC {
            let record = json!({
                "msg": if n % 4 == 0 { "failed" } else { "ok" },
                "method": if n % 3 == 0 { "POST" } else { "GET" },
                "user": format!("u{}", n % 5),
                "took": n,
            });
            let text = if n == PANIC { "panic: failed".to_owned() } else { record.to_string() };
            let line = Line { timestamp: self.first_ns + n * SECOND_NS + FRACTION_NS, text };
            let (status, text) = client.push_once(&[("app", "shop"), ("pod", &format!("p{}", n % 2))], &[line]).await?;
            ensure!(status == 204, "{status} {text}");
        }
        Ok(())
    }

    async fn show_context(&self) -> Result<()> {
        for n in [0, 1, 6, PANIC] {
            let at = &*(self.first_ns + n * SECOND_NS).to_string();
            let pod = format!("p{}", n % 2);
            let selector = &*format!(r#"{{app="shop",pod="{pod}",service_name="shop"}}"#);
            for (path, filter, expect) in [
                ("labels", ("query", ""), json!(["app", "pod", "service_name"])),
                ("labels", ("query", r#"{app="shop"}"#), json!(["app", "pod", "service_name"])),
                ("label/pod/values", ("query", selector), json!([pod])),
                ("series", ("match[]", selector), json!([{"app": "shop", "pod": pod, "service_name": "shop"}])),
            ] {
                let body = self.get(path, &[filter, ("start", at), ("end", at)], "").await?;
                ensure!(body["data"] == expect, "{path} at line {n}: {body}");
            }
            let stream = (n % 2..=PANIC).step_by(2);
            let (before, after): (Vec<_>, Vec<_>) = stream.partition(|&other| other < n);
            self.expect_lines(selector, &[("end", at), ("direction", "backward")], &before).await?;
            self.expect_lines(selector, &[("start", at), ("direction", "forward")], &after).await?;
        }
        Ok(())
    }

    async fn click(&self) -> Result<()> {
        for (addition, alias, lines, clicked, total) in ADDITIONS {
            self.expect_lines(&format!("{SHOP} | {alias}"), &[], lines).await?;
            self.expect_lines(&format!("{SHOP} | {alias} {CLICK}"), &[], clicked).await?;
            // A filter for selected text.
            self.expect_lines(&format!(r#"{{app="shop"}} |= `GET` | json | {alias}"#), &[], clicked).await?;
            self.expect_histogram(&format!("{SHOP} | {alias} | drop __error__"), total).await?;
            self.expect_histogram(&format!("{SHOP} | {addition}"), total).await?;
        }
        // A click on a label leaves the inner selector alone.
        let by_label = r#"{app="shop", pod="p0"} | json | __in__=`user in ({app="db"} | logfmt)`"#;
        self.expect_lines(by_label, &[], &[2, 6]).await
    }

    async fn count_distinct(&self) -> Result<()> {
        let body = self.get("query", &[("query", DISTINCT)], "").await?;
        ensure!(body["data"]["result"][0]["value"][1] == "5", "{body}");
        let samples = format!(r#"{SHOP} | __distinct__="user by ()""#);
        self.expect_lines(&samples, &[], &Vec::from_iter(0..PANIC)).await?;
        self.expect_histogram(&format!("{samples} | drop __error__"), 12).await
    }

    /// Sends the requests of variables, ad hoc filters, the editor and *Save & test*.
    async fn suggest(&self) -> Result<()> {
        for (path, query, pointer, expect) in [
            ("labels", r#"{app!="db"}"#, "/data", json!(["app", "pod", "service_name"])),
            ("label/pod/values", r#"{app!="db"}"#, "/data", json!(["p0", "p1"])),
            ("index/stats", r#"{app="shop"}"#, "/entries", json!(13)),
            ("detected_field/msg/values", &format!(r#"{SHOP} | __search__="failed""#), "/values", json!(["failed"])),
            ("query", "vector(1)+vector(1)", "/data/result/0/value/1", json!("2")),
        ] {
            let body = self.get(path, &[("query", query)], "").await?;
            ensure!(body.pointer(pointer) == Some(&expect), "{path}: {body}");
        }
        Ok(())
    }

    async fn expect_lines(&self, query: &str, more: &[(&str, &str)], expect: &[i64]) -> Result<()> {
        let body = self.get("query_range", &[more, &[("query", query), ("limit", "1000")]].concat(), "").await?;
        let mut numbers = Vec::new();
        for value in values(&body) {
            let time_ns: i64 = value[0].as_str().context("a time")?.parse()?;
            numbers.push((time_ns - self.first_ns) / SECOND_NS);
        }
        numbers.sort_unstable();
        ensure!(numbers == expect, "{query} {more:?}: {numbers:?}");
        Ok(())
    }

    async fn expect_histogram(&self, query: &str, expect: u64) -> Result<()> {
        let params = [("query", &*histogram_of(query)), ("step", "60000ms")];
        let body = self.get("query_range", &params, "Source=logvolhist").await?;
        let total: u64 = values(&body).filter_map(|value| value[1].as_str()?.parse::<u64>().ok()).sum();
        ensure!(total == expect, "the histogram of {query}: {total}");
        Ok(())
    }

    async fn get(&self, path: &str, params: &[(&str, &str)], tags: &str) -> Result<Value> {
        let url = reqwest::Url::parse_with_params(&format!("{}/loki/api/v1/{path}", self.url), params)?;
        let request = self.http.get(url).header("X-Loki-Response-Encoding-Flags", "categorize-labels");
        let text = request.header("X-Query-Tags", tags).send().await?.text().await?;
        serde_json::from_str(&text).with_context(|| format!("{path} {params:?}: {text}"))
    }
}

/// Returns the lines or samples of a range query.
fn values(body: &Value) -> impl Iterator<Item = &Value> {
    let results = body["data"]["result"].as_array().into_iter().flatten();
    results.filter_map(|result| result["values"].as_array()).flatten()
}
