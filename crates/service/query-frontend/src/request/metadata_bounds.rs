//! The warning about a user's selector that names structured metadata which acts as a label.
//!
//! Selectors and limits are reloaded separately, and a token can bring a selector of its own. So only a query shows
//! that the two meet.

use std::collections::HashSet;

use parking_lot::Mutex;
use skald_config::LimitsHandle;

use super::Scope;

/// Most warnings that one process logs.
const WARNINGS_MAX: usize = 100;

/// The warnings that were logged.
#[derive(Default)]
pub(crate) struct MetadataBounds(Mutex<HashSet<String>>);

impl MetadataBounds {
    /// Logs each new warning about the selectors of `user`.
    pub(crate) fn check(&self, user: &str, scope: &Scope, limits: &LimitsHandle) {
        for source in scope.sources().iter().filter(|source| !source.bound.is_open()) {
            let limits = limits.for_tenant(&source.tenant);
            let Some(warning) = source.bound.metadata_warning(user, &limits.demote_labels.metadata) else { continue };
            let mut logged = self.0.lock();
            if logged.len() < WARNINGS_MAX && logged.insert(warning.clone()) {
                tracing::warn!(tenant = %source.tenant, "{warning}");
            }
        }
    }
}
