//! Drops the rows that Skald already stores: from an earlier run, or because agents pushed them to both systems.

use std::{collections::HashMap, sync::Arc};

use skald_blob::BlobError;
use skald_catalog::{Catalog, Entry};
use skald_copies::{Origin, Search};
use skald_model::Rows;
use skald_runtime::blocking;
use skald_segment::{SectionIndex, SegmentError};

use crate::{
    error::{ImportError, Result},
    retry::retry,
};

/// Memory for decoded section indexes. Consecutive slices mostly need the same ones.
const INDEX_CACHE_BYTES: usize = 32 << 20;

/// Reader of Skald's sections.
#[derive(Default)]
pub struct Existing {
    /// Indexes by object and offset.
    indexes: HashMap<(Arc<str>, u64), Arc<SectionIndex>>,
    index_bytes: usize,
}

impl Existing {
    /// Returns the `rows` that none of the `sections` contains, and the number of the others.
    ///
    /// # Errors
    /// If a section cannot be read.
    pub async fn drop_present(
        &mut self,
        catalog: &Catalog,
        sections: &[Entry],
        origin: Origin,
        rows: Vec<Rows>,
    ) -> Result<(Vec<Rows>, u64)> {
        if sections.is_empty() {
            return Ok((rows, 0));
        }
        let mut search = blocking(move || Search::new(&origin, rows)).await?;
        for entry in sections {
            if !search.may_be_in(&entry.section) {
                continue;
            }
            let index = self.index(catalog, entry).await?;
            search = blocking(move || search.open(&index)).await?;
            while let Some(ranges) = search.ranges() {
                let fetched = retry(async || catalog.store().get_ranges(&entry.object, &ranges).await).await;
                let fetched = fetched.map_err(read_error)?;
                let read = blocking(move || search.read(&fetched, |page, bytes| page.decode(bytes))).await?;
                search = read.map_err(|source| damaged(entry, source))?;
            }
        }
        Ok(blocking(move || search.finish()).await?)
    }

    async fn index(&mut self, catalog: &Catalog, entry: &Entry) -> Result<Arc<SectionIndex>> {
        let key = (entry.object.clone(), entry.section.index.start);
        if let Some(index) = self.indexes.get(&key) {
            return Ok(index.clone());
        }
        let index = Arc::new(read_index(catalog, entry).await?);
        if self.index_bytes + index.heap_bytes() > INDEX_CACHE_BYTES {
            *self = Self::default();
        }
        self.index_bytes += index.heap_bytes();
        self.indexes.insert(key, index.clone());
        Ok(index)
    }
}

/// Reads and decodes the index of a section.
pub(crate) async fn read_index(catalog: &Catalog, entry: &Entry) -> Result<SectionIndex> {
    let section = entry.section.clone();
    let bytes = retry(async || catalog.store().get_range(&entry.object, section.index.clone()).await).await;
    let bytes = bytes.map_err(read_error)?;
    blocking(move || SectionIndex::decode(&section, &bytes)).await?.map_err(|source| damaged(entry, source))
}

fn read_error(error: BlobError) -> ImportError {
    match error {
        BlobError::NotFound { .. } => {
            ImportError::Stale("a segment disappeared from Skald's bucket while it was being read")
        }
        other => ImportError::destination(other),
    }
}

fn damaged(entry: &Entry, source: SegmentError) -> ImportError {
    ImportError::Segment { key: entry.object.to_string(), source }
}
