//! The queries of `skald-bench cold`.

use anyhow::{Context, Result, ensure};
use reqwest::Url;
use serde_json::Value;

const ALL: &str = r#"{cluster="bench"}"#;
const JSON: &str = r#"{app=~"checkout|catalog|frontend|payments"}"#;
const LOGFMT: &str = r#"{app=~"search|shipping"}"#;

/// Number of steps in a graph. With a day, each has five minutes.
const STEPS: i64 = 288;

/// The times that a query asks about.
#[derive(Clone, Copy)]
enum Times {
    Whole,
    FirstHalf,
    /// The end of the whole range.
    Instant,
}

/// A named query.
pub(super) struct Query {
    pub(super) name: String,
    text: String,
    times: Times,
}

impl Query {
    fn new(name: &str, text: String, times: Times) -> Self {
        Self { name: name.to_owned(), text, times }
    }

    /// Numbers the user's queries, which ask about the whole range.
    pub(super) fn numbered(texts: &[String]) -> Vec<Self> {
        let query =
            |(number, text): (usize, &String)| Self::new(&format!("query {number}"), text.clone(), Times::Whole);
        (1..).zip(texts).map(query).collect()
    }
}

/// The range of the pushed lines on one server, in seconds since the epoch.
pub(super) struct Target {
    http: reqwest::Client,
    url: String,
    start: i64,
    end: i64,
    step: i64,
}

impl Target {
    /// Aligns the range with the step, as Grafana does.
    pub(super) fn new(url: &str, end: i64, span: i64) -> Self {
        let step = (span / STEPS).max(1);
        let end = (end / step + 1) * step;
        Self { http: reqwest::Client::new(), url: url.to_owned(), start: end - span, end, step }
    }

    /// Returns the standard queries. Those for rare values take them from one stored line.
    pub(super) async fn queries(&self) -> Result<Vec<Query>> {
        let sample = self.run(&Query::new("a line", JSON.to_owned(), Times::FirstHalf)).await?;
        let stream = sample.first().context("no lines are stored")?;
        let line: Value = serde_json::from_str(stream["values"][0][1].as_str().context("a stream without lines")?)?;
        let (id, address, pod) = (&line["trace_id"], &line["remote_addr"], &stream["stream"]["pod"]);
        ensure!([id, address, pod].iter().all(|value| value.is_string()), "the line lacks a field: {line}");
        let (step, range) = (self.step, self.end - self.start);
        let whole = |name, text| Query::new(name, text, Times::Whole);
        Ok(vec![
            whole("identifier in one line", format!("{ALL} |= {id}")),
            whole("identifier in no line", format!("{ALL} |= `7c1e94b0d35a4f68b2e07a9c51d8f346`")),
            whole("identifier as a field", format!("{JSON} | json | trace_id={id}")),
            whole("an address as text", format!("{ALL} |= {address}")),
            whole("an address as a field", format!("{JSON} | json | remote_addr={address}")),
            whole("a user as a field", format!("{LOGFMT} | logfmt | user_id=`49731`")),
            whole("absent phrase, any case", format!("{ALL} |~ `(?i)out of memory`")),
            whole("rare regular expression", format!(r"{ALL} |~ `authorised \(id 0000[0-9a-f]{{28}}`")),
            whole("slow requests", format!("{JSON} | json | request_time > 1.999")),
            whole("latest 1000 of all", ALL.to_owned()),
            Query::new("latest 1000, half the range ago", ALL.to_owned(), Times::FirstHalf),
            whole("latest 1000 of a pod", format!("{{pod={pod}}}")),
            whole("volume by level", format!("sum by (detected_level) (count_over_time({ALL} [{step}s]))")),
            whole("rate of a common word", format!("sum(rate({ALL} |= `exhausted` [{step}s]))")),
            whole(
                "count by status",
                format!("sum by (status) (count_over_time({JSON} | json | __error__=`` [{step}s]))"),
            ),
            Query::new(
                "top paths, instant",
                format!("topk(5, sum by (path) (count_over_time({JSON} | json [{range}s])))"),
                Times::Instant,
            ),
            whole(
                "p99 by path",
                format!("quantile_over_time(0.99, {JSON} | json | unwrap request_time [{step}s]) by (path)"),
            ),
            whole("count by level of logfmt", format!("sum by (level) (count_over_time({LOGFMT} | logfmt [{step}s]))")),
        ])
    }

    /// Returns the streams or series of the result.
    pub(super) async fn run(&self, query: &Query) -> Result<Vec<Value>> {
        let (endpoint, parameters) = match query.times {
            Times::Instant => ("query", vec![("time", self.end)]),
            Times::Whole => ("query_range", self.parameters_until(self.end)),
            Times::FirstHalf => ("query_range", self.parameters_until(self.start.midpoint(self.end))),
        };
        let mut url = Url::parse(&format!("{}/loki/api/v1/{endpoint}", self.url))?;
        let parameters = parameters.into_iter().map(|(name, value)| (name, value.to_string()));
        url.query_pairs_mut().append_pair("query", &query.text).extend_pairs(parameters);
        let response = self.http.get(url).send().await.with_context(|| query.name.clone())?;
        let status = response.status();
        let text = response.text().await?;
        ensure!(status.is_success(), "{}: {text}", query.name);
        let mut answer: Value = serde_json::from_str(&text)?;
        serde_json::from_value(answer["data"]["result"].take()).context("a response without a result")
    }

    fn parameters_until(&self, end: i64) -> Vec<(&'static str, i64)> {
        vec![("start", self.start), ("end", end), ("step", self.step), ("limit", 1000)]
    }
}

/// Returns the number of lines or samples in a result.
pub(super) fn count_rows(result: &[Value]) -> usize {
    result.iter().map(|series| series["values"].as_array().map_or(1, Vec::len)).sum()
}
