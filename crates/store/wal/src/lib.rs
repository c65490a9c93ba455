//! The write-ahead log (WAL): the pushes that an ingester has acknowledged but not yet flushed to the bucket.
//!
//! This crate is a boundary. It never interprets labels or rows: a record is a tenant, a push id, and the batches as
//! received.
//!
//! Each memtable has its own files. When the memtable is frozen, the manifest lists them with the sequence number that
//! its object will have in the bucket. When the object is committed, they are removed.
//! A file is *kept* beyond that, until the ingester releases it, if it has standby frames or the bucket may still forget
//! its object.
//!
//! - [`record`] and [`scan`]: the file format (`docs/format/wal.md`), without I/O.
//! - [`manifest`]: the small file `writer`, which maps sequence numbers to files.
//! - [`Cluster`]: the small file `cluster`, which ties the directory to a bucket.
//! - [`Origin`]: the small file `origin`, which says where the directory was last used.
//! - [`Coverage`]: the small file `coverage`, with the objects that cover the frames of kept files.
//! - [`FlushedObject`]: the small file `flushed`, with the committed objects whose files are kept.
//! - [`Damage`]: the records that a file has lost, according to its index.
//! - [`WalDir`]: a locked directory with its manifest, and replay.
//! - [`Wal`]: the writer thread, with group commit and an fdatasync before each acknowledgement.
//!
//! # Example
//!
//! Append a push, cut the power of a simulated disk, and replay the push:
//!
//! ```
//! use std::{path::Path, sync::Arc};
//!
//! use skald_disk::{Loss, SimDisk};
//! use skald_model::{BatchId, TenantId, Writer};
//! use skald_wal::{Owner, Record, Rotated, SyncMode, Wal, WalDir, WalOptions};
//!
//! /// A memtable that never asks for a rotation.
//! struct NeverFull;
//!
//! impl Owner for NeverFull {
//!     fn is_full(&mut self, _: usize) -> bool {
//!         false
//!     }
//!
//!     fn rotated(&mut self, _: Rotated) {}
//! }
//!
//! let (disk, writer) = (SimDisk::new(0), Writer::new("ingester-0").expect("a valid name"));
//! let open = || WalDir::inspect(Arc::new(disk.clone()), Path::new("/wal"), writer.clone(), 7)?.open();
//!
//! let empty = open()?;
//! let options = WalOptions { sync: SyncMode::Always, file_bytes_max: 1 << 20 };
//! let wal = Wal::start(empty.dir, empty.active, options, Box::new(NeverFull))?;
//! let id = BatchId { distributor: "distributor-0".to_owned(), number: 1 };
//! let push = Record::of_batches(TenantId::new("acme")?, id, vec!["an encoded batch".into()]);
//! futures::executor::block_on(wal.append(push.encode()?, |_| {}))?;
//!
//! disk.crash(Loss::Everything);
//!
//! let recovered = open()?;
//! let mut replayed = Vec::new();
//! for file in recovered.active {
//!     recovered.dir.replay(file, &mut |record, _| replayed.push(record))?;
//! }
//! assert_eq!(replayed, [push]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
mod cluster;
mod coverage;
mod damage;
mod dir;
mod flushed;
mod index;
pub mod manifest;
pub mod record;
pub mod scan;
mod text;
mod writer;

pub use cluster::Cluster;
pub use coverage::{Coverage, SettledFile};
pub use damage::{Damage, FileReport};
pub use dir::{Inspected, KeptFile, Origin, Recovered, WalDir, WalError};
pub use flushed::FlushedObject;
pub use index::Summary;
pub use manifest::{ArrivalRange, FrozenFiles, Manifest};
pub use record::{Location, Record};
pub use text::TextError;
pub use writer::{AppendError, Owner, Rotated, SyncMode, Wal, WalOptions, WalStats};

#[cfg(test)]
mod tests;
