//! Trace export: sends request spans in batches to an OTLP collector, over gRPC or HTTP.
//!
//! A dedicated thread builds the batches, so a slow or unreachable collector loses spans but never delays requests.
//! The W3C trace context in gRPC metadata links the spans of different processes, see [`crate::propagate_request`].

use std::{path::Path, sync::Arc, time::Duration};

use opentelemetry::{KeyValue, trace::TracerProvider};
use opentelemetry_otlp::{
    SpanExporter, WithExportConfig, WithHttpConfig, WithTonicConfig, tonic_types::metadata::MetadataMap,
};
use opentelemetry_sdk::{
    Resource,
    error::{OTelSdkError, OTelSdkResult},
    trace::{SdkTracer, SdkTracerProvider, SpanData},
};
use reqwest::redirect::Policy;
use skald_tls::{ClientFiles, ClientTls, Source};
use tokio::runtime::Handle;
use tonic::transport::{ClientTlsConfig, Endpoint, Identity};

use super::environment::{Export, Protocol};

/// Timeout for exporting the last batch at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The trace exporter.
#[derive(Clone)]
pub(super) struct Traces(SdkTracerProvider);

impl Traces {
    /// Starts the export, which connects with the first batch. Must be called inside a multi-threaded tokio runtime.
    ///
    /// # Errors
    /// If certificates are unreadable or invalid.
    pub(super) fn start(export: &Export) -> Result<Self, String> {
        let exporter = match export.protocol {
            Protocol::Grpc => over_grpc(export)?,
            Protocol::Http => over_http(export)?,
        };
        let exporter = OnRuntime { exporter: Arc::new(exporter), runtime: Handle::current() };
        let attributes = export.attributes.iter().map(|(name, value)| KeyValue::new(name.clone(), value.clone()));
        let resource =
            Resource::builder().with_attributes(attributes).with_service_name(export.service.clone()).build();
        let provider = SdkTracerProvider::builder().with_sampler(export.sampler.clone()).with_resource(resource);
        Ok(Self(provider.with_batch_exporter(exporter).build()))
    }

    pub(super) fn tracer(&self) -> SdkTracer {
        self.0.tracer("skald")
    }

    /// Sends the remaining spans and stops the export. Blocks.
    pub(super) fn shutdown(&self) {
        if let Err(error) = self.0.shutdown_with_timeout(SHUTDOWN_TIMEOUT) {
            tracing::warn!(%error, "cannot export the last traces at shutdown; they are lost");
        }
    }
}

fn over_grpc(export: &Export) -> Result<SpanExporter, String> {
    let mut builder = SpanExporter::builder()
        .with_tonic()
        .with_endpoint(export.endpoint.to_string())
        .with_timeout(export.timeout)
        .with_metadata(MetadataMap::from_headers(export.headers.iter().cloned().collect()));
    if export.endpoint.scheme_str() == Some("https") {
        let verifier = client_tls(export)?.verifier();
        let mut tls = ClientTlsConfig::new();
        if let Some((certificate, key)) = &export.identity {
            tls = tls.identity(Identity::from_pem(read(certificate)?, read(key)?));
        }
        let endpoint = Endpoint::from(export.endpoint.clone()).timeout(export.timeout);
        let endpoint = endpoint.tls_config_with_verifier(tls, verifier).map_err(|error| error.to_string())?;
        builder = builder.with_channel(endpoint.connect_lazy());
    }
    if let Some(compression) = export.compression {
        builder = builder.with_compression(compression);
    }
    builder.build().map_err(|error| error.to_string())
}

