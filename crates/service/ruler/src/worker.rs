//! The task of one group: evaluates it on schedule, sends the output and saves the alert state.

use std::{sync::Arc, time::Duration};

use skald_rules::Schedule;
use tokio::time::sleep;

use crate::{
    evaluate::{Outcome, RuleMemo},
    group::Group,
    notify::WireAlert,
    shared::Shared,
    state::GroupState,
};

/// Maximum number of missed evaluations that a new owner catches up on. A longer gap is an outage, after which recent
/// results matter most.
const CATCH_UP_MAX: i64 = 60;

/// Maximum age of a saved state that is restored. An older one says little about the present, so alerts start over.
const OUTAGE_MAX_NS: i64 = 3600 * 1_000_000_000;

/// Interval for saving the state while any alert is active. Well below [`OUTAGE_MAX_NS`].
const STATE_AGE_MAX_NS: i64 = OUTAGE_MAX_NS / 4;

/// Maximum delay of an evaluation after its scheduled time. Each group has a fixed share of it, so that the queries of
/// a thousand groups do not arrive at once.
const JITTER_MAX: Duration = Duration::from_secs(10);

/// Evaluates `group` until the future is dropped.
///
/// `state` has the alerts of the group's previous definition on this ruler. Without it they are read from the bucket.
/// `since` is the time (ns) after which evaluations may have been missed.
pub(crate) async fn run(group: Arc<Group>, shared: Arc<Shared>, state: Option<GroupState>, since: Option<i64>) {
    let period = Duration::from_nanos(group.interval_ns.unsigned_abs());
    let schedule = Schedule::new(period, JITTER_MAX, &group.key.to_string());
    let interval = schedule.interval_ns();
    let mut written = restore(&group, &shared, state).await;
    let mut is_dirty = false;
    let mut memos: Vec<RuleMemo> = Vec::new();
    memos.resize_with(group.len(), RuleMemo::default);

    // Evaluate the current time at once. A new owner cannot know whether it was evaluated, and a repeat is harmless.
    let present = schedule.last_due(shared.clock.now_ns());
    let oldest = present - (CATCH_UP_MAX - 1) * interval;
    let mut next = since.map_or(present, |since| schedule.after(schedule.last_due(since)).clamp(oldest, present));
    loop {
        let now = shared.clock.now_ns();
        let wait = schedule.begins(next) - now;
        if wait > 0 {
            sleep(Duration::from_nanos(wait.unsigned_abs())).await;
        }
        let Outcome { notices, recorded, changed } = group.evaluate(&shared, &mut memos, next).await;
        if !notices.is_empty() {
            let external = &shared.config.external_labels;
            let wire = |(notice, query): (_, String)| WireAlert::new(notice, external, shared.links.of(&query));
            shared.notifier.send(&group.key.tenant, notices.into_iter().map(wire).collect()).await;
        }
        shared.remote.write(&group.key.tenant, &recorded).await;
        is_dirty |= changed;
        let state = group.state();
        let old = next - written >= STATE_AGE_MAX_NS;
        if (is_dirty || (old && !state.alerts.is_empty())) && shared.states.write(&group.key, &state).await {
            (written, is_dirty) = (next, false);
        }
        next = schedule.after(next);
        let last = schedule.last_due(shared.clock.now_ns());
        if next > present && last > next {
            // The evaluation took longer than the interval. Skip ahead, since the newest result matters most.
            let missed = (last - next) / interval;
            tracing::warn!(group = %group.key, missed, "evaluations are left out, the rules take too long");
            group.metrics.missed.inc_by(missed.unsigned_abs());
            next = last;
        }
    }
}

/// Restores the group's previous alerts. Returns the evaluation time of the restored state, or 0 if it is too old.
async fn restore(group: &Group, shared: &Shared, state: Option<GroupState>) -> i64 {
    let state = match state {
        Some(state) => state,
        None => shared.states.read(&group.key).await,
    };
    let (evaluated, age) = (state.evaluated, shared.clock.now_ns() - state.evaluated);
    if age > OUTAGE_MAX_NS {
        return 0;
    }
    let alerts = state.into_alerts(&group.definition);
    let mut status = group.status.lock();
    for (rule, alerts) in status.rules.iter_mut().zip(alerts) {
        rule.alerts = alerts;
    }
    evaluated
}
