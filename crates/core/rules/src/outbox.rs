//! The outbox of a group: the messages that wait for its webhook, and the last that each alert has had.
//!
//! The messages of an alert are ordered by evaluation time, which is the same on every ruler. So any two copies can be
//! merged, and an evaluation can be repeated, without repeating a message. `docs/format/rules.md` specifies the fields.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use skald_model::Labels;
use xxhash_rust::xxh3::xxh3_64;

use crate::{Notification, RESOLVED_KEPT_NS, alert_bytes, plausible};

/// Time after which an alert that still fires is posted again. It is Alertmanager's default.
const REPEAT_NS: i64 = 4 * 3600 * 1_000_000_000;

/// The messages of one group. Times are in nanoseconds since the epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outbox {
    /// By the hash of the alert's labels.
    alerts: BTreeMap<u64, Record>,
    /// Records that last changed up to this time have expired. An older copy cannot bring their messages back.
    expired: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// The last message that was accepted or given up.
    done: Option<Done>,
    /// The later messages, in order.
    waiting: Vec<Arc<Message>>,
    changed: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Done {
    position: Position,
    repeat_at: i64,
}

/// The place of a message among those of its alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Position {
    /// The evaluation time. A repetition is one nanosecond after its original.
    time: i64,
    firing: bool,
}

/// A message for a webhook.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The key of its record.
    alert: u64,
    position: Position,
    /// Time at which it began to wait.
    pub queued: i64,
    /// The alert, as the webhook gets it.
    pub notification: Notification,
    /// The alert's link.
    pub link: String,
}

/// The state of an alert, which may be news to the webhook.
#[derive(Clone, Debug)]
pub struct Report {
    /// The alert, with the labels that its rule gave it.
    pub notification: Notification,
    /// The last evaluation time of its rule.
    pub time: i64,
    /// True if that evaluation has changed the state.
    pub is_change: bool,
    /// True if the rule is muted.
    pub is_muted: bool,
}

impl Message {
    /// Returns false for a resolution.
    pub fn is_firing(&self) -> bool {
        self.position.firing
    }

    /// Returns its memory.
    pub fn bytes(&self) -> usize {
        alert_bytes(&self.notification.labels, &self.notification.annotations) + self.link.len()
    }
}

impl Outbox {
    /// Returns true if it knows no alert.
    pub fn is_empty(&self) -> bool {
        self.alerts.is_empty()
    }

    /// Returns the waiting messages. Those of one alert are in order, also by [`Message::queued`].
    pub fn waiting(&self) -> impl Iterator<Item = &Arc<Message>> {
        self.alerts.values().flat_map(|record| &record.waiting)
    }

    /// Queues a message if `report` calls for one. `prepare` returns its alert and link, or `None` to drop it.
    pub fn add(
        &mut self,
        report: Report,
        now: i64,
        prepare: impl FnOnce(Notification) -> Option<(Notification, String)>,
    ) {
        let alert = key_of(&report.notification.labels);
        let reported = Position { time: report.time, firing: report.notification.ends_at > now };
        if report.is_muted && reported.firing {
            return self.mute(alert, now);
        }
        let position = match self.alerts.get(&alert) {
            Some(record) => record.next(reported, report.notification.starts_at, now),
            // An old resolution is no news, though its record may be missing.
            None => (reported.firing || report.is_change).then_some(reported),
        };
        let Some(position) = position else { return };
        let Some((notification, link)) = prepare(report.notification) else { return };
        let record = self.change(alert, now);
        record.waiting.push(Arc::new(Message { alert, position, queued: record.changed, notification, link }));
    }

    /// Makes sure that the alert is posted if it outlasts the mute, and its resolution only if its start was.
    fn mute(&mut self, alert: u64, now: i64) {
        let done = match self.alerts.get(&alert) {
            None => Done { position: Position { time: 0, firing: false }, repeat_at: i64::MAX },
            Some(Record { done: Some(done), waiting, .. })
                if done.position.firing && done.repeat_at > 0 && waiting.is_empty() =>
            {
                Done { position: done.position.next(true), repeat_at: 0 }
            }
            Some(_) => return,
        };
        self.change(alert, now).done = Some(done);
    }

