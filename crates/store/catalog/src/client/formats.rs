//! The segment formats of stored sections.

use std::ops::Range;

use skald_blob::BlobError;
use skald_model::SegmentFormat;
use skald_segment::{FORMAT_BYTES, SectionEntry, format_of};

use super::Catalog;
use crate::error::CatalogError;

/// Returns the range of an object from which [`Catalog::formats`] tells the format of `section`.
pub fn format_range(section: &SectionEntry) -> Range<u64> {
    section.index.start..section.index.end.min(section.index.start.saturating_add(FORMAT_BYTES))
}

impl Catalog {
    /// Reads the formats of some sections of `object`, given their [`format_range`]s. Returns `None` if the object is missing,
    /// corrupt or of a newer release.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn formats(
        &self,
        object: &str,
        ranges: &[Range<u64>],
    ) -> Result<Option<Vec<SegmentFormat>>, CatalogError> {
        match self.store().get_ranges(object, ranges).await {
            Ok(starts) => Ok(starts.iter().map(|start| format_of(start).ok()).collect()),
            Err(BlobError::NotFound { .. } | BlobError::InvalidRange { .. } | BlobError::NotServed { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}
