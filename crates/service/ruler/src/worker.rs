//! The task of one group. It does what the group's [`History`](skald_rules::History) decides, and never waits for just
//! one thing.

mod batch;
mod messages;
mod saved;

use std::{sync::Arc, time::Duration};

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use skald_rules::GroupState;
use skald_server::query_text;
use tokio::{sync::Notify, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{evaluate::Evaluated, group::Group, shared::Shared};
use batch::Batch;
pub(crate) use messages::take_over_removed;

/// All groups poll at multiples of this time, so that idle ones wake the process together.
const SHARED_POLL_NS: i64 = 1_000_000_000;

/// Runs `group` until `stop`. The next task goes on from the last result.
pub(crate) async fn run(group: Arc<Group>, shared: Arc<Shared>, stop: CancellationToken) {
    let alerts_changed = Notify::new();
    let mut merged = Arc::<GroupState>::default();
    let mut batch = Batch::first();
    let mut evaluations = FuturesUnordered::new();
    // Each of these holds at most one future.
    let mut restoring = FuturesUnordered::new();
    let mut saving_alerts = FuturesUnordered::new();
    let mut writing = FuturesUnordered::new();
    let mut taking_over = FuturesUnordered::new();
    let (mut has_run, mut takes_over, mut was_waiting) = (false, false, false);
    let (mut expire_at, mut publish_at) = (0, 0);
    let mut muted = vec![false; group.len()];
    while !stop.is_cancelled() {
        let now = shared.clock.now_ns();
        let known = shared.checkpoints.table.get(&group.key).state;
        if !Arc::ptr_eq(&known, &merged) {
            group.history.lock().merge_saved(&known, now);
            merged = known;
        }
        if !has_run && merged.evaluated() == 0 {
            let outages = shared.checkpoints.table.outages();
            group.history.lock().merge_saved(&outages, now);
        }
        group.history.lock().set_ingesters((shared.ingesters)());
        let actions = group.history.lock().poll(now);
        if actions.restore {
            evaluations.clear();
            saving_alerts.clear();
            restoring.clear();
            restoring.push(saved::restore(&group, &shared));
            taking_over.clear();
            if std::mem::take(&mut takes_over) {
                // After a pause, another ruler may have sent the messages.
                shared.notifier.retain_groups(|key| *key != group.key);
            }
        }
        if actions.is_running {
            if !std::mem::replace(&mut has_run, true) {
                // Even if no result is ever saved, the next ruler begins at the same time, and finds the same alerts.
                let state = Arc::new(group.history.lock().state(now));
                shared.checkpoints.table.publish(&group.key, group.started, state, true);
            }
            if !takes_over && shared.notifier.has_webhook(&group.key.tenant) {
                takes_over = true;
                taking_over.push(messages::take_over(&group, &shared));
            }
            messages::follow_mutes(&group, &shared, &mut muted, now);
            if !(1..=shared.timing.resend).contains(&(expire_at - now)) {
                expire_at = now + shared.timing.resend;
                messages::expire(&group, &shared);
            }
        }
        if actions.is_waiting {
            if !was_waiting {
                tracing::info!(group = %group.key, "a rule group waits for the lines of an outage of all ingesters");
            }
            evaluations.clear();
            // The next ruler must know of the wait, and that the outage is over.
            if now >= publish_at {
                publish_at = now + SHARED_POLL_NS;
                batch.open(now);
            }
        }
        was_waiting = actions.is_waiting;
        if actions.missed > 0 {
            tracing::warn!(
                group = %group.key, missed = actions.missed,
                "skipped evaluations of a rule group; recorded series have gaps, and a short incident may have raised \
                 no alert"
            );
            group.metrics.missed.inc_by(actions.missed);
        }
        messages::notify(&group, &shared, actions.notifications);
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
            Some(()) = taking_over.next() => {}
            Some(()) = writing.next() => {}
            () = stop.cancelled() => {}
        }
    }
    // These may hold reads that other groups share.
    drop((evaluations, restoring, saving_alerts, taking_over));
    // Receivers have heard of these results, and a repeated evaluation may find others.
    writing.next().await;
    if has_run {
        let state = group.history.lock().state(shared.clock.now_ns());
        batch.write(&group, &shared, state, &alerts_changed).await;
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
            messages::report_changes(group, shared, evaluation.rule);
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
