//! The page table of format 1: the statistics of each page of a section, and the lengths of its chunks.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{Timestamp, varint::Reader};

use crate::{
    encoding::{
        chunk_encoding::range,
        format::{self, PAGE_ROWS_MAX},
    },
    error::Fault,
    object::page::{Chunk, Column, PageMeta},
};

/// Decodes the names of the metadata keys, and the pages.
pub(crate) fn decode_pages(bytes: &[u8]) -> Result<(Vec<Arc<str>>, Vec<PageMeta>), Fault> {
    pages(&mut Reader::new(bytes)).ok_or(Fault::Malformed("page table"))
}

fn pages(reader: &mut Reader<'_>) -> Option<(Vec<Arc<str>>, Vec<PageMeta>)> {
    let keys = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<Vec<_>>>()?;
    let mut pages = Vec::new();
    let mut first_row = 0u64;
    let mut offset = 0u64;
    let mut last_tmin = 0i64;
    let mut last_stream = 0u32;
    for _ in 0..reader.count()? {
        let rows = reader.u32().filter(|&rows| (1..=PAGE_ROWS_MAX as u32).contains(&rows))?;
        let tmin = last_tmin.wrapping_add(reader.i64()?);
        let tmax = tmin.wrapping_add(reader.u64()? as i64);
        let first_stream = last_stream.checked_add(reader.u32()?)?;
        last_stream = first_stream.checked_add(reader.u32()?)?;
        let encoding = reader.u8()?;
        let line_bytes = reader.u64()?;
        let mut chunks = Vec::new();
        for _ in 0..reader.count()? {
            let column = Column::from_code(reader.u64()?)?;
            if let Column::Metadata(key) = column
                && key as usize >= keys.len()
            {
                return None;
            }
            let encoding = reader.u8()?;
            let codec = reader.u8()?;
            let stored_len = reader.u64()?;
            let raw_len = reader.u64()?;
            let crc = format::take_fixed_u32(reader)?;
            let range = if matches!(column, Column::Metadata(_)) { range::take(reader)? } else { None };
            chunks.push(Chunk { column, encoding, codec, offset, stored_len, raw_len, crc, range });
            offset = offset.checked_add(stored_len)?;
        }
        let tmin = Timestamp(tmin);
        let tmax = Timestamp(tmax);
        pages.push(PageMeta {
            rows,
            first_row,
            tmin,
            tmax,
            first_stream,
            last_stream,
            encoding,
            line_bytes,
            head: Bytes::new(),
            chunks,
        });
        first_row += u64::from(rows);
        last_tmin = tmin.0;
    }
    (reader.remaining() == 0).then_some((keys, pages))
}
