//! Remembers the shapes and kinds of values that a survey of fields has read, so that it can pass over pages without others.

use hashbrown::{HashMap, HashSet};
use skald_model::LineShape;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    open::OpenPage,
    page_head::PageHead,
    page_shape::{ColumnFacts, PageShape},
    selection::Selection,
};
use crate::columns::{directory::PageFields, encoding::ColumnHead};

/// Maximum number of shapes. Further ones are always new.
const SHAPES_MAX: usize = 1 << 15;
/// Maximum number of features of values, in all and for one key. Further ones are never new.
const VALUES_MAX: usize = 1 << 15;
const VALUES_OF_KEY_MAX: u32 = 64;

/// Tells whether the lines of a shape may have fields that it does not show.
pub type HidesFields<'a> = dyn FnMut(&dyn LineShape) -> bool + 'a;

/// Features of the lines that were read. A *context* is a hash of all else that the names of fields depend on.
#[derive(Debug, Default)]
pub(crate) struct KnownLines {
    shapes: HashSet<u64>,
    values: HashSet<u64>,
    /// The number of `values` of each key.
    counts: HashMap<u64, u32>,
}

impl KnownLines {
    /// Returns whether no row of a page of format 2 has anything new.
    pub(crate) fn has_all(&self, fields: PageFields<'_>, context: u64, hides: &mut HidesFields<'_>) -> bool {
        let Some(head) = PageHead::read(fields, 0) else { return false };
        self.has_codes(&head, &head.all_codes().collect::<Vec<_>>(), context, hides)
    }

    /// Adds the selected rows. Returns whether they may have something new.
    pub(crate) fn add(
        &mut self,
        page: &OpenPage<'_>,
        selection: &Selection,
        context: u64,
        hides: &mut HidesFields<'_>,
    ) -> bool {
        let codes = page.codes_of(selection);
        if selection.is_empty() || self.has_codes(&page.head, &codes, context, hides) {
            return false;
        }
        let room = SHAPES_MAX.saturating_sub(self.shapes.len());
        self.shapes.extend(shapes(&page.head, &codes, context).take(room));
        for (key, value) in values(&page.head, &codes) {
            if !self.has_value(key, value) {
                self.values.insert(value);
                *self.counts.entry(key).or_default() += 1;
            }
        }
        true
    }

    fn has_codes(&self, head: &PageHead<'_>, codes: &[usize], context: u64, hides: &mut HidesFields<'_>) -> bool {
        let facts = ColumnFacts::default();
        shapes(head, codes, context).all(|shape| self.shapes.contains(&shape))
            && codes.iter().all(|&code| PageShape::new(head, code, &facts).is_some_and(|shape| !hides(&shape)))
            && values(head, codes).into_iter().all(|(key, value)| self.has_value(key, value))
    }

    fn has_value(&self, key: u64, value: u64) -> bool {
        self.values.contains(&value)
            || self.values.len() >= VALUES_MAX
            || self.counts.get(&key).is_some_and(|&count| count >= VALUES_OF_KEY_MAX)
    }
}

fn shapes(head: &PageHead<'_>, codes: &[usize], context: u64) -> impl Iterator<Item = u64> {
    codes.iter().filter_map(move |&code| Some(head.shape_feature(code)? ^ context))
}

/// Returns the key and the feature of each value that the head lists for `codes`, and of the form of each other column.
fn values(head: &PageHead<'_>, codes: &[usize]) -> Vec<(u64, u64)> {
    let mut features = Vec::new();
    let mut is_done = vec![false; head.columns.len()];
    for (shape, code) in codes.iter().filter_map(|&code| Some((head.shape(code)?, code))) {
        for (slot, &column) in head.slot_columns[code].iter().enumerate() {
            if std::mem::replace(&mut is_done[column], true) {
                continue;
            }
            let key = xxh3_64(shape.before(slot));
            match head.listed(column) {
                Some(values) => features.extend(values.map(|value| (key, xxh3_64_with_seed(value, key)))),
                None => features.push((key, form(&head.columns[column], head.fields.head, key))),
            }
        }
    }
    features
}

/// Returns a hash of all that the head tells about the type of a column's values.
fn form(column: &ColumnHead<'_>, head: &[u8], key: u64) -> u64 {
    let class = match column.values() {
        ColumnHead::Numbers { fraction: 0, .. } => 1,
        ColumnHead::Numbers { .. } => 2,
        ColumnHead::Instants { .. } => 3,
        ColumnHead::Addresses(_) => 4,
        ColumnHead::Identifiers { .. } => 5,
        _ => 6,
    };
    let (prefix, suffix) = column.affixes();
    xxh3_64_with_seed(suffix.of(head), xxh3_64_with_seed(prefix.of(head), key ^ class))
}