    /// Removes a `message` that the webhook has accepted.
    pub fn accept(&mut self, message: &Message, now: i64) {
        self.remove(message, if message.is_firing() { now.saturating_add(REPEAT_NS) } else { i64::MAX }, now);
    }

    /// Removes a `message`. If it is the alert's last, a report from `repeat_at` on repeats it.
    pub fn remove(&mut self, message: &Message, repeat_at: i64, now: i64) {
        self.change(message.alert, now).finish(Some(Done { position: message.position, repeat_at }));
    }

    /// Drops the records that are as old as a resolved alert gets, unless a message waits or the alert is `firing`.
    pub fn expire<'l>(&mut self, firing: impl Iterator<Item = &'l Labels>, now: i64) {
        let is_old = |record: &Record| record.waiting.is_empty() && (now - record.changed).abs() > RESOLVED_KEPT_NS;
        if !self.alerts.values().any(is_old) {
            return;
        }
        for alert in firing.map(key_of) {
            self.alerts.entry(alert).and_modify(|record| record.changed = now);
        }
        for (_, record) in self.alerts.extract_if(.., |_, record| is_old(record)) {
            self.expired = self.expired.max(plausible(record.changed, now));
        }
    }

    /// Drops everything, also in the copies that it is merged with.
    pub fn clear(&mut self, now: i64) {
        *self = Self { alerts: BTreeMap::new(), expired: now };
    }

    /// Merges in another copy of any age.
    pub fn merge(&mut self, other: &Self, now: i64) {
        let mut other = other.clone();
        other.drop_expired_in(self, now);
        self.drop_expired_in(&other, now);
        self.expired = plausible(self.expired, now).max(plausible(other.expired, now));
        for (alert, theirs) in other.alerts {
            let record = self.alerts.entry(alert).or_default();
            record.changed = record.changed.max(theirs.changed);
            record.waiting.extend(theirs.waiting);
            record.waiting.sort_by_key(|message| (message.position, message.queued));
            record.waiting.dedup_by_key(|message| message.position);
            record.finish(theirs.done);
        }
    }

    /// Drops the parts that `other` lacks because they have expired there.
    fn drop_expired_in(&mut self, other: &Self, now: i64) {
        let expired = plausible(other.expired, now);
        self.alerts.retain(|alert, record| {
            let theirs = other.alerts.get(alert);
            let is_theirs = |position| theirs.is_some_and(|it| it.waiting.iter().any(|it| it.position == position));
            record.waiting.retain(|message| message.queued > expired || is_theirs(message.position));
            if record.changed <= expired && theirs.is_none_or(|it| it.changed > expired) {
                record.done = None;
            }
            record.done.is_some() || !record.waiting.is_empty()
        });
    }

    fn change(&mut self, alert: u64, now: i64) -> &mut Record {
        let record = self.alerts.entry(alert).or_default();
        record.changed = plausible(record.changed, now).max(now).max(plausible(self.expired, now) + 1);
        record
    }
}

impl Record {
    /// The position of the message that a report calls for.
    fn next(&self, reported: Position, starts_at: i64, now: i64) -> Option<Position> {
        let last = self.waiting.last().map(|message| message.position).or(self.done.map(|done| done.position));
        let Some(last) = last else { return Some(reported) };
        if last.firing == reported.firing && starts_at <= last.time {
            let is_due = self.waiting.is_empty() && self.done.is_some_and(|done| done.repeat_at <= now);
            return is_due.then(|| last.next(last.firing));
        }
        if !last.firing && !reported.firing {
            // The webhook has not heard of this incident.
            return None;
        }
        // A message from a clock that was far ahead must not hold back all later ones.
        if plausible(last.time, now) != last.time {
            return Some(last.next(reported.firing));
        }
        (reported > last).then_some(reported)
    }

    fn finish(&mut self, done: Option<Done>) {
        self.done = self.done.max(done);
        let last = self.done.map(|done| done.position);
        self.waiting.retain(|message| Some(message.position) > last);
    }
}

impl Position {
    fn next(self, firing: bool) -> Self {
        Self { time: self.time.saturating_add(1), firing }
    }
}

fn key_of(labels: &Labels) -> u64 {
    let texts = labels.iter().flat_map(|(name, value)| [name, value]);
    xxh3_64(&Vec::from_iter(texts.flat_map(|text| text.bytes().chain([0xff]))))
}
