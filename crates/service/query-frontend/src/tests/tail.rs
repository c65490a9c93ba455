//! Live tails through a frontend, with a fake querier.

use std::assert_matches;

use axum::{
    Router,
    extract::{
        State, WebSocketUpgrade,
        ws::{CloseFrame, Message, WebSocket},
    },
    http::{HeaderMap, StatusCode, Uri},
    response::{IntoResponse, Response},
    routing::any,
};
use futures::{SinkExt, StreamExt};
use skald_runtime::Clock;
use tokio::{net::TcpListener, sync::mpsc};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream,
    tungstenite::{self, client::IntoClientRequest},
};

use super::*;

type Socket = WebSocketStream<MaybeTlsStream<tokio::net::TcpStream>>;

/// The request of a tail as the querier received it, and the querier's socket.
type Accepted = (Uri, HeaderMap, WebSocket);

async fn listen(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    address.to_string()
}

/// Starts a querier that accepts all tails except those of the tenant `refused`.
async fn querier() -> (String, mpsc::Receiver<Accepted>) {
    async fn accept(
        State(accepted): State<mpsc::Sender<Accepted>>,
        uri: Uri,
        headers: HeaderMap,
        upgrade: WebSocketUpgrade,
    ) -> Response {
        if headers["x-scope-orgid"] == "refused" {
            return (StatusCode::BAD_REQUEST, "parse error : unexpected end").into_response();
        }
        upgrade.on_upgrade(async move |socket| accepted.send((uri, headers, socket)).await.unwrap())
    }
    let (sender, accepted) = mpsc::channel(1);
    (listen(Router::new().fallback(any(accept)).with_state(sender)).await, accepted)
}

/// Starts a frontend with `tail_proxy_url` and returns its address.
async fn frontend(tail_proxy_url: &str) -> (String, Arc<QueryFrontend>) {
    let frontend = QueryFrontend::start(QueryFrontendParts {
        spare_schedulers: Arc::new(Vec::new),
        gateways: Arc::new(Vec::new),
        schedulers: Arc::new(Vec::new),
        limits: LimitsHandle::default(),
        cache: None,
        workers: Workers::new(2),
        rulers: Default::default(),
        max_retries: 0,
        history_age: None,
        align_queries_with_step: false,
        log_queries_longer_than: std::time::Duration::ZERO,
        tail_proxy_url: tail_proxy_url.to_owned(),
        dialer: skald_server::Dialer::default(),
        memory: Memory::unlimited(),
        clock: Clock::fixed(NOW),
        registry: &mut Registry::default(),
    });
    (listen(frontend.tail_router()).await, frontend)
}

/// Opens a tail. Returns the status and body if it is rejected.
async fn connect(address: &str, tenant: &str) -> Result<Socket, (u16, String)> {
    let uri = format!("ws://{address}/loki/api/v1/tail?query=%7Ba%3D%22b%22%7D&limit=7");
    let mut request = uri.into_client_request().unwrap();
    request.headers_mut().insert("x-scope-orgid", tenant.parse().unwrap());
    request.headers_mut().insert("x-loki-response-encoding-flags", "categorize-labels".parse().unwrap());
    match tokio_tungstenite::connect_async(request).await {
        Ok((socket, _)) => Ok(socket),
        Err(tungstenite::Error::Http(answer)) => {
            let body = answer.body().clone().unwrap_or_default();
            Err((answer.status().as_u16(), String::from_utf8(body).unwrap()))
        }
        Err(other) => panic!("{other}"),
    }
}

