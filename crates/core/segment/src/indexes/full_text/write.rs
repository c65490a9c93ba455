//! Builds the full-text index of a section: the codes and the filter of each page as it is written, and the rest at the end.

use std::ops::Range;

use hashbrown::HashTable;
use skald_model::{ColumnBuilder, case, escapes};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    codes::CodeWriter,
    grams::GramFilters,
    header::{
        FullTextIndex, HAS_ESCAPES, HAS_FOLDED, HAS_TRIGRAMS, IS_COVERED, IndexedPage, MASKED_LINES_MAX, StoredPart,
    },
    mask::{self, Masker},
    vocabulary::{EncodedVocabulary, VocabularyWriter},
};
use crate::{
    encoding::codec::{self, Codec, Compressor},
    error::WriteError,
};

/// Beyond so many masked lines, or bytes of them, the writer forgets them. One that returns then gets a new number.
const KNOWN_MAX: usize = 32 << 10;
const KNOWN_BYTES_MAX: usize = 8 << 20;
/// Memory of the vocabulary, the filters and the codes from which further pages of the section are left out.
const HEAP_BYTES_MAX: usize = 24 << 20;
/// A page with more bytes of lines is left out, since all its words could be new. Only huge lines make such a page.
const PAGE_BYTES_MAX: usize = 5 << 20;
/// The index is left out unless the section's pages are this many times as large.
const SIZE_RATIO_MIN: u64 = 2;
/// The level for the vocabulary, which every lookup fetches.
const VOCABULARY_LEVEL: i32 = 3;

/// A masked line that the writer remembers.
#[derive(Debug)]
struct Known {
    hash: u64,
    text: Range<u32>,
    number: u32,
    /// The last page that has it, and its code there.
    page: u32,
    code: u32,
}

/// The full-text index of the section being written.
#[derive(Debug, Default)]
pub(crate) struct FullTextWriter {
    masker: Masker,
    known: HashTable<Known>,
    known_text: Vec<u8>,
    masked_lines: u32,
    vocabulary: VocabularyWriter,
    filters: GramFilters,
    codes: CodeWriter,
    scratch: Vec<u8>,
    /// The stored codes of all pages.
    stored_codes: Vec<u8>,
    pages: Vec<Option<IndexedPage>>,
}

impl FullTextWriter {
    /// Adds the next page. `codec` is the codec of its lines.
    pub(crate) fn add(
        &mut self,
        lines: &ColumnBuilder,
        codec: Codec,
        compressor: &mut Compressor,
    ) -> Result<(), WriteError> {
        let rows = lines.ends.len();
        let heap_bytes = self.vocabulary.heap_bytes() + self.filters.bytes() + self.stored_codes.len();
        let has_room = heap_bytes < HEAP_BYTES_MAX && rows as u32 <= MASKED_LINES_MAX - self.masked_lines;
        if !has_room || lines.bytes.len() > PAGE_BYTES_MAX {
            self.pages.push(None);
            return Ok(());
        }
        if self.known.len() > KNOWN_MAX || self.known_text.len() > KNOWN_BYTES_MAX {
            self.known.clear();
            self.known_text.clear();
        }
        let first = self.masked_lines;
        let mut start = 0;
        for &end in &lines.ends {
            self.add_line(&lines.bytes, std::mem::replace(&mut start, end as usize)..end as usize);
        }
        let (width, has_trigrams) = self.filters.end_page();
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        let flags = IS_COVERED
            | flag(has_trigrams, HAS_TRIGRAMS)
            | flag(escapes::may_hide_plain(&lines.bytes), HAS_ESCAPES)
            | flag(case::has_folded_to_ascii(&lines.bytes), HAS_FOLDED);
        self.codes.finish(&mut self.scratch);
        let stored = compressor.compress_dictionary(codec.for_numbers(), &self.scratch)?;
        let codes = append(&mut self.stored_codes, stored, &self.scratch);
        self.pages.push(Some(IndexedPage { rows, flags, new: first..self.masked_lines, filter: 0..width, codes }));
        Ok(())
    }

    fn add_line(&mut self, text: &[u8], line: Range<usize>) {
        let Self { masker, known, known_text, masked_lines, vocabulary, filters, codes, .. } = self;
        let page = self.pages.len() as u32;
        let masked = masker.mask(text, line, |word| filters.add(word));
        let hash = xxh3_64(masked);
        let is_same =
            |it: &Known| it.hash == hash && known_text[it.text.start as usize..it.text.end as usize] == *masked;
        match known.find_mut(hash, is_same) {
            Some(same) if same.page == page => codes.add_again(same.code),
            Some(same) => (same.page, same.code) = (page, codes.add_first(Some(same.number))),
            None => {
                let number = *masked_lines;
                *masked_lines += 1;
                mask::entries(masked).for_each(|entry| vocabulary.add(entry, number));
                let text = known_text.len() as u32..(known_text.len() + masked.len()) as u32;
                known_text.extend_from_slice(masked);
                known
                    .insert_unique(hash, Known { hash, text, number, page, code: codes.add_first(None) }, |it| it.hash);
            }
        }
    }

    /// Estimates the stored size of the index so far, beside pages of `page_bytes`.
    pub(crate) fn stored_bytes(&self, page_bytes: u64) -> u64 {
        let bytes = self.vocabulary.stored_bytes() + self.filters.bytes() + self.stored_codes.len();
        (bytes as u64).min(page_bytes / SIZE_RATIO_MIN)
    }

    /// Returns the header and the parts, or `None` if they are not worth storing beside pages of `page_bytes`.
    pub(crate) fn finish(
        self,
        page_bytes: u64,
        codec: Codec,
        compressor: &mut Compressor,
    ) -> Result<Option<(FullTextIndex, Vec<u8>)>, WriteError> {
        let EncodedVocabulary { text, table, blocks } = self.vocabulary.finish();
        if table.is_empty() {
            return Ok(None);
        }
        let thorough = if codec == Codec::None { codec } else { Codec::Zstd(VOCABULARY_LEVEL) };
        let mut data = Vec::new();
        let mut index = FullTextIndex { pages: self.pages, ..FullTextIndex::default() };
        index.text = append(&mut data, compressor.compress(thorough, &text)?, &text);
        index.table = append(&mut data, compressor.compress(thorough, &table)?, &table);
        if !index.is_worth_reading(page_bytes) {
            return Ok(None);
        }
        index.stripes = self.filters.stripes.iter().map(|it| append(&mut data, (codec::NONE, it), it)).collect();
        for block in blocks {
            index.blocks.push(append(&mut data, compressor.compress(thorough, &block)?, &block));
        }
        data.extend_from_slice(&self.stored_codes);
        Ok((data.len() as u64 * SIZE_RATIO_MIN <= page_bytes).then_some((index, data)))
    }
}

/// Appends the `stored` form of `raw` to `data`. The header keeps only the lengths of parts, so this one begins at 0.
fn append(data: &mut Vec<u8>, (codec, stored): (u8, &[u8]), raw: &[u8]) -> StoredPart {
    data.extend_from_slice(stored);
    StoredPart { range: 0..stored.len() as u64, codec, raw_len: raw.len() as u64, crc: crc32fast::hash(stored) }
}
