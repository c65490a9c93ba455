//! The write-ahead log (WAL): the pushes that an ingester has acknowledged but not yet flushed to the bucket.
//!
//! This crate is a boundary. It never interprets labels or rows: a record is a tenant, a push id, and the batches as
//! received.
//!
//! Each memtable has its own files. When the memtable is frozen, the manifest lists them with the sequence number that
//! its object will have in the bucket. When the object is committed, they are removed.
//!
//! - [`record`] and [`scan`]: the file format (`docs/format/wal.md`), without I/O.
//! - [`manifest`]: the small file `writer`, which maps sequence numbers to files.
//! - [`WalDir`]: a locked directory with its manifest, and replay.
//! - [`Wal`]: the writer thread, with group commit and an fdatasync before each acknowledgement.
mod dir;
pub mod manifest;
pub mod record;
pub mod scan;
mod writer;

pub use dir::{FileReport, Recovered, WalDir, WalError};
pub use manifest::{FrozenFiles, Manifest, Part};
pub use record::Record;
pub use writer::{AppendError, Owner, Rotated, SyncMode, Wal, WalOptions, WalStats};

#[cfg(test)]
mod tests;
