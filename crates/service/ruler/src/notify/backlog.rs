//! The alerts that wait for one receiver.
//!
//! Alertmanager gets every resend, and its alerts leave the backlog when their request begins. A webhook gets each
//! *event*, the start or the end of an alert, once. An event stays until it is accepted or given up, so it outlasts an
//! outage, and the resends meanwhile cannot push it out.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use jiff::Timestamp;

use super::{
    WireAlert,
    delivery::GivenUp,
    digest::{cut, name_of},
    webhook::hash,
};

/// Time after which an alert that still fires is posted again. It is Alertmanager's default.
const REPEAT_INTERVAL: Duration = Duration::from_hours(4);

/// Limit on the remembered events of one webhook. Further ones are posted with each resend.
const REMEMBERED_MAX: usize = 100_000;

/// Limits on the record of what was given up: the number of rules, the length of their names, and the age.
const GIVEN_UP_MAX: usize = 20;
const NAME_BYTES_MAX: usize = 400;
const GIVEN_UP_KEPT: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct Backlog {
    pub(super) alerts: VecDeque<Arc<WireAlert>>,
    /// The events in `alerts`, for a webhook.
    queued: HashSet<u64>,
    /// The events that the webhook has accepted, with the time at which it did.
    accepted: HashMap<u64, Instant>,
    /// The latest last.
    losses: VecDeque<Loss>,
}

/// The events of one rule that were given up. A resend that is given up again is the same event.
struct Loss {
    name: String,
    events: HashSet<u64>,
    /// The time of the last.
    time: Timestamp,
}

impl Loss {
    fn is_recent(&self) -> bool {
        Timestamp::now().duration_since(self.time).unsigned_abs() < GIVEN_UP_KEPT
    }
}

impl Backlog {
    /// Adds the `alerts` that are news to a webhook. Gives up the oldest beyond `capacity`, and returns their number.
    pub(super) fn add_events(&mut self, alerts: &[Arc<WireAlert>], capacity: usize) -> usize {
        for alert in alerts {
            let event = event(alert);
            if self.accepted.get(&event).is_none_or(|at| at.elapsed() >= REPEAT_INTERVAL) && self.queued.insert(event) {
                self.alerts.push_back(Arc::clone(alert));
            }
        }
        let excess = Vec::from_iter(self.alerts.iter().take(self.alerts.len().saturating_sub(capacity)).cloned());
        self.give_up(&excess)
    }

    /// Returns the oldest events, up to the second of any alert. One message cannot say in which order two happened.
    pub(super) fn distinct(&self, count_max: usize) -> Vec<Arc<WireAlert>> {
        let mut seen = HashSet::new();
        self.alerts.iter().take(count_max).take_while(|alert| seen.insert(hash(&alert.labels))).cloned().collect()
    }

    /// Moves all events of the oldest alert to the end.
    pub(super) fn rotate(&mut self) {
        let Some(first) = self.alerts.front().cloned() else { return };
        self.alerts.make_contiguous().sort_by_key(|alert| alert.labels == first.labels);
    }

    /// Removes a `batch` that the webhook has accepted.
    pub(super) fn accept(&mut self, batch: &[Arc<WireAlert>]) {
        self.remove(batch);
        self.accepted.retain(|_, at| at.elapsed() < REPEAT_INTERVAL);
        let room = REMEMBERED_MAX - self.accepted.len();
        let events = Vec::from_iter(batch.iter().map(|alert| event(alert)));
        self.accepted.extend(events.iter().take(room).map(|&event| (event, Instant::now())));
        self.losses.retain_mut(|loss| {
            for event in &events {
                loss.events.remove(event);
            }
            !loss.events.is_empty()
        });
    }

    /// Removes the events of `batch` that still wait, and returns their number. A resend may bring them back.
    pub(super) fn give_up(&mut self, batch: &[Arc<WireAlert>]) -> usize {
        let removed = self.remove(batch);
        self.losses.retain(Loss::is_recent);
        // The sender of a test message learns its result.
        for alert in removed.iter().filter(|alert| alert.reporter.is_none()) {
            let name = cut(name_of(alert).to_owned(), NAME_BYTES_MAX);
            let known = self.losses.iter().position(|loss| loss.name == name).and_then(|at| self.losses.remove(at));
            let mut events = known.map(|loss| loss.events).unwrap_or_default();
            if events.len() < REMEMBERED_MAX {
                events.insert(event(alert));
            }
            self.losses.push_back(Loss { name, events, time: Timestamp::now() });
            if self.losses.len() > GIVEN_UP_MAX {
                self.losses.pop_front();
            }
        }
        removed.len()
    }

    /// Returns the rules whose events were given up recently, and have not arrived since.
    pub(super) fn given_up(&self) -> Vec<GivenUp> {
        let shown = |Loss { name, events, time }: &Loss| GivenUp {
            alert: name.clone(),
            messages: events.len() as u64,
            time: format!("{time:.3}"),
        };
        self.losses.iter().filter(|loss| loss.is_recent()).map(shown).collect()
    }

    pub(super) fn take_all(&mut self) -> Vec<Arc<WireAlert>> {
        self.queued.clear();
        std::mem::take(&mut self.alerts).into()
    }

    fn remove(&mut self, batch: &[Arc<WireAlert>]) -> Vec<Arc<WireAlert>> {
        let removed = Vec::from_iter(batch.iter().filter(|alert| self.queued.remove(&event(alert))).cloned());
        if !removed.is_empty() {
            self.alerts.retain(|alert| self.queued.contains(&event(alert)));
        }
        removed
    }
}

fn event(alert: &WireAlert) -> u64 {
    hash((&alert.labels, &alert.starts_at, alert.is_resolved))
}
