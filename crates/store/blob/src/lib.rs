//! Object storage behind one trait, [`BlobStore`].
//!
//! This crate is a boundary: callers do not know the backend, and the crate does not know the content of objects. The
//! catalog's commit protocol relies on a create failing if its key exists. Conditional writes are therefore never
//! retried blindly, and an unknown outcome is reported as [`BlobError::Ambiguous`].
//!
//! - Backends: [`S3Store`], [`GcsStore`], [`AzureStore`], [`FilesystemStore`], [`MemoryStore`]; see [`open`].
//! - Wrappers: [`PrefixedStore`] keeps to a part of a bucket, [`MeteredStore`] counts requests, and [`FaultStore`] injects faults.
//!   [`DiagnosingStore`] tells an unreadable object from an outage.
//! - `remote`, `upload`, `transport`, `resolver`, `renewal`: reads, writes, HTTP clients, name lookups and credentials,
//!   shared by the cloud backends. Their requests all wait for a [`Pacer`].
//! - `probe`: checks that a bucket supports the required operations.
//! - `key`, `ranges`: portable keys, and coalescing of ranged reads.
mod azure;
mod config;
mod diagnosis;
mod error;
mod fault;
mod filesystem;
mod gcs;
mod key;
mod memory;
mod metered;
mod operation;
mod pacer;
mod prefixed;
mod probe;
mod ranges;
mod remote;
mod renewal;
mod resolver;
mod s3;
mod store;
mod transport;
mod upload;
mod xml_error;

pub use azure::{AzureConfig, AzureLogin, AzureStore};
pub use config::{StoreConfig, open, open_paced};
pub use diagnosis::DiagnosingStore;
pub use error::{BlobError, NOT_SERVED};
pub use fault::{FaultPlan, FaultStore};
pub use filesystem::FilesystemStore;
pub use gcs::{GcsConfig, GcsLogin, GcsStore};
pub use key::{KEY_BYTES_MAX, check_key, check_prefix};
pub use memory::MemoryStore;
pub use metered::{MeteredStore, OperationStats, StoreStats};
pub use operation::Operation;
pub use pacer::{Attempt, PaceEvent, Pacer, Progress, on_behalf_of};
pub use prefixed::PrefixedStore;
pub use probe::{ProbeResult, probe_create_only, probe_delete, probe_read, probe_write};
pub use ranges::{RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges, slice_joined};
pub use s3::{S3Checksum, S3Config, S3Encryption, S3Options, S3Store};
pub use store::{BlobMeta, BlobStore, OBJECT_BYTES_MAX};
pub use transport::StoreTls;
