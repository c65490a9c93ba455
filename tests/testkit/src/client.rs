//! A client that pushes with retries like an agent and queries like Grafana.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use skald_runtime::Backoff;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{Message, client::IntoClientRequest},
};

use crate::{Access, access::Stream};

/// Timeout for one HTTP request, which is quick unless something is broken.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

/// A client for one tenant. It sends pushes to distributors and queries to frontends, round-robin.
pub struct Client {
    http: reqwest::Client,
    access: Access,
    distributors: Vec<String>,
    frontends: Vec<String>,
    tenant: String,
    requests_sent: AtomicUsize,
}

/// A pushed or returned line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Line {
    /// Nanoseconds since the epoch.
    pub timestamp: i64,
    /// The text.
    pub text: String,
}

/// A response to a query with another status than 200.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {status} {text}")]
pub struct Refusal {
    path: String,
    /// The HTTP status.
    pub status: u16,
    text: String,
}

impl Client {
    /// Creates a client for the services at these URLs.
    pub fn new(distributors: Vec<String>, frontends: Vec<String>, tenant: &str) -> Result<Self> {
        Self::with_access(distributors, frontends, tenant, Access::default())
    }

    /// Creates a client with credentials, for a cluster that may be closed.
    pub fn with_access(
        distributors: Vec<String>,
        frontends: Vec<String>,
        tenant: &str,
        access: Access,
    ) -> Result<Self> {
        let http = access.http()?.timeout(CALL_TIMEOUT).build().context("an HTTP client")?;
        Ok(Self {
            http,
            access,
            distributors,
            frontends,
            tenant: tenant.to_owned(),
            requests_sent: AtomicUsize::new(0),
        })
    }

