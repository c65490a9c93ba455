//! Client of the query frontends. Rules query over HTTP, so they get the same results, limits, splitting and caches as
//! users of Grafana.

mod answer;
mod connections;

use std::{ops::ControlFlow, pin::pin, sync::OnceLock, time::Duration};

use reqwest::{Client, StatusCode};
use skald_logql::Budget;
use skald_model::TenantId;
use skald_monitor::{Dependency, Monitor};
use skald_rules::{ALERT_LINES_MAX, LogLine, Sample};
use skald_runtime::{Backoff, hedged};
use skald_server::{Dialer, QUERY_TAGS, query_text};
use tokio::{sync::Semaphore, time::timeout};

use crate::{client::padded, response::error_chain};
use answer::Answer;
use connections::Connections;

/// Maximum number of concurrent queries that are not yet [`SLOW`]. Rulers share the frontends with interactive users.
const QUERIES_MAX: usize = 32;

/// A query that takes longer may be stuck. It makes room for others, and is repeated unless its rule is always slow.
const SLOW: Duration = Duration::from_secs(5);

/// Added to the tenant's `query_timeout`, so that a working frontend reports the timeout itself.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);

/// Maximum number of concurrent attempts of one query. More would add to an overload.
const CONCURRENT_ATTEMPTS_MAX: usize = 2;

/// Attempts for a query that fails because of the frontend, which may be restarting.
const ATTEMPTS: u32 = 4;

/// Delay before the first retry. It doubles for each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
/// Longest delay between attempts.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// Shorter responses are not reserved, because the smallest reservation is larger.
const UNRESERVED_BYTES_MAX: usize = 8 << 10;
/// Memory that a response needs while it is parsed, for each of its bytes.
const PARSED_FACTOR: usize = 8;

/// An error is cut to this length, because it is kept and logged, and may quote a whole series.
const ERROR_BYTES_MAX: usize = 2 << 10;

/// The response header that says that a result may lack lines.
const WARNING: &str = "x-skald-warning";

/// Failure of a query.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QueryError {
    /// The query is invalid or exceeds a limit.
    #[error("{0}")]
    Rejected(String),
    /// The frontend failed.
    #[error("the query frontend cannot answer: {0}")]
    Unavailable(String),
}

/// An instant metric query, or a log query.
#[derive(Clone, Copy)]
pub(crate) struct Query<'a> {
    pub(crate) tenant: &'a TenantId,
    /// Name of the rule, for the frontend's log.
    pub(crate) rule: &'a str,
    pub(crate) text: &'a str,
    /// Nanoseconds since the epoch.
    pub(crate) time: i64,
    /// The start of a log query, which ends before `time`.
    pub(crate) start: Option<i64>,
    /// The tenant's `query_timeout`.
    pub(crate) timeout: Duration,
    pub(crate) usual_duration: Duration,
    /// Holds the memory of responses until the evaluation ends.
    pub(crate) budget: &'a Budget,
    /// Takes the evaluation's first warning that an answer may lack lines.
    pub(crate) warning: &'a OnceLock<String>,
}

impl Query<'_> {
    /// Reserves memory for `more` bytes of a text of which `before` have been read.
    pub(crate) fn reserve(&self, before: usize, more: usize) -> Result<(), QueryError> {
        if before + more <= UNRESERVED_BYTES_MAX {
            return Ok(());
        }
        self.budget.charge(more * PARSED_FACTOR).map_err(|error| QueryError::Unavailable(error.to_string()))
    }
}

/// The query frontends behind one URL.
pub(crate) struct Frontend {
    connections: Connections,
    permits: Semaphore,
    monitor: Monitor,
    url: String,
    token: http::HeaderValue,
}

impl Frontend {
    /// Creates a client for the frontends at `url`, such as `http://query-frontend:3100`.
    pub(crate) fn new(dialer: Dialer, url: &str, token: http::HeaderValue, monitor: Monitor) -> reqwest::Result<Self> {
        let url = url.trim_end_matches('/').to_owned();
        Ok(Self { connections: Connections::new(dialer)?, permits: Semaphore::new(QUERIES_MAX), monitor, url, token })
    }

    /// Probes the frontends after suspicions. Runs until it is dropped.
    pub(crate) async fn watch(&self, is_in_process: bool) {
        // `/ready` shows a frontend that answers but fails its queries. That of this process also depends on other roles.
        let url = format!("{}{}", self.url, if is_in_process { "/loki/api/v1/status/buildinfo" } else { "/ready" });
        loop {
            self.monitor.probe_due(Dependency::Frontends).await;
            self.monitor.judge(Dependency::Frontends, self.probe(&url)).await;
        }
    }

    /// Any status will do, except those of a frontend that is not ready, and of a proxy that has none.
    async fn probe(&self, url: &str) -> Result<(), String> {
        let request = padded(self.connections.fresh.get(url)).timeout(self.monitor.timing().probe_time_max());
        let status = request.send().await.map_err(|error| error_chain(&error))?.status();
        if matches!(status.as_u16(), 502..=504) { Err(format!("a probe gets {status}")) } else { Ok(()) }
    }

