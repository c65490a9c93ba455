//! Certificates and keys, parsed from PEM.

use std::sync::Arc;

use jiff::Timestamp;
use rustls::{
    RootCertStore,
    client::WebPkiServerVerifier,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::CertifiedKey,
};

use crate::{expiry::not_after, provider};

/// A certificate chain and the private key of its first certificate.
#[derive(Debug)]
pub struct Identity {
    pub(crate) key: Arc<CertifiedKey>,
    /// The earliest expiry in the chain.
    pub(crate) expiry: Option<Timestamp>,
}

impl Identity {
    pub(crate) fn parse(chain: &[u8], key: &[u8]) -> Result<Self, String> {
        let chain = certificates(chain)?;
        let expiry = chain.iter().filter_map(|cert| not_after(cert)).min();
        // The parser's error message may quote a line of the key.
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "no unencrypted private key in PEM form is found")?;
        match CertifiedKey::from_der(chain, key, &provider()) {
            Ok(key) => Ok(Self { key: Arc::new(key), expiry }),
            Err(rustls::Error::InconsistentKeys(_)) => Err("the key does not belong to the certificate".to_owned()),
            Err(error) => Err(format!("certificate and key cannot be used: {error}")),
        }
    }

    /// Whether `cert` is the first certificate of this chain.
    pub(crate) fn is(&self, cert: &CertificateDer<'_>) -> bool {
        self.key.cert.first().is_some_and(|own| own == cert)
    }
}

/// CA certificates, any of which may have signed a peer's certificate.
#[derive(Debug)]
pub struct Authorities {
    pub(crate) server_verifier: Arc<WebPkiServerVerifier>,
    pub(crate) client_verifier: Arc<dyn ClientCertVerifier>,
    /// The latest expiry in the bundle, so that an old CA beside a new one does not trigger alerts.
    pub(crate) expiry: Option<Timestamp>,
}

impl Authorities {
    pub(crate) fn parse(bundle: &[u8]) -> Result<Self, String> {
        let certificates = certificates(bundle)?;
        let expiry = certificates.iter().filter_map(|cert| not_after(cert)).max();
        let mut roots = RootCertStore::empty();
        for cert in certificates {
            roots.add(cert).map_err(|error| format!("a CA certificate cannot be used: {error}"))?;
        }
        Self::from_roots(roots, expiry)
    }

    /// Loads the operating system's CAs, if it has any. Blocks on file I/O.
    pub(crate) fn from_system() -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self::from_roots(roots, None).ok()
    }

    fn from_roots(roots: RootCertStore, expiry: Option<Timestamp>) -> Result<Self, String> {
        let roots = Arc::new(roots);
        let server_verifier = WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), provider()).build();
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots, provider()).build();
        Ok(Self {
            server_verifier: server_verifier.map_err(|error| error.to_string())?,
            client_verifier: client_verifier.map_err(|error| error.to_string())?,
            expiry,
        })
    }
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(all) if all.is_empty() => Err("no certificate in PEM form is found".to_owned()),
        Ok(all) => Ok(all),
        Err(_) => Err("a certificate is cut off or damaged".to_owned()),
    }
}
