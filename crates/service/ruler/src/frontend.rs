//! Client of the query frontends. Rules query over HTTP, so they get the same results, limits, splitting and caches as
//! users of Grafana.

use std::time::Duration;

use reqwest::{Client, StatusCode};
use serde::Deserialize;
use skald_model::{Labels, TenantId};
use skald_rules::Sample;
use skald_runtime::Backoff;
use skald_server::QUERY_TAGS;

use crate::response::error_chain;

/// Attempts for a query that fails because of the frontend, which may be restarting.
const ATTEMPTS: u32 = 4;

/// Delay before the first retry. It doubles for each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
/// Longest delay between attempts.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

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

/// The query frontends behind one URL.
#[derive(Clone, Debug)]
pub(crate) struct Frontend {
    client: Client,
    url: String,
    token: http::HeaderValue,
}

#[derive(Deserialize)]
struct Body {
    data: Data,
}

#[derive(Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
enum Answer {
    Vector(Vec<Element>),
    Scalar((f64, String)),
}

#[derive(Deserialize)]
struct Data {
    #[serde(flatten)]
    result: Answer,
}

#[derive(Deserialize)]
struct Element {
    metric: std::collections::BTreeMap<String, String>,
    value: (f64, String),
}

impl Frontend {
    /// Creates a client for the frontends at `url`, such as `http://query-frontend:3100`.
    pub(crate) fn new(client: Client, url: &str, token: http::HeaderValue) -> Self {
        Self { client, url: format!("{}/loki/api/v1/query", url.trim_end_matches('/')), token }
    }

    /// Runs a metric query at the instant `at` (ns since the epoch), with retries. `rule` appears in the frontend's
    /// log.
    pub(crate) async fn instant(
        &self,
        tenant: &TenantId,
        rule: &str,
        query: &str,
        at: i64,
    ) -> Result<Vec<Sample>, QueryError> {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        for _ in 1..ATTEMPTS {
            match self.send(tenant, rule, query, at).await {
                Err(QueryError::Unavailable(reason)) => {
                    tracing::debug!(%tenant, rule, reason, "a rule's query is asked again");
                    backoff.sleep().await;
                }
                outcome => return outcome,
            }
        }
        self.send(tenant, rule, query, at).await
    }

    async fn send(&self, tenant: &TenantId, rule: &str, query: &str, at: i64) -> Result<Vec<Sample>, QueryError> {
        let unavailable = |error: reqwest::Error| QueryError::Unavailable(error_chain(&error));
        let request = self
            .client
            .post(&self.url)
            .header(skald_server::ORG_ID, tenant.as_str())
            .header(skald_server::RULER_TOKEN, &self.token)
            .header(QUERY_TAGS, format!("source=ruler,rule_name={}", tag(rule)))
            .header(http::header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form(query, at));
        let response = request.send().await.map_err(unavailable)?;
        let status = response.status();
        let body = response.bytes().await.map_err(unavailable)?;
        if status.is_success() {
            return parse_response(&body).map_err(QueryError::Unavailable);
        }
        let text = String::from_utf8_lossy(&body).trim().to_owned();
        Err(match status {
            // Retryable: a new ruler's token takes time to reach the frontend by gossip.
            StatusCode::UNAUTHORIZED => QueryError::Unavailable(format!("{status}: {text}")),
            status if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS => QueryError::Rejected(text),
            _ => QueryError::Unavailable(format!("{status}: {text}")),
        })
    }
}

/// Encodes a query and its time as a form body.
fn form(query: &str, at: i64) -> String {
    let mut url = reqwest::Url::parse("http://form").expect("a URL");
    url.query_pairs_mut().append_pair("query", query).append_pair("time", &at.to_string());
    url.query().unwrap_or_default().to_owned()
}

/// Sanitises a rule name for use in a query tag.
fn tag(rule: &str) -> String {
    rule.chars().map(|c| if c.is_ascii_alphanumeric() || "-.@".contains(c) { c } else { '_' }).collect()
}

fn parse_response(body: &[u8]) -> Result<Vec<Sample>, String> {
    let body: Body = serde_json::from_slice(body).map_err(|error| format!("no answer to a metric query: {error}"))?;
    match body.data.result {
        Answer::Scalar((_, value)) => Ok(vec![parse_sample(Labels::empty(), &value)?]),
        Answer::Vector(elements) => elements
            .into_iter()
            .map(|element| parse_sample(Labels::from_pairs(element.metric), &element.value.1))
            .collect(),
    }
}

fn parse_sample(labels: Labels, value: &str) -> Result<Sample, String> {
    let value = value.parse().map_err(|_| format!("'{value}' is not a number"))?;
    Ok(Sample { labels, value })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers() {
        for (body, expect) in [
            (r#"{"status":"success","data":{"resultType":"scalar","result":[4,"2"],"stats":{}}}"#, Ok(vec![("", 2.0)])),
            (
                r#"{"data":{"resultType":"vector","result":[{"metric":{"a":"b"},"value":[1.5,"+Inf"]}]}}"#,
                Ok(vec![("b", f64::INFINITY)]),
            ),
            (r#"{"data":{"resultType":"vector","result":[]}}"#, Ok(vec![])),
            (r#"{"data":{"resultType":"streams","result":[]}}"#, Err("no answer to a metric query")),
            ("<html>", Err("no answer to a metric query")),
        ] {
            let got = parse_response(body.as_bytes());
            match expect {
                Ok(samples) => {
                    let got = got.unwrap();
                    let got: Vec<_> = got.iter().map(|s| (s.labels.get("a").unwrap_or(""), s.value)).collect();
                    assert_eq!(got, samples, "{body}");
                }
                Err(text) => assert!(got.unwrap_err().contains(text), "{body}"),
            }
        }
    }
}
