//! Translates a condition into keys of the text filters.

use skald_model::LineCondition;

use super::{
    grams::{self, Short},
    header::{FilterHeader, PageTables, Table},
    spellings::Spellings,
    values,
};

/// Maximum word keys looked up per literal. Further grams of the same phrase add little selectivity.
const WORD_KEYS_MAX: usize = 32;
/// Maximum short grams looked up per literal.
const SHORT_GRAMS_MAX: usize = 3;
/// Bits of selectivity required beyond log2 of the page count, for a false positive in one section in a thousand. Most
/// identifiers of 32 digits have fewer keys than that.
const SPARE_BITS: usize = 10;

/// Parts that are spelled out of one literal in any case, and of all literals of a condition. Further ones hardly rule out more.
const SPELLED_PARTS_MAX: usize = 3;
const ALL_SPELLED_PARTS_MAX: usize = 24;

/// A condition expressed as filter keys.
#[derive(Clone, Debug)]
pub(super) enum KeyTest {
    Maybe,
    /// The keys that a page must have if it contains the literal.
    Literal {
        words: Vec<u32>,
        ids: Vec<u32>,
        /// Grams, for which each page has its own number of keys.
        short: Vec<(Short, u32)>,
    },
    /// The key of a value, and the number of its metadata key.
    Value {
        column: u32,
        key: u32,
    },
    /// A test that only pages can pass which may have [the long s or the Kelvin sign](skald_model::case::FOLDED_TO_ASCII).
    IfFolded(Box<KeyTest>),
    All(Vec<KeyTest>),
    Any(Vec<KeyTest>),
}

impl KeyTest {
    pub(super) fn new(condition: &LineCondition, selectivity: &Selectivity) -> Self {
        let parts_max = (ALL_SPELLED_PARTS_MAX / condition.literals().max(1)).min(SPELLED_PARTS_MAX);
        Self::of(condition, selectivity, parts_max)
    }

    fn of(condition: &LineCondition, selectivity: &Selectivity, parts_max: usize) -> Self {
        let of = |part| Self::of(part, selectivity, parts_max);
        match condition {
            LineCondition::Always => Self::Maybe,
            LineCondition::Literal { bytes, case_insensitive: false } => {
                Self::literal(&[bytes.to_ascii_lowercase()], selectivity)
            }
            LineCondition::Literal { bytes, case_insensitive: true } => {
                let [usual, all] =
                    [false, true].map(|may_have_folded| Spellings::of(bytes, may_have_folded, parts_max));
                match Self::spelled(&usual, selectivity) {
                    Self::Maybe => Self::Maybe,
                    test if usual == all => test,
                    test => Self::Any(vec![test, Self::IfFolded(Box::new(Self::spelled(&all, selectivity)))]),
                }
            }
            LineCondition::All(parts) => Self::all(parts.iter().map(of)),
            LineCondition::Any(parts) => Self::any(parts.iter().map(of)),
        }
    }

    fn all(tests: impl Iterator<Item = Self>) -> Self {
        let tests: Vec<_> = tests.filter(|test| !matches!(test, Self::Maybe)).collect();
        if tests.is_empty() { Self::Maybe } else { Self::All(tests) }
    }

    fn any(tests: impl Iterator<Item = Self>) -> Self {
        let tests: Vec<_> = tests.collect();
        if tests.iter().any(|test| matches!(test, Self::Maybe)) { Self::Maybe } else { Self::Any(tests) }
    }

    fn spelled(Spellings { runs, parts }: &Spellings, selectivity: &Selectivity) -> Self {
        let of_part = |part: &Vec<Vec<u8>>| Self::any(part.chunks(1).map(|one| Self::literal(one, selectivity)));
        Self::all([Self::literal(runs, selectivity)].into_iter().chain(parts.iter().map(of_part)))
    }

    /// Adds that rows have all these metadata keys and values. `column` returns the number of a key, if it has one.
    pub(super) fn with_values(mut self, metadata: &[(&str, &str)], column: impl Fn(&str) -> Option<u32>) -> Self {
        for (name, value) in metadata {
            if let Some((column, key)) = column(name).zip(values::key(name, value.as_bytes())) {
                self = Self::All(vec![Self::Value { column, key }, self]);
            }
        }
        self
    }

    /// Returns the test for text that has all the lowercase `parts`.
    fn literal(parts: &[Vec<u8>], selectivity: &Selectivity) -> Self {
        let mut words = Vec::new();
        let mut ids = Vec::new();
        let mut short = Vec::new();
        let mut address = Vec::new();
        for part in parts {
            words.extend(grams::words(part));
            ids.extend(grams::ids(part).chain(grams::numbers(part)));
            let of_kind = |kind: Short| kind.grams(part).into_iter().map(move |gram| (kind, gram));
            short.extend([Short::Number, Short::Name].into_iter().flat_map(of_kind));
            address.extend(of_kind(Short::Address).take(1).chain(of_kind(Short::Host).take(2)));
        }
        for keys in [&mut words, &mut ids] {
            keys.sort_unstable();
            keys.dedup();
        }
        // Skip the words if the identifier keys are selective enough on their own.
        if selectivity.by_ids_alone(&ids) {
            words.clear();
            keep_close(&mut ids, selectivity.bits);
        }
        let step = words.len().div_ceil(WORD_KEYS_MAX).max(1);
        let words: Vec<u32> = words.into_iter().step_by(step).collect();
        // Each key is a further read, and only a short identifier needs more.
        let lacking_bits = SPARE_BITS.saturating_sub(ids.len());
        short.truncate(lacking_bits.div_ceil(Short::Name.keys_max().into()).min(SHORT_GRAMS_MAX));
        // The identifier keys of an address select little, however many they are, because other addresses share them.
        short.extend(address.into_iter().take(SHORT_GRAMS_MAX));
        if words.is_empty() && ids.is_empty() && short.is_empty() {
            return Self::Maybe;
        }
        Self::Literal { words, ids, short }
    }

