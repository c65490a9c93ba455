//! Sends a batch of lines in each protocol.

use std::{net::SocketAddr, time::SystemTime};

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use prost::Message;
use serde_json::json;
use skald_http_formats::logproto;
use tokio::{io::AsyncWriteExt, net::TcpStream};
use tonic::{
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;

use super::otlp;

/// Lines with their timestamps.
type Batch = Vec<(Timestamp, String)>;

/// A protocol for pushing.
#[derive(Clone, Copy)]
pub(super) enum Protocol {
    Loki,
    Otlp,
    Bulk,
    Syslog,
}

impl Protocol {
    pub(super) const ALL: [Self; 4] = [Self::Loki, Self::Otlp, Self::Bulk, Self::Syslog];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Loki => "Loki's push",
            Self::Otlp => "OTLP over gRPC",
            Self::Bulk => "_bulk",
            Self::Syslog => "syslog over TCP",
        }
    }

    /// Selects the streams of all senders of this protocol.
    pub(super) fn selector(self) -> &'static str {
        match self {
            Self::Loki => r#"{job="loki"}"#,
            Self::Otlp => r#"{service_name="otlp"}"#,
            Self::Bulk => r#"{index="bulk"}"#,
            Self::Syslog => r#"{job="syslog"}"#,
        }
    }
}

/// The addresses of the server.
pub(super) struct Target {
    /// The HTTP port, which also serves OTLP over gRPC.
    pub(super) url: String,
    pub(super) syslog: SocketAddr,
}

/// The connection of one sender.
pub(super) struct Connection {
    /// The sender's name, which gives it a stream of its own.
    host: String,
    transport: Transport,
}

enum Transport {
    Loki(Poster),
    Otlp(Grpc<Channel>),
    Bulk(Poster),
    Syslog(TcpStream),
}

impl Connection {
    pub(super) async fn open(protocol: Protocol, target: &Target, number: u32) -> Result<Self> {
        let poster = |path: &str| Poster { http: reqwest::Client::new(), url: format!("{}{path}", target.url) };
        let transport = match protocol {
            Protocol::Loki => Transport::Loki(poster("/loki/api/v1/push")),
            Protocol::Otlp => Transport::Otlp(Grpc::new(Endpoint::from_shared(target.url.clone())?.connect_lazy())),
            Protocol::Bulk => Transport::Bulk(poster("/elasticsearch/bulk/_bulk")),
            Protocol::Syslog => Transport::Syslog(TcpStream::connect(target.syslog).await.context("the syslog port")?),
        };
        Ok(Self { host: format!("sender-{number}"), transport })
    }

    /// Sends `batch`. Fails if the server rejects any of its lines.
    pub(super) async fn send(&mut self, batch: Batch) -> Result<()> {
        match &mut self.transport {
            Transport::Loki(poster) => push(poster, &self.host, batch).await,
            Transport::Otlp(client) => export(client, &self.host, batch).await,
            Transport::Bulk(poster) => bulk(poster, &self.host, batch).await,
            Transport::Syslog(stream) => syslog(stream, &self.host, batch).await,
        }
    }
}

/// Posts bodies to one URL, over a connection of its own.
struct Poster {
    http: reqwest::Client,
    url: String,
}

impl Poster {
    /// Returns the body of a successful response.
    async fn post(&self, content_type: &str, body: Vec<u8>) -> Result<String> {
        let response = self.http.post(&self.url).header("content-type", content_type).body(body).send().await?;
        let (status, text) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{status} {text}");
        Ok(text)
    }
}

async fn push(poster: &Poster, host: &str, batch: Batch) -> Result<()> {
    let entry = |(time, line): (Timestamp, String)| logproto::EntryAdapter {
        timestamp: SystemTime::try_from(time).ok().map(Into::into),
        line,
        structured_metadata: Vec::new(),
    };
    let (labels, entries) = (format!(r#"{{job="loki", host="{host}"}}"#), batch.into_iter().map(entry).collect());
    let request = logproto::PushRequest { streams: vec![logproto::StreamAdapter { labels, entries, hash: 0 }] };
    let body = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec())?;
    poster.post("application/x-protobuf", body).await.map(drop)
}

async fn export(client: &mut Grpc<Channel>, host: &str, batch: Batch) -> Result<()> {
    let request = otlp::ExportRequest::new(&[("service.name", "otlp"), ("service.instance.id", host)], batch);
    let codec = ProstCodec::<_, otlp::ExportResponse>::default();
    client.ready().await?;
    let response = client.unary(tonic::Request::new(request), PathAndQuery::from_static(otlp::EXPORT), codec).await?;
    match response.into_inner().partial_success {
        Some(partial) => bail!("{} records rejected: {}", partial.rejected_log_records, partial.error_message),
        None => Ok(()),
    }
}

async fn bulk(poster: &Poster, host: &str, batch: Batch) -> Result<()> {
    let item = |(time, line): (Timestamp, String)| {
        let document = json!({"@timestamp": time.to_string(), "message": line, "host": {"name": host}});
        format!("{{\"create\":{{}}}}\n{document}\n")
    };
    let body: String = batch.into_iter().map(item).collect();
    let response = poster.post("application/x-ndjson", body.into_bytes()).await?;
    ensure!(response.contains(r#""errors":false"#), "{response:.500}");
    Ok(())
}

/// Writes RFC 5424 messages with octet counting.
async fn syslog(stream: &mut TcpStream, host: &str, batch: Batch) -> Result<()> {
    let frame = |(time, line): (Timestamp, String)| {
        let message = format!("<14>1 {time:.6} {host} bench - - - {line}");
        format!("{} {message}", message.len())
    };
    let frames: String = batch.into_iter().map(frame).collect();
    Ok(stream.write_all(frames.as_bytes()).await?)
}
