//! Decoders for the contents of a Loki bucket. Bytes in, values out.
//!
//! - [`LokiConfig`]: schema periods, stores and retention from Loki's configuration file.
//! - [`Naming`], [`ChunkRef`], [`IndexFile`]: object keys.
//! - [`read_tsdb`], [`read_boltdb`]: the series and chunks that an index file lists.
//! - [`Chunk`]: the entries of a chunk object, in all versions and codecs.
//! - [`read_delete_requests`]: the lines that Loki hides.
//!
//! Not here: buckets and Skald's own formats (`skald-import`). Every decoder accepts hostile bytes: it returns a
//! [`FormatError`], never panics, and has a named limit for each count and expansion.
mod bbolt;
mod boltdb;
mod chunk;
mod config;
mod deletes;
mod error;
mod names;
mod primitives;
mod sqlite;
mod tsdb;

pub use boltdb::read_boltdb;
pub use chunk::{Chunk, ChunkEntry, chunk_labels};
pub use config::{ConfigError, IndexKind, LokiConfig, Period, StoreSettings};
pub use deletes::{LokiDelete, read_delete_requests};
pub use error::FormatError;
pub use names::{ChunkRef, IndexFile, NameStyle, Naming};
pub use primitives::unpack_file;
pub use tsdb::{IndexedChunk, Series, read_tsdb};

/// Length of a day in milliseconds. Each UTC day has one index table.
pub const DAY_MS: i64 = 86_400_000;
