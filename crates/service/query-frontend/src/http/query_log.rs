//! The log of slow and failed queries: one bounded line that says who asked what.

use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use axum::http::{HeaderMap, HeaderValue};
use skald_access::Excerpt;
use skald_server::{Audit, QUERY_TAGS, query_text};

use super::endpoints::Endpoint;
use crate::error::QueryError;

/// Limits on the query, and on each other text.
const QUERY_BYTES_MAX: usize = 16 << 10;
const TEXT_BYTES_MAX: usize = 1 << 10;

/// The status of a request whose client has left, as in nginx and Loki.
const CLIENT_CLOSED_REQUEST: u16 = 499;

/// A request's line. It is written on drop, because the slowest queries are often the ones whose client gives up.
pub(super) struct QueryLine {
    slow_after: Duration,
    started: Instant,
    endpoint: Endpoint,
    tenant: String,
    user: Option<String>,
    range: Option<(i64, i64)>,
    /// The query and the bytes read.
    audit: Audit,
    /// The client's own claims: its tags, and Grafana's user, dashboard and panel.
    claims: [Option<HeaderValue>; 4],
    status: u16,
    error: Option<String>,
}

impl QueryLine {
    pub(super) fn begin(
        slow_after: Duration,
        endpoint: Endpoint,
        (tenant, user): (&str, Option<&str>),
        range: Option<(i64, i64)>,
        audit: Audit,
        headers: &HeaderMap,
    ) -> Self {
        let claims = [QUERY_TAGS, "X-Grafana-User", "X-Dashboard-Uid", "X-Panel-Id"];
        Self {
            slow_after,
            started: Instant::now(),
            endpoint,
            tenant: tenant.to_owned(),
            user: user.map(str::to_owned),
            range,
            audit,
            claims: claims.map(|name| headers.get(name).cloned()),
            status: CLIENT_CLOSED_REQUEST,
            error: None,
        }
    }

    pub(super) fn set_result<T>(&mut self, result: &Result<T, QueryError>) {
        self.status = result.as_ref().map_or_else(|error| error.status, |_| 200);
        self.error = result.as_ref().err().map(|error| bounded(&error.message));
    }
}

impl Drop for QueryLine {
    fn drop(&mut self) {
        let took = self.started.elapsed();
        let claim =
            |index: usize| self.claims[index].as_ref().map(|it| bounded(&String::from_utf8_lossy(it.as_bytes())));
        let time = |ns: i64| jiff::Timestamp::from_nanosecond(ns.into()).ok().map(tracing::field::display);
        // The level of an event must be a constant.
        macro_rules! write_line {
            ($level:ident, $message:literal) => {
                tracing::$level!(
                    endpoint = bounded(&format!("{:?}", self.endpoint)),
                    tenant = bounded(&self.tenant),
                    user = self.user.as_deref().map(bounded),
                    query = query_text(&Excerpt::new(&self.audit.query(), QUERY_BYTES_MAX)),
                    start = self.range.and_then(|range| time(range.0)),
                    end = self.range.and_then(|range| time(range.1)),
                    ms = took.as_millis() as u64,
                    bytes = self.audit.bytes.load(Ordering::Relaxed),
                    status = self.status,
                    error = self.error.as_ref().map(query_text),
                    tags = claim(0),
                    grafana_user = claim(1),
                    dashboard = claim(2),
                    panel = claim(3),
                    $message
                )
            };
        }
        if self.status >= 500 {
            write_line!(error, "query failed");
        } else if !self.slow_after.is_zero() && took >= self.slow_after {
            write_line!(info, "slow query");
        } else {
            write_line!(debug, "query");
        }
    }
}

fn bounded(text: &str) -> String {
    Excerpt::new(text, TEXT_BYTES_MAX).to_string()
}
