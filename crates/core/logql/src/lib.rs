//! LogQL: syntax, plan and vectorised operators.
//!
//! This crate is a boundary: it knows rows in columns ([`skald_model::Rows`]) and nothing of storage,
//! network or clocks. The way through it:
//!
//! - [`syntax`]: text to tree ([`parse`]) and back; what does not parse fails with Loki's words.
//! - [`Matcher`]: what a selector compares, in Go's dialect of regular expressions.
//! - [`Pipeline`]: the stages of a log query over a batch of rows with a selection; one file per stage
//!   in `stage/`.
//! - [`LineConditions`]: what a line must contain for a pipeline to keep it, for whoever stores lines.
//! - [`FieldPlan`], [`FieldQuery`]: the fields that a query reads of lines that are stored as columns.
//! - [`LogEvaluator`], [`MetricEvaluator`]: rows in, the answer of a query out; `metric/` holds the
//!   families of range aggregations, vector aggregations and binary operators.
//! - [`LogEntries`]: the answer of a log query in columns, and as bytes between services.
//! - [`PatternFilter`]: the filter `|>` by itself, for whoever makes patterns.
//! - [`template`]: the language of `line_format` for labels and annotations of alerts.
//! - [`Budget`]: the memory a query may use, charged by the evaluators.
//! - [`plan`]: how a query is distributed over shards of its streams and put together again.
//!
//! Errors speak in Loki's texts, because clients match on them: [`ParseError`], [`QueryError`].

mod analysis;
mod answer;
mod budget;
mod error;
pub mod eval;
mod fields;
mod line_regex;
mod matcher;
mod metric;
mod parse;
mod pipeline;
mod plain_texts;
pub mod plan;
mod regex_size;
mod required;
mod row;
mod stage;
pub mod syntax;

/// Templates of alerts: the language of `line_format` with Prometheus' functions.
pub mod template {
    pub use skald_template::{AlertTemplate, Answers, RenderError, Sample, Surroundings};
}

pub use analysis::{LineConditions, only_values, required_values};
pub use answer::{LogEntries, LogEntry, Pairs};
pub use budget::Budget;
pub use error::{QueryError, StatusClass};
pub use eval::{
    LogEvaluator, LogParams, MetricEvaluator, MetricParams, MetricResult, RangeNeed, RowCounts, Sample, Series,
};
pub use fields::{FieldPlan, FieldQuery};
pub use matcher::{MatchOp, Matcher};
pub use metric::Counted;
pub use parse::{
    parse, parse_allow_empty, parse_log_selector, parse_log_selector_allow_empty, parse_matchers,
    parse_matchers_allow_empty,
};
pub use pipeline::Pipeline;
pub use stage::{PatternFilter, Step, StepKind};
pub use syntax::{
    ParseError,
    ast::{Expr, LogExpr, MetricExpr},
    format_value, pretty,
};
