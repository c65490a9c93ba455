//! Plans a lookup in the filters of a section from its index.

use skald_model::LineCondition;

use crate::{
    filter::{FilterPlan, FilteredSection},
    index::SectionIndex,
    read::PageRead,
};

impl SectionIndex {
    /// Returns true if the text filters also cover the values of metadata. A page then passes a literal that is in a line
    /// or within one metadata value, under any key. Stream labels are never covered, but demoted ones are metadata.
    pub fn filters_cover_metadata(&self) -> bool {
        self.filters.as_ref().is_some_and(|filters| filters.covers_metadata)
    }
}

impl FilterPlan {
    /// Plans a lookup of `condition` for `pages`, the pages of the section of `index` that a query would read. Returns
    /// `None` if the filters cannot evaluate the condition, or if reading them costs more than they can save.
    pub fn new(index: &SectionIndex, condition: &LineCondition, pages: &[PageRead]) -> Option<Self> {
        Self::with_values(index, condition, &[], pages)
    }

    /// Like [`FilterPlan::new`], but rows must also have all these metadata keys and values.
    pub fn with_values(
        index: &SectionIndex,
        condition: &LineCondition,
        metadata: &[(&str, &str)],
        pages: &[PageRead],
    ) -> Option<Self> {
        let section = FilteredSection {
            key: &index.key,
            data_offset: index.data_offset,
            directory: index.filters.clone()?,
            key_number: |name: &str| index.key_number(name),
        };
        Self::for_section(section, condition, metadata, pages)
    }
}
