//! Sorts, merges and deduplicates rows in memory.

pub(crate) mod append;
pub(crate) mod merge;
pub(crate) mod sort;
