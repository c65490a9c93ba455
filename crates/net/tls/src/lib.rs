//! TLS for ports and calls, from files that are read again when they change.
//!
//! - [`Reloader`]: reads a [`Source`] into a [`Live`] value and keeps it current.
//! - [`Identity`] and [`Authorities`]: a certificate with its key, and a bundle of CA certificates.
//! - [`ServerTls`] and [`ClientTls`]: configurations of `rustls` that use the current values at each handshake, so that
//!   no open connection is touched by a change.
//!
//! Sessions are never resumed: a resumed one would skip the check against the current authorities. All cryptography is
//! that of `rustls` and `ring`. Not here: sockets, HTTP, the configuration file.

mod client;
mod expiry;
mod material;
mod reload;
mod server;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use rustls::{SupportedProtocolVersion, crypto::CryptoProvider, version};

pub use client::ClientTls;
pub use material::{Authorities, Identity};
pub use reload::{Live, Reloader, Source, TlsError};
pub use server::{ClientAuth, ServerTls};

/// The oldest version of TLS that is spoken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MinVersion {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

impl MinVersion {
    fn allowed(self) -> Vec<&'static SupportedProtocolVersion> {
        match self {
            Self::Tls12 => vec![&version::TLS13, &version::TLS12],
            Self::Tls13 => vec![&version::TLS13],
        }
    }
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
