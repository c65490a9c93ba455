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
//! - `replication`: the frames of other owners, from their arrival until a fold or a takeover.
//! - `flush_failure`: the error with which flushes keep failing.
//! - `flushed`: the ingester's own objects, from their commit until a later check finds them in the bucket.
//! - `integrity`: the volume's check and losses. `volume`: writer ids, and the volume as the catalog sees it.
//! - `sections`: rows that are encoded for queriers before their flush. `encoding`: rows in the object format.
//! - `tables`: the memtables and the commit vector. `flush_file`: an encoded memtable. `wal_handle`: the open WAL.
//! - `dedup`: recent pushes. `streams`: active streams. `listeners`: queues of live tails. `gateways`: commit
//!   notifications.
//!
//! Invariants:
//!
//! - A push is acknowledged only after it is in the WAL.
//! - Each acknowledged row is in a read's answer, under its commit vector, or with an owner that the answer names.
//! - A memtable is dropped in the same step that raises the commit vector.
//! - WAL files are removed only once readers are certain to see their object, and their damage is on record.
//! - Unless the disk runs short, they outlast the time in which a store may forget that object.
//!
//! Other crates define the WAL format (`wal`), the object format (`segment`) and placement (`ring`).
mod arrivals;
mod dedup;
mod encoding;
mod flush;
mod flush_failure;
mod flush_file;
mod flushed;
mod gateways;
mod http;
mod integrity;
mod listeners;
mod metrics;
mod push;
mod read;
mod replay;
mod replication;
mod sections;
mod service;
mod settings;
mod shared;
mod streams;
mod tables;
mod tail;
mod tenant_list;
mod volume;
mod wal_handle;

pub use gateways::Gateways;
pub use service::{ForeignVolume, Ingester, IngesterError, IngesterParts};
pub use settings::{BucketKind, DiskSpace, DiskUsage, Entropy, Settings, disk_size_of, disk_usage_of};
pub use skald_wal::Origin;

#[cfg(test)]
mod tests;
