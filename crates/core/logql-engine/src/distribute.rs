//! Plans for running a whole query, built on the evaluators.
//!
//! - [`Distribution`]: the parts of a query that run on shards of its streams, and the merge of their results.
//! - [`Explanation`]: a human-readable description of a query's execution.

mod explain;
mod line_use;
mod merge;
mod shards;

pub use explain::{ExplainedLeaf, Explanation};
pub use line_use::LineUse;
pub use merge::{Merge, MergedLeaf};
pub use shards::{Distribution, Leaf};
