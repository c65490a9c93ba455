//! The connection and the login to one member of etcd.

use std::{error::Error, fmt, io, sync::Arc};

use futures::{StreamExt, stream};
use http::{Uri, uri::PathAndQuery};
use hyper_util::rt::TokioIo;
use prost::Message;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::{
    Code, Request, Status, Streaming,
    client::Grpc,
    metadata::AsciiMetadataValue,
    transport::{self, Channel},
};
use tonic_prost::ProstCodec;

use super::messages::{AuthenticateRequest, AuthenticateResponse, WatchRequest, WatchResponse};
use crate::store::{RESPONSE_BYTES_MAX, StoreError};

/// Port of an endpoint without one.
const PORT_DEFAULT: u16 = 2379;

/// The address of a member.
#[derive(Clone, Debug)]
pub(super) struct Endpoint {
    /// A name or an IP address, in brackets for IPv6.
    host: String,
    port: u16,
}

impl Endpoint {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let uri: Uri = text.split_once("://").map_or(text, |(_, rest)| rest).trim_end_matches('/').parse().ok()?;
        Some(Self { host: uri.host()?.to_owned(), port: uri.port_u16().unwrap_or(PORT_DEFAULT) })
    }

    /// Describes a failed request to this member.
    pub(super) fn error(&self, status: &Status) -> StoreError {
        match status.source() {
            Some(source) => StoreError::caused_by(&self.to_string(), source),
            None => StoreError::new(format!("{self}: {}", status.message())),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// Opens sessions.
pub(super) struct Dialer {
    tls: Option<TlsConnector>,
    login: Option<AuthenticateRequest>,
}

impl Dialer {
    pub(super) fn new(tls: Option<rustls::ClientConfig>, login: Option<(&str, &str)>) -> Self {
        let tls = tls.map(|mut config| {
            config.alpn_protocols = vec![b"h2".to_vec()];
            TlsConnector::from(Arc::new(config))
        });
        let login = login.map(|(name, password)| AuthenticateRequest { name: name.into(), password: password.into() });
        Self { tls, login }
    }

    /// Connects to `endpoint` and logs in.
    pub(super) async fn open(&self, endpoint: &Endpoint) -> Result<Session, Status> {
        let channel = self.connect(endpoint).await.map_err(|error| {
            let mut status = Status::unavailable("cannot connect");
            status.set_source(Arc::new(error));
            status
        })?;
        let grpc = Grpc::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let mut session = Session { grpc, token: None };
        let Some(login) = self.login.clone() else { return Ok(session) };
        match session.unary("/etcdserverpb.Auth/Authenticate", login).await {
            Ok(AuthenticateResponse { token }) => {
                let mut token = AsciiMetadataValue::try_from(token).map_err(|_| Status::internal("malformed token"))?;
                token.set_sensitive(true);
                session.token = Some(token);
            }
            // Authentication is not enabled.
            Err(status) if status.code() == Code::FailedPrecondition => {}
            Err(status) => return Err(status),
        }
        Ok(session)
    }

    async fn connect(&self, endpoint: &Endpoint) -> Result<Channel, transport::Error> {
        let builder = transport::Endpoint::from_shared(format!("http://{endpoint}"))?;
        let Some(tls) = self.tls.clone() else { return builder.connect().await };
        let (host, port) = (endpoint.host.trim_matches(['[', ']']).to_owned(), endpoint.port);
        let connector = tower::service_fn(move |_: Uri| {
            let (tls, host) = (tls.clone(), host.clone());
            async move {
                let stream = TcpStream::connect((host.as_str(), port)).await?;
                stream.set_nodelay(true)?;
                let name = ServerName::try_from(host).map_err(io::Error::other)?;
                tls.connect(name, stream).await.map(TokioIo::new)
            }
        });
        builder.connect_with_connector(connector).await
    }
}

/// A connection with its token.
pub(super) struct Session {
    grpc: Grpc<Channel>,
    token: Option<AsciiMetadataValue>,
}

impl Session {
    pub(super) async fn unary<Q, R>(&self, method: &'static str, message: Q) -> Result<R, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        let (request, path) = (self.request(message), PathAndQuery::from_static(method));
        Ok(self.ready().await?.unary(request, path, ProstCodec::default()).await?.into_inner())
    }

    pub(super) async fn watch(&self, message: WatchRequest) -> Result<Streaming<WatchResponse>, Status> {
        // The watch lasts only as long as the stream of requests.
        let request = self.request(stream::iter([message]).chain(stream::pending()));
        let path = PathAndQuery::from_static("/etcdserverpb.Watch/Watch");
        Ok(self.ready().await?.streaming(request, path, ProstCodec::default()).await?.into_inner())
    }

    async fn ready(&self) -> Result<Grpc<Channel>, Status> {
        let mut grpc = self.grpc.clone();
        grpc.ready().await.map_err(|error| Status::from_error(error.into()))?;
        Ok(grpc)
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        // A member that is cut off from the leader then fails requests and watches, instead of stalling them.
        request.metadata_mut().insert("hasleader", AsciiMetadataValue::from_static("true"));
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        request
    }
}
