//! Selects streams by their codes, so that a matcher runs once per distinct value rather than once per stream.

use hashbrown::{HashMap, HashSet};

use super::{dictionary::Dictionary, set::StreamSet, table::Streams};
use crate::encoding::hasher::BuildSliceHasher;

/// A predicate on the value of a label. Streams without the label have the empty value.
#[derive(Clone, Copy)]
pub struct LabelTest<'a> {
    /// The name of the label.
    pub name: &'a str,
    /// The predicate.
    pub passes: &'a dyn Fn(&str) -> bool,
    /// All values that pass, if they are known. They can be looked up.
    pub values: Option<&'a [String]>,
}

impl<'a> LabelTest<'a> {
    /// Creates a test whose values are not known.
    pub fn new(name: &'a str, passes: &'a dyn Fn(&str) -> bool) -> Self {
        Self { name, passes, values: None }
    }
}

/// The outcomes of one test, each found when it is first needed.
pub(crate) struct TestResults<'a> {
    test: LabelTest<'a>,
    dictionary: &'a Dictionary,
    /// The position of the label in each schema.
    pub(crate) positions: Vec<Option<usize>>,
    /// The outcome for streams without the label.
    pub(crate) of_missing: bool,
    of_values: Vec<Option<bool>>,
    of_local: HashMap<&'a str, bool, BuildSliceHasher>,
}

impl<'a> TestResults<'a> {
    pub(crate) fn new(test: LabelTest<'a>, dictionary: &'a Dictionary) -> Self {
        Self {
            test,
            dictionary,
            positions: dictionary.schemas.iter().map(|schema| dictionary.position(schema, test.name)).collect(),
            of_missing: (test.passes)(""),
            of_values: vec![None; dictionary.values.len()],
            of_local: HashMap::default(),
        }
    }

    /// Tests a value of the dictionary. The placeholder of a demoted label always passes.
    pub(crate) fn of_value(&mut self, value: u32) -> bool {
        let Self { test, dictionary, of_values, .. } = self;
        *of_values[value as usize].get_or_insert_with(|| {
            dictionary.placeholder == Some(value)
                || match test.values {
                    Some([only]) => dictionary.values.bytes(value) == only.as_bytes(),
                    _ => (test.passes)(dictionary.values.get(value)),
                }
        })
    }

    fn of_local(&mut self, text: &'a str) -> bool {
        match self.test.values {
            Some([only]) => text == only.as_str(),
            _ => *self.of_local.entry(text).or_insert_with(|| (self.test.passes)(text)),
        }
    }

    /// True if some streams have local values of the label.
    pub(crate) fn has_local(&self) -> bool {
        let mut schemas = self.dictionary.schemas.iter().zip(&self.positions);
        schemas.any(|(schema, position)| position.is_some_and(|position| schema[position].is_local))
    }
}

impl Streams {
    /// Returns the streams that pass all `tests`.
    ///
    /// A demoted label passes every test here. Its values must be tested with
    /// [`PageRead::select_rows`](crate::PageRead::select_rows).
    pub fn select(&self, tests: &[LabelTest<'_>]) -> StreamSet {
        let mut all: Vec<TestResults<'_>> =
            tests.iter().map(|&test| TestResults::new(test, self.dictionary())).collect();
        // Local values are the dearest to test, so they come last.
        all.sort_by_cached_key(TestResults::has_local);
        let mut selected = self.all();
        for mut results in all {
            if let Some([only]) = results.test.values
                && !results.of_missing
            {
                selected = self.near_value(selected, only, results.has_local());
            }
            selected = selected.filter(|number| {
                let stream = self.get(number);
                let Some(position) = results.positions[stream.record.schema as usize] else {
                    return results.of_missing;
                };
                match stream.code_at(position) {
                    (slot, value) if slot.is_local => results.of_local(stream.text(slot, value)),
                    (_, value) => results.of_value(value),
                }
            });
        }
        selected
    }

    /// Narrows `selected` to the blocks in which a label may have `value`, or be demoted. Most sections lack a given pod.
    fn near_value(&self, selected: StreamSet, value: &str, may_be_local: bool) -> StreamSet {
        let dictionary = self.dictionary();
        if dictionary.placeholder.is_some() || dictionary.values.may_have(value) {
            return selected;
        }
        let mut near = StreamSet::default();
        for numbers in self.loaded().filter(|numbers| may_be_local && selected.overlaps(numbers.clone())) {
            if self.try_get(numbers.start).is_some_and(|first| first.block.texts().may_have(value)) {
                near.push(numbers);
            }
        }
        selected.intersection(&near)
    }

    /// Returns the distinct values of the label `name` in the `selected` streams, or their distinct label names if
    /// `name` is empty, in no particular order.
    pub fn texts_of(&self, selected: &StreamSet, name: &str) -> Vec<&str> {
        if name.is_empty() { self.names_of(selected.iter()) } else { self.values_of(selected, name) }
    }

    /// Returns the distinct label names of the streams with these `numbers`, sorted.
    pub(crate) fn names_of(&self, numbers: impl Iterator<Item = usize>) -> Vec<&str> {
        let dictionary = self.dictionary();
        let mut schemas: Vec<u32> = Vec::new();
        for schema in numbers.map(|number| self.get(number).record.schema) {
            if schemas.last() != Some(&schema) {
                schemas.push(schema);
            }
        }
        schemas.sort_unstable();
        schemas.dedup();
        let slots = schemas.into_iter().flat_map(|schema| &dictionary.schemas[schema as usize]);
        let mut names: Vec<&str> = slots.map(|&slot| dictionary.name(slot)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    fn values_of(&self, selected: &StreamSet, name: &str) -> Vec<&str> {
        let dictionary = self.dictionary();
        let positions: Vec<_> = dictionary.schemas.iter().map(|schema| dictionary.position(schema, name)).collect();
        let mut is_found = vec![false; dictionary.values.len()];
        let mut local: HashSet<&str, BuildSliceHasher> = HashSet::default();
        let mut values = Vec::new();
        for stream in self.of(selected) {
            let Some(position) = positions[stream.record.schema as usize] else { continue };
            let (slot, value) = stream.code_at(position);
            let is_new = match slot.is_local {
                true => local.insert(stream.text(slot, value)),
                false => !std::mem::replace(&mut is_found[value as usize], true),
            };
            if is_new {
                values.push(stream.text(slot, value));
            }
        }
        values
    }
}
