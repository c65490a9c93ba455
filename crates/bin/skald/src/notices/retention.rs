//! The notice that a tenant's retention period is below a day.

use skald_config::{LimitsHandle, short_period_warning};
use skald_model::TenantId;

use super::notice::Notice;

/// The notice for the first of `tenants` with such a period. It follows the overrides as they are reloaded.
pub(super) fn notice(limits: &LimitsHandle, tenants: &[TenantId]) -> Option<Notice> {
    let warning = tenants.iter().find_map(|tenant| short_period_warning(&limits.for_tenant(tenant)))?;
    Some(Notice { kind: "retention", text: format!("{warning}."), remedy: "retention_period: 90d".to_owned() })
}
