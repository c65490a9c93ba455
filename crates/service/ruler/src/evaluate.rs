//! One evaluation of a rule group: runs the queries, advances the alerts and collects the recorded samples.

use std::{collections::BTreeSet, time::Instant};

use futures::{StreamExt, stream};
use skald_model::Labels;
use skald_rules::{
    AlertingRule, Environment, Notification, Notifications, QueryResults, RecordingRule, Sample, TEMPLATE_QUERIES_MAX,
};

use crate::{
    frontend::QueryError,
    group::{Compiled, Group, Health},
    remote::{Recorded, STALE},
    shared::Shared,
};

/// Number of a group's rules that are evaluated concurrently. Their order does not matter, because no rule can read the
/// samples that another records.
const RULE_CONCURRENCY: usize = 8;

/// State that a rule keeps between evaluations, in addition to its alerts.
#[derive(Default)]
pub(crate) struct RuleMemo {
    notices: Notifications,
    /// The series of the last evaluation.
    series: BTreeSet<Labels>,
}

/// Output of an evaluation.
#[derive(Default)]
pub(crate) struct Outcome {
    /// Notifications for the Alertmanagers, each with the query of its rule.
    pub(crate) notices: Vec<(Notification, String)>,
    pub(crate) recorded: Vec<Recorded>,
    /// True if the alerts changed in more than their values, so that their state should be saved.
    pub(crate) changed: bool,
}

impl Group {
    /// Evaluates every rule at the instant `time`.
    pub(crate) async fn evaluate(&self, shared: &Shared, memos: &mut [RuleMemo], time: i64) -> Outcome {
        let started = Instant::now();
        let limits = shared.limits.for_tenant(&self.key.tenant);
        let delay = self.definition.query_offset.unwrap_or(limits.ruler_evaluation_delay_duration);
        let query_time = time - delay.as_nanos();
        let evaluations: Vec<_> = (memos.iter_mut().enumerate())
            .map(|(index, memo)| self.rule(shared, memo, index, time, query_time))
            .collect();
        let outcomes = stream::iter(evaluations).buffered(RULE_CONCURRENCY).collect::<Vec<_>>().await;
        let mut all = Outcome::default();
        for outcome in outcomes {
            all.notices.extend(outcome.notices);
            all.recorded.extend(outcome.recorded);
            all.changed |= outcome.changed;
        }
        let mut status = self.status.lock();
        (status.evaluated, status.duration) = (time, started.elapsed());
        self.metrics.evaluated(time, status.duration);
        all
    }

    /// Evaluates one rule and records its status.
    async fn rule(&self, shared: &Shared, memo: &mut RuleMemo, index: usize, time: i64, query_time: i64) -> Outcome {
        let started = Instant::now();
        let outcome = match &self.rules[index] {
            Compiled::Alerting(rule) => self.alerting(shared, memo, index, rule, time, query_time).await,
            Compiled::Recording(rule) => self.recording(shared, memo, index, rule, time, query_time).await,
        };
        let mut status = self.status.lock();
        let status = &mut status.rules[index];
        (status.evaluated, status.duration) = (time, started.elapsed());
        self.metrics.rule(status.duration, outcome.is_ok());
        match outcome {
            Ok(outcome) => {
                (status.health, status.last_error) = (Health::Ok, String::new());
                outcome
            }
            Err(error) => {
                let rule = self.definition.rules[index].name();
                tracing::warn!(group = %self.key, rule, error, "a rule cannot be evaluated");
                (status.health, status.last_error) = (Health::Failed, error);
                Outcome::default()
            }
        }
    }

    async fn query(&self, shared: &Shared, index: usize, query: &str, at: i64) -> Result<Vec<Sample>, QueryError> {
        let _permit = shared.queries.acquire().await;
        shared.frontend.instant(&self.key.tenant, self.definition.rules[index].name(), query, at).await
    }

    async fn alerting(
        &self,
        shared: &Shared,
        memo: &mut RuleMemo,
        index: usize,
        rule: &AlertingRule,
        time: i64,
        query_time: i64,
    ) -> Result<Outcome, String> {
        let expr = &self.definition.rules[index].expr;
        let samples = self.query(shared, index, expr, query_time).await.map_err(|error| error.to_string())?;
        let mut query_results = QueryResults::new();
        let found = loop {
            let environment = Environment {
                external_labels: &shared.config.external_labels,
                external_url: &shared.config.external_url,
                now: time,
                query_results: &query_results,
            };
            match rule.alerts(&samples, &environment) {
                Ok(found) => break found,
                Err(_) if query_results.len() >= TEMPLATE_QUERIES_MAX => {
                    return Err(format!("templates ask more than {TEMPLATE_QUERIES_MAX} queries"));
                }
                Err(query) => {
                    let result = self.query(shared, index, &query, query_time).await.map_err(|error| error.to_string());
                    query_results.insert(query, result);
                }
            }
        };
        let mut status = self.status.lock();
        let alerts = &mut status.rules[index].alerts;
        let changed = alerts.step(found, rule.pending_for, rule.keep_firing_for, time)?;
        let (limit, active) = (self.definition.limit, alerts.active().count());
        if limit > 0 && active > limit {
            alerts.clear();
            return Err(format!("exceeded limit of {limit} with {active} alerts"));
        }
        let resend = i64::try_from(shared.renewal.as_nanos()).unwrap_or(i64::MAX);
        let notices = memo.notices.due(alerts, self.interval_ns, resend, time);
        let recorded = memo.record(alerts.series(), time);
        let notices = notices.into_iter().map(|notice| (notice, expr.clone())).collect();
        Ok(Outcome { notices, recorded, changed })
    }

    async fn recording(
        &self,
        shared: &Shared,
        memo: &mut RuleMemo,
        index: usize,
        rule: &RecordingRule,
        time: i64,
        query_time: i64,
    ) -> Result<Outcome, String> {
        let expr = &self.definition.rules[index].expr;
        let samples = self.query(shared, index, expr, query_time).await.map_err(|error| error.to_string())?;
        let recorded = rule.recorded(&samples)?;
        let limit = self.definition.limit;
        if limit > 0 && recorded.len() > limit {
            return Err(format!("exceeded limit of {limit} with {} series", recorded.len()));
        }
        Ok(Outcome { recorded: memo.record(recorded, time), ..Outcome::default() })
    }
}

impl RuleMemo {
    /// Returns the samples to write at `time`: `samples`, plus a staleness marker for each series that has disappeared.
    fn record(&mut self, samples: Vec<Sample>, time: i64) -> Vec<Recorded> {
        let time_ms = time / 1_000_000;
        let mut ended = std::mem::take(&mut self.series);
        let mut recorded = Vec::with_capacity(samples.len());
        for Sample { labels, value } in samples {
            ended.remove(&labels);
            self.series.insert(labels.clone());
            recorded.push(Recorded { labels, value, time_ms });
        }
        let end = |labels| Recorded { labels, value: f64::from_bits(STALE), time_ms };
        recorded.extend(ended.into_iter().map(end));
        recorded
    }
}
