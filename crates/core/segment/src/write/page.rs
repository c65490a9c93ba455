//! Writes the columns of one page.

use std::io::Write;

use skald_model::Timestamp;

use super::{
    Arrivals, ObjectWriter,
    line_formats::is_structured,
    lines::{LineWriter, StoredLines},
    section::OpenSection,
};
use crate::{
    encoding::{chunk_encoding, codec::Codec},
    error::WriteError,
    indexes::{filter::FilterWriter, minutes},
    object::{
        chunks::{ChunkWriter, Stored},
        page::{Chunk, Column, PAGE_SHAPES, PageMeta},
    },
    rows::append::RowsAppender,
};

/// Bytes of lines in a draft's page that follows one of structured lines. Such a page stays in a core's cache while it is
/// written and folded. Unlike prose, it compresses nearly as well as a large one.
const STRUCTURED_PAGE_BYTES: usize = 256 << 10;

impl<W: Write> ObjectWriter<W> {
    /// Writes the buffered rows, if any, as a page. `next` is the timestamp of the next row in the same stream.
    pub(super) fn write_page(&mut self, next: Option<i64>) -> Result<(), WriteError> {
        if self.page.is_empty() {
            return Ok(());
        }
        let section = self.open.as_ref().expect("rows belong to a section");
        self.page.metadata.complete();
        // Arrivals only order rows with equal timestamps, and zeros take almost no space.
        if self.options.keep_arrivals == Arrivals::EqualTimestamps {
            clear_unneeded_arrivals(&mut self.page, section.before_page, next);
        }
        let codec = if section.is_draft { Codec::default() } else { self.options.codec };
        let (lines, chunks) = self.write_chunks(codec)?;
        self.chunks += chunks.len();
        let has_shapes = matches!(lines, StoredLines::Shapes(_));
        let stored_bytes = has_shapes.then(|| chunks.iter().map(|chunk| chunk.stored_len).sum());
        self.page_size.learn(self.page.lines.bytes.len(), stored_bytes);
        let awaits_fields = matches!(lines, StoredLines::DraftText);
        self.page_size.bytes =
            self.options.page_bytes.min(if awaits_fields { STRUCTURED_PAGE_BYTES } else { usize::MAX });
        self.index_page(codec)?;

        let section = self.open.as_mut().expect("rows belong to a section");
        section.pages.push(page_meta(section, &self.page, lines, chunks));
        // Rows with equal timestamps may continue in the next page, which must then keep their arrivals.
        section.before_page = next.and(self.page.timestamps.last().copied());
        self.page.clear();
        Ok(())
    }

