//! Tests of `tail`, including reconnection.

use std::sync::{Arc, Mutex};

use axum::{
    Router,
    extract::{
        WebSocketUpgrade,
        ws::{CloseFrame, Message, WebSocket},
    },
    http::Uri,
    response::{IntoResponse, Response},
    routing::any,
};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};

use crate::support::{command, finish, serve};

const FIRST: &str = r#"{"streams":[{"stream":{"app":"a"},"values":[["1700000001000000000","one"]]},
    {"stream":{"app":"bb"},"values":[["1700000002000000000","two"]]}],"cursor":"1_2_3"}"#;
const SECOND: &str = r#"{"streams":[{"stream":{"app":"bb"},"values":[["1700000002000000000","two"],["1700000003000000000","three"]]}],
    "dropped_entries":[{"timestamp":"1700000002500000000","labels":{"app":"x"}}],"dropped_count":7}"#;

/// Serves `FIRST` on the first connection and `SECOND` on the second, closing each. Rejects later connections.
async fn server() -> (String, Arc<Mutex<Vec<String>>>) {
    let received: Arc<Mutex<Vec<String>>> = Arc::default();
    let record = received.clone();
    let handler = move |uri: Uri, upgrade: WebSocketUpgrade| {
        let record = record.clone();
        async move {
            let number = {
                let mut received = record.lock().unwrap();
                received.push(uri.to_string());
                received.len()
            };
            match number {
                1 => upgrade.on_upgrade(|socket| talk(socket, FIRST, "reached tail max duration limit")),
                2 => upgrade.on_upgrade(|socket| talk(socket, SECOND, "all ingesters closed the connection")),
                _ => reject(),
            }
        }
    };
    let app = Router::new().route("/loki/api/v1/tail", any(handler));
    (serve(app).await, received)
}

fn reject() -> Response {
    (axum::http::StatusCode::BAD_REQUEST, "parse error : unexpected end").into_response()
}

async fn talk(mut socket: WebSocket, text: &'static str, reason: &'static str) {
    socket.send(Message::Ping("x".into())).await.unwrap();
    socket.send(Message::Text(text.into())).await.unwrap();
    socket.send(Message::Close(Some(CloseFrame { code: 1011, reason: reason.into() }))).await.unwrap();
    // Closing a socket with an unread pong resets the connection, and the client may then miss the close frame.
    while let Some(Ok(_)) = socket.recv().await {}
}

#[tokio::test]
async fn tail_resumes_after_a_reconnection() {
    let (addr, received) = server().await;
    let run =
        finish(command(&["tail", "{app=~\".+\"}", "--from", "1700000000", "--limit", "5", "--addr", &addr]), b"").await;
    assert_eq!(
        run.stdout,
        "2023-11-14T22:13:21.000Z {app=\"a\"}  one\n\
         2023-11-14T22:13:22.000Z {app=\"bb\"} two\n\
         2023-11-14T22:13:23.000Z {app=\"bb\"} three\n"
    );
    assert_eq!(
        run.stderr,
        "the server ended the tail (1011 reached tail max duration limit); reconnecting in 0.5 s\n\
         this server cannot resume a tail, so lines may be missing\n\
         7 lines were dropped, because this tail fell behind; one is of {app=\"x\"} at 2023-11-14T22:13:22.500Z\n\
         the server ended the tail (1011 all ingesters closed the connection); reconnecting in 0.5 s\n\
         error: the server answered 400 Bad Request: parse error : unexpected end\n"
    );
    assert_eq!(run.code, Some(1));
    let query = "/loki/api/v1/tail?query=%7Bapp%3D%7E%22.%2B%22%7D";
    assert_eq!(
        *received.lock().unwrap(),
        [
            format!("{query}&start=1700000000000000000&limit=5&cursor=new"),
            format!("{query}&start=1700000002000000000&limit=1000&cursor=1_2_3"),
            format!("{query}&start=1700000003000000000&limit=1000&cursor=0_1700000003000000000_0"),
        ]
    );
}

#[tokio::test]
async fn lines_are_printed_at_once_and_an_interrupt_exits_cleanly() {
    let hold = |upgrade: WebSocketUpgrade| async {
        upgrade.on_upgrade(|mut socket| async move {
            socket.send(Message::Text(FIRST.into())).await.unwrap();
            // Wait until the client disconnects.
            while socket.recv().await.is_some() {}
        })
    };
    let addr = serve(Router::new().route("/loki/api/v1/tail", any(hold))).await;
    let mut child = command(&["query", "-t", "{q=`q`}", "-o", "raw", "--addr", &addr]).spawn().unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    stdout.read_line(&mut line).await.unwrap();
    stdout.read_line(&mut line).await.unwrap();
    assert_eq!(line, "one\ntwo\n");
    let interrupt = tokio::process::Command::new("kill").args(["-INT", &child.id().unwrap().to_string()]).status();
    assert!(interrupt.await.unwrap().success());
    assert!(child.wait().await.unwrap().success());
    let mut stderr = String::new();
    child.stderr.take().unwrap().read_to_string(&mut stderr).await.unwrap();
    assert_eq!(stderr, "");
}

#[tokio::test]
async fn a_server_without_tail_is_an_error_at_once() {
    let addr = serve(Router::new()).await;
    let run = finish(command(&["tail", "{q=`q`}", "--addr", &addr]), b"").await;
    assert_eq!(run.code, Some(1));
    assert!(run.stderr.starts_with("error: the server answered 404 Not Found"), "{run:?}");
}
