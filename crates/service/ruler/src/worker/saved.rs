//! Reads what other rulers have saved of a group, and saves its alerts for backups.

use std::time::Duration;

use skald_rules::{CATCH_UP_SPAN_NS, Origin, SavedAlerts};
use skald_runtime::Backoff;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use crate::{group::Group, shared::Shared};

/// Older saved alerts are ignored. They may be left over from a rule file that was removed.
const AGE_MAX_NS: i64 = 3600 * 1_000_000_000;

/// Interval for saving unchanged alerts. Well below [`AGE_MAX_NS`].
const SAVE_PERIOD: Duration = Duration::from_mins(15);

/// Delays between attempts while the bucket fails.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(10);

const CHECKPOINT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Passes all saved states to the group's history, however long the bucket takes.
pub(super) async fn restore(group: &Group, shared: &Shared) {
    let began = shared.clock.now_ns();
    let checkpoints = async {
        let is_complete = shared.checkpoints.refresh().await;
        if !is_complete {
            // One more attempt fits into the history's wait. After that, each save reads the checkpoints first.
            sleep(CHECKPOINT_RETRY_DELAY).await;
            shared.checkpoints.refresh().await;
        }
        let state = shared.checkpoints.table.get(&group.key).state;
        group.history.lock().merge_saved(&state, shared.clock.now_ns());
        is_complete
    };
    let (is_complete, saved) = tokio::join!(checkpoints, read(group, shared));
    let is_complete = is_complete && saved.is_some();
    let now = shared.clock.now_ns();
    let known = shared.checkpoints.table.get(&group.key);
    let oldest = known.deleted.max(began - AGE_MAX_NS - group.interval_ns);
    // After a crash, the saved alerts may be ahead of the outbox. Only a catch-up finds the messages in between again.
    let catches_up = shared.notifier.has_webhook(&group.key.tenant) && known.state.evaluated() > now - CATCH_UP_SPAN_NS;
    let is_known = |time| known.state.covers(time) || catches_up && known.state.evaluated() < time;
    let mut history = group.history.lock();
    if let Some(mut saved) = saved.filter(|saved| saved.evaluated > oldest && !is_known(saved.evaluated)) {
        if !saved.checkpointed {
            // Its writer saves only changes, and probably went on evaluating until it stopped.
            let stopped = match group.origin {
                Origin::Orphaned(at) => at,
                _ => began - 2 * shared.timing.failover,
            };
            saved.evaluated = saved.evaluated.max(stopped - group.interval_ns);
        }
        let mut state = saved.into_state(&group.definition, group.interval_ns);
        if known.state.evaluated() > 0 {
            state.reset_rules_missing_in(&known.state);
        }
        history.merge_saved(&state, now);
    }
    history.restored(is_complete, now);
}

async fn read(group: &Group, shared: &Shared) -> Option<SavedAlerts> {
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    loop {
        match shared.saved_alerts.read(&group.key).await {
            Ok(saved) => return saved,
            Err(error) => tracing::debug!(group = %group.key, %error, "saved alerts cannot be read yet"),
        }
        backoff.sleep().await;
    }
}

/// Saves the group's alerts whenever they change, until the future is dropped.
pub(super) async fn keep_saving(group: &Group, shared: &Shared, alerts_changed: &Notify) {
    let mut has_changed = false;
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    loop {
        let now = shared.clock.now_ns();
        // The history itself may be ahead of the queued samples, which the next ruler would then leave out.
        let alerts = SavedAlerts::of(&shared.checkpoints.table.get(&group.key).state);
        if (has_changed || !alerts.alerts.is_empty())
            && let Err(error) = shared.saved_alerts.write(&group.key, &alerts, now).await
        {
            tracing::warn!(
                group = %group.key, %error,
                "the state of alerts cannot be written to the object store; retrying, and alerting continues"
            );
            backoff.sleep().await;
            continue;
        }
        backoff.reset();
        has_changed = timeout(SAVE_PERIOD, alerts_changed.notified()).await.is_ok();
    }
}
