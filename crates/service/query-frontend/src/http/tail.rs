//! Proxy for live tails, which relays messages between a client and a querier's websocket.
//!
//! The querier is dialled first, so its rejection reaches the client with the same status and text. After that its
//! messages, pings and close frame are forwarded unchanged. If the querier disconnects without a close frame, the
//! client's connection ends likewise, and the client reconnects to another querier.
//!
//! Each tail buffers one message, and reads the next only after the client has accepted it. A slow client thus applies
//! backpressure to its querier.

mod upstream;

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    extract::{
        State,
        ws::{self, rejection::WebSocketUpgradeRejection},
    },
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, header},
    response::{IntoResponse, Response},
    routing::get,
};
use futures::{SinkExt, StreamExt};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use skald_access::Bound;
use skald_config::LimitsHandle;
use skald_http_formats::params::Params;
use skald_logql::syntax::ast::Stage;
use skald_memory::{Memory, Owner, Part};
use skald_server::{
    ApiError, Bounded, Dialer, Duplex, ORG_ID, REQUEST_ID, TRACEPARENT, TailClient, TailEnd, TailHandshake, Workers,
    current_request_id, current_traceparent, query_text,
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{self, client::IntoClientRequest, protocol::WebSocketConfig},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use upstream::{READ_BYTES, ReadBuffer};

/// Timeout for a querier to accept a tail, which only involves checking parameters.
const DIAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Queriers ping every second, so one that is silent for this long hangs. The client could not tell, because the
/// frontend answers its pings.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum size of a querier's message: a line far above the default of `max_line_size`, with every byte escaped.
const MESSAGE_BYTES_MAX: usize = 256 << 20;

/// Time that a stopping frontend waits for its clients to read their last lines.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Request headers that are specific to the client's connection. All others are forwarded to the querier.
const CONNECTION_HEADERS: [HeaderName; 13] = [
    header::HOST,
    // With the querier's host, the request would look cross-origin.
    header::ORIGIN,
    header::CONNECTION,
    header::UPGRADE,
    header::CONTENT_LENGTH,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::SEC_WEBSOCKET_KEY,
    header::SEC_WEBSOCKET_VERSION,
    header::SEC_WEBSOCKET_EXTENSIONS,
    header::SEC_WEBSOCKET_PROTOCOL,
    HeaderName::from_static("keep-alive"),
];

/// Bytes to escape in parameters. `_` is exempt because queriers match `categorize_labels` literally.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_');

type Querier = WebSocketStream<Box<dyn Duplex>>;

/// State shared by all tails.
pub(crate) struct TailProxy {
    /// `ws://host:port/prefix`, or `wss://`; `None`: nothing is configured.
    queriers: Option<String>,
    limits: LimitsHandle,
    dialer: Dialer,
    workers: Workers,
    memory: Memory,
    shutdown: CancellationToken,
    tails: TaskTracker,
}

impl TailProxy {
    /// Creates a proxy. `url` is the value of `frontend.tail_proxy_url`.
    pub(crate) fn new(url: &str, limits: LimitsHandle, dialer: Dialer, workers: Workers, memory: Memory) -> Self {
        let queriers = url.strip_prefix("http").map(|rest| format!("ws{}", rest.trim_end_matches('/')));
        Self {
            queriers,
            limits,
            dialer,
            workers,
            memory,
            shutdown: CancellationToken::new(),
            tails: TaskTracker::new(),
        }
    }

    /// Ends all tails and rejects new ones.
    pub(crate) async fn shutdown(&self) {
        self.shutdown.cancel();
        self.tails.close();
        if tokio::time::timeout(CLOSE_TIMEOUT, self.tails.wait()).await.is_err() {
            tracing::debug!("clients of live tails did not take their last lines");
        }
    }
}

/// The routes of live tail.
pub(crate) fn tail_router(proxy: Arc<TailProxy>) -> Router {
    Router::new().route("/loki/api/v1/tail", get(tail)).route("/api/prom/tail", get(tail)).with_state(proxy)
}

async fn tail(
    State(proxy): State<Arc<TailProxy>>,
    Bounded(tenant, bound): Bounded,
    mut headers: HeaderMap,
    uri: Uri,
    handshake: Result<TailHandshake, WebSocketUpgradeRejection>,
) -> Response {
    let Some(queriers) = &proxy.queriers else {
        let text = "live tail is not set up here: set frontend.tail_proxy_url to the queriers, such as \
                    http://querier:3100, or connect to a querier";
        return ApiError::query(StatusCode::NOT_IMPLEMENTED, text).into_response();
    };
    let handshake = match handshake {
        Ok(handshake) => handshake,
        Err(rejection) => return rejection.into_response(),
    };
    if proxy.shutdown.is_cancelled() {
        return ApiError::query(StatusCode::SERVICE_UNAVAILABLE, "server is shutting down").into_response();
    }
    let filters =
        bound.on_metadata(&proxy.limits.for_tenant(&tenant).demote_labels).cloned().map(Stage::from).collect();
    let path = match bounded_path(&proxy.workers, uri, bound, filters).await {
        Ok(path) => path,
        Err(reason) => return ApiError::query(StatusCode::BAD_REQUEST, reason).into_response(),
    };
    // A user with one tenant may omit the header, but the querier may have no users configured.
    if let Ok(tenant) = HeaderValue::from_str(tenant.as_str()) {
        headers.insert(ORG_ID, tenant);
    }
    let buffer = match ReadBuffer::reserve(proxy.memory.share_for(Part::Tails, Owner::named(&tenant))) {
        Ok(buffer) => buffer,
        Err(shortage) => return handshake.refuse(&shortage.to_string()),
    };
    let querier = match dial(&proxy.dialer, &format!("{queriers}{path}"), &headers, &buffer).await {
        Ok(querier) => querier,
        Err(rejection) => return rejection,
    };
    let (shutdown, counted) = (proxy.shutdown.clone(), proxy.tails.token());
    handshake.accept(move |client| async move {
        relay(client, querier, &buffer, &shutdown).await;
        drop(counted);
    })
}

/// Returns the path and the parameters for the querier. The bound is added to the query, because the querier may have no
/// users configured. `filters` are those of the bound's matchers on metadata. The matchers stay, because the querier checks
/// the selector.
async fn bounded_path(workers: &Workers, uri: Uri, bound: Bound, filters: Vec<Stage>) -> Result<String, String> {
    let params = Params::parse("", uri.query().unwrap_or(""))?;
    if bound.is_open() && !skald_logql::syntax::may_have_alias(params.get("query")) {
        return Ok(uri.path_and_query().map_or("", |path| path.as_str()).to_owned());
    }
    let rewriting = workers.run(move |_| {
        let written = params.get("query");
        let mut expr =
            skald_logql::parse_log_selector(written).map_err(|error| error.with_hint(written).to_string())?;
        expr.stages.splice(..0, filters);
        bound.apply_to(&mut expr);
        let query = expr.to_string();
        let pairs = params.iter().filter(|(name, _)| *name != "query").chain([("query", query.as_str())]);
        let pairs: Vec<_> = pairs
            .map(|(name, value)| {
                format!("{}={}", utf8_percent_encode(name, ESCAPED), utf8_percent_encode(value, ESCAPED))
            })
            .collect();
        Ok(format!("{}?{}", uri.path(), pairs.join("&")))
    });
    rewriting.await.map_err(|error| error.to_string())?
}

/// Opens a tail at a querier. On failure, returns the response for the client.
async fn dial(dialer: &Dialer, url: &str, headers: &HeaderMap, buffer: &Arc<ReadBuffer>) -> Result<Querier, Response> {
    let unreachable = |error: &dyn std::fmt::Display| {
        // The parameters hold the query.
        let url = url.split_once('?').map_or(url, |(address, _)| address);
        tracing::warn!(
            url,
            error = query_text(error),
            "cannot open a live tail at a querier, see frontend.tail_proxy_url"
        );
        let text = format!("cannot reach a querier for the live tail: {error}");
        ApiError::query(StatusCode::BAD_GATEWAY, text).into_response()
    };
    let mut request = url.into_client_request().map_err(|error| unreachable(&error))?;
    for (name, value) in headers.iter().filter(|(name, _)| !CONNECTION_HEADERS.contains(name)) {
        request.headers_mut().append(name, value.clone());
    }
    for (name, value) in [(REQUEST_ID, current_request_id()), (TRACEPARENT, current_traceparent())] {
        if let Some(value) = value.and_then(|value| HeaderValue::from_str(&value).ok()) {
            request.headers_mut().insert(name, value);
        }
    }
    request.headers_mut().extend(dialer.cluster_headers());
    let bounds = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX));
    let dialled = async {
        let stream = buffer.cover(dialer.connect(request.uri()).await?);
        tokio_tungstenite::client_async_with_config(request, stream, Some(bounds)).await
    };
    match tokio::time::timeout(DIAL_TIMEOUT, dialled).await {
        Ok(Ok((querier, _))) => Ok(querier),
        // Forward the querier's rejection to the client.
        Ok(Err(tungstenite::Error::Http(response))) => {
            let (parts, body) = response.into_parts();
            let mut rejection = (parts.status, body.unwrap_or_default()).into_response();
            if let Some(content_type) = parts.headers.get(header::CONTENT_TYPE) {
                rejection.headers_mut().insert(header::CONTENT_TYPE, content_type.clone());
            }
            Err(rejection)
        }
        Ok(Err(error)) => Err(unreachable(&error)),
        Err(_) => Err(unreachable(&format!("no answer within {DIAL_TIMEOUT:?}"))),
    }
}

