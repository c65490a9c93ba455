//! Skims *shared* pages, in which few rows are selected, for fields that a survey has not seen yet.
//!
//! Where pods come and go, a selector takes a few rows from each of many pages, and decoding these costs as much as if
//! all rows were selected. Most have the same shapes, and so the same fields.

use hashbrown::HashSet;
use skald_model::Labels;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{ColumnPage, PageRead};
use crate::{
    columns::{HidesFields, KnownLines},
    error::SegmentError,
};

/// A page is shared if at most this part of its rows is in selected streams.
const SHARED_ROWS_DIVISOR: u64 = 4;
/// Maximum number of metadata keys. Further ones are always new.
const METADATA_KEYS_MAX: usize = 1 << 12;

/// The shapes, kinds of values and metadata keys that a survey has read in selected rows.
#[derive(Debug, Default)]
pub struct KnownFields {
    lines: KnownLines,
    metadata: HashSet<u64>,
}

impl KnownFields {
    /// Returns whether the index shows that a shared page has nothing new. Needs no fetch.
    pub fn has_page(&self, page: &PageRead, hides: &mut HidesFields<'_>) -> bool {
        let description = page.read_shapes().and_then(|shapes| shapes.in_head());
        let Some((description, context)) = description.zip(page.naming_context()) else { return false };
        self.has_keys(page) && self.lines.has_all(description.page(), context, hides)
    }

    /// Returns whether all metadata keys are known, of a page for which [`KnownFields::add_lines`] found nothing new.
    pub fn has_metadata(&self, page: &ColumnPage<'_>) -> bool {
        self.has_keys(page.read)
    }

    /// The selected streams of `page` must have the same label names.
    fn has_keys(&self, page: &PageRead) -> bool {
        let labels = page.selection.names();
        let mut keys = page.chunks.iter().filter_map(|planned| planned.key.as_deref());
        keys.all(|key| {
            page.selection.has_demoted(key) || self.metadata.contains(&metadata_feature(key, labels.contains(&key)))
        })
    }

    /// Adds a metadata key for which a selected row of a stream with these `labels` has a value.
    pub fn add_metadata(&mut self, labels: &Labels, key: &str) {
        if self.metadata.len() < METADATA_KEYS_MAX {
            self.metadata.insert(metadata_feature(key, labels.get(key).is_some()));
        }
    }

    /// Adds the selected lines of a page. Returns whether they may have something new, and must then be read.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn add_lines(&mut self, page: &mut ColumnPage<'_>, hides: &mut HidesFields<'_>) -> Result<bool, SegmentError> {
        let Some(context) = page.read.naming_context().filter(|_| page.read.is_shared()) else { return Ok(true) };
        page.locate_rows()?;
        Ok(self.lines.add(&page.fields, &page.selection, context, hides))
    }
}

/// A label renames the metadata of the same name.
fn metadata_feature(key: &str, is_label: bool) -> u64 {
    xxh3_64_with_seed(key.as_bytes(), is_label.into())
}

impl PageRead {
    /// Returns whether the page has format 2 and shapes, and most of its rows are in streams that are not selected.
    pub fn is_shared(&self) -> bool {
        self.read_shapes().is_some() && self.size().0 * SHARED_ROWS_DIVISOR <= self.rows as u64
    }

    /// Returns a hash of the label names and metadata keys, which can rename fields. `None` if the streams differ in them.
    fn naming_context(&self) -> Option<u64> {
        let names = self.selection.share_names().then(|| self.names())?;
        Some(names.iter().fold(0, |hash, name| xxh3_64_with_seed(name.as_bytes(), hash)))
    }
}
