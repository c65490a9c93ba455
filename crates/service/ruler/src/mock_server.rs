//! An HTTP server for tests. It records requests and sends the configured responses, then 200.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Bytes,
    extract::State,
    http::{HeaderMap, HeaderName, Method, StatusCode, Uri, header},
};
use parking_lot::Mutex;

/// Timeout for every wait. Waits take seconds unless something is broken.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(2);

/// Waits until `probe` returns a value.
pub(crate) async fn wait_for<T>(description: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let found = async {
        loop {
            if let Some(found) = probe() {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, found).await.unwrap_or_else(|_| panic!("no {description}"))
}

/// A local address that refuses connections for as long as the returned socket lives.
pub(crate) fn closed_port() -> (tokio::net::TcpSocket, std::net::SocketAddr) {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    (socket, address)
}

/// A recorded request.
pub(crate) struct ReceivedRequest {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// A status and an optional header.
type MockResponse = (u16, Option<(HeaderName, String)>);

#[derive(Default)]
struct ServerState {
    responses: Mutex<VecDeque<MockResponse>>,
    requests: Mutex<Vec<ReceivedRequest>>,
}

/// The running server.
pub(crate) struct MockServer {
    pub(crate) url: String,
    state: Arc<ServerState>,
}

impl MockServer {
    pub(crate) async fn start(statuses: &[u16]) -> Self {
        Self::responding(statuses.iter().map(|status| (*status, None))).await
    }

    /// Starts a server that redirects the first request.
    pub(crate) async fn redirecting(status: u16, to: &str) -> Self {
        Self::responding([(status, Some((header::LOCATION, to.to_owned())))]).await
    }

    pub(crate) async fn responding(responses: impl IntoIterator<Item = MockResponse>) -> Self {
        let state =
            Arc::new(ServerState { responses: Mutex::new(responses.into_iter().collect()), ..ServerState::default() });
        let handler = async |State(state): State<Arc<ServerState>>, method, uri: Uri, headers, body| {
            state.requests.lock().push(ReceivedRequest { method, path: uri.path().to_owned(), headers, body });
            let (status, header) = state.responses.lock().pop_front().unwrap_or((200, None));
            (StatusCode::from_u16(status).unwrap(), HeaderMap::from_iter(header.map(|(n, v)| (n, v.parse().unwrap()))))
        };
        let router = Router::new().fallback(handler).with_state(Arc::clone(&state));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url, state }
    }

    /// Returns the requests received since the last call.
    pub(crate) fn requests(&self) -> Vec<ReceivedRequest> {
        std::mem::take(&mut self.state.requests.lock())
    }
}
