//! The retention settings by which queries hide rows, and those by which compactors remove them.
//!
//! [`History`](skald_retention::History) decides. [`crate::recorder`] keeps its record up to date.

use std::sync::Arc;

use parking_lot::Mutex;
use skald_limits::LimitsTable;
use skald_model::TenantId;
use skald_retention::{Keep, Retention, RetentionRecord, RuleSet, SelectorError};

/// Returns the current limits of all tenants.
pub type CurrentLimits = Arc<dyn Fn() -> Arc<LimitsTable> + Send + Sync>;

/// The source of retention rules. Clones share the record.
#[derive(Clone)]
pub(crate) struct RuleSets {
    limits: CurrentLimits,
    /// Until it is read, nothing is removed.
    record: Arc<Mutex<Arc<RetentionRecord>>>,
    /// The age up to which the disk has room for waiting rows.
    waiting_age_max: Keep,
}

impl RuleSets {
    pub(crate) fn new(limits: CurrentLimits) -> Self {
        Self { limits, record: Arc::default(), waiting_age_max: Keep::Forever }
    }

    pub(crate) fn limits(&self) -> Arc<LimitsTable> {
        (self.limits)()
    }

    /// The rules by which queries hide the rows of `tenant`.
    pub(crate) fn configured(&self, tenant: &TenantId) -> Retention {
        or_forever(tenant, Retention::new(self.limits().for_tenant(tenant)))
    }

    /// The rules by which the rows of `tenant` may be removed.
    pub(crate) fn for_removal(&self, tenant: &TenantId) -> Retention {
        let configured = RuleSet::of(self.limits().for_tenant(tenant));
        or_forever(tenant, self.record().of(tenant).for_removal(&configured, self.waiting_age_max))
    }

    /// The age from which rows of `tenant` may be waiting: hidden by the configured periods, but kept by earlier ones.
    pub(crate) fn waiting_after(&self, tenant: &TenantId) -> Keep {
        self.record().of(tenant).waiting_after(&RuleSet::of(self.limits().for_tenant(tenant)))
    }

    /// Returns true if any change of the settings is pending.
    pub(crate) fn has_pending(&self) -> bool {
        self.record().next_end().is_some()
    }

    /// Lets the users of this clone remove the waiting rows beyond `age`, although their change is pending.
    pub(crate) fn limit_waiting_rows(&mut self, age: Keep) {
        self.waiting_age_max = age;
    }

    pub(crate) fn waiting_age_max(&self) -> Keep {
        self.waiting_age_max
    }

    pub(crate) fn record(&self) -> Arc<RetentionRecord> {
        self.record.lock().clone()
    }

    /// Puts `record` in force, unless it equals the one in force.
    pub(crate) fn set_record(&self, record: RetentionRecord) {
        if *self.record() != record {
            *self.record.lock() = Arc::new(record);
        }
    }

    /// Returns true if `seen` is not the record in force.
    pub(crate) fn has_changed_since(&self, seen: &Arc<RetentionRecord>) -> bool {
        !Arc::ptr_eq(seen, &self.record())
    }
}

fn or_forever(tenant: &TenantId, compiled: Result<Retention, SelectorError>) -> Retention {
    compiled.unwrap_or_else(|error| {
        // Limits are validated when they are loaded. If these are invalid anyway, delete nothing.
        tracing::error!(%tenant, %error, "the retention rules of this tenant are invalid, so none of its lines is removed; correct retention_stream");
        Retention::forever()
    })
}
