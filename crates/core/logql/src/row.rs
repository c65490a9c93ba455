//! The state of one row in a pipeline: its line, stream labels, structured metadata and parsed labels.
//!
//! Label names are interned ([`NameId`]), so a lookup compares integers. Nothing is copied until a stage produces
//! output. Stream labels and metadata are read in place, and parsed values live in an arena that is reused for each
//! row.

mod base;
mod labels;
mod names;
mod nesting;
mod parsed;

use skald_job::Reservation;

pub use base::BaseLabels;
pub use labels::RowLabels;
pub use names::{ERROR, ERROR_DETAILS, NameId, Names, label_hash};
pub(crate) use nesting::Nesting;

/// The line of a row, which some stages replace.
#[derive(Debug, Default)]
pub(crate) struct LineBuffer {
    bytes: Vec<u8>,
    replaced: bool,
    reservation: Reservation,
}

impl LineBuffer {
    /// Discards the replacement line.
    pub(crate) fn reset(&mut self) {
        self.replaced = false;
    }

    /// Returns the current line. `original` is the stored line.
    pub(crate) fn get<'a>(&'a self, original: &'a [u8]) -> &'a [u8] {
        if self.replaced { &self.bytes } else { original }
    }

    /// Replaces the line with the contents of `scratch`, which receives the old buffer.
    pub(crate) fn replace(&mut self, scratch: &mut Vec<u8>) {
        // Room for both buffers.
        self.reservation.grow_to(2 * scratch.len());
        std::mem::swap(&mut self.bytes, scratch);
        self.replaced = true;
    }
}
