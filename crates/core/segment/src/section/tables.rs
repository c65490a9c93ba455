//! The root of a section's index and the tables of its groups: the statistics of pages, and the places of their chunks.
//!
//! A table stores no offsets. It gives each chunk a lane and a length, and is stored column by column to compress well.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{
    SegmentFormat, Timestamp,
    varint::{self, Reader},
};

use crate::{
    encoding::{
        chunk_encoding::range,
        codec,
        format::{self, PAGE_ROWS_MAX, VERSION},
    },
    error::Fault,
    object::page::{Chunk, Column, PageMeta},
};

/// Tag of the root. It is mandatory and comes first, so releases that know only format 1 refuse the section as newer.
pub(crate) const ROOT: u64 = 4;
/// Tag of the table of a group.
pub(crate) const GROUP: u64 = 5;

/// Bytes at the start of an index region that [`format_of`] needs. Every region is longer.
pub const FORMAT_BYTES: u64 = 12;

/// Returns the format of a section from the `start` of its index region.
///
/// # Errors
/// If the bytes are corrupt or of a later format. They are not compared with their checksum.
pub fn format_of(start: &[u8]) -> Result<SegmentFormat, Fault> {
    let mut reader = Reader::new(start);
    let (version, _blocks, tag) = (reader.u8(), reader.u64(), reader.u64());
    match (version, tag) {
        (Some(VERSION), Some(ROOT)) => Ok(SegmentFormat::V2),
        (Some(VERSION), Some(..ROOT)) => Ok(SegmentFormat::V1),
        (Some(VERSION), Some(tag)) => Err(Fault::UnknownBlock(tag)),
        _ => Err(Fault::Malformed("start of the index region")),
    }
}

/// The root's description of a group, with which its table can be read without the tables of other groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Outline {
    pages: usize,
    rows: u64,
    bytes: u64,
    tmin: Timestamp,
    tmax: Timestamp,
    first_stream: u32,
    last_stream: u32,
}

impl Outline {
    fn of(pages: &[PageMeta]) -> Self {
        Self {
            pages: pages.len(),
            rows: pages.iter().map(|page| u64::from(page.rows)).sum(),
            bytes: pages.iter().flat_map(|page| &page.chunks).map(|chunk| chunk.stored_len).sum(),
            tmin: pages.iter().map(|page| page.tmin).min().unwrap_or_default(),
            tmax: pages.iter().map(|page| page.tmax).max().unwrap_or_default(),
            first_stream: pages.first().map_or(0, |page| page.first_stream),
            last_stream: pages.last().map_or(0, |page| page.last_stream),
        }
    }

    fn put(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.pages as u64);
        varint::put_u64(out, self.rows);
        varint::put_u64(out, self.bytes);
        varint::put_i64(out, self.tmin.0);
        varint::put_u64(out, self.tmax.0.wrapping_sub(self.tmin.0) as u64);
        varint::put_u64(out, self.first_stream.into());
        varint::put_u64(out, self.last_stream.into());
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        let pages = reader.usize().filter(|&pages| pages > 0)?;
        let rows = reader.u64()?;
        let bytes = reader.u64()?;
        let tmin = Timestamp(reader.i64()?);
        let tmax = Timestamp(tmin.0.wrapping_add(reader.u64()? as i64));
        Some(Self { pages, rows, bytes, tmin, tmax, first_stream: reader.u32()?, last_stream: reader.u32()? })
    }
}

/// The columns of a group's table. The first two have an item per page, and the others one per chunk.
#[derive(Default)]
struct Table<T> {
    pages: T,
    heads: T,
    columns: T,
    tags: T,
    ranges: T,
    lanes: T,
    stored_lens: T,
    raw_lens: T,
    checksums: T,
}

impl<T> Table<T> {
    /// Returns the columns in stored order.
    fn parts(&self) -> [&T; 9] {
        let Self { pages, heads, columns, tags, ranges, lanes, stored_lens, raw_lens, checksums } = self;
        [pages, heads, columns, tags, ranges, lanes, stored_lens, raw_lens, checksums]
    }
}

/// Returns the first blocks of an index, each as tag and content. `group_ends` counts the pages up to the end of each group.
pub(crate) fn encode(keys: &[Arc<str>], pages: &[PageMeta], group_ends: &[usize]) -> Vec<(u64, Vec<u8>)> {
    let mut root = Vec::new();
    varint::put_u64(&mut root, keys.len() as u64);
    keys.iter().for_each(|key| varint::put_bytes(&mut root, key.as_bytes()));
    varint::put_u64(&mut root, group_ends.len() as u64);
    let mut blocks = Vec::with_capacity(group_ends.len() + 1);
    let mut start = 0;
    for &end in group_ends {
        let outline = Outline::of(&pages[start..end]);
        outline.put(&mut root);
        blocks.push((GROUP, encode_table(&outline, &pages[start..end])));
        start = end;
    }
    blocks.insert(0, (ROOT, root));
    blocks
}

