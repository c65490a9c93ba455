//! Finds the rows that have the words of a query, in two rounds of fetches.
//!
//! The vocabulary and the filters of random tokens tell which posting lists and codes are needed, and these give the rows.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::Word;

use super::{
    codes::Codes,
    grams::{Gram, GramKey},
    header::{FullTextIndex, HAS_ESCAPES, HAS_FOLDED, HAS_TRIGRAMS, IndexedPage, StoredPart},
    query::{WordList, WordQuery},
    row_set::RowSet,
    vocabulary::{self, PostingList, Table},
};
use crate::error::SegmentError;

/// Grams that are looked up of each word. Each reads a stripe, and rules out three of four pages or more.
const GRAMS_MAX: usize = 6;
/// Memory for each byte of the vocabulary, which is also copied in lowercase, and of its table, of which few entries match.
const TEXT_GROWTH: u64 = 2;
const TABLE_GROWTH: u64 = 2;

/// The first round of a lookup in one section.
#[derive(Debug)]
pub struct VocabularyLookup {
    index: Arc<FullTextIndex>,
    query: Arc<WordQuery>,
    pages: Vec<u32>,
    /// The numbers of the stripes to fetch, ascending.
    stripes: Vec<usize>,
}

/// The second round.
#[derive(Debug)]
pub struct PostingLookup {
    index: Arc<FullTextIndex>,
    query: Arc<WordQuery>,
    /// Each page with a bit for each list that the index decides there.
    pages: Vec<(u32, u8)>,
    /// The posting lists of the matching entries in stored order, each with a bit for each list that it matches.
    postings: Vec<(PostingList, u8)>,
}

/// The rows of a page that have a word of each list. The set is `None` if the index cannot tell.
#[derive(Debug, Default)]
pub struct PageHits(pub(crate) Vec<Option<RowSet>>);

impl PageHits {
    /// Returns the heap size.
    pub fn heap_bytes(&self) -> usize {
        self.0.iter().flatten().map(RowSet::heap_bytes).sum()
    }
}

impl VocabularyLookup {
    /// Plans a lookup for the `pages` with these ascending numbers.
    pub fn new(index: Arc<FullTextIndex>, query: Arc<WordQuery>, pages: Vec<u32>) -> Self {
        let mut stripes = Vec::new();
        if pages.iter().filter_map(|&page| index.page(page)).any(|page| !page.filter.is_empty()) {
            stripes.extend(query.lists.iter().flat_map(|list| &list.words).flat_map(keys_of).map(GramKey::stripe));
            stripes.sort_unstable();
            stripes.dedup();
        }
        Self { index, query, pages, stripes }
    }

    /// Returns the ranges of the object to fetch, in ascending order.
    pub fn ranges(&self) -> Vec<Range<u64>> {
        self.parts().map(|part| part.range.clone()).collect()
    }

    /// Estimates the memory that [`VocabularyLookup::evaluate`] takes.
    pub fn memory_bytes(&self) -> u64 {
        self.index.text.raw_len * TEXT_GROWTH + self.index.table.raw_len * TABLE_GROWTH
    }

    /// Searches the vocabulary. `fetched` holds the bytes of [`VocabularyLookup::ranges`].
    ///
    /// # Errors
    /// If they are corrupt. The pages are unaffected.
    pub fn evaluate(self, fetched: &[Bytes]) -> Result<PostingLookup, SegmentError> {
        let index = &*self.index;
        let contents = self.parts().enumerate().map(|(at, part)| index.content(part, fetched.get(at)));
        let contents = contents.collect::<Result<Vec<Bytes>, _>>()?;
        let stripes: BTreeMap<usize, &Bytes> = self.stripes.iter().copied().zip(&contents[2..]).collect();
        let mut pages: Vec<(u32, u8)> = self.pages.iter().map(|&page| (page, 0)).collect();
        for (list, number) in self.query.lists.iter().zip(0..) {
            let keys: Vec<Vec<GramKey>> = list.words.iter().map(|word| keys_of(word).collect()).collect();
            for (page, decided) in &mut pages {
                let is_decided = index.page(*page).is_some_and(|page| decides(list, &keys, page, &stripes));
                *decided |= u8::from(is_decided) << number;
            }
        }
        let postings = self.postings(&contents[0], &contents[1])?;
        Ok(PostingLookup { index: self.index, query: self.query, pages, postings })
    }

