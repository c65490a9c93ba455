//! Series that are told apart by a hash of all their labels, and keep only those that the query reads.
//!
//! In `avg by (route) (avg_over_time(… | json | unwrap …))`, lines that agree in all labels count as one series, but
//! only `route` reaches the result. The hash has 128 bits and is a sum over the labels, so they need not be sorted or
//! copied, and storage can add up those of a row straight from its columns.

use std::hash::BuildHasher;

use hashbrown::HashTable;
use skald_go_compat::text::text;
use skald_logql::{
    QueryError,
    budget::Account,
    label_names,
    row::{BaseLabels, NameId, Names, RowLabels, label_hash},
};
use skald_model::Labels;

use crate::metric::{LabelEncoder, LabelSets, Members, spread};

/// Overhead of a series in the table and the lists, with its first bucket.
const SERIES_BYTES: usize = 160;

/// A series: the hash of all its labels, and the number of those that it keeps.
#[derive(Clone, Copy, Debug)]
pub(super) struct HashedLabels {
    pub(super) hash: u128,
    pub(super) set: u32,
}

/// All series so far, numbered in order of first appearance.
#[derive(Debug)]
pub(super) struct HashedSeries {
    /// The labels that series keep, sorted by name.
    kept: Vec<(NameId, String)>,
    /// The distinct sets of kept labels.
    pub(super) sets: LabelSets,
    /// The identity of a series is the hash of all its labels.
    pub(super) members: Members,
    /// A short hash and the number of each series. With it, the table grows without reading the identities again.
    numbers: HashTable<(u32, u32)>,
    hasher: rapidhash::fast::RandomState,
    encoder: LabelEncoder,
}

impl HashedSeries {
    pub(super) fn new(kept: &[String], names: &mut Names) -> Self {
        let mut kept: Vec<_> = kept.iter().map(|label| (names.id(label), label.clone())).collect();
        kept.sort_unstable_by(|a, b| a.1.cmp(&b.1));
        kept.dedup();
        Self {
            kept,
            sets: LabelSets::default(),
            members: Members::default(),
            numbers: HashTable::new(),
            hasher: Default::default(),
            encoder: LabelEncoder::default(),
        }
    }

    /// Returns whether [`HashedSeries::number_of_row`] suits the rows of `base`. Renamed metadata does not, because it
    /// may share its name with another label.
    pub(super) fn takes_rows(base: &BaseLabels<'_>, names: &Names) -> bool {
        let mut metadata = base.metadata().iter().map(|(name, _)| *name).chain(base.sparse_names());
        metadata.all(|name| label_names::original(names.text(name)).is_none())
    }

    /// Returns the number of the series that has the labels of a row, except for `without`.
    pub(super) fn number_of_row(
        &mut self,
        row: &RowLabels,
        base: &BaseLabels<'_>,
        names: &Names,
        without: &[NameId],
        account: &mut Account,
    ) -> Result<u32, QueryError> {
        let texts = row.stream_pairs(base).chain(row.parsed_pairs()).filter(|(name, _)| !without.contains(name));
        let hash = texts.fold(0, |hash, (name, value)| add(hash, names.hash(name), value.as_bytes()));
        let metadata = row.metadata_pairs(base).filter(|(name, _)| !without.contains(name));
        let hash = metadata.fold(hash, |hash, (name, value)| match value.is_ascii() {
            true => add(hash, names.hash(name), value),
            false => add(hash, names.hash(name), text(value).as_bytes()),
        });
        self.number_with(hash, |name, _| row.get(base, name).unwrap_or_default(), account)
    }

    /// Returns the number of the series with these labels.
    pub(super) fn number_of_labels(&mut self, labels: &Labels, account: &mut Account) -> Result<u32, QueryError> {
        let hash = labels.iter().fold(0, |hash, (name, value)| add(hash, Names::hash_of(name), value.as_bytes()));
        self.number_with(hash, |_, name| labels.get(name).unwrap_or_default().as_bytes(), account)
    }

    pub(super) fn get(&self, series: u32) -> HashedLabels {
        HashedLabels { hash: self.members.identities[series as usize], set: self.members.sets[series as usize] }
    }

    /// Returns the number of a series, adding it if it is new.
    #[inline]
    pub(super) fn number(&mut self, labels: HashedLabels, account: &mut Account) -> Result<u32, QueryError> {
        match self.find(labels.hash) {
            Some(number) => Ok(number),
            None => self.insert(labels, account),
        }
    }

    fn number_with<'a>(
        &mut self,
        hash: u128,
        value_of: impl Fn(NameId, &str) -> &'a [u8],
        account: &mut Account,
    ) -> Result<u32, QueryError> {
        if let Some(number) = self.find(hash) {
            return Ok(number);
        }
        skald_job::spend(self.kept.len());
        self.encoder.clear();
        for (id, name) in &self.kept {
            self.encoder.push(name.as_bytes(), text(value_of(*id, name)).as_bytes());
        }
        let encoded = self.encoder.finish();
        let (set, is_new) = self.sets.insert(encoded);
        if is_new {
            account.add_small(LabelSets::bytes_of(encoded))?;
        }
        self.insert(HashedLabels { hash, set }, account)
    }

    #[inline]
    fn find(&self, hash: u128) -> Option<u32> {
        let short = self.hasher.hash_one(hash) as u32;
        let is_same =
            |&(other, number): &(u32, u32)| other == short && self.members.identities[number as usize] == hash;
        self.numbers.find(spread(short), is_same).map(|&(_, number)| number)
    }

    #[inline]
    fn insert(&mut self, HashedLabels { hash, set }: HashedLabels, account: &mut Account) -> Result<u32, QueryError> {
        account.add_small(SERIES_BYTES)?;
        let Self { members, numbers, hasher, .. } = self;
        let number = members.sets.len() as u32;
        members.sets.push(set);
        members.identities.push(hash);
        let short = hasher.hash_one(hash) as u32;
        numbers.insert_unique(spread(short), (short, number), |&(short, _)| spread(short));
        Ok(number)
    }
}

/// Adds a label to a hash.
#[inline]
fn add(hash: u128, name_hash: u64, value: &[u8]) -> u128 {
    hash.wrapping_add(label_hash(name_hash, value))
}
