//! Random ids for objects, runs and commits.

use std::sync::Arc;

/// Source of random ids. Simulations pass a seeded one.
pub type RandomIds = Arc<dyn Fn() -> u128 + Send + Sync>;

/// Random ids seeded by the operating system.
pub fn random_ids() -> RandomIds {
    Arc::new(rand::random)
}
