//! What can be known of a query before it sees rows.
//!
//! - [`LineConditions`]: what a line must contain for a pipeline to keep it, for whoever stores lines.
//! - [`required_values`]: which labels or structured metadata it must have come with; [`only_values`]: which values of
//!   a label pass a matcher.
//! - `required`: the same for one regular expression.
//! - `line_filters`: filters come first, and as few of them as possible.
//! - [`Distribution`]: which parts run on shards of the streams and how their answers merge.
//! - [`Explanation`]: how a query is run, for people.

mod condition;
mod distribute;
mod explain;
mod line_filters;
mod required;
mod values;

pub use condition::LineConditions;
pub(crate) use condition::{Hint, decided_by, found_by, hints};
pub use distribute::{Distribution, Leaf, Merge, MergedLeaf};
pub use explain::{Explanation, Part};
pub(crate) use line_filters::with_filters_first;
pub(crate) use required::equivalent_condition;
pub(crate) use values::value_prefixes;
pub use values::{only_values, required_values};

#[cfg(test)]
mod tests;
