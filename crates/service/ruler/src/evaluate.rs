//! One evaluation of a rule group: runs the queries, advances the alerts and collects the recorded samples.

use std::{collections::BTreeSet, time::Instant};

use futures::{StreamExt, stream};
use skald_model::Labels;
use skald_rules::{AlertingRule, Answers, Notice, Notices, RecordingRule, Sample, Surroundings};

use crate::{
    frontend::QueryError,
    group::{Compiled, Group, Health},
    remote::{Recorded, STALE},
    shared::Shared,
};

/// Rules of one group whose queries are asked at the same time. Nothing a rule records can be read by
/// another, so their order does not matter.
const RULES_AT_ONCE: usize = 8;

/// Queries that the templates of one rule may ask in one evaluation.
const TEMPLATE_QUERIES_MAX: usize = 100;

/// What a rule keeps from one evaluation to the next beside its alerts.
#[derive(Default)]
pub(crate) struct Memory {
    notices: Notices,
    /// The series of the last evaluation.
    series: BTreeSet<Labels>,
}

/// What an evaluation leads to.
#[derive(Default)]
pub(crate) struct Outcome {
    /// What Alertmanagers must hear, each with the query behind it.
    pub(crate) notices: Vec<(Notice, String)>,
    pub(crate) recorded: Vec<Recorded>,
    /// More than values changed: the alerts are worth writing down.
    pub(crate) changed: bool,
}

impl Group {
    /// Evaluates every rule for the instant `time`.
    pub(crate) async fn evaluate(&self, shared: &Shared, memories: &mut [Memory], time: i64) -> Outcome {
        let begun = Instant::now();
        let limits = shared.limits.for_tenant(&self.key.tenant);
        let delay = self.definition.query_offset.unwrap_or(limits.ruler_evaluation_delay_duration);
        let queried = time - delay.as_nanos();
        let works: Vec<_> = (memories.iter_mut().enumerate())
            .map(|(index, memory)| self.rule(shared, memory, index, time, queried))
            .collect();
        let outcomes = stream::iter(works).buffered(RULES_AT_ONCE).collect::<Vec<_>>().await;
        let mut all = Outcome::default();
        for outcome in outcomes {
            all.notices.extend(outcome.notices);
            all.recorded.extend(outcome.recorded);
            all.changed |= outcome.changed;
        }
        let mut status = self.status.lock();
        (status.evaluated, status.took) = (time, begun.elapsed());
        self.metrics.evaluated(time, status.took);
        all
    }

    /// Evaluates one rule and notes how it went.
    async fn rule(&self, shared: &Shared, memory: &mut Memory, index: usize, time: i64, queried: i64) -> Outcome {
        let begun = Instant::now();
        let outcome = match &self.rules[index] {
            Compiled::Alerting(rule) => self.alerting(shared, memory, index, rule, time, queried).await,
            Compiled::Recording(rule) => self.recording(shared, memory, index, rule, time, queried).await,
        };
        let mut status = self.status.lock();
        let status = &mut status.rules[index];
        (status.evaluated, status.took) = (time, begun.elapsed());
        self.metrics.rule(status.took, outcome.is_ok());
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
        memory: &mut Memory,
        index: usize,
        rule: &AlertingRule,
        time: i64,
        queried: i64,
    ) -> Result<Outcome, String> {
        let expr = &self.definition.rules[index].expr;
        let samples = self.query(shared, index, expr, queried).await.map_err(|error| error.to_string())?;
        let mut answers = Answers::new();
        let found = loop {
            let around = Surroundings {
                external_labels: &shared.config.external_labels,
                external_url: &shared.config.external_url,
                now: time,
                answers: &answers,
            };
            match rule.found(&samples, &around) {
                Ok(found) => break found,
                Err(_) if answers.len() >= TEMPLATE_QUERIES_MAX => {
                    return Err(format!("templates ask more than {TEMPLATE_QUERIES_MAX} queries"));
                }
                Err(query) => {
                    let answer = self.query(shared, index, &query, queried).await.map_err(|error| error.to_string());
                    answers.insert(query, answer);
                }
            }
        };
        let mut status = self.status.lock();
        let alerts = &mut status.rules[index].alerts;
        let changed = alerts.step(found, rule.hold, rule.keep, time)?;
        let (limit, active) = (self.definition.limit, alerts.active().count());
        if limit > 0 && active > limit {
            alerts.clear();
            return Err(format!("exceeded limit of {limit} with {active} alerts"));
        }
        let resend = i64::try_from(shared.renewal.as_nanos()).unwrap_or(i64::MAX);
        let notices = memory.notices.due(alerts, self.interval_ns, resend, time);
        let recorded = memory.record(alerts.series(), time);
        let notices = notices.into_iter().map(|notice| (notice, expr.clone())).collect();
        Ok(Outcome { notices, recorded, changed })
    }

    async fn recording(
        &self,
        shared: &Shared,
        memory: &mut Memory,
        index: usize,
        rule: &RecordingRule,
        time: i64,
        queried: i64,
    ) -> Result<Outcome, String> {
        let expr = &self.definition.rules[index].expr;
        let samples = self.query(shared, index, expr, queried).await.map_err(|error| error.to_string())?;
        let recorded = rule.recorded(&samples)?;
        let limit = self.definition.limit;
        if limit > 0 && recorded.len() > limit {
            return Err(format!("exceeded limit of {limit} with {} series", recorded.len()));
        }
        Ok(Outcome { recorded: memory.record(recorded, time), ..Outcome::default() })
    }
}

impl Memory {
    /// The samples to write for `time`: those given, and the end of series that were there before.
    fn record(&mut self, samples: Vec<Sample>, time: i64) -> Vec<Recorded> {
        let time_ms = time / 1_000_000;
        let mut gone = std::mem::take(&mut self.series);
        let mut recorded = Vec::with_capacity(samples.len());
        for Sample { labels, value } in samples {
            gone.remove(&labels);
            self.series.insert(labels.clone());
            recorded.push(Recorded { labels, value, time_ms });
        }
        let end = |labels| Recorded { labels, value: f64::from_bits(STALE), time_ms };
        recorded.extend(gone.into_iter().map(end));
        recorded
    }
}
