//! Finds the blocks that may have streams which pass some tests.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{IndexPart, StreamIndex, lookup::Key, root::Outline};
use crate::{
    error::{Fault, SegmentError},
    indexes::streams::{LabelTest, lookup::TestResults},
};

/// A test with more values is not looked up. They would lead to most blocks.
const LOOKED_UP_MAX: usize = 256;

impl StreamIndex {
    /// Returns the parts of the lookup that [`StreamIndex::blocks`] needs for `tests`, ascending.
    pub fn lookups(&self, tests: &[LabelTest<'_>]) -> Vec<IndexPart> {
        let keys = tests.iter().filter_map(|test| self.keys(test)).flatten();
        let numbers: BTreeSet<usize> = keys.map(|key| key.part(self.lookup.len())).collect();
        numbers.into_iter().map(|number| self.lookup_part(number)).collect()
    }

    /// Returns the blocks that may have streams which pass all `tests`, ascending. `lookups` are the decoded parts of
    /// the lookup with their numbers.
    ///
    /// # Errors
    /// If one of these is malformed or missing.
    pub fn blocks(&self, tests: &[LabelTest<'_>], lookups: &[(usize, Bytes)]) -> Result<Vec<IndexPart>, SegmentError> {
        let mut numbers: Vec<usize> = (0..self.blocks.len()).collect();
        for test in tests {
            let local = self.keys(test).map(|keys| self.look_up(&keys, lookups)).transpose()?;
            let mut results = TestResults::new(*test, &self.root.dictionary);
            numbers.retain(|number| {
                let local_may_pass = local.as_ref().is_none_or(|found| found.contains(number));
                self.may_pass(&self.root.outlines[*number], &mut results, local_may_pass)
            });
        }
        Ok(numbers.into_iter().map(|number| self.block_part(number)).collect())
    }

    /// Returns the keys of all local values that pass `test`, if it is worth looking them up.
    fn keys(&self, test: &LabelTest<'_>) -> Option<Vec<Key>> {
        let values = test.values.filter(|values| values.len() <= LOOKED_UP_MAX)?;
        let is_listed = !self.lookup.is_empty() && self.has_local(Some(test.name));
        is_listed.then(|| values.iter().map(|value| Key::of(test.name, value)).collect())
    }

    fn look_up(&self, keys: &[Key], lookups: &[(usize, Bytes)]) -> Result<BTreeSet<usize>, SegmentError> {
        let mut blocks = BTreeSet::new();
        for key in keys {
            let number = key.part(self.lookup.len());
            let part = lookups.iter().find(|(known, _)| *known == number);
            let found = part.and_then(|(_, part)| key.find(part, self.blocks.len()));
            blocks.extend(found.ok_or_else(|| self.fail(Fault::Malformed("lookup"), &self.lookup[number]))?);
        }
        Ok(blocks)
    }

    fn may_pass(&self, outline: &Outline, results: &mut TestResults<'_>, local_may_pass: bool) -> bool {
        let mut in_dictionary = None;
        for &schema in &outline.schemas {
            let slots = &self.root.dictionary.schemas[schema as usize];
            match results.positions[schema as usize].map(|position| slots[position]) {
                None if results.of_missing => return true,
                Some(slot) if slot.is_local && local_may_pass => return true,
                Some(slot) if !slot.is_local => in_dictionary = Some(slot.name),
                _ => {}
            }
        }
        let Some(name) = in_dictionary else { return false };
        let listed = outline.values.iter().find(|(listed, _)| *listed == name);
        listed.is_none_or(|(_, values)| values.iter().any(|&value| results.of_value(value)))
    }
}
