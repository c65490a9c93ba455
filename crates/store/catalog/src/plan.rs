//! Compaction planning as pure functions, without I/O or clocks.
//!
//! - [`plan_fold`]: which part of the unfolded logs to fold.
//! - [`plan_days`]: which days a fold writes as one window.
//! - [`plan_merges`]: which folded sections to merge further.
//! - [`plan_moves`]: which sections to move out of mostly dead objects.
//! - [`raise_cutoffs`]: which rows retention by size gives up.

mod cutoff;
mod days;
mod fold;
mod merge;
mod packs;
mod pieces;
mod policy;
#[cfg(test)]
mod simulation;

pub use cutoff::{kept_after, raise_cutoffs};
pub use days::{day_of, plan_days};
pub use fold::{FoldPolicy, UnfoldedItem, plan_fold};
pub use merge::{MergeGroup, MergeJob, MergeReason, plan_merges};
pub use packs::{by_object, dead_bytes, plan_moves};
pub use policy::MergePolicy;
