//! Which stored rows may still be seen: retention rules and delete requests, as pure functions.
//!
//! Queriers hide with it what compactors have not removed yet, and compactors remove with it, so both
//! agree row by row.
//!
//! - [`Retention`]: how long each stream of a tenant is kept, by Loki's rules.
//! - [`Deletion`]: one delete request: which rows it means.
//! - [`Visible`]: both at one moment, applied to rows.
//!
//! Not here: clocks, where limits come from, which objects exist.

mod deletion;
mod rules;
mod visible;

pub use deletion::{Deletion, DeletionError};
pub use rules::{Keep, Retention, SelectorError};
pub use visible::Visible;
