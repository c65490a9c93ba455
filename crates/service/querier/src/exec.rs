//! Execution of tasks, one module per kind.

mod fields;
mod freshness;
mod log;
mod metric;
mod range;
mod scan;
mod shards;
mod streams;
mod survey;

pub(crate) use freshness::freshness;
pub(crate) use log::log;
pub(crate) use metric::{leaf, metric};
pub(crate) use streams::streams;
pub(crate) use survey::survey;

use skald_logql::{LogExpr, Matcher};

/// Formats matchers as a selector for a request.
fn selector(matchers: &[Matcher]) -> String {
    let matchers: Vec<String> = matchers.iter().map(Matcher::to_string).collect();
    format!("{{{}}}", matchers.join(","))
}

/// Returns whether every row of the selected streams matches the query.
fn takes_every_row(expr: &LogExpr) -> bool {
    expr.stages.is_empty()
}
