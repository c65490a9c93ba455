//! Certificates and keys, parsed from PEM.

use std::sync::Arc;

use jiff::Timestamp;
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};

use crate::{provider, validity::not_after};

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

pub(crate) fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(all) if all.is_empty() => Err("no certificate in PEM form is found".to_owned()),
        Ok(all) => Ok(all),
        Err(_) => Err("a certificate is cut off or damaged".to_owned()),
    }
}
