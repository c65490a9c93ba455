//! The audit log.
//!
//! It has one line for each query, each call of the delete and rules APIs, each change to the cluster, and each request
//! rejected for lack of permissions. Pushes and views of status pages are not logged.
//!
//! Those whom it records must not be able to hide anything. So each value has a limit of its own, which padding in
//! another cannot use up, and neither the log level nor the masks for URLs apply.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use axum::extract::FromRequestParts;
use http::{StatusCode, request::Parts};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use skald_access::{ACTING_ON_GET, Excerpt, Requirement, Right, User};

use super::{
    login::Login,
    tenant::{Grant, ORG_ID},
};
use crate::{
    api::ApiError,
    telemetry::logging::{AUDIT_TARGET, query_text},
};

/// The parser refuses longer queries, so every query that runs is logged whole.
const QUERY_BYTES_MAX: usize = 128 << 10;

/// Limit on the method, the path and the tenant.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// Parameters that select lines or requests. They are logged after the query, in its field.
const SELECTING: &[&str] = &["match", "match[]", "regexp", "request_id", "where", "streams"];

/// The other parameters that are logged, besides the query. Unknown ones have no effect, and may be secrets.
const OTHERS: &[&[&str]] = &[
    // The times that are read.
    &["start", "end", "time", "since", "step", "against", "baseline_start", "baseline_end", "cursor", "at"],
    // The lines, labels and fields that are returned.
    &["limit", "line_limit", "field_limit", "direction", "interval", "by", "targetLabels", "columns", "order", "deep"],
    // The time range and the layout of a saved search.
    &["from", "to", "view", "split"],
    // The rules that are listed, replaced, deleted or muted.
    &["labels", "type", "group", "file[]", "rule_group[]", "rule_name[]", "version", "alert", "duration"],
    // The kind of a change.
    &["force", "flush", "terminate", "delete_ring_tokens", "format", "final", "changes"],
];

/// Those of the other parameters that hold parts of a query, or values of lines.
const QUOTING: &[&str] = &["by", "targetLabels", "columns", "split", "cursor", "labels"];

/// The routes for operators that report on all tenants, and so count as queries.
const REPORTS_OF_TENANTS: [&str; 2] = ["/tenants/usage", "/tenants/refusals"];

/// Status logged when the client disconnects, as in nginx and Loki.
const CLIENT_CLOSED_REQUEST: u16 = 499;

/// Request extension and extractor through which a handler adds details to the request's audit line.
#[derive(Clone, Default)]
pub struct Audit {
    values: Arc<Mutex<Values>>,
    details: Arc<Mutex<Vec<String>>>,
    /// Bytes of lines that the request has read.
    pub bytes: Arc<AtomicU64>,
}

type Values = BTreeMap<&'static str, String>;

impl Audit {
    /// Returns true if the audit log has the parameter `name`.
    pub fn logs(name: &str) -> bool {
        logged_name(name).is_some()
    }

    /// Records the request's parameters, in place of those of its URL. All values of a repeated one are kept.
    pub fn note<N: AsRef<str>, V: AsRef<str>>(&self, parameters: impl IntoIterator<Item = (N, V)>) {
        let mut values = Values::new();
        for (name, value) in parameters {
            let Some(name) = logged_name(name.as_ref()) else { continue };
            let value = excerpt(value.as_ref());
            values.entry(name).and_modify(|earlier| earlier.extend([" ", name, "=", &value])).or_insert(value);
        }
        *self.values.lock() = values;
    }

    /// Returns the recorded query, followed by the other parameters that select lines.
    pub fn query(&self) -> String {
        take_query(&mut self.values.lock().clone())
    }

    /// Records a value that the handler acts on, and that is not in the URL. Earlier details stay. The caller passes
    /// a query through [`query_text`].
    pub fn detail(&self, name: &'static str, value: &str) {
        let value = excerpt(value);
        self.details.lock().push(format!("{name}={value}"));
    }
}

impl<S: Sync> FromRequestParts<S> for Audit {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get::<Self>().cloned().unwrap_or_default())
    }
}

/// An audit line. It is written on drop, so that requests whose client disconnects are logged too.
pub(super) struct Line {
    user: Arc<User>,
    login: &'static str,
    client: Option<IpAddr>,
    tenant: String,
    method: String,
    path: String,
    audit: Audit,
    started: Instant,
    status: u16,
}

