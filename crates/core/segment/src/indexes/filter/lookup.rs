//! Looks up a condition in the text filters of a section.
//!
//! The first step plans the byte ranges to fetch. The second uses those bytes to find the pages that can match.

use std::{cell::OnceCell, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::LineCondition;

use super::{
    header::{FilterHeader, StripeShare, Table},
    needles::{KeyTest, Selectivity},
    ribbon::{Position, TableSize},
};
use crate::{
    error::{Fault, SegmentError},
    object::entry::SectionKey,
};

/// Filters are read only if the pages they could skip are at least this many times their size.
const GAIN_FACTOR_MIN: u64 = 2;

/// The byte ranges of a section's text filters that a condition needs, and the means to evaluate them. It does not
/// borrow the index it was planned from.
#[derive(Clone, Debug)]
pub struct FilterPlan {
    /// Byte ranges of the object to fetch, in ascending order.
    pub ranges: Vec<Range<u64>>,
    /// Byte range of all the section's filters in the object. Other conditions need other parts of it.
    pub area: Range<u64>,
    section: SectionKey,
    /// The start of the section's data in the object.
    base: u64,
    header: Arc<FilterHeader>,
    test: KeyTest,
    /// The candidate pages.
    pages: Vec<u32>,
    words: Vec<PlannedStripe>,
    ids: Vec<PlannedStripe>,
    values: Vec<PlannedStripe>,
}

/// The pages that can contain a matching line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FilterResult {
    /// One result per candidate page, in order. False means that no line of the page matches the condition.
    pub passes: Vec<bool>,
    /// Corrupt stripes. Keys in them are assumed to be present.
    pub faults: Vec<SegmentError>,
}

/// The parts of a section's index that a [`FilterPlan`] is made from.
pub(crate) struct FilteredSection<'a, F> {
    pub(crate) key: &'a SectionKey,
    /// Offset of the section's data in the object.
    pub(crate) data_offset: u64,
    pub(crate) header: Arc<FilterHeader>,
    /// Maps the name of a metadata key to its number.
    pub(crate) key_number: F,
}

/// A stripe and its location in the fetched ranges.
#[derive(Clone, Debug)]
struct PlannedStripe {
    number: u64,
    range: usize,
    at: usize,
    /// Offset of the stripe in the object.
    offset: u64,
}

impl FilterPlan {
    /// Plans the lookup of `condition` and `metadata` in the filters of `section`. See [`FilterPlan::with_values`].
    pub(crate) fn for_section(
        section: FilteredSection<'_, impl Fn(&str) -> Option<u32>>,
        condition: &LineCondition,
        metadata: &[(&str, &str)],
        pages: Vec<u32>,
        page_bytes: u64,
    ) -> Option<Self> {
        let header = section.header;
        let column = |name: &str| if header.value_bytes() > 0 { (section.key_number)(name) } else { None };
        let test = KeyTest::new(condition, &Selectivity::new(&header, &pages)).with_values(metadata, column);
        if matches!(test, KeyTest::Maybe) {
            return None;
        }
        let base = section.data_offset;
        let mut plan = Self {
            ranges: Vec::new(),
            area: header.area(base),
            section: section.key.clone(),
            base,
            header,
            test,
            pages,
            words: Vec::new(),
            ids: Vec::new(),
            values: Vec::new(),
        };
        // With the stripes of all pages, the parts of a query request the same bytes, and only one of them has to fetch.
        // But small tables spread a key over many stripes, so a few candidates may be worth only their own.
        let all: Vec<u32> = (0..plan.header.pages.len() as u32).collect();
        for considered in [all, plan.pages.clone()] {
            plan.ranges.clear();
            plan.values = plan.stripes(Table::Values, &considered);
            plan.words = plan.stripes(Table::Words, &considered);
            plan.ids = plan.stripes(Table::Ids, &considered);
            if plan.bytes() * GAIN_FACTOR_MIN <= page_bytes {
                return Some(plan);
            }
        }
        None
    }

