//! The newest known definition and state of every group in the cluster. A checkpoint is a copy of this table.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use skald_rules::{GroupState, Outbox, RuleGroup, plausible};
use skald_runtime::Clock;
use tokio::sync::watch;

use crate::rules::GroupKey;

/// Time for which the entry of a removed group is kept, so that older copies do not bring its alerts back.
const REMOVED_KEPT_NS: i64 = 2 * 3600 * 1_000_000_000;

pub(crate) type Entries = BTreeMap<GroupKey, Entry>;

/// What is known about a group. Times are in nanoseconds since the epoch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// `None` if the group was removed.
    pub(crate) definition: Option<Arc<RuleGroup>>,
    /// When `definition` was read from the rule store.
    pub(crate) loaded: i64,
    /// When the group was last deleted. A later group of the same name has a history of its own.
    pub(crate) deleted: i64,
    /// When the latest ruler began to run the group.
    started: i64,
    pub(crate) state: Arc<GroupState>,
    /// It outlasts the deletion of the group.
    #[serde(default)]
    pub(crate) outbox: Arc<Outbox>,
}

/// Numbers of this ruler's changes to the table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    pub(super) all: u64,
    /// Those that should be saved at once.
    pub(super) urgent: u64,
}

pub(crate) struct Table {
    entries: Mutex<Entries>,
    pub(super) changes: watch::Sender<Changes>,
    pub(super) clock: Clock,
    /// Time within which a removed rule or group may return with its state.
    grace: i64,
}

impl Table {
    pub(crate) fn new(clock: Clock, grace: i64) -> Self {
        Self { entries: Mutex::default(), changes: watch::Sender::default(), clock, grace }
    }

    pub(crate) fn get(&self, key: &GroupKey) -> Entry {
        self.entries.lock().get(key).cloned().unwrap_or_default()
    }

    pub(crate) fn entries(&self) -> Entries {
        let oldest = self.clock.now_ns() - REMOVED_KEPT_NS;
        let mut entries = self.entries.lock();
        entries.retain(|_, entry| entry.definition.is_some() || entry.loaded > oldest);
        entries.clone()
    }

    /// See [`GroupState::outages_of`].
    pub(crate) fn outages(&self) -> GroupState {
        let now = self.clock.now_ns();
        GroupState::outages_of(self.entries.lock().values().map(|entry| &*entry.state), now)
    }

    /// Merges in a checkpoint.
    pub(super) fn merge(&self, entries: Entries) {
        for (key, entry) in entries {
            self.merge_entry(key, entry);
        }
    }

    /// Records what the rule store had for a group at the time `loaded`.
    pub(crate) fn define(&self, key: &GroupKey, definition: Option<&Arc<RuleGroup>>, loaded: i64) {
        let known = self.get(key);
        if known.definition.as_ref() == definition {
            return;
        }
        let grace_end = known.loaded.saturating_add(self.grace);
        let deleted = if known.definition.is_none() && known.loaded > 0 && grace_end < loaded { grace_end } else { 0 };
        self.change(key, Entry { definition: definition.cloned(), loaded, deleted, ..Entry::default() }, true);
    }

    /// Ends the history of a group.
    pub(crate) fn delete(&self, key: &GroupKey) {
        let now = self.clock.now_ns();
        self.change(key, Entry { loaded: now, deleted: now, ..Entry::default() }, true);
    }

    /// Records the state of a group that this ruler has run since `started`.
    pub(crate) fn publish(&self, key: &GroupKey, started: i64, state: Arc<GroupState>, is_urgent: bool) {
        self.change(key, Entry { started, state, ..Entry::default() }, is_urgent);
    }

    /// Changes the outbox of a group, given the time. Returns false if it is the same afterwards.
    pub(crate) fn change_outbox(&self, key: &GroupKey, change: impl FnOnce(&mut Outbox, i64)) -> bool {
        // The copy is merged back, so the lock is not held meanwhile.
        let before = self.get(key).outbox;
        let mut outbox = Outbox::clone(&before);
        change(&mut outbox, self.clock.now_ns());
        let has_changed = outbox != *before;
        if has_changed {
            self.change(key, Entry { outbox: Arc::new(outbox), ..Entry::default() }, true);
        }
        has_changed
    }

    fn change(&self, key: &GroupKey, entry: Entry, is_urgent: bool) {
        self.merge_entry(key.clone(), entry);
        self.changes.send_modify(|changes| {
            changes.all += 1;
            changes.urgent += u64::from(is_urgent);
        });
    }

    fn merge_entry(&self, key: GroupKey, other: Entry) {
        let now = self.clock.now_ns();
        let mut entries = self.entries.lock();
        let entry = entries.entry(key).or_default();
        if plausible(other.loaded, now) > plausible(entry.loaded, now) {
            entry.definition = other.definition;
            entry.loaded = other.loaded;
        }
        if *other.outbox != Outbox::default() && other.outbox != entry.outbox {
            Arc::make_mut(&mut entry.outbox).merge(&other.outbox, now);
        }
        entry.deleted = entry.deleted.max(other.deleted);
        if entry.started < entry.deleted {
            entry.state = Arc::default();
        }
        if other.started >= entry.deleted && !other.state.rules.is_empty() {
            entry.started = entry.started.max(other.started);
            entry.state = Arc::new(entry.state.merged(&other.state, now, self.grace));
        }
    }
}
