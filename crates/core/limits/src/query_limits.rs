//! Limits of one user or one request. They can only tighten those of the tenant.

use serde::{Deserialize, Serialize};

use crate::{ByteSize, Limits, Period};

/// Some of the [`Limits`] on queries. Zero keeps the tenant's value. The aliases are the keys of Loki's header
/// `X-Loki-Query-Limits`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueryLimits {
    #[serde(alias = "maxEntriesLimitPerQuery", skip_serializing_if = "is_unset")]
    max_entries_limit_per_query: u32,
    #[serde(skip_serializing_if = "is_unset")]
    max_query_series: u32,
    #[serde(alias = "maxQueryLength", skip_serializing_if = "is_unset")]
    max_query_length: Period,
    #[serde(alias = "maxQueryLookback", skip_serializing_if = "is_unset")]
    max_query_lookback: Period,
    #[serde(alias = "maxQueryInterval", skip_serializing_if = "is_unset")]
    max_query_range: Period,
    #[serde(alias = "maxQueryTime", skip_serializing_if = "is_unset")]
    query_timeout: Period,
    #[serde(alias = "maxQueryBytesRead", skip_serializing_if = "is_unset")]
    max_query_bytes_read: ByteSize,
    #[serde(skip_serializing_if = "is_unset")]
    max_query_parallelism: u32,
    #[serde(alias = "requiredLabels", skip_serializing_if = "is_unset")]
    required_labels: Vec<String>,
    #[serde(alias = "minimumLabelsNumber", skip_serializing_if = "is_unset")]
    minimum_labels_number: u32,
}

impl QueryLimits {
    /// Returns whether no limit is set.
    pub fn is_empty(&self) -> bool {
        is_unset(self)
    }

    /// Gives each of `limits` the stricter of the two values.
    pub fn tighten(&self, limits: &mut Limits) {
        lower(&mut limits.max_entries_limit_per_query, self.max_entries_limit_per_query);
        lower(&mut limits.max_instant_query_series, self.max_query_series);
        lower(&mut limits.max_query_series, self.max_query_series);
        lower(&mut limits.max_query_length, self.max_query_length);
        lower(&mut limits.max_query_lookback, self.max_query_lookback);
        lower(&mut limits.max_query_range, self.max_query_range);
        lower(&mut limits.query_timeout, self.query_timeout);
        lower(&mut limits.max_query_bytes_read, self.max_query_bytes_read);
        lower(&mut limits.max_query_parallelism, self.max_query_parallelism);
        limits.minimum_labels_number = limits.minimum_labels_number.max(self.minimum_labels_number);
        limits.required_labels.extend_from_slice(&self.required_labels);
        limits.required_labels.sort_unstable();
        limits.required_labels.dedup();
    }
}

fn is_unset<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn lower<T: Default + Ord>(limit: &mut T, to: T) {
    if !is_unset(&to) && (is_unset(&*limit) || to < *limit) {
        *limit = to;
    }
}
