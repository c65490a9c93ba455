//! The decision whether a peer's certificate is trusted.
//!
//! A certificate is trusted if a certificate of the bundle has signed it, or if it is itself in the bundle. `rustls`
//! knows only the first way, and refuses every peer that is marked as a CA, as `openssl req -x509` marks its
//! certificates. In both ways the dates and the server's name are checked here, and the handshake's signature proves
//! that the peer holds the key.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use rustls::{
    CertificateError, Error, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier, verify_server_name},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{ParsedCertificate, WebPkiClientVerifier, danger::ClientCertVerifier},
};

use crate::{material::certificates, provider, refusal::is_marked_as_ca, validity};

/// A bundle of trusted certificates: those of CAs, or of the peers themselves.
#[derive(Debug)]
pub struct Authorities {
    bundle: Vec<CertificateDer<'static>>,
    server_verifier: Arc<WebPkiServerVerifier>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    /// The latest expiry in the bundle, so that an old CA beside a new one does not trigger alerts.
    pub(crate) expiry: Option<Timestamp>,
}

impl Authorities {
    pub(crate) fn parse(pem: &[u8]) -> Result<Self, String> {
        Self::from_bundle(certificates(pem)?)
    }

    /// Loads the operating system's CAs, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name. Returns `None` if there
    /// are none. Blocks on file I/O.
    pub(crate) fn from_system() -> Option<Self> {
        let mut bundle = rustls_native_certs::load_native_certs().certs;
        bundle.retain(|cert| RootCertStore::empty().add(cert.clone()).is_ok());
        Self::from_bundle(bundle).ok()
    }

    /// Adds the operating system's CAs. Blocks on file I/O.
    pub(crate) fn with_system(self) -> Result<Self, String> {
        let system = Self::from_system().map(|system| system.bundle).unwrap_or_default();
        Self::from_bundle([self.bundle, system].concat())
    }

    fn from_bundle(bundle: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        for cert in &bundle {
            roots.add(cert.clone()).map_err(|error| format!("a CA certificate cannot be used: {error}"))?;
        }
        let roots = Arc::new(roots);
        let server_verifier = WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), provider()).build();
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots, provider()).build();
        Ok(Self {
            server_verifier: server_verifier.map_err(|error| error.to_string())?,
            client_verifier: client_verifier.map_err(|error| error.to_string())?,
            expiry: bundle.iter().filter_map(|cert| validity::not_after(cert)).max(),
            bundle,
        })
    }

    /// Checks the certificate of the server called `name`.
    pub(crate) fn check_server(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        match self.server_verifier.verify_server_cert(cert, chain, name, &[], now) {
            Err(error) if self.is_trusted_despite(cert, &error) => {
                check_dates(cert, now)?;
                verify_server_name(&ParsedCertificate::try_from(cert)?, name)
            }
            outcome => outcome.map(drop),
        }
    }

    /// Checks the certificate of a client.
    pub(crate) fn check_client(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        match self.client_verifier.verify_client_cert(cert, chain, now) {
            Err(error) if self.is_trusted_despite(cert, &error) => check_dates(cert, now),
            outcome => outcome.map(drop),
        }
    }

    /// Whether the bundle has the very bytes of `cert`, and `error` only says that it is no CA's leaf.
    fn is_trusted_despite(&self, cert: &CertificateDer<'_>, error: &Error) -> bool {
        let lacks_issuer = matches!(error, Error::InvalidCertificate(CertificateError::UnknownIssuer));
        (lacks_issuer || is_marked_as_ca(error)) && self.bundle.iter().any(|trusted| trusted == cert)
    }
}

fn check_dates(cert: &CertificateDer<'_>, time: UnixTime) -> Result<(), Error> {
    let period = validity::period(cert).ok_or(CertificateError::BadEncoding)?;
    let unix = |at: &Timestamp| UnixTime::since_unix_epoch(Duration::from_secs(at.as_second().max(0).unsigned_abs()));
    let (not_before, not_after) = (unix(period.start()), unix(period.end()));
    if time < not_before {
        return Err(CertificateError::NotValidYetContext { time, not_before }.into());
    }
    if time > not_after {
        return Err(CertificateError::ExpiredContext { time, not_after }.into());
    }
    Ok(())
}
