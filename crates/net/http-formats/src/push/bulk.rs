//! JSON documents: Elasticsearch's bulk requests, in which each follows an action, single ones, and JSON lines.
//!
//! This module reads the actions and groups the documents into streams. [`document`] maps one document to a row, and
//! [`response`] writes the result of each item.
//!
//! Format: <https://www.elastic.co/docs/api/doc/elasticsearch/operation/operation-bulk>.

mod document;
mod edits;
mod index_name;
mod mapping;
mod response;
#[cfg(test)]
mod tests;

use std::{borrow::Cow, collections::HashMap};

use skald_model::Timestamp;

use super::{
    AcceptedTimes, Allowance, Origin, Pair, PushBody, PushBodyError, PushEntry, PushStream, STREAM_BYTES, json_len,
    names::name_labels,
    pair_bytes,
    reader::{Kind, Reader},
    unreadable::Unreadable,
};
use document::Document;
pub use mapping::DocumentMapping;
pub use response::{BulkFailure, bulk_response, document_response};

/// Limit on the memory of the decoded items and their results. Names of nested fields repeat their parents' names, and
/// an item is larger in memory than in the body, so a small body could otherwise exhaust memory.
const DECODED_BYTES_MAX: usize = 256 << 20;

/// Estimated memory of an item without its names and fields: the item, its entry and its result.
const ITEM_BYTES: usize = 320;

/// Copies of an item's index and ID while its result is written.
const RESPONSE_COPIES: usize = 3;

/// Settings for decoding one request.
#[derive(Clone, Copy, Debug)]
pub struct BulkOptions<'a> {
    /// The index in the request's path, for actions that name none. May be empty.
    pub index: &'a str,
    /// The fields that become the line, the timestamp and labels.
    pub mapping: &'a DocumentMapping,
    /// The timestamps that the tenant accepts.
    pub accepted: AcceptedTimes,
    /// Timestamp of documents without one.
    pub now: Timestamp,
}

/// A decoded bulk request.
#[derive(Debug, Default)]
pub struct Bulk<'a> {
    /// The readable documents.
    pub body: PushBody<'a>,
    /// All items in request order.
    pub items: Vec<BulkItem<'a>>,
}

/// One action of a request.
#[derive(Debug)]
pub struct BulkItem<'a> {
    action: &'static str,
    index: Cow<'a, str>,
    /// The document's `_id`. May be empty.
    pub id: Cow<'a, str>,
    /// Positions of the document's stream in [`Bulk::body`] and of its entry in that stream, or the reason why there
    /// is no entry.
    pub entry: Result<(usize, usize), String>,
}

/// Running estimate of the memory that decoding has allocated.
struct Budget<'a> {
    bytes: usize,
    allowance: &'a Allowance,
}

impl Budget<'_> {
    fn add(&mut self, bytes: usize) -> Result<(), PushBodyError> {
        self.bytes += bytes;
        if self.bytes > DECODED_BYTES_MAX {
            let (size, max) = (self.bytes as u64, DECODED_BYTES_MAX as u64);
            return Err(PushBodyError::TooLarge { qualifier: "decoded ", size, max });
        }
        self.allowance.reserve(bytes)
    }
}

impl<'a> Bulk<'a> {
    /// Decodes a decompressed request. An unusable document fails only its item.
    ///
    /// # Errors
    /// If an action is malformed or lacks its document, since later lines cannot be paired then, or if the decoded
    /// request would be too large.
    pub fn parse(bytes: &'a [u8], options: BulkOptions<'a>, allowance: &'a Allowance) -> Result<Self, PushBodyError> {
        let mut builder = Builder::new(options, allowance);
        let mut lines = numbered_lines(bytes);
        while let Some((line, number)) = lines.find(|(line, _)| !line.is_empty()) {
            let malformed = |error| PushBodyError::invalid(format!("malformed action in line {number}: {error}"));
            let item = read_action(line, options.index, allowance);
            allowance.check()?;
            let item = item.map_err(malformed)?;
            let source = match item.action {
                "delete" => &[][..],
                _ => lines.next().ok_or_else(|| malformed(PushBodyError::invalid("no document follows")))?.0,
            };
            builder.add_item(item, source, number)?;
        }
        Ok(builder.bulk)
    }

    /// Decodes one document in each line that is not blank.
    ///
    /// # Errors
    /// If the body is UTF-16 or UTF-32, or the decoded request would be too large.
    pub fn parse_lines(
        bytes: &'a [u8],
        options: BulkOptions<'a>,
        allowance: &'a Allowance,
    ) -> Result<Self, PushBodyError> {
        match bytes {
            [0x1f, 0x8b, ..] => {
                return Err(PushBodyError::invalid("the body is compressed: send Content-Encoding: gzip"));
            }
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'{', 0, ..] | [0, b'{', ..] => {
                return Err(PushBodyError::invalid("the body is UTF-16 or UTF-32: JSON lines must be UTF-8"));
            }
            _ => {}
        }
        let mut builder = Builder::new(options, allowance);
        for (line, number) in numbered_lines(bytes).filter(|(line, _)| !line.is_empty()) {
            builder.add_item(BulkItem::without_action(options.index, ""), line, number)?;
        }
        Ok(builder.bulk)
    }

    /// Decodes a body that is one document, whose `id` may be empty.
    ///
    /// # Errors
    /// If the decoded document would be too large.
    pub fn parse_single(
        bytes: &'a [u8],
        id: &'a str,
        options: BulkOptions<'a>,
        allowance: &'a Allowance,
    ) -> Result<Self, PushBodyError> {
        let mut builder = Builder::new(options, allowance);
        builder.add_item(BulkItem::without_action(options.index, id), trimmed(bytes), 1)?;
        Ok(builder.bulk)
    }
}

