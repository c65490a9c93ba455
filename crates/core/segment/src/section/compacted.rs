//! The settings with which a compactor has encoded a section. Only flushed sections record them, so they are inferred.

use skald_model::SegmentFormat;

use super::SectionIndex;
use crate::{
    columns::{SharedOffsets, description::PlannedShapes, page_head::PageHead},
    encoding::codec::Codec,
};

/// Number of pages whose heads are decoded to find the codec of their columns.
const SAMPLED_PAGES: usize = 8;

impl SectionIndex {
    /// Like [`SectionIndex::is_complete`], for a section that a compactor has encoded. The answer is also false if nothing
    /// in the section shows these settings, as when no page suits columns.
    pub fn is_compacted_with(&self, codec: Codec, fields: bool) -> bool {
        let has_columns = self.sketches.is_some() || self.pages.iter().any(|page| !page.head.is_empty());
        self.format == SegmentFormat::NEWEST
            && !self.is_as_flushed()
            && self.filters.is_some()
            && has_columns == fields
            && self.codec_of_lines() == codec.tag()
    }

    /// Parts that do not shrink have the tag 0, and numbers and tables have zstd's 1 beside any codec. So the highest tag
    /// is the codec of the lines.
    fn codec_of_lines(&self) -> u8 {
        let of_chunks = self.pages.iter().flat_map(|page| &page.chunks).map(|chunk| chunk.codec);
        let sampled = self.pages.iter().step_by(self.pages.len().div_ceil(SAMPLED_PAGES).max(1));
        let of_columns =
            sampled.filter_map(|page| codec_of_head(&PlannedShapes::new(&page.head, &SharedOffsets::default())?));
        of_chunks.chain(of_columns).fold(self.block_codec, u8::max)
    }
}

/// Returns the highest codec tag that the head of a page shows.
fn codec_of_head(shapes: &PlannedShapes) -> Option<u8> {
    shapes.codec().or_else(|| Some(PageHead::read(shapes.in_head()?.page(), 0)?.columns.offsets.codec))
}
