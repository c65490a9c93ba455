//! The timestamps at which live rows may be expired or deleted.
//!
//! Ingesters know neither retention nor delete requests. A tail therefore reads such rows from storage, as queries do.

use skald_model::{TenantId, Timestamp};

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

    /// Returns the timestamp from which all rows of `tenant` are visible.
    pub(super) fn before(
        &mut self,
        executor: &Executor,
        tenant: &TenantId,
        now: Timestamp,
    ) -> Result<Timestamp, Failure> {
        let floor = executor.cluster.floor(tenant);
        if floor > self.floor {
            *self = Self { floor, deleted_before: now.saturating_add(SKEW_NS) };
        }
        let retention = executor.retention(tenant, &executor.cluster.limits.for_tenant(tenant))?;
        Ok(retention.shortest().since(now).max(self.deleted_before))
    }
}
