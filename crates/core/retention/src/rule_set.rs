//! The settings that decide how long the rows of one tenant stay, apart from the other limits.

use skald_limits::{DeletionMode, Limits, Period, StreamRetention};

/// The retention settings of one tenant. Under the default, no row expires.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleSet {
    /// `retention_period`
    pub period: Period,
    /// `retention_stream`, with the inherited rules.
    pub streams: Vec<StreamRetention>,
    /// `demote_labels.metadata`, which gives the selectors their meaning. Empty if there are no selectors.
    pub metadata: Vec<String>,
    /// `retention_size` in bytes, or `retention_disk_percent` in the history of the disk. 0 sets no limit.
    pub size: u64,
    /// True if `deletion_mode` lets delete requests only hide their rows.
    pub keeps_deleted: bool,
}

impl RuleSet {
    /// The retention settings among `limits`.
    pub fn of(limits: &Limits) -> Self {
        let streams = limits.retention_stream.clone();
        let metadata = if streams.is_empty() { Vec::new() } else { limits.demote_labels.metadata.clone() };
        let keeps_deleted = limits.deletion_mode != DeletionMode::FilterAndDelete;
        Self { period: limits.retention_period, streams, metadata, size: limits.retention_size.bytes(), keeps_deleted }
    }

    /// Returns settings without selectors that keep every row which `self` or `other` keeps.
    pub(crate) fn covering(&self, other: &Self) -> Self {
        let of_streams = self.streams.iter().chain(&other.streams).map(|rule| rule.period);
        let period = of_streams.chain([other.period]).fold(self.period, longer_period);
        let keeps_deleted = self.keeps_deleted || other.keeps_deleted;
        Self { period, size: larger_size(self.size, other.size), keeps_deleted, ..Self::default() }
    }
}

/// Zero, which means forever, is the longest.
pub(crate) fn longer_period(a: Period, b: Period) -> Period {
    if a.is_zero() || b.is_zero() { Period::ZERO } else { Period(a.0.max(b.0)) }
}

/// Zero, which sets no limit, is the largest.
pub(crate) fn larger_size(a: u64, b: u64) -> u64 {
    if a == 0 || b == 0 { 0 } else { a.max(b) }
}
