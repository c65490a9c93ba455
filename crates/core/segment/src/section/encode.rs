//! Encodes the tables of a section as its index region.

use std::sync::Arc;

use skald_model::RowSums;

use super::{FILTERS, FULL_TEXT, HISTOGRAM, ROW_SUMS, SETTINGS, SKETCHES, VALUE_FILTERS, VERBATIM, streams, tables};
use crate::{
    encoding::{
        blocks,
        codec::{Codec, Compressor},
    },
    error::WriteError,
    indexes::{filter::FilterHeader, full_text::FullTextIndex, sketch::SketchHeader, streams::StreamMeta},
    object::page::PageMeta,
};

/// The contents of an index region.
pub(crate) struct Tables<'a> {
    /// The number of pages up to the end of each group.
    pub(crate) group_ends: &'a [usize],
    pub(crate) streams: &'a [StreamMeta],
    pub(crate) keys: &'a [Arc<str>],
    pub(crate) pages: &'a [PageMeta],
    pub(crate) filters: Option<&'a FilterHeader>,
    pub(crate) sketches: Option<&'a SketchHeader>,
    pub(crate) full_text: Option<&'a FullTextIndex>,
    pub(crate) histogram: Option<&'a [u8]>,
    pub(crate) settings: Option<[u8; 2]>,
    pub(crate) is_verbatim: bool,
    pub(crate) row_sums: RowSums,
}

/// Encodes the index region of a section.
pub(crate) fn encode_index(
    tables: &Tables<'_>,
    codec: Codec,
    compressor: &mut Compressor,
) -> Result<Vec<u8>, WriteError> {
    let mut blocks = tables::encode(tables.keys, tables.pages, tables.group_ends);
    if let Some(filters) = tables.filters {
        blocks.push(block(FILTERS, |out| filters.encode(out)));
        if filters.value_bytes() > 0 {
            blocks.push(block(VALUE_FILTERS, |out| filters.encode_values(out)));
        }
    }
    if let Some(sketches) = tables.sketches {
        blocks.push(block(SKETCHES, |out| sketches.encode(out)));
    }
    if let Some(histogram) = tables.histogram {
        blocks.push(block(HISTOGRAM, |out| out.extend_from_slice(histogram)));
    }
    if let Some(settings) = tables.settings {
        blocks.push((SETTINGS, settings.to_vec()));
    }
    if tables.is_verbatim {
        blocks.push((VERBATIM, vec![1]));
    }
    blocks.push((ROW_SUMS, tables.row_sums.encode()));
    blocks.extend(tables.full_text.map(|index| block(FULL_TEXT, |out| index.encode(out))));
    // The parts that are loaded by need come last, so that the rest is one range.
    blocks.extend(streams::encode(tables.streams));
    blocks::encode(&blocks, codec, compressor)
}

/// Returns `tag` with the content that `encode` writes.
fn block(tag: u64, encode: impl FnOnce(&mut Vec<u8>)) -> (u64, Vec<u8>) {
    let mut content = Vec::new();
    encode(&mut content);
    (tag, content)
}
