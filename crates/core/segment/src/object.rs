//! The layout of an object: sections of pages, and a directory at the end.
//!
//! - `directory`: locates all other parts. `entry`: describes one section, in the directory and in the catalog.
//! - `label_filter`: the part of an entry that rules out a section by its labels.
//! - `page`: the statistics and the chunks of a page. `chunks` writes these chunks.
//! - `adopt`: decides which flushed sections a fold copies unchanged.

pub(crate) mod adopt;
pub(crate) mod chunks;
pub(crate) mod directory;
pub(crate) mod entry;
pub(crate) mod label_filter;
pub(crate) mod page;
