//! Collects the results of a group's rules, so that one evaluation time becomes one request to each receiver.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_rules::{Effect, GroupState, Sample};
use tokio::{sync::Notify, time::timeout};

use crate::{
    group::Group,
    metrics::user,
    remote::{Recorded, STALE},
    shared::Shared,
};

/// Longest wait for the group's slower rules.
const WAIT_MAX_NS: i64 = 1_000_000_000;

/// Deadline for queuing the samples of one time on disk. It bounds the next batch, which grows meanwhile.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Batch {
    /// Arrival of the first result.
    opened: Option<i64>,
    samples: BTreeMap<i64, Vec<Recorded>>,
    changed: bool,
}

impl Batch {
    /// The first batch of a task counts as a change. Alerts are saved under their query, which may have been edited.
    pub(super) fn first() -> Self {
        Self { changed: true, ..Self::default() }
    }

    /// Notes that the group's state may have advanced.
    pub(super) fn open(&mut self, now: i64) {
        self.opened.get_or_insert(now);
    }

    /// Adds a result. As in Prometheus, samples have the time of their query.
    pub(super) fn add(&mut self, effect: Effect, query_time: i64, now: i64) {
        self.open(now);
        self.changed |= effect.changed;
        let time_ms = query_time / 1_000_000;
        let ended = effect.ended.into_iter().map(|labels| Sample { labels, value: f64::from_bits(STALE) });
        for Sample { labels, value } in effect.samples.into_iter().chain(ended) {
            self.samples.entry(time_ms).or_default().push(Recorded { labels, value, time_ms });
        }
    }

    pub(super) fn is_due(&self, is_complete: bool, now: i64) -> bool {
        self.opened.is_some_and(|opened| is_complete || now - opened >= WAIT_MAX_NS)
    }

    /// Queues the samples, and only then publishes the `state` that says that they need not be computed again.
    pub(super) async fn write(self, group: &Group, shared: &Shared, state: GroupState, alerts_changed: &Notify) {
        let tenant = &group.key.tenant;
        let mut is_stuck = false;
        for samples in self.samples.into_values() {
            is_stuck = is_stuck || timeout(WRITE_TIMEOUT, shared.remote.write(tenant, &samples)).await.is_err();
            if is_stuck {
                tracing::error!(
                    %tenant,
                    "timed out writing to the remote-write buffer on the ruler's disk; samples of recording rules are \
                     lost"
                );
                shared.metrics.samples_failed.get_or_create(&user(tenant)).inc_by(samples.len() as u64);
            }
        }
        shared.checkpoints.table.publish(&group.key, group.started, Arc::new(state), self.changed);
        if self.changed {
            alerts_changed.notify_one();
        }
    }
}
