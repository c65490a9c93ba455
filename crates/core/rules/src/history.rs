//! The state machine of a group on one ruler. It decides what to evaluate and what to tell Alertmanager, so that the
//! group has one history, whoever runs it.
//!
//! ```text
//!          saved states are read, or take too long
//! restoring ─────────────────────────────────────▶ running: each rule goes on from its newest evaluation
//!     ▲                                               │
//!     └───────────────────────────────────────────────┘ the ruler was paused, so another may have taken over
//! ```
//!
//! The caller does what [`History::poll`] returns, and reports back with [`History::merge_saved`],
//! [`History::restored`] and [`History::finish`]. Times are in nanoseconds since the epoch.

mod cursor;
mod missed;
mod result;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, sync::Arc};

use skald_model::Labels;

use crate::{
    Alert, AlertState, RuleGroup, RuleKind, Schedule,
    notification::{Notification, Notifications, Scope, Timing},
    state::{GroupState, Ingesters, Progress, WAIT_MAX_NS, plausible},
};
pub use cursor::CATCH_UP_SPAN_NS;
use cursor::Cursor;
use missed::Missed;
pub use result::{Effect, RuleResult};

/// Longest time between two polls. A much longer one shows that the process was paused.
const POLL_PERIOD_NS: i64 = 1_000_000_000;

/// Longest wait for saved states. Those that arrive later are merged in.
const RESTORE_WAIT_NS: i64 = 2_000_000_000;

/// The known past of a group, in case no state is found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The group was just created.
    Created,
    /// The group may have been evaluated before.
    Existing,
    /// The group's ruler failed at this time.
    Orphaned(i64),
}

/// One evaluation of one rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evaluation {
    /// Index of the rule in its group.
    pub rule: usize,
    /// The evaluation time.
    pub time: i64,
}

/// Work for the caller.
#[derive(Debug, Default)]
pub struct Actions {
    /// Abandon the evaluations in flight, and read the saved states.
    pub restore: bool,
    /// True once the saved states are read, or have taken too long.
    pub is_running: bool,
    /// True while evaluations wait for the lines that agents have kept during an outage of all ingesters.
    pub is_waiting: bool,
    /// Evaluations to start.
    pub evaluations: Vec<Evaluation>,
    /// Notifications to send, each with the index of its rule.
    pub notifications: Vec<(usize, Notification)>,
    /// Number of evaluation times that were given up.
    pub missed: u64,
    /// Latest time for the next poll.
    pub poll_at: i64,
}

/// The history of one group.
#[derive(Debug)]
pub struct History {
    group: Arc<RuleGroup>,
    schedule: Schedule,
    timing: Timing,
    origin: Origin,
    phase: Phase,
    state: GroupState,
    live: Vec<LiveState>,
    missed: Missed,
    last_call: i64,
    /// All rules were saved before this time.
    started: i64,
    /// Queries lag the evaluation time by this much.
    query_offset: i64,
    ingesters: Option<Ingesters>,
    /// Earlier evaluations only rebuild a lost state. Their samples and notifications have been sent before.
    silent_before: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Starting,
    Restoring { until: i64 },
    Running { since: i64 },
}

/// The part of a rule's state that is not saved.
#[derive(Debug, Default)]
struct LiveState {
    cursor: Cursor,
    notifications: Notifications,
    series: BTreeSet<Labels>,
    /// The first time to evaluate if there is no evaluation to go on from.
    start: i64,
    /// The last evaluation of the restored state, until the rule has caught up.
    restored: Option<i64>,
    /// True from a result about the present until the next poll.
    has_fresh_result: bool,
    /// True if the rule began here without a state, and none has turned up since.
    lacks_past: bool,
    notify_at: i64,
}

impl History {
    /// Starts running `group` on this ruler.
    pub fn new(group: Arc<RuleGroup>, schedule: Schedule, timing: Timing, origin: Origin, now: i64) -> Self {
        Self {
            state: GroupState::new(&group),
            live: group.rules.iter().map(|_| LiveState::default()).collect(),
            phase: Phase::Starting,
            missed: Missed::default(),
            last_call: now,
            started: now,
            query_offset: 0,
            ingesters: None,
            silent_before: 0,
            group,
            schedule,
            timing,
            origin,
        }
    }

    /// Sets the time by which queries lag their evaluation time.
    #[must_use]
    pub fn with_query_offset(self, query_offset: i64) -> Self {
        Self { query_offset, ..self }
    }