    /// Runs a metric query.
    pub(crate) async fn instant(&self, query: Query<'_>) -> Result<Vec<Sample>, QueryError> {
        self.run(query).await?.into_samples().map_err(QueryError::Unavailable)
    }

    /// Returns the latest lines of a log query.
    pub(crate) async fn lines(&self, query: Query<'_>) -> Result<Vec<LogLine>, QueryError> {
        self.run(query).await?.into_lines().map_err(QueryError::Unavailable)
    }

    /// Runs a query, with retries.
    async fn run(&self, query: Query<'_>) -> Result<Answer, QueryError> {
        let permit = self.permits.acquire().await;
        let mut attempts = pin!(self.attempts(query));
        if let Ok(outcome) = timeout(SLOW, &mut attempts).await {
            return outcome;
        }
        drop(permit);
        self.monitor.suspect(Dependency::Frontends);
        attempts.await
    }

    /// Starts another attempt when one fails or is unusually slow. None starts after the first has timed out.
    async fn attempts(&self, query: Query<'_>) -> Result<Answer, QueryError> {
        let hedge_delay = SLOW.min(query.timeout / 2).max(query.usual_duration * 2).min(query.timeout);
        let (pooled, fresh) = (self.connections.pooled(), &self.connections.fresh);
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let mut last_error = String::new();
        let attempts = (0..ATTEMPTS).map(|made| self.attempt(if made > 0 { fresh } else { &pooled }, query, made > 0));
        let may_start = |running, due| running < CONCURRENT_ATTEMPTS_MAX && due <= query.timeout;
        let judge = |ended| {
            let (Err(QueryError::Unavailable(reason)), _) = ended else { return ControlFlow::Break(ended) };
            tracing::debug!(tenant = %query.tenant, rule = query.rule, reason = query_text(&reason), "a rule's query has failed");
            last_error = reason;
            ControlFlow::Continue(backoff.next_delay())
        };
        let Some((outcome, is_retry)) = hedged(attempts, hedge_delay, may_start, judge).await else {
            self.monitor.suspect(Dependency::Frontends);
            return Err(QueryError::Unavailable(last_error));
        };
        if is_retry {
            self.connections.replace(&pooled).await;
        }
        outcome
    }

    async fn attempt(&self, client: &Client, query: Query<'_>, is_retry: bool) -> (Result<Answer, QueryError>, bool) {
        let outcome = timeout(query.timeout + TIMEOUT_MARGIN, self.send(client, query)).await.unwrap_or_else(|_| {
            Err(QueryError::Unavailable(format!("no response within {:?} (query_timeout)", query.timeout)))
        });
        (outcome, is_retry)
    }

    async fn send(&self, client: &Client, query: Query<'_>) -> Result<Answer, QueryError> {
        let unavailable = |error: reqwest::Error| QueryError::Unavailable(error_chain(&error));
        let route = if query.start.is_some() { "query_range" } else { "query" };
        let request = client
            .post(format!("{}/loki/api/v1/{route}", self.url))
            .headers(self.connections.dialer.cluster_headers())
            .header(skald_server::ORG_ID, query.tenant.as_str())
            .header(skald_server::RULER_TOKEN, &self.token)
            .header(QUERY_TAGS, format!("source=ruler,rule_name={}", tag(query.rule)))
            .header(http::header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form(query));
        let mut response = request.send().await.map_err(unavailable)?;
        let status = response.status();
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(unavailable)? {
            query.reserve(body.len(), chunk.len())?;
            body.extend_from_slice(&chunk);
        }
        if status.is_success() {
            if let Some(warning) = response.headers().get(WARNING) {
                query.warning.get_or_init(|| String::from_utf8_lossy(warning.as_bytes()).into_owned());
            }
            return Answer::parse(&body).map_err(QueryError::Unavailable);
        }
        let text = String::from_utf8_lossy(&body[..body.len().min(ERROR_BYTES_MAX)]).trim().to_owned();
        Err(match status {
            // Retryable: a new ruler's token takes time to reach the frontend by gossip.
            StatusCode::UNAUTHORIZED => QueryError::Unavailable(format!("{status}: {text}")),
            status if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS => QueryError::Rejected(text),
            _ => QueryError::Unavailable(format!("{status}: {text}")),
        })
    }
}

/// Encodes a query and its time as a form body.
fn form(query: Query<'_>) -> String {
    let mut url = reqwest::Url::parse("http://form").expect("a URL");
    let numbers = match query.start {
        Some(start) => vec![("start", start), ("end", query.time), ("limit", ALERT_LINES_MAX as i64)],
        None => vec![("time", query.time)],
    };
    url.query_pairs_mut().append_pair("query", query.text);
    for (name, number) in numbers {
        url.query_pairs_mut().append_pair(name, &number.to_string());
    }
    url.query().unwrap_or_default().to_owned()
}

/// Sanitises a rule name for use in a query tag.
fn tag(rule: &str) -> String {
    rule.chars().map(|c| if c.is_ascii_alphanumeric() || "-.@".contains(c) { c } else { '_' }).collect()
}
