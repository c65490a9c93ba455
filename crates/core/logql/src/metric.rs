//! Numbers over time: windows, aggregations and operators on dense step-indexed series.
//!
//! - [`grid`]: which bucket of time a sample falls into, and which buckets make a step's window.
//! - [`range`]: the families of range aggregations, one file each.
//! - [`series`]: what all operators work on: labels and one value per step.
//! - [`sum`]: sums that do not depend on the order of what is added.
//! - [`vector`], [`topk`], [`binary`], [`label_replace`]: the operators.

mod binary;
mod grid;
mod groups;
mod label_replace;
mod matching;
mod range;
mod series;
mod sum;
mod topk;
mod vector;

pub(crate) use binary::{scalar_with_vector, vector_with_scalar};
pub use grid::Counted;
pub(crate) use grid::{Grid, Steps};
pub(crate) use label_replace::label_replace;
pub(crate) use matching::vector_with_vector;
pub(crate) use range::{RangeStore, RunSeries, RunValues, new_store};
pub(crate) use series::{ABSENT, StepSeries, is_absent};
pub(crate) use sum::Sum;
pub(crate) use vector::aggregate;
