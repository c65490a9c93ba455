//! The compactor's plans as pure functions, without I/O or clocks.
//!
//! - [`plan_fold`]: which part of the unfolded logs to fold.
//! - [`plan_days`]: which days a fold writes as one window.
//! - [`plan_merges`]: which folded sections to merge further.
//! - [`plan_moves`]: which sections to move out of mostly dead objects.
//! - [`raise_cutoffs`]: which rows retention by size gives up.
//! - [`Absence`]: which logs to seal.
//! - [`Garbage`]: which objects to delete.

mod absence;
mod cutoff;
mod days;
mod fold;
mod gc;
mod merge;
mod packs;
mod pieces;
mod policy;
#[cfg(test)]
mod simulation;

pub use self::{
    absence::Absence,
    cutoff::{kept_after, raise_cutoffs},
    days::{DayShape, NewDays, day_of, plan_days},
    fold::{FoldPolicy, UnfoldedItem, plan_fold},
    gc::{GRACE, Garbage, References, oldest_kept},
    merge::{MergeGroup, MergeJob, MergeReason, plan_merges},
    packs::{by_object, dead_bytes, plan_moves},
    policy::MergePolicy,
};
