//! Runs the binary and serves it canned responses.

use std::{
    collections::VecDeque,
    io::{Seek, Write},
    process::Stdio,
    sync::{Arc, Mutex},
};

use axum::{Router, body::Bytes, extract::Request, http::StatusCode, response::Response};
use tokio::{net::TcpListener, process::Command};

/// Output and exit status of a run.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Run {
    /// The JSON lines of stdout, each of which must be an object.
    pub(crate) fn records(&self) -> Vec<serde_json::Value> {
        let parse = |line| serde_json::from_str::<serde_json::Value>(line).ok().filter(serde_json::Value::is_object);
        self.stdout.lines().map(|line| parse(line).unwrap_or_else(|| panic!("no JSON lines: {self:?}"))).collect()
    }
}

/// A command for the binary, with a cleared environment.
pub(crate) fn command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_skaldctl"));
    command.args(args).env_clear().env("TZ", "UTC").kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs `command` to its end with `input` on stdin.
pub(crate) async fn finish(mut command: Command, input: &[u8]) -> Run {
    // A file makes all input available at once. Late input could end up in a separate request.
    let mut stdin = tempfile::tempfile().unwrap();
    stdin.write_all(input).unwrap();
    stdin.rewind().unwrap();
    let output = command.stdin(stdin).output().await.unwrap();
    Run {
        code: output.status.code(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

/// A request as the server saw it.
#[derive(Clone, Debug)]
pub(crate) struct Received {
    /// Path and query string, not decoded.
    pub(crate) uri: String,
    pub(crate) headers: axum::http::HeaderMap,
    pub(crate) body: Bytes,
}

/// A server that returns canned responses in order.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) addr: String,
    received: Arc<Mutex<Vec<Received>>>,
}

impl Server {
    /// Serves `responses` in order, and then status 410.
    pub(crate) async fn start(responses: impl IntoIterator<Item = (u16, &'static str)>) -> Self {
        let responses: Arc<Mutex<VecDeque<_>>> = Arc::new(Mutex::new(responses.into_iter().collect()));
        let received: Arc<Mutex<Vec<Received>>> = Arc::default();
        let record = received.clone();
        let app = Router::new().fallback(move |request: Request| {
            let (responses, record) = (responses.clone(), record.clone());
            async move {
                let (parts, body) = request.into_parts();
                let body = axum::body::to_bytes(body, 1 << 30).await.unwrap();
                record.lock().unwrap().push(Received { uri: parts.uri.to_string(), headers: parts.headers, body });
                let (status, text) = responses.lock().unwrap().pop_front().unwrap_or((410, "no answer left"));
                let status = StatusCode::from_u16(status).unwrap();
                Response::builder()
                    .status(status)
                    .header("retry-after", "0")
                    .header("location", "/login")
                    .body(axum::body::Body::from(text))
                    .unwrap()
            }
        });
        Self { addr: serve(app).await, received }
    }

    /// Requests received so far.
    pub(crate) fn received(&self) -> Vec<Received> {
        self.received.lock().unwrap().clone()
    }

    /// Runs the binary with `args` against this server.
    pub(crate) async fn run(&self, args: &[&str], input: &[u8]) -> Run {
        let mut command = command(args);
        command.env("SKALD_ADDR", &self.addr);
        finish(command, input).await
    }
}

/// Serves `app` on a free port until the test ends, and returns its address.
pub(crate) async fn serve(app: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    addr
}