fn encode_table(outline: &Outline, pages: &[PageMeta]) -> Vec<u8> {
    let mut table = Table::<Vec<u8>>::default();
    let mut previous = (outline.tmin, outline.first_stream);
    for page in pages {
        table.put_page(page, previous);
        previous = (page.tmin, page.last_stream);
    }
    let lanes = lanes_of(pages);
    lanes.iter().for_each(|&lane| varint::put_u64(&mut table.lanes, lane));
    let mut out = Vec::new();
    varint::put_u64(&mut out, lanes.iter().max().map_or(0, |last| last + 1));
    table.parts().into_iter().for_each(|part| varint::put_bytes(&mut out, part));
    out
}

/// Returns the lane of each chunk of a group. In the stored bytes, a new lane begins wherever the order of pages starts over.
fn lanes_of(pages: &[PageMeta]) -> Vec<u64> {
    let chunks = pages.iter().flat_map(|page| &page.chunks);
    // An empty chunk shares its offset with the next one.
    let mut stored: Vec<_> =
        chunks.enumerate().map(|(number, chunk)| (chunk.offset, chunk.stored_len, number)).collect();
    stored.sort_unstable();
    let mut lanes = vec![0; stored.len()];
    for (lane, chunks) in stored.chunk_by(|a, b| a.2 < b.2).enumerate() {
        chunks.iter().for_each(|&(.., number)| lanes[number] = lane as u64);
    }
    lanes
}

impl Table<Vec<u8>> {
    /// Adds all of `page` but its lanes, relative to the earliest timestamp and the last stream of the previous page.
    fn put_page(&mut self, page: &PageMeta, (tmin, stream): (Timestamp, u32)) {
        let out = &mut self.pages;
        varint::put_u64(out, page.rows.into());
        varint::put_i64(out, page.tmin.0.wrapping_sub(tmin.0));
        varint::put_u64(out, page.tmax.0.wrapping_sub(page.tmin.0) as u64);
        varint::put_u64(out, (page.first_stream - stream).into());
        varint::put_u64(out, (page.last_stream - page.first_stream).into());
        out.push(page.encoding);
        varint::put_u64(out, page.line_bytes);
        varint::put_u64(out, page.head.len() as u64);
        varint::put_u64(out, page.chunks.len() as u64);
        self.heads.extend_from_slice(&page.head);
        let mut code = 0;
        for chunk in &page.chunks {
            varint::put_i64(&mut self.columns, chunk.column.code().wrapping_sub(code) as i64);
            code = chunk.column.code();
            self.tags.extend([chunk.encoding, chunk.codec]);
            range::put(&mut self.ranges, chunk.range);
            varint::put_u64(&mut self.stored_lens, chunk.stored_len);
            if chunk.codec != codec::NONE {
                varint::put_u64(&mut self.raw_lens, chunk.raw_len);
            }
            self.checksums.extend_from_slice(&chunk.crc.to_le_bytes());
        }
    }
}

/// Decodes the contents of the blocks that [`encode`] returns, to the metadata keys and the pages.
pub(crate) fn decode(root: &[u8], tables: &[Bytes]) -> Result<(Vec<Arc<str>>, Vec<PageMeta>), Fault> {
    let (keys, outlines) = take_root(&mut Reader::new(root)).ok_or(Fault::Malformed("root of the index"))?;
    if outlines.len() != tables.len() {
        return Err(Fault::Malformed("the table of a group is missing"));
    }
    let malformed = Fault::Malformed("table of a group");
    let mut pages = Vec::new();
    let mut first_row = 0u64;
    let mut bytes = 0..0u64;
    let mut last_stream = 0;
    for (outline, table) in outlines.iter().zip(tables) {
        bytes = bytes.end..bytes.end.checked_add(outline.bytes).ok_or(malformed)?;
        let group = take_group(table, outline, first_row, &bytes, keys.len()).ok_or(malformed)?;
        if Outline::of(&group) != *outline || outline.first_stream < last_stream {
            return Err(malformed);
        }
        pages.extend(group);
        first_row += outline.rows;
        last_stream = outline.last_stream;
    }
    Ok((keys, pages))
}

fn take_root(reader: &mut Reader<'_>) -> Option<(Vec<Arc<str>>, Vec<Outline>)> {
    let keys = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<_>>()?;
    let outlines = (0..reader.count()?).map(|_| Outline::take(reader)).collect::<Option<_>>()?;
    (reader.remaining() == 0).then_some((keys, outlines))
}

