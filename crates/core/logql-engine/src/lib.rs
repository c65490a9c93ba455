//! Evaluates LogQL on rows and columns, and distributes queries over shards.
//!
//! [`skald_logql`] has the syntax and the stages, which ingestion and retention need too. This crate lies above it, so
//! that an edit here rebuilds only the crates that answer queries. It knows nothing of storage, the network or clocks.
//! Its layers, from the bottom:
//!
//! 1. [`FieldPlan`] and [`FieldQuery`] find the fields that a query reads from lines stored as columns.
//! 2. [`eval`]: [`LogEvaluator`] produces [`LogEntries`], and [`MetricEvaluator`] produces a [`MetricResult`] with the
//!    operators in `metric`. Both charge their memory to a [`Budget`](skald_logql::Budget), and can run without
//!    [`Optimizations`](skald_logql::Optimizations).
//! 3. [`distribute`]: distributes a query over shards of its streams, and explains it.
//!
//! If a change gives a query another result, raise [`SEMANTICS_VERSION`](skald_logql::SEMANTICS_VERSION).

pub mod distribute;
mod entries;
pub mod eval;
mod fields;
mod metric;

pub use entries::{LogEntries, LogEntry, Pairs};
pub use eval::{
    EncodedSeries, LogEvaluator, LogParams, MetricEvaluator, MetricParams, MetricResult, RangeNeed, RowCounts, Sample,
    Series,
};
pub use fields::{FieldLocator, FieldPlan, FieldQuery, LocatedField, LocatedFields};
pub use metric::Counted;
