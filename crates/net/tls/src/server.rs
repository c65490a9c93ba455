//! The server side of TLS.

use std::sync::Arc;

use jiff::Timestamp;
use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
    client::danger::HandshakeSignatureValid,
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, UnixTime},
    server::{
        ClientHello, NoServerSessionStorage, ResolvesServerCert,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
};
use tokio_rustls::TlsAcceptor;

use crate::{Authorities, Identity, Live, MinVersion, provider};

/// TLS settings of one port.
#[derive(Clone, Debug)]
pub struct ServerTls {
    /// The server certificate.
    pub identity: Live<Identity>,
    /// Client authentication. `None` requests no client certificate.
    pub clients: Option<ClientAuth>,
    /// The minimum TLS version.
    pub min_version: MinVersion,
}

/// Settings for verifying client certificates.
#[derive(Clone, Debug)]
pub struct ClientAuth {
    /// Whether clients without a certificate are rejected.
    pub required: bool,
    /// The CAs trusted to sign client certificates. `None` accepts any certificate. The port's own certificate is
    /// always accepted, so that a process can call itself.
    pub authorities: Option<Live<Authorities>>,
}

impl ServerTls {
    /// Builds an acceptor that offers `protocols` through ALPN, in order of preference.
    pub fn acceptor(&self, protocols: &[&str]) -> TlsAcceptor {
        let provider = provider();
        let algorithms = provider.signature_verification_algorithms;
        let builder = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&self.min_version.allowed())
            .expect("AWS-LC has cipher suites for both versions");
        let current = Arc::new(Current { tls: self.clone(), algorithms });
        let mut config = builder.with_client_cert_verifier(current.clone()).with_cert_resolver(current);
        config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        TlsAcceptor::from(Arc::new(config))
    }

    /// The expiry time of the server certificate.
    pub fn expiry(&self) -> Option<Timestamp> {
        self.identity.borrow().expiry
    }

    pub(crate) fn check_client(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.clients.as_ref().and_then(|clients| clients.authorities.as_ref()) {
            Some(authorities) if !self.identity.borrow().is(cert) => {
                authorities.borrow().check_client(cert, chain, now).map(|()| ClientCertVerified::assertion())
            }
            // The handshake still proves that the client holds the certificate's key.
            _ => Ok(ClientCertVerified::assertion()),
        }
    }
}

/// Gives `rustls` the current certificate and CAs at each handshake.
#[derive(Debug)]
struct Current {
    tls: ServerTls,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ResolvesServerCert for Current {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.tls.identity.borrow().key))
    }
}

impl ClientCertVerifier for Current {
    fn offer_client_auth(&self) -> bool {
        self.tls.clients.is_some()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.tls.clients.as_ref().is_some_and(|clients| clients.required)
    }

    /// Sends no hints, because the CAs can change. Clients then send the certificate that they have.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.tls.check_client(cert, chain, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
