//! Sending of response bodies, with memory accounting and a write timeout.

use std::{io, pin::pin, time::Duration};

use axum::{body::Body, http::StatusCode};
use bytes::Bytes;
use futures::{StreamExt, stream};
use skald_logql::Budget;
use skald_server::{AuditLine, Workers, query_text};
use tokio::sync::mpsc;

use super::response::StreamsBody;
use crate::{error::QueryError, log_query::Export};

/// Time for which a client may stall a long response, as in Loki (`server.http_server_write_timeout`). Its lines stay
/// in memory until then.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The same for an export, whose client may store the lines as it goes.
const EXPORT_WRITE_TIMEOUT: Duration = Duration::from_secs(300);

/// Number of pieces encoded ahead of the client.
const PIECES_AHEAD: usize = 1;

/// Time for the last line of a failed export to leave the server's buffers, which the abort discards.
const LAST_LINE_DELAY: Duration = Duration::from_millis(250);

/// Sender of the pieces of a body. `None` ends it, and dropping the sender before that aborts it.
type Pieces = mpsc::Sender<Option<Vec<u8>>>;

/// Body of a successful response.
pub(crate) enum ResponseBody {
    Whole(Bytes),
    /// Log lines: the first piece, and the encoder for the rest.
    Lines(Vec<u8>, Box<StreamsBody>),
    /// The first piece, and the reader of the rest.
    Export(Vec<u8>, Box<Export>),
}

impl ResponseBody {
    /// Converts to an HTTP body, which is charged to `memory` until it is sent. The request's other memory must be
    /// freed by now. An export runs until it ends or is `interrupted`, and only then writes its `audit` line.
    pub(crate) fn into_body(
        self,
        memory: Budget,
        workers: &Workers,
        interrupted: impl Future<Output = QueryError> + Send + 'static,
        audit: Option<AuditLine>,
    ) -> Body {
        if let Some(share) = memory.share() {
            share.settle();
        }
        match self {
            Self::Whole(bytes) => {
                if let Some(share) = memory.share() {
                    share.force_hold(bytes.len() as u64);
                }
                Body::from(Bytes::from_owner(ChargedBytes(bytes, memory)))
            }
            Self::Lines(first, rest) => in_pieces(first, rest, memory, workers.clone()),
            Self::Export(first, rest) => exporting(first, rest, interrupted, audit),
        }
    }
}

/// Bytes that stay charged to a budget until they are dropped.
struct ChargedBytes(Bytes, #[expect(dead_code, reason = "only kept to be dropped with the bytes")] Budget);

impl AsRef<[u8]> for ChargedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// Encodes and sends the body piece by piece. If the client disconnects or stalls, the body is aborted, so that the
/// client cannot mistake it for a complete one.
fn in_pieces(first: Vec<u8>, mut rest: Box<StreamsBody>, memory: Budget, workers: Workers) -> Body {
    let (sender, pieces) = mpsc::channel::<Option<Vec<u8>>>(PIECES_AHEAD);
    tokio::spawn(async move {
        let _memory = memory;
        let mut piece = Some(first);
        while let Ok(Ok(permit)) = tokio::time::timeout(WRITE_TIMEOUT, sender.reserve()).await {
            let is_end = piece.is_none();
            permit.send(piece);
            if is_end {
                return;
            }
            // This fails during shutdown.
            let Ok(written) = workers.run(move |_| (rest.next(), rest)).await else { return };
            (piece, rest) = written;
        }
    });
    body_of(pieces)
}

/// Sends an export. After an error it sends the cause as the last line, and aborts the body.
fn exporting(
    first: Vec<u8>,
    mut rest: Box<Export>,
    interrupted: impl Future<Output = QueryError> + Send + 'static,
    audit: Option<AuditLine>,
) -> Body {
    let (sender, pieces) = mpsc::channel(PIECES_AHEAD);
    tokio::spawn(async move {
        let result = tokio::select! {
            biased;
            result = send_pieces(first, &mut rest, &sender) => result,
            error = interrupted => Err(error),
            () = sender.closed() => Err(client_gone()),
        };
        let Err(error) = result else { return };
        tracing::warn!(
            status = error.status,
            error = query_text(&error),
            "export failed; the client has received only a part of the lines"
        );
        if sender.send_timeout(Some(rest.format.failure(&error)), WRITE_TIMEOUT).await.is_ok() {
            tokio::time::sleep(LAST_LINE_DELAY).await;
        }
        if let (Some(audit), Ok(status)) = (audit, StatusCode::from_u16(error.status)) {
            audit.set_status(status);
        }
    });
    body_of(pieces)
}

async fn send_pieces(first: Vec<u8>, rest: &mut Export, sender: &Pieces) -> Result<(), QueryError> {
    let send = async |piece| sender.send_timeout(piece, EXPORT_WRITE_TIMEOUT).await.map_err(|_| client_gone());
    let mut piece = Some(first);
    while piece.is_some() {
        let mut sending = pin!(send(piece));
        tokio::select! {
            biased;
            () = rest.give_way() => sending.await?,
            sent = &mut sending => sent?,
        }
        piece = rest.next_piece().await?;
    }
    send(Some(rest.format.ending())).await?;
    send(None).await
}

fn client_gone() -> QueryError {
    QueryError::new(499, "the client has stopped reading")
}

fn body_of(pieces: mpsc::Receiver<Option<Vec<u8>>>) -> Body {
    let pieces = stream::unfold(Some(pieces), |pieces| async move {
        let mut pieces = pieces?;
        match pieces.recv().await {
            Some(Some(piece)) => Some((Ok(Bytes::from(piece)), Some(pieces))),
            Some(None) => None,
            None => Some((Err(io::Error::from(io::ErrorKind::TimedOut)), None)),
        }
    });
    // The compression layer polls once more after the end, which would panic in `unfold`.
    Body::from_stream(pieces.fuse())
}

#[cfg(test)]
mod tests {
    use skald_model::Direction;

    use super::*;
    use crate::{merge::Stats, tests::answer};

    #[tokio::test]
    async fn long_body_can_be_polled_after_its_end() {
        let line = "x".repeat(1 << 20);
        let rows: Vec<(&str, i64, &str, &[_])> = (0..4).rev().map(|t| ("x", t, line.as_str(), &[] as &[_])).collect();
        let parts = vec![answer("{app=\"x\"}", Direction::Backward, &rows)];
        let mut rest = Box::new(StreamsBody::new(parts, Direction::Backward, false, Stats::default()));
        let first = rest.next().unwrap();
        let mut body = in_pieces(first, rest, Budget::unlimited(), Workers::for_each_core()).into_data_stream();
        let mut bytes = 0;
        while let Some(piece) = body.next().await {
            bytes += piece.unwrap().len();
        }
        assert!(bytes > 4 * line.len(), "{bytes}");
        assert!(body.next().await.is_none());
    }
}