    /// Sets the ingesters that run now, for the next poll.
    pub fn set_ingesters(&mut self, ingesters: Option<Ingesters>) {
        self.ingesters = ingesters;
    }

    /// The state to save.
    pub fn state(&self, now: i64) -> GroupState {
        GroupState { updated: now, ..self.state.clone() }
    }

    /// The progress of the rule with this index.
    pub fn progress(&self, rule: usize) -> &Progress {
        &self.state.rules[rule].progress
    }

    /// The alerts of `rule` that its last evaluation has made fire, or has ended.
    pub fn changes(&self, rule: usize) -> Vec<Notification> {
        let Progress { alerts, succeeded, .. } = self.progress(rule);
        let has_changed = |alert: &&Alert| match alert.resolved_at {
            Some(time) => time == *succeeded && !self.fires(&alert.labels),
            None => alert.fired_at == Some(*succeeded),
        };
        alerts.iter().filter(has_changed).filter_map(Notification::of).collect()
    }

    /// Merges in a saved state of any age, at any time.
    pub fn merge_saved(&mut self, saved: &GroupState, now: i64) {
        self.state.absorb(saved, now, self.timing.removal_grace());
        for (live, rule) in self.live.iter_mut().zip(&self.state.rules) {
            if live.lacks_past && rule.progress.preceded > 0 {
                live.lacks_past = false;
                let gap = self.schedule.after(rule.progress.preceded)..rule.progress.began;
                self.missed.add(gap, self.schedule.interval_ns());
            }
        }
    }

    /// Ends the wait for saved states. `is_complete` is false if one of them was unreadable.
    pub fn restored(&mut self, is_complete: bool, now: i64) {
        self.detect_pause(now);
        if !matches!(self.phase, Phase::Restoring { .. }) {
            return;
        }
        self.phase = Phase::Running { since: now };
        let has_state = self.state.rules.iter().any(|rule| rule.progress.evaluated > 0 || rule.progress.began > 0);
        let first = match self.origin {
            Origin::Orphaned(at) if !has_state => self.schedule.after(self.schedule.last_due(at)),
            _ => self.schedule.last_due(now),
        };
        // The logs still show for how long a condition has held.
        let rebuilds = !has_state && !is_complete && self.origin != Origin::Created;
        self.silent_before = if rebuilds { first } else { 0 };
        for ((live, rule), state) in self.live.iter_mut().zip(&self.group.rules).zip(&mut self.state.rules) {
            live.start = if rebuilds {
                let span = rule.pending_for.as_nanos().saturating_add(rule.keep_firing_for.as_nanos());
                self.schedule.at_or_before(first.saturating_sub(span).max(0))
            } else if state.progress.evaluated > 0 {
                first
            } else {
                // A new rule must not page for a time before it was saved, when its lines may not have been due.
                let offset = if rule.kind() == RuleKind::Alerting { self.query_offset } else { 0 };
                let next = self.schedule.after(self.started.saturating_add(offset) - 1);
                if !(1..next).contains(&state.progress.began) {
                    state.progress.began = next;
                }
                self.schedule.after(state.progress.began - 1)
            };
            live.restored = Some(state.progress.evaluated.max(self.silent_before - 1));
        }
    }

    /// Returns what is due at `now`. Call it after every other call, and at [`Actions::poll_at`].
    pub fn poll(&mut self, now: i64) -> Actions {
        self.detect_pause(now);
        let mut actions = Actions {
            missed: self.missed.take(),
            poll_at: self.schedule.next_begin(now).min(now + POLL_PERIOD_NS),
            ..Actions::default()
        };
        match self.phase {
            Phase::Starting => {
                self.phase = Phase::Restoring { until: now + RESTORE_WAIT_NS };
                actions.restore = true;
            }
            Phase::Restoring { until } if now >= until => self.restored(false, now),
            Phase::Restoring { until } => actions.poll_at = actions.poll_at.min(until),
            Phase::Running { .. } => {}
        }
        let Phase::Running { since } = self.phase else { return actions };
        if let Some(ingesters) = self.ingesters {
            let evaluated = self.state.evaluated();
            self.state.outage.observe(ingesters, evaluated, now);
        }
        let resume_at = self.state.outage.resume_at;
        (actions.is_running, actions.is_waiting) = (true, now < resume_at);
        let waited = if now - resume_at < WAIT_MAX_NS { WAIT_MAX_NS } else { 0 };
        for rule in 0..self.live.len() {
            actions.notifications.extend(self.notifications(rule, since, now).into_iter().map(|due| (rule, due)));
            if actions.is_waiting {
                // An evaluation in flight may lack the lines too.
                self.live[rule].cursor = Cursor::default();
                continue;
            }
            let next = self.next(rule, now);
            let time = self.live[rule].cursor.begin(next, &self.schedule, waited, now);
            actions.evaluations.extend(time.map(|time| Evaluation { rule, time }));
        }
        actions
    }

