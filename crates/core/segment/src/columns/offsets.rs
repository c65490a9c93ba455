//! The offsets of the columns in the head of a page.
//!
//! The first reader of a head checks all of it, and leaves the offsets with the index. Later queries decode only the heads
//! of the few columns that they read.

use std::sync::{Arc, OnceLock};

use super::encoding::HeadPosition;

/// The offsets in the head of a page, once that has been read.
pub(crate) type SharedOffsets = Arc<OnceLock<HeadOffsets>>;

/// The findings of one pass over a head.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeadOffsets {
    pub(crate) columns: Box<[HeadPosition]>,
    pub(crate) pool: Option<HeadPosition>,
    /// In format 2, the key of each column's sketch, if the page has sketches.
    pub(crate) sketch_keys: Box<[u32]>,
    /// True if a column is stored relative to the timestamps of its rows.
    pub(crate) reads_timestamps: bool,
    /// The highest codec tag of the payloads.
    pub(crate) codec: u8,
    /// In format 1, the size of all payloads.
    pub(crate) data_len: usize,
}

impl HeadOffsets {
    /// The index keeps no offsets of more columns. In format 2, it need not have the head itself.
    pub(crate) const COLUMNS_MAX: usize = 1024;

    /// Returns the memory of a [`SharedOffsets`] with this many columns.
    pub(crate) const fn heap_bytes(columns: usize) -> usize {
        size_of::<OnceLock<Self>>() + columns * (size_of::<HeadPosition>() + size_of::<u32>())
    }
}
