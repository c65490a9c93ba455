//! The harm of a clock in doubt, which decides the severity of its alert.

use std::collections::HashMap;

use skald_catalog::DeleteRequest;
use skald_retention::TrustedTime;

use super::context::Context;

/// Returns true if following the clock would remove none of the rows in the view of `context`.
pub(crate) async fn is_harmless(context: &Context) -> bool {
    let has_requests = context.state.view().root().deletes.iter().any(DeleteRequest::is_pending);
    if has_requests {
        // Their cancel periods would end early.
        return false;
    }
    if !context.config.retention_enabled {
        return true;
    }
    context.time.tick().await;
    let now = context.time.last();
    if now.trusted >= now.reading {
        // The next jump may be of any size.
        return false;
    }
    let followed_at = now.reading.later_by(TrustedTime::HOLD);
    let mut horizons = HashMap::new();
    context.stored_sections().iter().all(|entry| {
        let horizon = || context.rule_sets.configured(entry.tenant()).shortest().since(followed_at);
        entry.section.tmin >= *horizons.entry(entry.tenant().clone()).or_insert_with(horizon)
    })
}
