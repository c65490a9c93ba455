//! The ways in which a page stores its lines.

use std::io::Write;

use bytes::Bytes;

use super::{
    columns::{self, EncodedLines, EncodedPaths},
    section::OpenSection,
};
use crate::{
    encoding::{
        chunk_encoding,
        codec::{Codec, Compressor},
        extract::{Extracted, Extractor},
    },
    error::WriteError,
    object::{chunks::ChunkWriter, page::Column},
    rows::append::RowsAppender,
};

/// The way in which the lines of one page are stored.
pub(super) enum StoredLines {
    Text,
    /// The structured lines of a draft. The fold will parse them within minutes, so making the page as small as possible
    /// would be wasted work.
    DraftText,
    /// Shapes and columns.
    Shapes(EncodedLines),
}

impl StoredLines {
    pub(super) fn into_head(self) -> Bytes {
        if let Self::Shapes(shaped) = self { shaped.head } else { Bytes::new() }
    }
}

/// Encodes and writes the lines of one page.
pub(super) struct LineWriter<'a> {
    pub(super) page: &'a RowsAppender,
    pub(super) codec: Codec,
    pub(super) extractor: &'a mut Extractor,
}

impl LineWriter<'_> {
    /// Encodes the lines as columns, unless they should stay text.
    pub(super) fn try_shapes(
        &mut self,
        section: &mut OpenSection,
        compressor: &mut Compressor,
    ) -> Result<StoredLines, WriteError> {
        let tools = columns::Tools { codec: self.codec, compressor, extractor: self.extractor };
        let shaped = columns::encode(&self.page.lines, &self.page.timestamps, tools, &mut section.sketches)?;
        Ok(shaped.map_or(StoredLines::Text, StoredLines::Shapes))
    }

    /// Writes the chunks of the `lines`.
    pub(super) fn put<W: Write>(
        &mut self,
        lines: &StoredLines,
        chunks: &mut ChunkWriter<'_, W>,
    ) -> Result<(), WriteError> {
        match lines {
            StoredLines::Text => self.put_text(chunks),
            StoredLines::DraftText => chunks.put_lines_quickly(self.codec, &self.page.lines.bytes),
            StoredLines::Shapes(shaped) => put_shapes(shaped, chunks),
        }
    }

    /// Writes lines as text, extracting identifiers and numbers if that pays off.
    fn put_text<W: Write>(&mut self, chunks: &mut ChunkWriter<'_, W>) -> Result<(), WriteError> {
        let (lines, codec, extractor) = (&self.page.lines.bytes[..], self.codec, &mut *self.extractor);
        let (encoding, text) = match extractor.split(lines, |part| chunks.compressor.stored_len(codec, part))? {
            Extracted::None => (chunk_encoding::RAW, lines),
            Extracted::Identifiers => (chunk_encoding::IDS_EXTRACTED, &*extractor.text),
            Extracted::Numbers => (chunk_encoding::NUMBERS_EXTRACTED, &*extractor.text),
        };
        chunks.put(Column::Lines, encoding, codec, text)?;
        if encoding != chunk_encoding::RAW && !extractor.ids.is_empty() {
            chunks.put(Column::Identifiers, chunk_encoding::RAW, Codec::None, &extractor.ids)?;
        }
        if encoding == chunk_encoding::NUMBERS_EXTRACTED {
            chunks.put(Column::Numbers, chunk_encoding::RAW, codec, &extractor.numbers)?;
        }
        Ok(())
    }
}

fn put_shapes<W: Write>(shaped: &EncodedLines, chunks: &mut ChunkWriter<'_, W>) -> Result<(), WriteError> {
    if let Some(EncodedPaths { path_index, extracted }) = &shaped.paths {
        chunks.put(Column::PATHS, chunk_encoding::RAW, Codec::None, path_index)?;
        if !extracted.is_empty() {
            chunks.put(Column::EXTRACTED, chunk_encoding::RAW, Codec::None, extracted)?;
        }
    }
    shaped.payloads.iter().zip(0..).try_for_each(|(payload, number)| chunks.put_payload(number, payload))
}
