//! Metric queries, [`instant`] and over a [`range`]. [`largest`] truncates a result with too many series.
//!
//! # Reading path
//!
//! A metric query over a range.
//!
//! 1. [`crate::metric_query::range`]: `run_range_query()` splits the steps by time, and takes the valid ones from the
//!    results cache.
//! 2. [`crate::dispatch::steps`]: `compute_steps()` makes tasks of the others. They go the way of a log query, and are
//!    divided if a querier finds them too large.
//! 3. `crates/service/querier/src/exec/metric.rs`: `compile()` groups the range selectors that read the same rows, and
//!    `read()` scans one snapshot for each group.
//! 4. `crates/core/planner/src/divide.rs`: `plan()` takes out hidden rows, then duplicates, and gives the rest the
//!    cheapest form that the query takes.
//! 5. `crates/core/planner/src/counter.rs`: `divide()` finds the rows that a stream table or a histogram counts.
//! 6. `crates/service/querier/src/snapshot/read/scan.rs`: `scan()` executes the plan. `count_in_indexes()` needs no
//!    pages, and `read_unique()` fetches only the columns that the query uses.
//! 7. `crates/service/querier/src/snapshot/choose/prune.rs`: `pages()` excludes pages by stream, time, metadata and
//!    text filters.
//! 8. `crates/service/querier/src/snapshot/read/scan/full_text.rs`: `select_rows()` finds the rows with a word in the
//!    full-text index.
//! 9. `crates/service/querier/src/exec/metric/consumer.rs`: `consume()` passes counts, columns and rows to the
//!    evaluator. `push_groups()` evaluates one line per group of rows with equal fields.
//! 10. `crates/core/logql-engine/src/metric/series_set.rs`: `into_series()` builds the labels of a result. Up to there they
//!     stay encoded, also in the merge of shards.

mod instant;
pub(crate) mod largest;
mod range;

pub(crate) use instant::{run_instant_query, run_own_instant};
pub(crate) use range::{aligned_steps, run_range_query};
