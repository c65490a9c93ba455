//! The steps between parsing and replication, which all protocols share: rules, validation, limits and encoding.

use std::sync::Arc;

use skald_http_formats::push::{PushBody, PushStream, UnreadableEntries};
use skald_ingestion::{Deferral, GrowthError, Rule, Rules};
use skald_limits::{IngestionRateStrategy, Limits, ShardStreams};
use skald_model::Timestamp;

use crate::{
    Distributor,
    admission::{self, Admitted, Context},
    catch_up::Ticket,
    excerpt::{shorten, without_quoted},
    push::{BLOCKED, Prepared, Push, PushError, RejectedLines},
    rejection::{Count, Reason, Rejections},
    rules::{self, Ruled},
    sender::Sender,
};

/// The settings that determine the catch-up rate.
const CATCH_UP_SETTINGS: &str = "limits_config.ingestion_rate_mb and limits_config.catch_up.rate_factor";

impl Distributor {
    /// Returns the rows to store, and the rejected entries by their positions in `body`. Lines that a rule drops are in
    /// neither.
    pub(crate) fn prepare(&self, push: &Push, body: &PushBody<'_>) -> Result<(Prepared, Rejections), PushError> {
        let Some(rules) = self.rules_of(push)? else { return self.admit(push, &body.streams, &body.unread) };
        let ruled = self.apply_rules(push, &rules, &body.streams)?;
        let (prepared, mut rejections) = self.admit(push, &ruled.streams, &body.unread)?;
        // Counted only now, because a push above a rate limit comes again.
        for (rule, effect) in rules.iter().zip(&ruled.effects) {
            self.metrics.rule(&push.sender.tenant, &rule.name, effect);
        }
        rejections.restore_positions(&ruled.positions);
        Ok((prepared, rejections))
    }

    fn rules_of(&self, push: &Push) -> Result<Option<Arc<Rules>>, PushError> {
        if push.limits.ingestion_rules.is_empty() {
            return Ok(None);
        }
        // Going on without the rules could store secrets.
        self.rules.get(&push.limits).map(Some).map_err(|problems| PushError::Unavailable(problems.join("\n")))
    }

