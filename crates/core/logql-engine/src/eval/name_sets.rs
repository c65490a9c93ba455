//! A cache of sorted label name sets, keyed by name ids.
//!
//! Lines from one program have the same names in the same order, so the names are sorted once instead of per line.

use hashbrown::HashMap;
use skald_logql::row::{NameId, Names};
use smallvec::SmallVec;

use crate::entries::LabelNames;

/// Name sets in order of first appearance.
#[derive(Debug, Default)]
pub(super) struct NameSets {
    sets: Vec<NameSet>,
    /// Index into `sets`, keyed by the number of metadata names and by all names.
    index: HashMap<(usize, SmallVec<NameId, 16>), usize, rapidhash::fast::RandomState>,
    /// Set of the previous line, which the next line usually shares.
    last: usize,
}

/// Label names in the order a line has them.
#[derive(Debug)]
pub(super) struct NameSet {
    names: Box<[NameId]>,
    metadata: usize,
    /// Permutation that puts a line's values into the order of [`LabelNames`].
    pub(super) order: Box<[u32]>,
    /// The number that `register` returned for this set.
    pub(super) number: u32,
}

impl NameSets {
    /// Returns the approximate size of a set of `names` names in both tables.
    pub(super) const fn set_bytes(names: usize) -> usize {
        size_of::<NameSet>() + size_of::<(usize, SmallVec<NameId, 16>, usize)>() + names * 2 * size_of::<NameId>()
    }

    /// Returns the set of the names `found`, of which the first `metadata` are structured metadata. A new set is passed
    /// to `register`, which returns its number.
    #[inline]
    pub(super) fn of(
        &mut self,
        found: impl ExactSizeIterator<Item = NameId> + Clone,
        metadata: usize,
        names: &Names,
        register: impl FnOnce(LabelNames) -> u32,
    ) -> &NameSet {
        let same = |set: &NameSet| {
            set.metadata == metadata && set.names.len() == found.len() && found.clone().eq(set.names.iter().copied())
        };
        if !self.sets.get(self.last).is_some_and(same) {
            self.last = self.get_or_insert(found.collect(), metadata, names, register);
        }
        &self.sets[self.last]
    }

    fn get_or_insert(
        &mut self,
        found: SmallVec<NameId, 16>,
        metadata: usize,
        names: &Names,
        register: impl FnOnce(LabelNames) -> u32,
    ) -> usize {
        let Self { sets, index, .. } = self;
        *index.entry((metadata, found)).or_insert_with_key(|(_, found)| {
            let text = |i: &u32| names.text(found[*i as usize]);
            let sorted = |from: usize, to: usize| {
                let mut order: Vec<u32> = (from as u32..to as u32).collect();
                // If a name is repeated, the last one wins.
                order.sort_by(|a, b| text(a).cmp(text(b)).then(b.cmp(a)));
                order.dedup_by(|later, kept| text(later) == text(kept));
                order
            };
            let mut order = sorted(0, metadata);
            let metadata_names = order.len();
            order.extend(sorted(metadata, found.len()));
            let texts = order.iter().map(|i| text(i).clone()).collect();
            let number = register(LabelNames { texts, metadata: metadata_names });
            sets.push(NameSet { names: found.as_slice().into(), metadata, order: order.into(), number });
            sets.len() - 1
        })
    }
}
