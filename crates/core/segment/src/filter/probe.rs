//! Asks the text filters of a section for a condition: first which bytes of them are needed, then,
//! from these bytes, which pages can hold a line that meets it.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::LineCondition;

use super::{
    directory::{FilterDirectory, Table},
    needles::{KeyTest, Selectivity},
    ribbon::Position,
    values,
};
use crate::{
    entry::SectionKey,
    error::{Fault, SegmentError},
    read::PageRead,
};

/// Filters are asked where this many times their bytes are at stake in pages.
const GAIN_FACTOR_MIN: u64 = 2;

/// Which bytes of a section's text filters to fetch for a condition, and what to make of them.
/// Independent of the index it was planned from.
#[derive(Clone, Debug)]
pub struct FilterPlan {
    /// Byte ranges of the object to fetch, in ascending order.
    pub ranges: Vec<Range<u64>>,
    /// Where all text filters of the section lie in the object: other conditions need other ranges of it.
    pub area: Range<u64>,
    section: SectionKey,
    /// The start of the section's data in the object.
    base: u64,
    directory: Arc<FilterDirectory>,
    test: KeyTest,
    /// The pages asked about.
    pages: Vec<u32>,
    words: Vec<PlannedStripe>,
    ids: Vec<PlannedStripe>,
    values: Vec<PlannedStripe>,
}

/// Which pages can hold a wanted line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FilterResult {
    /// One answer for each page asked about, in their order; false proves that no line of the page
    /// meets the condition.
    pub passes: Vec<bool>,
    /// Stripes that are damaged. What they would have said counts as yes.
    pub faults: Vec<SegmentError>,
}

/// The parts of a section's index that a [`FilterPlan`] is made from.
pub(crate) struct FilteredSection<'a, F> {
    pub(crate) key: &'a SectionKey,
    /// Offset of the section's data in the object.
    pub(crate) data_offset: u64,
    pub(crate) directory: Arc<FilterDirectory>,
    /// Maps the name of a metadata key to its number.
    pub(crate) key_number: F,
}

/// A stripe and where it lies in the fetched ranges.
#[derive(Clone, Debug)]
struct PlannedStripe {
    number: u64,
    range: usize,
    at: usize,
    /// Where the stripe begins in the object.
    offset: u64,
}

impl FilterPlan {
    /// Plans the lookup of `condition` and `metadata` in the filters of `section`. See [`FilterPlan::with_values`].
    pub(crate) fn for_section(
        section: FilteredSection<'_, impl Fn(&str) -> Option<u32>>,
        condition: &LineCondition,
        metadata: &[(&str, &str)],
        pages: &[PageRead],
    ) -> Option<Self> {
        let directory = section.directory;
        let mut test = KeyTest::new(condition, &Selectivity::new(&directory, pages));
        for (name, value) in metadata.iter().filter(|_| directory.value_bytes() > 0) {
            if let Some((column, key)) = (section.key_number)(name).zip(values::key(name, value.as_bytes())) {
                test = KeyTest::All(vec![KeyTest::Value { column, key }, test]);
            }
        }
        if matches!(test, KeyTest::Maybe) {
            return None;
        }
        let base = section.data_offset;
        let numbers = pages.iter().map(|page| page.page).collect();
        let mut plan = Self {
            ranges: Vec::new(),
            area: base + directory.origin(Table::Values)..base + directory.offset + directory.bytes(),
            section: section.key.clone(),
            base,
            directory,
            test,
            pages: numbers,
            words: Vec::new(),
            ids: Vec::new(),
            values: Vec::new(),
        };
        plan.values = plan.stripes(Table::Values);
        plan.words = plan.stripes(Table::Words);
        plan.ids = plan.stripes(Table::Ids);
        let page_bytes: u64 = pages.iter().map(PageRead::bytes).sum();
        (plan.bytes() * GAIN_FACTOR_MIN <= page_bytes).then_some(plan)
    }

    /// Bytes to fetch.
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// The answer, from `fetched`, the bytes of [`FilterPlan::ranges`] in their order.
    pub fn answer(&self, fetched: &[Bytes]) -> FilterResult {
        let mut faults = Vec::new();
        let tables = [
            self.open(Table::Words, &self.words, fetched, &mut faults),
            self.open(Table::Ids, &self.ids, fetched, &mut faults),
            self.open(Table::Values, &self.values, fetched, &mut faults),
        ];
        let passes = self.pages.iter().map(|&page| can_pass(&self.test, &tables, &self.directory, page)).collect();
        FilterResult { passes, faults }
    }

