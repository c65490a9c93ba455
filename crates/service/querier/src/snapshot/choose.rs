//! Step 2 of a query: chooses the pages to read, and the way to read them.
//!
//! - `summaries` answer whole windows without their sections. The rest is loaded in `portions`.
//! - `duplicates` finds the rows of a portion that may have copies. `inventory` is the result.
//! - `pieces` asks [`skald_planner`] how to read each row.
//! - `prune` excludes pages by their statistics and text filters.

pub(super) mod duplicates;
pub(super) mod inventory;
pub(super) mod pieces;
pub(super) mod portions;
pub(super) mod prune;
pub(super) mod summaries;
