//! The series that operators pass on. Their labels stay encoded, and their values are computed when they are read.

use std::fmt::Debug;

use skald_logql::{
    QueryError,
    budget::{Account, Budget},
};
use skald_model::Labels;

use super::{LabelEncoder, LabelSets, StepSeries, TrimmedValues};

/// The values of series that are numbered from 0.
pub(crate) trait SeriesValues: Send + Debug {
    /// Replaces `out` with the values of a series, and may free them. Each series is taken at most once.
    fn take(&mut self, series: u32, out: &mut TrimmedValues);
}

impl SeriesValues for Vec<Vec<f64>> {
    fn take(&mut self, series: u32, out: &mut TrimmedValues) {
        *out = TrimmedValues { first: 0, values: std::mem::take(&mut self[series as usize]) };
    }
}

/// Series of which several may have the same labels.
#[derive(Debug, Default)]
pub(crate) struct Members {
    /// The label set of each series.
    pub(crate) sets: Vec<u32>,
    /// A distinct number for each series, which does not depend on the order of the rows.
    pub(crate) identities: Vec<u128>,
}

/// The series of an expression. Some may have no values.
#[derive(Debug)]
pub(crate) struct SeriesSet {
    pub(crate) labels: LabelSets,
    /// `None` if each label set is one series.
    pub(crate) members: Option<Members>,
    pub(crate) values: Box<dyn SeriesValues>,
    /// The memory of all these.
    pub(crate) account: Account,
}

impl SeriesSet {
    /// Creates a set of `series`, whose memory is accounted for elsewhere.
    pub(crate) fn of(series: Vec<StepSeries>) -> Self {
        let (mut labels, mut members, mut encoder) =
            (LabelSets::default(), Members::default(), LabelEncoder::default());
        let mut values = Vec::with_capacity(series.len());
        for (identity, series) in (0..).zip(series) {
            skald_job::spend(series.labels.heap_bytes());
            members.sets.push(labels.insert(encoder.encode(&series.labels)).0);
            members.identities.push(identity);
            values.push(series.values);
        }
        Self { labels, members: Some(members), values: Box::new(values), account: Account::new(Budget::unlimited()) }
    }

    /// Returns the number of series.
    pub(crate) fn len(&self) -> u32 {
        self.members.as_ref().map_or(self.labels.len(), |members| members.sets.len()) as u32
    }

    /// Returns the number of the label set of a series.
    #[inline]
    pub(crate) fn set_of(&self, series: u32) -> u32 {
        self.members.as_ref().map_or(series, |members| members.sets[series as usize])
    }

    /// Replaces `out` with the values of a series. Returns whether it has any.
    #[inline]
    pub(crate) fn take(&mut self, series: u32, out: &mut TrimmedValues) -> bool {
        self.values.take(series, out);
        skald_job::spend(1 + out.values.len());
        out.present().next().is_some()
    }

    /// Returns the series in an order that is independent of the order of the rows.
    pub(super) fn sorted(&self) -> Vec<u32> {
        let mut order: Vec<u32> = (0..self.len()).collect();
        match &self.members {
            Some(members) => order.sort_unstable_by_key(|&series| members.identities[series as usize]),
            None => order.sort_unstable_by_key(|&series| self.labels.get(series)),
        }
        order
    }

    /// Builds the labels of a series.
    ///
    /// # Errors
    /// They came from another process, and are malformed.
    pub(super) fn labels_of(&self, series: u32) -> Result<Labels, QueryError> {
        let set = self.set_of(series);
        skald_job::spend(self.labels.get(set).len());
        self.labels.labels(set).ok_or_else(|| QueryError::Internal("malformed labels".to_owned()))
    }

    /// Builds the series that have values, in an order that is independent of the order of the rows.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub(crate) fn into_series(self, steps: usize) -> Result<Vec<StepSeries>, QueryError> {
        self.into_at_most(usize::MAX, steps)
    }

    /// Like [`SeriesSet::into_series`].
    ///
    /// # Errors
    /// More than `limit` series have values, or the budget is exceeded.
    pub(crate) fn into_at_most(mut self, limit: usize, steps: usize) -> Result<Vec<StepSeries>, QueryError> {
        let mut all = Vec::new();
        for series in self.sorted() {
            let mut values = TrimmedValues::default();
            if self.take(series, &mut values) {
                if all.len() == limit {
                    return Err(QueryError::SeriesLimit { limit });
                }
                let labels = self.labels_of(series)?;
                self.account
                    .budget()
                    .charge(size_of::<StepSeries>() + labels.heap_bytes() + steps * size_of::<f64>())?;
                skald_job::spend(steps);
                all.push(StepSeries { labels, values: values.padded(steps) });
            }
        }
        Ok(all)
    }
}
