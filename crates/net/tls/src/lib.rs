//! TLS for servers and clients, with certificates that reload when their files change.
//!
//! - [`Reloader`]: loads a [`Source`] into a [`Live`] value and keeps it current.
//! - [`Identity`] and [`Authorities`]: a certificate with its key, and a bundle of CA certificates.
//! - [`ServerTls`] and [`ClientTls`]: `rustls` configurations that read the current values at each handshake. A reload
//!   does not affect open connections.
//! - [`ClientFiles`]: the settings of a client that reads its files once.
//! - [`Refusal`]: the reason why a client does not trust a server.
//! - [`choose_key_exchanges`]: the switch for the post-quantum key exchange.
//!
//! Sessions are never resumed, because resumption would skip the check against the current CAs. All cryptography comes
//! from `rustls` and AWS-LC. This crate knows nothing of sockets, HTTP or the configuration file.

mod authorities;
mod client;
mod files;
mod key_exchange;
mod material;
mod refusal;
mod reload;
mod server;
#[cfg(test)]
mod tests;
mod validity;

use rustls::{SupportedProtocolVersion, version};

pub use authorities::Authorities;
pub use client::ClientTls;
pub use files::{ClientFiles, SYSTEM_CA_SETTING};
use key_exchange::provider;
pub use key_exchange::{allows_post_quantum, choose_key_exchanges};
pub use material::Identity;
pub use refusal::Refusal;
pub use reload::{Live, Reloader, Source, TlsError};
pub use server::{ClientAuth, ServerTls};

/// The minimum accepted TLS version.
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
