//! A human-readable description of a query's execution.

use skald_logql::{
    Optimizations, QueryError,
    analysis::{LineConditions, filters_of},
    stage::{SearchCondition, Step},
    syntax::ast::{Expr, LogExpr, MetricExpr},
};
use skald_model::{Direction, LineCondition, Timestamp};

use super::{Distribution, LineUse, Merge};
use crate::eval::{LogEvaluator, LogParams, MetricEvaluator, MetricParams};

/// A query split into its parts.
#[derive(Clone, Debug, PartialEq)]
pub struct Explanation {
    /// The expression over the parts' results, which appear as `#1`, `#2` and so on. Empty if the only part is the
    /// whole query.
    pub above: String,
    /// The parts that are evaluated over rows, from left to right. A query of only constants has none.
    pub parts: Vec<ExplainedLeaf>,
}

/// A part that is evaluated over the rows of one selector.
#[derive(Clone, Debug, PartialEq)]
pub struct ExplainedLeaf {
    /// The part's expression.
    pub query: String,
    /// The way the shards' results are merged, or `None` for a log query.
    pub merge: Option<Merge>,
    /// Canonical text of the selector and its stages.
    pub selector: String,
    /// Whether lines are read.
    pub lines: bool,
    /// The stages that read lines, and whether columns can serve them.
    pub line_use: LineUse,
    /// Whether structured metadata is read.
    pub metadata: bool,
    /// Condition that a line must meet, assuming that streams and metadata lack the filtered labels. Pages that cannot
    /// meet it are not read.
    pub condition: LineCondition,
    /// The steps of the pipeline.
    pub steps: Vec<Step>,
}

impl Explanation {
    /// Splits a query the same way as its execution does.
    ///
    /// # Errors
    /// A pattern, template or regular expression is invalid.
    pub fn of(expr: &Expr, optimizations: Optimizations) -> Result<Self, QueryError> {
        match expr {
            Expr::Log(log) => Ok(Self { above: String::new(), parts: vec![log_part(log, optimizations)?] }),
            Expr::Metric(metric) => {
                let distribution = Distribution::of(metric);
                let leaves = distribution.leaves().iter();
                let parts = leaves
                    .map(|leaf| metric_part(&leaf.expr, leaf.merge, optimizations))
                    .collect::<Result<Vec<_>, _>>()?;
                Ok(Self { above: above(&distribution.expr().to_string(), &parts), parts })
            }
        }
    }
}

fn log_part(log: &LogExpr, optimizations: Optimizations) -> Result<ExplainedLeaf, QueryError> {
    let (start, end) = (Timestamp(0), Timestamp(0));
    let params = LogParams { start, end, direction: Direction::Backward, limit: 0, interval_ns: 0 };
    let evaluator = LogEvaluator::with_optimizations(log, params, optimizations)?;
    Ok(ExplainedLeaf {
        query: log.to_string(),
        merge: None,
        selector: log.to_string(),
        lines: true,
        line_use: line_use(&filters_of(log), true, optimizations),
        metadata: true,
        condition: condition(log, optimizations),
        steps: evaluator.steps().to_vec(),
    })
}

fn metric_part(leaf: &MetricExpr, merge: Merge, optimizations: Optimizations) -> Result<ExplainedLeaf, QueryError> {
    let params = MetricParams { start: Timestamp(0), end: Timestamp(0), step_ns: 0, max_series: usize::MAX };
    let evaluator = MetricEvaluator::with_optimizations(&Expr::Metric(leaf.clone()), params, optimizations)?;
    let [need] = evaluator.needs() else {
        return Err(QueryError::Internal("a leaf reads more than one selector".to_owned()));
    };
    Ok(ExplainedLeaf {
        query: leaf.to_string(),
        merge: Some(merge),
        selector: need.text.clone(),
        lines: need.needs_lines,
        line_use: line_use(&need.selector, need.fields.is_some(), optimizations),
        metadata: need.needs_metadata,
        condition: condition(&need.selector, optimizations),
        steps: evaluator.steps(need.index).to_vec(),
    })
}

fn line_use(log: &LogExpr, has_fields: bool, optimizations: Optimizations) -> LineUse {
    if optimizations.are_on() { LineUse::of(log, has_fields) } else { LineUse::WholeOnRequest }
}

