//! The findings of a dry run, which the real one takes over so that the shapes of a page are analysed once for a query.

use std::sync::Arc;

use skald_model::ShapeUse;

use super::places::Places;

/// A query's use of each code's lines. `None` means that it reads them whole.
pub(super) type Uses = Vec<Option<Arc<ShapeUse>>>;

/// The findings about a page for one query.
#[derive(Debug, Default)]
pub(crate) struct Analysis {
    /// The query's use of all codes, if it was needed.
    pub(super) uses: Option<Uses>,
    /// The same for its line filters.
    pub(super) filtered: Option<Uses>,
    /// For its first line tests, the places of each literal.
    pub(super) places: Vec<Arc<[Places]>>,
}

impl Analysis {
    /// Returns the approximate memory that the page holds for it.
    pub(crate) fn heap_bytes(&self) -> usize {
        let uses = self.uses.iter().chain(&self.filtered).map(|uses| size_of_val(&uses[..]));
        let places = self.places.iter().flat_map(|places| places.iter());
        uses.chain(places.map(|places| places.of_code.len() + size_of_val(&places.searches[..]))).sum()
    }
}
