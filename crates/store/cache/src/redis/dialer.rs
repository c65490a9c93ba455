//! Connections to one server. Those over TLS are opened here, because the client library takes no TLS configuration.

use std::{io, sync::Arc, time::Duration};

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, ConnectionAddr, ConnectionInfo, RedisResult};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

use super::connection::Connection;

/// Connect timeout. A running server accepts and responds within it.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Dialer {
    options: AsyncConnectionConfig,
    tls: Option<TlsConnector>,
}

impl Dialer {
    pub(super) fn new(tls: Option<Arc<ClientConfig>>, response_timeout: Duration) -> Self {
        let options = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(CONNECT_TIMEOUT))
            .set_response_timeout(Some(response_timeout));
        Self { options, tls: tls.map(TlsConnector::from) }
    }

    /// Connects to `server` and logs in.
    pub(super) async fn open(&self, server: &ConnectionInfo) -> RedisResult<Connection> {
        let (ConnectionAddr::TcpTls { host, port, .. }, Some(tls)) = (server.addr(), &self.tls) else {
            let client = Client::open(server.clone())?;
            let connection = client.get_multiplexed_async_connection_with_config(&self.options).await?;
            return Ok(Connection::Server { connection, _driver: None });
        };
        let opening = async {
            let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
            let stream = TcpStream::connect((host.as_str(), *port)).await?;
            stream.set_nodelay(true)?;
            let stream = tls.connect(name, stream).await?;
            MultiplexedConnection::new_with_config(server.redis_settings(), stream, self.options.clone()).await
        };
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, opening).await;
        let (connection, driver) = opened.map_err(io::Error::from)??;
        let driver = Arc::new(AbortOnDropHandle::new(tokio::spawn(driver)));
        Ok(Connection::Server { connection, _driver: Some(driver) })
    }
}
