//! Queue of changes to broadcast, with the number of times that each was sent.
//!
//! Every change is sent to random peers 4·⌈log10(n+1)⌉ times, like memberlist's own broadcasts. That reaches all nodes
//! with high probability, and the periodic full state exchange covers the rest. The queue holds item names rather than
//! bytes, so the state bounds its length and a newer value replaces an older one.
//!
//! Nearly all changes are heartbeats, and packets for them would be most of the CPU time of a quiet process. So a few
//! heartbeats wait for a packet that is sent anyway, usually a ping or its acknowledgement.

use parking_lot::Mutex;
use skald_ring::{Instance, Item, Rings};
use std::{collections::HashMap, time::Duration};

/// Transmissions of a change per order of magnitude of the cluster size.
const RETRANSMIT_FACTOR: u32 = 4;
/// Transmissions of a heartbeat. They reach about 98 % of the nodes, and the others get the next heartbeat.
const HEARTBEAT_TRANSMITS: u32 = 4;
/// More heartbeats do not wait, because pings have no room for them.
const WAITING_MAX: usize = 12;
/// Longest time without a message while heartbeats wait. Pings leave every second, unless a frozen peer holds them up.
const WAIT_MS: u64 = 1200;
/// Heartbeats wait at every hop, so with a shorter timeout they must not wait at all.
const WAITING_TIMEOUT_MIN: Duration = Duration::from_mins(1);
/// A heartbeat after a longer silence is news: peers may count its member as failed, or soon will.
const SILENCE_MS_MAX: u64 = 20_000;

/// The kinds of changes, by rising urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    /// Another process's heartbeat. Only these wait.
    Heartbeat,
    OwnHeartbeat,
    News,
}

/// The queue.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    heartbeats_wait: bool,
    queue: Mutex<Queue>,
}

#[derive(Debug, Default)]
struct Queue {
    items: HashMap<Item, Queued>,
    /// The time of the last message.
    sent_ms: u64,
}

#[derive(Clone, Copy, Debug)]
struct Queued {
    change: Change,
    sent: u32,
}

impl Outbox {
    pub(crate) fn new(heartbeat_timeout: Duration) -> Self {
        Self { heartbeats_wait: heartbeat_timeout >= WAITING_TIMEOUT_MIN, queue: Mutex::default() }
    }

    /// Queues all items of `delta` as news, resetting their counts.
    pub(crate) fn add(&self, delta: &Rings) {
        self.add_as(delta, |_| Change::News);
    }

    /// Like [`Outbox::add`], for changes of any kind.
    pub(crate) fn add_as(&self, delta: &Rings, change_of: impl Fn(&Item) -> Change) {
        let mut queue = self.queue.lock();
        for item in delta.items() {
            let change = if self.heartbeats_wait { change_of(&item) } else { Change::News };
            // A heartbeat also carries the news that it replaces.
            let change = queue.items.get(&item).map_or(change, |queued| change.max(queued.change));
            queue.items.insert(item, Queued { change, sent: 0 });
        }
    }

    /// Returns whether the queued changes are worth a packet of their own.
    pub(crate) fn is_due(&self, now_ms: u64) -> bool {
        let queue = self.queue.lock();
        let is_overdue = now_ms.abs_diff(queue.sent_ms) >= WAIT_MS;
        queue.items.len() > WAITING_MAX
            || queue.items.values().any(|queued| is_overdue || queued.change != Change::Heartbeat)
    }

    /// The next message of at most `bytes_max`, with the least-sent items first. `None` if there is nothing to send.
    pub(crate) fn next(&self, state: &Rings, bytes_max: usize, cluster_size: usize, now_ms: u64) -> Option<Rings> {
        let mut queue = self.queue.lock();
        queue.sent_ms = now_ms;
        let items = queue.items.iter().map(|(item, queued)| (queued.sent, item.clone(), queued.change));
        let mut items: Vec<(u32, Item, Change)> = items.collect();
        items.sort_unstable();
        let (message, taken) = state.extract(items.iter().map(|(_, item, _)| item), bytes_max);
        for (sent, item, change) in items.into_iter().take(taken) {
            let budget = if change == Change::News { retransmits(cluster_size) } else { HEARTBEAT_TRANSMITS };
            if sent + 1 >= budget {
                queue.items.remove(&item);
            } else {
                queue.items.insert(item, Queued { change, sent: sent + 1 });
            }
        }
        (!message.is_empty()).then_some(message)
    }

    /// Everything that is still queued, as one delta.
    pub(crate) fn pending(&self, state: &Rings) -> Rings {
        let items: Vec<Item> = self.queue.lock().items.keys().cloned().collect();
        state.extract(&items, usize::MAX).0
    }
}

/// Returns whether `after` has a later heartbeat of `item` than `before`, and no other news of it.
pub(crate) fn is_heartbeat(before: &Rings, after: &Rings, item: &Item) -> bool {
    let Item::Instance { ring, id } = item else { return false };
    let Some((before, after)) = before.get(ring, id).zip(after.get(ring, id)) else { return false };
    let Instance { stamp, heartbeat_ms, flushed_ms, wal_position, .. } = *after.instance;
    (1..=SILENCE_MS_MAX).contains(&heartbeat_ms.saturating_sub(before.instance.heartbeat_ms))
        && *after.instance
            == Instance { stamp, heartbeat_ms, flushed_ms, wal_position, ..Instance::clone(&before.instance) }
}

fn retransmits(cluster_size: usize) -> u32 {
    let magnitude = ((cluster_size + 1) as f64).log10().ceil() as u32;
    RETRANSMIT_FACTOR * magnitude.max(1)
}

#[cfg(test)]
mod tests;