impl<'a> BulkItem<'a> {
    fn without_action(index: &'a str, id: &'a str) -> Self {
        Self { action: "index", index: index.into(), id: id.into(), entry: Err(String::new()) }
    }
}

fn numbered_lines(bytes: &[u8]) -> impl Iterator<Item = (&[u8], usize)> {
    bytes.split(|&byte| byte == b'\n').map(trimmed).zip(1..)
}

/// Removes whitespace and a byte order mark.
fn trimmed(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii()
}

/// Groups documents into streams.
struct Builder<'a> {
    bulk: Bulk<'a>,
    options: BulkOptions<'a>,
    budget: Budget<'a>,
    /// Positions of the streams, by their labels.
    streams: HashMap<Vec<Pair<'a>>, usize>,
}

impl<'a> Builder<'a> {
    fn new(options: BulkOptions<'a>, allowance: &'a Allowance) -> Self {
        let body = PushBody { origin: Origin::Documents, ..PushBody::default() };
        Self {
            bulk: Bulk { body, items: Vec::new() },
            options,
            budget: Budget { bytes: 0, allowance },
            streams: HashMap::new(),
        }
    }

    /// Appends `item`, which begins in line `number`, with its document `source`.
    fn add_item(&mut self, mut item: BulkItem<'a>, source: &'a [u8], number: usize) -> Result<(), PushBodyError> {
        // The index and the ID are stored with the row and repeated in the response.
        let response_bytes = RESPONSE_COPIES * (json_len(&item.index) + json_len(&item.id));
        self.budget.add(ITEM_BYTES + item.index.len() + item.id.len() + response_bytes)?;
        let document = match item.action {
            "create" | "index" => Document::read(source, &item.index, &item.id, self.options, &mut self.budget),
            _ => Err(PushBodyError::invalid("logs are append-only: use the action create or index")),
        };
        item.entry = match document {
            Ok(document) => Ok(self.add_document(document)?),
            Err(error @ PushBodyError::TooLarge { .. }) => return Err(error),
            Err(error) => {
                let text = error.to_string();
                self.budget.add(text.len())?;
                let unreadable = Unreadable { error, bytes: source.len() };
                self.bulk.body.unread.add(1, || format!("the item in line {number}"), &unreadable);
                Err(text)
            }
        };
        self.bulk.items.push(item);
        Ok(())
    }

    /// Appends `document` to its stream. Returns the positions of stream and entry.
    fn add_document(&mut self, document: Document<'a>) -> Result<(usize, usize), PushBodyError> {
        let Self { bulk: Bulk { body, .. }, budget, streams, options } = self;
        let Document { labels, timestamp, line, metadata } = document;
        body.undated += u64::from(timestamp.is_none());
        let timestamp = timestamp.unwrap_or(options.now);
        let position = match streams.get(&labels) {
            Some(&position) => position,
            None => {
                budget.add(STREAM_BYTES + 2 * labels.iter().map(pair_bytes).sum::<usize>())?;
                body.streams.push(PushStream { labels: name_labels(&labels), ..PushStream::default() });
                *streams.entry(labels).or_insert(body.streams.len() - 1)
            }
        };
        let stream = &mut body.streams[position];
        let start = stream.metadata.len() as u32;
        // The pairs exist twice while they are moved.
        let used = budget.allowance.used();
        budget.allowance.reserve(size_of_val(&metadata[..]))?;
        stream.metadata.extend(metadata);
        budget.allowance.reuse_above(used);
        stream.entries.push(PushEntry { timestamp, line, metadata: start..stream.metadata.len() as u32, shared: 0..0 });
        Ok((position, stream.entries.len() - 1))
    }
}

/// Reads an action line. The item has no entry yet.
fn read_action<'a>(
    line: &'a [u8],
    default_index: &'a str,
    allowance: &'a Allowance,
) -> Result<BulkItem<'a>, PushBodyError> {
    let expected = || PushBodyError::invalid("expected exactly one of create, index, update and delete");
    let (mut reader, mut action) = (Reader::new(line, allowance), None);
    let (mut index, mut id) = (Cow::Borrowed(default_index), Cow::Borrowed(""));
    reader.members(|reader, name| {
        let known = ["create", "index", "update", "delete"].into_iter().find(|known| *known == name);
        // Some clients keep notes of their own beside the action, such as the number of attempts.
        let Some(known) = known else { return reader.skip().map(drop) };
        if action.replace(known).is_some() {
            return Err(expected());
        }
        reader.members(|reader, name| {
            match (&*name, reader.kind()?) {
                ("_index", Kind::Text) => index = reader.text()?,
                ("_id", Kind::Text | Kind::Number) => id = reader.any_text()?,
                _ => _ = reader.skip()?,
            }
            Ok(())
        })
    })?;
    reader.end()?;
    Ok(BulkItem { action: action.ok_or_else(expected)?, index, id, entry: Err(String::new()) })
}
