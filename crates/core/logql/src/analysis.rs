//! Static analysis of a query, done before any row is read.
//!
//! - [`LineConditions`]: the literals that a line must contain to pass the pipeline. Storage prunes with them.
//! - [`required_values`]: the labels or structured metadata that a row must have.
//! - [`only_values`]: the values of a label that pass a matcher.
//! - [`grouped_labels`]: the labels that a metric query expects its lines to have.
//! - [`reads_clock`]: whether a stage depends on the current time.
//! - `line_filters`: moves line filters to the front and merges them.
//! - `simplify`: removes the stages that change no row (`no_ops`) and those whose output is `unused`.
//! - `pushdown`: the work that range aggregations take over from vector aggregations.

mod clock;
mod condition;
mod grouped;
mod line_filters;
mod no_ops;
mod pushdown;
mod simplify;
mod unused;
mod values;

pub use clock::reads_clock;
pub use condition::LineConditions;
pub(crate) use condition::{Hint, hints};
pub use grouped::grouped_labels;
pub use line_filters::{stored_filters, with_filters_first};
pub(crate) use no_ops::may_fail;
pub use pushdown::{Pushdown, with_sums_under_counts};
pub use simplify::{filters_of, for_labels, simplified};
pub use values::value_prefixes;
pub use values::{only_values, required_numbers, required_values};

#[cfg(test)]
mod tests;
