//! The ingester: makes pushes durable, serves unflushed rows, and flushes them to the bucket.
//!
//! A push is decoded, checked against limits, appended to the WAL and inserted into the active memtable. The WAL thread
//! freezes the memtable when it is full or old. The frozen memtable is encoded, uploaded, and dropped once its object
//! is committed.
//!
//! Modules, from the top down:
//!
//! - `http`: `/flush`, `/ingester/shutdown`, `/ingester/prepare_shutdown` and `/ingester/read_only`.
//! - `service`: [`Ingester`] with its startup, maintenance, shutdown and [`skald_wire::api::IngesterApi`].
//! - `push`: the write path. `read` and `tail`: the read path. `flush`: encoding and upload. `replay`: recovery from
//!   the WAL.
//! - `shared`: the state that these modules share. It depends on none of them.
//! - `tables`: the memtables and the commit vector. `flush_file`: an encoded memtable.
//! - `dedup`: recent pushes. `streams`: active streams. `listeners`: queues of live tails. `gateways`: commit
//!   notifications.
//!
//! Invariants:
//!
//! - A push is acknowledged only after it is in the WAL.
//! - A memtable is dropped in the same step that raises the commit vector.
//! - WAL files are removed only once their object is certain to be in the bucket.
//!
//! Other crates define the WAL format (`wal`), the object format (`segment`) and placement (`ring`).
mod dedup;
mod flush;
mod flush_file;
mod gateways;
mod http;
mod listeners;
mod metrics;
mod push;
mod read;
mod replay;
mod service;
mod settings;
mod shared;
mod streams;
mod tables;
mod tail;

pub use gateways::Gateways;
pub use service::{Ingester, IngesterError, IngesterParts};
pub use settings::{DiskSpace, DiskUsage, Entropy, Settings, disk_usage_of};

#[cfg(test)]
mod tests;