fn condition(log: &LogExpr, optimizations: Optimizations) -> LineCondition {
    if optimizations.are_off() {
        return LineCondition::Always;
    }
    let of_searches = SearchCondition::of(log).map(|searches| searches.on_lines_alone());
    LineConditions::of(log).given(&|_| false).and(of_searches.unwrap_or_default())
}

/// Returns the query with each part replaced by `#n`.
fn above(query: &str, parts: &[ExplainedLeaf]) -> String {
    if matches!(parts, [part] if part.query == query) {
        return String::new();
    }
    let (mut out, mut rest) = (String::new(), query);
    for (i, part) in parts.iter().enumerate() {
        // Each part prints the same inside the query as on its own, and parts are in left-to-right order.
        let Some((before, after)) = rest.split_once(part.query.as_str()) else { break };
        out.push_str(&format!("{before}#{}", i + 1));
        rest = after;
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_logql::stage::StepKind;

    fn explain(query: &str) -> Explanation {
        Explanation::of(&skald_logql::parse(query).unwrap(), Optimizations::On).unwrap()
    }

    #[test]
    fn expression_above_the_parts() {
        // Query, expression above the parts, parts.
        let table: &[(&str, &str, &[&str])] = &[
            ("{a=\"b\"} |= \"x\"", "", &["{a=\"b\"} |= \"x\""]),
            ("sum by (c) (rate({a=\"b\"}[1m]))", "", &["sum by (c)(rate({a=\"b\"}[1m]))"]),
            ("topk(3, rate({a=\"b\"}[1m]))", "topk(3,#1)", &["rate({a=\"b\"}[1m])"]),
            (
                "rate({a=\"b\"}[1m]) / sum(rate({a=\"b\"}[1m])) * 100",
                "((#1 / #2) * 100)",
                &["rate({a=\"b\"}[1m])", "sum(rate({a=\"b\"}[1m]))"],
            ),
            ("vector(1)", "vector(1.000000)", &[]),
        ];
        for (query, above, parts) in table {
            let explanation = explain(query);
            assert_eq!(explanation.above, *above, "{query}");
            let queries: Vec<&str> = explanation.parts.iter().map(|part| part.query.as_str()).collect();
            assert_eq!(queries, *parts, "{query}");
        }
    }

    #[test]
    fn the_stage_that_needs_whole_lines_is_named() {
        let cases = [
            ("{a=`b`} | unpack", LineUse::None),
            ("{a=`b`} |= `x` | json | c=`d`", LineUse::Fields("|= \"x\" | json".to_owned())),
            ("{a=`b`} |= `x` | unpack | c=`d`", LineUse::Fields("|= \"x\" | unpack".to_owned())),
            ("sum(rate({a=`b`} | json | c=~`.*` [1m]))", LineUse::None),
            ("sum by (c) (rate({a=`b`} | json | unpack [1m]))", LineUse::WholeForStage("| unpack".to_owned())),
        ];
        for (query, expect) in cases {
            assert_eq!(explain(query).parts[0].line_use, expect, "{query}");
        }
    }

    #[test]
    fn steps_match_execution() {
        // Pipeline of a count by `c`, and its steps.
        let table: &[(&str, &[&str])] = &[
            ("", &[]),
            ("| json", &["row | json (c)"]),
            (
                "| json | d=\"xyz\" |= \"e\"",
                &["column |= \"e\"", "hint (\"xyz\" or \"\\\\u00\") (d)", "row | json (c, d)", "row | d=\"xyz\""],
            ),
            (
                "| logfmt c | line_format \"x\" |= \"x\"",
                &["row | logfmt c=\"c\"", "row | line_format \"x\"", "row |= \"x\""],
            ),
        ];
        for (stages, expect) in table {
            let explanation = explain(&format!("sum by (c) (count_over_time({{a=\"b\"}} {stages} [1m]))"));
            let texts = explanation.parts[0].steps.iter().map(|Step { text, kind }| match kind {
                StepKind::Column => format!("column {text}"),
                StepKind::Hint { absent } => format!("hint {text} ({})", absent.join(", ")),
                StepKind::Row { labels: None } => format!("row {text}"),
                StepKind::Row { labels: Some(labels) } => format!("row {text} ({})", labels.join(", ")),
            });
            assert_eq!(texts.collect::<Vec<_>>(), *expect, "{stages}");
        }
    }
}