    fn next<'a>(&self, urls: &'a [String]) -> &'a str {
        &urls[self.requests_sent.fetch_add(1, Ordering::Relaxed) % urls.len()]
    }

    /// Pushes lines of one stream without retrying. Returns the response's status and body.
    pub async fn push_once(&self, labels: &[(&str, &str)], lines: &[Line]) -> Result<(u16, String)> {
        let values: Vec<_> = lines.iter().map(|l| json!([l.timestamp.to_string(), l.text])).collect();
        let stream: BTreeMap<_, _> = labels.iter().copied().collect();
        let body = json!({ "streams": [{ "stream": stream, "values": values }] });
        self.push_body(body.to_string().into_bytes(), "application/json").await
    }

    /// Pushes an encoded body without retrying.
    pub async fn push_body(&self, body: Vec<u8>, content_type: &str) -> Result<(u16, String)> {
        self.push_body_to("/loki/api/v1/push", body, content_type).await
    }

    /// Posts an encoded body to `path` on a distributor without retrying.
    pub async fn push_body_to(&self, path: &str, body: Vec<u8>, content_type: &str) -> Result<(u16, String)> {
        let url = format!("{}{path}", self.next(&self.distributors));
        let request = self.http.post(url).header("content-type", content_type).header("x-scope-orgid", &self.tenant);
        let response = request.body(body).send().await.context("pushing")?;
        let status = response.status().as_u16();
        Ok((status, response.text().await.unwrap_or_default()))
    }

    /// Pushes until acknowledged. Like an agent, retries the same lines after 429, 5xx and connection errors. Returns
    /// `false` once `attempts` are exhausted, in which case the lines may or may not be stored.
    pub async fn push(&self, labels: &[(&str, &str)], lines: &[Line], attempts: usize) -> Result<bool> {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
        for _ in 0..attempts {
            match self.push_once(labels, lines).await {
                Ok((204, _)) => return Ok(true),
                Ok((status, text)) if status != 429 && status < 500 => bail!("push refused for good: {status} {text}"),
                _ => {}
            }
            backoff.sleep().await;
        }
        Ok(false)
    }

    /// Sends a GET to a frontend and returns the status and body.
    pub async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Result<(u16, String)> {
        let query: Vec<_> = parameters.iter().map(|(n, v)| format!("{n}={}", escape(v))).collect();
        let url = format!("{}{path}?{}", self.next(&self.frontends), query.join("&"));
        let response = self.http.get(url).header("x-scope-orgid", &self.tenant).send().await.context("querying")?;
        let status = response.status().as_u16();
        Ok((status, response.text().await.context("reading an answer")?))
    }

    /// Like [`Client::get`], but requires status 200 and parses the body as JSON.
    pub async fn json(&self, path: &str, parameters: &[(&str, &str)]) -> Result<Value> {
        let (status, text) = self.get(path, parameters).await?;
        if status != 200 {
            return Err(Refusal { path: path.to_owned(), status, text }.into());
        }
        serde_json::from_str(&text).with_context(|| format!("not JSON: {text}"))
    }

    /// Returns all lines of a log query in `[start, end)`, paging forward `page` lines at a time. Pages overlap by one
    /// timestamp, so all lines with the same timestamp must fit in a page.
    pub async fn lines(&self, query: &str, start: i64, end: i64, page: usize) -> Result<Vec<Line>> {
        let mut out: Vec<Line> = Vec::new();
        let mut from = start;
        loop {
            let batch = self.page(query, from, end, page, "forward").await?;
            let full = batch.len() == page;
            let Some(last) = batch.last().map(|l| l.timestamp) else { return Ok(out) };
            if !full {
                out.extend(batch);
                return Ok(out);
            }
            if last == from {
                bail!("more than {page} lines with timestamp {last}");
            }
            out.extend(batch.into_iter().filter(|l| l.timestamp < last));
            from = last;
        }
    }

    /// Returns one page of a log query, sorted in `direction`.
    pub async fn page(&self, query: &str, start: i64, end: i64, limit: usize, direction: &str) -> Result<Vec<Line>> {
        let (start, end, limit) = (start.to_string(), end.to_string(), limit.to_string());
        let parameters =
            [("query", query), ("start", &*start), ("end", &*end), ("limit", &*limit), ("direction", direction)];
        let body = self.json("/loki/api/v1/query_range", &parameters).await?;
        let mut lines = lines_of(&body["data"]["result"])?;
        // The sort is stable, so lines with equal timestamps keep their order within a stream.
        match direction {
            "backward" => lines.sort_by_key(|l| std::cmp::Reverse(l.timestamp)),
            _ => lines.sort_by_key(|l| l.timestamp),
        }
        Ok(lines)
    }

    /// Opens a live tail on a frontend, starting at `start` nanoseconds.
    pub async fn tail(&self, query: &str, start: i64) -> Result<Tail> {
        let frontend = self.next(&self.frontends).replacen("http", "ws", 1);
        let url = format!("{frontend}/loki/api/v1/tail?query={}&start={start}&limit=5000", escape(query));
        let mut request = url.into_client_request().context("a request for a tail")?;
        request.headers_mut().insert("x-scope-orgid", self.tenant.parse().context("a tenant")?);
        request.headers_mut().extend(self.access.headers()?);
        let stream = self.access.connect(request.uri()).await.context("opening a tail")?;
        let (socket, _) = tokio_tungstenite::client_async(request, stream).await.context("opening a tail")?;
        Ok(Tail(socket))
    }

    /// Returns the value of an instant query with at most one series, or 0 if there is none.
    pub async fn instant(&self, query: &str, time: i64) -> Result<f64> {
        let time = time.to_string();
        let body = self.json("/loki/api/v1/query", &[("query", query), ("time", &time)]).await?;
        let result = body["data"]["result"].as_array().context("no result")?;
        match result.as_slice() {
            [] => Ok(0.0),
            [one] => one["value"][1].as_str().and_then(|v| v.parse().ok()).context("no value"),
            more => bail!("{} series, expected one", more.len()),
        }
    }
}

/// A live tail.
pub struct Tail(WebSocketStream<Stream>);

impl Tail {
    /// Returns the lines of the next non-empty message. Fails if the tail ends.
    pub async fn next(&mut self) -> Result<Vec<Line>> {
        loop {
            let message = tokio::time::timeout(CALL_TIMEOUT, self.0.next()).await.context("no sign of life")?;
            let text = match message.context("the tail ended")?.context("the tail broke")? {
                Message::Text(text) => text,
                Message::Close(frame) => bail!("the tail was closed: {frame:?}"),
                _ => continue,
            };
            let message: Value = serde_json::from_str(&text).with_context(|| format!("not JSON: {text}"))?;
            let lines = lines_of(&message["streams"])?;
            if !lines.is_empty() {
                return Ok(lines);
            }
        }
    }
}

/// Extracts the lines, in order, from the streams of a query result or tail message.
fn lines_of(streams: &Value) -> Result<Vec<Line>> {
    let mut lines = Vec::new();
    for stream in streams.as_array().context("no streams")? {
        for value in stream["values"].as_array().context("no values")? {
            let timestamp = value[0].as_str().and_then(|t| t.parse().ok()).context("no timestamp")?;
            lines.push(Line { timestamp, text: value[1].as_str().context("no line")?.to_owned() });
        }
    }
    Ok(lines)
}

/// Percent-encodes everything except ASCII letters and digits.
fn escape(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}
