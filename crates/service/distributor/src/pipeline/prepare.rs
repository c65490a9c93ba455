//! The steps between parsing and replication, which all protocols share: rules, validation, limits and encoding.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use skald_http_formats::push::{PushBody, PushStream, UnreadableEntries};
use skald_ingestion::{Cardinality, Rule};
use skald_limits::{Limits, RuleAction};
use skald_usage::{Amount, Refusal};

use super::{expiry::Expiry, tenant_rules::TenantRules};
use crate::{
    admission::{self, Context, Numbering, RuleLevels, StreamRates, Truncation, footprint},
    delivery::Prepared,
    push::{
        Push, PushError, Reason, RejectionEvent, Rejections,
        excerpt::{shorten, without_quoted},
    },
    quota::Quota,
    report::{Metrics, Reporter},
    rules::label_set,
    tenants::PerTenant,
};

/// Turns parsed pushes into encoded rows.
pub(crate) struct Preparer {
    rules: TenantRules,
    stream_rates: StreamRates,
    cardinalities: PerTenant<Cardinality>,
    quota: Quota,
    numbering: Numbering,
    /// `None` while retention is disabled.
    expiry: Option<Expiry>,
    metrics: Arc<Metrics>,
    reporter: Reporter,
}

impl Preparer {
    pub(crate) fn new(
        rules: TenantRules,
        quota: Quota,
        expiry: Option<Expiry>,
        metrics: Arc<Metrics>,
        reporter: Reporter,
    ) -> Self {
        Self {
            rules,
            stream_rates: StreamRates::default(),
            cardinalities: PerTenant::default(),
            quota,
            numbering: Numbering::default(),
            expiry,
            metrics,
            reporter,
        }
    }

    /// Returns the rows to store, and the rejected entries by their positions in `body`. Lines that a rule drops are in
    /// neither.
    pub(crate) fn prepare(&self, push: &Push, body: &PushBody<'_>) -> Result<(Prepared, Rejections), PushError> {
        push.memory.reserve(footprint::of_admission(&body.streams, &push.limits)?)?;
        let rules = self.rules.of(push)?;
        let rules: &[Rule] = rules.as_deref().map_or(&[], |rules| &rules[..]);
        let truncation = Truncation::new(&push.limits, body.origin);
        if rules.is_empty() && !body.streams.iter().any(|stream| truncation.applies_to(stream)) {
            return self.admit(push, &body.streams, &[], body);
        }
        let mut output = self.rules.apply(push, rules, body)?;
        // After the rules, which might not recognise a secret that is cut in two.
        let truncated = truncation.apply(&mut output.streams, &push.memory)?;
        if Increment::of(push) == Increment::AmongPushed {
            output.increment_timestamps(&body.streams);
        }
        push.tally.add(RejectionEvent { rows: std::mem::take(&mut output.drops), total: None });
        let (prepared, mut rejections) = self.admit(push, &output.streams, &output.levels, body)?;
        // Counted only now, because a push above a rate limit comes again.
        for (rule, effect) in rules.iter().zip(&output.effects) {
            self.metrics.rule(&push.sender.tenant, &rule.name, effect);
        }
        self.metrics.truncated(&push.sender.tenant, truncated);
        rejections.restore_positions(&output.positions);
        Ok((prepared, rejections))
    }

