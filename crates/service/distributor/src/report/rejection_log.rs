//! Log lines for rejected pushes. Operators need them because many agents hide the response.
//!
//! There is at most one line per tenant and reason every ten seconds. The first rejection is logged immediately, and
//! later ones are summarised. A line gives the sender and the error, but no log content.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_model::TenantId;
use skald_runtime::restarting;
use tokio::time::Instant;

/// Minimum interval between lines for one tenant and reason.
const INTERVAL: Duration = Duration::from_secs(10);

/// Interval for checking whether lines are due.
const TICK: Duration = Duration::from_secs(1);

/// Maximum number of tracked pairs of tenant and reason. Further rejections appear only in the metrics.
const COUNTED_MAX: usize = 1000;

/// Totals of the rejections that one log line reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) pushes: u64,
    pub(crate) lines: u64,
    pub(crate) bytes: u64,
    /// Sender of one of the rejected pushes.
    pub(crate) client: String,
    pub(crate) user_agent: String,
    /// The error of that push.
    pub(crate) error: String,
}

/// Tenant and reason. A push that fails for its credentials or its tenant has none.
type Key = (Option<TenantId>, &'static str);

/// Time of the last line for a key, and the rejections since then.
struct Entry {
    written: Instant,
    pending: Option<Summary>,
}

/// Rate-limited log of rejections.
#[derive(Clone, Default)]
pub(crate) struct RejectionLog(Arc<Mutex<HashMap<Key, Entry>>>);

impl RejectionLog {
    /// Records a rejection. Must be called within the runtime.
    pub(crate) fn note(&self, tenant: Option<TenantId>, reason: &'static str, summary: Summary) {
        let key = (tenant, reason);
        let (first, written) = self.add(&key, summary, Instant::now());
        if let Some(summary) = written {
            write(&key, &summary);
        }
        if first {
            tokio::spawn(restarting("rejection log", self.clone(), |this| {
                Box::pin(async move {
                    // Exits after a period without rejections.
                    while this.write_due(Instant::now()) {
                        tokio::time::sleep(TICK).await;
                    }
                })
            }));
        }
    }

    /// Logs all pending summaries.
    pub(crate) fn finish(&self) {
        let entry = std::mem::take(&mut *self.0.lock());
        for (key, entry) in entry {
            entry.pending.iter().for_each(|summary| write(&key, summary));
        }
    }

    /// Adds a rejection. Returns whether the table was empty, and the rejection if it should be logged now.
    fn add(&self, key: &Key, summary: Summary, now: Instant) -> (bool, Option<Summary>) {
        let mut all = self.0.lock();
        let first = all.is_empty();
        if let Some(entry) = all.get_mut(key) {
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
        if all.len() >= COUNTED_MAX && key.0.is_some() {
            return (first, None);
        }
        all.insert(key.clone(), Entry { written: now, pending: None });
        (first, Some(summary))
    }

    /// Logs the lines that are due at `now`. Returns false if the table is then empty.
    fn write_due(&self, now: Instant) -> bool {
        let (due, more) = self.due(now);
        due.iter().for_each(|(key, summary)| write(key, summary));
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

fn write((tenant, reason): &Key, summary: &Summary) {
    let Summary { pushes, lines, bytes, client, user_agent, error } = summary;
    let tenant = tenant.as_ref().map(tracing::field::display);
    tracing::warn!(tenant, reason, pushes, lines, bytes, client, user_agent, error, "pushes were refused");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(error: &str) -> Summary {
        Summary {
            pushes: 1,
            lines: 2,
            bytes: 30,
            client: String::new(),
            user_agent: String::new(),
            error: error.to_owned(),
        }
    }

    #[tokio::test]
    async fn one_line_for_each_tenant_reason_and_ten_seconds() {
        let rejection_log = RejectionLog::default();
        let start = Instant::now();
        let add = |tenant, reason: &'static str, error: &str, second| {
            let (first, written) = rejection_log.add(
                &(TenantId::new(tenant).ok(), reason),
                summary(error),
                start + Duration::from_secs(second),
            );
            (first, written.map(|summary| summary.error))
        };
        let due = |second| {
            let (due, more) = rejection_log.due(start + Duration::from_secs(second));
            let shown = |((tenant, _), summary): (Key, Summary)| {
                format!(
                    "{} {} {} {} {}",
                    tenant.expect("given"),
                    summary.pushes,
                    summary.lines,
                    summary.bytes,
                    summary.error
                )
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
