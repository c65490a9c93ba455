//! The messages that a webhook has not got, by rule, for the list of deliveries.

use std::{
    collections::{HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use jiff::Timestamp;

use super::{
    WireAlert,
    delivery::GivenUp,
    digest::{cut, name_of},
    webhook::hash,
};

/// Limits on the record: the number of rules, the length of their names, their events, and the age.
const RULES_MAX: usize = 20;
const NAME_BYTES_MAX: usize = 400;
const EVENTS_MAX: usize = 100_000;
const GIVEN_UP_KEPT: Duration = Duration::from_hours(24);

/// The latest last.
#[derive(Default)]
pub(super) struct Losses(VecDeque<Loss>);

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

impl Losses {
    pub(super) fn add(&mut self, batch: &[Arc<WireAlert>]) {
        self.0.retain(Loss::is_recent);
        // The sender of a test message learns its result.
        for alert in batch.iter().filter(|alert| alert.reporter.is_none()) {
            let name = cut(name_of(alert).to_owned(), NAME_BYTES_MAX);
            let known = self.0.iter().position(|loss| loss.name == name).and_then(|at| self.0.remove(at));
            let mut events = known.map(|loss| loss.events).unwrap_or_default();
            if events.len() < EVENTS_MAX {
                events.insert(event(alert));
            }
            self.0.push_back(Loss { name, events, time: Timestamp::now() });
            if self.0.len() > RULES_MAX {
                self.0.pop_front();
            }
        }
    }

    /// Removes the events of a `batch` that has arrived.
    pub(super) fn remove(&mut self, batch: &[Arc<WireAlert>]) {
        self.0.retain_mut(|loss| {
            for alert in batch {
                loss.events.remove(&event(alert));
            }
            !loss.events.is_empty()
        });
    }

    /// Returns the rules whose events were given up recently, and have not arrived since.
    pub(super) fn given_up(&self) -> Vec<GivenUp> {
        let shown = |Loss { name, events, time }: &Loss| GivenUp {
            alert: name.clone(),
            messages: events.len() as u64,
            time: format!("{time:.3}"),
        };
        self.0.iter().filter(|loss| loss.is_recent()).map(shown).collect()
    }
}

fn event(alert: &WireAlert) -> u64 {
    hash((&alert.labels, &alert.starts_at, alert.is_resolved))
}
