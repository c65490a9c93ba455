//! Reports each rejection in three places: to the operator in the `metrics` and the `rejection_log`, and to the tenant in the
//! record of refusals, which has neither senders nor error texts. Also limits the rate of other warnings about senders.

mod limit_metrics;
mod metrics;
mod rejection_log;

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::http::request::Parts;
use skald_model::{TenantId, Timestamp};
use skald_server::DeniedPush;
use skald_usage::{Amount, Meter, Refusal};

pub(crate) use self::metrics::Metrics;
use self::rejection_log::{RejectionLog, Summary};
use crate::{
    push::{Count, Reason, RejectionEvent, Sender, client_and_agent},
    tenants::PerTenant,
};

/// Minimum interval between a tenant's warnings about records without a time. For some senders these are normal.
const UNDATED_INTERVAL: Duration = Duration::from_mins(10);

/// Counts and logs rejections. Clones share the counters and the log.
#[derive(Clone)]
pub(crate) struct Reporter {
    metrics: Arc<Metrics>,
    log: RejectionLog,
    pub(crate) refusals: Arc<Meter>,
    /// For each tenant and kind of warning, the time of the last one.
    warned: Arc<PerTenant<HashMap<&'static str, Timestamp>>>,
}

impl Reporter {
    pub(crate) fn new(metrics: Arc<Metrics>, refusals: Arc<Meter>) -> Self {
        Self { metrics, log: RejectionLog::default(), refusals, warned: Arc::default() }
    }

    /// Enters a rejection into the record, the metrics and the log.
    pub(crate) fn rejected(&self, sender: &Sender, event: RejectionEvent) {
        for (refusal, amount) in event.rows {
            self.refusals.refused(Some(&sender.tenant), refusal, amount);
        }
        let Some(Count { reason, entries: lines, bytes, example: error }) = event.total else { return };
        // Agents retry after the first three reasons, and syslog listeners have a metric of their own.
        if !matches!(reason, Reason::BrokenOff | Reason::Unavailable | Reason::DiskFull | Reason::SyslogDropped) {
            self.metrics.discarded(&sender.tenant, reason.label(), lines, bytes);
        }
        let Sender { tenant, client, user_agent } = sender.clone();
        self.log.note(Some(tenant), reason.name(), Summary { pushes: 1, lines, bytes, client, user_agent, error });
    }

    /// Counts and logs a push that has no tenant to trust, by reason alone.
    pub(crate) fn denied(&self, denied: DeniedPush, parts: &Parts) {
        let reason = match denied {
            DeniedPush::NoCredentials => Reason::NoCredentials,
            DeniedPush::WrongCredentials => Reason::WrongCredentials,
            DeniedPush::Unchecked => Reason::Unavailable,
            DeniedPush::Forbidden => Reason::Forbidden,
            DeniedPush::CrossSite => Reason::CrossSite,
            DeniedPush::NoTenant => Reason::NoTenant,
            DeniedPush::InvalidTenant => Reason::InvalidTenant,
        };
        self.metrics.denied(reason.name());
        self.refusals.refused(
            None,
            Refusal::new(reason).retryable(denied == DeniedPush::Unchecked),
            Amount::of_push(0),
        );
        let (client, user_agent) = client_and_agent(parts);
        let error =
            if denied == DeniedPush::Unchecked { "the credentials cannot be checked now" } else { reason.text() };
        self.log.note(
            None,
            reason.name(),
            Summary { pushes: 1, lines: 0, bytes: 0, client, user_agent, error: error.into() },
        );
    }

    /// Counts and logs records in which no time was found.
    pub(crate) fn undated(&self, sender: &Sender, records: u64, now: Timestamp) {
        if records == 0 {
            return;
        }
        let Sender { tenant, client, user_agent } = sender;
        self.metrics.undated(tenant, records);
        if self.is_warning_due(tenant, "undated", UNDATED_INTERVAL, now) {
            tracing::warn!(
                %tenant, records, client, user_agent,
                "no usable time was found in some records, so they got their time of arrival; in JSON, name the field with time_field, or for Kafka with timestamp_fields"
            );
        }
    }

    /// Returns true at most once per `interval` for each tenant and `kind` of warning.
    pub(crate) fn is_warning_due(
        &self,
        tenant: &TenantId,
        kind: &'static str,
        interval: Duration,
        now: Timestamp,
    ) -> bool {
        let warned = self.warned.get(tenant, now);
        let mut warned = warned.lock();
        let is_due = warned.get(kind).is_none_or(|&last| last > now || last.later_by(interval) <= now);
        if is_due {
            warned.insert(kind, now);
        }
        is_due
    }

    /// Logs the rejections that are still waiting for their line.
    pub(crate) fn finish(&self) {
        self.log.finish();
    }
}
