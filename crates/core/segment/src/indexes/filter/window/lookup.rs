//! Looks up a query in a unit.
//!
//! The header and the stripes are fetched together, so the stripes are chosen for the pages of which the query requires
//! most. Any other key counts as present.

use std::{collections::HashMap, iter::once};

use bytes::Bytes;
use skald_model::LineCondition;

use super::{
    header::{UnitHeader, UnitPage, UnitSection},
    list::{Unit, UnitExtent},
    stripe::{self, Stripe},
};
use crate::{
    error::{Fault, SegmentError},
    indexes::filter::{
        grams::Short,
        header::{PageTables, Table},
        needles::{KeyTest, Selectivity},
    },
};

/// Bits of selectivity sought beyond log2 of the page count. Each costs a request, and a false positive only a few.
const SPARE_BITS: usize = 3;
/// Selectivity sought in any unit: all keys of most identifiers, because pages with very many keep only some.
const BITS_MIN: usize = 16;
/// Identifier keys that make a literal's words needless. The words of a page are a thousandth of what a false positive costs.
const IDS_ALONE_FROM: usize = 10;

/// All that is known of a page before the index of its section is read.
#[derive(Clone, Copy)]
pub struct PageFacts<'a> {
    /// See [`SectionIndex::is_verbatim`](crate::SectionIndex::is_verbatim).
    pub is_verbatim: bool,
    /// See [`SectionIndex::filters_cover_metadata`](crate::SectionIndex::filters_cover_metadata).
    pub covers_metadata: bool,
    /// See [`SectionIndex::filters_resolve_escapes`](crate::SectionIndex::filters_resolve_escapes).
    pub resolves_escapes: bool,
    /// Tells whether a stream of the section has a label of this name, demoted or not.
    pub has_label: &'a dyn Fn(&str) -> bool,
    /// Tells whether a row of the page has this metadata key.
    pub has_metadata: &'a dyn Fn(&str) -> bool,
}

/// The content that a page must have if one of its rows matches a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement<'a> {
    /// The condition on the text that its filters cover.
    pub condition: LineCondition,
    /// A further condition, each of whose literals may also be in a label value of its section.
    pub with_labels: LineCondition,
    /// Metadata keys with their values.
    pub values: Vec<(&'a str, &'a str)>,
}

impl Requirement<'_> {
    /// Returns true if filters have keys for it.
    pub fn has_keys(&self) -> bool {
        !self.keys(&Selectivity { bits: usize::MAX, ids_alone_from: None }).is_empty()
    }

    /// Returns the keys to look up, beginning with the most selective table.
    fn keys(&self, selectivity: &Selectivity) -> Vec<(Table, u32)> {
        let test = KeyTest::new(&self.condition, selectivity).with_values(&self.values, |_| Some(0));
        let test = KeyTest::All(vec![test, KeyTest::new(&self.with_labels, selectivity)]);
        let all_kept = PageTables {
            ids_kept: PageTables::extended(Short::ALL.map(Short::keys_max), false),
            ..PageTables::default()
        };
        let mut keys = Vec::new();
        for table in [Table::Values, Table::Ids, Table::Words] {
            test.for_each_key(table, &all_kept, &mut |key| keys.push((table, key)));
        }
        keys
    }
}

/// The result of a lookup for one section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The numbers of the pages that can have a matching row, ascending.
    pub passing: Vec<u32>,
    /// The number of all its pages.
    pub pages: u32,
    /// True if the section's own filters have nothing to add.
    pub is_final: bool,
}

/// The bytes of a unit that a query needs, and the means to evaluate them.
#[derive(Clone, Debug)]
pub struct UnitLookup {
    unit: Unit,
    selectivity: Selectivity,
    /// The stripes to fetch, by the numbers of their extents.
    stripes: Vec<(usize, Stripe)>,
    /// False if the limit has left out a stripe.
    is_complete: bool,
    keys: usize,
}

