//! The requirements of a scan's consumer.

use std::{
    num::NonZeroU64,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use skald_logql_engine::{FieldPlan, FieldQuery, RangeNeed};
use skald_segment::{SegmentError, WordQuery};

use crate::{error::Failure, snapshot::read::column_filter::ColumnFilter};

/// The requirements of a scan's consumer.
pub(crate) struct ScanRequest {
    /// Union of the requirements of its range selectors.
    pub(crate) need: RangeNeed,
    /// Fields that each selector reads; `None` if any needs whole lines.
    pub(crate) fields: Option<Vec<Arc<FieldPlan>>>,
    /// Readers for `fields` that are not in use. They remember the shapes that they have seen.
    pub(crate) idle_readers: Mutex<Vec<Vec<FieldQuery>>>,
    /// The words of `fields` that full-text indexes can find, once a section with one is read.
    pub(crate) words: OnceLock<Option<Arc<WordQuery>>>,
    /// The filters that choose the lines to restore if `fields` is `None`, once a page with columns is read.
    pub(crate) filter: OnceLock<Option<ColumnFilter>>,
    /// See [`skald_wire::task::MetricTask::bytes_max`].
    pub(crate) bytes_max: Option<NonZeroU64>,
    /// Whether the frontend can split the task by time.
    pub(crate) divisible: bool,
    /// True if the consumer asks only which series the whole range has. The number and the times of their rows are then irrelevant.
    pub(crate) lists_series: bool,
}

impl ScanRequest {
    /// Calls `read` with a reader for the fields of each selector. Concurrent callers get different ones.
    pub(super) fn with_readers<T>(
        &self,
        read: impl FnOnce(&mut [FieldQuery]) -> Result<T, SegmentError>,
    ) -> Result<T, Failure> {
        let idle = self.idle_readers.lock().pop();
        let compile = || self.fields.iter().flatten().cloned().map(FieldQuery::new).collect();
        let mut readers = idle.map_or_else(compile, Ok)?;
        let result = read(&mut readers)?;
        self.idle_readers.lock().push(readers);
        Ok(result)
    }

    /// Returns the keys of metadata that matter, if rows that agree in them and in their stream labels may be left out.
    pub(super) fn listed_keys(&self) -> Option<&[Arc<str>]> {
        // A query that takes counts has optimisations on, and no stage that reads a line or a time.
        let RangeNeed { takes_counts, needs_lines, labels, .. } = &self.need;
        if self.lists_series && *takes_counts && !needs_lines { labels.as_deref() } else { None }
    }

    /// Returns whether a selector finds its columns by their paths.
    pub(super) fn reads_paths(&self) -> bool {
        self.fields.iter().flatten().any(|plan| plan.reads_paths())
    }

    /// Returns whether a few columns of a page can replace its lines.
    pub(super) fn reads_fields(&self) -> bool {
        self.fields.is_some() && self.need.needs_lines
    }
}