    /// Returns the number of bytes to fetch.
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// Evaluates the filters. `fetched` holds the bytes of [`FilterPlan::ranges`], in order.
    pub fn evaluate(&self, fetched: &[Bytes]) -> FilterResult {
        let mut faults = Vec::new();
        let tables = [
            self.open(Table::Words, &self.words, fetched, &mut faults),
            self.open(Table::Ids, &self.ids, fetched, &mut faults),
            self.open(Table::Values, &self.values, fetched, &mut faults),
        ];
        let passes = self.pages.iter().map(|&page| can_pass(&self.test, &tables, &self.header, page)).collect();
        for open in &tables {
            for (number, offset) in open.malformed() {
                let fault = Fault::Malformed("a stripe and its tables disagree");
                faults.push(fault.within(&self.section, open.table.stripe_name(number), offset));
            }
        }
        FilterResult { passes, faults }
    }

    /// Returns the stripes of `table` that contain the test's keys for any of `pages`, and adds their ranges to the plan.
    fn stripes(&mut self, table: Table, pages: &[u32]) -> Vec<PlannedStripe> {
        let stripes = self.header.table(table);
        let mut needed = vec![false; stripes.crcs.len()];
        for page in pages.iter().filter_map(|&page| self.header.pages.get(page as usize)) {
            let size = table.of(page);
            if size.groups == 0 {
                continue;
            }
            self.test.for_each_key(table, page, &mut |key| {
                let group = size.position(key, table.key_bits()).group;
                for group in [group, group + 1] {
                    needed[stripes.containing(size, group) as usize] = true;
                }
            });
        }
        let mut planned = Vec::new();
        let origin = self.base + self.header.origin(table);
        for (number, bounds) in stripes.bounds.windows(2).enumerate().filter(|(number, _)| needed[*number]) {
            let start = origin + bounds[0];
            let end = origin + bounds[1];
            match self.ranges.last_mut() {
                Some(last) if start == last.end => last.end = end,
                _ => self.ranges.push(start..end),
            }
            let range = self.ranges.len() - 1;
            let at = (start - self.ranges[range].start) as usize;
            planned.push(PlannedStripe { number: number as u64, range, at, offset: start });
        }
        planned
    }

    /// Opens the fetched stripes of a table. Corrupt ones are skipped and reported in `faults`.
    fn open(
        &self,
        table: Table,
        planned: &[PlannedStripe],
        fetched: &[Bytes],
        faults: &mut Vec<SegmentError>,
    ) -> OpenTable {
        let stripes = self.header.table(table);
        let mut open = OpenTable { table, stripes: vec![None; stripes.crcs.len()] };
        for stripe in planned {
            let number = stripe.number as usize;
            let len = (stripes.bounds[number + 1] - stripes.bounds[number]) as usize;
            let bytes = fetched.get(stripe.range).filter(|range| stripe.at + len <= range.len());
            let bytes = bytes.map(|range| range.slice(stripe.at..stripe.at + len));
            let checked = match bytes {
                None => Err(Fault::Malformed("fewer bytes than planned")),
                Some(bytes) if crc32fast::hash(&bytes) != stripes.crcs[number] => Err(Fault::Checksum),
                Some(bytes) => Ok(OpenStripe {
                    bytes,
                    offset: stripe.offset,
                    share: StripeShare::new(stripe.number, stripes.count()),
                    page_starts: OnceCell::new(),
                }),
            };
            match checked {
                Ok(stripe) => open.stripes[number] = Some(stripe),
                Err(fault) => faults.push(fault.within(&self.section, table.stripe_name(number), stripe.offset)),
            }
        }
        open
    }
}

/// Returns whether `page` can contain a line that passes `test`.
fn can_pass(test: &KeyTest, [words, ids, values]: &[OpenTable; 3], header: &FilterHeader, page: u32) -> bool {
    let Some(tables) = header.pages.get(page as usize) else { return true };
    let covered = header.covered.get(page as usize).map_or(&[][..], Vec::as_slice);
    test.passes(tables, covered, &|table, key| match table {
        Table::Words => words.may_have(header, page, key),
        Table::Ids => ids.may_have(header, page, key),
        Table::Values => values.may_have(header, page, key),
    })
}

/// The fetched stripes of one table, by number.
struct OpenTable {
    table: Table,
    stripes: Vec<Option<OpenStripe>>,
}

#[derive(Clone)]
struct OpenStripe {
    bytes: Bytes,
    /// Offset of the stripe in the object.
    offset: u64,
    share: StripeShare,
    /// The result of [`OpenStripe::find_page_starts`]. Most pages fail at their first keys, so most stripes never need it.
    page_starts: OnceCell<Option<Vec<usize>>>,
}

