//! A real etcd on a loopback address. Tests administer it through its JSON gateway.

use std::{collections::BTreeMap, net::SocketAddr, process::Command};

use anyhow::{Context, Result, ensure};
use async_trait::async_trait;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use super::KeyValueServer;
use crate::{Access, Daemon, cluster::own_socket, wait::Wait};

/// A running member of etcd; dropping it kills it and deletes its data.
pub struct Etcd {
    /// The process.
    pub daemon: Daemon,
    /// A second client port, which never requires TLS.
    admin: SocketAddr,
    folder: tempfile::TempDir,
    http: reqwest::Client,
}

impl Etcd {
    /// Starts a single member with additional `arguments`. Its client port uses TLS if they name a certificate.
    pub async fn start(arguments: &[&str]) -> Result<Self> {
        Self::cluster(1, arguments).await?.pop().context("one member")
    }

    /// Starts a cluster, and waits until every member serves requests.
    pub async fn cluster(size: usize, arguments: &[&str]) -> Result<Vec<Self>> {
        let peers = (0..size).map(|_| own_socket(2380)).collect::<Result<Vec<_>>>()?;
        let mut members = Vec::new();
        for peer in &peers {
            members.push(Self::member(*peer, &peers, arguments).await?);
        }
        for member in &members {
            member.wait_ready().await?;
        }
        Ok(members)
    }

    async fn member(peer: SocketAddr, peers: &[SocketAddr], arguments: &[&str]) -> Result<Self> {
        let (address, admin, folder) = (own_socket(2379)?, own_socket(2379)?, tempfile::tempdir()?);
        let has_tls = arguments.iter().any(|argument| argument.starts_with("--cert-file"));
        let client = format!("{}://{address}", if has_tls { "https" } else { "http" });
        let cluster: Vec<String> = peers.iter().map(|peer| format!("{}=http://{peer}", peer.ip())).collect();
        let mut command = Command::new("etcd");
        command.arg("--data-dir").arg(folder.path().join("data")).args(arguments).args([
            format!("--name={}", peer.ip()),
            format!("--listen-client-urls={client},http://{admin}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls=http://{peer}"),
            format!("--initial-advertise-peer-urls=http://{peer}"),
            format!("--initial-cluster={}", cluster.join(",")),
        ]);
        let http = Access::default().http()?.build()?;
        Ok(Self { daemon: Daemon::start(command, address).await?, admin, folder, http })
    }

    async fn wait_ready(&self) -> Result<()> {
        let wait = Wait::until("etcd serves requests");
        while self.call("kv/range", json!({"key": "AA=="})).await.is_err() {
            wait.pause().await?;
        }
        Ok(())
    }

    /// Calls a method of the gateway without a login, such as `kv/compaction`.
    pub async fn call(&self, method: &str, request: Value) -> Result<Value> {
        self.call_with_token("", method, request).await
    }

    /// Like [`Etcd::call`], with a token from `auth/authenticate`.
    pub async fn call_with_token(&self, token: &str, method: &str, request: Value) -> Result<Value> {
        let post = self.http.post(format!("http://{}/v3/{method}", self.admin)).json(&request);
        let response = if token.is_empty() { post } else { post.header("authorization", token) }.send().await?;
        let (status, text) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{method}: {status} {text}");
        Ok(serde_json::from_str(&text)?)
    }

    /// Requires logins. Besides `root`, there is one `user`, restricted to the keys below the directory `prefix`.
    /// Each password is the user's name.
    pub async fn require_login(&self, user: &str, prefix: &str) -> Result<()> {
        for name in ["root", user] {
            self.call("auth/user/add", json!({"name": name, "password": name})).await?;
            self.call("auth/role/add", json!({"name": name})).await?;
            self.call("auth/user/grant", json!({"user": name, "role": name})).await?;
        }
        let [key, end] = ["/", "0"].map(|last| STANDARD.encode(format!("{prefix}{last}")));
        let permission = json!({"permType": "READWRITE", "key": key, "range_end": end});
        self.call("auth/role/grant", json!({"name": user, "perm": permission})).await?;
        self.call("auth/enable", json!({})).await.map(drop)
    }
}

#[async_trait]
impl KeyValueServer for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn address(&self) -> SocketAddr {
        self.daemon.address()
    }

    async fn kill(&mut self) {
        self.daemon.kill();
    }

    async fn restart_empty(&mut self) -> Result<()> {
        self.daemon.kill();
        std::fs::remove_dir_all(self.folder.path().join("data"))?;
        self.daemon.restart().await?;
        self.wait_ready().await
    }

    async fn put(&self, key: &str, value: &[u8]) -> Result<()> {
        self.call("kv/put", json!({"key": STANDARD.encode(key), "value": STANDARD.encode(value)})).await.map(drop)
    }

    async fn entries(&self) -> Result<BTreeMap<String, Vec<u8>>> {
        // A zero byte at both ends selects all keys.
        let response = self.call("kv/range", json!({"key": "AA==", "range_end": "AA=="})).await?;
        let bytes = |text: &Value| STANDARD.decode(text.as_str().unwrap_or_default());
        let pairs = response["kvs"].as_array().into_iter().flatten();
        pairs.map(|pair| Ok((String::from_utf8(bytes(&pair["key"])?)?, bytes(&pair["value"])?))).collect()
    }
}
