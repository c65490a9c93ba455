//! Push bodies of Loki's clients and of OpenTelemetry: from an HTTP body to entries that borrow from it.
//!
//! Decoding is two steps, so that entries can borrow: [`Payload::open`] undoes the content encoding
//! and owns the bytes, [`Payload::parse`] reads streams out of them. Lines and metadata are not
//! copied; only escaped JSON strings are.
//!
//! Not here: what is valid (label rules, limits, times) and what happens to the entries; that is the
//! distributor's. Formats and statuses: <https://grafana.com/docs/loki/latest/reference/loki-http-api/>.

mod content_encoding;
mod fields;
mod form;
mod json;
mod json_legacy;
mod json_lenient;
mod label_text;
mod names;
mod otlp;
mod payload;
#[cfg(test)]
mod property_tests;
mod protobuf;
mod reader;
mod unread;

use std::{borrow::Cow, ops::Range};

use skald_model::Timestamp;

pub use label_text::{LabelTextError, parse_label_text};
pub use names::stored_name;
pub use otlp::{OtlpEncoding, OtlpOverGrpc};
pub use payload::{Payload, PayloadLimits};
pub use unread::Unread;

/// A name and its value, borrowed from the body where possible.
pub type Pair<'a> = (Cow<'a, str>, Cow<'a, str>);

/// All streams of one push.
#[derive(Debug, Default)]
pub struct PushBody<'a> {
    /// In the order of the body; one label set may occur more than once.
    pub streams: Vec<PushStream<'a>>,
    /// The part that could not be read; the streams are without it.
    pub unread: Unread,
}

/// Entries of one stream.
#[derive(Debug, Default)]
pub struct PushStream<'a> {
    /// Pairs as they came: not sorted, perhaps with empty or repeated names.
    pub labels: Vec<Pair<'a>>,
    /// In the order of the body.
    pub entries: Vec<PushEntry<'a>>,
    /// The metadata of all entries; what many of them have in common stands once.
    pub metadata: Vec<Pair<'a>>,
}

/// One log line.
#[derive(Debug)]
pub struct PushEntry<'a> {
    /// When it was logged.
    pub timestamp: Timestamp,
    /// The line; protobuf bodies may hold bytes that are not UTF-8.
    pub line: Cow<'a, [u8]>,
    /// Which of [`PushStream::metadata`] belong to it alone.
    pub metadata: Range<u32>,
    /// Which belong to it and to others: what OpenTelemetry says of a resource and a scope.
    pub shared: Range<u32>,
}

/// Which body format a path takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushApi {
    /// `/loki/api/v1/push`
    V1,
    /// `/api/prom/push`
    Legacy,
    /// `/otlp/v1/logs`
    Otlp,
}

/// Why a body was refused. The texts are for the client.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PushBodyError {
    /// The body, or what it decompresses to, is larger than allowed.
    #[error("request body too large: {what}message size too large than max ({size} vs {max})")]
    TooLarge {
        /// Empty, or `decompressed `.
        what: &'static str,
        /// Its size in bytes, or the first size that is too much where the whole is not known.
        size: u64,
        /// The bound in bytes.
        max: u64,
    },
    /// The body has the wanted syntax but says nothing that is looked for there.
    #[error("{0}")]
    NothingFound(String),
    /// Anything else the client has to mend.
    #[error("{0}")]
    Invalid(String),
}

impl PushBodyError {
    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::Invalid(text.into())
    }

    /// The kind of fault as a label for metrics and logs.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::TooLarge { .. } => "request_body_too_large",
            Self::NothingFound(_) => "unknown_body",
            Self::Invalid(_) => "unreadable_body",
        }
    }
}

impl PushEntry<'_> {
    /// How many metadata pairs it has.
    pub fn metadata_len(&self) -> usize {
        self.metadata.len() + self.shared.len()
    }
}

impl<'a> PushStream<'a> {
    /// The metadata pairs of `entry` as they came, its own first.
    pub fn metadata_of(&self, entry: &PushEntry<'a>) -> impl Iterator<Item = &Pair<'a>> + Clone {
        let pairs = |range: &Range<u32>| &self.metadata[range.start as usize..range.end as usize];
        pairs(&entry.metadata).iter().chain(pairs(&entry.shared))
    }

    /// Fills `out` with the metadata of `entry` under distinct names that LogQL can ask for.
    pub fn name_metadata<'s>(&'s self, entry: &PushEntry<'a>, out: &mut Vec<(Cow<'s, str>, &'s str)>) {
        names::name_metadata(self.metadata_of(entry), out);
    }
}