    /// Writes the chunks of the buffered rows. Returns the way in which their lines are stored, and the chunks.
    fn write_chunks(&mut self, codec: Codec) -> Result<(StoredLines, Vec<Chunk>), WriteError> {
        let section = self.open.as_mut().expect("rows belong to a section");
        let (page, scratch) = (&self.page, &mut self.scratch);
        let numbers = codec.for_numbers();
        let mut chunks = ChunkWriter {
            compressor: &mut self.compressor,
            stored: Stored {
                out: &mut self.out,
                group: self.groups.held(),
                position: &mut self.position,
                data_start: section.data_start,
                chunks: Vec::with_capacity(6 + page.metadata.columns().len()),
            },
        };
        let mut writer = LineWriter { page, codec, extractor: &mut self.extractor };
        // Columns are tried before the other chunks are written, because they also replace the line lengths.
        let lines = if section.is_draft && is_structured(&page.lines) {
            StoredLines::DraftText
        } else if !section.is_draft && self.options.fields {
            writer.try_shapes(section, chunks.compressor)?
        } else {
            StoredLines::Text
        };

        match lines {
            StoredLines::DraftText => chunks.put_timestamps_quickly(&page.timestamps, &mut self.packed)?,
            _ => chunks.put_numbers(Column::Timestamps, &page.timestamps, numbers, scratch, &mut self.packed)?,
        }
        if !section.is_draft {
            minutes::put(&mut chunks, &page.timestamps, numbers)?;
        }
        if matches!(lines, StoredLines::Text | StoredLines::DraftText) {
            scratch.clear();
            let encoding = chunk_encoding::put_lengths(scratch, &page.lines.ends);
            chunks.put(Column::LineLengths, encoding, numbers, scratch)?;
        }
        if page.arrivals.iter().any(|&arrival| arrival != 0) {
            let arrivals: Vec<i64> = page.arrivals.iter().map(|&arrival| arrival as i64).collect();
            chunks.put_numbers(Column::Arrivals, &arrivals, numbers, scratch, &mut self.packed)?;
        }
        // Filters and sketches get the encoded column too, because a dictionary has each value only once.
        let mut filters = if section.is_draft { None } else { self.filters.as_mut() };
        for (name, values) in page.metadata.columns() {
            scratch.clear();
            let encoded = chunk_encoding::put_values(scratch, values);
            let number = section.add_chunk_of(name);
            if let Some(keys) = filters.as_deref_mut().and_then(FilterWriter::value_keys) {
                keys.add((number, name), values, encoded, scratch);
            }
            if self.options.fields && !section.is_draft {
                section.sketches.add_metadata(number, values, encoded.0, scratch);
            }
            chunks.put_values(Column::Metadata(number), encoded, codec, scratch)?;
        }
        // The lines come last, so that a query that does not need them fetches one short range.
        writer.put(&lines, &mut chunks)?;
        Ok((lines, chunks.stored.chunks))
    }

    /// Adds the written page to the sketches, the text filters and the full-text index of its section.
    fn index_page(&mut self, codec: Codec) -> Result<(), WriteError> {
        let section = self.open.as_mut().expect("rows belong to a section");
        let page = &self.page;
        section.sketches.end_page(self.position - section.data_start);
        let filters = if section.is_draft { None } else { self.filters.as_mut() };
        section.is_verbatim &= filters.is_some() && !skald_model::escapes::may_hide_plain(&page.lines.bytes);
        if let Some(filters) = filters {
            filters.add(&page.lines, page.metadata.columns());
        }
        if let Some(full_text) = &mut self.full_text {
            full_text.add(&page.lines, codec, &mut self.compressor)?;
        }
        Ok(())
    }
}

/// Returns the entry of the next `page` of `section` in its table.
fn page_meta(section: &OpenSection, page: &RowsAppender, lines: StoredLines, chunks: Vec<Chunk>) -> PageMeta {
    PageMeta {
        rows: page.len() as u32,
        first_row: section.pages.last().map_or(0, |p| p.first_row + u64::from(p.rows)),
        tmin: Timestamp(page.timestamps.iter().copied().min().unwrap_or_default()),
        tmax: Timestamp(page.timestamps.iter().copied().max().unwrap_or_default()),
        first_stream: section.first_stream,
        last_stream: section.first_stream + page.runs.len() as u32 - 1,
        encoding: PAGE_SHAPES,
        line_bytes: page.lines.bytes.len() as u64,
        head: lines.into_head(),
        chunks,
    }
}

/// Sets arrivals to 0 where neither neighbour in the stream has the same timestamp.
fn clear_unneeded_arrivals(page: &mut RowsAppender, before: Option<i64>, next: Option<i64>) {
    let mut start = 0;
    let last_run = page.runs.len() - 1;
    for (run_number, run) in page.runs.iter().enumerate() {
        let end = run.end as usize;
        let times = &page.timestamps[start..end];
        for i in 0..times.len() {
            let left = if i > 0 {
                Some(times[i - 1])
            } else if run_number == 0 {
                before
            } else {
                None
            };
            let right = if i + 1 < times.len() {
                Some(times[i + 1])
            } else if run_number == last_run {
                next
            } else {
                None
            };
            if left != Some(times[i]) && right != Some(times[i]) {
                page.arrivals[start + i] = 0;
            }
        }
        start = end;
    }
}