/// Returns the close code and reason that a client sees. Clients report a missing close frame as 1006.
async fn end(socket: &mut Socket) -> (u16, String) {
    use std::io::ErrorKind::ConnectionReset;
    use tungstenite::{Error, Message, error::ProtocolError::ResetWithoutClosingHandshake};
    loop {
        match socket.next().await {
            Some(Ok(Message::Close(Some(frame)))) => return (frame.code.into(), frame.reason.to_string()),
            Some(Ok(Message::Close(None))) => return (1005, String::new()),
            Some(Ok(_)) => {}
            Some(Err(Error::Protocol(ResetWithoutClosingHandshake))) => return (1006, String::new()),
            // The test server does not wait for the client's last messages, such as a pong.
            Some(Err(Error::Io(error))) if error.kind() == ConnectionReset => return (1006, String::new()),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn a_tail_is_passed_on_as_it_is() {
    let (address, mut accepted) = querier().await;
    let (address, _frontend) = frontend(&format!("http://{address}/prefix/")).await;
    let mut client = connect(&address, "t").await.unwrap();
    let (uri, headers, mut querier) = accepted.recv().await.unwrap();
    assert_eq!(uri, "/prefix/loki/api/v1/tail?query=%7Ba%3D%22b%22%7D&limit=7");
    assert_eq!(headers["x-scope-orgid"], "t");
    assert_eq!(headers["x-loki-response-encoding-flags"], "categorize-labels");

    querier.send(Message::Ping(bytes::Bytes::from_static(b"p"))).await.unwrap();
    querier.send(Message::Text("one".into())).await.unwrap();
    querier.send(Message::Text("two".into())).await.unwrap();
    let frame = CloseFrame { code: 1011, reason: "all ingesters closed the connection".into() };
    querier.send(Message::Close(Some(frame))).await.unwrap();
    assert_matches!(client.next().await, Some(Ok(tungstenite::Message::Ping(p))) if &*p == b"p");
    for line in ["one", "two"] {
        assert_eq!(client.next().await.unwrap().unwrap().to_text().unwrap(), line);
    }
    assert_eq!(end(&mut client).await, (1011, "all ingesters closed the connection".into()));
}

#[tokio::test]
async fn a_tail_is_passed_on_as_events() {
    let (address, mut accepted) = querier().await;
    let (_, frontend) = frontend(&format!("http://{address}")).await;
    let request = axum::http::Request::get("/loki/api/v1/tail").header("x-scope-orgid", "t");
    let request = request.header("accept", "text/event-stream").body(axum::body::Body::empty()).unwrap();
    let response = tower::ServiceExt::oneshot(frontend.tail_router(), request).await.unwrap();
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    let (_, _, mut querier) = accepted.recv().await.unwrap();
    querier.send(Message::Ping(bytes::Bytes::new())).await.unwrap();
    querier.send(Message::Text("{}".into())).await.unwrap();
    querier.send(Message::Close(Some(CloseFrame { code: 1011, reason: "it\nfailed".into() }))).await.unwrap();
    let body = axum::body::to_bytes(response.into_body(), 1 << 10).await.unwrap();
    assert_eq!(body, ":\n\ndata: {}\n\nevent: close\ndata: it failed\n\n");
}

#[tokio::test]
async fn the_client_of_a_hanging_querier_reconnects() {
    let (address, mut accepted) = querier().await;
    let (address, _frontend) = frontend(&format!("http://{address}")).await;
    let mut client = connect(&address, "t").await.unwrap();
    let _silent = accepted.recv().await.unwrap();
    tokio::time::pause();
    assert_eq!(end(&mut client).await, (1006, String::new()));
}

#[tokio::test]
async fn tails_end_on_either_side() {
    let (address, mut accepted) = querier().await;
    let (address, frontend) = frontend(&format!("http://{address}")).await;

    let mut client = connect(&address, "t").await.unwrap();
    let (_, _, mut querier) = accepted.recv().await.unwrap();
    client.send(tungstenite::Message::Text("ignored".into())).await.unwrap();
    client.close(None).await.unwrap();
    while let Some(Ok(message)) = querier.recv().await {
        assert_matches!(message, Message::Close(_) | Message::Pong(_));
    }

    let mut client = connect(&address, "t").await.unwrap();
    let (_, _, querier) = accepted.recv().await.unwrap();
    drop(querier);
    assert_eq!(end(&mut client).await, (1006, String::new()));

    let mut client = connect(&address, "t").await.unwrap();
    let (_, _, _querier) = accepted.recv().await.unwrap();
    let (end, ()) = tokio::join!(end(&mut client), frontend.shutdown());
    assert_eq!(end, (1006, String::new()));
    assert_eq!(connect(&address, "t").await.unwrap_err(), (503, "server is shutting down".into()));
}

#[tokio::test]
async fn rejections_give_a_reason() {
    let (address, _accepted) = querier().await;
    let (proxying, _frontend) = frontend(&format!("http://{address}")).await;
    let refused = connect(&proxying, "refused").await.unwrap_err();
    assert_eq!(refused, (400, "parse error : unexpected end".into()));

    let (unset, _frontend) = frontend("").await;
    let (status, text) = connect(&unset, "t").await.unwrap_err();
    assert_eq!(status, 501);
    assert!(text.contains("set frontend.tail_proxy_url to the queriers"), "{text}");

    // Port 1 is unused and never assigned as an ephemeral port.
    let (dead, _frontend) = frontend("http://127.0.0.1:1").await;
    let (status, text) = connect(&dead, "t").await.unwrap_err();
    assert_eq!(status, 502);
    assert!(text.starts_with("cannot reach a querier for the live tail: "), "{text}");
}
