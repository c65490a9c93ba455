//! The audit log: one line for each query, each request about deletes, each change of rules or of the cluster, and each
//! request that a user's rights refuse. Pushes and looks at status pages are not in it.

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

/// Of a longer text this much is logged.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// The status of a request whose client went away, as nginx and Loki have it.
const CLIENT_GONE: u16 = 499;

/// The parts of a line that a route may know better than the URL says; among the extensions of an audited request.
#[derive(Clone, Default)]
pub struct Audit {
    asked: Arc<Mutex<Asked>>,
    /// Bytes of lines that the request has read.
    pub bytes: Arc<AtomicU64>,
}

#[derive(Default)]
struct Asked {
    query: String,
    start: String,
    end: String,
}

impl Audit {
    /// Notes the parameters that say what is asked; of several `query`, `start` or `end` the first one counts.
    pub fn note<N: AsRef<str>, V: AsRef<str>>(&self, parameters: impl IntoIterator<Item = (N, V)>) {
        let (mut asked, mut others) = (Asked::default(), String::new());
        for (name, value) in parameters {
            let value = cut(value.as_ref());
            match name.as_ref() {
                "query" if asked.query.is_empty() => value.clone_into(&mut asked.query),
                "start" if asked.start.is_empty() => value.clone_into(&mut asked.start),
                "end" | "time" if asked.end.is_empty() => value.clone_into(&mut asked.end),
                name @ ("match" | "match[]" | "regexp" | "request_id") if others.len() < TEXT_BYTES_MAX => {
                    others.extend([" ", name, "=", value]);
                }
                _ => {}
            }
        }
        asked.query = format!("{}{others}", asked.query).trim_start().to_owned();
        *self.asked.lock() = asked;
    }
}

/// A line that is written when it is dropped, so that a client who goes away is in the log as well.
pub(super) struct Line {
    user: Arc<User>,
    client: Option<IpAddr>,
    tenant: String,
    method: Method,
    path: String,
    audit: Audit,
    begun: Instant,
    status: u16,
}

impl Line {
    /// `None` for a request that is not audited.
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
            _ => cut(parts.headers.get(ORG_ID).and_then(|value| value.to_str().ok()).unwrap_or_default()).to_owned(),
        };
        let audit = Audit::default();
        let decoded = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let pairs = parts.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        audit.note(pairs.map(|(name, value)| (decoded(name), decoded(value))));
        let (user, method, path) = (Arc::clone(user), parts.method.clone(), cut(path).to_owned());
        Some(Self { user, client, tenant, method, path, audit, begun: Instant::now(), status: CLIENT_GONE })
    }

    pub(super) fn audit(&self) -> Audit {
        self.audit.clone()
    }

    pub(super) fn answered(&mut self, status: StatusCode) {
        self.status = status.as_u16();
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let asked = self.audit.asked.lock();
        tracing::info!(
            user = self.user.name(),
            tenant = self.tenant,
            client = self.client.map(tracing::field::display),
            method = self.method.as_str(),
            path = self.path,
            query = asked.query,
            start = asked.start,
            end = asked.end,
            ms = self.begun.elapsed().as_millis() as u64,
            bytes = self.audit.bytes.load(Ordering::Relaxed),
            status = self.status,
            "audit"
        );
    }
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