    /// Admits `streams`, which are those of `body` after the rules.
    fn admit(
        &self,
        push: &Push,
        streams: &[PushStream<'_>],
        rule_levels: &[RuleLevels],
        body: &PushBody<'_>,
    ) -> Result<(Prepared, Rejections), PushError> {
        let increment_duplicate_timestamp = Increment::of(push) == Increment::AmongKept;
        let adjusted = (increment_duplicate_timestamp != push.limits.increment_duplicate_timestamp)
            .then(|| Limits { increment_duplicate_timestamp, ..Limits::clone(&push.limits) });
        let cardinality = self.cardinality(push);
        let context = Context {
            tenant: &push.sender.tenant,
            limits: adjusted.as_ref().unwrap_or(&push.limits),
            rates: &self.stream_rates,
            cardinality: cardinality.as_deref(),
            now: push.now,
            accepted: push.accepted,
            origin: body.origin,
            rule_levels,
        };
        let mut admitted = admission::admit(streams, reject_unreadable(push, &body.unread), context);
        let charged = self.quota.charge(push, &admitted);
        tally_rejections(push, streams, &admitted.rejections, charged.is_ok());
        let ticket = charged
            .inspect_err(|error| push.tally.fail_streams(error.reason(), error.log_text(), &admitted.streams))?;
        self.metrics.admitted(&push.sender.tenant, &admitted);
        self.reporter.undated(&push.sender, body.undated, push.now);
        let rejections = std::mem::take(&mut admitted.rejections);
        if admitted.is_empty() {
            return Ok((Prepared::default(), rejections));
        }
        let mut streams = std::mem::take(&mut admitted.streams);
        let (number, batches) = admitted.encode(&self.numbering, push.now);
        if let Some(expiry) = &self.expiry {
            expiry.count(push, &batches, &mut streams);
        }
        Ok((Prepared { number, batches, streams, ticket, ..Prepared::default() }, rejections))
    }

    /// Returns the tenant's counts of label values, or `None` if it does not demote labels with many values.
    fn cardinality(&self, push: &Push) -> Option<Arc<Mutex<Cardinality>>> {
        if push.limits.demote_labels.max_values == 0 {
            return None;
        }
        let distributors = self.quota.distributors();
        let cardinality = self.cardinalities.get(&push.sender.tenant, push.now);
        cardinality.lock().refresh(&push.limits, distributors, push.now);
        Some(cardinality)
    }
}

fn reject_unreadable(push: &Push, unread: &UnreadableEntries) -> Rejections {
    let mut rejections = Rejections::default();
    if !unread.is_empty() {
        // Unreadable entries belong to no stream.
        rejections.add(usize::MAX, Reason::Unreadable, unread.entries, unread.bytes, || {
            push.without_secrets(unread.to_string())
        });
    }
    rejections
}

/// Adds an event for each reason why entries of `streams` are rejected.
///
/// Unless the push `is_charged`, its quota has rejected it as a whole. The metrics and the log then name only that cause.
fn tally_rejections(push: &Push, streams: &[PushStream<'_>], rejections: &Rejections, is_charged: bool) {
    for mut total in rejections.counts().iter().cloned() {
        let reason = total.reason;
        let mut amounts = BTreeMap::<usize, Amount>::new();
        for (stream, entries, _) in rejections.ranges().filter(|range| range.2 == reason) {
            let entries = &streams[stream].entries[entries];
            let bytes = entries.iter().map(|entry| entry.line.len() as u64).sum();
            *amounts.entry(stream).or_default() += Amount::of_lines(entries.len() as u64, bytes);
        }
        let mut rows = Vec::from_iter(amounts.into_iter().map(|(stream, amount)| {
            let refusal = match reason {
                Reason::MissingLabels => Refusal::new(reason),
                _ => Refusal::of_stream(reason, &label_set(&streams[stream].labels, &push.limits)),
            };
            (refusal.retryable(is_charged && reason == Reason::PerStreamRateLimit), amount)
        }));
        if reason == Reason::Unreadable {
            rows.push((Refusal::new(reason), Amount::of_lines(total.entries, total.bytes)));
            // Parser errors quote their input, which may be a log line.
            total.example = format!("cannot parse {}", shorten(without_quoted(&total.example)));
        }
        push.tally.add(RejectionEvent { rows, total: is_charged.then_some(total) });
    }
}

/// The neighbours by which `increment_duplicate_timestamp` shifts a line. They must be the same in a retry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Increment {
    /// None: the setting is off, or the source may repeat a line in another batch.
    Never,
    /// The lines that the rules keep.
    AmongKept,
    /// All lines of the push, because a throttle keeps other lines at each distributor.
    AmongPushed,
}

impl Increment {
    fn of(push: &Push) -> Self {
        if !push.limits.increment_duplicate_timestamp || push.is_replayable {
            Self::Never
        } else if push.limits.ingestion_rules.iter().any(|rule| rule.action == RuleAction::Throttle) {
            Self::AmongPushed
        } else {
            Self::AmongKept
        }
    }
}
