//! LogQL: the syntax, and the stages of a pipeline.
//!
//! This crate is a boundary. It works on rows in columns ([`skald_model::Rows`]) and knows nothing of storage, the
//! network or clocks. Its layers, from the bottom, each use only those before them:
//!
//! 1. Go's literals, durations, sizes and regex dialect, from [`skald_go_compat`]. [`Matcher`] builds on them.
//!    [`demoted`] applies matchers to labels that are stored as metadata, and restores their streams. [`label_names`]
//!    has the rules for naming and renaming extracted labels, and [`field_names`] those for fields. [`Number`] compares
//!    large integers exactly.
//! 2. [`syntax`]: from text to a tree and back.
//! 3. `ip`: the addresses of `ip()`. `required`: the literals that a line must contain to match a filter.
//! 4. `stage`: the compiled stages, one file each, working on a `row`. [`PatternFilter`] is the `|>` filter on its own,
//!    and [`LineTest`] any line filter.
//! 5. [`parse()`] and its variants: parsing plus validation of the stages. [`anchoring`] widens the patterns of older
//!    Lokis, and `failed_lines` says which lines with errors a delete request removes.
//!    [`PlainSearch`] turns plain words into a query with a `search` stage.
//!    [`inner`] replaces inner queries with their values. [`nameable()`] lets a query test any label or field.
//!    `metadata` turns matchers on structured metadata into filters.
//! 6. `analysis`: facts about a query that storage can prune with, such as [`LineConditions`].
//!    `upgrade`: the queries whose meaning has changed since the last release.
//!    [`Resolver`]: the filter and the count for a label or field of a result.
//! 7. [`Pipeline`]: runs the stages over a batch of rows.
//!
//! The crate `skald-logql-engine` evaluates whole queries. The modules that are hidden from this documentation are public
//! only for that crate.
//!
//! Terms of Skald's additions to LogQL:
//!
//! - *Ranking*: `top`, `bottom`, `first` or `last`, with the groups of `per`.
//! - *Plain search*: words and `field:value` in place of LogQL. It tests whole *records*: lines with their stream labels
//!   and structured metadata.
//! - *Field*: a named value in a line, as the one reader of lines, `stage::line_fields`, finds it.
//!
//! [`ParseError`] and [`QueryError`] use Loki's messages, because clients match on them.
//! [`ParseError::with_hint`] appends a plain hint. [`Hint`] also covers valid text that was probably meant otherwise.
//!
//! # Example
//!
//! Parse a log query, and select the rows that pass the query's stages:
//!
//! ```
//! use skald_logql::{Pipeline, parse_log_selector};
//! use skald_model::{Labels, RowsBuilder, Timestamp};
//!
//! let labels = Labels::from_pairs([("app", "shop")]);
//! let mut rows = RowsBuilder::new();
//! rows.push(&labels, Timestamp(1), 1, b"path=/cart status=200", []);
//! rows.push(&labels, Timestamp(2), 2, b"path=/pay status=503", []);
//!
//! let query = parse_log_selector(r#"{app="shop"} | logfmt | status >= 500"#)?;
//! let mut passing = Vec::new();
//! Pipeline::compile(&query, Timestamp(3))?.select(&rows.finish(), &mut passing)?;
//! assert_eq!(passing, [1]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#[doc(hidden)]
pub mod analysis;
pub mod anchoring;
#[doc(hidden)]
pub mod budget;
pub mod demoted;
mod error;
mod failed_lines;
pub mod field_names;
mod hint;
pub mod inner;
#[doc(hidden)]
pub mod ip;
pub mod label_names;
mod line_regex;
mod line_test;
mod matcher;
mod metadata;
mod nameable;
mod number;
mod optimizations;
mod parse;
#[doc(hidden)]
pub mod pipeline;
mod plain;
mod plain_texts;
mod regex_size;
#[doc(hidden)]
pub mod required;
mod resolve;
#[doc(hidden)]
pub mod row;
#[doc(hidden)]
pub mod stage;
pub mod syntax;
mod upgrade;

pub use analysis::{
    LineConditions, filters_of, grouped_labels, only_values, reads_clock, required_numbers, required_values,
};
pub use budget::{Budget, Reservation};
pub use error::{QueryError, StatusClass};
pub use hint::{HINT_SEPARATOR, Hint};
pub use line_test::LineTest;
pub use matcher::{MatchOp, Matcher};
pub use nameable::nameable;
pub use number::Number;
pub use optimizations::Optimizations;
pub use parse::{
    TASK_BYTES_MAX, parse, parse_allow_empty, parse_log_selector, parse_log_selector_allow_empty, parse_log_task,
    parse_matchers, parse_matchers_allow_empty, parse_stored, parse_task,
};
pub use pipeline::{Pipeline, Screen};
pub use plain::PlainSearch;
pub use resolve::{Resolved, Resolver};
pub use stage::{
    Escapes, Field, FieldParser, PatternFilter, SearchCondition, SearchHits, Step, StepKind, TermLookup,
    decolorize::decolorized, line_fields,
};
pub use syntax::{
    ParseError,
    ast::{Expr, LogExpr, MetricExpr},
    format_value, pretty,
};
pub use upgrade::CHANGED_QUERIES_VERSION;

/// Version of the meaning of queries. Raise it when a query gets another result, so that no cache mixes the two.
pub const SEMANTICS_VERSION: u32 = 14;