    /// Applies the result of an evaluation. Returns `None` if the history has no use for it.
    ///
    /// # Errors
    /// The reason why the rule could not be evaluated. Its alerts are unchanged.
    pub fn finish(&mut self, evaluation: Evaluation, result: RuleResult, now: i64) -> Result<Option<Effect>, String> {
        self.detect_pause(now);
        let Evaluation { rule, time } = evaluation;
        let next = self.next(rule, now);
        let live = &mut self.live[rule];
        if let RuleResult::Unavailable(error) = result {
            live.cursor.failed(time, self.schedule.next_begin(now).min(now + self.timing.resend / 4));
            self.state.rules[rule].progress.log.note_failure(time, &error);
            return Err(error);
        }
        let Some(attempt) = live.cursor.answered(time, now) else { return Ok(None) };
        if attempt.is_probe || time < next {
            return Ok(None);
        }
        self.missed.add(next.max(self.silent_before)..time, self.schedule.interval_ns());
        let progress = &mut self.state.rules[rule].progress;
        if progress.evaluated == 0 {
            progress.began = next.max(self.silent_before);
            live.lacks_past = true;
        }
        progress.evaluated = time;
        progress.interval = self.schedule.interval_ns();
        let effect = result.apply(&self.group.rules[rule], self.group.limit, time, progress, &mut live.series);
        let effect = effect.inspect_err(|error| progress.log.note_failure(time, error))?;
        live.has_fresh_result = attempt.is_present;
        live.notify_at = now;
        Ok((time >= self.silent_before).then_some(effect))
    }

    /// Restores again if so much time has passed that the ring may have given the group to another ruler.
    fn detect_pause(&mut self, now: i64) {
        if (now - self.last_call).abs() > (self.timing.failover / 2).max(2 * POLL_PERIOD_NS) {
            self.phase = Phase::Starting;
            for live in &mut self.live {
                live.cursor = Cursor::default();
                live.has_fresh_result = false;
                live.notify_at = now;
            }
        }
        self.last_call = now;
    }

    /// The first evaluation time that the history of `rule` lacks.
    fn next(&self, rule: usize, now: i64) -> i64 {
        let progress = self.progress(rule);
        let evaluated = plausible(progress.evaluated, now);
        let next = self.schedule.after(evaluated);
        let goes_on = evaluated == progress.evaluated && progress.interval == self.schedule.interval_ns();
        if goes_on { next } else { next.max(self.live[rule].start) }
    }

    fn notifications(&mut self, rule: usize, running_since: i64, now: i64) -> Vec<Notification> {
        let live = &mut self.live[rule];
        if now < live.notify_at {
            return Vec::new();
        }
        live.notify_at = now + POLL_PERIOD_NS / 2;
        let progress = &self.state.rules[rule].progress;
        let is_current =
            std::mem::take(&mut live.has_fresh_result) || progress.succeeded >= self.schedule.last_due(now);
        // A restored alert may have ended since. It waits for the catch-up, but never so long that it expires.
        if is_current || now - running_since >= self.timing.resend / 2 {
            live.restored = None;
        }
        let scope = Scope { fired_after: live.restored, resolved: is_current };
        let mut due = live.notifications.due(&progress.alerts, scope, self.timing, self.schedule.interval_ns(), now);
        // Alertmanager knows an alert by its labels alone, whichever rule raised it.
        due.retain(|notification| notification.ends_at > now || !self.fires(&notification.labels));
        due
    }

    fn fires(&self, labels: &Labels) -> bool {
        let mut alerts = (0..self.live.len()).filter_map(|rule| self.progress(rule).alerts.get(labels));
        alerts.any(|alert| alert.state == AlertState::Firing)
    }
}
