//! The manager: runs the groups that are in the rule store and that the ring assigns to this ruler.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use skald_rules::RuleGroup;
use tokio::{task::AbortHandle, time::sleep};

use crate::{
    group::Group,
    metrics::user,
    rules::{GroupKey, RuleSet},
    shared::Shared,
    worker,
};

/// Interval for checking the ownership of groups. The check reads local ring state and needs no network.
const RING_PERIOD: Duration = Duration::from_millis(500);

/// Keeps the running groups in sync with the store and the ring.
pub(crate) struct Manager {
    shared: Arc<Shared>,
    running: BTreeMap<GroupKey, Running>,
    rules: RuleSet,
}

struct Running {
    group: Arc<Group>,
    task: AbortHandle,
}

impl Drop for Running {
    /// Aborts the evaluation at its current await point. At worst this interrupts a request.
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Manager {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, running: BTreeMap::new(), rules: RuleSet::new() }
    }

    /// Runs until the future is dropped, which stops all groups.
    pub(crate) async fn run(mut self) {
        let mut reloaded_at: Option<Instant> = None;
        loop {
            if reloaded_at.is_none_or(|at| at.elapsed() >= self.shared.renewal) {
                self.reload().await;
                reloaded_at = Some(Instant::now());
            }
            self.reconcile();
            // Both branches are cancel-safe.
            tokio::select! {
                () = sleep(RING_PERIOD) => {}
                () = self.shared.changed.notified() => reloaded_at = None,
            }
        }
    }

    async fn reload(&mut self) {
        let loaded = match self.shared.rules.load(None).await {
            Ok(loaded) => loaded,
            Err(error) => {
                tracing::warn!(%error, "rules cannot be read, those known still hold");
                for tenant in self.rules.keys().map(|key| &key.tenant).collect::<BTreeSet<_>>() {
                    self.shared.metrics.reload_successful.get_or_create(&user(tenant)).set(0);
                }
                return;
            }
        };
        let tenants: BTreeSet<_> = loaded.rules.keys().map(|key| &key.tenant).chain(&loaded.broken).collect();
        for tenant in tenants {
            let successful = !loaded.broken.contains(tenant);
            self.shared.metrics.reload_successful.get_or_create(&user(tenant)).set(successful.into());
        }
        self.rules = loaded.rules;
    }

    /// Stops the groups that were deleted or belong to another ruler, and starts the new ones.
    fn reconcile(&mut self) {
        let view = (self.shared.ring)();
        let rules = std::mem::take(&mut self.rules);
        let is_own = |key: &GroupKey| {
            self.shared.config.evaluates(key.tenant.as_str()) && view.is_owner(key.token(), 1, &self.shared.id)
        };
        let own: BTreeMap<&GroupKey, &Arc<RuleGroup>> = rules.iter().filter(|(key, _)| is_own(key)).collect();
        self.running.retain(|key, _| {
            let kept = own.contains_key(key);
            if !kept {
                tracing::info!(group = %key, "a rule group is given up");
                self.shared.running.lock().remove(key);
                self.shared.metrics.forget(key);
            }
            kept
        });
        // An unhealthy ruler may have evaluated nothing since its last heartbeat.
        let last_heartbeat = view.unhealthy().map(|member| member.instance.heartbeat_ms).min();
        let since = last_heartbeat.map(|ms| i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000));
        for (key, definition) in own {
            self.ensure_running(key, definition, since);
        }
        self.rules = rules;
    }

    /// Starts a group unless it is already running with this definition.
    fn ensure_running(&mut self, key: &GroupKey, definition: &Arc<RuleGroup>, since: Option<i64>) {
        let before = self.running.get(key);
        if before.is_some_and(|running| running.group.definition == *definition && !running.task.is_finished()) {
            return;
        }
        // A changed group keeps the alerts of its unchanged rules.
        let (state, since) = match before {
            Some(running) if !running.task.is_finished() => (Some(running.group.state()), None),
            _ => (None, since),
        };
        let shared = Arc::clone(&self.shared);
        let group = match Group::new(key.clone(), Arc::clone(definition), &shared.config, &shared.metrics) {
            Ok(group) => Arc::new(group),
            Err(error) => {
                tracing::error!(group = %key, error, "a rule group cannot be evaluated");
                return;
            }
        };
        tracing::info!(group = %key, rules = group.len(), "a rule group is evaluated here");
        let task = tokio::spawn(worker::run(Arc::clone(&group), shared, state, since)).abort_handle();
        self.running.insert(key.clone(), Running { group: Arc::clone(&group), task });
        self.shared.running.lock().insert(key.clone(), group);
    }
}
