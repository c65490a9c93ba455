//! Verifies a full-text index: its checksums, and that it tells the truth about every line.

use std::ops::Range;

use bytes::Bytes;
use hashbrown::HashMap;
use skald_model::{LineColumn, case, escapes};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    codes::Codes,
    grams::Gram,
    header::{FullTextIndex, HAS_ESCAPES, HAS_FOLDED, HAS_TRIGRAMS, StoredPart},
    mask::{self, END, Masker},
    vocabulary::Table,
};
use crate::{
    encoding::hasher::BuildSliceHasher,
    error::{Fault, SegmentError},
};

const DISAGREES: Fault = Fault::Malformed("the index and the lines disagree");

/// A full-text index whose parts are intact, to compare with the lines of its pages.
pub struct FullTextCheck<'a> {
    index: &'a FullTextIndex,
    /// For each masked line, the wrapping sum of the hashes of the entries whose posting lists have it.
    sums: Vec<u64>,
    stripes: Vec<Bytes>,
    /// By page, the stored codes.
    codes: Vec<Option<Bytes>>,
}

impl<'a> FullTextCheck<'a> {
    /// Reads the vocabulary, all posting lists and the filters. `fetch` returns the bytes of a range of the object.
    ///
    /// # Errors
    /// The first corrupt part.
    pub fn new(index: &'a FullTextIndex, fetch: impl Fn(&Range<u64>) -> Bytes) -> Result<Self, SegmentError> {
        let content = |part: &StoredPart| index.content(part, Some(&fetch(&part.range)));
        let fail = |fault| index.fail(fault, &index.table);
        let (text, table, block_lens) = (content(&index.text)?, content(&index.table)?, index.block_lens());
        let text = text.strip_prefix(&[END]).filter(|text| text.ends_with(&[END]));
        let mut table = Table::new(&table, &block_lens);
        let count = index.masked_lines();
        // The differences between neighbouring sums, so that a run takes two additions.
        let mut sums = vec![0u64; count as usize + 1];
        let mut block = (usize::MAX, Bytes::new());
        for entry in mask::entries(text.ok_or_else(|| fail(Fault::Malformed("vocabulary")))?) {
            let (posting, hash) = (table.next_list().map_err(fail)?, xxh3_64(entry));
            if !posting.bytes.is_empty() && posting.block != block.0 {
                block = (posting.block, content(&index.blocks[posting.block])?);
            }
            let visited = posting.for_each_run(&block.1, count, |run| {
                sums[run.start as usize] = sums[run.start as usize].wrapping_add(hash);
                sums[run.end as usize] = sums[run.end as usize].wrapping_sub(hash);
            });
            visited.map_err(fail)?;
        }
        if !table.is_at_end() {
            return Err(fail(Fault::Malformed("vocabulary")));
        }
        (1..sums.len()).for_each(|line| sums[line] = sums[line].wrapping_add(sums[line - 1]));
        let stripes = index.stripes.iter().map(content).collect::<Result<_, _>>()?;
        let codes = index.pages.iter().map(|page| page.as_ref().map(|page| fetch(&page.codes.range))).collect();
        Ok(Self { index, sums, stripes, codes })
    }

    /// Compares the index with all `lines` of the page with this `number`.
    ///
    /// # Errors
    /// If the page's codes are corrupt, or a lookup could give a wrong row.
    pub fn check_page(&self, number: u32, lines: &LineColumn) -> Result<(), SegmentError> {
        let Some(page) = self.index.page(number) else { return Ok(()) };
        let fail = |fault| self.index.fail(fault, &page.codes);
        let content = self.index.content(&page.codes, self.codes[number as usize].as_ref())?;
        let codes = Codes::decode(&content, page.rows, page.new.clone()).map_err(fail)?;
        let masked_lines = codes.map(&codes.dictionary).map_err(fail)?;
        let has = |flag: u8| page.flags & flag != 0;
        let is_in_filter = |gram: Gram| {
            let key = gram.key();
            let part = self.stripes.get(key.stripe()).and_then(|stripe| stripe.get(page.filter.clone()));
            (gram.is_trigram() && !has(HAS_TRIGRAMS)) || part.is_some_and(|part| key.may_be_in(part))
        };
        let mut agrees = lines.len() == page.rows;
        let mut masker = Masker::default();
        let mut sums: HashMap<Vec<u8>, u64, BuildSliceHasher> = HashMap::default();
        for (line, masked_line) in lines.iter().zip(masked_lines) {
            let masked = masker.mask(line, 0..line.len(), |word| agrees &= Gram::stored(word).all(is_in_filter));
            let sum = *sums.entry_ref(masked).or_insert_with(|| sum_of(masked));
            agrees &= sum == self.sums[masked_line as usize]
                && (has(HAS_ESCAPES) || !escapes::may_hide_plain(line))
                && (has(HAS_FOLDED) || line.is_ascii() || !case::has_folded_to_ascii(line));
        }
        if agrees { Ok(()) } else { Err(fail(DISAGREES)) }
    }
}

/// Returns the wrapping sum of the hashes of a masked line's distinct entries.
fn sum_of(masked: &[u8]) -> u64 {
    let mut hashes: Vec<u64> = mask::entries(masked).map(xxh3_64).collect();
    hashes.sort_unstable();
    hashes.dedup();
    hashes.into_iter().fold(0, u64::wrapping_add)
}
