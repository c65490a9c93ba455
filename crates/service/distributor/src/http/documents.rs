//! The steps that all requests with JSON documents share: Elasticsearch's API and JSON lines.

use std::sync::Arc;

use axum::{
    body::Body,
    extract::FromRef,
    http::{HeaderMap, header},
};
use parking_lot::Mutex;
use skald_http_formats::{
    params::Params,
    push::{Bulk, BulkOptions, DocumentMapping, PushBodyError, decompress},
};
use skald_ingestion::{Distinction, RingPosition, SerialRange, Serials};

use super::receive::{Receiver, text};
use crate::{
    delivery::Prepared,
    pipeline::Preparer,
    push::{Push, PushError, Reason, RejectedLines, Rejections, Retry, Sender},
    report::Reporter,
    tenants::PerTenant,
};

/// The form of a body.
pub(crate) enum Format {
    /// Pairs of an action and a document.
    Bulk,
    /// One document, whose ID may be empty.
    Single { id: String },
    /// One document in each line.
    Lines,
}

/// A request with documents.
pub(crate) struct Upload {
    pub(crate) format: Format,
    /// The index in the path. May be empty.
    pub(crate) index: String,
    pub(crate) query: Option<String>,
    pub(crate) headers: HeaderMap,
}

/// The readable documents that are not stored.
pub(crate) enum Refused {
    Entries(Rejections),
    /// The tenant is blocked.
    All(RejectedLines),
}

/// Receives documents.
pub(crate) struct Documents {
    receiver: Arc<Receiver>,
    /// Fields that become labels, unless a request names others.
    label_fields: Vec<String>,
    ring_position: Arc<dyn Fn() -> RingPosition + Send + Sync>,
    serials: PerTenant<Serials>,
}

impl FromRef<Arc<Documents>> for Reporter {
    fn from_ref(documents: &Arc<Documents>) -> Self {
        Self::from_ref(&documents.receiver)
    }
}

/// The serial numbers of a request. Dropping it, also when the client disconnects, leaves them to the retry.
struct SerialReservation {
    serials: Arc<Mutex<Serials>>,
    range: Option<SerialRange>,
}

impl SerialReservation {
    fn commit(mut self) {
        self.range = None;
    }
}

impl Drop for SerialReservation {
    fn drop(&mut self) {
        if let Some(range) = self.range {
            self.serials.lock().give_back(range);
        }
    }
}

impl Documents {
    pub(crate) fn new(
        receiver: Arc<Receiver>,
        label_fields: Vec<String>,
        ring_position: Arc<dyn Fn() -> RingPosition + Send + Sync>,
    ) -> Self {
        Self { receiver, label_fields, ring_position, serials: PerTenant::default() }
    }

    /// Stores the documents. `respond` makes the response that is due once they are stored.
    pub(crate) async fn store<T: Send + 'static>(
        self: &Arc<Self>,
        sender: Sender,
        upload: Upload,
        body: Body,
        respond: fn(&Bulk<'_>, &Refused) -> T,
    ) -> Result<T, PushError> {
        let this = Arc::clone(self);
        let headers = upload.headers.clone();
        let push = self
            .receiver
            .receive(sender, &headers, body, move |preparer, push| this.decode(preparer, push, &upload, respond));
        let (response, reservation) = push.await?;
        if let Some(reservation) = reservation {
            reservation.commit();
        }
        Ok(response)
    }

    fn decode<T>(
        &self,
        preparer: &Preparer,
        push: &mut Push,
        upload: &Upload,
        respond: fn(&Bulk<'_>, &Refused) -> T,
    ) -> Result<(Prepared, (T, Option<SerialReservation>)), PushError> {
        if !matches!(upload.format, Format::Lines) {
            push.tally.retry = Retry::Entries;
        }
        let mapping = self.mapping(upload).map_err(PushBodyError::Invalid)?;
        let encoding = text(&upload.headers, header::CONTENT_ENCODING);
        let bytes = decompress(&encoding, push.take_body(), self.receiver.body_bytes_max, &push.memory)?;
        let options = BulkOptions { index: &upload.index, mapping: &mapping, accepted: push.accepted, now: push.now };
        let mut bulk = match &upload.format {
            Format::Bulk => Bulk::parse(&bytes, options, &push.memory)?,
            Format::Single { id } => Bulk::parse_single(&bytes, id, options, &push.memory)?,
            Format::Lines => Bulk::parse_lines(&bytes, options, &push.memory)?,
        };
        let reservation = self.number(push, &bytes, &mut bulk);
        match preparer.prepare(push, &bulk.body) {
            Ok((prepared, rejections)) => {
                // Without results for items, the client repeats the stored documents with the limited ones.
                let comes_again = matches!(upload.format, Format::Lines) && rejections.has(Reason::PerStreamRateLimit);
                let reservation = if comes_again { None } else { reservation };
                Ok((prepared, (respond(&bulk, &Refused::Entries(rejections)), reservation)))
            }
            // Agents drop an item after its 400, but may retry a failed request forever.
            Err(PushError::Blocked(lines)) => {
                Ok((Prepared::default(), (respond(&bulk, &Refused::All(lines)), reservation)))
            }
            Err(error) => Err(error),
        }
    }

    fn mapping(&self, upload: &Upload) -> Result<DocumentMapping, String> {
        let params = Params::parse("", upload.query.as_deref().unwrap_or_default())?;
        // Elasticsearch's clients send parameters that mean nothing here.
        if matches!(upload.format, Format::Lines) {
            DocumentMapping::check_names(&params)?;
        }
        let header = |name| upload.headers.get(name).and_then(|value| str::from_utf8(value.as_bytes()).ok());
        DocumentMapping::of_request(&params, |name| header(name).unwrap_or_default(), &self.label_fields)
    }

    /// Changes the timestamps of documents without an ID, so that equal events in other requests are not taken for retries.
    fn number(&self, push: &Push, body: &[u8], bulk: &mut Bulk<'_>) -> Option<SerialReservation> {
        let entries = bulk.items.iter().filter_map(|item| item.entry.as_ref().ok());
        let mut times = entries.map(|&(stream, entry)| bulk.body.streams[stream].entries[entry].timestamp);
        let first = times.next()?;
        let last = times.next_back().unwrap_or(first);
        let mut reservation = None;
        for (position, item) in bulk.items.iter().enumerate().filter(|(_, item)| item.id.is_empty()) {
            let Ok((stream, entry)) = item.entry else { continue };
            let timestamp = &mut bulk.body.streams[stream].entries[entry].timestamp;
            *timestamp = match Distinction::of(*timestamp, first, last) {
                Distinction::Time(time) => time,
                Distinction::Serial => {
                    let range = reservation.get_or_insert_with(|| self.reserve(push, body, bulk.items.len())).range?;
                    range.stamp(position, *timestamp)
                }
            };
        }
        reservation
    }

    fn reserve(&self, push: &Push, body: &[u8], count: usize) -> SerialReservation {
        let hash = Serials::hash(body);
        let ring_position = (self.ring_position)();
        let serials = self.serials.get(&push.sender.tenant, push.now);
        let range = serials.lock().take(hash, count, ring_position, rand::random());
        SerialReservation { serials, range: Some(range) }
    }
}
