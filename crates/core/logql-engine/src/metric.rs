//! Windows, aggregations and operators on dense series with one value per step.
//!
//! - [`grid`]: maps samples to time buckets, and buckets to the window of each step.
//! - [`range`]: range aggregations, one file per family.
//! - [`label_sets`], [`series_set`]: the series that operators pass on, whose labels stay encoded.
//! - [`identity`]: the labels of hashed series between a shard and the merge.
//! - [`series`]: one series with its labels built.
//! - [`sum`]: compensated sums, which barely depend on the order of addition.
//! - [`vector`], [`topk`], [`binary`], [`matching`], [`mod@label_replace`]: the operators.

mod binary;
mod grid;
mod groups;
mod growth;
mod identity;
mod label_replace;
mod label_sets;
mod matching;
mod range;
mod series;
mod series_set;
mod sum;
mod topk;
mod vector;

pub(crate) use binary::{Side, vector_with_scalar};
pub use grid::Counted;
pub(crate) use grid::{Grid, Steps};
pub(crate) use growth::Growth;
pub(crate) use identity::with_identity;
pub(crate) use label_replace::label_replace;
pub(crate) use label_sets::{LabelEncoder, LabelSets, encoded_pairs, spread};
pub(crate) use matching::vector_with_vector;
pub(crate) use range::{Position, RangeStore, RunSeries, RunValues, new_store};
pub(crate) use series::{ABSENT, StepSeries, TrimmedValues, is_absent};
pub(crate) use series_set::{Members, SeriesSet, SeriesValues};
pub(crate) use sum::Sum;
pub(crate) use vector::aggregate;
