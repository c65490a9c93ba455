//! Uploads of `systemd-journal-upload`.
//!
//! The uploader sends its whole backlog in one request. After a success it saves its position, and after any other status it
//! begins again. So the body is stored in batches as it arrives, limits on rates and streams make it wait, and entries that
//! can never be accepted are only counted.
//!
//! One new program at the stream limit should not hold up all others. So a batch that fails is put aside while a few later
//! ones are stored, and only then does the upload wait for it.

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
    push::{IngestError, PushBodyError},
};
use skald_memory::{Owner, Part, Share};
use skald_server::ApiError;
use tokio::time::{Instant, timeout, timeout_at};

use super::receive::{reserve, text};
use crate::{
    delivery::AtStreamLimit,
    pipeline::{Pipeline, Progress, ingest, ingest_all},
    push::{PushError, Reason, RejectionEvent, Sender},
    report::Reporter,
};
use mapping::Batch;

/// Memory of the entries that are stored together, and the time for which they wait for more.
const BATCH_BYTES: usize = 2 << 20;
const LINGER: Duration = Duration::from_secs(1);

/// Bytes that are parsed at a time, and the most memory that their fields can take.
const CHUNK_BYTES: usize = 4 << 10;
const PARSED_BYTES_MAX: usize = 40 * CHUNK_BYTES;

/// Batches that are stored ahead of one that is put aside. If the upload fails, the uploader sends them again.
const BATCHES_AHEAD_MAX: usize = 8;

/// Limit on the wait of one batch. A client that has gone is not noticed while its body is not read.
const STORE_TIMEOUT: Duration = Duration::from_mins(5);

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
    if !matches!(&*text(&headers, header::CONTENT_ENCODING), "" | "identity") {
        const CAUSE: &str = "an upload must not be compressed: set ForceCompression=no";
        let error = PushBodyError::Invalid(CAUSE.to_owned()).into();
        pipeline.reporter.rejected(&sender, RejectionEvent::of_push(&error, 0));
        return Err(ApiError::push(StatusCode::UNSUPPORTED_MEDIA_TYPE, CAUSE));
    }
    let memory = pipeline.memory.share_for(Part::Requests, Owner::named(&sender.tenant));
    let (sender, parser) = (Arc::new(sender), JournalParser::default());
    let mut upload = Upload { pipeline, sender, memory, parser, entries: 0, aside: None, has_given_up: false };
    upload.run(body).await.inspect_err(|error| {
        if !upload.has_given_up {
            upload.pipeline.reporter.rejected(&upload.sender, RejectionEvent::of_push(error, 0));
        }
    })?;
    Ok(StatusCode::ACCEPTED)
}

struct Upload {
    pipeline: Arc<Pipeline>,
    sender: Arc<Sender>,
    memory: Share,
    parser: JournalParser,
    entries: usize,
    aside: Option<Aside>,
    /// Whether a batch has waited for too long. Its attempts have been reported, with their true reason.
    has_given_up: bool,
}

/// A batch whose first attempt has failed.
struct Aside {
    entries: Arc<[JournalEntry]>,
    bytes: usize,
    batches_ahead: usize,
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
            if self.parser.bytes() >= BATCH_BYTES {
                self.store().await?;
            }
            // Uploads that waited with full batches could wait for each other.
            if self.memory.hold(self.needed_bytes()).is_err() {
                self.store().await?;
                self.store_aside().await?;
                reserve(&self.memory, self.needed_bytes(), Instant::now() + STORE_TIMEOUT).await?;
            }
            self.parser.feed(chunk);
            tokio::task::consume_budget().await;
        }
        Ok(())
    }

    fn needed_bytes(&self) -> u64 {
        (self.parser.bytes() + self.aside.as_ref().map_or(0, |aside| aside.bytes) + PARSED_BYTES_MAX) as u64
    }

    async fn finish(&mut self) -> Result<(), PushError> {
        const CAUSE: &str = "expected the journal's export format, with __REALTIME_TIMESTAMP in each entry";
        self.parser.finish();
        self.store().await?;
        self.store_aside().await?;
        match self.parser.unreadable() {
            0 => {}
            // The sender is not the uploader.
            _ if self.entries == 0 => return Err(PushBodyError::Invalid(CAUSE.to_owned()).into()),
            count => {
                let event = RejectionEvent::of_lines(Reason::Unreadable, count, 0, CAUSE.to_owned());
                self.pipeline.reporter.rejected(&self.sender, event);
            }
        }
        Ok(())
    }

    /// Makes the complete entries durable, or puts them aside.
    async fn store(&mut self) -> Result<(), PushError> {
        let bytes = self.parser.bytes();
        let entries: Arc<[JournalEntry]> = self.parser.take_entries().into();
        if entries.is_empty() {
            return self.store_aside().await;
        }
        self.entries += entries.len();
        let batch = Arc::new(Batch { entries: Arc::clone(&entries), range: 0..entries.len() });
        match ingest(&self.pipeline, Arc::clone(&self.sender), batch, AtStreamLimit::Fail).await {
            Ok(()) => {}
            Err(IngestError::TooLarge(_)) => self.store_with_retries(entries).await?,
            Err(IngestError::Retryable(_)) => {
                self.store_aside().await?;
                self.aside = Some(Aside { entries, bytes, batches_ahead: 0 });
                return Ok(());
            }
        }
        let Some(aside) = &mut self.aside else { return Ok(()) };
        aside.batches_ahead += 1;
        if aside.batches_ahead < BATCHES_AHEAD_MAX { Ok(()) } else { self.store_aside().await }
    }

    async fn store_aside(&mut self) -> Result<(), PushError> {
        let Some(aside) = self.aside.take() else { return Ok(()) };
        self.store_with_retries(aside.entries).await
    }

    async fn store_with_retries(&mut self, entries: Arc<[JournalEntry]>) -> Result<(), PushError> {
        let mut cause = String::new();
        let part = |range| Arc::new(Batch { entries: Arc::clone(&entries), range }) as _;
        // The uploader would save its position, and never send these entries again.
        let at_stream_limit = AtStreamLimit::Fail;
        let storing = ingest_all(&self.pipeline, &self.sender, at_stream_limit, 0..entries.len(), part, |progress| {
            if let Progress::Retry(error) = progress {
                error.clone_into(&mut cause);
            }
        });
        let stored = timeout(STORE_TIMEOUT, storing).await;
        self.has_given_up = stored.is_err();
        stored.map_err(|_| PushError::Busy(format!("entries could not be stored for {STORE_TIMEOUT:?}: {cause}")))
    }
}