    /// Calls `visit` with each key to look up in `table` of a page with `tables`.
    pub(super) fn for_each_key(&self, table: Table, tables: &PageTables, visit: &mut impl FnMut(u32)) {
        match self {
            Self::Maybe => {}
            Self::Literal { words, ids, short } => match table {
                Table::Words => words.iter().for_each(|&key| visit(key)),
                Table::Ids => id_keys(ids, short, tables).for_each(visit),
                Table::Values => {}
            },
            Self::Value { key, .. } if table == Table::Values => visit(*key),
            Self::IfFolded(test) if tables.may_have_folded() => test.for_each_key(table, tables, visit),
            Self::Value { .. } | Self::IfFolded(_) => {}
            Self::All(tests) | Self::Any(tests) => tests.iter().for_each(|t| t.for_each_key(table, tables, visit)),
        }
    }

    /// Returns whether a page with `tables` can contain a matching line. `may_have` looks up a key in a table, and
    /// `covered` lists the metadata keys that the values table covers.
    pub(super) fn passes(&self, tables: &PageTables, covered: &[u32], may_have: &impl Fn(Table, u32) -> bool) -> bool {
        match self {
            Self::Maybe => true,
            Self::Value { column, key } => covered.binary_search(column).is_err() || may_have(Table::Values, *key),
            Self::Literal { words, ids, short } => {
                words.iter().all(|&key| may_have(Table::Words, key))
                    && id_keys(ids, short, tables).all(|key| may_have(Table::Ids, key))
            }
            Self::IfFolded(test) => tables.may_have_folded() && test.passes(tables, covered, may_have),
            Self::All(tests) => tests.iter().all(|test| test.passes(tables, covered, may_have)),
            Self::Any(tests) => tests.iter().any(|test| test.passes(tables, covered, may_have)),
        }
    }

    /// Returns whether the test holds, if `passes` decides each of its literals and values.
    pub(super) fn holds_if(&self, passes: &impl Fn(&Self) -> bool) -> bool {
        match self {
            Self::All(tests) => tests.iter().all(|test| test.holds_if(passes)),
            Self::Any(tests) => tests.iter().any(|test| test.holds_if(passes)),
            Self::Maybe | Self::Literal { .. } | Self::Value { .. } | Self::IfFolded(_) => passes(self),
        }
    }

    /// Returns whether some of its keys apply only to pages that [may have folded characters](PageTables::may_have_folded).
    pub(super) fn has_folded(&self) -> bool {
        match self {
            Self::All(tests) | Self::Any(tests) => tests.iter().any(Self::has_folded),
            other => matches!(other, Self::IfFolded(_)),
        }
    }
}

/// Returns the keys of a literal that the identifiers table of a page with `tables` would have.
fn id_keys(ids: &[u32], short: &[(Short, u32)], tables: &PageTables) -> impl Iterator<Item = u32> {
    let of_short = short.iter().flat_map(|&(kind, gram)| Short::keys(gram, tables.short_keys(kind)));
    ids.iter().copied().filter(|&key| tables.keeps(key)).chain(of_short)
}

/// The selectivity in bits that a literal should reach, and whether identifier keys alone can provide it.
#[derive(Clone, Debug)]
pub(super) struct Selectivity {
    pub(super) bits: usize,
    /// The number of identifier keys from which a literal's words are not looked up.
    pub(super) ids_alone_from: Option<usize>,
}

impl Selectivity {
    pub(super) fn new(header: &FilterHeader, pages: &[u32]) -> Self {
        let mut tables = pages.iter().filter_map(|&page| header.pages.get(page as usize));
        let bits = SPARE_BITS + header.pages.len().max(1).ilog2() as usize;
        let has_all_ids = tables.all(|tables| tables.ids.bits > 0 && tables.keeps(u32::MAX));
        Self { bits, ids_alone_from: has_all_ids.then_some(bits) }
    }

    fn by_ids_alone(&self, ids: &[u32]) -> bool {
        self.ids_alone_from.is_some_and(|count| ids.len() >= count)
    }
}

/// Keeps the `count` ascending keys that are closest together, so that their stripes are close too.
fn keep_close(keys: &mut Vec<u32>, count: usize) {
    if keys.len() <= count || count == 0 {
        return;
    }
    let spans = keys.windows(count).map(|w| w[count - 1] - w[0]);
    let start = spans.enumerate().min_by_key(|(_, span)| *span).map_or(0, |(start, _)| start);
    keys.drain(..start);
    keys.truncate(count);
}
