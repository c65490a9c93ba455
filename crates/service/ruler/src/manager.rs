//! The manager: runs the groups that are in the rule store and that the ring assigns to this ruler.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_ring::RingView;
use skald_rules::{Origin, RuleGroup, plausible};
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{
    group::{Group, Start},
    reload::{self, Reloaded},
    rules::{GroupKey, RuleSet},
    shared::Shared,
    worker,
};

/// Longest wait for the first load. After it, groups start with the definitions in checkpoints.
const FIRST_LOAD_WAIT: Duration = Duration::from_secs(2);

/// Interval for checking the ownership of groups. The check reads local ring state and needs no network.
const RING_PERIOD: Duration = Duration::from_millis(500);
/// The same while no group runs here. These checks coincide with the other polls of an idle process.
const IDLE_RING_PERIOD: Duration = Duration::from_secs(1);

/// Keeps the running groups in sync with the store and the ring.
pub(crate) struct Manager {
    shared: Arc<Shared>,
    running: BTreeMap<GroupKey, Running>,
    /// The removed groups whose messages this ruler sends, each with the guard of the task that takes them over.
    removed: BTreeMap<GroupKey, DropGuard>,
    /// True once the groups of a successful load have been started. Any further group is new.
    has_loaded: bool,
}

struct Running {
    group: Arc<Group>,
    task: JoinHandle<()>,
    /// Dropping it makes the task abandon its evaluations, and publish its last results.
    _stop: DropGuard,
}

