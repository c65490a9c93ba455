//! Static analysis of a log query, done before any row is read.
//!
//! - [`LineConditions`]: the literals that a line must contain to pass the pipeline. Storage prunes with them.
//! - [`required_values`]: the labels or structured metadata that a row must have.
//! - [`only_values`]: the values of a label that pass a matcher.
//! - `line_filters`: moves line filters to the front and merges them.

mod condition;
mod line_filters;
mod values;

pub use condition::LineConditions;
pub(crate) use condition::{Hint, hints};
pub(crate) use line_filters::with_filters_first;
pub(crate) use values::value_prefixes;
pub use values::{only_values, required_values};

#[cfg(test)]
mod tests;
