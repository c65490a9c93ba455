//! The terms of a plain search, as storage applies them to labels, metadata and columns.

use std::sync::Arc;

use skald_logql::stage::search::{Buffers, Term, Terms};
use skald_model::{
    FieldLocations, Findings, Hidden, LineShape, PathUse, PathValue, SearchProfile, Searcher, ShapeUse, Shown,
    TermProfile, escapes,
};

use super::{
    locate::{FieldLocator, LocatedField, LocatedFields, PathField, excerpt_of, members_of, slots_of},
    slot_bytes::SlotBytes,
    wanted,
};

/// The [`Searcher`] of a query.
#[derive(Debug)]
pub(super) struct ColumnSearch {
    terms: Arc<Terms>,
    /// For each term, the names of its field and their locator.
    locators: Vec<(Vec<String>, FieldLocator)>,
    buffers: Buffers,
    unescaped: Vec<u8>,
}

impl ColumnSearch {
    pub(super) fn new(terms: Arc<Terms>) -> Self {
        let locators = terms.list.iter().map(Term::names).map(|names| (names.clone(), FieldLocator::new(Some(names))));
        Self { locators: locators.collect(), terms, buffers: Buffers::default(), unescaped: Vec::new() }
    }

    pub(super) fn profile(terms: &Terms) -> SearchProfile {
        let profile = |term: &Term| {
            let names = term.names();
            let wanted = (!names.is_empty()).then(|| wanted::of_fields(names.iter().map(String::as_str)));
            TermProfile { wanted, ..term.profile() }
        };
        SearchProfile { tree: terms.tree.clone(), terms: terms.list.iter().map(profile).collect() }
    }
}

impl Searcher for ColumnSearch {
    fn reads(&self, term: usize, name: &str) -> bool {
        self.terms.list[term].reads(name)
    }

    fn in_pair(&mut self, term: usize, name: &str, value: &[u8]) -> Findings {
        self.terms.list[term].in_pair(name, value, &mut self.buffers)
    }

    fn path_use(&mut self, term: usize, value: &PathValue<'_>) -> PathUse {
        if !value.is_scalar {
            return PathUse::Doubtful;
        }
        match self.locators[term].1.locate_path(value) {
            PathField::Unwanted => PathUse::Ignored,
            PathField::Named(_, true) if value.is_slot && !self.terms.list[term].takes_empty() => {
                PathUse::compared(value)
            }
            PathField::Named(..) | PathField::Wrapper => PathUse::Doubtful,
        }
    }

    fn locations(&mut self, term: usize, shape: Option<&dyn LineShape>) -> FieldLocations {
        // An empty slot may also be a pair without a value, or an invalid escape. Only its line tells if it is a field.
        if self.terms.list[term].takes_empty() {
            return FieldLocations { shown: Shown::Nothing, is_in_every_line: false, hidden: Some(Hidden::Anywhere) };
        }
        let (names, locator) = &mut self.locators[term];
        let LocatedFields { fields, hidden } = locator.locate(shape);
        let shown = match &fields[..] {
            [] => Shown::Nothing,
            [field] if let Some(slot) = field.slot() => Shown::Slot(slot),
            fields => Shown::Excerpt(Arc::new(ShapeUse {
                compared: slots_of(fields),
                members: members_of(fields, names),
                excerpt: Some(excerpt_of(fields)),
                ..ShapeUse::default()
            })),
        };
        let is_in_every_line = shape.is_some_and(|shape| fields.iter().any(|field| is_never_empty(field, shape)));
        FieldLocations { shown, is_in_every_line, hidden }
    }

    fn in_value(&mut self, term: usize, value: &[u8]) -> Findings {
        let term = &self.terms.list[term];
        if !value.contains(&b'\\') {
            return term.in_value(value, &mut self.buffers);
        }
        self.unescaped.clear();
        let unescaped = escapes::unescape(value, &mut self.unescaped);
        unescaped.map_or(Findings::NONE, |()| term.in_value(&self.unescaped, &mut self.buffers))
    }

    fn in_numbers(&self, term: usize, values: &[f64]) -> Option<Vec<Findings>> {
        self.terms.list[term].in_numbers(values)
    }

    fn in_excerpt(&mut self, term: usize, excerpt: &[u8]) -> Findings {
        self.terms.list[term].in_fields(excerpt, &mut self.buffers)
    }

    fn passes(&mut self, term: usize, line: &[u8], found: Findings) -> bool {
        self.terms.list[term].passes(line, found, &mut self.buffers)
    }
}

fn is_never_empty(LocatedField { value, is_container, .. }: &LocatedField, shape: &dyn LineShape) -> bool {
    let is_filled = |&slot: &usize| match shape.listed(slot) {
        Some(values) => values.iter().all(|value| !value.is_empty()),
        None => !shape.may_be_empty(slot),
    };
    let has_text = !value.after.is_empty() || value.slots.iter().any(is_filled);
    !is_container && has_text && value.slots.iter().all(|&slot| SlotBytes::new(shape).never_fails(slot))
}
