//! Collects the sketches of a section, and cuts its pages into batches.
//!
//! A query can use a batch only if it selects all its rows. Batches are therefore as short as their size allows.

use std::collections::BTreeMap;

use skald_model::{ColumnBuilder, varint::Reader};

use super::{
    SketchBuilder, SketchKey,
    header::{Batch, SketchHeader},
};
use crate::encoding::chunk_encoding;

/// A batch ends once its pages are this many times as large as its sketches.
const SIZE_RATIO: u64 = 128;
/// The last batch is kept if the section is still this many times as large as all its sketches.
const SECTION_SIZE_RATIO: u64 = 64;
/// Smaller sketches count as this size, because each batch also has an entry in the index.
const BATCH_BYTES_MIN: usize = 1 << 10;
/// Larger sketches are dropped. This bounds the memory for lines that have ever new keys.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// The sketches of the section being written.
#[derive(Debug, Default)]
pub(crate) struct SketchWriter {
    /// The sketches of the open batch.
    open: BTreeMap<SketchKey, SketchBuilder>,
    /// The pages of the section so far, and the bytes of the pages in ended batches.
    pages: usize,
    ended_bytes: u64,
    header: SketchHeader,
    data: Vec<u8>,
}

impl SketchWriter {
    /// Returns the sketch of `key` in the open batch.
    pub(crate) fn sketch(&mut self, key: SketchKey) -> &mut SketchBuilder {
        self.open.entry(key).or_default()
    }

    /// Adds a metadata column, given its `values` and their `encoded` bytes.
    pub(crate) fn add_metadata(&mut self, key: u32, values: &ColumnBuilder, encoding: u8, encoded: &[u8]) {
        let sketch = self.sketch(SketchKey::Metadata(key));
        if encoding == chunk_encoding::DICTIONARY {
            let mut reader = Reader::new(encoded);
            add_present(sketch, (0..reader.count().unwrap_or(0)).map_while(|_| reader.bytes()));
        } else {
            let starts = std::iter::once(&0).chain(&values.ends);
            let bounds = starts.zip(&values.ends);
            add_present(sketch, bounds.map(|(&start, &end)| &values.bytes[start as usize..end as usize]));
        }
    }

    /// Ends a page, after which the section's data has `section_bytes`.
    pub(crate) fn end_page(&mut self, section_bytes: u64) {
        self.pages += 1;
        let size = self.open_len();
        if size > BATCH_BYTES_MAX {
            self.open.clear();
        } else if section_bytes - self.ended_bytes < size.max(BATCH_BYTES_MIN) as u64 * SIZE_RATIO {
            return;
        }
        self.end_batch();
        self.ended_bytes = section_bytes;
    }

    /// Returns the header and the sketches, or `None` if there are none.
    pub(crate) fn finish(mut self, section_bytes: u64) -> Option<(SketchHeader, Vec<u8>)> {
        let size = (self.data.len() + self.open_len()).max(BATCH_BYTES_MIN) as u64;
        if !self.open.is_empty() && size * SECTION_SIZE_RATIO <= section_bytes {
            self.end_batch();
        }
        (!self.data.is_empty()).then_some((self.header, self.data))
    }

    fn open_len(&self) -> usize {
        self.open.values().map(SketchBuilder::encoded_len).sum()
    }

    fn end_batch(&mut self) {
        let start = self.data.len();
        for (key, sketch) in std::mem::take(&mut self.open).into_iter().filter(|(_, sketch)| sketch.is_usable()) {
            key.encode(&mut self.data);
            sketch.encode(&mut self.data);
        }
        let first = self.header.batches.last().map_or(0, |batch| batch.pages.end);
        self.header.batches.push(Batch {
            pages: first..self.pages,
            bytes: start as u64..self.data.len() as u64,
            crc: crc32fast::hash(&self.data[start..]),
        });
    }
}

/// Adds the values of a metadata key. An empty value means that the row lacks the key.
fn add_present<'a>(sketch: &mut SketchBuilder, values: impl Iterator<Item = &'a [u8]>) {
    values.filter(|value| !value.is_empty()).for_each(|value| sketch.add(value));
}
