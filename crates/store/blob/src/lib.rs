//! The bucket: object storage behind one contract, [`BlobStore`].
//!
//! This crate is a boundary: nothing above it knows whether objects live on S3, in a directory or
//! in memory, and nothing in it knows what objects contain. The commit protocol of the catalog
//! stands on one promise, that creating an object under a taken key fails, so conditional writes
//! are never repeated blindly: what cannot be known is said ([`BlobError::Ambiguous`]).
//!
//! Backends: [`S3Store`], [`GcsStore`], [`AzureStore`], [`FilesystemStore`] and [`MemoryStore`]. Around any of them:
//! [`MeteredStore`] counts, [`FaultStore`] misbehaves on purpose. [`open`] builds one from a [`StoreConfig`].
mod azure;
mod config;
mod error;
mod fault;
mod filesystem;
mod gcs;
mod hedge;
mod key;
mod memory;
mod metered;
mod operation;
mod probe;
mod ranges;
mod remote;
mod s3;
mod store;
mod upload;

pub use azure::{AzureConfig, AzureLogin, AzureStore};
pub use config::{S3Config, StoreConfig, open};
pub use error::BlobError;
pub use fault::{FaultPlan, FaultStore};
pub use filesystem::FilesystemStore;
pub use gcs::{GcsConfig, GcsLogin, GcsStore};
pub use key::{KEY_BYTES_MAX, check_key, check_prefix};
pub use memory::MemoryStore;
pub use metered::{MeteredStore, OperationStats, StoreStats};
pub use operation::Operation;
pub use probe::{ProbeResult, probe_create_only, probe_delete, probe_read, probe_write};
pub use ranges::{RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges, slice_joined};
pub use s3::{S3Encryption, S3Options, S3Store};
pub use store::{BlobMeta, BlobStore, OBJECT_BYTES_MAX};
