//! Traces of refused pushes: in the metrics, and in the log of the process, where people look because many agents hide
//! the answer.
//!
//! One line for each tenant, reason and ten seconds: the first refusal is written at once, what follows is counted and
//! written together. Lines say who sent the push and what is wrong with it, and nothing of what it holds.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_http_formats::push::PushBodyError;
use skald_model::TenantId;
use tokio::time::Instant;

use crate::{
    Distributor,
    excerpt::{shorten, without_quoted},
    push::PushError,
    sender::Sender,
};

/// The time between two lines of one tenant and reason.
const INTERVAL: Duration = Duration::from_secs(10);

/// How often is looked for lines that are due.
const TICK: Duration = Duration::from_secs(1);

/// Tenants and reasons counted at once. Refusals of others are only in the metrics meanwhile.
const COUNTED_MAX: usize = 1000;

/// The most that one refused body counts for. Its length is what the client says, which may be any number.
const BODY_BYTES_MAX: u64 = 1 << 32;

/// A refusal, and how often it occurred.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) pushes: u64,
    pub(crate) lines: u64,
    pub(crate) bytes: u64,
    /// The sender of one of the refused pushes.
    pub(crate) sender: Arc<Sender>,
    /// The error of that push.
    pub(crate) error: String,
}

/// Tenant and reason.
type Key = (TenantId, Box<str>);

/// Refusals since the last line about them.
struct Entry {
    written: Instant,
    pending: Option<Summary>,
}

/// Writes the lines.
#[derive(Clone, Default)]
pub(crate) struct RejectionLog(Arc<Mutex<HashMap<Key, Entry>>>);

impl RejectionLog {
    /// Takes note of a refusal. Call it within the runtime.
    pub(crate) fn note(&self, reason: &str, summary: Summary) {
        let (first, written) = self.add(reason, summary, Instant::now());
        if let Some(summary) = written {
            write(reason, &summary);
        }
        if first {
            let this = self.clone();
            tokio::spawn(async move {
                // Ends when nothing was refused for a while.
                while this.write_due(Instant::now()) {
                    tokio::time::sleep(TICK).await;
                }
            });
        }
    }

    /// Writes the lines of all refusals that are counted and not written.
    pub(crate) fn finish(&self) {
        let entry = std::mem::take(&mut *self.0.lock());
        for ((_, reason), entry) in entry {
            entry.pending.iter().for_each(|summary| write(&reason, summary));
        }
    }

    /// Counts a refusal, or returns it if its line is due. Says also whether nothing was counted before.
    fn add(&self, reason: &str, summary: Summary, now: Instant) -> (bool, Option<Summary>) {
        let mut all = self.0.lock();
        let first = all.is_empty();
        let key = (summary.sender.tenant.clone(), reason.into());
        if let Some(entry) = all.get_mut(&key) {
            match &mut entry.pending {
                Some(pending) => {
                    pending.pushes += summary.pushes;
                    pending.lines += summary.lines;
                    pending.bytes += summary.bytes;
                }
                pending => *pending = Some(summary),
            }
            return (first, None);
        }
        if all.len() >= COUNTED_MAX {
            return (first, None);
        }
        all.insert(key, Entry { written: now, pending: None });
        (first, Some(summary))
    }

    /// Writes the lines that are due at `now`; false when none is left to wait for.
    fn write_due(&self, now: Instant) -> bool {
        let (due, more) = self.due(now);
        due.iter().for_each(|((_, reason), summary)| write(reason, summary));
        more
    }

    fn due(&self, now: Instant) -> (Vec<(Key, Summary)>, bool) {
        let mut due = Vec::new();
        let mut all = self.0.lock();
        all.retain(|key, entry| {
            if now.duration_since(entry.written) < INTERVAL {
                return true;
            }
            entry.written = now;
            let Some(summary) = entry.pending.take() else { return false };
            due.push((key.clone(), summary));
            true
        });
        (due, !all.is_empty())
    }
}

