//! Connection setup: server discovery, logins and cluster detection.

use std::{io, time::Duration};

use futures::future::select_ok;
use redis::cluster::ClusterClient;
use redis::{ConnectionAddr, ConnectionInfo, IntoConnectionInfo, RedisResult, TlsCertificates, Value};

use super::connection::Connection;
use super::dialer::{CONNECT_TIMEOUT, Dialer};
use super::{RedisConfig, RedisServers};

/// Connections per server. Responses arrive in order, so a large value delays those behind it.
const CONNECTIONS: usize = 2;

pub(super) struct Connector {
    servers: Servers,
    dialer: Dialer,
    login: Login,
}

enum Servers {
    Nodes { nodes: Vec<ConnectionInfo>, cluster: Box<ClusterClient> },
    Sentinel { sentinels: Vec<ConnectionInfo>, master: String },
}

/// The discovered server or cluster.
enum Target<'a> {
    Server(Box<ConnectionInfo>),
    Cluster(&'a ClusterClient),
}

/// A user and a password that override those of a URL.
struct Login {
    username: Option<String>,
    password: Option<String>,
}

impl Login {
    fn at(&self, server: impl IntoConnectionInfo) -> RedisResult<ConnectionInfo> {
        let server = server.into_connection_info()?;
        let mut settings = server.redis_settings().clone();
        if let Some(username) = &self.username {
            settings = settings.set_username(username);
        }
        if let Some(password) = &self.password {
            settings = settings.set_password(password);
        }
        Ok(server.set_redis_settings(settings))
    }

    fn at_all(&self, urls: &[String]) -> RedisResult<Vec<ConnectionInfo>> {
        if urls.is_empty() {
            return Err(io::Error::other("no server is named").into());
        }
        urls.iter().map(|url| self.at(url.as_str())).collect()
    }
}

impl Connector {
    pub(super) fn new(config: &RedisConfig) -> RedisResult<Connector> {
        // Each request has its own, shorter timeout. This one only cleans up abandoned requests.
        let response_timeout = config.get_timeout.max(config.put_timeout) * 2;
        let (RedisServers::Nodes { urls } | RedisServers::Sentinel { urls, .. }) = &config.servers;
        if config.cluster_authorities.is_some() && urls.iter().any(|url| !url.starts_with("rediss://")) {
            return Err(io::Error::other("certificates are named, but TLS is not enabled").into());
        }
        let login = Login { username: config.username.clone(), password: config.password.clone() };
        let servers = match &config.servers {
            RedisServers::Nodes { urls } => {
                let nodes = login.at_all(urls)?;
                Servers::Nodes { cluster: Box::new(cluster(&nodes, response_timeout, config)?), nodes }
            }
            RedisServers::Sentinel { urls, master } => {
                let login = Login { username: None, password: config.sentinel_password.clone() };
                Servers::Sentinel { sentinels: login.at_all(urls)?, master: master.clone() }
            }
        };
        Ok(Connector { servers, dialer: Dialer::new(config.tls.clone(), response_timeout), login })
    }

    /// Opens the connections and checks each with a PING.
    pub(super) async fn connect(&self) -> RedisResult<Vec<Connection>> {
        let target = self.discover().await?;
        let mut connections = Vec::with_capacity(CONNECTIONS);
        for _ in 0..CONNECTIONS {
            let mut connection = match &target {
                Target::Server(server) => self.dialer.open(server).await?,
                Target::Cluster(cluster) => Connection::Cluster(cluster.get_async_connection().await?),
            };
            redis::cmd("PING").query_async::<()>(&mut connection).await?;
            connections.push(connection);
        }
        Ok(connections)
    }

    async fn discover(&self) -> RedisResult<Target<'_>> {
        match &self.servers {
            Servers::Sentinel { sentinels, master } => {
                let answers = sentinels.iter().map(|sentinel| Box::pin(self.master_named_by(sentinel, master)));
                Ok(Target::Server(Box::new(select_ok(answers).await?.0)))
            }
            Servers::Nodes { nodes, cluster } => {
                let probes = nodes.iter().map(|node| Box::pin(self.is_clustered(node)));
                let ((node, clustered), _) = select_ok(probes).await?;
                Ok(if clustered { Target::Cluster(cluster) } else { Target::Server(Box::new(node.clone())) })
            }
        }
    }

    /// The master that `sentinel` knows as `name`. Fails if that server is no master, as during a failover.
    async fn master_named_by(&self, sentinel: &ConnectionInfo, name: &str) -> RedisResult<ConnectionInfo> {
        let mut connection = self.dialer.open(sentinel).await?;
        let found: Option<(String, u16)> =
            redis::cmd("SENTINEL").arg("get-master-addr-by-name").arg(name).query_async(&mut connection).await?;
        let (host, port) = found.ok_or_else(|| io::Error::other(format!("the sentinel knows no master '{name}'")))?;
        // Sentinels return a host and port, but not whether it uses TLS.
        let address = match sentinel.addr() {
            ConnectionAddr::TcpTls { .. } => ConnectionAddr::TcpTls { host, port, insecure: false, tls_params: None },
            _ => ConnectionAddr::Tcp(host, port),
        };
        let master = self.login.at(address)?;
        match self.is_master(&master).await? {
            true => Ok(master),
            false => Err(io::Error::other(format!("the sentinel names {}, which is no master", master.addr())).into()),
        }
    }

    async fn is_master(&self, server: &ConnectionInfo) -> RedisResult<bool> {
        let mut connection = self.dialer.open(server).await?;
        if let Ok(Value::Array(role)) = redis::cmd("ROLE").query_async(&mut connection).await {
            return Ok(matches!(role.first(), Some(Value::BulkString(name)) if name == b"master"));
        }
        // Some services, and some users, lack the command.
        let replication: String = redis::cmd("INFO").arg("replication").query_async(&mut connection).await?;
        Ok(replication.contains("role:master"))
    }

    /// Whether a server is part of a cluster. Fails if it does not respond. Standalone servers and proxies reject the
    /// command, some by closing the connection.
    async fn is_clustered<'a>(&self, node: &'a ConnectionInfo) -> RedisResult<(&'a ConnectionInfo, bool)> {
        let mut connection = self.dialer.open(node).await?;
        redis::cmd("PING").query_async::<()>(&mut connection).await?;
        let slots = redis::cmd("CLUSTER").arg("SLOTS").query_async(&mut connection).await;
        Ok((node, matches!(slots, Ok(Value::Array(slots)) if !slots.is_empty())))
    }
}

fn cluster(nodes: &[ConnectionInfo], response_timeout: Duration, config: &RedisConfig) -> RedisResult<ClusterClient> {
    let mut cluster = ClusterClient::builder(nodes.to_vec())
        .connection_timeout(CONNECT_TIMEOUT)
        .response_timeout(response_timeout)
        .retries(1);
    if let Some(pem) = &config.cluster_authorities {
        cluster = cluster.certs(TlsCertificates { client_tls: None, root_cert: Some(pem.clone()) });
    }
    cluster.build()
}
