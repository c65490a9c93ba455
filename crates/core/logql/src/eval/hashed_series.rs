//! Series that are told apart by a hash of all their labels, and keep only those that the query reads.
//!
//! In `avg by (route) (avg_over_time(… | json | unwrap …))`, lines that agree in all labels count as one series, but
//! only `route` reaches the result. The hash has 128 bits and is a sum over the labels, so they need not be sorted or
//! copied, and storage can add up those of a row straight from its columns.

use hashbrown::{HashMap, hash_map::Entry};
use skald_go_compat::text::text;
use skald_model::{Labels, LabelsBuilder};

use crate::{
    budget::Account,
    error::QueryError,
    label_names,
    row::{NameId, Names, RowLabels, StreamView, label_hash},
};

/// Overhead of a series or a group in the maps and lists, excluding labels and buckets.
const ENTRY_BYTES: usize = 160;

/// All series so far, numbered in order of first appearance.
#[derive(Debug)]
pub(super) struct HashedSeries {
    /// The labels that series keep.
    kept: Vec<(NameId, String)>,
    /// The number of each series, by the hash of all its labels.
    numbers: HashMap<u128, u32, rapidhash::fast::RandomState>,
    series: Vec<Series>,
    /// The number of each distinct set of kept labels, by its hash.
    group_numbers: HashMap<u128, u32, rapidhash::fast::RandomState>,
    groups: Vec<Labels>,
}

#[derive(Clone, Copy, Debug)]
struct Series {
    hash: u128,
    number: u32,
    /// The number of its kept labels.
    group: u32,
}

impl HashedSeries {
    pub(super) fn new(kept: &[String], names: &mut Names) -> Self {
        let kept = kept.iter().map(|label| (names.id(label), label.clone())).collect();
        Self {
            kept,
            numbers: HashMap::default(),
            series: Vec::new(),
            group_numbers: HashMap::default(),
            groups: Vec::new(),
        }
    }

    /// Returns whether [`HashedSeries::number_of_row`] suits the rows of `view`. Renamed metadata does not, because it
    /// may share its name with another label.
    pub(super) fn takes_rows(view: &StreamView<'_>, names: &Names) -> bool {
        let mut metadata = view.metadata().iter().map(|(name, _)| *name).chain(view.sparse_names());
        metadata.all(|name| label_names::original(names.text(name)).is_none())
    }

    /// Returns the number of the series that has the labels of a row, except for `without`.
    pub(super) fn number_of_row(
        &mut self,
        row: &RowLabels,
        view: &StreamView<'_>,
        names: &Names,
        without: &[NameId],
        account: &mut Account,
    ) -> Result<u32, QueryError> {
        let texts = row.stream_pairs(view).chain(row.parsed_pairs()).filter(|(name, _)| !without.contains(name));
        let hash = texts.fold(0, |hash, (name, value)| add(hash, names.hash(name), value.as_bytes()));
        let metadata = row.metadata_pairs(view).filter(|(name, _)| !without.contains(name));
        let hash = metadata.fold(hash, |hash, (name, value)| match value.is_ascii() {
            true => add(hash, names.hash(name), value),
            false => add(hash, names.hash(name), text(value).as_bytes()),
        });
        self.number(hash, |name, _| row.get(view, name).unwrap_or_default(), account)
    }

    /// Returns the number of the series with these labels.
    pub(super) fn number_of_labels(&mut self, labels: &Labels, account: &mut Account) -> Result<u32, QueryError> {
        let hash = labels.iter().fold(0, |hash, (name, value)| add(hash, Names::hash_of(name), value.as_bytes()));
        self.number(hash, |_, name| labels.get(name).unwrap_or_default().as_bytes(), account)
    }

    /// Returns the number of the series that has the labels of series `base`, and further ones whose hashes add up to
    /// `digest`. None of those may be kept.
    pub(super) fn number_of_digest(
        &mut self,
        base: u32,
        digest: u128,
        account: &mut Account,
    ) -> Result<u32, QueryError> {
        let Series { hash, group, .. } = self.series[base as usize];
        self.number_in(hash.wrapping_add(digest), group, account)
    }

    fn number<'a>(
        &mut self,
        hash: u128,
        value_of: impl Fn(NameId, &str) -> &'a [u8],
        account: &mut Account,
    ) -> Result<u32, QueryError> {
        if let Some(&number) = self.numbers.get(&hash) {
            return Ok(number);
        }
        skald_job::spend(self.kept.len());
        let kept = self.kept.iter().fold(0, |hash, (id, name)| add(hash, Names::hash_of(name), value_of(*id, name)));
        let group = match self.group_numbers.entry(kept) {
            Entry::Occupied(group) => *group.get(),
            Entry::Vacant(group) => {
                let mut builder = LabelsBuilder::new();
                self.kept.iter().for_each(|(id, name)| builder.push(name, &text(value_of(*id, name))));
                let labels = builder.build();
                account.add(ENTRY_BYTES + labels.heap_bytes())?;
                self.groups.push(labels);
                *group.insert(self.groups.len() as u32 - 1)
            }
        };
        self.number_in(hash, group, account)
    }

    /// Returns the number of the series with this hash, and adds it to `group` if it is new.
    fn number_in(&mut self, hash: u128, group: u32, account: &mut Account) -> Result<u32, QueryError> {
        match self.numbers.entry(hash) {
            Entry::Occupied(known) => Ok(*known.get()),
            Entry::Vacant(new) => {
                account.add(ENTRY_BYTES)?;
                let number = self.series.len() as u32;
                self.series.push(Series { hash, number, group });
                Ok(*new.insert(number))
            }
        }
    }

    /// Returns the number and the kept labels of each series, in the order of their hashes.
    pub(super) fn into_sorted(mut self) -> Vec<(u32, Labels)> {
        self.series.sort_unstable_by_key(|series| series.hash);
        self.series.iter().map(|series| (series.number, self.groups[series.group as usize].clone())).collect()
    }
}

/// Adds a label to a hash.
#[inline]
fn add(hash: u128, name_hash: u64, value: &[u8]) -> u128 {
    hash.wrapping_add(label_hash(name_hash, value))
}
