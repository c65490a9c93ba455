//! The state of one dependency.
//!
//! ```text
//!          a probe fails           all probes fail for a while
//! working ──────────────▶ degraded ───────────────────────────▶ failing
//!    ▲                       │                                     │
//!    └───────────────────────┴─────────────────────────────────────┘ all probes pass for a while
//! ```

use std::time::Duration;

use crate::{status::Status, timing::Timing};

#[derive(Clone, Debug, Default)]
pub(crate) struct Check {
    pub(crate) status: Status,
    /// True until the first probe passes, if it counts as failing until then.
    pub(crate) is_unproven: bool,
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
        let cause = "it has not answered since this process started".to_owned();
        Self {
            status: Status::Failing,
            is_unproven: true,
            has_last_failed: true,
            keeps_failing: true,
            cause,
            ..Self::default()
        }
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.status == Status::Failing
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
        self.keeps_failing = result.is_err() && (lasted >= timing.failure || self.is_unproven);
        self.status = match (self.status, &result) {
            (Status::Working | Status::Degraded, Err(_)) if lasted >= timing.failure => {
                let is_relapse = self.recovered_at.is_some_and(|at| now.saturating_sub(at) < timing.relapse);
                self.recovery = if is_relapse { (self.recovery * 2).min(timing.recovery_max) } else { timing.recovery };
                Status::Failing
            }
            (Status::Working, Err(_)) => Status::Degraded,
            (Status::Failing, Ok(())) if self.is_unproven => Status::Working,
            (Status::Degraded, Ok(())) if lasted >= timing.recovery => Status::Working,
            (Status::Failing, Ok(())) if lasted >= self.recovery => {
                self.recovered_at = Some(now);
                Status::Working
            }
            (status, _) => status,
        };
        self.is_unproven &= result.is_err();
        if let Err(cause) = result {
            self.cause = cause;
        }
    }
}
