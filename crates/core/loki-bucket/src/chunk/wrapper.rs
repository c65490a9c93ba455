//! The wrapper around chunk data: a snappy-framed JSON header with the stream's labels.

use std::collections::BTreeMap;

use serde::Deserialize;
use skald_model::{Labels, varint::Reader};

use super::codec::Codec;
use crate::{FormatError, primitives::be_u32};

/// Limit of the unpacked JSON.
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// Label that Loki adds to the header of every chunk.
const METRIC_NAME_LABEL: &str = "__name__";

#[derive(Deserialize)]
struct Header {
    metric: BTreeMap<String, String>,
}

/// Splits a chunk object into its packed header and its data.
pub(super) fn split(object: &[u8]) -> Result<(&[u8], &[u8]), FormatError> {
    let split_with = |own_bytes: usize| {
        let mut reader = Reader::new(object);
        let header_bytes = (be_u32(&mut reader)? as usize).checked_sub(own_bytes)?;
        let header = reader.take(header_bytes)?;
        let data_bytes = be_u32(&mut reader)? as usize;
        let data = reader.take(data_bytes)?;
        (reader.remaining() == 0).then_some((header, data))
    };
    // The first length includes its own four bytes, except in very old chunks.
    split_with(4).or_else(|| split_with(0)).ok_or(FormatError::Malformed("chunk wrapper"))
}

/// Reads the stream's labels from a chunk object.
///
/// # Errors
/// If the header is damaged.
pub fn chunk_labels(object: &[u8]) -> Result<Labels, FormatError> {
    let mut json = Vec::new();
    Codec::SnappyFramed.decompress(split(object)?.0, &mut json, HEADER_BYTES_MAX, "the JSON header")?;
    let header: Header =
        serde_json::from_str(&String::from_utf8_lossy(&json)).map_err(|_| FormatError::Malformed("JSON header"))?;
    Ok(Labels::from_pairs(header.metric.iter().filter(|(name, _)| *name != METRIC_NAME_LABEL)))
}