impl OpenStripe {
    /// Returns where the groups of each page begin, or `None` if they do not add up to the stripe.
    fn find_page_starts(&self, header: &FilterHeader, table: Table) -> Option<Vec<usize>> {
        let mut end = 0u64;
        let starts = header.pages.iter().map(|page| {
            let size = table.of(page);
            let groups = self.share.groups(size);
            let start = end;
            end += (groups.end - groups.start) * size.group_bytes();
            start as usize
        });
        let starts = starts.collect();
        (end == self.bytes.len() as u64).then_some(starts)
    }
}

impl OpenTable {
    /// Returns whether `page` may have `key`.
    fn may_have(&self, header: &FilterHeader, page: u32, key: u32) -> bool {
        let Some(size) = header.pages.get(page as usize).map(|tables| self.table.of(tables)) else { return true };
        if size.bits == 0 || size.groups == 0 {
            return size.bits == 0;
        }
        let position: Position = size.position(key, self.table.key_bits());
        let Some(first) = self.group(header, page, size, position.group) else { return true };
        let Some(second) = self.group(header, page, size, position.group + 1) else { return true };
        let word = |i: usize| if i < first.len() { first[i] } else { second[i - first.len()] };
        position.contains(size.bits, |i| u64::from_le_bytes(word(i)))
    }

    /// Returns the words of one group of the table of `page`, or `None` if its stripe is not available.
    #[inline]
    fn group(&self, header: &FilterHeader, page: u32, size: TableSize, group: u32) -> Option<&[[u8; 8]]> {
        let number = header.table(self.table).containing(size, group);
        let stripe = self.stripes[number as usize].as_ref()?;
        let page_starts = stripe.page_starts.get_or_init(|| stripe.find_page_starts(header, self.table)).as_ref()?;
        let groups_before = u64::from(group) - stripe.share.groups(size).start;
        let at = page_starts[page as usize] + (groups_before * size.group_bytes()) as usize;
        Some(stripe.bytes.get(at..at + size.group_bytes() as usize)?.as_chunks().0)
    }

    /// Returns the number and offset of each stripe that a lookup has found to be malformed.
    fn malformed(&self) -> impl Iterator<Item = (usize, u64)> {
        self.stripes.iter().enumerate().filter_map(|(number, stripe)| {
            let stripe = stripe.as_ref()?;
            (stripe.page_starts.get() == Some(&None)).then_some((number, stripe.offset))
        })
    }
}

/// Opens all stripes of the words and identifiers tables, for tests of the tables alone.
#[cfg(test)]
pub(super) fn oracle(header: FilterHeader, bytes: Vec<u8>) -> Oracle {
    let header = Arc::new(header);
    let key = SectionKey {
        shard: 0,
        tenant: skald_model::TenantId::new("fake").unwrap(),
        window_start: skald_model::Timestamp(0),
        window_len: 1,
    };
    let mut plan = FilterPlan {
        ranges: std::iter::once(0..bytes.len() as u64).collect(),
        area: 0..bytes.len() as u64,
        section: key,
        base: 0,
        header,
        test: KeyTest::Maybe,
        pages: Vec::new(),
        words: Vec::new(),
        ids: Vec::new(),
        values: Vec::new(),
    };
    for (table, planned) in [(Table::Words, &mut plan.words), (Table::Ids, &mut plan.ids)] {
        for (bounds, number) in plan.header.table(table).bounds.windows(2).zip(0..) {
            planned.push(PlannedStripe { number, range: 0, at: bounds[0] as usize, offset: bounds[0] });
        }
    }
    let mut faults = Vec::new();
    let fetched = [Bytes::from(bytes)];
    let tables = [(Table::Words, &plan.words), (Table::Ids, &plan.ids), (Table::Values, &plan.values)]
        .map(|(table, planned)| plan.open(table, planned, &fetched, &mut faults));
    Oracle { header: plan.header, tables }
}

#[cfg(test)]
pub(super) struct Oracle {
    header: Arc<FilterHeader>,
    tables: [OpenTable; 3],
}

#[cfg(test)]
impl Oracle {
    /// Returns whether `page` passes, and whether the condition has any keys.
    pub(super) fn check(&self, condition: &LineCondition, page: u32) -> (bool, bool) {
        let test = KeyTest::new(condition, &Selectivity { bits: usize::MAX, ids_alone_from: None });
        (can_pass(&test, &self.tables, &self.header, page), !matches!(test, KeyTest::Maybe))
    }
}
