//! A cluster in a box: real binaries, an S3 endpoint, Redis, faults, clients.
//!
//! - [`cluster`]: processes on loopback addresses, and everything that can happen to them.
//! - [`client`]: pushes and queries as users' programs do.
//! - [`load`]: a background load that knows what must come back.
//! - [`emulators`]: object stores of Azure and Google.
//! - [`s3`]: the object store, in this process, with faults.
// A test kit that panics fails the test that uses it, which is what it is for.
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
