//! Plans a lookup in the filters of a section from its index, and adds them to a window filter.

use skald_model::{ColumnBuilder, LineCondition};

use super::PageRead;
use crate::{
    indexes::filter::{FilterPlan, FilteredSection, SectionFilters, UnitWriter},
    object::page::{Chunk, Column, PageMeta},
    section::SectionIndex,
};

impl SectionIndex {
    /// Returns the chunk of `page` with the values of the metadata key `key`, or `None` if no row has it.
    pub fn metadata_chunk<'a>(&self, page: &'a PageMeta, key: &str) -> Option<&'a Chunk> {
        let column = Column::Metadata(self.key_number(key)?);
        page.chunks.iter().find(|chunk| chunk.column == column)
    }

    /// Returns true if the text filters also cover the values of metadata. A page then passes a literal that is in a line
    /// or within one metadata value, under any key. Stream labels are never covered, but demoted ones are metadata.
    pub fn filters_cover_metadata(&self) -> bool {
        self.filters.as_ref().is_some_and(|filters| filters.covers_metadata)
    }

    /// Returns true if the text filters of a page also cover its text with the
    /// [optional escapes](skald_model::escapes::has_optional) resolved, once and twice.
    pub fn filters_resolve_escapes(&self, page: u32) -> bool {
        self.filters.as_ref().is_some_and(|filters| filters.resolves_escapes(page))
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
            header: index.filters.clone()?,
            key_number: |name: &str| index.key_number(name),
        };
        let numbers = pages.iter().map(|page| page.page).collect();
        Self::for_section(section, condition, metadata, numbers, pages.iter().map(PageRead::bytes).sum())
    }
}

impl UnitWriter {
    /// Adds the section with this [id](crate::SectionSpan::id) and `index`. Sections must come in ascending order of ids.
    pub fn add_section(&mut self, id: u64, index: &SectionIndex) {
        let filters = index.filters.clone().map(|header| SectionFilters {
            header,
            data_offset: index.data_offset,
            is_verbatim: index.is_verbatim(),
            label_names: index.streams().names(),
            label_values: label_values(index),
            metadata_keys: index.metadata_keys(),
            page_keys: index.pages().iter().map(metadata_keys).collect(),
        });
        self.add(id, filters);
    }
}

fn label_values(index: &SectionIndex) -> ColumnBuilder {
    let streams = index.streams();
    let all = streams.all();
    let mut values = ColumnBuilder::default();
    for name in streams.names() {
        streams.texts_of(&all, name).iter().for_each(|value| values.push(value.as_bytes()));
    }
    values
}

fn metadata_keys(page: &PageMeta) -> Vec<u32> {
    let keys = page.chunks.iter().filter_map(|chunk| match chunk.column {
        Column::Metadata(key) => Some(key),
        _ => None,
    });
    keys.collect()
}