/// Relays messages until either side ends.
async fn relay(mut client: TailClient, mut querier: Querier, buffer: &ReadBuffer, shutdown: &CancellationToken) {
    let end = loop {
        // Cancel safety: each branch handles the message that it has read.
        let message = tokio::select! {
            message = tokio::time::timeout(SILENCE_TIMEOUT, querier.next()) => message,
            end = &mut client.ended => break end,
            () = shutdown.cancelled() => break TailEnd::Reconnect,
        };
        if let Some(shortage) = buffer.shortage() {
            break TailEnd::with_reason(&shortage.to_string());
        }
        buffer.end_message();
        // If the querier has disconnected or hangs, the client continues at another one.
        let Ok(Some(Ok(message))) = message else { break TailEnd::Reconnect };
        let message = match for_client(message) {
            Some(close @ ws::Message::Close(_)) => break TailEnd::Close(close),
            Some(message) => message,
            None => continue,
        };
        // A stalled client must not block shutdown.
        tokio::select! {
            sent = client.sink.send(message) => if sent.is_err() { break TailEnd::ClientClosed },
            end = &mut client.ended => break end,
            () = shutdown.cancelled() => break TailEnd::Reconnect,
        }
    };
    end.send(&mut client.sink).await;
    drop(client);
    let _ = querier.close(None).await;
}

/// Converts a querier's message for the client. Returns `None` for messages that concern only the upstream connection.
fn for_client(message: tungstenite::Message) -> Option<ws::Message> {
    Some(match message {
        tungstenite::Message::Text(text) => ws::Message::Text(bytes::Bytes::from(text).try_into().ok()?),
        tungstenite::Message::Binary(bytes) => ws::Message::Binary(bytes),
        tungstenite::Message::Ping(bytes) => ws::Message::Ping(bytes),
        tungstenite::Message::Close(frame) => {
            ws::Message::Close(frame.map(|f| ws::CloseFrame { code: f.code.into(), reason: f.reason.as_str().into() }))
        }
        tungstenite::Message::Pong(_) | tungstenite::Message::Frame(_) => return None,
    })
}
