//! The vocabulary and its posting lists.
//!
//! Entries are in the order of their first masked lines, so the entries of one service are neighbours and compress well. A
//! search is for a substring, and scans all of them anyway.

use std::ops::Range;

use hashbrown::HashTable;
use memchr::{memchr, memchr_iter, memmem};
use skald_model::{
    Word,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_64;

use super::mask::END;
use crate::error::Fault;

/// A block of posting lists ends with the list that reaches this size. A lookup decompresses whole blocks.
const BLOCK_BYTES: usize = 8 << 10;

const MALFORMED: Fault = Fault::Malformed("posting lists");

/// An entry, and the masked lines that have it so far.
#[derive(Debug)]
struct Entry {
    /// Its place in the text.
    text: Range<u32>,
    first: u32,
    /// The end of the last run in `runs`.
    written: u32,
    /// The run that may still grow.
    open: Range<u32>,
    runs: Vec<u8>,
}

impl Entry {
    /// Writes the open run, and returns the memory that this took.
    fn end_run(&mut self) -> usize {
        let before = self.runs.capacity();
        if let Some(further) = self.open.len().checked_sub(1) {
            varint::put_u64(&mut self.runs, u64::from(self.open.start - self.written) << 1 | u64::from(further > 0));
            if further > 0 {
                varint::put_u64(&mut self.runs, further as u64);
            }
            self.written = self.open.end;
        }
        self.runs.capacity() - before
    }
}

/// Collects the entries of a section.
#[derive(Debug, Default)]
pub(super) struct VocabularyWriter {
    numbers: HashTable<u32>,
    entries: Vec<Entry>,
    /// Each entry after an [`END`].
    text: Vec<u8>,
    run_bytes: usize,
}

/// The parts that [`VocabularyWriter::finish`] encodes.
pub(super) struct EncodedVocabulary {
    pub(super) text: Vec<u8>,
    pub(super) table: Vec<u8>,
    pub(super) blocks: Vec<Vec<u8>>,
}

impl VocabularyWriter {
    /// Notes that the masked line `number` has `entry`. The numbers must not descend.
    pub(super) fn add(&mut self, entry: &[u8], number: u32) {
        let Self { numbers, entries, text, run_bytes } = self;
        let hash = xxh3_64(entry);
        if let Some(&known) = numbers.find(hash, |&known| text_of(text, &entries[known as usize]) == entry) {
            let known = &mut entries[known as usize];
            if number > known.open.end {
                *run_bytes += known.end_run();
                known.open.start = number;
            }
            known.open.end = number + 1;
            return;
        }
        text.push(END);
        let place = text.len() as u32..(text.len() + entry.len()) as u32;
        text.extend_from_slice(entry);
        let next = number + 1;
        entries.push(Entry { text: place, first: number, written: next, open: next..next, runs: Vec::new() });
        numbers
            .insert_unique(hash, entries.len() as u32 - 1, |&known| xxh3_64(text_of(text, &entries[known as usize])));
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.text.len() + self.entries.len() * (size_of::<Entry>() + 2 * size_of::<u32>()) + self.run_bytes
    }

    /// Estimates the stored size. Text and runs both compress to about a half.
    pub(super) fn stored_bytes(&self) -> usize {
        (self.text.len() + self.run_bytes) / 2 + self.entries.len()
    }

    pub(super) fn finish(self) -> EncodedVocabulary {
        let mut encoded = EncodedVocabulary { text: self.text, table: Vec::new(), blocks: Vec::new() };
        encoded.text.push(END);
        let (mut block, mut previous) = (Vec::new(), 0);
        for mut entry in self.entries {
            entry.end_run();
            varint::put_u64(&mut encoded.table, (entry.first - previous).into());
            varint::put_u64(&mut encoded.table, entry.runs.len() as u64);
            previous = entry.first;
            block.append(&mut entry.runs);
            if block.len() >= BLOCK_BYTES {
                encoded.blocks.push(std::mem::take(&mut block));
            }
        }
        encoded.blocks.extend((!block.is_empty()).then_some(block));
        encoded
    }
}

fn text_of<'a>(text: &'a [u8], entry: &Entry) -> &'a [u8] {
    &text[entry.text.start as usize..entry.text.end as usize]
}

