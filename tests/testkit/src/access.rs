//! Client credentials for a cluster: none for an open cluster, a CA file and a token for a closed one.

use std::{path::PathBuf, sync::Arc};

use anyhow::{Context, Result};
use http::{HeaderMap, Uri, header::AUTHORIZATION};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, ServerName, pem::PemObject},
};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;

/// A TLS or plain connection.
pub(crate) type Stream = Either<tokio_rustls::client::TlsStream<TcpStream>, TcpStream>;

/// Client credentials for a cluster. The default is for an open cluster.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// CA certificates for verifying servers. The file is read for each new client.
    pub ca_file: Option<PathBuf>,
    /// The bearer token.
    pub token: Option<String>,
}

impl Access {
    /// Returns a builder for an HTTP client that trusts the cluster's CA and sends the token.
    pub fn http(&self) -> Result<reqwest::ClientBuilder> {
        let client = http_client().default_headers(self.headers()?);
        Ok(if self.ca_file.is_some() { client.tls_backend_preconfigured(self.tls()?) } else { client })
    }

    pub(crate) fn scheme(&self) -> &'static str {
        if self.ca_file.is_some() { "https" } else { "http" }
    }

    pub(crate) fn headers(&self) -> Result<HeaderMap> {
        self.token.iter().map(|token| Ok((AUTHORIZATION, format!("Bearer {token}").parse()?))).collect()
    }

    /// Connects to the host of `url`, using TLS for `wss`.
    pub(crate) async fn connect(&self, url: &Uri) -> Result<Stream> {
        let host = url.host().context("a URL without a host")?;
        let stream = TcpStream::connect((host, url.port_u16().unwrap_or(80))).await?;
        if url.scheme_str() != Some("wss") {
            return Ok(Either::Right(stream));
        }
        let name = ServerName::try_from(host.to_owned())?;
        Ok(Either::Left(TlsConnector::from(Arc::new(self.tls()?)).connect(name, stream).await?))
    }

    fn tls(&self) -> Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        for cert in CertificateDer::pem_file_iter(self.ca_file.as_ref().context("no CA file")?)? {
            roots.add(cert?)?;
        }
        let builder = ClientConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into());
        Ok(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth())
    }
}

/// Returns a builder for an HTTP client that trusts no CA. No test server has a certificate from one of the system's, and
/// reqwest would read all of those for each client.
pub fn http_client() -> reqwest::ClientBuilder {
    reqwest::Client::builder().tls_certs_only([])
}