    fn parts(&self) -> impl Iterator<Item = &StoredPart> {
        let stripes = self.stripes.iter().map(|&number| &self.index.stripes[number]);
        [&self.index.text, &self.index.table].into_iter().chain(stripes)
    }

    fn postings(&self, text: &[u8], table: &[u8]) -> Result<Vec<(PostingList, u8)>, SegmentError> {
        let mut lowercase = None;
        // By entry, up to the last that matches.
        let mut lists_of: Vec<u8> = Vec::new();
        for (list, number) in self.query.lists.iter().zip(0..) {
            for word in &list.words {
                let text = match word.is_in_any_case {
                    true => &lowercase.get_or_insert_with(|| text.to_ascii_lowercase())[..],
                    false => text,
                };
                vocabulary::find(text, word, |entry| {
                    lists_of.resize(lists_of.len().max(entry + 1), 0);
                    lists_of[entry] |= 1 << number;
                });
            }
        }
        let block_lens = self.index.block_lens();
        let mut table = Table::new(table, &block_lens);
        let mut postings = Vec::new();
        for lists in lists_of {
            let posting = table.next_list().map_err(|fault| self.index.fail(fault, &self.index.table))?;
            if lists != 0 {
                postings.push((posting.clone(), lists));
            }
        }
        Ok(postings)
    }
}

/// Returns the keys that a page's filter has if `word` is within a random token. A whole word never is, since it has no digit.
fn keys_of(word: &Word) -> impl Iterator<Item = GramKey> {
    let count = if word.is_at_start && word.is_at_end { 0 } else { GRAMS_MAX };
    Gram::required(&word.text).take(count).map(Gram::key)
}

/// Returns whether a line of `page` has a word of `list` only if its masked line has. `keys` has the keys of each word.
fn decides(list: &WordList, keys: &[Vec<GramKey>], page: &IndexedPage, stripes: &BTreeMap<usize, &Bytes>) -> bool {
    let has = |flag: u8| page.flags & flag != 0;
    let may_have = |key: &GramKey| {
        let part = stripes.get(&key.stripe()).and_then(|stripe| stripe.get(page.filter.clone()));
        part.is_some_and(|part| key.may_be_in(part))
    };
    let may_be_hidden = |(word, keys): (&Word, &Vec<GramKey>)| {
        let may_be_folded = || word.is_in_any_case && word.text.iter().any(|letter| b"ksKS".contains(letter));
        let lacks_keys = || !has(HAS_TRIGRAMS) && Gram::required(&word.text).any(Gram::is_trigram);
        (has(HAS_FOLDED) && may_be_folded()) || (!keys.is_empty() && (lacks_keys() || keys.iter().all(may_have)))
    };
    !((list.resolves_escapes && has(HAS_ESCAPES)) || list.words.iter().zip(keys).any(may_be_hidden))
}

impl PostingLookup {
    /// Returns the ranges of the object to fetch, in ascending order. There are none if no entry matches.
    pub fn ranges(&self) -> Vec<Range<u64>> {
        self.parts().map(|part| part.range.clone()).collect()
    }

    /// Estimates the memory that [`PostingLookup::evaluate`] takes, besides its result.
    pub fn memory_bytes(&self) -> u64 {
        let largest = self.parts().map(|part| part.raw_len).max().unwrap_or(0);
        let per_masked_line = 1 + size_of::<u32>() * self.query.lists.len();
        largest + (size_of_val(&self.postings[..]) + per_masked_line * self.index.masked_lines() as usize) as u64
    }

