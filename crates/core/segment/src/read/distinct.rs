//! The distinct values of metadata in a page, from its dictionary and without its timestamps.

use std::sync::Arc;

use skald_model::{LineColumn, Rows, coverage::Mark};

use super::operations::PageOperation;
use crate::{
    encoding::chunk_encoding::{DICTIONARY, Dictionary, MetadataValues},
    error::{Fault, SegmentError},
    execute::Selection,
    plan::PagePlanner,
    select::{FetchedPage, PageRead, PlannedChunk},
};

/// Asks for some of the selected rows, among which each combination of stream labels and values of `keys` occurs. These rows have
/// no lines and no other metadata, and the first time of [`PageRead::span`]. Requires [`PageRead::has_dictionary_for`].
pub struct DistinctRows<'a> {
    /// Keys of metadata.
    pub keys: &'a [Arc<str>],
}

impl PageRead {
    /// Returns whether the page can answer [`DistinctRows`]: its streams alone select the rows, and it has at most one of
    /// `keys`, in a small dictionary. Two dictionaries would not tell which of their values occur together.
    pub fn has_dictionary_for(&self, keys: &[Arc<str>]) -> bool {
        let mut chunks = self.chunks_of(keys);
        self.selects_all_times()
            && self.tests.is_empty()
            && chunks.next().is_none_or(|planned| planned.chunk.encoding == DICTIONARY)
            && chunks.next().is_none()
    }

    fn chunks_of(&self, keys: &[Arc<str>]) -> impl Iterator<Item = &PlannedChunk> {
        self.chunks.iter().filter(|planned| planned.key.as_ref().is_some_and(|key| keys.contains(key)))
    }

    /// Returns the first row with each code, in each run of selected streams that have the same labels. Values that only other
    /// streams of the page have are thus left out.
    fn first_rows(&self, dictionary: Option<&Dictionary>) -> Vec<u32> {
        let codes = dictionary.map_or(1, Dictionary::len);
        let mut firsts = Vec::new();
        for streams in self.selection.chunk_by(|(a, _), (b, _)| a == b) {
            let (mut is_seen, end) = (vec![false; codes], firsts.len() + codes);
            for row in streams.iter().flat_map(|(_, rows)| rows.clone()) {
                let code = usize::from(dictionary.map_or(0, |dictionary| dictionary.code(row)));
                if !is_seen[code] {
                    is_seen[code] = true;
                    firsts.push(row as u32);
                    if firsts.len() == end {
                        break;
                    }
                }
            }
        }
        firsts
    }
}

impl PageOperation for DistinctRows<'_> {
    type Plan = ();
    type Answer = Rows;

    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<(), SegmentError> {
        let read = planner.page.read;
        read.check_encoding()?;
        if !read.has_dictionary_for(self.keys) {
            return Err(read.fail_whole(Fault::Malformed("no dictionary that stands for the selected rows")));
        }
        planner.ranges.extend(read.chunks_of(self.keys).map(PlannedChunk::range));
        Ok(())
    }

    fn execute(&mut self, (): (), FetchedPage { read, fetched, .. }: FetchedPage<'_>) -> Result<Rows, SegmentError> {
        let columns = read.metadata(fetched, |key| self.keys.iter().any(|wanted| **wanted == *key))?;
        let dictionary = if let [(_, MetadataValues::Coded(coded))] = &columns[..] { Some(coded) } else { None };
        Mark::MetadataDictionary.hit_if(dictionary.is_some());
        let selection = Selection::at(read.first_rows(dictionary), read.span.0.0);
        read.assemble(&selection, LineColumn::blank(selection.len()), columns)
    }
}
