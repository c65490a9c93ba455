//! Problems with a cache server, and the settings of its circuit breaker.
//!
//! The cache never fails a request, so each cause is logged once and the latest can be queried.

use std::{fmt::Display, time::Duration};

use parking_lot::Mutex;
use skald_runtime::Backoff;

/// Consecutive failures that take a server down. One or two slow responses are not an outage.
pub(crate) const FAILURES_MAX: u32 = 3;

/// Backoff between connection attempts. It starts short, since a restart is quick.
pub(crate) fn reconnect_backoff() -> Backoff {
    Backoff::new(Duration::from_millis(50), Duration::from_secs(2))
}

/// Kind of a request. A server may reject one kind and serve the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Read,
    Write,
}

pub(crate) struct Health {
    /// The server's name in the log.
    server: String,
    state: Mutex<State>,
}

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
    pub(crate) fn new(server: String) -> Self {
        let state = State { connect_error: Some("it has not answered yet".to_owned()), ..State::default() };
        Self { server, state: Mutex::new(state) }
    }

    /// The current problem, as a sentence without a full stop.
    pub(crate) fn text(&self) -> Option<String> {
        let state = self.state.lock();
        if let Some(error) = &state.connect_error {
            return Some(error.clone());
        }
        let (purpose, error) = state.rejected.as_ref()?;
        let subject = if *purpose == Purpose::Write { "new values" } else { "reads" };
        Some(format!("it refuses {subject}: {error}"))
    }

    /// Records that a connection broke or stopped responding.
    pub(crate) fn lost(&self) {
        let mut state = self.state.lock();
        state.connect_error = Some("it stopped answering".to_owned());
        if state.mark_logged(Cause::Unreachable) {
            tracing::warn!("{} is not answering: its cache is skipped until it does", self.server);
        }
    }

    /// Records a failed connection attempt. `login` is true if the server rejected the login.
    pub(crate) fn connect_failed(&self, error: &impl Display, login: bool) {
        let mut state = self.state.lock();
        let subject = if login { "it refuses the login" } else { "it cannot be reached" };
        state.connect_error = Some(format!("{subject}: {}", line(error)));
        if login && state.mark_logged(Cause::Login) {
            tracing::error!(%error, "{} refuses the login: its cache is not used until user and password are right", self.server);
        } else if !login && state.mark_logged(Cause::Unreachable) {
            tracing::warn!(%error, "{} cannot be reached: its cache is skipped until it can", self.server);
        }
    }

    pub(crate) fn connected(&self) {
        let state = std::mem::take(&mut *self.state.lock());
        if state.logged.iter().any(|cause| matches!(cause, Cause::Unreachable | Cause::Login)) {
            tracing::info!("{} answers: its cache is used", self.server);
        }
    }

    /// Records that the server rejected a request.
    pub(crate) fn rejected(&self, purpose: Purpose, error: &impl Display) {
        let mut state = self.state.lock();
        state.rejected = Some((purpose, line(error)));
        if state.mark_logged(Cause::Rejection(purpose)) {
            tracing::warn!(
                %error, ?purpose,
                "{} rejects cache requests of this kind; queries may be slower", self.server
            );
        }
    }

    pub(crate) fn accepted(&self, purpose: Purpose) {
        let mut state = self.state.lock();
        if state.rejected.as_ref().is_some_and(|(rejected, _)| *rejected == purpose) {
            state.rejected = None;
        }
    }
}

/// An error on a single line, for display in lists.
fn line(error: &impl Display) -> String {
    error.to_string().replace(['\r', '\n'], " ")
}
