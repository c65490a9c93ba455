//! The client side of TLS.

use std::sync::Arc;

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme,
    client::{
        ResolvesClientCert, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::CertifiedKey,
};

use crate::{Authorities, Identity, Live, MinVersion, Refusal, ServerTls, provider};

/// TLS settings for calls to servers.
#[derive(Clone, Debug)]
pub struct ClientTls {
    /// The client certificate, sent if the server requests one.
    pub identity: Option<Live<Identity>>,
    /// The trusted certificates.
    pub authorities: Option<Live<Authorities>>,
    /// The setting that names the trusted certificates, for the text of a [`Refusal`].
    pub ca_setting: String,
    /// Whether any server is accepted unchecked.
    pub skips_verification: bool,
    /// The name that a server's certificate must have. `None` uses the dialled host.
    pub server_name: Option<ServerName<'static>>,
    /// This process's own server certificate. A server that proves it holds the key is accepted regardless of name and
    /// issuer. An HTTP port's certificate is made for external clients, and rarely names the address used internally.
    pub own: Option<Live<Identity>>,
    /// The minimum TLS version.
    pub min_version: MinVersion,
}

impl ClientTls {
    /// A client that has no certificate and trusts no server.
    pub fn new(ca_setting: &str, min_version: MinVersion) -> Self {
        Self {
            identity: None,
            authorities: None,
            ca_setting: ca_setting.to_owned(),
            skips_verification: false,
            server_name: None,
            own: None,
            min_version,
        }
    }

    /// The check of servers alone, for a library that builds its own configuration.
    pub fn verifier(&self) -> Arc<dyn ServerCertVerifier> {
        self.current()
    }

    fn current(&self) -> Arc<Current> {
        Arc::new(Current { tls: self.clone(), algorithms: provider().signature_verification_algorithms })
    }

    /// Builds a client configuration that requests `protocols` through ALPN, in order of preference.
    pub fn config(&self, protocols: &[&str]) -> ClientConfig {
        let current = self.current();
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&self.min_version.allowed())
            .expect("AWS-LC has cipher suites for both versions")
            .dangerous()
            .with_custom_certificate_verifier(current.clone())
            .with_client_cert_resolver(current);
        config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        config.resumption = Resumption::disabled();
        config
    }

    /// The reasons why a call to a port configured like `server` would fail. The server's certificate is checked only
    /// if `server_name` is set.
    pub fn problems(&self, server: &ServerTls) -> Vec<String> {
        let (now, mut problems) = (UnixTime::now(), Vec::new());
        let key = Arc::clone(&server.identity.borrow().key);
        if let (Some(name), Some((cert, chain))) = (&self.server_name, key.cert.split_first())
            && let Err(error) = self.check_server(cert, chain, name, now)
        {
            problems.push(format!("callers refuse the port's certificate: {error}"));
        }
        let key = self.identity.as_ref().map(|identity| Arc::clone(&identity.borrow().key));
        let clients = server.clients.as_ref();
        let authorities = clients.and_then(|clients| clients.authorities.as_ref());
        match (key.as_ref().and_then(|key| key.cert.split_first()), authorities) {
            // Skip the port's exception for its own certificate, which does not help calls from other processes.
            (Some((cert, chain)), Some(authorities)) => {
                if let Err(error) = authorities.borrow().check_client(cert, chain, now) {
                    problems.push(format!("the port refuses callers' certificates: {error}"));
                }
            }
            (None, _) if clients.is_some_and(|clients| clients.required) => {
                problems.push("the port asks for a certificate, and callers have none".to_owned());
            }
            _ => {}
        }
        problems
    }

    fn check_server(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        dialled: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        if self.skips_verification || self.own.as_ref().is_some_and(|own| own.borrow().is(cert)) {
            return Ok(());
        }
        let authorities = self.authorities.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        authorities.borrow().check_server(cert, chain, self.server_name.as_ref().unwrap_or(dialled), now)
    }
}

/// Gives `rustls` the current certificate and CAs at each handshake.
#[derive(Debug)]
struct Current {
    tls: ClientTls,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ResolvesClientCert for Current {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.tls.identity.as_ref().map(|identity| Arc::clone(&identity.borrow().key))
    }

    fn has_certs(&self) -> bool {
        self.tls.identity.is_some()
    }
}

impl ServerCertVerifier for Current {
    fn verify_server_cert(
        &self,
        cert: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        dialled: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.tls.check_server(cert, chain, dialled, now) {
            Ok(()) => Ok(ServerCertVerified::assertion()),
            Err(cause) => Err(Refusal { cause, setting: self.tls.ca_setting.clone() }.into()),
        }
    }

    /// A client that skips verification skips the signature too, since `rustls` cannot read every certificate's key.
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.tls.skips_verification {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, cert, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.tls.skips_verification {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, cert, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
