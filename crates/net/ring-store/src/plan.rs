//! Decides which keys this process writes or deletes.
//!
//! Every process can see that the store lacks a change. If all wrote it, each heartbeat would cost one write per
//! process. So they wait for different times, and a write by one ends the wait of the others:
//!
//! | process | writes after |
//! |---|---|
//! | the author of the change | no delay |
//! | the bridge, for a new key or a change of membership | no delay |
//! | the bridge, for a heartbeat | half a period, in which its author usually writes it |
//! | any other, for a missing key | 0.5 to 1.5 periods |
//! | any other, for an outdated key | 4 to 6 periods |
//!
//! The bridge is elected, by a lease, among the processes that are also connected to gossip or to another store. It
//! writes for the members that use only that side. The last two rows restore a store that has lost data, and cover for
//! a bridge that is cut off from the other side. The lease is only an optimization, so two holders do no harm.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use skald_ring::{INGESTER_RING, Instance, Item, Rings, State};
use tokio::time::Instant;

use crate::{
    SyncConfig,
    keys::{self, Content},
    mirror::Mirror,
    store::Revision,
};

/// A conditional write or deletion.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Write {
    pub(crate) key: String,
    pub(crate) expected: Revision,
    /// `None` deletes the key.
    pub(crate) value: Option<Vec<u8>>,
}

/// The process's ring at one moment.
pub(crate) struct Local<'a> {
    pub(crate) state: &'a Rings,
    /// The items that this process has changed last.
    pub(crate) authored: &'a HashSet<Item>,
    /// The ring's clock.
    pub(crate) now_ms: u64,
}

/// A write that is due once it has been needed for `delay`.
struct Candidate {
    key: String,
    delay: Duration,
    action: Action,
}

enum Action {
    Put(Item),
    Lease,
    Delete,
}

/// The planner for one store.
pub(crate) struct Planner {
    config: SyncConfig,
    /// The lease for which this process competes, if it has another side.
    lease_key: Option<String>,
    /// This process's position in each range of delays, from 0 to 1.
    jitter: f64,
    /// The keys that need a write, each with its revision and the time since which that revision has needed it.
    waiting: HashMap<String, (Revision, Instant)>,
}

impl Planner {
    pub(crate) fn new(config: SyncConfig, other_side: Option<&str>, jitter: f64) -> Self {
        Self { config, lease_key: other_side.map(keys::of_bridge), jitter, waiting: HashMap::new() }
    }

    /// The writes that are due at `now`.
    pub(crate) fn due(&mut self, local: &Local<'_>, mirror: &Mirror, now: Instant) -> Vec<Write> {
        let mut candidates = self.outdated(local, mirror);
        candidates.extend(self.lease(mirror));
        candidates.extend(self.garbage(local.state, mirror));
        let (mut waiting, mut writes) = (HashMap::new(), Vec::new());
        for Candidate { key, delay, action } in candidates {
            // A key that needs a new value is not garbage.
            if waiting.contains_key(&key) {
                continue;
            }
            let expected = mirror.revision(&key);
            let since = self.waiting.get(&key).filter(|(revision, _)| *revision == expected).map_or(now, |seen| seen.1);
            if now.duration_since(since) >= delay {
                writes.push(Write { key: key.clone(), expected, value: self.value(&action, local) });
            }
            waiting.insert(key, (expected, since));
        }
        self.waiting = waiting;
        writes
    }

    /// The last writes of a process that stops: its own changes, and the release of its lease.
    pub(crate) fn last(&self, local: &Local<'_>, mirror: &Mirror) -> Vec<Write> {
        let urgent = self.outdated(local, mirror).into_iter().filter(|candidate| candidate.delay.is_zero());
        let release = self.lease_key.iter().filter(|_| self.is_bridge(mirror));
        let actions = urgent.map(|it| (it.key, it.action)).chain(release.map(|key| (key.clone(), Action::Delete)));
        actions
            .map(|(key, action)| Write { expected: mirror.revision(&key), value: self.value(&action, local), key })
            .collect()
    }

    /// Returns whether this process holds the lease.
    pub(crate) fn is_bridge(&self, mirror: &Mirror) -> bool {
        let lease = self.lease_key.as_ref().and_then(|key| mirror.get(key));
        lease.is_some_and(|lease| matches!(&lease.content, Content::Lease(holder) if *holder == self.config.instance))
    }

