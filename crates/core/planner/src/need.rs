//! The requirements of a query, as far as they decide how rows are read.

use std::sync::Arc;

use skald_logql::{Matcher, label_names};
use skald_logql_engine::{Counted, RangeNeed};
use skald_model::{Labels, TimeRange};
use skald_segment::{Histogram, Stream};

use crate::table::StreamTable;

/// The cheapest form in which a query takes rows.
#[derive(Clone, Copy)]
pub enum Need<'a> {
    /// Whole lines.
    Lines,
    /// Some columns.
    Columns,
    /// Counts for the steps of a range selector that [takes them](RangeNeed::takes_counts).
    Counts(&'a RangeNeed),
    /// The rows and bytes of each stream.
    Sizes {
        /// Whether the bytes must include metadata, which histograms leave out.
        exact_bytes: bool,
        /// Tells whether the values of a stream's demoted labels must be read.
        restores: &'a dyn Fn(&Labels) -> bool,
    },
}

impl<'a> Need<'a> {
    /// Returns the need of a range selector. `reads_fields` tells that some fields can replace its lines.
    pub fn of_range(need: &'a RangeNeed, reads_fields: bool) -> Self {
        if need.takes_counts {
            Self::Counts(need)
        } else if reads_fields || !need.needs_lines || need.only_lengths {
            Self::Columns
        } else {
            Self::Lines
        }
    }

    /// True if `table` has all that the query uses, except in the streams that it [restores](Need::restores).
    pub(crate) fn can_count(self, table: &dyn StreamTable) -> bool {
        let Self::Counts(need) = self else { return matches!(self, Self::Sizes { .. }) };
        // The histogram has the level, and demoted labels are judged stream by stream.
        let is_indexed = |key: &Arc<str>| &**key == Histogram::LEVEL_KEY || table.streams().demoted().contains(key);
        table.metadata_keys().iter().all(|key| is_indexed(key) || !uses_metadata(need, key))
    }

    /// True if the query depends on the metadata of `stream` under a name that `table` has demoted.
    pub(crate) fn restores(self, table: &dyn StreamTable, stream: &Stream<'_>) -> bool {
        match self {
            Self::Lines | Self::Columns => false,
            Self::Sizes { restores, .. } => stream.has_demoted() && restores(&stream.labels()),
            Self::Counts(need) => table.streams().demoted().iter().any(|name| {
                if stream.is_demoted(name) {
                    let is_counted = &**name == Histogram::LEVEL_KEY && self.by_level();
                    !is_counted && (uses(need, name) || need.selector.matchers.iter().any(|m| m.name() == &**name))
                } else if stream.has(name) {
                    // Metadata that collides with a stream label is renamed.
                    uses_metadata(need, &label_names::renamed(name))
                } else {
                    uses_metadata(need, name)
                }
            }),
        }
    }

    /// True if the sizes of whole streams are enough. They have no levels, and their bytes include metadata.
    pub(crate) fn takes_streams(self, table: &dyn StreamTable) -> bool {
        let Self::Counts(need) = self else { return true };
        !self.by_level() && (!need.needs_lines || table.metadata_keys().is_empty())
    }

    /// True if the cells of a histogram are enough.
    pub(crate) fn takes_cells(self) -> bool {
        !matches!(self, Self::Sizes { exact_bytes: true, .. })
    }

    pub(crate) fn by_level(self) -> bool {
        let Self::Counts(need) = self else { return false };
        // A query that uses only stream labels, as a volume does, must not get the level of other streams as a label.
        if uses(need, Histogram::LEVEL_KEY) {
            uses_metadata(need, Histogram::LEVEL_KEY)
        } else {
            self.level_matchers().next().is_some()
        }
    }

    /// The matchers of the selector on the level. Where the level is a demoted label, they select cells of the histogram.
    pub(crate) fn level_matchers(self) -> impl Iterator<Item = &'a Matcher> {
        let matchers = if let Self::Counts(need) = self { &need.selector.matchers[..] } else { &[] };
        matchers.iter().filter(|matcher| matcher.name() == Histogram::LEVEL_KEY)
    }

    /// The labels that tell streams apart, or `None` if all do.
    pub(crate) fn labels(self) -> Option<&'a [Arc<str>]> {
        let Self::Counts(need) = self else { return None };
        need.labels.as_deref()
    }

    /// Tells whether the rows at some times belong to the same steps.
    pub(crate) fn steps(self, (from, to): TimeRange) -> Counted {
        let Self::Counts(need) = self else { return Counted::SameWindows(0) };
        need.counted(from.saturating_sub(1), to.saturating_sub(1))
    }
}

fn uses(need: &RangeNeed, label: &str) -> bool {
    need.labels.as_ref().is_none_or(|used| used.iter().any(|used| **used == *label))
}

fn uses_metadata(need: &RangeNeed, key: &str) -> bool {
    need.used_metadata().is_none_or(|used| used.iter().any(|used| **used == *key))
}
