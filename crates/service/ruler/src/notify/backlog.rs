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
const REPEAT_INTERVAL: Duration = Duration::from_secs(4 * 3600);

/// Limit on the remembered events of one webhook. Further ones are posted with each resend.
const REMEMBERED_MAX: usize = 100_000;

/// Limits on the record of what was given up: the number of rules, the length of their names, and the age.
const GIVEN_UP_MAX: usize = 20;
const NAME_BYTES_MAX: usize = 400;
const GIVEN_UP_KEPT: Duration = Duration::from_secs(24 * 3600);

#[derive(Default)]
pub(super) struct Backlog {
    pub(super) alerts: VecDeque<Arc<WireAlert>>,
    /// The events in `alerts`, for a webhook.
    queued: HashSet<u64>,
    /// The events that the webhook has accepted, with the time at which it did.
    accepted: HashMap<u64, Instant>,
    /// The latest last.
    given_up: VecDeque<(Instant, GivenUp)>,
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
        self.accepted.extend(batch.iter().take(room).map(|alert| (event(alert), Instant::now())));
    }

    /// Removes the events of `batch` that still wait, and returns their number. A resend may bring them back.
    pub(super) fn give_up(&mut self, batch: &[Arc<WireAlert>]) -> usize {
        let removed = self.remove(batch);
        let time = format!("{:.3}", Timestamp::now());
        // The sender of a test message learns its result.
        for alert in removed.iter().filter(|alert| alert.reporter.is_none()) {
            let alert = cut(name_of(alert).to_owned(), NAME_BYTES_MAX);
            let known = self.given_up.iter().position(|(_, it)| it.alert == alert);
            let before = known.and_then(|at| self.given_up.remove(at)).filter(|(at, _)| at.elapsed() < GIVEN_UP_KEPT);
            let messages = before.map_or(0, |(_, it)| it.messages) + 1;
            self.given_up.push_back((Instant::now(), GivenUp { alert, messages, time: time.clone() }));
            if self.given_up.len() > GIVEN_UP_MAX {
                self.given_up.pop_front();
            }
        }
        removed.len()
    }

    /// Returns the rules whose events were given up recently.
    pub(super) fn given_up(&self) -> Vec<GivenUp> {
        self.given_up.iter().filter(|(at, _)| at.elapsed() < GIVEN_UP_KEPT).map(|(_, it)| it.clone()).collect()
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