    /// The items for which the store has an older value, or none.
    fn outdated(&self, local: &Local<'_>, mirror: &Mirror) -> Vec<Candidate> {
        let (is_bridge, logs) = (self.is_bridge(mirror), current_logs(local.state));
        let candidate = |item: Item| {
            let key = keys::of_item(&item);
            let is_author = local.authored.contains(&item);
            let delay = match mirror.get(&key).map(|stored| &stored.content) {
                None if !self.is_worth_creating(&item, local, &logs) => return None,
                Some(Content::Item(_, stored)) if !local.state.is_ahead_of(stored, &item) => return None,
                _ if is_author => Duration::ZERO,
                // A newer version may have written it.
                Some(Content::Unknown | Content::Lease(_)) => return None,
                None if is_bridge => Duration::ZERO,
                None => self.periods(0.5, 1.5),
                Some(_) if !is_bridge => self.periods(4.0, 6.0),
                Some(Content::Item(_, stored)) if changes_membership(&item, stored, local.state) => Duration::ZERO,
                Some(Content::Item(..)) => self.config.heartbeat_period / 2,
            };
            Some(Candidate { key, delay, action: Action::Put(item) })
        };
        local.state.items().into_iter().filter_map(candidate).collect()
    }

    /// Returns whether a missing key should be created. Otherwise it may have been deleted as garbage.
    fn is_worth_creating(&self, item: &Item, local: &Local<'_>, logs: &HashSet<&str>) -> bool {
        match item {
            Item::Instance { ring, id } => local.state.get(ring, id).is_some_and(|record| {
                let age = Duration::from_millis(local.now_ms.saturating_sub(record.seen_ms));
                let instance = &record.instance;
                instance.state != State::Left || instance.has_unsealed_log() || age < self.config.left_timeout / 2
            }),
            Item::Watermark(writer) => logs.contains(writer.as_str()),
            Item::Generation(_) => true,
        }
    }

    /// The renewal or takeover of the lease.
    fn lease(&self, mirror: &Mirror) -> Option<Candidate> {
        let key = self.lease_key.clone()?;
        let delay = match mirror.get(&key) {
            None => Duration::ZERO,
            Some(_) if self.is_bridge(mirror) => self.config.heartbeat_period,
            Some(_) => self.periods(3.0, 4.0),
        };
        Some(Candidate { key, delay, action: Action::Lease })
    }

    /// Tombstones, the watermarks of logs that no record names, and leases that are no longer renewed.
    fn garbage(&self, state: &Rings, mirror: &Mirror) -> Vec<Candidate> {
        let logs = current_logs(state);
        let is_garbage = |content: &Content| match content {
            Content::Item(item @ Item::Instance { .. }, stored) => instance(stored, item).is_some_and(|stored| {
                // The ring keeps the tombstone of an unsealed log much longer.
                stored.state == State::Left && (!stored.has_unsealed_log() || instance(state, item).is_none())
            }),
            Content::Item(Item::Watermark(writer), _) => !logs.contains(writer.as_str()),
            Content::Lease(_) => true,
            Content::Item(Item::Generation(_), _) | Content::Unknown => false,
        };
        let delay = self.config.left_timeout.mul_f64(1.0 + self.jitter / 5.0);
        let garbage = mirror.iter().filter(|(_, stored)| is_garbage(&stored.content));
        garbage.map(|(key, _)| Candidate { key: key.clone(), delay, action: Action::Delete }).collect()
    }

    fn value(&self, action: &Action, local: &Local<'_>) -> Option<Vec<u8>> {
        match action {
            Action::Put(item) => Some(local.state.extract([item], usize::MAX).0.encode()),
            Action::Lease => Some(keys::lease(&self.config.instance, local.now_ms)),
            Action::Delete => None,
        }
    }

    /// This process's delay in a range of heartbeat periods.
    fn periods(&self, min: f64, max: f64) -> Duration {
        self.config.heartbeat_period.mul_f64(min + (max - min) * self.jitter)
    }
}

fn instance<'a>(state: &'a Rings, item: &Item) -> Option<&'a Instance> {
    let Item::Instance { ring, id } = item else { return None };
    state.get(ring, id).map(|record| &*record.instance)
}

/// Returns whether the two values of `item` differ in a way that changes where requests go.
fn changes_membership(item: &Item, old: &Rings, new: &Rings) -> bool {
    let membership =
        |state| instance(state, item).map(|it| (it.state, it.has_place(), it.incarnation, &it.addr, &it.writer));
    membership(old) != membership(new)
}

/// The logs that a record names.
fn current_logs(state: &Rings) -> HashSet<&str> {
    let instances = state.records(INGESTER_RING).map(|record| &record.instance);
    let writers = instances.flat_map(|it| it.writer.iter().chain(it.earlier.iter().map(|earlier| &earlier.writer)));
    writers.map(|writer| writer.as_str()).collect()
}

#[cfg(test)]
mod tests;
