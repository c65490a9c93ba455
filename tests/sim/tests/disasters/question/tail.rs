//! A short live tail, over a connection in memory.

use std::time::Duration;

use anyhow::Result;
use axum::http::StatusCode;
use futures::StreamExt;
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use tokio_tungstenite::tungstenite::{Error, Message, client::IntoClientRequest};

use super::{Refusal, ask::lines};
use crate::http::{Parameters, Server};

/// Time to follow the tail after its first message. With a cursor, there is one even without lines.
const FOLLOWED: Duration = Duration::from_secs(1);

const BUFFER_BYTES: usize = 1 << 20;

/// Returns the lines that a tail sends. It begins with all stored lines from `start` on.
pub(super) async fn follow(server: &Server, tenant: &str, query: &str, start: i64) -> Result<Vec<(String, u64)>> {
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    let service = TowerToHyperService::new(server.routes.clone());
    tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(far), service).with_upgrades());

    let parameters =
        Parameters::default().with("query", query).with("start", start).with("limit", 5000).with("cursor", "new");
    let mut request = format!("ws://querier/loki/api/v1/tail?{parameters}").into_client_request()?;
    request.headers_mut().insert("X-Scope-OrgID", tenant.parse()?);
    let (mut socket, _) = match tokio_tungstenite::client_async(request, near).await {
        Err(Error::Http(response)) => {
            let text = String::from_utf8_lossy(response.body().as_deref().unwrap_or_default()).into_owned();
            return Err(Refusal { status: response.status(), text }.into());
        }
        connected => connected?,
    };

    let mut all = Vec::new();
    let mut end = None;
    loop {
        let next = match end {
            Some(end) => timeout_at(end, socket.next()).await.unwrap_or(None),
            None => socket.next().await,
        };
        match next.transpose()? {
            None => return Ok(all),
            Some(Message::Text(text)) => {
                all.extend(lines(&serde_json::from_str::<Value>(&text)?["streams"])?);
                end.get_or_insert(Instant::now() + FOLLOWED);
            }
            Some(Message::Close(frame)) => {
                return Err(Refusal { status: StatusCode::INTERNAL_SERVER_ERROR, text: format!("{frame:?}") }.into());
            }
            Some(_) => {}
        }
    }
}
