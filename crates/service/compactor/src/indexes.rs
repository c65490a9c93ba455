//! Reads section indexes, for decisions that need more than the catalog entries.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::{BlobError, BlobStore};
use skald_catalog::{Entry, corruption_cause};
use skald_memory::Memory;
use skald_segment::{SectionEntry, SectionIndex};

use crate::{
    error::CompactError,
    rewrite::{Reader, read_index},
};

/// Indexes read per round of retention or deletes. The next round continues with the rest.
pub(crate) const INDEXES_MAX: usize = 1000;

/// Concurrent index reads. Hides the bucket's latency.
pub(crate) const INDEX_READS_MAX: usize = 16;

/// Fewer indexes are read together if they would have more streams than this.
const STREAMS_AT_ONCE: u64 = 1 << 16;

/// Reads the index of each section and calls `map` with the entry, its extra value and the index. Returns the results
/// in order, with `None` for an index that is missing or damaged.
pub(crate) async fn map_indexes<C, T>(
    store: &Arc<dyn BlobStore>,
    memory: &Memory,
    sections: &[(&Entry, C)],
    map: impl Fn(&Entry, &C, &SectionIndex) -> Result<T, CompactError>,
) -> Result<Vec<Option<T>>, CompactError> {
    let places: Vec<_> = sections.iter().map(|(entry, _)| (&entry.object, &entry.section)).collect();
    map_sections(store, memory, &places, |at, index| map(sections[at].0, &sections[at].1, index)).await
}

/// Like [`map_indexes`], for sections of any object, also a flushed one. `map` gets the position in `sections`.
pub(crate) async fn map_sections<T>(
    store: &Arc<dyn BlobStore>,
    memory: &Memory,
    sections: &[(&Arc<str>, &SectionEntry)],
    map: impl Fn(usize, &SectionIndex) -> Result<T, CompactError>,
) -> Result<Vec<Option<T>>, CompactError> {
    let reader = Reader::direct(store.clone()).reserving(memory);
    let at_once = indexes_at_once(sections.iter().map(|(_, section)| *section));
    let reads: Vec<_> = sections.iter().enumerate().map(|(at, place)| map_index(&reader, *place, at, &map)).collect();
    stream::iter(reads).buffered(at_once).try_collect().await
}

async fn map_index<T>(
    reader: &Reader,
    (object, section): (&Arc<str>, &SectionEntry),
    at: usize,
    map: &impl Fn(usize, &SectionIndex) -> Result<T, CompactError>,
) -> Result<Option<T>, CompactError> {
    unless_unreadable(read_index(reader, object, section).await)?.map(|index| map(at, &index)).transpose()
}

/// Returns the number of indexes of `sections` that may be read together.
pub(crate) fn indexes_at_once<'a>(sections: impl Iterator<Item = &'a SectionEntry>) -> usize {
    let streams = sections.map(SectionEntry::index_weight).max().unwrap_or(0);
    ((STREAMS_AT_ONCE / streams.max(1)) as usize).clamp(1, INDEX_READS_MAX)
}

/// Turns the failure to read a missing or damaged object into `None`.
pub(crate) fn unless_unreadable<T>(read: Result<T, CompactError>) -> Result<Option<T>, CompactError> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(CompactError::Blob(
            BlobError::NotFound { .. } | BlobError::InvalidRange { .. } | BlobError::NotServed { .. },
        )) => Ok(None),
        Err(CompactError::Segment { source, .. }) if corruption_cause(&source).is_some() => Ok(None),
        Err(error) => Err(error),
    }
}
