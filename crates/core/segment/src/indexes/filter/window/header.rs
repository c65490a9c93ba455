//! The header of a unit: the sizes of its pages' tables, and the names that decide which condition applies to a page.

use std::{collections::HashMap, ops::Range, sync::Arc};

use skald_model::{
    ColumnBuilder,
    varint::{self, Reader},
};

use crate::indexes::filter::{
    header::{FilterHeader, PageTables, put_size, take_size},
    ribbon::{PLANES_MAX, VALUE_PLANES},
};

const VERBATIM: u8 = 1;
const COVERS_METADATA: u8 = 2;

/// The parts of a section's index that a unit is made from.
pub(crate) struct SectionFilters<'a> {
    pub(crate) header: Arc<FilterHeader>,
    /// Offset of the section's data in the object.
    pub(crate) data_offset: u64,
    pub(crate) is_verbatim: bool,
    pub(crate) label_names: &'a [Arc<str>],
    /// The distinct values of each label.
    pub(crate) label_values: ColumnBuilder,
    pub(crate) metadata_keys: &'a [Arc<str>],
    /// The numbers of each page's metadata keys.
    pub(crate) page_keys: Vec<Vec<u32>>,
}

/// Encodes a header.
#[derive(Debug, Default)]
pub(super) struct HeaderWriter {
    name_numbers: HashMap<Arc<str>, u32>,
    set_numbers: HashMap<Vec<u32>, u32>,
    names: Vec<u8>,
    sets: Vec<u8>,
    sections: Vec<u8>,
}

impl HeaderWriter {
    pub(super) fn bytes(&self) -> usize {
        self.names.len() + self.sets.len() + self.sections.len()
    }

    /// Adds a section of which the unit tells nothing.
    pub(super) fn add_unknown(&mut self) {
        varint::put_u64(&mut self.sections, 0);
    }

    pub(super) fn add(&mut self, section: &SectionFilters<'_>, label_tables: &PageTables) {
        let header = &section.header;
        let labels = section.label_names.iter().map(|name| self.name_number(name)).collect();
        let labels = self.set_number(labels);
        let keys: Vec<u32> = section.metadata_keys.iter().map(|name| self.name_number(name)).collect();
        let renumbered = |set: &[u32]| set.iter().filter_map(|&key| keys.get(key as usize).copied()).collect();
        varint::put_u64(&mut self.sections, header.pages.len() as u64);
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        self.sections.push(flag(section.is_verbatim, VERBATIM) | flag(header.covers_metadata, COVERS_METADATA));
        varint::put_u64(&mut self.sections, labels.into());
        put_tables(&mut self.sections, label_tables);
        for (number, (tables, page_keys)) in header.pages.iter().zip(&section.page_keys).enumerate() {
            let page_keys = self.set_number(renumbered(page_keys));
            let covered = self.set_number(renumbered(header.covered.get(number).map_or(&[], Vec::as_slice)));
            let out = &mut self.sections;
            put_tables(out, tables);
            varint::put_u64(out, page_keys.into());
            varint::put_u64(out, covered.into());
        }
    }

    pub(super) fn finish(self) -> Vec<u8> {
        let mut out = Vec::new();
        varint::put_u64(&mut out, self.name_numbers.len() as u64);
        out.extend_from_slice(&self.names);
        varint::put_u64(&mut out, self.set_numbers.len() as u64);
        out.extend_from_slice(&self.sets);
        out.extend_from_slice(&self.sections);
        out
    }

    fn name_number(&mut self, name: &Arc<str>) -> u32 {
        let next = self.name_numbers.len() as u32;
        *self.name_numbers.entry(name.clone()).or_insert_with(|| {
            varint::put_bytes(&mut self.names, name.as_bytes());
            next
        })
    }

    fn set_number(&mut self, mut names: Vec<u32>) -> u32 {
        names.sort_unstable();
        names.dedup();
        let next = self.set_numbers.len() as u32;
        *self.set_numbers.entry(names).or_insert_with_key(|names| {
            varint::put_u64(&mut self.sets, names.len() as u64);
            names.iter().for_each(|&name| varint::put_u64(&mut self.sets, name.into()));
            next
        })
    }
}