/// Decodes the pages of a group that fills `bytes` of a section with this many metadata `keys`.
fn take_group(
    content: &[u8],
    outline: &Outline,
    mut first_row: u64,
    bytes: &Range<u64>,
    keys: usize,
) -> Option<Vec<PageMeta>> {
    let mut reader = Reader::new(content);
    let lane_count = reader.count()?;
    let mut table = Table::take(&mut reader)?;
    // Copied, so that the pages do not keep the whole table in memory.
    let mut heads = Bytes::copy_from_slice(table.heads.take(table.heads.remaining())?);
    let mut pages: Vec<PageMeta> = Vec::new();
    let mut previous = (outline.tmin, outline.first_stream);
    for _ in 0..outline.pages {
        let page = table.take_page(first_row, previous, &mut heads, keys)?;
        first_row += u64::from(page.rows);
        previous = (page.tmin, page.last_stream);
        pages.push(page);
    }
    place_chunks(&mut pages, &mut table.lanes, lane_count, bytes)?;
    let is_whole = table.parts().iter().all(|part| part.remaining() == 0);
    (is_whole && heads.is_empty() && reader.remaining() == 0).then_some(pages)
}

/// Sets the offsets of a group's chunks from their `lanes`. Returns `None` unless they fill `bytes` exactly.
fn place_chunks(pages: &mut [PageMeta], lanes: &mut Reader<'_>, lane_count: usize, bytes: &Range<u64>) -> Option<()> {
    let mut sizes = vec![0u64; lane_count];
    let mut numbers = Vec::with_capacity(lanes.remaining());
    for chunk in pages.iter_mut().flat_map(|page| &mut page.chunks) {
        let lane = lanes.usize()?;
        let size = sizes.get_mut(lane)?;
        chunk.offset = *size;
        *size = size.checked_add(chunk.stored_len)?;
        numbers.push(lane);
    }
    let mut starts = Vec::with_capacity(lane_count);
    let mut end = bytes.start;
    for size in sizes {
        starts.push(end);
        end = end.checked_add(size)?;
    }
    for (chunk, lane) in pages.iter_mut().flat_map(|page| &mut page.chunks).zip(numbers) {
        chunk.offset += starts[lane];
    }
    (end == bytes.end).then_some(())
}

impl<'a> Table<Reader<'a>> {
    fn take(reader: &mut Reader<'a>) -> Option<Self> {
        let mut next = || reader.bytes().map(Reader::new);
        Some(Self {
            pages: next()?,
            heads: next()?,
            columns: next()?,
            tags: next()?,
            ranges: next()?,
            lanes: next()?,
            stored_lens: next()?,
            raw_lens: next()?,
            checksums: next()?,
        })
    }

    /// Decodes the next page, whose head is at the start of `heads`. Its chunks have no offsets yet.
    fn take_page(
        &mut self,
        first_row: u64,
        (tmin, stream): (Timestamp, u32),
        heads: &mut Bytes,
        keys: usize,
    ) -> Option<PageMeta> {
        let reader = &mut self.pages;
        let rows = reader.u32().filter(|&rows| (1..=PAGE_ROWS_MAX as u32).contains(&rows))?;
        let tmin = Timestamp(tmin.0.wrapping_add(reader.i64()?));
        let tmax = Timestamp(tmin.0.checked_add_unsigned(reader.u64()?)?);
        let first_stream = stream.checked_add(reader.u32()?)?;
        let last_stream = first_stream.checked_add(reader.u32()?)?;
        let encoding = reader.u8()?;
        let line_bytes = reader.u64()?;
        let head_len = reader.usize().filter(|&len| len <= heads.len())?;
        let head = heads.split_to(head_len);
        let count = reader.usize().filter(|&count| count <= self.checksums.remaining() / size_of::<u32>())?;
        let mut chunks = Vec::with_capacity(count);
        let mut code = 0u64;
        for _ in 0..count {
            code = code.wrapping_add(self.columns.i64()? as u64);
            let column = Column::from_code(code)?;
            if matches!(column, Column::Metadata(key) if key as usize >= keys) {
                return None;
            }
            chunks.push(self.take_chunk(column)?);
        }
        Some(PageMeta { rows, first_row, tmin, tmax, first_stream, last_stream, encoding, line_bytes, head, chunks })
    }

    fn take_chunk(&mut self, column: Column) -> Option<Chunk> {
        let encoding = self.tags.u8()?;
        let codec = self.tags.u8()?;
        let range = range::take(&mut self.ranges)?;
        let stored_len = self.stored_lens.u64()?;
        let raw_len = if codec == codec::NONE { stored_len } else { self.raw_lens.u64()? };
        let crc = format::take_fixed_u32(&mut self.checksums)?;
        Some(Chunk { column, encoding, codec, offset: 0, stored_len, raw_len, crc, range })
    }
}

#[cfg(test)]
mod tests;
