//! Problems with Redis, for the operator. The cache never fails a request, so each cause is logged once and the latest
//! can be queried.

use std::fmt::Display;

use parking_lot::Mutex;
use redis::{ErrorKind, RedisError};

/// Kind of a request. A server may reject one kind and serve the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Read,
    Write,
}

pub(super) struct Health(Mutex<State>);

#[derive(Default)]
struct State {
    /// Reason for the missing connection.
    connect_error: Option<String>,
    /// The kind of request that the server rejects, and its error.
    rejected: Option<(Purpose, String)>,
    /// Causes logged since the last successful connection.
    logged: Vec<Cause>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Unreachable,
    Login,
    Rejection(Purpose),
}

impl State {
    /// Marks `cause` as logged, and returns whether it was new.
    fn mark_logged(&mut self, cause: Cause) -> bool {
        let is_new = !self.logged.contains(&cause);
        if is_new {
            self.logged.push(cause);
        }
        is_new
    }
}

impl Health {
    /// The state of a cache that has not connected yet.
    pub(super) fn new() -> Self {
        Self(Mutex::new(State { connect_error: Some("it has not answered yet".to_owned()), ..State::default() }))
    }

    /// The current problem, as a sentence without a full stop.
    pub(super) fn text(&self) -> Option<String> {
        let state = self.0.lock();
        if let Some(error) = &state.connect_error {
            return Some(error.clone());
        }
        let (purpose, error) = state.rejected.as_ref()?;
        let subject = if *purpose == Purpose::Write { "new values" } else { "reads" };
        Some(format!("it refuses {subject}: {error}"))
    }

    /// Records that a connection broke or stopped responding.
    pub(super) fn lost(&self) {
        let mut state = self.0.lock();
        state.connect_error = Some("it stopped answering".to_owned());
        if state.mark_logged(Cause::Unreachable) {
            tracing::warn!("redis is not answering: its cache is skipped until it does");
        }
    }

    /// Records a failed connection attempt.
    pub(super) fn connect_failed(&self, error: &RedisError) {
        let mut state = self.0.lock();
        let login = is_login(error);
        let subject = if login { "it refuses the login" } else { "it cannot be reached" };
        state.connect_error = Some(format!("{subject}: {}", line(error)));
        if login && state.mark_logged(Cause::Login) {
            tracing::error!(%error, "redis refuses the login: its cache is not used until user and password are right");
        } else if !login && state.mark_logged(Cause::Unreachable) {
            tracing::warn!(%error, "redis cannot be reached: its cache is skipped until it can");
        }
    }

    pub(super) fn connected(&self) {
        let state = std::mem::take(&mut *self.0.lock());
        if state.logged.iter().any(|cause| matches!(cause, Cause::Unreachable | Cause::Login)) {
            tracing::info!("redis answers: its cache is used");
        }
    }

    /// Records that the server rejected a request.
    pub(super) fn rejected(&self, purpose: Purpose, error: &RedisError) {
        let mut state = self.0.lock();
        state.rejected = Some((purpose, line(error)));
        if state.mark_logged(Cause::Rejection(purpose)) {
            tracing::warn!(%error, ?purpose, "redis refuses requests, those of other kinds are still made");
        }
    }

    pub(super) fn accepted(&self, purpose: Purpose) {
        let mut state = self.0.lock();
        if state.rejected.as_ref().is_some_and(|(rejected, _)| *rejected == purpose) {
            state.rejected = None;
        }
    }
}

/// Whether the server or the client library reports a wrong or missing login.
fn is_login(error: &RedisError) -> bool {
    error.kind() == ErrorKind::AuthenticationFailed || matches!(error.code(), Some("NOAUTH" | "WRONGPASS"))
}

/// An error on a single line, for display in lists.
fn line(error: &impl Display) -> String {
    error.to_string().replace(['\r', '\n'], " ")
}
