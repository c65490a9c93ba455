//! Reads lines from exports, oldest first, in pages of a bounded size.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use anyhow::{Context, bail, ensure};
use bytes::{Bytes, BytesMut};
use reqwest::{Response, StatusCode};
use serde::Deserialize;
use serde_json::value::RawValue;
use skald_http_formats::WARNING;
use skald_model::{ErrorCode, Labels};

use crate::{
    client::{self, Client, ServerError},
    params::nanos_param,
    retry,
    time::Range,
};

/// A page ends with the first timestamp that fills this many bytes of JSON.
const PAGE_BYTES: usize = 4 << 20;
/// The position is a time, so a page cannot end amid the lines of one timestamp.
const PAGE_BYTES_MAX: usize = 1 << 30;

/// The lengths of one export, which shrinks while it exceeds the server's limits on the range or the bytes of a query.
/// Exports end at multiples of their length, as the windows of storage do.
const SPANS_NS: [i64; 5] = [30 * 1440 * MINUTE_NS, 1440 * MINUTE_NS, 120 * MINUTE_NS, 10 * MINUTE_NS, MINUTE_NS];
const MINUTE_NS: i64 = 60_000_000_000;

#[derive(Default)]
pub(super) struct Page {
    /// In the order of time.
    pub(super) lines: Vec<Line>,
    /// The streams and timestamps of the lines in which the server has replaced invalid UTF-8.
    pub(super) changed: Vec<(Arc<str>, i64)>,
    /// Whether the server has warned that it may lack lines. The client has printed that.
    pub(super) has_gaps: bool,
    /// This page and the earlier ones have all lines before this time, and no others.
    pub(super) end_ns: i64,
}

pub(super) struct Line {
    /// The labels as they are sent.
    pub(super) labels: Arc<str>,
    pub(super) stream: Labels,
    pub(super) timestamp: i64,
    pub(super) text: String,
    pub(super) metadata: BTreeMap<String, String>,
}

impl Line {
    /// Returns the value of its label or metadata `name`.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.stream.get(name).or_else(|| self.metadata.get(name).map(String::as_str))
    }
}

/// A line of the format `categorized`. The last one has only `end` or `error`.
#[derive(Deserialize)]
struct Record<'a> {
    #[serde(borrow)]
    stream: Option<&'a RawValue>,
    value: Option<Entry>,
    error: Option<String>,
    #[serde(default)]
    end: bool,
}

#[derive(Deserialize)]
struct Entry(String, String, Categories);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Categories {
    structured_metadata: BTreeMap<String, String>,
}

/// The labels of a stream as they are sent, and those that become metadata.
struct Stream(Arc<str>, Labels, Vec<(String, String)>);

/// The lines of a query at a server.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) client: &'a Client,
    pub(super) query: &'a str,
    /// The metadata that the server returns as labels.
    pub(super) metadata_names: &'a [String],
    /// Retries of one page.
    pub(super) retries: u32,
}

pub(super) struct Reader<'a> {
    source: Source<'a>,
    /// The times of the lines that have not been returned.
    rest: Range,
    /// Index into [`SPANS_NS`].
    span: usize,
    export: Option<Export>,
}

/// A response that is being received.
struct Export {
    response: Response,
    end_ns: i64,
    received: BytesMut,
    /// The record that begins the next page.
    ahead: Option<Bytes>,
}

impl<'a> Source<'a> {
    pub(super) fn read(self, range: Range) -> Reader<'a> {
        Reader { source: self, rest: range, span: 0, export: None }
    }

    fn stream(&self, json: &str) -> anyhow::Result<Stream> {
        let mut labels: BTreeMap<String, String> = serde_json::from_str(json)?;
        // A stream needs a label.
        let may_move = labels.keys().any(|name| !self.metadata_names.contains(name));
        let names = self.metadata_names.iter().filter(|_| may_move);
        let moved = names.filter_map(|name| labels.remove_entry(name)).collect();
        let labels = Labels::from_pairs(labels);
        Ok(Stream(labels.to_string().into(), labels, moved))
    }
}