    /// Returns the hits of each page. `fetched` holds the bytes of [`PostingLookup::ranges`].
    ///
    /// # Errors
    /// If they are corrupt. The pages are unaffected.
    pub fn evaluate(&self, fetched: &[Bytes]) -> Result<Vec<PageHits>, SegmentError> {
        let mut fetched = fetched.iter();
        let lists_of = self.lists_of_masked_lines(&mut fetched)?;
        let mut hits = Vec::with_capacity(self.pages.len());
        for &(number, decided) in &self.pages {
            let Some(page) = self.index.page(number) else {
                hits.push(PageHits::default());
                continue;
            };
            // The lists of which some row has a word, and the lists of which all rows have one.
            let (mut some, mut all, mut of_rows) = (0, 0, Vec::new());
            if self.needs_codes(page, decided) {
                let content = self.index.content(&page.codes, fetched.next())?;
                let fail = |fault| self.index.fail(fault, &page.codes);
                let codes = Codes::decode(&content, page.rows, page.new.clone()).map_err(fail)?;
                let lists: Vec<u8> = codes.dictionary.iter().map(|&line| lists_of[line as usize]).collect();
                (some, all) = lists.iter().fold((0, u8::MAX), |(some, all), lists| (some | lists, all & lists));
                if some & !all & decided != 0 {
                    of_rows = codes.map(&lists).map_err(fail)?;
                }
            }
            let rows = |list: u8| match some & !all & list {
                0 => RowSet::uniform(page.rows, all & list != 0),
                _ => RowSet::flagged(&of_rows, list),
            };
            let lists = (0..self.query.lists.len()).map(|number| 1u8 << number);
            hits.push(PageHits(lists.map(|list| (decided & list != 0).then(|| rows(list))).collect()));
        }
        Ok(hits)
    }

    /// Returns a bit for each list of which a masked line has a word.
    fn lists_of_masked_lines(&self, fetched: &mut std::slice::Iter<'_, Bytes>) -> Result<Vec<u8>, SegmentError> {
        let (index, lists) = (&*self.index, self.query.lists.len());
        let count = if self.postings.is_empty() { 0 } else { index.masked_lines() };
        // For each masked line and list, the end of the longest run from there. Filling the runs instead could take
        // as long as there are entries times masked lines.
        let mut ends = vec![0u32; count as usize * lists];
        let mut block = (usize::MAX, Bytes::new());
        for (posting, matched) in &self.postings {
            if !posting.bytes.is_empty() && posting.block != block.0 {
                block = (posting.block, index.content(&index.blocks[posting.block], fetched.next())?);
            }
            for list in (0..lists).filter(|list| matched >> list & 1 == 1) {
                let ends = &mut ends[list * count as usize..];
                let visited = posting.for_each_run(&block.1, count, |run| {
                    ends[run.start as usize] = ends[run.start as usize].max(run.end);
                });
                visited.map_err(|fault| index.fail(fault, &index.table))?;
            }
        }
        let mut lists_of = vec![0; count as usize];
        for (list, ends) in ends.chunks(count.max(1) as usize).enumerate() {
            let mut reached = 0;
            for ((line, lists), &end) in (0..).zip(&mut lists_of).zip(ends) {
                reached = end.max(reached);
                *lists |= u8::from(line < reached) << list;
            }
        }
        Ok(lists_of)
    }

    /// A page has no hits if all its masked lines precede the first that matches.
    fn needs_codes(&self, page: &IndexedPage, decided: u8) -> bool {
        decided != 0 && self.postings.first().is_some_and(|(posting, _)| posting.first < page.new.end)
    }

    fn parts(&self) -> impl Iterator<Item = &StoredPart> {
        let stored = self.postings.iter().filter(|(posting, _)| !posting.bytes.is_empty());
        let mut blocks: Vec<usize> = stored.map(|(posting, _)| posting.block).collect();
        blocks.dedup();
        let pages = self
            .pages
            .iter()
            .filter_map(|&(number, decided)| self.index.page(number).filter(|page| self.needs_codes(page, decided)));
        blocks.into_iter().map(|block| &self.index.blocks[block]).chain(pages.map(|page| &page.codes))
    }
}
