//! The messages that wait for one tenant's webhook on this ruler.
//!
//! They stay in the outboxes of their groups, and so in checkpoints, until they are accepted or given up. The backlog
//! knows which groups this ruler sends for, puts their messages in order, and bounds their size.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use skald_limits::Period;
use skald_model::Labels;
use skald_rules::Message;
use tokio::sync::Notify;

use super::{WireAlert, delivery::GivenUp, losses::Losses, receiver::Receiver};
use crate::{checkpoint::Table, rules::GroupKey};

/// Maximum memory of the waiting messages. Beyond it the oldest are given up. Each slows down every checkpoint.
pub(super) const BYTES_MAX: usize = 16 << 20;

type Stored = (Arc<GroupKey>, Arc<Message>);

pub(super) struct Backlog {
    table: Arc<Table>,
    /// Time after which a message that was given up is tried again.
    resend: Duration,
    state: Mutex<State>,
    pub(super) filled: Notify,
}

#[derive(Default)]
struct State {
    groups: BTreeSet<Arc<GroupKey>>,
    /// The groups with a message in the current request.
    in_flight: BTreeSet<Arc<GroupKey>>,
    /// Test messages, which have no group. Each gets one round of attempts.
    unstored: Vec<Arc<WireAlert>>,
    /// The waiting alerts over which the webhook has failed, each with its turn.
    deferred: HashMap<Labels, u64>,
    losses: Losses,
}

impl Backlog {
    pub(super) fn new(table: Arc<Table>, resend: Duration) -> Self {
        Self { table, resend, state: Mutex::default(), filled: Notify::new() }
    }

    pub(super) fn add_group(&self, key: &GroupKey) {
        self.state.lock().groups.insert(Arc::new(key.clone()));
    }

    pub(super) fn retain_groups(&self, keep: impl Fn(&GroupKey) -> bool) {
        self.state.lock().groups.retain(|key| keep(key));
    }

    /// Returns true if a message of the group may be posted, or is being posted.
    pub(super) fn sends_for(&self, key: &GroupKey) -> bool {
        let state = self.state.lock();
        state.groups.contains(key) || state.in_flight.contains(key)
    }

    pub(super) fn add_unstored(&self, alerts: &[Arc<WireAlert>]) {
        self.state.lock().unstored.extend_from_slice(alerts);
    }

    /// The number of waiting messages.
    pub(super) fn count(&self) -> usize {
        let state = self.state.lock();
        state.unstored.len()
            + state.groups.iter().map(|key| self.table.get(key).outbox.waiting().count()).sum::<usize>()
    }

    /// Gives up the oldest messages beyond [`BYTES_MAX`], and returns their number.
    pub(super) fn trim(&self) -> usize {
        let mut waiting = self.waiting(&self.state.lock());
        let mut bytes: usize = waiting.iter().map(|(_, message)| message.bytes()).sum();
        if bytes <= BYTES_MAX {
            return 0;
        }
        waiting.sort_by_key(|(_, message)| message.queued);
        let mut excess = Vec::new();
        for (group, message) in waiting {
            if bytes > BYTES_MAX {
                bytes -= message.bytes();
                excess.push(Arc::new(WireAlert::of_message(group, message)));
            }
        }
        self.give_up(&excess);
        excess.len()
    }

    /// Returns the messages for the next request. They are in flight until [`Backlog::end_request`].
    pub(super) fn begin_request(&self, receiver: Receiver, count_max: usize) -> Vec<Arc<WireAlert>> {
        let mut state = self.state.lock();
        let mut waiting = self.waiting(&state);
        let labels: HashSet<&Labels> = waiting.iter().map(|(_, message)| &message.notification.labels).collect();
        state.deferred.retain(|deferred, _| labels.contains(deferred));
        waiting.sort_by_cached_key(|(_, message)| {
            let labels = &message.notification.labels;
            (state.deferred.get(labels).copied(), message.queued, labels.clone())
        });
        let stored = waiting.into_iter().map(|(group, message)| Arc::new(WireAlert::of_message(group, message)));
        let alerts = state.unstored.iter().cloned().chain(stored);
        let batch = match receiver {
            // A chat message counts any number of alerts, and lists those of a rule in order.
            Receiver::Chat(chat) if count_max > 1 => {
                let mut batch = alerts.collect();
                chat.remove_surplus(&mut batch);
                batch
            }
            // One message cannot say in which order two changes of an alert happened.
            _ => {
                let mut seen = HashSet::new();
                alerts.take(count_max).take_while(|alert| seen.insert(alert.labels.clone())).collect()
            }
        };
        state.in_flight = batch.iter().filter_map(|alert| Some(Arc::clone(&alert.stored.as_ref()?.0))).collect();
        batch
    }

    pub(super) fn end_request(&self) {
        self.state.lock().in_flight.clear();
    }

    /// Moves all messages of `alert` to the end.
    pub(super) fn defer(&self, alert: &WireAlert) {
        let Some((_, message)) = &alert.stored else { return };
        let deferred = &mut self.state.lock().deferred;
        let turn = deferred.values().max().map_or(0, |last| last + 1);
        deferred.insert(message.notification.labels.clone(), turn);
    }

    /// Removes a `batch` that the webhook has accepted.
    pub(super) fn accept(&self, batch: &[Arc<WireAlert>]) {
        self.remove(batch, true);
        self.state.lock().losses.remove(batch);
    }

    /// Removes a `batch` that it has not. A resend may bring the last message of each alert back.
    pub(super) fn give_up(&self, batch: &[Arc<WireAlert>]) {
        self.remove(batch, false);
        self.state.lock().losses.add(batch);
    }

    pub(super) fn given_up(&self) -> Vec<GivenUp> {
        self.state.lock().losses.given_up()
    }

    fn waiting(&self, state: &State) -> Vec<Stored> {
        let mut waiting = Vec::new();
        for key in &state.groups {
            waiting.extend(self.table.get(key).outbox.waiting().map(|message| (Arc::clone(key), Arc::clone(message))));
        }
        waiting
    }

    fn remove(&self, batch: &[Arc<WireAlert>], is_accepted: bool) {
        self.state.lock().unstored.retain(|alert| !batch.iter().any(|removed| Arc::ptr_eq(alert, removed)));
        let mut groups: BTreeMap<&GroupKey, Vec<&Message>> = BTreeMap::new();
        for (group, message) in batch.iter().filter_map(|alert| alert.stored.as_ref()) {
            groups.entry(group).or_default().push(message);
        }
        for (group, messages) in groups {
            self.table.change_outbox(group, |outbox, now| {
                for message in messages {
                    if is_accepted {
                        outbox.accept(message, now);
                    } else {
                        // Half the interval, so that the next resend is never too early.
                        outbox.remove(message, now + Period(self.resend / 2).as_nanos(), now);
                    }
                }
            });
        }
    }
}
