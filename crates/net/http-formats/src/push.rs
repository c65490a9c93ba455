//! Decoders for the push bodies of Loki's clients and OpenTelemetry. The entries borrow from the body.
//!
//! Decoding has two steps to allow that: [`Payload::open`] decompresses the body and owns the bytes, and
//! [`Payload::parse`] reads streams from them. Lines and metadata are not copied, except for escaped JSON strings.
//! JSON documents need a result for each item, so they have their own steps: [`decompress`], [`Bulk::parse`].
//! Every step reserves its memory in an [`Allowance`].
//!
//! Validation (label rules, limits, times) and further processing are the distributor's job.
//! Formats and statuses: <https://grafana.com/docs/loki/latest/reference/loki-http-api/>.

mod accepted_times;
mod allowance;
mod bulk;
mod content_encoding;
mod fields;
mod json;
mod json_legacy;
mod json_object;
mod label_text;
#[cfg(test)]
mod memory_tests;
mod names;
mod otlp;
mod payload;
#[cfg(test)]
mod property_tests;
mod protobuf;
mod reader;
mod records;
mod unexpected;
mod unreadable;

use std::{borrow::Cow, ops::Range};

use skald_memory::Shortage;
use skald_model::Timestamp;

pub use accepted_times::{AcceptedTimes, TimeFault};
pub use allowance::Allowance;
pub use bulk::{Bulk, BulkFailure, BulkItem, BulkOptions, DocumentMapping, bulk_response, document_response};
pub use content_encoding::decode as decompress;
pub use json_object::json_fields;
pub use label_text::{LabelTextError, parse_label_text};
pub use names::stored_name;
pub use otlp::{GRPC_ENCODINGS, OtlpEncoding, grpc_frame};
pub use payload::{Payload, PayloadLimits};
pub use records::{IngestError, Records};
pub use unreadable::UnreadableEntries;

/// Memory of a stream with the spare places of its short lists.
const STREAM_BYTES: usize = 512;

/// The allocator's overhead for a short text.
const BLOCK_BYTES: usize = 16;

/// A name and its value, borrowed from the body where possible.
pub type Pair<'a> = (Cow<'a, str>, Cow<'a, str>);

/// All streams of one push.
#[derive(Debug, Default)]
pub struct PushBody<'a> {
    /// The streams in body order. A label set may occur more than once.
    pub streams: Vec<PushStream<'a>>,
    /// The entries that could not be read and are missing from `streams`.
    pub unread: UnreadableEntries,
    /// The form in which the entries were sent.
    pub origin: Origin,
    /// The number of entries in whose records no usable time was found.
    pub undated: u64,
}

/// The form in which entries were sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Origin {
    /// Lines, as in Loki's API.
    #[default]
    Lines,
    /// Messages of syslog or the journal. They are lines, and have syslog's severity in the metadata `severity`.
    Syslog,
    /// OpenTelemetry's records.
    Otlp,
    /// JSON documents. One without a message is its own line.
    Documents,
}

/// Entries of one stream.
#[derive(Debug, Default)]
pub struct PushStream<'a> {
    /// The labels as received: unsorted, possibly with empty or repeated names.
    pub labels: Vec<Pair<'a>>,
    /// The entries in body order.
    pub entries: Vec<PushEntry<'a>>,
    /// The metadata of all entries. Shared pairs are stored once.
    pub metadata: Vec<Pair<'a>>,
}

/// One log line.
#[derive(Debug)]
pub struct PushEntry<'a> {
    /// Time at which the line was logged.
    pub timestamp: Timestamp,
    /// The line. In protobuf bodies it need not be UTF-8.
    pub line: Cow<'a, [u8]>,
    /// Range of this entry's own pairs in [`PushStream::metadata`].
    pub metadata: Range<u32>,
    /// Range of the pairs shared with other entries: the attributes of an OpenTelemetry resource and scope.
    pub shared: Range<u32>,
}

/// A push endpoint, which determines the body format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushApi {
    /// `/loki/api/v1/push`
    V1,
    /// `/api/prom/push`
    Legacy,
    /// `/otlp/v1/logs`
    Otlp,
    /// OTLP over gRPC. The body is a length-prefixed message, and `grpc-encoding` names its content encoding.
    OtlpGrpc,
}

/// The reason why a body was rejected. The messages are meant for the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PushBodyError {
    /// The body is too large, before or after decompression.
    #[error("request body too large: {qualifier}message size too large than max ({size} vs {max})")]
    TooLarge {
        /// Empty, `decompressed ` or `decoded `.
        qualifier: &'static str,
        /// The size in bytes. If the total is unknown, the first size that exceeded the limit.
        size: u64,
        /// The limit in bytes.
        max: u64,
    },
    /// The body is well-formed but has none of the expected fields.
    #[error("{0}")]
    NothingFound(String),
    /// There is no memory to decode the body.
    #[error("{0}")]
    Memory(Shortage),
    /// Any other client error.
    #[error("{0}")]
    Invalid(String),
}

impl PushBodyError {
    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::Invalid(text.into())
    }
}

impl PushEntry<'_> {
    /// Memory of the entry, with its line unless that is borrowed.
    fn bytes(&self) -> usize {
        size_of::<Self>() + if matches!(self.line, Cow::Owned(_)) { self.line.len() + BLOCK_BYTES } else { 0 }
    }

    /// The number of metadata pairs, including shared ones.
    pub fn metadata_len(&self) -> usize {
        self.metadata.len() + self.shared.len()
    }
}

/// Upper bound on the length of `text` after JSON escaping.
fn json_len(text: &str) -> usize {
    text.bytes().map(|byte| if matches!(byte, ..b' ' | b'"' | b'\\') { 6 } else { 1 }).sum()
}

/// Memory of a pair in a list, with the text that it does not borrow.
fn pair_bytes((name, value): &Pair<'_>) -> usize {
    let owned = [name, value].into_iter().filter(|text| matches!(text, Cow::Owned(_)));
    size_of::<Pair<'_>>() + owned.map(|text| text.len() + BLOCK_BYTES).sum::<usize>()
}

impl<'a> PushStream<'a> {
    /// Memory of the stream and its lists, without any text.
    pub fn list_bytes(&self) -> usize {
        STREAM_BYTES + size_of_val(&self.labels[..]) + size_of_val(&self.entries[..]) + size_of_val(&self.metadata[..])
    }

    /// Memory of the stream, with the text that it does not borrow.
    pub fn bytes(&self) -> usize {
        let pairs: usize = self.labels.iter().chain(&self.metadata).map(pair_bytes).sum();
        STREAM_BYTES + pairs + self.entries.iter().map(PushEntry::bytes).sum::<usize>()
    }

    /// The metadata pairs of `entry` as received: its own, then the shared ones.
    pub fn metadata_of(&self, entry: &PushEntry<'a>) -> impl Iterator<Item = &Pair<'a>> + Clone {
        let pairs = |range: &Range<u32>| &self.metadata[range.start as usize..range.end as usize];
        pairs(&entry.metadata).iter().chain(pairs(&entry.shared))
    }

    /// Fills `out` with the metadata of `entry`, under unique names that are valid in LogQL.
    pub fn name_metadata<'s>(&'s self, entry: &PushEntry<'a>, out: &mut Vec<(Cow<'s, str>, &'s str)>) {
        names::name_metadata(self.metadata_of(entry), out);
    }
}
