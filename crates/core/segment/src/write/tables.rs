//! Ends a section: writes its full-text index, sketches and filters, and encodes its index and its entry.

use std::io::Write;

use super::{ObjectWriter, section::OpenSection};
use crate::{
    encoding::{chunk_encoding, codec::Codec},
    error::WriteError,
    object::{
        adopt,
        chunks::{ChunkWriter, Stored},
        entry::{Level, SectionEntry},
        label_filter::LabelFilter,
        page::Column,
    },
    section,
};

impl<W: Write> ObjectWriter<W> {
    /// Ends the section and writes its last page. A section without rows is omitted.
    ///
    /// # Errors
    /// If the output fails.
    pub fn end_section(&mut self) -> Result<(), WriteError> {
        self.write_page(None)?;
        self.end_group()?;
        let full_text = self.full_text.take();
        let settings = self.is_complete_flush().then(|| adopt::settings_block(self.options.codec, self.options.fields));
        let Some(section) = self.open.take().filter(|section| !section.streams.is_empty()) else {
            return Ok(());
        };
        let index_codec = if section.has_heavy_index() { Codec::None } else { self.options.codec };
        let OpenSection {
            key,
            level,
            run_id,
            sources,
            is_draft,
            is_verbatim,
            data_start,
            streams,
            mut pages,
            keys,
            sketches,
            row_sums,
            ..
        } = section;
        // These and the filter of values are listed as chunks of the last page, so that a reader that does not know
        // them finds no gap in the section.
        let page_bytes = self.position - data_start;
        let full_text = full_text.map(|index| index.finish(page_bytes, self.options.codec, &mut self.compressor));
        let full_text = full_text.transpose()?.flatten();
        let sketches = sketches.finish(page_bytes);
        if let Some(page) = pages.last_mut() {
            let chunks = std::mem::take(&mut page.chunks);
            let stored = Stored { out: &mut self.out, group: None, position: &mut self.position, data_start, chunks };
            let mut writer = ChunkWriter { compressor: &mut self.compressor, stored };
            if let Some((_, data)) = &full_text {
                writer.put(Column::FULL_TEXT, chunk_encoding::RAW, Codec::None, data)?;
            }
            if let Some((_, data)) = &sketches {
                writer.put(Column::SKETCHES, chunk_encoding::RAW, Codec::None, data)?;
            }
            page.chunks = writer.stored.chunks;
        }
        let filters = match self.filters.as_mut() {
            Some(filters) if !is_draft => filters.finish(self.position - data_start, |stripe| {
                self.out.write_all(stripe)?;
                self.position += stripe.len() as u64;
                Ok(())
            })?,
            _ => None,
        };
        if let Some((page, filters)) = pages.last_mut().zip(filters.as_ref()) {
            page.chunks.extend(filters.value_chunk());
        }
        // The stored size decides whether the histogram counts by stream or by service.
        let histogram = match self.cells.as_mut() {
            Some(cells) if !is_draft => {
                let codec = self.options.codec.for_numbers();
                cells.finish(|block| self.compressor.stored_len(codec, block))?
            }
            _ => None,
        };
        let tables = section::Tables {
            group_ends: self.groups.ends(),
            streams: &streams,
            keys: &keys,
            pages: &pages,
            filters: filters.as_ref(),
            sketches: sketches.as_ref().map(|(header, _)| header),
            full_text: full_text.as_ref().map(|(header, _)| header),
            histogram: histogram.as_deref(),
            settings,
            is_verbatim: is_verbatim && filters.is_some(),
            row_sums: row_sums.sized_for(streams.iter().map(|stream| stream.rows).sum()),
        };
        let region = section::encode_index(&tables, index_codec, &mut self.compressor)?;
        let Some(first) = streams.first() else { return Ok(()) };
        let Some(last) = streams.last() else { return Ok(()) };
        let entry = SectionEntry {
            key,
            level,
            run_id,
            data: data_start..self.position,
            index: 0..0,
            tmin: streams.iter().map(|s| s.tmin).min().unwrap_or_default(),
            tmax: streams.iter().map(|s| s.tmax).max().unwrap_or_default(),
            rows: last.first_row + last.rows,
            raw_bytes: streams.iter().map(|s| s.raw_bytes).sum(),
            stored_bytes: self.position - data_start + region.len() as u64,
            streams: streams.len() as u64,
            first: first.labels.clone(),
            last: last.labels.clone(),
            sources,
            labels: if level == Level::FLUSHED {
                LabelFilter::default()
            } else {
                LabelFilter::of(streams.iter().map(|stream| &stream.labels))
            },
        };
        // Index regions are written together at the end of the object, where one read fetches them all. Only then is
        // `entry.index` known.
        self.ended.push((entry, region));
        Ok(())
    }
}
