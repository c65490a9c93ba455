//! The result of one evaluation, and its effect on a rule's alerts and series.

use std::{collections::BTreeSet, sync::Arc};

use skald_model::Labels;
use skald_template::Sample;

use crate::{AlertSample, AlertSet, AlertState, Rule, state::Progress};

/// The result of evaluating one rule.
#[derive(Clone, Debug)]
pub enum RuleResult {
    /// The alerts whose condition holds.
    Alerts(Vec<AlertSample>),
    /// The samples of a recording rule.
    Samples(Vec<Sample>),
    /// The rule is at fault, so repeating the evaluation is useless.
    Rejected(String),
    /// The query path failed. The evaluation is repeated later.
    Unavailable(String),
}

/// The effect of an evaluation.
#[derive(Debug, Default)]
pub struct Effect {
    /// Samples to record.
    pub samples: Vec<Sample>,
    /// Series to mark as stale.
    pub ended: BTreeSet<Labels>,
    /// True if the state should be saved at once.
    pub changed: bool,
}

impl RuleResult {
    /// Adds the firing ones of `alerts` that the result lacks, so that the result ends none.
    pub fn keep_firing(&mut self, alerts: &AlertSet) {
        let Self::Alerts(found) = self else { return };
        let present: BTreeSet<Labels> = found.iter().map(|sample| sample.labels.clone()).collect();
        for alert in alerts.iter().filter(|alert| alert.state == AlertState::Firing && !present.contains(&alert.labels))
        {
            let (labels, annotations) = (alert.labels.clone(), alert.annotations.clone());
            found.push(AlertSample { labels, annotations, value: alert.value });
        }
    }

    /// Applies the result for `time`. `series` are those that the rule recorded last. An error changes nothing.
    pub(super) fn apply(
        self,
        rule: &Rule,
        limit: usize,
        time: i64,
        progress: &mut Progress,
        series: &mut BTreeSet<Labels>,
    ) -> Result<Effect, String> {
        let mut effect = Effect::default();
        let before = progress.alerts.state();
        match self {
            Self::Rejected(error) | Self::Unavailable(error) => return Err(error),
            Self::Alerts(found) => {
                let mut alerts = progress.alerts.as_ref().clone();
                effect.changed =
                    alerts.step(found, rule.pending_for.as_nanos(), rule.keep_firing_for.as_nanos(), time)?;
                check_limit(limit, alerts.active().count(), "alerts")?;
                alerts.set_absent_at(time, progress.succeeded);
                effect.samples = alerts.series();
                effect.ended = labels_of(&progress.alerts.series());
                progress.alerts = Arc::new(alerts);
            }
            Self::Samples(samples) => {
                check_limit(limit, samples.len(), "series")?;
                effect.ended = std::mem::replace(series, labels_of(&samples));
                effect.samples = samples;
            }
        }
        for sample in &effect.samples {
            effect.ended.remove(&sample.labels);
        }
        // Without a first save, the next ruler could not tell what it has missed.
        effect.changed |= progress.succeeded == 0;
        progress.note_result(rule, time);
        progress.log.note_success(time, before, progress.alerts.state());
        Ok(effect)
    }
}

fn check_limit(limit: usize, count: usize, kind: &str) -> Result<(), String> {
    if limit > 0 && count > limit { Err(format!("exceeded limit of {limit} with {count} {kind}")) } else { Ok(()) }
}

fn labels_of(samples: &[Sample]) -> BTreeSet<Labels> {
    samples.iter().map(|sample| sample.labels.clone()).collect()
}