/// A decoded header.
pub(super) struct UnitHeader<'a> {
    name_numbers: HashMap<&'a str, u32>,
    /// Sets of the numbers of names, each ascending.
    pub(super) sets: Vec<Vec<u32>>,
    pub(super) sections: Vec<UnitSection>,
    pub(super) pages: Vec<UnitPage>,
}

#[derive(Default)]
pub(super) struct UnitSection {
    /// The section's range in the unit's pages. Empty if the unit tells nothing of the section.
    pub(super) pages: Range<usize>,
    pub(super) is_verbatim: bool,
    pub(super) covers_metadata: bool,
    /// The set of its label names.
    pub(super) labels: u32,
    /// The tables of its label values. In the stripes they precede the tables of its pages.
    pub(super) label_tables: PageTables,
}

pub(super) struct UnitPage {
    pub(super) tables: PageTables,
    /// The set of its metadata keys.
    pub(super) keys: u32,
    /// The set of metadata keys that its values table covers.
    pub(super) covered: u32,
}

impl<'a> UnitHeader<'a> {
    /// Decodes the header of a unit with this many `sections`.
    pub(super) fn decode(bytes: &'a [u8], sections: usize) -> Option<Self> {
        let reader = &mut Reader::new(bytes);
        let mut header =
            Self { name_numbers: HashMap::new(), sets: Vec::new(), sections: Vec::new(), pages: Vec::new() };
        for number in 0..reader.count()? as u32 {
            if header.name_numbers.insert(reader.str()?, number).is_some() {
                return None;
            }
        }
        for _ in 0..reader.count()? {
            let set: Vec<u32> = (0..reader.count()?).map(|_| reader.u32()).collect::<Option<_>>()?;
            header.sets.push(set.is_sorted().then_some(set)?);
        }
        for _ in 0..sections {
            let section = header.take_section(reader)?;
            header.sections.push(section);
        }
        (reader.remaining() == 0).then_some(header)
    }

    fn take_section(&mut self, reader: &mut Reader<'_>) -> Option<UnitSection> {
        let set_count = self.sets.len();
        let take_set = |reader: &mut Reader<'_>| reader.u32().filter(|&set| (set as usize) < set_count);
        let count = reader.count()?;
        if count == 0 {
            return Some(UnitSection::default());
        }
        let flags = reader.u8()?;
        let labels = take_set(reader)?;
        let label_tables = take_tables(reader)?;
        let start = self.pages.len();
        for _ in 0..count {
            let tables = take_tables(reader)?;
            self.pages.push(UnitPage { tables, keys: take_set(reader)?, covered: take_set(reader)? });
        }
        Some(UnitSection {
            pages: start..self.pages.len(),
            is_verbatim: flags & VERBATIM != 0,
            covers_metadata: flags & COVERS_METADATA != 0,
            labels,
            label_tables,
        })
    }

    pub(super) fn name_number(&self, name: &str) -> Option<u32> {
        self.name_numbers.get(name).copied()
    }

    /// Returns whether the set with this number has `name`.
    pub(super) fn has(&self, set: u32, name: &str) -> bool {
        self.name_number(name).is_some_and(|number| self.sets[set as usize].binary_search(&number).is_ok())
    }
}

fn put_tables(out: &mut Vec<u8>, tables: &PageTables) {
    put_size(out, tables.words);
    put_size(out, tables.ids);
    varint::put_u64(out, tables.ids_kept.into());
    put_size(out, tables.values);
}

fn take_tables(reader: &mut Reader<'_>) -> Option<PageTables> {
    let words = take_size(reader, PLANES_MAX)?;
    let ids = take_size(reader, PLANES_MAX)?;
    let ids_kept = u16::try_from(reader.u64()?).ok()?;
    Some(PageTables { words, ids, ids_kept, values: take_size(reader, VALUE_PLANES)? })
}
