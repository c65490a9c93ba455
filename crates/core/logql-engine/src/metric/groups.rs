//! Grouping of series by `by` or `without`.

use skald_logql::syntax::ast::Grouping;

use super::{LabelEncoder, LabelSets, SeriesSet, encoded_pairs};

/// The groups of an aggregation, numbered in the order of their first series.
pub(super) struct Groups<'a> {
    grouping: Option<&'a Grouping>,
    /// Labels of each group.
    pub(super) labels: LabelSets,
    /// The group of each label set that has been seen, if series can share a set.
    known: Vec<Option<u32>>,
    encoder: LabelEncoder,
}

impl<'a> Groups<'a> {
    pub(super) fn new(grouping: Option<&'a Grouping>, input: &SeriesSet) -> Self {
        let known = vec![None; if input.members.is_some() { input.labels.len() } else { 0 }];
        Self { grouping, labels: LabelSets::default(), known, encoder: LabelEncoder::default() }
    }

    /// Returns the group of a series, adding the group if it is new.
    #[inline]
    pub(super) fn of(&mut self, input: &SeriesSet, series: u32) -> usize {
        if self.grouping.is_none() && self.labels.len() > 0 {
            return 0;
        }
        let set = input.set_of(series);
        if let Some(&Some(group)) = self.known.get(set as usize) {
            return group as usize;
        }
        let group = self.insert(input.labels.get(set));
        if let Some(known) = self.known.get_mut(set as usize) {
            *known = Some(group);
        }
        group as usize
    }

    fn insert(&mut self, encoded: &[u8]) -> u32 {
        skald_job::spend(encoded.len());
        self.encoder.clear();
        for (name, value) in encoded_pairs(encoded) {
            if self.grouping.is_some_and(|by| by.labels.iter().any(|label| label.as_bytes() == name) != by.without) {
                self.encoder.push(name, value);
            }
        }
        self.labels.insert(self.encoder.finish()).0
    }
}
