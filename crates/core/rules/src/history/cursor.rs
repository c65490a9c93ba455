//! Chooses the next evaluation time of one rule. Each rule has its own cursor, so a slow one delays no other.

use crate::Schedule;

/// A rule catches up on this many evaluations, or on [`CATCH_UP_SPAN_NS`] if that is more.
const CATCH_UP_EVALUATIONS: i64 = 60;
/// Every rule catches up on at least this time.
pub const CATCH_UP_SPAN_NS: i64 = 600 * 1_000_000_000;

/// Time that a rule may spend on past evaluations. A page about the present waits for them.
const CATCH_UP_BUDGET_NS: i64 = 30 * 1_000_000_000;

/// The evaluation in flight, and how the last ones went.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    running: Option<Attempt>,
    mode: Mode,
    /// Time since which every result has left further evaluations due.
    behind_since: Option<i64>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    time: i64,
    /// True if no later evaluation was due when it began.
    pub(super) is_present: bool,
    /// A probe only shows whether queries work again. Its result is dropped, because earlier times come first.
    pub(super) is_probe: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Mode {
    /// Evaluates every time in order.
    #[default]
    InOrder,
    /// Queries fail. Tries the present, because the cause may lie in the lines of one past time.
    Failing { retry_at: i64 },
    /// A probe has succeeded, so the time that failed gets another attempt.
    Recovered,
    /// The past fails although the present works.
    Skipping,
}

/// The oldest evaluation time that is caught up on at `now`.
fn oldest(schedule: &Schedule, now: i64) -> i64 {
    let evaluations = CATCH_UP_EVALUATIONS.max(CATCH_UP_SPAN_NS / schedule.interval_ns());
    schedule.last_due(now).saturating_sub(evaluations.saturating_mul(schedule.interval_ns()))
}

impl Cursor {
    /// Returns the time to evaluate, if one is due. `next` is the first time that the rule's history lacks. The
    /// catch-up reaches back further by the time for which evaluations have `waited`.
    pub(super) fn begin(&mut self, next: i64, schedule: &Schedule, waited: i64, now: i64) -> Option<i64> {
        let present = schedule.last_due(now);
        if self.running.is_some() {
            return None;
        }
        if next > present {
            *self = Self::default();
            return None;
        }
        let time = match self.mode {
            Mode::Failing { retry_at } if now < retry_at => return None,
            Mode::Failing { .. } | Mode::Skipping => present,
            _ if self.behind_since.is_some_and(|since| now - since > CATCH_UP_BUDGET_NS) => present,
            Mode::InOrder | Mode::Recovered => next.max(oldest(schedule, now - waited)),
        };
        let is_probe = matches!(self.mode, Mode::Failing { .. }) && next < present;
        self.running = Some(Attempt { time, is_present: time == present, is_probe });
        Some(time)
    }

    /// Ends the attempt at `time`, which got an answer. Returns `None` if it was abandoned.
    pub(super) fn answered(&mut self, time: i64, now: i64) -> Option<Attempt> {
        let attempt = self.running.take_if(|attempt| attempt.time == time)?;
        self.mode = if attempt.is_probe { Mode::Recovered } else { Mode::InOrder };
        self.behind_since.get_or_insert(now);
        Some(attempt)
    }

    /// Ends the attempt at `time`, which got no answer.
    pub(super) fn failed(&mut self, time: i64, retry_at: i64) {
        let Some(attempt) = self.running.take_if(|attempt| attempt.time == time) else { return };
        if attempt.is_present {
            self.behind_since = None;
        }
        self.mode = if self.mode == Mode::Recovered { Mode::Skipping } else { Mode::Failing { retry_at } };
    }
}
