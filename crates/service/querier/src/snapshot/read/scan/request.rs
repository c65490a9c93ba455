//! The requirements of a scan's consumer.

use std::{num::NonZeroU64, sync::Arc};

use parking_lot::Mutex;
use skald_logql::{FieldPlan, FieldQuery, RangeNeed};

use crate::error::Failure;

/// The requirements of a scan's consumer.
pub(crate) struct ScanRequest {
    /// Union of the requirements of its range selectors.
    pub(crate) need: RangeNeed,
    /// Fields that each selector reads; `None` if any needs whole lines.
    pub(crate) fields: Option<Vec<Arc<FieldPlan>>>,
    /// Readers for `fields` that are not in use. They remember the shapes that they have seen.
    pub(crate) idle_readers: Mutex<Vec<Vec<FieldQuery>>>,
    /// See [`skald_wire::task::MetricTask::bytes_max`].
    pub(crate) bytes_max: Option<NonZeroU64>,
    /// Whether the frontend can split the task by time.
    pub(crate) divisible: bool,
}

impl ScanRequest {
    /// Returns a reader for the fields of each selector. Columnar pages have only the columns that these read.
    pub(crate) fn field_readers(&self) -> Result<Vec<FieldQuery>, Failure> {
        if let Some(readers) = self.idle_readers.lock().pop() {
            return Ok(readers);
        }
        Ok(self.fields.iter().flatten().cloned().map(FieldQuery::new).collect::<Result<_, _>>()?)
    }

    /// Keeps the `readers` of [`ScanRequest::field_readers`] for the next caller.
    pub(super) fn put_back(&self, readers: Vec<FieldQuery>) {
        if !readers.is_empty() {
            self.idle_readers.lock().push(readers);
        }
    }

    /// Returns whether a few columns of a page can replace its lines.
    pub(super) fn reads_fields(&self) -> bool {
        self.fields.is_some() && self.need.needs_lines
    }

    /// Returns whether those columns are known before the page is fetched.
    pub(super) fn fetches_fields(&self) -> bool {
        self.reads_fields() && !self.fields.iter().flatten().any(|plan| plan.filters_lines())
    }
}
