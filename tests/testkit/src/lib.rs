//! A local test cluster: real binaries, an S3 endpoint, Redis, fault injection and clients.
//!
//! - [`cluster`]: processes on loopback addresses, and their lifecycle.
//! - [`client`]: pushes and queries like real clients.
//! - [`load`]: a background load with an oracle of acknowledged lines.
//! - [`emulators`]: object stores of Azure and Google.
//! - [`s3`]: an in-process object store with fault injection.
// A panic in the test kit fails the calling test, as intended.
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

mod access;
pub mod client;
pub mod cluster;
pub mod emulators;
pub mod load;
pub mod s3;

pub use access::Access;
pub use client::{Client, Line};
pub use cluster::{Binaries, Cluster, Process, Receiver, ReceiverProcess, Redis, Secrets, Service, Topology};
pub use emulators::Emulator;
pub use load::{Load, Oracle};
