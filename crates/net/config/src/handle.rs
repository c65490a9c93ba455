//! The current limits, read by every request and replaced on reload.

use std::sync::Arc;

use arc_swap::ArcSwap;
use skald_limits::{Limits, LimitsTable};
use skald_model::TenantId;

/// A shared, replaceable [`LimitsTable`]. Clones see the same table, and reads take no lock.
#[derive(Clone, Debug)]
pub struct LimitsHandle(Arc<ArcSwap<LimitsTable>>);

impl LimitsHandle {
    /// Creates a handle that holds `table`.
    pub fn new(table: LimitsTable) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(table)))
    }

    /// The current limits of `tenant`. Keep the result for one request at most.
    pub fn for_tenant(&self, tenant: &TenantId) -> Arc<Limits> {
        Arc::clone(self.0.load().for_tenant(tenant))
    }

    /// The current table.
    pub fn current(&self) -> Arc<LimitsTable> {
        self.0.load_full()
    }

    /// Replaces the table for all clones atomically.
    pub fn replace(&self, table: LimitsTable) {
        self.0.store(Arc::new(table));
    }
}

impl Default for LimitsHandle {
    fn default() -> Self {
        Self::new(LimitsTable::default())
    }
}
