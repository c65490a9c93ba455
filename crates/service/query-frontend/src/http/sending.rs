//! Sending of response bodies, with memory accounting and a write timeout.

use std::{io, pin::pin, time::Duration};

use axum::{body::Body, http::StatusCode};
use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream};
use skald_logql::Budget;
use skald_memory::Shortage;
use skald_server::{AuditLine, Workers, query_text};
use tokio::sync::mpsc;

use super::response::StreamsBody;
use crate::{
    error::QueryError,
    log_query::{Export, Format, SeriesTable},
};

/// Time for which a client may stall a long response, as in Loki (`server.http_server_write_timeout`). Its lines stay
/// in memory until then.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The same for an export, whose client may store the lines as it goes.
const EXPORT_WRITE_TIMEOUT: Duration = Duration::from_mins(5);

/// Time for which a client may stall a response that has been evicted. A client that reads gets the whole response.
const EVICTED_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// A longer body is sent in pieces. The server cannot release a body that it has taken, even if the client stalls.
const WHOLE_BYTES_MAX: usize = 1 << 20;
const PIECE_BYTES: usize = 256 << 10;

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
    /// The export of a metric query: the first piece, and the encoder for the rest.
    Series(Vec<u8>, Box<SeriesTable>),
}

impl ResponseBody {
    /// Returns the headers of an export. Other bodies are JSON.
    pub(super) fn download_headers(&self) -> Option<[(&'static str, &'static str); 3]> {
        match self {
            Self::Whole(_) | Self::Lines(..) => None,
            Self::Export(_, export) => Some(Format::headers(export.format.syntax())),
            Self::Series(_, table) => Some(Format::headers(Some(table.syntax))),
        }
    }

    /// Converts to an HTTP body, which is charged to `memory` until it is sent. The request's other memory must be
    /// freed by now. An export runs until it ends or is `interrupted`, and only then writes its `audit` line.
    pub(crate) fn into_body(
        self,
        memory: Budget,
        workers: &Workers,
        interrupted: impl Future<Output = QueryError> + Send + 'static,
        audit: Option<AuditLine>,
    ) -> Body {
        if let (Self::Whole(bytes), Some(share)) = (&self, memory.share()) {
            share.force_hold(bytes.len() as u64);
        }
        match self {
            Self::Whole(bytes) if bytes.len() > WHOLE_BYTES_MAX => {
                let first = bytes[..PIECE_BYTES].to_vec();
                let starts = (PIECE_BYTES..bytes.len()).step_by(PIECE_BYTES);
                let rest = starts.map(move |start| bytes[start..bytes.len().min(start + PIECE_BYTES)].to_vec());
                in_pieces(first, rest, memory, workers.clone())
            }
            Self::Whole(bytes) => {
                memory.share().inspect(|share| share.settle());
                Body::from(Bytes::from_owner(ChargedBytes(bytes, memory)))
            }
            Self::Lines(first, rest) => in_pieces(first, rest, memory, workers.clone()),
            Self::Series(first, rest) => in_pieces(first, rest, memory, workers.clone()),
            Self::Export(first, rest) => {
                memory.share().inspect(|share| share.settle());
                exporting(first, rest, interrupted, audit)
            }
        }
    }
}

/// Waits until the request is evicted because the process is out of memory.
pub(super) async fn out_of_memory(memory: &Budget) -> Shortage {
    match memory.share() {
        Some(share) => share.ended().await,
        None => std::future::pending().await,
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
fn in_pieces(
    first: Vec<u8>,
    mut rest: impl Iterator<Item = Vec<u8>> + Send + 'static,
    memory: Budget,
    workers: Workers,
) -> Body {
    let (sender, pieces) = mpsc::channel::<Option<Vec<u8>>>(PIECES_AHEAD);
    tokio::spawn(async move {
        let mut piece = Some(first);
        loop {
            let permit = tokio::select! {
                biased;
                permit = sender.reserve() => permit.ok(),
                () = stalled(&memory) => None,
            };
            let Some(permit) = permit else { return };
            // The client is reading, so the process must not wait for this memory, and evicts another query.
            if let Some(share) = memory.share()
                && share.ended().now_or_never().is_some()
            {
                share.settle();
            }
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

/// Waits for as long as a client may stall a response that is charged to `memory`.
async fn stalled(memory: &Budget) {
    tokio::time::sleep(EVICTED_WRITE_TIMEOUT).await;
    // The client has run out of time with either result.
    let _ = tokio::time::timeout(WRITE_TIMEOUT.saturating_sub(EVICTED_WRITE_TIMEOUT), out_of_memory(memory)).await;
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
    use skald_memory::{Memory, Owner, Part};
    use skald_model::Direction;

    use super::*;
    use crate::{merge::Stats, tests::answer};

    /// Returns the body of a response that takes 6 MiB of `memory`.
    fn large_response(memory: &Memory, has_lines: bool) -> axum::body::BodyDataStream {
        let budget = Budget::within(memory.share_for(Part::Queries, Owner::named("a")), u64::MAX);
        budget.charge(6 << 20).unwrap();
        let line = "x".repeat(1 << 20);
        let body = if has_lines {
            let rows: Vec<(&str, i64, &str, &[_])> = (0..6).map(|t| ("x", t, line.as_str(), &[] as &[_])).collect();
            let parts = vec![answer("{app=\"x\"}", Direction::Forward, &rows)];
            let mut rest = Box::new(StreamsBody::new(parts, Direction::Forward, false, Stats::default()));
            ResponseBody::Lines(rest.next().unwrap(), rest)
        } else {
            ResponseBody::Whole((line.repeat(6) + "}}\n").into())
        };
        body.into_body(budget, &Workers::for_each_core(), std::future::pending(), None).into_data_stream()
    }

    #[tokio::test]
    async fn an_evicted_response_is_aborted_only_if_its_client_stalls() {
        for (has_lines, stalls) in [(true, true), (true, false), (false, true), (false, false)] {
            let (memory, began) = (Memory::new(12 << 20), std::time::Instant::now());
            let body = large_response(&memory, has_lines);
            let other = memory.share_for(Part::Queries, Owner::named("b"));
            assert_eq!((other.hold(9 << 19), memory.queries_ended()), (Ok(()), 1));
            if stalls {
                // This has room only once the response is gone.
                memory.share(Part::Folds).wait_for(3 << 20).await;
                assert!(began.elapsed() < WRITE_TIMEOUT);
            }
            let pieces: Result<Vec<_>, _> = body.collect::<Vec<_>>().await.into_iter().collect();
            let text = pieces.map(|pieces| pieces.concat()).ok();
            let is_whole = text.map(|text| text.len() > 6 << 20 && text.ends_with(b"}}\n"));
            assert_eq!(is_whole, (!stalls).then_some(true), "{has_lines} {stalls}");
        }
    }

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
