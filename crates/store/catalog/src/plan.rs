//! What to do next, as pure functions of what there is: no I/O, no clock.
//!
//! [`plan`] says what of the tail to fold, [`plan_merges`] which folded sections to merge further, and [`plan_moves`]
//! which to take out of objects that would otherwise stay for their sake. [`plan_days`] says which days a fold
//! writes as one window.

mod days;
mod fold;
mod merge;
mod packs;
#[cfg(test)]
mod simulation;

pub use days::{day_of, plan_days};
pub use fold::{FoldPolicy, TailItem, plan};
pub use merge::{MergeGroup, MergeJob, MergePolicy, MergeReason, plan_merges};
pub use packs::{by_object, plan_moves, unnamed_bytes};