fn over_http(export: &Export) -> Result<SpanExporter, String> {
    // Following a redirect would lose the spans, because the client repeats the request as an empty GET.
    let client = reqwest::Client::builder().timeout(export.timeout).redirect(Policy::none());
    let client = client.tls_backend_preconfigured(client_tls(export)?.config(&["h2", "http/1.1"]));
    let headers =
        export.headers.iter().filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.into())));
    let mut builder = SpanExporter::builder()
        .with_http()
        .with_protocol(opentelemetry_otlp::Protocol::HttpBinary)
        .with_endpoint(export.endpoint.to_string())
        .with_timeout(export.timeout)
        .with_headers(headers.collect())
        .with_http_client(client.build().map_err(|error| error.to_string())?);
    if let Some(compression) = export.compression {
        builder = builder.with_compression(compression);
    }
    builder.build().map_err(|error| error.to_string())
}

fn client_tls(export: &Export) -> Result<ClientTls, String> {
    let identity = export.identity.clone().map(|(certificate, key)| {
        let certificate = Source::File("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE".to_owned(), certificate);
        (certificate, Source::File("OTEL_EXPORTER_OTLP_CLIENT_KEY".to_owned(), key))
    });
    let files = ClientFiles::trusting("OTEL_EXPORTER_OTLP_CERTIFICATE", export.certificate.clone().unwrap_or_default());
    ClientFiles { identity, ..files }.load().map_err(|error| error.to_string())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// Runs exports on the tokio runtime. The HTTP client and its retry delays need one, and the batching thread has none.
#[derive(Debug)]
struct OnRuntime {
    exporter: Arc<SpanExporter>,
    runtime: Handle,
}

impl opentelemetry_sdk::trace::SpanExporter for OnRuntime {
    fn export(&self, batch: Vec<SpanData>) -> impl Future<Output = OTelSdkResult> + Send {
        let exporter = Arc::clone(&self.exporter);
        let sent = self.runtime.spawn(async move { exporter.export(batch).await });
        async { sent.await.unwrap_or_else(|error| Err(OTelSdkError::InternalFailure(error.to_string()))) }
    }

    fn set_resource(&mut self, resource: &Resource) {
        let exporter = Arc::get_mut(&mut self.exporter).expect("the resource is set before the first export");
        exporter.set_resource(resource);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use axum::{
        Router,
        body::Bytes,
        extract::State,
        http::{HeaderMap, Uri},
        response::IntoResponse,
        routing::post,
    };
    use parking_lot::Mutex;
    use skald_certificates::self_signed;
    use skald_runtime::blocking;
    use tonic::{
        service::Routes,
        transport::{Server, ServerTlsConfig, server::TcpIncoming},
    };
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::telemetry::logging::environment;

    /// Path of the gRPC export method.
    const GRPC: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

    /// Path, headers and body of every request.
    type Requests = Arc<Mutex<Vec<(String, HeaderMap, Bytes)>>>;

    /// Starts a mock collector that follows the OTLP specification: it responds to each export
    /// with an empty message.
    async fn collector(tls: Option<ServerTlsConfig>) -> (String, Requests) {
        let requests = Requests::default();
        let grpc = |State(requests): State<Requests>, uri: Uri, headers: HeaderMap, body: Bytes| async move {
            requests.lock().push((uri.path().to_owned(), headers, body));
            let trailers = HeaderMap::from_iter([("grpc-status".parse().unwrap(), "0".parse().unwrap())]);
            let frames = [
                Ok::<_, std::convert::Infallible>(http_body::Frame::data(Bytes::from_static(&[0; 5]))),
                Ok(http_body::Frame::trailers(trailers)),
            ];
            let body = http_body_util::StreamBody::new(futures::stream::iter(frames));
            ([("content-type", "application/grpc")], axum::body::Body::new(body)).into_response()
        };
        let http = |State(requests): State<Requests>, uri: Uri, headers: HeaderMap, body: Bytes| async move {
            requests.lock().push((uri.path().to_owned(), headers, body));
            [("content-type", "application/x-protobuf")]
        };
        let router = Router::new().route(GRPC, post(grpc)).route("/v1/traces", post(http));
        let routes = Routes::from(router.with_state(Arc::clone(&requests)));
        let incoming = TcpIncoming::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", incoming.local_addr().unwrap());
        let mut server = Server::builder().accept_http1(true);
        if let Some(tls) = tls {
            server = server.tls_config(tls).unwrap();
        }
        tokio::spawn(server.add_routes(routes).serve_with_incoming(incoming));
        (url, requests)
    }

    fn contains(bytes: &[u8], text: &str) -> bool {
        bytes.windows(text.len()).any(|window| window == text.as_bytes())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn spans_reach_the_collector_with_their_service_and_request() {
        let folder = tempfile::tempdir().unwrap();
        let (certificate, key) = self_signed(&["127.0.0.1"]).unwrap().write(folder.path()).unwrap();
        let identity = Identity::from_pem(read(&certificate).unwrap(), read(&key).unwrap());
        let tls = ServerTlsConfig::new().identity(identity);
        for (tls, protocol, path, compression) in [
            (None, "grpc", GRPC, "none"),
            (None, "http/protobuf", "/v1/traces", ""),
            (None, "grpc", GRPC, "gzip"),
            (None, "http/protobuf", "/v1/traces", "GZIP"),
            (Some(tls.clone()), "grpc", GRPC, "none"),
            (Some(tls), "http/protobuf", "/v1/traces", ""),
        ] {
            let (url, requests) = collector(tls).await;
            let (export, warnings) = environment::read(|name| match name {
                "OTEL_EXPORTER_OTLP_ENDPOINT" => Some(url.clone()),
                "OTEL_EXPORTER_OTLP_PROTOCOL" => Some(protocol.to_owned()),
                "OTEL_EXPORTER_OTLP_CERTIFICATE" => Some(certificate.display().to_string()),
                "OTEL_EXPORTER_OTLP_HEADERS" => Some("x-key=a%20key".to_owned()),
                "OTEL_EXPORTER_OTLP_COMPRESSION" => Some(compression.to_owned()),
                "OTEL_SERVICE_NAME" => Some("skald-test".to_owned()),
                _ => None,
            });
            assert_eq!(warnings, [""; 0]);
            let traces = Traces::start(&export.unwrap()).unwrap();
            let layer = tracing_opentelemetry::layer().with_tracer(traces.tracer());
            tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
                tracing::error_span!("request", request_id = "r-17").in_scope(|| {});
            });
            blocking(move || traces.shutdown()).await.unwrap();
            let requests = std::mem::take(&mut *requests.lock());
            let [(got, headers, body)] = &requests[..] else { panic!("{protocol} to {url}: {requests:?}") };
            assert_eq!((got.as_str(), headers["x-key"].to_str().unwrap()), (path, "a key"), "{url}");
            // A gRPC message is prefixed with a flag and its length.
            let (header, body) =
                if path == GRPC { ("grpc-encoding", &body[5..]) } else { ("content-encoding", &body[..]) };
            let is_gzip = headers.get(header).is_some_and(|value| value == "gzip");
            assert_eq!(is_gzip, compression.eq_ignore_ascii_case("gzip"), "{protocol}");
            let mut unpacked = Vec::new();
            if is_gzip {
                flate2::read::GzDecoder::new(body).read_to_end(&mut unpacked).unwrap();
            }
            let body = if is_gzip { &unpacked } else { body };
            for text in ["skald-test", "request", "r-17"] {
                assert!(contains(body, text), "{protocol} to {url}: {text}");
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn unreadable_certificates_are_named() {
        for protocol in ["grpc", "http/protobuf"] {
            let (export, _) = environment::read(|name| match name {
                "OTEL_EXPORTER_OTLP_ENDPOINT" => Some("https://collector:4317".to_owned()),
                "OTEL_EXPORTER_OTLP_PROTOCOL" => Some(protocol.to_owned()),
                "OTEL_EXPORTER_OTLP_CERTIFICATE" => Some("/nowhere/ca.pem".to_owned()),
                _ => None,
            });
            let invalid = Traces::start(&export.unwrap()).err().unwrap();
            assert!(invalid.starts_with("OTEL_EXPORTER_OTLP_CERTIFICATE (/nowhere/ca.pem): "), "{invalid}");
        }
    }
}