impl Manager {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, running: BTreeMap::new(), removed: BTreeMap::new(), has_loaded: false }
    }

    /// Runs until the future is dropped, which stops all groups.
    pub(crate) async fn run(mut self) {
        let shared = Arc::clone(&self.shared);
        let (sender, mut latest) = watch::channel(Arc::<Reloaded>::default());
        let reconciling = async {
            // Without the mutes, a restart would send their alerts.
            let _ =
                timeout(FIRST_LOAD_WAIT, futures::future::join(latest.changed(), shared.mutes.first_refresh())).await;
            let mut idle_ticks = shared.clock.ticks(IDLE_RING_PERIOD);
            loop {
                let reloaded = Arc::clone(&latest.borrow_and_update());
                self.reconcile(&reloaded);
                tokio::select! {
                    biased;
                    Ok(()) = latest.changed() => {}
                    _ = idle_ticks.tick(), if self.running.is_empty() => {}
                    () = tokio::time::sleep(RING_PERIOD), if !self.running.is_empty() => {}
                }
            }
        };
        tokio::join!(reload::run(&shared, sender), reload::mutes(&shared), reconciling);
    }

    /// Stops the groups that were deleted or belong to another ruler, and starts the new ones.
    fn reconcile(&mut self, reloaded: &Reloaded) {
        let view = (self.shared.rulers.ring)();
        let rules = self.in_effect(reloaded, &view);
        let own: BTreeMap<&GroupKey, &Arc<RuleGroup>> = (rules.iter())
            .filter(|(key, _)| self.shared.config.evaluates(key.tenant.as_str()) && self.owns(key, &view))
            .collect();
        self.running.retain(|key, _| {
            let kept = own.contains_key(key);
            if !kept {
                tracing::info!(group = %key, "a rule group is given up");
                self.shared.running.lock().remove(key);
                self.shared.metrics.forget(key);
            }
            kept
        });
        for (key, definition) in own {
            self.shared.metrics.tenants.touch(key.tenant.as_str());
            self.ensure_running(key, definition, &view);
        }
        self.send_for_removed(&rules, &view);
        self.shared.notifier.close_idle();
        self.shared.notifier.update_webhooks();
        self.shared.notifier.retain_groups(|key| self.running.contains_key(key) || self.removed.contains_key(key));
        self.shared.remote.close_idle();
        *self.shared.in_effect.lock() = rules;
        self.has_loaded = reloaded.time > 0;
    }

    /// Sends the waiting messages of the groups that are not in `rules`, whichever ruler has queued them.
    fn send_for_removed(&mut self, rules: &RuleSet, view: &RingView) {
        let mut waiting = self.shared.checkpoints.table.entries();
        waiting.retain(|key, entry| {
            !rules.contains_key(key) && entry.outbox.waiting().next().is_some() && self.owns(key, view)
        });
        self.removed.retain(|key, _| waiting.contains_key(key));
        for key in waiting.into_keys() {
            // The receivers of an idle tenant are closed.
            self.shared.metrics.tenants.touch(key.tenant.as_str());
            if self.removed.contains_key(&key) {
                continue;
            }
            let (shared, stop) = (Arc::clone(&self.shared), CancellationToken::new());
            self.removed.insert(key.clone(), stop.clone().drop_guard());
            self.shared.group_tasks.spawn(async move {
                stop.run_until_cancelled(worker::take_over_removed(&key, &shared)).await;
            });
        }
    }

    fn owns(&self, key: &GroupKey, view: &RingView) -> bool {
        view.assignee(key.token()).is_some_and(|ruler| ruler.id == self.shared.rulers.id)
    }

    /// Returns the definitions to run, and records those of this ruler's groups for the next checkpoint. A checkpoint
    /// takes precedence if it was loaded later, or if the store's version is unreadable.
    fn in_effect(&self, reloaded: &Reloaded, view: &RingView) -> RuleSet {
        let table = &self.shared.checkpoints.table;
        let now = self.shared.clock.now_ns();
        let mut entries = table.entries();
        for key in reloaded.loaded.rules.keys() {
            entries.entry(key.clone()).or_default();
        }
        let mut rules = RuleSet::new();
        for (key, entry) in entries {
            let is_newer = plausible(entry.loaded, now) > reloaded.time;
            let definition = if is_newer || entry.definition.is_some() && reloaded.loaded.is_unreadable(&key) {
                entry.definition
            } else {
                let stored = reloaded.loaded.rules.get(&key);
                if self.owns(&key, view) {
                    table.define(&key, stored, reloaded.time);
                }
                stored.cloned()
            };
            rules.extend(definition.map(|definition| (key, definition)));
        }
        rules
    }

    fn origin(&self, key: &GroupKey, view: &RingView, now: i64) -> Origin {
        let is_known = self.shared.in_effect.lock().contains_key(key);
        if self.has_loaded && !is_known {
            return Origin::Created;
        }
        let heartbeats = view.unhealthy().filter_map(|member| i64::try_from(member.instance.heartbeat_ms).ok());
        let recent =
            heartbeats.map(|ms| ms.saturating_mul(1_000_000)).filter(|at| now - at < 2 * self.shared.timing.failover);
        match recent.min() {
            Some(at) if is_known && !self.running.contains_key(key) => Origin::Orphaned(at),
            _ => Origin::Existing,
        }
    }

    /// Starts a group unless it is already running with this definition. An edited group starts like any other: from
    /// its newest known state.
    fn ensure_running(&mut self, key: &GroupKey, definition: &Arc<RuleGroup>, view: &RingView) {
        let shared = Arc::clone(&self.shared);
        let known = shared.checkpoints.table.get(key);
        if let Some(Running { group, task, .. }) = self.running.get(key)
            && group.definition == *definition
            && group.started >= known.deleted
            && !task.is_finished()
        {
            return;
        }
        let now = shared.clock.now_ns();
        let start = Start {
            time: now.max(known.deleted),
            origin: self.origin(key, view, now),
            state: known.state,
            timing: shared.timing,
            query_offset: shared.query_offset(&key.tenant, definition),
        };
        let group = Arc::new(Group::new(
            key.clone(),
            Arc::clone(definition),
            start,
            &shared.config,
            &shared.metrics,
            &shared.results,
        ));
        tracing::info!(group = %key, rules = group.len(), "a rule group is evaluated here");
        self.shared.running.lock().insert(key.clone(), Arc::clone(&group));
        let stop = CancellationToken::new();
        let task = self.shared.group_tasks.spawn(worker::run(Arc::clone(&group), shared, stop.clone()));
        self.running.insert(key.clone(), Running { group, task, _stop: stop.drop_guard() });
    }
}
