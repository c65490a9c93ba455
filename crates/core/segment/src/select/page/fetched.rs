//! The bytes of a page that are at hand.

use std::{cell::OnceCell, ops::Range, rc::Rc, sync::Arc};

use bytes::Bytes;

use super::{PageRead, PlannedChunk};
use crate::{
    columns::{
        cache::Part,
        encoding::Payloads,
        page_head::{MALFORMED, PageHead},
        paths::StoredPathIndex,
    },
    encoding::chunk_encoding,
    error::{Fault, SegmentError},
    object::page::Column,
};

/// Some ranges of an object, with their bytes.
#[derive(Clone, Copy)]
pub(crate) struct Fetched<'a> {
    /// Their starts and their ends both ascend.
    pub(crate) ranges: &'a [Range<u64>],
    pub(crate) bytes: &'a [Bytes],
}

impl<'a> Fetched<'a> {
    pub(crate) fn new(ranges: &'a [Range<u64>], bytes: &'a [Bytes]) -> Self {
        Self { ranges, bytes }
    }

    /// Returns whether all of `range` was supplied.
    pub(crate) fn has(self, range: &Range<u64>) -> bool {
        range.is_empty() || self.position(range).is_some()
    }

    /// Returns the stored bytes of a chunk, if they are at hand.
    pub(crate) fn get(self, planned: &PlannedChunk) -> Option<Bytes> {
        let range = planned.range();
        // No range is fetched for the chunk of lines that are all empty.
        if range.is_empty() {
            return Some(Bytes::new());
        }
        let position = self.position(&range)?;
        let offset = self.ranges[position].start;
        let within = (range.start - offset) as usize..(range.end - offset) as usize;
        self.bytes.get(position).filter(|bytes| within.end <= bytes.len()).map(|bytes| bytes.slice(within))
    }

    /// Returns the parts of a chunk that are at hand, each with its offset in the chunk.
    pub(crate) fn parts(self, planned: &PlannedChunk) -> Vec<(usize, Bytes)> {
        let reaching = self.ranges.iter().zip(self.bytes).filter(|(range, _)| range.end > planned.offset);
        let parts = reaching.map(|(range, bytes)| {
            let before = bytes.len().min(planned.offset.saturating_sub(range.start) as usize);
            (range.start.saturating_sub(planned.offset) as usize, bytes.slice(before..))
        });
        parts.collect()
    }

    fn position(self, range: &Range<u64>) -> Option<usize> {
        let position = self.ranges.partition_point(|held| held.start <= range.start).checked_sub(1)?;
        (range.end <= self.ranges[position].end).then_some(position)
    }
}

/// A page with the bytes that are at hand. A plan and its execution share the decoded head.
pub struct FetchedPage<'a> {
    pub(crate) read: &'a PageRead,
    pub(crate) fetched: Fetched<'a>,
    head: OnceCell<Rc<PageHead<'a>>>,
}

impl<'a> FetchedPage<'a> {
    pub(crate) fn new(read: &'a PageRead, fetched: Fetched<'a>) -> Self {
        Self { read, fetched, head: OnceCell::new() }
    }

    /// Returns the shapes and the heads of the columns. Fails with [`Fault::NotFetched`] if the description is missing.
    pub(crate) fn head(&self) -> Result<Rc<PageHead<'a>>, SegmentError> {
        if let Some(head) = self.head.get() {
            return Ok(head.clone());
        }
        let head = self.decode_head()?.ok_or_else(|| self.read.fail_lines(MALFORMED))?;
        Ok(self.head.get_or_init(|| Rc::new(head)).clone())
    }

    fn decode_head(&self) -> Result<Option<PageHead<'a>>, SegmentError> {
        let read = self.read;
        if let Some(shapes) = read.read_shapes() {
            if let Some(known) = shapes.known() {
                return Ok(PageHead::read(known.page(), 0));
            }
            let payload = read.description_chunk().map(|planned| read.raw(planned, self.fetched)).transpose()?;
            let description = shapes.description(payload.as_ref()).map_err(|fault| read.fail_whole(fault))?;
            return Ok(PageHead::read(description.page(), 0));
        }
        let Some((planned, fields)) = read.chunk(Column::Fields).zip(read.fields.as_ref()) else {
            return Err(read.fail_whole(Fault::Malformed("fields that the index does not know")));
        };
        if planned.chunk.encoding != chunk_encoding::FIELDS {
            return Err(read.fail(Fault::UnknownEncoding(planned.chunk.encoding.into()), planned));
        }
        Ok(PageHead::read(fields.page(), planned.chunk.stored_len as usize))
    }

    /// Returns the path index, if an earlier query has decoded it.
    pub(crate) fn cached_path_index(&self) -> Option<Arc<StoredPathIndex>> {
        self.read.shapes.as_ref()?.cache.get(Part::PathIndex)
    }

    /// Decodes the path index in the chunk `planned`. Returns `None` for a later version.
    pub(crate) fn path_index(&self, planned: &PlannedChunk) -> Result<Option<Arc<StoredPathIndex>>, SegmentError> {
        let decoded = StoredPathIndex::decode(&self.read.raw(planned, self.fetched)?);
        let Some(index) = decoded.map_err(|fault| self.read.fail(fault, planned))?.map(Arc::new) else {
            return Ok(None);
        };
        if let Some(shapes) = &self.read.shapes {
            shapes.cache.insert(Part::PathIndex, &index, index.heap_bytes);
        }
        Ok(Some(index))
    }

    /// Returns the stored bytes of the columns.
    pub(crate) fn payloads(&self) -> Payloads {
        let Self { read, fetched, .. } = *self;
        // Each payload of format 1 has its own checksum, so their chunk need not be at hand whole.
        if let Some(planned) = read.fields.as_ref().and_then(|_| read.chunk(Column::Fields)) {
            return Payloads::new(fetched.parts(planned));
        }
        let chunks = read.chunks.iter().filter(|planned| matches!(planned.chunk.column, Column::Payload(_)));
        let numbered = chunks.zip(0..).take_while(|(planned, number)| planned.chunk.column == Column::Payload(*number));
        let mut payloads =
            Payloads::numbered(numbered.map(|(planned, _)| Some((fetched.get(planned)?, planned.chunk.crc))));
        if let Some(planned) = &read.extracted
            && let Some(bytes) = fetched.get(planned)
        {
            payloads.add_extracted(bytes, planned.chunk.crc);
        }
        payloads
    }
}
