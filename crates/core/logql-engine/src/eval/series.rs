//! The series of one range aggregation, and the lookup from rows to series.

use hashbrown::HashMap;
use skald_logql::{
    QueryError,
    budget::Account,
    demoted, label_names,
    row::{NameId, Names},
    stage::{Needed, arrays::Spread},
    syntax::ast::Grouping,
};
use skald_model::Labels;
use smallvec::SmallVec;

use super::hashed_series::HashedSeries;
use crate::metric::{LabelEncoder, LabelSets, Members};

/// Maximum number of series of one range aggregation whose labels are all built. Bounds memory.
pub(super) const RANGE_SERIES_MAX: usize = 200_000;

/// The same for series that are aggregated further, whose labels stay encoded.
pub(super) const AGGREGATED_SERIES_MAX: usize = 5_000_000;

/// Overhead of a series in the store, with its first bucket.
const SERIES_BYTES: usize = 96;

/// Maximum number of cached row identities.
const IDENTITIES_MAX: usize = 100_000;

/// Overhead of an identity's map entry and allocation, excluding its bytes.
const IDENTITY_BYTES: usize = 64;

/// The labels that identify a series.
#[derive(Debug)]
pub(super) enum Keying {
    /// Only these labels, if present. They are sorted by name.
    By(Vec<NameId>),
    /// All labels except these.
    Without(Vec<NameId>),
}

impl Keying {
    /// Creates the keying for `grouping`. Without a grouping, all labels identify a series.
    pub(super) fn new(grouping: Option<&Grouping>, names: &mut Names) -> Self {
        let Some(grouping) = grouping else { return Self::Without(Vec::new()) };
        let mut ids: Vec<NameId> = grouping.labels.iter().map(|label| names.id(label)).collect();
        if grouping.without {
            return Self::Without(ids);
        }
        ids.sort_unstable_by(|a, b| names.text(*a).cmp(names.text(*b)));
        ids.dedup();
        Self::By(ids)
    }

    /// Returns the labels whose elements each give a sample: those of a series, and the `unwrapped` one.
    pub(super) fn spread(&self, unwrapped: Option<NameId>) -> Spread {
        match self {
            Self::By(labels) => Spread::Only(labels.iter().copied().chain(unwrapped).collect()),
            Self::Without(labels) => {
                Spread::AllBut(labels.iter().copied().filter(|label| Some(*label) != unwrapped).collect())
            }
        }
    }

    /// Returns the labels needed to identify a series.
    pub(super) fn needed(&self) -> Needed {
        let Self::By(labels) = self else { return Needed::All };
        let mut needed = Needed::none();
        labels.iter().for_each(|label| needed.add(*label));
        needed
    }

    /// Returns whether the series of a stored stream are the same whether or not its demoted labels are restored.
    pub(super) fn ignores_demoted(&self, stream: &Labels, names: &Names) -> bool {
        let Self::By(list) = self else { return false };
        // Until a label is restored, its metadata collides with it and appears with the suffix.
        !demoted::names(stream).any(|name| {
            list.iter().flat_map(|kept| label_names::origins(names.text(*kept))).any(|origin| origin == name)
        })
    }

    /// Returns whether the label is part of a series' identity.
    pub(super) fn keeps(&self, name: NameId) -> bool {
        match self {
            Self::By(list) => list.contains(&name),
            Self::Without(list) => !list.contains(&name),
        }
    }
}

/// All series so far, numbered in order of first appearance.
#[derive(Debug)]
pub(super) enum SeriesTable {
    Labelled(LabelledSeries),
    Hashed(Box<HashedSeries>),
}

impl SeriesTable {
    /// Returns the number of the series with these labels, adding it if it is new.
    ///
    /// # Errors
    /// The series limit or the budget is exceeded.
    pub(super) fn number(&mut self, labels: &Labels, account: &mut Account) -> Result<u32, QueryError> {
        match self {
            Self::Labelled(series) => series.number(LabelEncoder::default().encode(labels), account),
            Self::Hashed(series) => series.number_of_labels(labels, account),
        }
    }

    /// Returns the label sets, and the series if several may share a set.
    pub(super) fn into_parts(self) -> (LabelSets, Option<Members>) {
        match self {
            Self::Labelled(series) => (series.sets, None),
            Self::Hashed(series) => (series.sets, Some(series.members)),
        }
    }
}

/// Series with all their labels.
#[derive(Debug)]
pub(super) struct LabelledSeries {
    pub(super) sets: LabelSets,
    limit: usize,
}

impl LabelledSeries {
    pub(super) fn new(limit: usize) -> Self {
        Self { sets: LabelSets::default(), limit }
    }

    /// Like [`SeriesTable::number`], for encoded labels.
    #[inline]
    pub(super) fn number(&mut self, encoded: &[u8], account: &mut Account) -> Result<u32, QueryError> {
        let (number, is_new) = self.sets.insert(encoded);
        if is_new {
            if self.sets.len() > self.limit {
                return Err(QueryError::SeriesLimit { limit: self.limit });
            }
            account.add_small(LabelSets::bytes_of(encoded) + SERIES_BYTES)?;
        }
        Ok(number)
    }

    /// Like [`LabelledSeries::number`] for each of `all`, and faster if there are many series.
    pub(super) fn numbers(&mut self, all: &[&[u8]], account: &mut Account) -> Result<Vec<u32>, QueryError> {
        let known = self.sets.find_all(all).into_iter().zip(all);
        known.map(|(known, encoded)| known.map_or_else(|| self.number(encoded, account), Ok)).collect()
    }
}

/// The values that identify a row. Inline if they are as short as the name of a pod.
type Identity = SmallVec<u8, 40>;

/// A cache from row identity to series, so that labels are built only once. Several identities may map to one series.
#[derive(Debug, Default)]
pub(super) struct Identities {
    series: HashMap<Identity, u32, rapidhash::fast::RandomState>,
    /// Bytes charged to the account for the cache.
    bytes: usize,
}

impl Identities {
    /// Returns the cached series for `identity`.
    pub(super) fn series(&self, identity: &[u8]) -> Option<u32> {
        self.series.get(identity).copied()
    }

    /// Caches the series for `identity`.
    pub(super) fn insert(&mut self, identity: &[u8], series: u32, account: &mut Account) -> Result<(), QueryError> {
        // There can be one identity per row if an unwrapped label is excluded from the series.
        if self.series.len() >= IDENTITIES_MAX {
            self.clear(account);
        }
        let bytes = identity.len() + IDENTITY_BYTES;
        self.bytes += bytes;
        account.add(bytes)?;
        self.series.insert(identity.into(), series);
        Ok(())
    }

    /// Clears the cache.
    pub(super) fn clear(&mut self, account: &mut Account) {
        self.series.clear();
        account.sub(std::mem::take(&mut self.bytes));
    }
}
