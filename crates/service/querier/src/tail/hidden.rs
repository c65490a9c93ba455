//! The live rows that may be expired or deleted.
//!
//! Ingesters know neither retention nor delete requests. A tail therefore reads such rows from storage, as queries do.

use skald_model::{Rows, TenantId, Timestamp};
use skald_retention::Visible;

use crate::{error::Failure, executor::Executor};

/// Margin for a compactor's clock, which bounds the range of a delete request.
const SKEW_NS: i64 = 1_000_000_000;

pub(super) struct Hidden {
    /// The tenant's floor, which rises with each delete request and cutoff.
    floor: u64,
    /// The time at which the tail first saw that floor. Neither requests nor cutoffs reach into the future.
    deleted_before: Timestamp,
}

impl Hidden {
    pub(super) fn new() -> Self {
        Self { floor: 0, deleted_before: Timestamp::MIN }
    }

    /// Returns whether none of the `rows` of `tenant` is hidden.
    pub(super) fn shows(
        &mut self,
        executor: &Executor,
        tenant: &TenantId,
        rows: &Rows,
        now: Timestamp,
    ) -> Result<bool, Failure> {
        let floor = executor.cluster.floor(tenant);
        if floor > self.floor {
            *self = Self { floor, deleted_before: now.saturating_add(SKEW_NS) };
        }
        let retention = executor.retention(tenant, &executor.cluster.limits.for_tenant(tenant))?;
        // A tail has no view, and so knows only that a request may exist, not which streams it covers.
        Ok(Visible::new(retention, now, Vec::new()).cut_off(self.deleted_before).shows_rows(rows))
    }
}
