//! The task of one group. It does what the group's [`History`](skald_rules::History) decides, and never waits for just
//! one thing.

mod batch;
mod saved;

use std::{sync::Arc, time::Duration};

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use skald_rules::{GroupState, Notification};
use skald_server::query_text;
use tokio::{sync::Notify, time::sleep};

use crate::{evaluate::Evaluated, group::Group, shared::Shared};
use batch::Batch;

/// All groups poll at multiples of this time, so that idle ones wake the process together.
const SHARED_POLL_NS: i64 = 1_000_000_000;

/// Runs `group` until the future is dropped. The next task repeats the evaluations whose samples were not yet queued.
pub(crate) async fn run(group: Arc<Group>, shared: Arc<Shared>) {
    let alerts_changed = Notify::new();
    let mut merged = Arc::<GroupState>::default();
    let mut batch = Batch::first();
    let mut evaluations = FuturesUnordered::new();
    // Each of these holds at most one future.
    let mut restoring = FuturesUnordered::new();
    let mut saving_alerts = FuturesUnordered::new();
    let mut writing = FuturesUnordered::new();
    loop {
        let now = shared.clock.now_ns();
        let known = shared.checkpoints.table.get(&group.key).state;
        if !Arc::ptr_eq(&known, &merged) {
            group.history.lock().merge_saved(&known, now);
            merged = known;
        }
        let actions = group.history.lock().poll(now);
        if actions.restore {
            evaluations.clear();
            saving_alerts.clear();
            restoring.clear();
            restoring.push(saved::restore(&group, &shared));
        }
        if actions.missed > 0 {
            tracing::warn!(
                group = %group.key, missed = actions.missed,
                "skipped evaluations of a rule group; recorded series have gaps, and a short incident may have raised \
                 no alert"
            );
            group.metrics.missed.inc_by(actions.missed);
        }
        notify(&group, &shared, actions.notifications);
        for evaluation in actions.evaluations {
            evaluations.push(group.evaluate(&shared, evaluation));
        }
        if writing.is_empty() && batch.is_due(evaluations.is_empty(), now) {
            let state = group.history.lock().state(now);
            writing.push(std::mem::take(&mut batch).write(&group, &shared, state, &alerts_changed));
        }
        let poll_at = actions.poll_at.min(now - now.rem_euclid(SHARED_POLL_NS) + SHARED_POLL_NS);
        // All branches are cancel-safe.
        tokio::select! {
            () = sleep(Duration::from_nanos(poll_at.abs_diff(now))) => {}
            Some(evaluated) = evaluations.next() => {
                finish(&group, &shared, evaluated, &mut batch);
                while let Some(Some(evaluated)) = evaluations.next().now_or_never() {
                    finish(&group, &shared, evaluated, &mut batch);
                }
            }
            // Only what has been read may be replaced.
            Some(()) = restoring.next() => saving_alerts.push(saved::keep_saving(&group, &shared, &alerts_changed)),
            Some(()) = saving_alerts.next() => {}
            Some(()) = writing.next() => {}
        }
    }
}

fn finish(group: &Group, shared: &Shared, evaluated: Evaluated, batch: &mut Batch) {
    let Evaluated { evaluation, query_time, duration, mut result, warning } = evaluated;
    let now = shared.clock.now_ns();
    // A wrong clock queries the wrong range. A range in the future has no lines, which would end every alert.
    if !shared.monitor.is_clock_confirmed(shared.clock.now_ms()) {
        result.keep_firing(&group.history.lock().progress(evaluation.rule).alerts);
    }
    let finished = group.history.lock().finish(evaluation, result, now);
    match finished {
        Ok(None) => {}
        Ok(Some(effect)) => {
            group.report(evaluation, duration, None, warning);
            batch.add(effect, query_time, now);
        }
        Err(error) => {
            let rule = group.definition.rules[evaluation.rule].name();
            tracing::warn!(
                group = %group.key, rule, error = query_text(&error),
                "a rule cannot be evaluated; it updates no alerts or recorded series until an evaluation succeeds"
            );
            group.report(evaluation, duration, Some(error), warning);
            batch.open(now);
        }
    }
}

fn notify(group: &Group, shared: &Shared, notifications: Vec<(usize, Notification)>) {
    let mut alerts = Vec::new();
    for (rule, mut notification) in notifications {
        let rule = &group.definition.rules[rule];
        let link = shared.links.of_alert(&group.key.tenant, rule, &mut notification, shared.clock.now_ms());
        alerts.push(shared.wire_alert(notification, link));
    }
    if !alerts.is_empty() {
        shared.notifier.send(&group.key.tenant, alerts);
    }
}