/// Calls `visit` with the ascending numbers of the entries that contain `word`. If that counts in any case, the `text` of
/// the vocabulary must be in lowercase.
pub(super) fn find(text: &[u8], word: &Word, mut visit: impl FnMut(usize)) {
    let boundary = |is_required: bool| &[END][..usize::from(is_required)];
    let mut needle = [boundary(word.is_at_start), &word.text, boundary(word.is_at_end)].concat();
    if word.is_in_any_case {
        needle.make_ascii_lowercase();
    }
    let finder = memmem::Finder::new(&needle);
    // `ends` counts the entries that end before `at`.
    let (mut at, mut ends) = (0, 0usize);
    while let Some(found) = finder.find(&text[at..]) {
        let letter = at + found + usize::from(word.is_at_start);
        ends += memchr_iter(END, &text[at..letter]).count();
        ends.checked_sub(1).into_iter().for_each(&mut visit);
        at = memchr(END, &text[letter..]).map_or(text.len(), |end| letter + end);
    }
}

/// The place of a posting list.
#[derive(Clone, Debug)]
pub(super) struct PostingList {
    /// Its first masked line, which the block leaves out.
    pub(super) first: u32,
    pub(super) block: usize,
    /// The bytes of its further runs in that block. Without any, there may be no such block.
    pub(super) bytes: Range<usize>,
}

impl PostingList {
    /// Calls `visit` with each run of masked lines, of which the section has `count`.
    pub(super) fn for_each_run(
        &self,
        block: &[u8],
        count: u32,
        mut visit: impl FnMut(Range<u32>),
    ) -> Result<(), Fault> {
        let bytes = if self.bytes.is_empty() { Some(&[][..]) } else { block.get(self.bytes.clone()) };
        let mut reader = Reader::new(bytes.ok_or(MALFORMED)?);
        let mut run = self.first..self.first.saturating_add(1);
        loop {
            if run.end > count {
                return Err(MALFORMED);
            }
            visit(run.clone());
            if reader.remaining() == 0 {
                return Ok(());
            }
            let gap = reader.u32().ok_or(MALFORMED)?;
            let further = if gap & 1 == 1 { reader.u32().ok_or(MALFORMED)? } else { 0 };
            let start = run.end.saturating_add(gap >> 1);
            run = start..start.saturating_add(further).saturating_add(1);
        }
    }
}

/// Reads the table of the vocabulary, entry by entry.
pub(super) struct Table<'a> {
    reader: Reader<'a>,
    /// The raw lengths of the blocks.
    blocks: &'a [usize],
    list: PostingList,
}

impl<'a> Table<'a> {
    pub(super) fn new(bytes: &'a [u8], blocks: &'a [usize]) -> Self {
        Self { reader: Reader::new(bytes), blocks, list: PostingList { first: 0, block: 0, bytes: 0..0 } }
    }

    /// Returns the posting list of the next entry.
    #[inline]
    pub(super) fn next_list(&mut self) -> Result<&PostingList, Fault> {
        let PostingList { first, block, bytes } = &mut self.list;
        *first = first.saturating_add(self.reader.u32().ok_or(MALFORMED)?);
        let len = self.reader.u32().ok_or(MALFORMED)? as usize;
        if len > 0 && self.blocks.get(*block) == Some(&bytes.end) {
            (*block, bytes.end) = (*block + 1, 0);
        }
        *bytes = bytes.end..bytes.end + len;
        if bytes.end > self.blocks.get(*block).copied().unwrap_or(0) { Err(MALFORMED) } else { Ok(&self.list) }
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.reader.remaining() == 0
    }
}