impl UnitLookup {
    /// Plans a lookup of at most `bytes_max`. `strictest` are the requirements of a query for the pages that suit it best.
    /// Returns `None` if they have no keys, or no stripe fits.
    pub fn new(unit: &Unit, strictest: &[Requirement<'_>], bytes_max: u64) -> Option<Self> {
        let bits = (SPARE_BITS + unit.pages.max(1).ilog2() as usize).max(BITS_MIN);
        let selectivity = Selectivity { bits, ids_alone_from: Some(IDS_ALONE_FROM) };
        let mut room = bytes_max.checked_sub(unit.extents[0].bytes())?;
        let mut stripes: Vec<(usize, Stripe)> = Vec::new();
        let mut is_complete = true;
        let keys: Vec<_> = strictest.iter().map(|requirement| requirement.keys(&selectivity)).collect();
        for &(table, key) in keys.iter().flatten() {
            let (first, count) = unit.stripes_of(table);
            if count == 0 {
                continue;
            }
            let number = stripe::number_of(table, key, count);
            let extent = first + number as usize;
            let Err(at) = stripes.binary_search_by_key(&extent, |(extent, _)| *extent) else { continue };
            match room.checked_sub(unit.extents[extent].bytes()) {
                Some(left) => {
                    room = left;
                    stripes.insert(at, (extent, Stripe::new(table, number, count)));
                }
                None => is_complete = false,
            }
        }
        let keys = keys.iter().map(Vec::len).max().unwrap_or(0);
        // Without a stripe, the header still rules out the pages whose tables have no keys.
        (keys > 0 && (is_complete || !stripes.is_empty())).then(|| Self {
            unit: unit.clone(),
            selectivity,
            stripes,
            is_complete,
            keys,
        })
    }

    /// The unit.
    pub fn unit(&self) -> &Unit {
        &self.unit
    }

    /// The number of keys that are looked up.
    pub fn keys(&self) -> usize {
        self.keys
    }

    /// Returns the extents to fetch, ascending.
    pub fn extents(&self) -> impl Iterator<Item = &UnitExtent> {
        let numbers = once(0).chain(self.stripes.iter().map(|(extent, _)| *extent));
        numbers.map(|number| &self.unit.extents[number])
    }

    /// Returns the verdicts on the sections that are `wanted`, by their ids. Sections without filters get none.
    /// `fetched` has the bytes of [`UnitLookup::extents`].
    ///
    /// # Errors
    /// If any of the bytes are damaged.
    pub fn evaluate<'a>(
        &self,
        fetched: &[Bytes],
        is_wanted: impl Fn(u64) -> bool,
        requirement: impl Fn(PageFacts<'_>) -> Requirement<'a>,
    ) -> Result<Vec<(u64, Verdict)>, SegmentError> {
        let malformed = |what| Fault::Malformed(what).at("window filter", 0);
        if fetched.len() != 1 + self.stripes.len() {
            return Err(malformed("fewer bytes than planned"));
        }
        for (extent, bytes) in self.extents().zip(fetched) {
            extent.check(bytes).map_err(|fault| fault.at("window filter", extent.range.start))?;
        }
        let header = UnitHeader::decode(&fetched[0], self.unit.sections.len());
        let header = header.ok_or_else(|| malformed("header"))?;
        let disagreement = || malformed("a stripe and its tables disagree");
        let mut cursor = Cursor { lookup: self, rests: fetched[1..].iter().map(|bytes| &bytes[..]).collect() };
        let selectivity = &self.selectivity;
        let mut tests = Tests { header: &header, selectivity, requirement, known: HashMap::new() };
        let mut verdicts = Vec::new();
        for (&id, section) in self.unit.sections.iter().zip(&header.sections) {
            if is_wanted(id) && !section.pages.is_empty() {
                verdicts.push((id, tests.judge(section, &mut cursor).ok_or_else(disagreement)?));
                continue;
            }
            let pages = header.pages[section.pages.clone()].iter().map(|page| &page.tables);
            once(&section.label_tables)
                .chain(pages)
                .try_for_each(|tables| cursor.skip(tables))
                .ok_or_else(disagreement)?;
        }
        if cursor.rests.iter().all(|rest| rest.is_empty()) { Ok(verdicts) } else { Err(disagreement()) }
    }
}

/// The fetched stripes from one page on.
#[derive(Clone)]
struct Cursor<'a> {
    lookup: &'a UnitLookup,
    rests: Vec<&'a [u8]>,
}

