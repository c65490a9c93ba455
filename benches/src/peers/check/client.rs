//! The requests of one tenant, and the comparison of two responses.

use std::{ops::Range, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use skald_compare::{Difference, Query, Response};
use skald_http_formats::NO_OPTIMIZATIONS;

use crate::{load::Pusher, peers::address::Address, push::Body, url::escape};

const TIMEOUT: Duration = Duration::from_mins(10);
const MISSED_COLUMNS: &str = "skald_querier_missed_columns_total";

pub(super) struct Client {
    pub(super) tenant: String,
    url: String,
    http: reqwest::Client,
    pusher: Arc<Pusher>,
}

/// The outcome of one query with optimisations and without.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    SameResults,
    BothEmpty,
    /// Status 400, such as for a line with an error. Which line it names depends on the order of reading.
    BothRefused,
    Different(String),
}

impl Client {
    pub(super) fn new(address: &Address, tenant: String) -> Result<Self> {
        let http =
            reqwest::Client::builder().timeout(TIMEOUT).no_gzip().no_proxy().build().context("an HTTP client")?;
        let pusher = Arc::new(Pusher::new(address.push.as_ref().unwrap_or(&address.url), Some(tenant.clone()))?);
        Ok(Self { tenant, url: address.url.clone(), http, pusher })
    }

    pub(super) async fn ensure_empty(&self, Range { start, end }: Range<i64>) -> Result<()> {
        let labels = self.call(Method::GET, &format!("loki/api/v1/labels?start={start}&end={end}")).await?;
        ensure!(
            serde_json::from_str::<Value>(&labels)?["data"][0].is_null(),
            "tenant {} has lines already: --check needs an empty server with `auth_enabled: true`",
            self.tenant
        );
        Ok(())
    }

    pub(super) async fn push(&self, bodies: Vec<Body>) -> Result<()> {
        self.pusher.push_all(bodies, 1).await
    }

    pub(super) async fn flush(&self) -> Result<()> {
        self.call(Method::POST, "flush/tenant").await.map(drop)
    }

    pub(super) async fn compact(&self) -> Result<()> {
        // The response is empty once there is nothing left to do.
        while !self.call(Method::POST, "compactor/run").await?.is_empty() {}
        Ok(())
    }

    pub(super) async fn ensure_no_missed_columns(&self) -> Result<()> {
        let metrics = self.call(Method::GET, "metrics").await?;
        let count = metrics.lines().find_map(|line| line.strip_prefix(MISSED_COLUMNS)).unwrap_or(" absent");
        ensure!(count == " 0", "{MISSED_COLUMNS} is{count}; see the server's log");
        Ok(())
    }

    pub(super) async fn compare(&self, query: &Query) -> Result<Verdict> {
        let (route, parameters) = query.request();
        let encoded = Vec::from_iter(parameters.iter().map(|(name, value)| format!("{name}={}", escape(value))));
        let request = || self.request(Method::GET, &format!("{route}?{}", encoded.join("&")));
        let usual = request().send().await?;
        let usual = (usual.status().as_u16(), usual.text().await?);
        let plain = request().header(NO_OPTIMIZATIONS, "true").send().await?;
        let is_confirmed = plain.headers().get(NO_OPTIMIZATIONS).is_some_and(|value| value == "true");
        ensure!(is_confirmed || !plain.status().is_success(), "the server cannot turn its optimisations off");
        let plain = (plain.status().as_u16(), plain.text().await?);
        Ok(match judge((usual.0, &usual.1), (plain.0, &plain.1)) {
            Verdict::Different(answers) => {
                Verdict::Different(format!("{}\n{}\n{answers}", query.text, encoded[1..].join("&")))
            }
            verdict => verdict,
        })
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("{}/{path}", self.url)).header("x-scope-orgid", &self.tenant)
    }

    async fn call(&self, method: Method, path: &str) -> Result<String> {
        let response = self.request(method, path).send().await?;
        let (status, body) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "/{path}: {status}: {body}");
        Ok(body)
    }
}

/// Compares two responses, each with its status.
fn judge(usual: (u16, &str), plain: (u16, &str)) -> Verdict {
    let [result, plain_result] =
        [usual.1, plain.1].map(|body| body.rfind(r#","stats":{"#).map_or(body, |end| &body[..end]));
    let read = |(status, body)| Response::read(status, body);
    let difference = match (usual.0, plain.0) {
        (400, 400) => return Verdict::BothRefused,
        // Nearly all results are equal byte for byte, and parsing them would take longer than the queries.
        (200, 200) if result == plain_result => None,
        (200, 200) => read(usual).difference(&read(plain)),
        _ => Some(Difference { own: read(usual).summary(), other: read(plain).summary() }),
    };
    match difference {
        Some(Difference { own, other }) => {
            Verdict::Different(format!("with optimisations: {own:.1000}\nwithout:            {other:.1000}"))
        }
        None if result.ends_with(r#""result":[]"#) => Verdict::BothEmpty,
        None => Verdict::SameResults,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_statistics_rounding_and_the_texts_of_refusals_may_differ() {
        let body = |result: &str, rows| {
            format!(r#"{{"data":{{"resultType":"vector","result":[{result}],"stats":{{"rows":{rows}}}}}}}"#)
        };
        let sample = |value: &str| body(&format!(r#"{{"metric":{{}},"value":[1,"{value}"]}}"#), value.len());
        assert_eq!(judge((200, &body("", 1)), (200, &body("", 2))), Verdict::BothEmpty);
        assert_eq!(judge((200, &sample("0.3")), (200, &sample("0.30000000000000004"))), Verdict::SameResults);
        assert_eq!(judge((400, "line 1"), (400, "line 2")), Verdict::BothRefused);
        for other in [(200, &sample("165")[..]), (200, &body("", 3)), (400, "refused")] {
            assert_matches!(judge((200, &sample("166")), other), Verdict::Different(_), "{other:?}");
        }
        assert_matches!(judge((500, "panic"), (500, "panic")), Verdict::Different(_));
    }
}