impl Line {
    /// Starts a line, or returns `None` if the request is not audited.
    pub(super) fn begin(
        login: &Login,
        client: Option<IpAddr>,
        need: Requirement,
        grant: &Result<Grant, ApiError>,
        parts: &Parts,
    ) -> Option<Self> {
        let path = parts.uri.path();
        let is_audited = match need {
            _ if grant.is_err() => true,
            Requirement::Right(Right::Query | Right::Delete | Right::Rules | Right::ReadRules) => true,
            Requirement::Right(Right::Operate) if REPORTS_OF_TENANTS.iter().any(|at| path.ends_with(at)) => true,
            Requirement::Right(Right::Operate) => {
                !parts.method.is_safe() || ACTING_ON_GET.iter().any(|at| path.ends_with(at))
            }
            _ => false,
        };
        if !is_audited {
            return None;
        }
        let tenant = match grant {
            Ok(Grant::Tenants(allowed)) => allowed.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>().join("|"),
            _ => bounded(parts.headers.get(ORG_ID).and_then(|value| value.to_str().ok()).unwrap_or_default()),
        };
        let audit = Audit::default();
        let pairs = parts.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        audit.note(pairs.map(|(name, value)| (decoded(name), decoded(value))));
        Some(Self {
            user: Arc::clone(&login.user),
            login: login.kind(),
            client,
            tenant,
            method: bounded(parts.method.as_str()),
            path: bounded(path),
            audit,
            started: Instant::now(),
            status: CLIENT_CLOSED_REQUEST,
        })
    }
}

/// Request extension that holds the audit line back. A handler keeps it if its work goes on while the body is sent.
#[derive(Clone)]
pub struct AuditLine(Arc<Mutex<Line>>);

impl AuditLine {
    pub(super) fn new(line: Line) -> Self {
        Self(Arc::new(Mutex::new(line)))
    }

    pub(super) fn audit(&self) -> Audit {
        self.0.lock().audit.clone()
    }

    /// Sets the status to log.
    pub fn set_status(&self, status: StatusCode) {
        self.0.lock().status = status.as_u16();
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let mut values = std::mem::take(&mut *self.audit.values.lock());
        for (name, value) in &mut values {
            // The ID tells which delete request was cancelled, and quotes nothing.
            if (*name == "query" || SELECTING.contains(name) || QUOTING.contains(name)) && *name != "request_id" {
                *value = query_text(value);
            }
        }
        let query = take_query(&mut values);
        let start = values.remove("start").unwrap_or_default();
        let end = values.remove("end").or_else(|| values.remove("time")).unwrap_or_default();
        let since = values.remove("since");
        let mut details = std::mem::take(&mut *self.audit.details.lock());
        details.extend(values.iter().map(|(name, value)| format!("{name}={value}")));
        tracing::info!(
            target: AUDIT_TARGET,
            user = self.user.name(),
            tenant = self.tenant,
            login = self.login,
            client = self.client.map(tracing::field::display),
            method = self.method,
            path = self.path,
            query,
            start,
            end,
            since,
            details = (!details.is_empty()).then(|| details.join(" ")),
            ms = self.started.elapsed().as_millis() as u64,
            bytes = self.audit.bytes.load(Ordering::Relaxed),
            status = self.status,
            "audit"
        );
    }
}

fn take_query(values: &mut Values) -> String {
    let mut query = Vec::from_iter(values.remove("query"));
    for name in SELECTING {
        query.extend(values.remove(name).map(|value| format!("{name}={value}")));
    }
    query.join(" ")
}

fn logged_name(name: &str) -> Option<&'static str> {
    let all = ["query"].iter().chain(SELECTING).chain(OTHERS.iter().copied().flatten());
    all.copied().find(|logged| *logged == name)
}

/// Bounds a value. Handlers may trim it before they check its length, so white space goes before any text does.
fn excerpt(value: &str) -> String {
    let value = if value.len() > QUERY_BYTES_MAX { value.trim() } else { value };
    Excerpt::new(value, QUERY_BYTES_MAX).to_string()
}

fn decoded(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

fn bounded(text: &str) -> String {
    Excerpt::new(text, TEXT_BYTES_MAX).to_string()
}
