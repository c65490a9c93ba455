//! The description of a page of format 2: its shapes, and the heads of its columns.
//!
//! A short description is the page's head, in the index. A long one is a payload, which readers fetch first.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use skald_model::{SegmentFormat, varint::Reader};

use super::{
    cache::{PageCache, Part},
    fields_block::PageFields,
    offsets::SharedOffsets,
    path_tree::DerivedPathIndex,
    shapes::SectionShapes,
};
use crate::{
    encoding::{codec, format::EXPANDED_BYTES_MAX},
    error::Fault,
};

const MALFORMED: Fault = Fault::Malformed("description of a page");

/// First byte of a head that has the description. Otherwise it is `IN_PAYLOAD` plus the description's codec.
pub(crate) const IN_HEAD: u8 = 0;
pub(crate) const IN_PAYLOAD: u8 = 1;

/// A description up to this size is always in the head, and a query derives its path index in little time.
pub(crate) const SHORT_BYTES_MAX: usize = 8 << 10;

/// Flag of a description: some rows are whole lines.
pub(crate) const HAS_WHOLE_LINES: u8 = 1;
/// Flag of a description: columns name the keys of their sketches.
pub(crate) const HAS_SKETCHES: u8 = 2;

/// A description whose shapes are decoded.
#[derive(Debug)]
pub(crate) struct PageDescription {
    flags: u8,
    shapes: SectionShapes,
    /// The heads of the codes and the columns.
    columns: Bytes,
    offsets: SharedOffsets,
    paths: OnceLock<DerivedPathIndex>,
}

impl PageDescription {
    /// `offsets` must only ever be used with these `bytes`.
    pub(crate) fn decode(bytes: &Bytes, offsets: SharedOffsets) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let flags = reader.u8().filter(|&flags| flags <= HAS_WHOLE_LINES | HAS_SKETCHES)?;
        let shapes = SectionShapes::decode_page(&mut reader, flags & HAS_WHOLE_LINES != 0)?;
        // A slice would keep the text of the shapes twice, or a whole block of fetched bytes.
        let columns = Bytes::copy_from_slice(&bytes[reader.position()..]);
        Some(Self { flags, shapes, columns, offsets, paths: OnceLock::new() })
    }

    /// Returns its memory, with all that readers may add to it.
    fn heap_bytes(&self) -> usize {
        self.shapes.heap_bytes() + self.shapes.slots() * DerivedPathIndex::SLOT_BYTES + self.columns.len()
    }

    pub(crate) fn page(&self) -> PageFields<'_> {
        PageFields {
            shapes: &self.shapes,
            head: &self.columns,
            offsets: Some(&*self.offsets),
            paths: Some(&self.paths),
            format: SegmentFormat::V2,
            flags: self.flags,
        }
    }
}

/// The head of a page of format 2 that has shapes. It keeps the description once that is decoded.
#[derive(Clone, Debug)]
pub(crate) struct PlannedShapes {
    head: Bytes,
    offsets: SharedOffsets,
    decoded: OnceLock<Arc<PageDescription>>,
    pub(crate) cache: PageCache,
}

/// The place of a description that is not in the head.
struct InPayload {
    codec: u8,
    number: u32,
    raw_len: u64,
}

impl PlannedShapes {
    /// Returns `None` for the empty head of a page in which all lines are whole.
    pub(crate) fn new(head: &Bytes, offsets: &SharedOffsets) -> Option<Self> {
        (!head.is_empty()).then(|| Self {
            head: head.clone(),
            offsets: offsets.clone(),
            decoded: OnceLock::new(),
            cache: PageCache::default(),
        })
    }

    /// Returns the number of the payload that has the description, unless the head has it.
    pub(crate) fn payload(&self) -> Option<u32> {
        self.in_payload().map(|place| place.number)
    }

    /// Returns whether the head has the description, and that is short.
    pub(crate) fn is_short(&self) -> bool {
        self.head[0] == IN_HEAD && self.head.len() - 1 <= SHORT_BYTES_MAX
    }

    fn in_payload(&self) -> Option<InPayload> {
        let mut reader = Reader::new(&self.head);
        let codec = reader.u8()?.checked_sub(IN_PAYLOAD)?;
        let place = InPayload { codec, number: reader.u32()?, raw_len: reader.u64()? };
        (reader.remaining() == 0 && place.raw_len <= EXPANDED_BYTES_MAX as u64).then_some(place)
    }

    /// Decodes the description if the head has it. The result is not kept, since plans have many pages.
    pub(crate) fn in_head(&self) -> Option<PageDescription> {
        PageDescription::decode(&(self.head[0] == IN_HEAD).then(|| self.head.slice(1..))?, self.offsets.clone())
    }

    /// Returns the codec tag of the description, unless the head has the description.
    pub(crate) fn codec(&self) -> Option<u8> {
        self.in_payload().map(|place| place.codec)
    }

    /// Returns the memory of the decoded description.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.decoded.get().map_or(0, |decoded| decoded.heap_bytes())
    }

    /// Forgets the decoded description.
    pub(crate) fn forget(&mut self) {
        self.decoded.take();
    }

    /// Returns the description if it is decoded already, here or in the cache.
    pub(crate) fn known(&self) -> Option<&PageDescription> {
        let cached = || self.cache.get(Part::Description).map(|cached| self.decoded.get_or_init(|| cached));
        self.decoded.get().or_else(cached).map(|description| &**description)
    }

    /// Returns the description. `payload` has the bytes of [`PlannedShapes::payload`].
    pub(crate) fn description(&self, payload: Option<&Bytes>) -> Result<&PageDescription, Fault> {
        let description = match self.in_payload().zip(payload) {
            Some((place, stored)) => {
                PageDescription::decode(&codec::decompress(place.codec, stored, place.raw_len)?, self.offsets.clone())
            }
            None => self.in_head(),
        };
        let description = Arc::new(description.ok_or(MALFORMED)?);
        self.cache.insert(Part::Description, &description, description.heap_bytes());
        Ok(self.decoded.get_or_init(|| description))
    }
}
