//! The page table: the statistics of each page of a section, and the lengths of its chunks.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{
    Timestamp,
    varint::{self, Reader},
};

use crate::{
    encoding::{
        chunk_encoding::range,
        format::{self, PAGE_ROWS_MAX},
    },
    error::Fault,
    object::page::{Chunk, Column, PageMeta},
};

/// Appends the names of the metadata keys, then the pages.
pub(crate) fn encode_pages(out: &mut Vec<u8>, keys: &[Arc<str>], pages: &[PageMeta]) {
    varint::put_u64(out, keys.len() as u64);
    keys.iter().for_each(|key| varint::put_bytes(out, key.as_bytes()));
    varint::put_u64(out, pages.len() as u64);
    let mut last_tmin = 0i64;
    let mut last_stream = 0u32;
    for page in pages {
        varint::put_u64(out, page.rows.into());
        varint::put_i64(out, page.tmin.0.wrapping_sub(last_tmin));
        varint::put_u64(out, page.tmax.0.wrapping_sub(page.tmin.0) as u64);
        varint::put_u64(out, (page.first_stream - last_stream).into());
        varint::put_u64(out, (page.last_stream - page.first_stream).into());
        out.push(page.encoding);
        varint::put_u64(out, page.line_bytes);
        varint::put_u64(out, page.chunks.len() as u64);
        for chunk in &page.chunks {
            varint::put_u64(out, chunk.column.code());
            out.push(chunk.encoding);
            out.push(chunk.codec);
            varint::put_u64(out, chunk.stored_len);
            varint::put_u64(out, chunk.raw_len);
            out.extend_from_slice(&chunk.crc.to_le_bytes());
            if matches!(chunk.column, Column::Metadata(_)) {
                range::put(out, chunk.range);
            }
        }
        last_tmin = page.tmin.0;
        last_stream = page.last_stream;
    }
}

/// Decodes the output of [`encode_pages`].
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
