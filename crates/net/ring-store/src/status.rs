//! The state of the link to a store, for operators.

use serde::Serialize;

/// The state of this process's link to one store.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StoreStatus {
    /// The kind of store: `consul` or `etcd`.
    pub store: &'static str,
    /// The address of the server in use.
    pub endpoint: String,
    /// The reason why reading or writing fails, if it does.
    pub problem: Option<String>,
    /// Number of Skald's keys in the store.
    pub keys: usize,
    /// Whether this process writes for the members on the other side of a change-over.
    pub is_bridge: bool,
    /// Time since the store last delivered a change.
    pub silent_seconds: f64,
    /// Counts since the start.
    pub requests: Requests,
}

/// Requests to a store, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Requests {
    /// Reads of all keys, one for each start of a watch.
    pub listings: u64,
    /// Successful writes and deletions.
    pub writes: u64,
    /// Writes and deletions that lost to another process.
    pub conflicts: u64,
    /// Failed requests and broken watches.
    pub failures: u64,
}