    /// The stripes of `table` that the test's keys lie in for any page; their ranges are added.
    fn stripes(&mut self, table: Table) -> Vec<PlannedStripe> {
        let stripes = self.directory.table(table);
        let mut needed = vec![false; stripes.crcs.len()];
        // Of all pages, so that the parts of a query, which ask about some each, want the same bytes: one of them
        // fetches.
        for page in &self.directory.pages {
            let shape = table.of(page);
            if shape.groups == 0 {
                continue;
            }
            self.test.for_each_key(table, page, &mut |key| {
                let group = shape.position(key, table.key_bits()).group;
                for group in [group, group + 1] {
                    needed[stripes.containing(shape, group) as usize] = true;
                }
            });
        }
        let (mut planned, origin) = (Vec::new(), self.base + self.directory.origin(table));
        for (number, bounds) in stripes.bounds.windows(2).enumerate().filter(|(number, _)| needed[*number]) {
            let (start, end) = (origin + bounds[0], origin + bounds[1]);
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

    /// The fetched stripes of a table that are whole.
    fn open(
        &self,
        table: Table,
        planned: &[PlannedStripe],
        fetched: &[Bytes],
        faults: &mut Vec<SegmentError>,
    ) -> OpenTable {
        let stripes = self.directory.table(table);
        let mut open = OpenTable { table, stripes: vec![None; stripes.crcs.len()] };
        for stripe in planned {
            let number = stripe.number as usize;
            let len = (stripes.bounds[number + 1] - stripes.bounds[number]) as usize;
            let bytes = fetched.get(stripe.range).and_then(|b| b.get(stripe.at..stripe.at + len));
            let checked = match bytes {
                None => Err(Fault::Malformed("fewer bytes than planned")),
                Some(bytes) if crc32fast::hash(bytes) != stripes.crcs[number] => Err(Fault::Checksum),
                Some(bytes) => self.open_stripe(table, stripe.number, bytes),
            };
            match checked {
                Ok(stripe) => open.stripes[number] = Some(stripe),
                Err(fault) => faults.push(fault.within(&self.section, table.stripe_name(number), stripe.offset)),
            }
        }
        open
    }

    fn open_stripe(&self, table: Table, number: u64, bytes: &[u8]) -> Result<OpenStripe, Fault> {
        let stripes = self.directory.table(table);
        let mut pages = Vec::with_capacity(self.directory.pages.len());
        let mut at = 0u64;
        for page in &self.directory.pages {
            let shape = table.of(page);
            let groups = stripes.groups(shape, number);
            pages.push((groups.start as u32, at as usize));
            at += (groups.end - groups.start) * shape.group_bytes();
        }
        if at != bytes.len() as u64 {
            return Err(Fault::Malformed("a stripe and its tables disagree"));
        }
        Ok(OpenStripe { words: bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect(), pages })
    }
}

/// Whether `page` can hold a line that meets the condition of `test`.
fn can_pass(test: &KeyTest, [words, ids, values]: &[OpenTable; 3], directory: &FilterDirectory, page: u32) -> bool {
    let Some(tables) = directory.pages.get(page as usize) else { return true };
    let covered = directory.covered.get(page as usize).map_or(&[][..], Vec::as_slice);
    test.passes(tables, covered, &|table, key| match table {
        Table::Words => words.may_have(directory, page, key),
        Table::Ids => ids.may_have(directory, page, key),
        Table::Values => values.may_have(directory, page, key),
    })
}

/// The stripes at hand of one table, by number.
struct OpenTable {
    table: Table,
    stripes: Vec<Option<OpenStripe>>,
}

#[derive(Clone)]
struct OpenStripe {
    words: Vec<u64>,
    /// Of each page the first group in the stripe, and at which byte it stands.
    pages: Vec<(u32, usize)>,
}

impl OpenTable {
    /// Whether `page` may have `key`.
    fn may_have(&self, directory: &FilterDirectory, page: u32, key: u32) -> bool {
        let Some(shape) = directory.pages.get(page as usize).map(|tables| self.table.of(tables)) else { return true };
        if shape.bits == 0 || shape.groups == 0 {
            return shape.bits == 0;
        }
        let position: Position = shape.position(key, self.table.key_bits());
        let stripes = directory.table(self.table);
        let group = |group: u32| -> Option<&[u64]> {
            let stripe = self.stripes[stripes.containing(shape, group) as usize].as_ref()?;
            let (first, at) = stripe.pages[page as usize];
            let word = at / 8 + (group - first) as usize * usize::from(shape.bits);
            stripe.words.get(word..word + usize::from(shape.bits))
        };
        let (Some(first), Some(second)) = (group(position.group), group(position.group + 1)) else { return true };
        position.contains(shape.bits, |i| if i < first.len() { first[i] } else { second[i - first.len()] })
    }
}

/// All stripes of some filters at once, for tests of the tables alone.
#[cfg(test)]
pub(super) fn oracle(directory: FilterDirectory, bytes: Vec<u8>) -> Oracle {
    let directory = Arc::new(directory);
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
        directory,
        test: KeyTest::Maybe,
        pages: Vec::new(),
        words: Vec::new(),
        ids: Vec::new(),
        values: Vec::new(),
    };
    let all = |table: Table| {
        let bounds = plan.directory.table(table).bounds.windows(2).enumerate();
        let stripe =
            |(n, w): (usize, &[u64])| PlannedStripe { number: n as u64, range: 0, at: w[0] as usize, offset: w[0] };
        bounds.map(stripe).collect::<Vec<_>>()
    };
    (plan.words, plan.ids) = (all(Table::Words), all(Table::Ids));
    let mut faults = Vec::new();
    let fetched = [Bytes::from(bytes)];
    let tables = [(Table::Words, &plan.words), (Table::Ids, &plan.ids), (Table::Values, &plan.values)]
        .map(|(table, planned)| plan.open(table, planned, &fetched, &mut faults));
    Oracle { directory: plan.directory, tables }
}

#[cfg(test)]
pub(super) struct Oracle {
    directory: Arc<FilterDirectory>,
    tables: [OpenTable; 3],
}

#[cfg(test)]
impl Oracle {
    /// Whether `page` passes, and whether the condition proves anything at all.
    pub(super) fn check(&self, condition: &LineCondition, page: u32) -> (bool, bool) {
        let test = KeyTest::new(condition, &Selectivity { bits: usize::MAX, all_ids: false });
        (can_pass(&test, &self.tables, &self.directory, page), !matches!(test, KeyTest::Maybe))
    }
}
