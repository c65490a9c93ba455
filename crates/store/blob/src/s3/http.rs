//! HTTP clients for S3: trusted and client certificates, redirects and name resolution.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpConnector};
use rand::seq::SliceRandom;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::tls::{Certificate, Identity};
use reqwest::{Client, StatusCode, redirect};

use super::S3Options;
use crate::remote::{CONNECT_TIMEOUT, chain_text};

/// Idle timeout of pooled connections. It closes them before servers or middleboxes silently drop them, which would
/// make a request hang.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Redirects that one request may follow.
const REDIRECTS_MAX: usize = 3;

/// The certificates of a client, read once.
pub(super) struct Tls {
    roots: Option<Vec<Certificate>>,
    identity: Option<Identity>,
    accept_any: bool,
}

impl Tls {
    /// Reads the files that `options` name. Blocks.
    pub(super) fn read(options: &S3Options) -> Result<Tls, String> {
        let roots = options.ca_file.as_deref().map(|path| {
            let found = Certificate::from_pem_bundle(&read(path)?).map_err(|e| unusable(path, &chain_text(&e)))?;
            if found.is_empty() { Err(unusable(path, "it holds no certificate in PEM form")) } else { Ok(found) }
        });
        let identity = options.identity_files.as_ref().map(|(certificate, key)| {
            let pem = [read(certificate)?, b"\n".to_vec(), read(key)?].concat();
            let reason = |e| format!("{} and {}: {}", certificate.display(), key.display(), chain_text(&e));
            Identity::from_pem(&pem).map_err(reason)
        });
        Ok(Tls {
            roots: roots.transpose()?,
            identity: identity.transpose()?,
            accept_any: options.accept_any_certificate,
        })
    }

    /// A client with `timeout` as the default timeout of requests.
    pub(super) fn client(&self, timeout: Option<Duration>) -> Result<Client, String> {
        let mut builder = Client::builder()
            .user_agent(concat!("skald/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_idle_timeout(IDLE_MAX)
            .redirect(redirect::Policy::custom(follow))
            .dns_resolver(Arc::new(Shuffled))
            // One connection per request, so that large responses do not block each other.
            .http1_only()
            .no_gzip();
        if let Some(timeout) = timeout {
            builder = builder.timeout(timeout);
        }
        if let Some(roots) = &self.roots {
            builder = builder.tls_certs_only(roots.iter().cloned());
        }
        if let Some(identity) = &self.identity {
            builder = builder.identity(identity.clone());
        }
        if self.accept_any {
            builder = builder.tls_danger_accept_invalid_certs(true);
        }
        builder.build().map_err(|e| chain_text(&e))
    }
}

/// Follows only redirects that keep the method. Others turn a PUT into a GET, whose success proves nothing about the
/// write.
fn follow(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let same_method = matches!(attempt.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    if same_method && attempt.previous().len() <= REDIRECTS_MAX { attempt.follow() } else { attempt.stop() }
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|e| unusable(path, &e.to_string()))
}

fn unusable(path: &Path, reason: &str) -> String {
    format!("{}: {reason}", path.display())
}

/// Passes a prebuilt client to `object_store`, whose options lack client certificates.
#[derive(Debug)]
pub(super) struct Connector(pub(super) Client);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.0.clone()))
    }
}

/// A resolver that shuffles addresses. The system sorts them, which would send all connections to one of a service's
/// hundreds of servers.
struct Shuffled;

impl Resolve for Shuffled {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let mut found: Vec<_> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            if found.is_empty() {
                return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address").into());
            }
            found.shuffle(&mut rand::rng());
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusable_certificates_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let (missing, text) = (folder.path().join("missing"), folder.path().join("text"));
        fs::write(&text, "no certificate").unwrap();
        let ca = |path: &Path| S3Options { ca_file: Some(path.to_owned()), ..S3Options::default() };
        let identity = S3Options { identity_files: Some((text.clone(), text.clone())), ..S3Options::default() };
        for (options, name) in [(ca(&missing), "missing"), (ca(&text), "text"), (identity, "text")] {
            let error = Tls::read(&options).err().unwrap();
            assert!(error.contains(name), "{error}");
        }
        assert!(Tls::read(&S3Options::default()).is_ok());
    }
}
