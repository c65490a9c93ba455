//! The fields block of a section's index: the shapes, and a head for each columnar page.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use super::shapes::SectionShapes;

/// Shapes and page heads of a section. Pages share the shapes, so each is decoded once.
#[derive(Clone, Debug)]
pub(crate) struct FieldsDirectory {
    shapes: Arc<SectionShapes>,
    /// One head per columnar page, in page order.
    heads: Vec<Bytes>,
}

/// The shapes and the head needed to read one page.
#[derive(Clone, Debug)]
pub(crate) struct PlannedFields {
    shapes: Arc<SectionShapes>,
    head: Bytes,
}

/// The parts of the index that describe a columnar page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageFields<'a> {
    /// The shapes of the section.
    pub(crate) shapes: &'a SectionShapes,
    pub(crate) head: &'a [u8],
}

impl PlannedFields {
    pub(crate) fn page(&self) -> PageFields<'_> {
        PageFields { shapes: &self.shapes, head: &self.head }
    }
}

impl FieldsDirectory {
    /// Appends the shapes, then the page heads in order.
    pub(crate) fn encode(out: &mut Vec<u8>, shapes: &SectionShapes, heads: &[Vec<u8>]) {
        shapes.encode(out);
        varint::put_u64(out, heads.len() as u64);
        heads.iter().for_each(|head| varint::put_bytes(out, head));
    }

    /// Decodes the output of [`FieldsDirectory::encode`]. A head is parsed only when its page is read.
    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let shapes = Arc::new(SectionShapes::decode(&mut reader)?);
        let heads = (0..reader.count()?).map(|_| take_head(&mut reader, bytes)).collect::<Option<_>>()?;
        (reader.remaining() == 0).then_some(Self { shapes, heads })
    }

    /// Returns the number of columnar pages.
    pub(crate) fn page_count(&self) -> usize {
        self.heads.len()
    }

    /// Returns the shapes and head of page `number`, counting only columnar pages.
    pub(crate) fn page(&self, number: usize) -> Option<PlannedFields> {
        Some(PlannedFields { shapes: self.shapes.clone(), head: self.heads.get(number)?.clone() })
    }

    /// Returns the approximate heap size.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.shapes.heap_bytes() + self.heads.iter().map(|head| head.len() + size_of::<Bytes>()).sum::<usize>()
    }
}

/// Returns the next head without copying it. `reader` must be reading `block`.
fn take_head(reader: &mut Reader<'_>, block: &Bytes) -> Option<Bytes> {
    let len = reader.bytes()?.len();
    let end = reader.position();
    Some(block.slice(end - len..end))
}
