//! Connection setup: server discovery, logins and cluster detection.

use std::time::Duration;

use futures::future::select_ok;
use redis::cluster::ClusterClient;
use redis::sentinel::{SentinelClient, SentinelClientBuilder, SentinelServerType};
use redis::{
    AsyncConnectionConfig, Client, ConnectionAddr, ConnectionInfo, IntoConnectionInfo, RedisResult, TlsCertificates,
    TlsMode, Value,
};

use super::connection::Connection;
use super::{RedisConfig, RedisServers};

/// Connections per server. Responses arrive in order, so a large value delays those behind it.
const CONNECTIONS: usize = 2;

/// Connect timeout. A running server accepts and responds within it.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Connector {
    servers: Servers,
    options: AsyncConnectionConfig,
}

enum Servers {
    Nodes { nodes: Vec<Client>, cluster: Box<ClusterClient> },
    Sentinel(Box<SentinelClient>),
}

/// The discovered server or cluster.
enum Target {
    Server(Box<Client>),
    Cluster(Box<ClusterClient>),
}

impl Connector {
    pub(super) fn new(config: &RedisConfig) -> RedisResult<Connector> {
        // Each request has its own, shorter timeout. These only clean up abandoned requests.
        let response = config.get_timeout.max(config.put_timeout) * 2;
        let options = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(CONNECT_TIMEOUT))
            .set_response_timeout(Some(response));
        let authorities = config.authorities.clone();
        let authorities = authorities.map(|pem| TlsCertificates { client_tls: None, root_cert: Some(pem) });
        let servers = match &config.servers {
            RedisServers::Nodes { urls } => nodes(urls, response, authorities, config)?,
            RedisServers::Sentinel { urls, master } => {
                Servers::Sentinel(Box::new(sentinels(urls, master, authorities, config)?))
            }
        };
        Ok(Connector { servers, options })
    }

    /// Opens the connections and checks each with a PING.
    pub(super) async fn connect(&mut self) -> RedisResult<Vec<Connection>> {
        let target = self.discover().await?;
        let mut connections = Vec::with_capacity(CONNECTIONS);
        for _ in 0..CONNECTIONS {
            let mut connection = match &target {
                Target::Server(server) => {
                    Connection::Server(server.get_multiplexed_async_connection_with_config(&self.options).await?)
                }
                Target::Cluster(cluster) => Connection::Cluster(cluster.get_async_connection().await?),
            };
            redis::cmd("PING").query_async::<()>(&mut connection).await?;
            connections.push(connection);
        }
        Ok(connections)
    }

    async fn discover(&mut self) -> RedisResult<Target> {
        match &mut self.servers {
            Servers::Sentinel(sentinels) => Ok(Target::Server(Box::new(sentinels.async_get_client().await?))),
            Servers::Nodes { nodes, cluster } => {
                let probes = nodes.iter().map(|node| Box::pin(is_clustered(node, &self.options)));
                let ((node, clustered), _) = select_ok(probes).await?;
                Ok(if clustered { Target::Cluster(cluster.clone()) } else { Target::Server(Box::new(node.clone())) })
            }
        }
    }
}

fn nodes(
    urls: &[String],
    response_timeout: Duration,
    authorities: Option<TlsCertificates>,
    config: &RedisConfig,
) -> RedisResult<Servers> {
    let nodes = urls.iter().map(|url| with_login(url, config)).collect::<RedisResult<Vec<_>>>()?;
    let mut cluster = ClusterClient::builder(nodes.clone())
        .connection_timeout(CONNECT_TIMEOUT)
        .response_timeout(response_timeout)
        .retries(1);
    if let Some(authorities) = &authorities {
        cluster = cluster.certs(authorities.clone());
    }
    let open = |node| match &authorities {
        Some(authorities) => Client::build_with_tls(node, authorities.clone()),
        None => Client::open(node),
    };
    Ok(Servers::Nodes {
        cluster: Box::new(cluster.build()?),
        nodes: nodes.into_iter().map(open).collect::<RedisResult<_>>()?,
    })
}

fn sentinels(
    urls: &[String],
    master: &str,
    authorities: Option<TlsCertificates>,
    config: &RedisConfig,
) -> RedisResult<SentinelClient> {
    let addresses = urls.iter().map(|url| Ok(url.as_str().into_connection_info()?.addr().clone()));
    let addresses = addresses.collect::<RedisResult<Vec<_>>>()?;
    let over_tls = addresses.iter().any(|address| matches!(address, ConnectionAddr::TcpTls { .. }));
    let mut builder = SentinelClientBuilder::new(addresses, master, SentinelServerType::Master)?;
    if over_tls {
        // Sentinels return a host and port, but not whether it uses TLS.
        builder = builder.set_client_to_redis_tls_mode(TlsMode::Secure);
    }
    if let Some(authorities) = authorities {
        builder = builder
            .set_client_to_redis_certificates(authorities.clone())
            .set_client_to_sentinel_certificates(authorities);
    }
    if let Some(username) = &config.username {
        builder = builder.set_client_to_redis_username(username);
    }
    if let Some(password) = &config.password {
        builder = builder.set_client_to_redis_password(password);
    }
    if let Some(password) = &config.sentinel_password {
        builder = builder.set_client_to_sentinel_password(password);
    }
    builder.build()
}

fn with_login(url: &str, config: &RedisConfig) -> RedisResult<ConnectionInfo> {
    let info = url.into_connection_info()?;
    let mut settings = info.redis_settings().clone();
    if let Some(username) = &config.username {
        settings = settings.set_username(username);
    }
    if let Some(password) = &config.password {
        settings = settings.set_password(password);
    }
    Ok(info.set_redis_settings(settings))
}

/// Whether a server is part of a cluster. Fails if it does not respond. Standalone servers and proxies reject the
/// command, some by closing the connection.
async fn is_clustered<'a>(node: &'a Client, options: &AsyncConnectionConfig) -> RedisResult<(&'a Client, bool)> {
    let mut connection = node.get_multiplexed_async_connection_with_config(options).await?;
    redis::cmd("PING").query_async::<()>(&mut connection).await?;
    let slots = redis::cmd("CLUSTER").arg("SLOTS").query_async(&mut connection).await;
    Ok((node, matches!(slots, Ok(Value::Array(slots)) if !slots.is_empty())))
}
