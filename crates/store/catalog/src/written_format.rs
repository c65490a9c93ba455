//! The segment format that a process writes: the configured one, or else the default of its store.
//!
//! The default is part of the cluster id. One create decides it, so all processes agree, in whatever order they start.

use std::{
    ops::Range,
    sync::{Arc, OnceLock},
};

use skald_blob::BlobError;
use skald_model::SegmentFormat;
use skald_segment::{FORMAT_BYTES, SectionEntry, format_of};

use crate::{client::Catalog, content::Content, error::CatalogError, keys};

/// The segment format that a process writes. Clones share it.
///
/// Without a setting it is format 1 until the store's default is known, because the bucket may be unreachable at the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenFormat {
    settled: Arc<OnceLock<SegmentFormat>>,
    /// The default that this process gives to a new store.
    newest: SegmentFormat,
}

impl WrittenFormat {
    /// Returns the format for a value of `compactor.segment_format`.
    pub fn new(configured: Option<SegmentFormat>) -> Self {
        configured.map_or_else(|| Self::of_store(SegmentFormat::NEWEST), Self::fixed)
    }

    /// Returns `format`, whatever the store's default is.
    pub fn fixed(format: SegmentFormat) -> Self {
        Self { settled: Arc::new(format.into()), newest: format }
    }

    /// Returns the default of the store, up to `newest`.
    pub(crate) fn of_store(newest: SegmentFormat) -> Self {
        if newest == SegmentFormat::V1 { Self::fixed(newest) } else { Self { settled: Arc::default(), newest } }
    }

    /// Returns the format to write now. It changes at most once.
    pub fn get(&self) -> SegmentFormat {
        self.settled.get().copied().unwrap_or(SegmentFormat::V1)
    }

    /// Reads the default of the store, unless the format is known, and returns the format to write now.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn settle(&self, catalog: &Catalog) -> Result<SegmentFormat, CatalogError> {
        if self.settled.get().is_none()
            && let Some((_, default)) = catalog.read_cluster().await?
        {
            self.learn(default);
        }
        Ok(self.get())
    }

    /// Takes the `default` of the store, unless the format is known.
    pub(crate) fn learn(&self, default: SegmentFormat) {
        self.settled.get_or_init(|| default.min(self.newest));
    }

    /// Returns the newer format to suggest, if none is configured and the store has an older default.
    pub fn suggestion(&self) -> Option<SegmentFormat> {
        self.settled.get().filter(|&&format| format < self.newest).map(|_| self.newest)
    }

    /// Returns the default for a store that gets its first cluster id. One that has rows may have older readers.
    pub(crate) async fn propose(&self, catalog: &Catalog) -> Result<SegmentFormat, CatalogError> {
        if self.newest == SegmentFormat::V1 {
            return Ok(self.newest);
        }
        // Logs come first, because their rows move to the segments.
        for prefix in [keys::LOGS_PREFIX, &keys::all_segments_prefix(catalog.shard())] {
            if catalog.list_all(prefix).await?.iter().any(|meta| keys::holds_rows(&meta.key)) {
                return Ok(SegmentFormat::V1);
            }
        }
        Ok(self.newest)
    }
}

impl Default for WrittenFormat {
    fn default() -> Self {
        Self::fixed(SegmentFormat::NEWEST)
    }
}

/// Returns the range of an object from which [`Catalog::formats`] tells the format of `section`.
pub fn format_range(section: &SectionEntry) -> Range<u64> {
    section.index.start..section.index.end.min(section.index.start.saturating_add(FORMAT_BYTES))
}

impl Catalog {
    /// Reads the formats of some sections of `object`, given their [`format_range`]s. Returns `None` if the object is missing,
    /// damaged or of a newer release.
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
            Err(BlobError::NotFound { .. } | BlobError::InvalidRange { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the format of the folded object of `content` that was written last, or format 1 if that cannot be read. It
    /// is the format for tools that do not know the configuration: the cluster reads it, and has not gone back from it.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn latest_format(&self, content: &Content) -> Result<SegmentFormat, CatalogError> {
        let latest = content.entries().max_by_key(|entry| keys::created_at(&entry.object));
        let Some(entry) = latest else { return Ok(SegmentFormat::V1) };
        let formats = self.formats(&entry.object, &[format_range(&entry.section)]).await?;
        Ok(formats.into_iter().flatten().next().unwrap_or(SegmentFormat::V1))
    }
}

#[cfg(test)]
mod tests;
