//! An in-process, in-memory S3 server that uses real HTTP and checks signatures.
//!
//! `s3s` implements the protocol. The storage is our own, so that conditional writes are atomic, as on S3, and
//! [`S3Handle`] can inject faults: 503 responses, latency, responses lost after a write, and a stalled server.

mod backend;
mod faults;

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, JoinSet};

pub use faults::{Counts, S3Handle, Verdict};

/// The access key ID that every server accepts.
pub const ACCESS_KEY_ID: &str = "skald-test";

/// The matching secret key.
pub const SECRET_ACCESS_KEY: &str = "skald-test-secret";

/// A running server. Dropping it closes the port and all connections. The objects remain in its handle, and
/// [`S3Server::restart`] serves them again.
pub struct S3Server {
    /// The URL for clients.
    pub endpoint: String,
    /// Access to faults, counters and objects.
    pub handle: S3Handle,
    address: SocketAddr,
    accepting: AbortHandle,
}

impl S3Server {
    /// Serves an empty store on `address`, where port 0 picks a free port. Every bucket exists implicitly.
    pub async fn start(address: SocketAddr) -> anyhow::Result<S3Server> {
        S3Server::restart(address, S3Handle::default()).await
    }

    /// Serves the objects of an earlier server.
    pub async fn restart(address: SocketAddr, handle: S3Handle) -> anyhow::Result<S3Server> {
        let listener = TcpListener::bind(address).await.with_context(|| format!("binding {address}"))?;
        let address = listener.local_addr()?;
        let mut builder = S3ServiceBuilder::new(handle.backend());
        builder.set_auth(SimpleAuth::from_single(ACCESS_KEY_ID, SECRET_ACCESS_KEY));
        let service = builder.build();
        let accepting = tokio::spawn(accept(listener, service, handle.clone())).abort_handle();
        Ok(S3Server { endpoint: format!("http://{address}"), handle, address, accepting })
    }

    /// The listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// Accepts connections. Aborting this task closes the listener and, by dropping the `JoinSet`, every connection.
async fn accept(listener: TcpListener, service: S3Service, handle: S3Handle) {
    let mut connections = JoinSet::new();
    let service = Arc::new(service);
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                // Disable Nagle's algorithm, which would delay small responses.
                let _ = stream.set_nodelay(true);
                let (service, handle) = (service.clone(), handle.clone());
                connections.spawn(async move {
                    let serve = hyper::service::service_fn(move |request| {
                        let (service, handle) = (service.clone(), handle.clone());
                        async move { handle.serve(&service, request).await }
                    });
                    let server = auto::Builder::new(TokioExecutor::new());
                    // An error is either a client disconnect or an injected fault.
                    let _ = server.serve_connection(TokioIo::new(stream), serve).await;
                });
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

#[cfg(test)]
mod tests;
