//! The fields block of a section's index: the shapes, and a head for each columnar page.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use skald_model::{SegmentFormat, varint::Reader};

use super::{offsets::HeadOffsets, path_tree::DerivedPathIndex, shapes::SectionShapes};

/// Memory of a [`Head`] apart from its bytes, with the offsets of a typical number of columns.
const HEAD_OVERHEAD_BYTES: usize = size_of::<Bytes>() + HeadOffsets::heap_bytes(24);

/// The encoded head of a page.
#[derive(Debug)]
struct Head {
    bytes: Bytes,
    offsets: OnceLock<HeadOffsets>,
}

/// Shapes and page heads of a section. Pages share the shapes, so each is decoded once.
#[derive(Clone, Debug)]
pub(crate) struct FieldsBlock {
    shapes: Arc<SectionShapes>,
    /// One head per columnar page, in page order.
    heads: Vec<Arc<Head>>,
}

/// The shapes and the head needed to read one page.
#[derive(Clone, Debug)]
pub(crate) struct PlannedFields {
    shapes: Arc<SectionShapes>,
    head: Arc<Head>,
}

/// The shapes and the heads that describe a columnar page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageFields<'a> {
    /// The shapes of the section, or in format 2 the shapes of the page.
    pub(crate) shapes: &'a SectionShapes,
    pub(crate) head: &'a [u8],
    pub(crate) offsets: Option<&'a OnceLock<HeadOffsets>>,
    /// The place for the path index that the shapes give, if it outlives a query.
    pub(crate) paths: Option<&'a OnceLock<DerivedPathIndex>>,
    pub(crate) format: SegmentFormat,
    /// The flags of a [description](super::description).
    pub(crate) flags: u8,
}

impl<'a> PageFields<'a> {
    /// Describes a page that is in no index.
    pub(crate) fn new(shapes: &'a SectionShapes, head: &'a [u8]) -> Self {
        Self { shapes, head, offsets: None, paths: None, format: SegmentFormat::V1, flags: 0 }
    }
}

impl PlannedFields {
    pub(crate) fn page(&self) -> PageFields<'_> {
        PageFields { offsets: Some(&self.head.offsets), ..PageFields::new(&self.shapes, &self.head.bytes) }
    }
}

impl FieldsBlock {
    /// Decodes the shapes, then the page heads in order. A head is parsed only when its page is read.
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
        self.shapes.heap_bytes() + self.heads.iter().map(|head| head.bytes.len() + HEAD_OVERHEAD_BYTES).sum::<usize>()
    }
}

/// Returns the next head without copying it. `reader` must be reading `block`.
fn take_head(reader: &mut Reader<'_>, block: &Bytes) -> Option<Arc<Head>> {
    let len = reader.bytes()?.len();
    let end = reader.position();
    Some(Arc::new(Head { bytes: block.slice(end - len..end), offsets: OnceLock::new() }))
}
