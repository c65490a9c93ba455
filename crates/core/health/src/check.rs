//! The state of one dependency.
//!
//! ```text
//!          a probe fails           all probes fail for a while
//! working ──────────────▶ suspect ────────────────────────────▶ failing
//!    ▲                       │                                     │
//!    └───────────────────────┴─────────────────────────────────────┘ all probes pass for a while
//! ```

use std::time::Duration;

use crate::timing::Timing;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    #[default]
    Working,
    Suspect,
    Failing,
    /// Counts as failing until the first probe passes.
    Unproven,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Check {
    pub(crate) state: State,
    pub(crate) has_last_failed: bool,
    /// Whether the last probes have all failed, for as long as it takes to make a dependency fail.
    pub(crate) keeps_failing: bool,
    /// The error of the last probe that failed.
    pub(crate) cause: String,
    /// Time since which all probes have had the result of the last one.
    since: Duration,
    /// Time for which probes must pass to end the current, or the last, failure.
    recovery: Duration,
    recovered_at: Option<Duration>,
}

impl Check {
    pub(crate) fn unproven() -> Self {
        let cause = "it has not answered yet".to_owned();
        Self { state: State::Unproven, has_last_failed: true, keeps_failing: true, cause, ..Self::default() }
    }

    pub(crate) fn is_failing(&self) -> bool {
        matches!(self.state, State::Failing | State::Unproven)
    }

    /// Drops the extra time that relapses have added, once probes have passed for long enough to have heard all peers.
    pub(crate) fn forget_relapses(&mut self, timing: &Timing, now: Duration) {
        if !self.has_last_failed && now.saturating_sub(self.since) >= timing.period {
            self.recovery = timing.recovery;
        }
    }

    pub(crate) fn record(&mut self, result: Result<(), String>, timing: &Timing, now: Duration) {
        if self.has_last_failed != result.is_err() {
            (self.has_last_failed, self.since) = (result.is_err(), now);
        }
        let lasted = now.saturating_sub(self.since);
        self.keeps_failing = result.is_err() && (lasted >= timing.failure || self.state == State::Unproven);
        self.state = match (self.state, &result) {
            (State::Working | State::Suspect, Err(_)) if lasted >= timing.failure => {
                let is_relapse = self.recovered_at.is_some_and(|at| now.saturating_sub(at) < timing.relapse);
                self.recovery = if is_relapse { (self.recovery * 2).min(timing.recovery_max) } else { timing.recovery };
                State::Failing
            }
            (State::Working, Err(_)) => State::Suspect,
            (State::Unproven, Ok(())) => State::Working,
            (State::Suspect, Ok(())) if lasted >= timing.recovery => State::Working,
            (State::Failing, Ok(())) if lasted >= self.recovery => {
                self.recovered_at = Some(now);
                State::Working
            }
            (state, _) => state,
        };
        if let Err(cause) = result {
            self.cause = cause;
        }
    }
}
