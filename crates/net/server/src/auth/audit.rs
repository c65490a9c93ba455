//! The audit log.
//!
//! It has one line for each query, each call of the delete API, each change to rules or to the cluster, and each
//! request rejected for lack of rights. Pushes and views of status pages are not logged.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use http::{Method, StatusCode, request::Parts};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use skald_access::{ACTING_ON_GET, Need, Right, User};

use crate::{ApiError, ORG_ID, tenant::Grant};

/// Longer values are truncated to this size.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// Status logged when the client disconnects, as in nginx and Loki.
const CLIENT_CLOSED_REQUEST: u16 = 499;

/// Request extension through which a handler adds details to the request's audit line.
#[derive(Clone, Default)]
pub struct Audit {
    recorded: Arc<Mutex<Parameters>>,
    /// Bytes of lines that the request has read.
    pub bytes: Arc<AtomicU64>,
}

#[derive(Default)]
struct Parameters {
    query: String,
    start: String,
    end: String,
}

impl Audit {
    /// Records the query parameters. If `query`, `start` or `end` is repeated, the first value is used.
    pub fn note<N: AsRef<str>, V: AsRef<str>>(&self, parameters: impl IntoIterator<Item = (N, V)>) {
        let (mut recorded, mut others) = (Parameters::default(), String::new());
        for (name, value) in parameters {
            let value = truncate(value.as_ref());
            match name.as_ref() {
                "query" if recorded.query.is_empty() => value.clone_into(&mut recorded.query),
                "start" if recorded.start.is_empty() => value.clone_into(&mut recorded.start),
                "end" | "time" if recorded.end.is_empty() => value.clone_into(&mut recorded.end),
                name @ ("match" | "match[]" | "regexp" | "request_id") if others.len() < TEXT_BYTES_MAX => {
                    others.extend([" ", name, "=", value]);
                }
                _ => {}
            }
        }
        recorded.query = format!("{}{others}", recorded.query).trim_start().to_owned();
        *self.recorded.lock() = recorded;
    }
}

/// An audit line. It is written on drop, so that requests whose client disconnects are logged too.
pub(super) struct Line {
    user: Arc<User>,
    client: Option<IpAddr>,
    tenant: String,
    method: Method,
    path: String,
    audit: Audit,
    started: Instant,
    status: u16,
}

impl Line {
    /// Starts a line, or returns `None` if the request is not audited.
    pub(super) fn begin(
        user: &Arc<User>,
        client: Option<IpAddr>,
        need: Need,
        grant: &Result<Grant, ApiError>,
        parts: &Parts,
    ) -> Option<Self> {
        let path = parts.uri.path();
        let is_audited = match need {
            _ if grant.is_err() => true,
            Need::Right(Right::Query | Right::Delete) => true,
            Need::Right(Right::Rules) => !parts.method.is_safe(),
            Need::Right(Right::Operate) => !parts.method.is_safe() || ACTING_ON_GET.iter().any(|at| path.ends_with(at)),
            _ => false,
        };
        if !is_audited {
            return None;
        }
        let tenant = match grant {
            Ok(Grant::Tenants(reach)) => reach.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>().join("|"),
            _ => {
                truncate(parts.headers.get(ORG_ID).and_then(|value| value.to_str().ok()).unwrap_or_default()).to_owned()
            }
        };
        let audit = Audit::default();
        let decoded = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let pairs = parts.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        audit.note(pairs.map(|(name, value)| (decoded(name), decoded(value))));
        let (user, method, path) = (Arc::clone(user), parts.method.clone(), truncate(path).to_owned());
        Some(Self { user, client, tenant, method, path, audit, started: Instant::now(), status: CLIENT_CLOSED_REQUEST })
    }

    pub(super) fn audit(&self) -> Audit {
        self.audit.clone()
    }

    pub(super) fn set_status(&mut self, status: StatusCode) {
        self.status = status.as_u16();
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let recorded = self.audit.recorded.lock();
        tracing::info!(
            user = self.user.name(),
            tenant = self.tenant,
            client = self.client.map(tracing::field::display),
            method = self.method.as_str(),
            path = self.path,
            query = recorded.query,
            start = recorded.start,
            end = recorded.end,
            ms = self.started.elapsed().as_millis() as u64,
            bytes = self.audit.bytes.load(Ordering::Relaxed),
            status = self.status,
            "audit"
        );
    }
}

fn truncate(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
