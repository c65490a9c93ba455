//! The sender of a request: its place in the schedulers' queues, and its own limits.

use std::sync::Arc;

use axum::http::{HeaderMap, request::Parts};
use skald_access::User;
use skald_limits::{Limits, QueryLimits};
use skald_model::ErrorCode;
use skald_server::{QUERY_TAGS, Rulers};

use super::scope::Scope;
use crate::error::QueryError;

const ACTOR_PATH: &str = "X-Loki-Actor-Path";
const QUERY_LIMITS: &str = "X-Loki-Query-Limits";

/// Length at which the actor path is cut. Every task carries it.
const ACTOR_PATH_BYTES_MAX: usize = 512;

/// Number of levels of the actor path, as in Loki. The last takes the rest of a longer path.
const ACTOR_LEVELS_MAX: usize = 3;

/// The sender of a request.
pub(crate) struct Caller {
    /// The login comes first, so that inventing actors gains a user no turns.
    pub(crate) actors: Vec<String>,
    /// True if a ruler has proved itself by its token. Unlike the tag that anyone can send, this earns priority.
    pub(crate) has_ruler_token: bool,
    /// The value of `X-Query-Tags`.
    pub(crate) tags: String,
    /// Whether the lookback is shorter than the tenant's, which is the one that queriers enforce.
    pub(crate) has_own_lookback: bool,
    has_own_limits: bool,
}

impl Caller {
    /// Identifies the sender, and tightens the tenants' `limits` with those of the user and the request.
    pub(crate) fn of(
        parts: &Parts,
        scope: &Scope,
        rulers: &Rulers,
        limits: &mut Arc<Limits>,
    ) -> Result<Self, QueryError> {
        let user = parts.extensions.get::<Arc<User>>();
        let requested = parts.headers.get(QUERY_LIMITS).map(|value| parse_limits(value.as_bytes())).transpose()?;
        let mut own: Vec<&QueryLimits> = requested.iter().collect();
        if let Some(user) = user {
            own.extend(scope.sources().iter().flat_map(|source| user.limits(&source.tenant)));
        }
        let lookback = limits.max_query_lookback;
        own.iter().for_each(|own| own.tighten(Arc::make_mut(limits)));

        let path = header_text(&parts.headers, ACTOR_PATH);
        let levels = path[..path.floor_char_boundary(ACTOR_PATH_BYTES_MAX)].splitn(ACTOR_LEVELS_MAX, '|');
        let login = user.map_or("", |user| user.name());
        Ok(Self {
            actors: std::iter::once(login).chain(levels).map(str::to_owned).collect(),
            has_ruler_token: rulers.have_sent(&parts.headers),
            tags: header_text(&parts.headers, QUERY_TAGS),
            has_own_lookback: limits.max_query_lookback != lookback,
            has_own_limits: !own.is_empty(),
        })
    }

    /// Returns whether the request evaluates a rule.
    pub(crate) fn is_ruler(&self) -> bool {
        self.has_tag("source=ruler")
    }

    /// Returns whether the result is acted on or stored elsewhere, where no warning would be seen.
    pub(crate) fn needs_all_lines(&self) -> bool {
        self.has_ruler_token || self.is_ruler() || self.has_tag("source=copy")
    }

    /// Returns whether the request draws the histogram above the lines in Grafana's Explore.
    pub(crate) fn is_histogram(&self) -> bool {
        self.has_tag("source=logvolhist")
    }

    fn has_tag(&self, wanted: &str) -> bool {
        self.tags.split(',').any(|tag| tag.trim().eq_ignore_ascii_case(wanted))
    }

    /// Adds the other possible sources of a limit to an error that names one.
    pub(crate) fn explain(&self, mut error: QueryError) -> QueryError {
        use ErrorCode::{EntriesLimit, LengthLimit, Overloaded, QueryLimit, SeriesLimit, Timeout};
        let names_limit =
            matches!(error.code, SeriesLimit | LengthLimit | EntriesLimit | QueryLimit | Timeout | Overloaded);
        if self.has_own_limits && names_limit {
            error.message += "; the users file or the header X-Loki-Query-Limits also sets limits for this request";
        }
        error
    }
}

fn parse_limits(json: &[u8]) -> Result<QueryLimits, QueryError> {
    serde_json::from_slice(json).map_err(|error| QueryError::bad_request(format!("invalid {QUERY_LIMITS}: {error}")))
}

fn header_text(headers: &HeaderMap, name: &str) -> String {
    headers.get(name).map_or_else(String::new, |value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}
