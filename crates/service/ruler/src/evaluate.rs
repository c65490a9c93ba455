//! One evaluation of one rule: runs its query and renders its templates.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use futures::{StreamExt, stream};
use skald_logql::Budget;
use skald_memory::{Owner, Part};
use skald_rules::{
    AlertSample, Evaluation, LineQuery, LineResults, LogLine, RuleResult, TEMPLATE_ERROR, TEMPLATE_QUERIES_MAX,
    latest_lines, log_line,
};
use tokio::time::timeout_at;

use crate::{
    frontend::{Query, QueryError},
    group::Group,
    render::{Rendered, Rendering},
    shared::Shared,
};

/// Time for reading the lines of a rule's alerts. An alert without its lines is better than a late one.
const LINES_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of a rule's queries for lines that run at once.
const LINE_QUERIES_AT_ONCE: usize = 4;

/// A finished evaluation.
pub(crate) struct Evaluated {
    pub(crate) evaluation: Evaluation,
    /// The evaluation time minus the group's offset.
    pub(crate) query_time: i64,
    pub(crate) duration: Duration,
    pub(crate) result: RuleResult,
    /// Says that the result may lack lines.
    pub(crate) warning: Option<String>,
}

impl Group {
    /// Evaluates a rule. The order of rules does not matter, because none can read the samples that another records.
    pub(crate) async fn evaluate(self: &Arc<Self>, shared: &Shared, evaluation: Evaluation) -> Evaluated {
        let started = Instant::now();
        let limits = shared.limits.for_tenant(&self.key.tenant);
        let rule = &self.definition.rules[evaluation.rule];
        let budget = Budget::within(shared.memory.share_for(Part::Queries, Owner::named(&self.key.tenant)), u64::MAX);
        let warning = OnceLock::new();
        let query = Query {
            tenant: &self.key.tenant,
            rule: rule.name(),
            text: &rule.expr,
            time: evaluation.time - shared.query_offset(&self.key.tenant, &self.definition),
            start: None,
            timeout: limits.query_timeout.0,
            usual_duration: self.usual_duration(evaluation.rule),
            budget: &budget,
            warning: &warning,
        };
        let result = run(shared, Arc::clone(self), evaluation, query).await;
        let result = result.unwrap_or_else(|error| match error {
            QueryError::Rejected(reason) => RuleResult::Rejected(reason),
            QueryError::Unavailable(_) => RuleResult::Unavailable(error.to_string()),
        });
        Evaluated {
            evaluation,
            query_time: query.time,
            duration: started.elapsed(),
            result,
            warning: warning.get().cloned(),
        }
    }
}

async fn run(
    shared: &Shared,
    group: Arc<Group>,
    evaluation: Evaluation,
    query: Query<'_>,
) -> Result<RuleResult, QueryError> {
    let samples = shared.frontend.instant(query).await?.into();
    let mut rendering =
        Rendering { group, evaluation, samples, query_results: Arc::default(), lines: None, query_time: query.time };
    let mut failure: Option<QueryError> = None;
    loop {
        let text = match (shared.renderer.render(rendering.clone()).await?, &failure) {
            // With other labels it would be another alert, and the one that fires would resolve.
            (Rendered::Done(RuleResult::Alerts(found)), Some(error)) if found.iter().any(has_failed_label) => {
                return Err(error.clone());
            }
            (Rendered::Done(result), _) => return Ok(result),
            (Rendered::NeedsQuery(text), _) => text,
            (Rendered::NeedsLines(queries), _) => {
                rendering.lines = Some(Arc::new(read_lines(shared, query, queries).await));
                continue;
            }
        };
        query.reserve(0, text.len())?;
        if rendering.query_results.len() >= TEMPLATE_QUERIES_MAX {
            return Err(QueryError::Rejected(format!("templates ask more than {TEMPLATE_QUERIES_MAX} queries")));
        }
        let result = match &failure {
            // The page does not wait for each further query to time out.
            Some(error) => Err(error.clone()),
            None => shared.frontend.instant(Query { text: &text, ..query }).await,
        };
        if let Err(error @ QueryError::Unavailable(_)) = &result {
            failure = Some(error.clone());
        }
        Arc::make_mut(&mut rendering.query_results).insert(text, result.map_err(|error| error.to_string()));
    }
}

async fn read_lines(shared: &Shared, of_rule: Query<'_>, queries: Vec<LineQuery>) -> LineResults {
    let deadline = tokio::time::Instant::now() + LINES_TIMEOUT;
    let reads = stream::iter(queries).map(|LineQuery { sample, text, start, end }| async move {
        let query = Query { text: &text, start: Some(start), time: end, ..of_rule };
        // The rest of the annotation is still worth sending, so a failure takes the place of the lines.
        let lines = match timeout_at(deadline, shared.frontend.lines(query)).await {
            Ok(Ok(lines)) => lines,
            Ok(Err(error)) => vec![notice(end, &error.to_string())],
            Err(_) => vec![notice(end, &format!("no answer within {LINES_TIMEOUT:?}"))],
        };
        (sample, lines)
    });
    latest_lines(reads.buffered(LINE_QUERIES_AT_ONCE).collect::<Vec<_>>().await)
}

fn notice(time: i64, reason: &str) -> LogLine {
    log_line(time, &format!("<the lines cannot be read: {reason}>"), std::iter::empty())
}

fn has_failed_label(alert: &AlertSample) -> bool {
    alert.labels.iter().any(|(_, value)| value.starts_with(TEMPLATE_ERROR))
}
