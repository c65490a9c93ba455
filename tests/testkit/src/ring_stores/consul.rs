//! A mock of Consul on a loopback address. `api` has its HTTP interface.

mod api;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use anyhow::Result;
use async_trait::async_trait;
use base64::{Engine, engine::general_purpose::STANDARD};
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinSet};
use tokio_util::task::AbortOnDropHandle;

use self::api::Api;
use super::KeyValueServer;
use crate::{Access, cluster::own_socket};

/// A running mock; dropping it closes its port and its connections.
pub struct Consul {
    address: SocketAddr,
    server: Option<AbortOnDropHandle<()>>,
    http: reqwest::Client,
}

impl Consul {
    /// The only ACL token that may read and write.
    pub const TOKEN: &str = "7e57c0de-0000-4000-8000-000000000001";

    /// Starts an empty store.
    pub async fn start() -> Result<Self> {
        let mut consul = Self { address: own_socket(8500)?, server: None, http: Access::default().http()?.build()? };
        consul.restart_empty().await?;
        Ok(consul)
    }

    async fn request(&self, method: http::Method, path: &str, body: &[u8]) -> Result<reqwest::Response> {
        let request = self.http.request(method, format!("http://{}/v1/kv/{path}", self.address));
        Ok(request.header("x-consul-token", Self::TOKEN).body(body.to_vec()).send().await?)
    }
}

async fn serve(listener: TcpListener, api: Arc<Api>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let api = Arc::clone(&api);
        let service = service_fn(move |request| Arc::clone(&api).respond(request));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

#[async_trait]
impl KeyValueServer for Consul {
    fn name(&self) -> &'static str {
        "consul"
    }

    fn address(&self) -> SocketAddr {
        self.address
    }

    async fn kill(&mut self) {
        if let Some(server) = self.server.take() {
            server.abort();
            // The port is free once the task has ended.
            let _ = server.await;
        }
    }

    async fn restart_empty(&mut self) -> Result<()> {
        self.kill().await;
        let listener = TcpListener::bind(self.address).await?;
        self.server = Some(AbortOnDropHandle::new(tokio::spawn(serve(listener, Arc::new(Api::new(Self::TOKEN))))));
        Ok(())
    }

    async fn put(&self, key: &str, value: &[u8]) -> Result<()> {
        self.request(http::Method::PUT, key, value).await?.error_for_status()?;
        Ok(())
    }

    async fn entries(&self) -> Result<BTreeMap<String, Vec<u8>>> {
        let response = self.request(http::Method::GET, "?recurse", &[]).await?;
        if response.status() == http::StatusCode::NOT_FOUND {
            return Ok(BTreeMap::new());
        }
        let pairs: Vec<Value> = response.error_for_status()?.json().await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        pairs.iter().map(|pair| Ok((text(&pair["Key"]), STANDARD.decode(text(&pair["Value"]))?))).collect()
    }
}