impl Cursor<'_> {
    /// Returns whether the current page, which has `tables`, passes `test`.
    fn passes(&self, test: &KeyTest, tables: &PageTables, covered: &[u32]) -> bool {
        test.passes(tables, covered, &|table, key| self.may_have(tables, table, key))
    }

    fn may_have(&self, tables: &PageTables, table: Table, key: u32) -> bool {
        let size = table.of(tables);
        if size.bits == 0 || size.groups == 0 {
            return size.bits == 0;
        }
        let (first, count) = self.lookup.unit.stripes_of(table);
        let extent = first + stripe::number_of(table, key, count) as usize;
        let found = self.lookup.stripes.binary_search_by_key(&extent, |(extent, _)| *extent);
        let Ok(at) = found else { return true };
        if count == 0 {
            return true;
        }
        let (_, stripe) = self.lookup.stripes[at];
        self.rests[at].get(..stripe.share(size)).is_none_or(|share| stripe.may_have(size, share, key))
    }

    /// Moves on to the next page. Returns `None` if a stripe is too short.
    fn skip(&mut self, tables: &PageTables) -> Option<()> {
        for ((_, stripe), rest) in self.lookup.stripes.iter().zip(&mut self.rests) {
            *rest = rest.get(stripe.share(stripe.table.of(tables))..)?;
        }
        Some(())
    }
}

/// The tests of pages. Most pages have the same facts as many others.
struct Tests<'a, F> {
    header: &'a UnitHeader<'a>,
    selectivity: &'a Selectivity,
    requirement: F,
    known: HashMap<([bool; 3], u32, u32), PageTest>,
}

struct PageTest {
    test: KeyTest,
    with_labels: KeyTest,
    /// False if the section's labels weaken it. Its index tells whether the selected streams have them.
    is_strictest: bool,
}

impl<'q, F: Fn(PageFacts<'_>) -> Requirement<'q>> Tests<'_, F> {
    /// Number of tests that are kept.
    const KNOWN_MAX: usize = 1024;

    /// Tests the pages of the `section` at the `cursor`, and moves on to the next. Returns `None` if a stripe is too short.
    fn judge(&mut self, section: &UnitSection, cursor: &mut Cursor<'_>) -> Option<Verdict> {
        let header = self.header;
        let at_labels = cursor.clone();
        cursor.skip(&section.label_tables)?;
        let pages = &header.pages[section.pages.clone()];
        let mut verdict =
            Verdict { passing: Vec::new(), pages: pages.len() as u32, is_final: cursor.lookup.is_complete };
        for (number, page) in (0..).zip(pages) {
            let PageTest { test, with_labels, is_strictest } = self.of(section, page);
            let in_page = |test: &KeyTest| cursor.passes(test, &page.tables, &header.sets[page.covered as usize]);
            let in_labels = |test: &KeyTest| at_labels.passes(test, &section.label_tables, &[]);
            if in_page(test) && with_labels.holds_if(&|literal| in_page(literal) || in_labels(literal)) {
                verdict.passing.push(number);
                // The words that long identifiers make needless are all that some pages have.
                let has_only_words = page.tables.ids.bits == 0 && page.tables.words.bits > 0;
                // The label may belong to a stream in another page.
                let needs_labels = !with_labels.holds_if(&in_page);
                // The stripes are fetched for the usual spellings alone.
                let needs_spellings = page.tables.may_have_folded() && test.has_folded();
                verdict.is_final &= *is_strictest && !has_only_words && !needs_labels && !needs_spellings;
            }
            cursor.skip(&page.tables)?;
        }
        Some(verdict)
    }

    fn of(&mut self, section: &UnitSection, page: &UnitPage) -> &PageTest {
        let UnitSection { is_verbatim, covers_metadata, labels, .. } = *section;
        if self.known.len() > Self::KNOWN_MAX {
            self.known.clear();
        }
        let header = self.header;
        // The unit may have been built by an older release than its sections.
        let resolves_escapes = page.tables.resolves_escapes() && section.label_tables.resolves_escapes();
        self.known.entry(([is_verbatim, covers_metadata, resolves_escapes], labels, page.keys)).or_insert_with(|| {
            let has_label = |name: &str| header.has(labels, name);
            let has_metadata = |name: &str| header.has(page.keys, name);
            let facts = PageFacts {
                is_verbatim,
                covers_metadata,
                resolves_escapes,
                has_label: &has_label,
                has_metadata: &has_metadata,
            };
            let required = (self.requirement)(facts);
            let is_strictest = required == (self.requirement)(PageFacts { has_label: &|_| false, ..facts });
            let test = KeyTest::new(&required.condition, self.selectivity);
            let test = test.with_values(&required.values, |name| header.name_number(name));
            PageTest { test, with_labels: KeyTest::new(&required.with_labels, self.selectivity), is_strictest }
        })
    }
}