impl Reader<'_> {
    /// Returns the next page, or `None` at the end. An export that breaks off is begun again at the start of the page.
    pub(super) async fn page(&mut self) -> anyhow::Result<Option<Page>> {
        if self.rest.start >= self.rest.end {
            return Ok(None);
        }
        let (mut retries, mut backoff) = (0, retry::backoff());
        loop {
            let error = match self.try_page().await {
                Ok(page) => {
                    self.rest.start = page.end_ns;
                    return Ok(Some(page));
                }
                Err(error) => error,
            };
            if exceeds_limit(&error) && self.span + 1 < SPANS_NS.len() {
                self.span += 1;
            } else if retries < self.source.retries && !client::is_permanent(&error) {
                retries += 1;
                backoff.sleep().await;
            } else {
                return Err(error);
            }
        }
    }

    async fn try_page(&mut self) -> anyhow::Result<Page> {
        let mut export = match self.export.take() {
            Some(export) => export,
            None => self.open().await?,
        };
        let has_gaps = export.response.headers().contains_key(WARNING);
        let mut page = Page { has_gaps, end_ns: export.end_ns, ..Page::default() };
        let (mut streams, mut bytes) = (HashMap::<String, Stream>::new(), 0);
        loop {
            let json = export.record().await?;
            let (stream, Entry(timestamp, text, Categories { structured_metadata: mut metadata })) =
                match serde_json::from_slice(&json).context("cannot parse the server's export as log lines")? {
                    Record { stream: Some(stream), value: Some(entry), .. } => (stream.get(), entry),
                    Record { end: true, .. } => return Ok(page),
                    Record { error, .. } => bail!(error.unwrap_or_else(|| "the server sent an empty record".into())),
                };
            let timestamp =
                timestamp.parse().with_context(|| format!("the export has the invalid timestamp {timestamp:?}"))?;
            if bytes >= PAGE_BYTES && page.lines.last().is_some_and(|last| last.timestamp != timestamp) {
                self.export = Some(Export { ahead: Some(json), ..export });
                return Ok(Page { end_ns: timestamp, ..page });
            }
            bytes += json.len();
            ensure!(bytes <= PAGE_BYTES_MAX, "the lines at {timestamp} exceed 1 GiB; copy fewer streams at a time");
            let Stream(labels, stream, moved) = match streams.get(stream) {
                Some(known) => known,
                None => streams.entry(stream.to_owned()).or_insert(self.source.stream(stream)?),
            };
            metadata.extend(moved.iter().cloned());
            if metadata.values().chain([&text]).any(|text| text.contains('\u{fffd}')) && has_escaped_replacement(&json)
            {
                page.changed.push((labels.clone(), timestamp));
            }
            page.lines.push(Line { labels: labels.clone(), stream: stream.clone(), timestamp, text, metadata });
        }
    }

    async fn open(&self) -> anyhow::Result<Export> {
        let (Range { start, end }, span_ns) = (self.rest, SPANS_NS[self.span]);
        let end_ns = start.saturating_add(span_ns - start.rem_euclid(span_ns)).min(end);
        let params = vec![
            ("query", self.source.query.to_owned()),
            ("start", nanos_param(start)),
            ("end", nanos_param(end_ns)),
            ("format", "categorized".to_owned()),
        ];
        let response = self.source.client.download("loki/api/v1/export", params).await?;
        Ok(Export { response, end_ns, received: BytesMut::new(), ahead: None })
    }
}

impl Export {
    async fn record(&mut self) -> anyhow::Result<Bytes> {
        const INCOMPLETE: &str = "the export is incomplete";
        if let Some(record) = self.ahead.take() {
            return Ok(record);
        }
        let mut searched = 0;
        loop {
            if let Some(at) = self.received[searched..].iter().position(|byte| *byte == b'\n') {
                return Ok(self.received.split_to(searched + at + 1).freeze());
            }
            searched = self.received.len();
            self.received.extend_from_slice(&self.response.chunk().await.context(INCOMPLETE)?.context(INCOMPLETE)?);
        }
    }
}

/// Returns whether a query may succeed with a shorter range.
pub(super) fn exceeds_limit(error: &anyhow::Error) -> bool {
    use ErrorCode::{LengthLimit, QueryLimit, Timeout};
    error.downcast_ref::<ServerError>().is_some_and(|error| matches!(error.code, LengthLimit | QueryLimit | Timeout))
}

/// Returns the tenant's `demote_labels.metadata`. As labels, each of their values would be a stream in the target.
pub(super) async fn metadata_names(client: &Client) -> anyhow::Result<Vec<String>> {
    let limits = match client.get_bytes("config/tenant/v1/limits", Vec::new()).await {
        // A proxy may pass only the paths of Loki's API.
        Err(error) if error.downcast_ref::<ServerError>().is_some_and(|it| it.status == StatusCode::NOT_FOUND) => {
            return Ok(Vec::new());
        }
        answer => answer?,
    };
    let limits: serde_json::Value =
        yaml_serde::from_slice(&limits).context("cannot parse the tenant's limits in the server's response")?;
    let names = limits["demote_labels"]["metadata"].as_array().into_iter().flatten();
    Ok(names.filter_map(|name| name.as_str().map(str::to_owned)).collect())
}

/// The server writes the escape `\ufffd` only in place of invalid bytes. A U+FFFD that was pushed is written as it is.
fn has_escaped_replacement(mut json: &[u8]) -> bool {
    while let Some(at) = json.iter().position(|&byte| byte == b'\\') {
        if json[at..].starts_with(br"\ufffd") {
            return true;
        }
        json = json.get(at + 2..).unwrap_or_default();
    }
    false
}
