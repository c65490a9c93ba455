//! Runs queries and measures their cost.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::url::escape;

/// Number of runs of a query, of which the fastest counts. The first runs warm the caches.
const RUNS: usize = 7;

/// A query and its line limit.
pub(super) struct Query {
    query: String,
    limit: u64,
}

/// Measurements of one query run.
pub(super) struct Measurement {
    pub(super) milliseconds: f64,
    /// Number of lines or samples.
    pub(super) entries: u64,
    /// Sum of all samples.
    pub(super) sum: f64,
    /// Number of line pages read.
    pub(super) pages: f64,
}

impl Query {
    /// Selects the latest lines of one selector.
    pub(super) fn latest(limit: u64) -> Self {
        Self { query: r#"{app="checkout"}"#.to_owned(), limit }
    }

    /// Computes `function` per minute and label.
    pub(super) fn by_label(function: &str) -> Self {
        Self { query: format!(r#"sum by (app) ({function}({{cluster="bench"}}[1m]))"#), limit: 100 }
    }

    /// Selects lines that contain `needle`.
    pub(super) fn find(needle: &str) -> Self {
        Self { query: format!(r#"{{cluster="bench"}} |= "{needle}""#), limit: 100 }
    }
}

/// A query client for one server and time range.
pub(super) struct QueryClient {
    http: reqwest::Client,
    url: String,
    /// Seconds since the epoch.
    start: i64,
    end: i64,
}

impl QueryClient {
    pub(super) fn new(url: &str, start: i64, end: i64) -> Self {
        Self { http: reqwest::Client::new(), url: url.to_owned(), start, end }
    }

    /// Runs the query several times and returns the fastest run.
    pub(super) async fn fastest(&self, query: &Query) -> Result<Measurement> {
        let mut fastest = self.execute(query).await?;
        for _ in 1..RUNS {
            let measurement = self.execute(query).await?;
            if measurement.milliseconds < fastest.milliseconds {
                fastest = measurement;
            }
        }
        Ok(fastest)
    }

    /// Runs the query once, bypassing the results cache.
    pub(super) async fn execute(&self, query: &Query) -> Result<Measurement> {
        let parameters = [
            ("query", query.query.clone()),
            ("start", self.start.to_string()),
            ("end", self.end.to_string()),
            ("step", "60".to_owned()),
            ("limit", query.limit.to_string()),
        ];
        let form = parameters.map(|(name, value)| format!("{name}={}", escape(&value))).join("&");
        let started = Instant::now();
        let response = self
            .http
            .post(format!("{}/loki/api/v1/query_range", self.url))
            .header("content-type", "application/x-www-form-urlencoded")
            .header("cache-control", "no-cache")
            .timeout(Duration::from_mins(5))
            .body(form)
            .send()
            .await?;
        let status = response.status();
        let text = response.text().await?;
        let milliseconds = started.elapsed().as_secs_f64() * 1e3;
        if !status.is_success() {
            bail!("{}: {status}: {text}", query.query);
        }
        let body: Value = serde_json::from_str(&text).context("the answer is not JSON")?;
        let streams = body["data"]["result"].as_array().into_iter().flatten();
        let values: Vec<&Value> = streams.flat_map(|stream| stream["values"].as_array()).flatten().collect();
        // In a metric result, the second element of a pair is a quoted number.
        let number = |value: &&Value| value[1].as_str().and_then(|text| text.parse::<f64>().ok());
        let pages = body["data"]["stats"]["querier"]["store"]["totalChunksDownloaded"].as_f64();
        Ok(Measurement {
            milliseconds,
            entries: values.len() as u64,
            sum: values.iter().filter_map(number).sum(),
            pages: pages.context("an answer without statistics")?,
        })
    }
}
