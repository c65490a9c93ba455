//! Compares a lookup in the full-text index with the search that it would replace, by the stored bytes of both.
//!
//! In logs with few shapes, a word is within a shape or a small dictionary column. The codes of masked lines tell apart the
//! values of all such columns at once, and so are larger.

use skald_model::LineCondition;

use super::{operations::Matches, reader::PageReader};
use crate::{
    indexes::full_text::{FullTextIndex, WordQuery},
    plan::Precision,
    select::PageRead,
};

/// Maximum number of a section's pages whose searches are planned as a sample.
const SAMPLED_PAGES_MAX: usize = 8;

impl FullTextIndex {
    /// Estimates whether a search of `pages` for the words of `query` reads at least `gain` times the bytes of a lookup.
    /// Needs no fetch.
    pub fn has_gain(&self, gain: u64, query: &WordQuery, pages: &[PageRead]) -> bool {
        let Some(condition) = query.column_search() else { return true };
        let mut lookup_bytes = self.vocabulary_bytes();
        let mut search_bytes = 0;
        let mut described = Vec::new();
        for (page, codes_bytes) in pages.iter().filter_map(|page| Some((page, self.codes_bytes(page.page)?))) {
            lookup_bytes += codes_bytes;
            if page.has_columns() && !page.has_description_apart() {
                described.push(page);
            } else {
                search_bytes += page.bytes();
            }
        }
        let bytes_min = lookup_bytes.saturating_mul(gain);
        let mut strata = described.chunks(described.len().div_ceil(SAMPLED_PAGES_MAX).max(1));
        while search_bytes < bytes_min {
            let Some(stratum) = strata.next() else { return false };
            search_bytes += searched_bytes(stratum[stratum.len() / 2], &condition) * stratum.len() as u64;
        }
        true
    }
}

/// Returns the bytes of the columns that may meet `condition`. A corrupt page counts whole, and fails once it is read.
fn searched_bytes(page: &PageRead, condition: &LineCondition) -> u64 {
    match PageReader::new(page.clone()).missing_ranges(&mut Matches { condition, precision: Precision::Ignored }) {
        Ok(missing) => missing.iter().flat_map(|missing| &missing.ranges).map(|range| range.end - range.start).sum(),
        Err(_) => page.bytes(),
    }
}
