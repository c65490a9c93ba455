//! Uploads of `systemd-journal-upload`.
//!
//! The uploader sends its whole backlog in one request. After a success it saves its position, and after any other status it
//! begins again. So the body is stored in batches as it arrives, limits slow it down, and rejected entries are only counted.

mod mapping;

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::{FromRef, State},
    http::{HeaderMap, StatusCode, header},
    routing::post,
};
use http_body_util::BodyExt;
use skald_http_formats::{
    journal::{JournalEntry, JournalParser},
    push::PushBodyError,
};
use skald_memory::{Owner, Part, Share};
use skald_server::ApiError;
use skald_usage::{Amount, Refusal};
use tokio::time::{Instant, timeout, timeout_at};

use super::receive::{reserve, text};
use crate::{
    delivery::AtStreamLimit,
    pipeline::{Pipeline, Progress, ingest_all},
    push::{PushError, Reason, Sender},
    report::Reporter,
};
use mapping::Batch;

/// Memory of the entries that are stored together, and the time for which they wait for more.
const BATCH_BYTES: usize = 2 << 20;
const LINGER: Duration = Duration::from_secs(1);

/// Bytes that are parsed at a time, and the most memory that their fields can take.
const CHUNK_BYTES: usize = 4 << 10;
const PARSED_BYTES_MAX: usize = 40 * CHUNK_BYTES;

/// Limit on the wait of one batch. A client that has gone is not noticed while its body is not read.
const STORE_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) fn router(pipeline: Arc<Pipeline>) -> Router {
    Router::new().route("/insert/journald/upload", post(receive)).with_state(pipeline)
}

impl FromRef<Arc<Pipeline>> for Reporter {
    fn from_ref(pipeline: &Arc<Pipeline>) -> Self {
        pipeline.reporter.clone()
    }
}

async fn receive(
    State(pipeline): State<Arc<Pipeline>>,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let reporter = pipeline.reporter.clone();
    if !matches!(&*text(&headers, header::CONTENT_ENCODING), "" | "identity") {
        reporter.record(&sender.tenant, (Refusal::new(Reason::UnreadableBody), Amount::of_push(0)));
        return Err(ApiError::push(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "an upload must not be compressed: set ForceCompression=no",
        ));
    }
    let memory = pipeline.memory.share_for(Part::Requests, Owner::named(&sender.tenant));
    let mut upload =
        Upload { pipeline, reporter, sender: Arc::new(sender), memory, parser: JournalParser::default(), entries: 0 };
    upload.run(body).await.inspect_err(|error| {
        upload.reporter.failure(&upload.sender, 0, error);
        upload.reporter.record(&upload.sender.tenant, error.unread(0));
    })?;
    Ok(StatusCode::ACCEPTED)
}

struct Upload {
    pipeline: Arc<Pipeline>,
    reporter: Reporter,
    sender: Arc<Sender>,
    memory: Share,
    parser: JournalParser,
    entries: usize,
}

impl Upload {
    async fn run(&mut self, mut body: Body) -> Result<(), PushError> {
        let mut due = Instant::now() + LINGER;
        loop {
            match timeout_at(due, body.frame()).await {
                Ok(Some(Ok(frame))) => self.add(&frame.into_data().unwrap_or_default()).await?,
                Ok(Some(Err(error))) => return Err(PushError::Aborted(format!("cannot read the body: {error}"))),
                Ok(None) => return self.finish().await,
                Err(_elapsed) => {
                    self.store().await?;
                    due = Instant::now() + LINGER;
                }
            }
        }
    }

    async fn add(&mut self, data: &[u8]) -> Result<(), PushError> {
        for chunk in data.chunks(CHUNK_BYTES) {
            let needed = |parser: &JournalParser| (parser.bytes() + PARSED_BYTES_MAX) as u64;
            // Uploads that waited with full batches could wait for each other.
            if self.parser.bytes() >= BATCH_BYTES || self.memory.hold(needed(&self.parser)).is_err() {
                self.store().await?;
                reserve(&self.memory, needed(&self.parser), Instant::now() + STORE_TIMEOUT).await?;
            }
            self.parser.feed(chunk);
            tokio::task::consume_budget().await;
        }
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), PushError> {
        const CAUSE: &str = "expected the journal's export format, with __REALTIME_TIMESTAMP in each entry";
        self.parser.finish();
        self.store().await?;
        match self.parser.unreadable() {
            0 => {}
            // The sender is not the uploader.
            _ if self.entries == 0 => return Err(PushBodyError::Invalid(CAUSE.to_owned()).into()),
            count => {
                self.reporter.discard(&self.sender, Reason::Unreadable.label(), count, 0, CAUSE);
                self.reporter
                    .record(&self.sender.tenant, (Refusal::new(Reason::Unreadable), Amount::of_lines(count, 0)));
            }
        }
        Ok(())
    }

    /// Makes the complete entries durable.
    async fn store(&mut self) -> Result<(), PushError> {
        let entries: Arc<[JournalEntry]> = self.parser.take_entries().into();
        if entries.is_empty() {
            return Ok(());
        }
        self.entries += entries.len();
        let mut cause = String::new();
        let part = |range| Arc::new(Batch { entries: Arc::clone(&entries), range }) as _;
        // Waiting need not free a stream, and would hold up all later entries.
        let at_stream_limit = AtStreamLimit::Discard;
        let storing = ingest_all(&self.pipeline, &self.sender, at_stream_limit, 0..entries.len(), part, |progress| {
            if let Progress::Retry(error) = progress {
                error.clone_into(&mut cause);
            }
        });
        let stored = timeout(STORE_TIMEOUT, storing).await;
        stored.map_err(|_| PushError::Busy(format!("entries could not be stored for {STORE_TIMEOUT:?}: {cause}")))
    }
}
