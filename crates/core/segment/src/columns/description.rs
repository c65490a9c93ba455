//! The description of a page of format 2: its shapes, and the heads of its columns.
//!
//! A short description is the page's head, in the index. A long one is a payload, which readers fetch first.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use skald_model::{SegmentFormat, varint::Reader};

use super::{directory::PageFields, offsets::SharedOffsets, shapes::SectionShapes};
use crate::{codec, error::Fault, format::EXPANDED_BYTES_MAX};

const MALFORMED: Fault = Fault::Malformed("description of a page");

/// First byte of a head that has the description. Otherwise it is `IN_PAYLOAD` plus the description's codec.
pub(crate) const IN_HEAD: u8 = 0;
pub(crate) const IN_PAYLOAD: u8 = 1;

/// Flag of a description: some rows are whole lines.
pub(crate) const HAS_WHOLE_LINES: u8 = 1;
/// Flag of a description: columns name the keys of their sketches.
pub(crate) const HAS_SKETCHES: u8 = 2;

/// A description whose shapes are decoded.
#[derive(Debug)]
pub(crate) struct Description {
    flags: u8,
    shapes: SectionShapes,
    /// The heads of the codes and the columns.
    columns: Bytes,
    offsets: SharedOffsets,
}

impl Description {
    /// `offsets` must only ever be used with these `bytes`.
    pub(crate) fn decode(bytes: &Bytes, offsets: SharedOffsets) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let flags = reader.u8().filter(|&flags| flags <= HAS_WHOLE_LINES | HAS_SKETCHES)?;
        let shapes = SectionShapes::decode_page(&mut reader, flags & HAS_WHOLE_LINES != 0)?;
        Some(Self { flags, shapes, columns: bytes.slice(reader.position()..), offsets })
    }

    pub(crate) fn page(&self) -> PageFields<'_> {
        let Self { flags, shapes, columns, offsets } = self;
        PageFields { shapes, head: columns, offsets: Some(&**offsets), format: SegmentFormat::V2, flags: *flags }
    }
}

/// The head of a page of format 2 that has shapes. It keeps the description once that is decoded.
#[derive(Clone, Debug)]
pub(crate) struct PlannedShapes {
    head: Bytes,
    offsets: SharedOffsets,
    decoded: OnceLock<Arc<Description>>,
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
        (!head.is_empty()).then(|| Self { head: head.clone(), offsets: offsets.clone(), decoded: OnceLock::new() })
    }

    /// Returns the number of the payload that has the description, unless the head has it.
    pub(crate) fn payload(&self) -> Option<u32> {
        self.in_payload().map(|place| place.number)
    }

    fn in_payload(&self) -> Option<InPayload> {
        let mut reader = Reader::new(&self.head);
        let codec = reader.u8()?.checked_sub(IN_PAYLOAD)?;
        let place = InPayload { codec, number: reader.u32()?, raw_len: reader.u64()? };
        (reader.remaining() == 0 && place.raw_len <= EXPANDED_BYTES_MAX as u64).then_some(place)
    }

    /// Decodes the description if the head has it. The result is not kept, since plans have many pages.
    pub(crate) fn in_head(&self) -> Option<Description> {
        Description::decode(&(self.head[0] == IN_HEAD).then(|| self.head.slice(1..))?, self.offsets.clone())
    }

    /// Returns the memory of the decoded description.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.known().map_or(0, |known| known.shapes.heap_bytes() + known.columns.len())
    }

    /// Forgets the decoded description.
    pub(crate) fn forget(&mut self) {
        self.decoded.take();
    }

    /// Returns the description if an earlier call of [`PlannedShapes::description`] has decoded it.
    pub(crate) fn known(&self) -> Option<&Description> {
        self.decoded.get().map(|description| &**description)
    }

    /// Returns the description. `payload` has the bytes of [`PlannedShapes::payload`].
    pub(crate) fn description(&self, payload: Option<&Bytes>) -> Result<&Description, Fault> {
        let description = match self.in_payload().zip(payload) {
            Some((place, stored)) => {
                Description::decode(&codec::decompress(place.codec, stored, place.raw_len)?, self.offsets.clone())
            }
            None => self.in_head(),
        };
        let description = description.ok_or(MALFORMED)?;
        Ok(self.decoded.get_or_init(|| Arc::new(description)))
    }
}