fn write(reason: &str, summary: &Summary) {
    let Summary { pushes, lines, bytes, sender, error } = summary;
    let Sender { tenant, client, user_agent } = &**sender;
    tracing::warn!(%tenant, reason, pushes, lines, bytes, client, user_agent, error, "pushes were refused");
}

impl Distributor {
    /// Counts lines that are refused, and leaves a trace of them in the log.
    pub(crate) fn discard(&self, sender: &Arc<Sender>, reason: &str, lines: u64, bytes: u64, error: &str) {
        self.metrics.discarded(&sender.tenant, reason, lines, bytes);
        self.log_rejection(sender, reason, lines, bytes, error);
    }

    /// Leaves a trace of a refusal in the log.
    pub(crate) fn log_rejection(&self, sender: &Arc<Sender>, reason: &str, lines: u64, bytes: u64, error: &str) {
        let (sender, error) = (Arc::clone(sender), error.to_owned());
        self.rejection_log.note(reason, Summary { pushes: 1, lines, bytes, sender, error });
    }

    /// Counts and logs what is refused as a whole, before its lines are known or although nothing is wrong with them.
    /// `bytes` are those of the body, as far as they came.
    pub(crate) fn record_failure(&self, sender: &Arc<Sender>, bytes: u64, error: &PushError) {
        let bytes = match error {
            PushError::Body(PushBodyError::TooLarge { size, .. }) => *size,
            _ => bytes,
        };
        let bytes = bytes.min(BODY_BYTES_MAX);
        match error {
            PushError::Body(error) => {
                // The error quotes what cannot be read, which may be a line.
                self.discard(sender, error.reason(), 1, bytes, &shorten(without_quoted(&error.to_string())));
            }
            // Agents send these again, so no line is lost.
            PushError::Aborted(text) => self.log_rejection(sender, "broken_off", 0, bytes, text),
            PushError::Busy(text) => self.log_rejection(sender, "busy", 0, bytes, text),
            PushError::Unavailable(text) => self.log_rejection(sender, "unavailable", 0, bytes, text),
            // Their lines were counted where they were refused.
            PushError::Rejected(_) | PushError::Limited(_) | PushError::OverBurst(_) | PushError::Blocked(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(tenant: &str, error: &str) -> Summary {
        let tenant = TenantId::new(tenant).expect("valid");
        let sender = Arc::new(Sender { tenant, client: String::new(), user_agent: String::new() });
        Summary { pushes: 1, lines: 2, bytes: 30, sender, error: error.to_owned() }
    }

    #[tokio::test]
    async fn one_line_for_each_tenant_reason_and_ten_seconds() {
        let rejection_log = RejectionLog::default();
        let start = Instant::now();
        let add = |tenant, reason, error: &str, second| {
            let (first, written) =
                rejection_log.add(reason, summary(tenant, error), start + Duration::from_secs(second));
            (first, written.map(|summary| summary.error))
        };
        let due = |second| {
            let (due, more) = rejection_log.due(start + Duration::from_secs(second));
            let shown = |((tenant, _), summary): (Key, Summary)| {
                format!("{tenant} {} {} {} {}", summary.pushes, summary.lines, summary.bytes, summary.error)
            };
            (due.into_iter().map(shown).collect::<Vec<_>>(), more)
        };
        let written = |error: &str| Some(error.to_owned());
        assert_eq!(add("a", "old", "1", 0), (true, written("1")));
        assert_eq!(add("a", "old", "2", 1), (false, None));
        assert_eq!(add("a", "old", "3", 2), (false, None));
        assert_eq!(add("a", "long", "4", 3), (false, written("4")));
        assert_eq!(add("b", "old", "5", 3), (false, written("5")));
        assert_eq!(due(9), (vec![], true));
        assert_eq!(due(10), (vec!["a 2 4 60 2".to_owned()], true));
        assert_eq!(add("a", "old", "6", 11), (false, None), "the last line is a second old");
        assert_eq!(due(13), (vec![], true));
        assert_eq!(due(20), (vec!["a 1 2 30 6".to_owned()], true));
        assert_eq!(due(30), (vec![], false));
        assert_eq!(add("a", "old", "7", 31), (true, written("7")));
    }
}
