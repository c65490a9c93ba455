//! Reports rejected lines, records without a time and failed pushes to the operator, in the `metrics` and in the `rejection_log`.
//! Tenants see them in the record of refusals, which has neither senders nor error texts.

mod limit_metrics;
mod metrics;
mod rejection_log;

use std::{sync::Arc, time::Duration};

use axum::http::request::Parts;
use skald_model::{TenantId, Timestamp};
use skald_server::DeniedPush;
use skald_usage::{Amount, Meter, Refusal};

pub(crate) use self::metrics::Metrics;
use self::rejection_log::{RejectionLog, Summary};
use crate::{
    push::{
        Count, PushError, Reason, Rejections, Sender, client_and_agent,
        excerpt::{shorten, without_quoted},
    },
    tenants::PerTenant,
};

/// Minimum interval between a tenant's warnings about records without a time. For some senders these are normal.
const UNDATED_INTERVAL: Duration = Duration::from_secs(600);

/// Counts and logs rejections. Clones share the counters and the log.
#[derive(Clone)]
pub(crate) struct Reporter {
    metrics: Arc<Metrics>,
    log: RejectionLog,
    pub(crate) refusals: Arc<Meter>,
    /// The time of each tenant's last warning about records without a time.
    undated_warnings: Arc<PerTenant<Option<Timestamp>>>,
}

impl Reporter {
    pub(crate) fn new(metrics: Arc<Metrics>, refusals: Arc<Meter>) -> Self {
        Self { metrics, log: RejectionLog::default(), refusals, undated_warnings: Arc::default() }
    }

    /// Adds a row to the record of refusals.
    pub(crate) fn record(&self, tenant: &TenantId, (refusal, amount): (Refusal, Amount)) {
        self.refusals.refused(Some(tenant), refusal, amount);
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

    /// Counts rejected lines in the metrics and logs them.
    pub(crate) fn discard(&self, sender: &Arc<Sender>, reason: &str, lines: u64, bytes: u64, error: &str) {
        self.metrics.discarded(&sender.tenant, reason, lines, bytes);
        self.log_rejection(sender, reason, lines, bytes, error);
    }

    /// Counts and logs the entries that admission has rejected.
    pub(crate) fn discard_entries(&self, sender: &Arc<Sender>, rejections: &Rejections) {
        for Count { reason, entries, bytes, example } in rejections.counts() {
            // Parser errors quote their input, which may be a log line.
            let example = match reason {
                Reason::Unreadable => format!("cannot parse {}", shorten(without_quoted(example))),
                _ => example.clone(),
            };
            self.metrics.discarded(&sender.tenant, reason.label(), *entries, *bytes);
            self.log_rejection(sender, reason.name(), *entries, *bytes, &example);
        }
    }

    /// Counts and logs records in which no time was found.
    pub(crate) fn undated(&self, sender: &Sender, records: u64, now: Timestamp) {
        if records == 0 {
            return;
        }
        let Sender { tenant, client, user_agent } = sender;
        self.metrics.undated(tenant, records);
        let last_warning = self.undated_warnings.get(tenant, now);
        let mut last_warning = last_warning.lock();
        if last_warning.is_none_or(|last| last > now || last.later_by(UNDATED_INTERVAL) <= now) {
            *last_warning = Some(now);
            tracing::warn!(
                %tenant, records, client, user_agent,
                "no usable time was found in some records, so they got their time of arrival; in JSON, name the field with time_field, or for Kafka with timestamp_fields"
            );
        }
    }

    /// Logs a rejection.
    pub(crate) fn log_rejection(&self, sender: &Arc<Sender>, reason: &str, lines: u64, bytes: u64, error: &str) {
        let Sender { tenant, client, user_agent } = Sender::clone(sender);
        self.log.note(
            Some(tenant),
            reason,
            Summary { pushes: 1, lines, bytes, client, user_agent, error: error.into() },
        );
    }

    /// Counts and logs a push that failed as a whole, either before parsing or through no fault of its lines. `bytes`
    /// is the size of the body, as far as it is known.
    pub(crate) fn failure(&self, sender: &Arc<Sender>, bytes: u64, error: &PushError) {
        let bytes = error.body_bytes(bytes);
        match error {
            PushError::Body(cause) => {
                // The error quotes the unreadable input, which may be a log line.
                self.discard(sender, error.reason().label(), 1, bytes, &shorten(without_quoted(&cause.to_string())));
            }
            // Agents retry these, so no line is discarded.
            PushError::Aborted(text) => self.log_rejection(sender, "broken_off", 0, bytes, text),
            PushError::Busy(text) => self.log_rejection(sender, "busy", 0, bytes, text),
            PushError::Unavailable(text) => self.log_rejection(sender, "unavailable", 0, bytes, text),
            // These were counted where their lines were rejected.
            PushError::Rejected(_) | PushError::Limited(_) | PushError::TooLarge(_) | PushError::Blocked(_) => {}
        }
    }

    /// Logs the rejections that are still waiting for their line.
    pub(crate) fn finish(&self) {
        self.log.finish();
    }
}
