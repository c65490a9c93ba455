//! The warning about a user's selector that tests structured metadata.
//!
//! Selectors and limits are reloaded separately, and a token can bring a selector of its own. So only a query shows
//! that the two meet.

use std::collections::HashSet;

use parking_lot::Mutex;

use super::Scope;

/// Most warnings that one process logs.
const WARNINGS_MAX: usize = 100;

/// The warnings that were logged.
#[derive(Default)]
pub(crate) struct MetadataBounds(Mutex<HashSet<String>>);

impl MetadataBounds {
    /// Logs each new warning about the selectors of `user`.
    pub(crate) fn check(&self, user: &str, scope: &Scope) {
        for source in scope.sources().iter().filter(|source| !source.bound.is_open()) {
            let Some(warning) = source.bound.metadata_warning(user, source.settings()) else { continue };
            let mut logged = self.0.lock();
            if logged.len() < WARNINGS_MAX && logged.insert(warning.clone()) {
                tracing::warn!(tenant = %source.tenant, "{warning}");
            }
        }
    }
}