    fn apply_rules<'a>(
        &self,
        push: &'a Push,
        rules: &[Rule],
        streams: &'a [PushStream<'a>],
    ) -> Result<Ruled<'a>, PushError> {
        let (throttle, max) = (self.throttles.get(&push.sender.tenant, push.now), self.body_bytes_max);
        let ruled = rules::apply(rules, streams, &push.limits, &throttle, max).map_err(|GrowthError| {
            let text = format!(
                "the replacements of limits_config.ingestion_rules add more than {max} bytes to the push (see distributor.max_recv_msg_size), send smaller batches"
            );
            let sizes = streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len() as u64);
            let (lines, bytes) = (sizes.clone().count() as u64, sizes.sum());
            self.discard(&push.sender, Reason::RuleGrowth.label(), lines, bytes, &text);
            PushError::OverBurst(text)
        })?;
        push.reserve_more(ruled.bytes)?;
        Ok(ruled)
    }

    fn admit(
        &self,
        push: &Push,
        streams: &[PushStream<'_>],
        unread: &UnreadableEntries,
    ) -> Result<(Prepared, Rejections), PushError> {
        let replayable = push.is_replayable.then(|| independent_of_batching(&push.limits));
        let (sender, limits, now) = (&push.sender, replayable.as_ref().unwrap_or(&push.limits), push.now);
        let mut rejections = Rejections::default();
        if !unread.is_empty() {
            // Unreadable entries belong to no stream.
            let text = || push.without_secrets(unread.to_string());
            rejections.add(usize::MAX, Reason::Unreadable, unread.entries, unread.bytes, text);
        }
        let cardinality = (limits.demote_labels.max_values > 0).then(|| {
            let (cardinality, distributors) =
                (self.cardinalities.get(&sender.tenant, now), self.healthy_distributors());
            cardinality.lock().refresh(limits, distributors, now);
            cardinality
        });
        let (tenant, rates, cardinality) = (&sender.tenant, &self.stream_rates, cardinality.as_deref());
        let mut admitted = admission::admit(streams, rejections, Context { tenant, limits, rates, cardinality, now });
        self.check_blocked(sender, limits, now, &admitted)?;
        let ticket = self.check_rates(sender, limits, now, &admitted)?;
        self.metrics.admitted(tenant, &admitted);
        for Count { reason, entries, bytes, example } in admitted.rejections.counts() {
            // Parser errors quote their input, which may be a log line.
            let example = match reason {
                Reason::Unreadable => format!("cannot parse {}", shorten(without_quoted(example))),
                _ => example.clone(),
            };
            self.metrics.discarded(&sender.tenant, reason.label(), *entries, *bytes);
            self.log_rejection(sender, reason.log_label(), *entries, *bytes, &example);
        }
        let rejections = std::mem::take(&mut admitted.rejections);
        if admitted.is_empty() {
            return Ok((Prepared::default(), rejections));
        }
        let (number, batches) = admitted.encode(&self.numbering, now);
        Ok((Prepared { number, batches, ticket }, rejections))
    }

    fn check_blocked(
        &self,
        sender: &Arc<Sender>,
        limits: &Limits,
        now: Timestamp,
        admitted: &Admitted,
    ) -> Result<(), PushError> {
        let until = match limits.block_ingestion_until.parse::<jiff::Timestamp>() {
            Ok(until) if until.as_nanosecond() > i128::from(now.as_nanos()) => until,
            _ => return Ok(()),
        };
        let tenant = &sender.tenant;
        let text = format!("ingestion blocked for user '{tenant}' until '{until}' with status code '{BLOCKED}'");
        self.discard(sender, Reason::Blocked.label(), admitted.lines, admitted.bytes, &text);
        let lines = admitted.lines + admitted.rejections.lines();
        Err(PushError::Blocked(RejectedLines { partial: false, lines, text }))
    }

    /// Charges fresh lines to the tenant's rate limit, and backlog to its catch-up rate. Returns a ticket for backlog.
    fn check_rates(
        &self,
        sender: &Arc<Sender>,
        limits: &Limits,
        now: Timestamp,
        admitted: &Admitted,
    ) -> Result<Option<Ticket>, PushError> {
        let mut rate = limits.ingestion_rate_bytes();
        if limits.ingestion_rate_strategy == IngestionRateStrategy::Global {
            rate /= self.healthy_distributors().max(1) as f64;
        }
        let (tenant, burst) = (&sender.tenant, limits.ingestion_burst_bytes());
        let (lines, bytes) = (admitted.lines, admitted.bytes);
        let reject = |error: fn(String) -> PushError, limit: String, advice: &str| {
            let text = format!(
                "ingestion rate limit exceeded for user {tenant} ({limit}) while attempting to ingest '{lines}' lines totaling '{bytes}' bytes{advice}"
            );
            self.discard(sender, Reason::RateLimited.label(), lines, bytes, &text);
            error(text)
        };
        let limited = |rate: f64, settings: &str| {
            let advice = ", reduce log volume or contact your Skald administrator to see if the limit can be increased";
            reject(PushError::Limited, format!("limit: {} bytes/sec, see {settings}", rate as u64), advice)
        };
        if bytes as f64 > burst {
            let limit = format!("burst: {} bytes, see limits_config.ingestion_burst_size_mb", burst as u64);
            return Err(reject(PushError::OverBurst, limit, ": so much at once is never taken, send smaller batches"));
        }
        let (backlog, backlog_rate) = (admitted.backlog(), rate * limits.catch_up.rate_factor);
        let ticket = match backlog.map(|backlog| self.catch_up.enter(tenant, backlog, backlog_rate, burst)).transpose()
        {
            Ok(ticket) => ticket,
            Err(Deferral::RateTooLow) => return Err(limited(backlog_rate, CATCH_UP_SETTINGS)),
            // Not 429, after which some agents drop the lines.
            Err(Deferral::QueueFull) => {
                let text = format!("too many pushes of old lines are waiting (see {CATCH_UP_SETTINGS}), try again");
                return Err(PushError::Busy(text));
            }
        };
        match self.tenant_rates.allow(tenant, rate, burst, now, bytes - backlog.map_or(0, |backlog| backlog.bytes)) {
            true => Ok(ticket),
            false => Err(limited(rate, "limits_config.ingestion_rate_mb")),
        }
    }
}

/// Returns `limits` without the options that make a row depend on its neighbours or on the stream's current rate.
fn independent_of_batching(limits: &Limits) -> Limits {
    Limits { shard_streams: ShardStreams { enabled: false }, increment_duplicate_timestamp: false, ..limits.clone() }
}
