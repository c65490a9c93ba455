//! Reads the lines to copy, in pages of a bounded size, with their labels and structured metadata apart.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};
use skald_model::{ErrorCode, Labels};

use crate::{
    cli::ServerArgs,
    client::{Client, ServerError},
    params::nanos_param,
    response::Envelope,
};

const PATH: &str = "loki/api/v1/query_range";

/// Lines of the first page, and of any page. The second is the default of `max_entries_limit_per_query`.
const LINES_INITIAL: usize = 100;
const LINES_MAX: usize = 5000;

/// A page should have about this many bytes of JSON. Long lines make the following pages shorter.
const PAGE_BYTES: usize = 4 << 20;

/// The range is read in spans of a day, because a server limits the range of a query.
const SPAN_NS: i64 = 86_400_000_000_000;
const SPAN_NS_MIN: i64 = 60_000_000_000;

/// The place of the first line that has not been read.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Position {
    start_ns: i64,
    /// The end of the span that begins at `start_ns`, and the server's cursor in it. `None` before its first page.
    within: Option<(i64, String)>,
}

pub(super) struct Page {
    /// The lines of each stream, in order.
    pub(super) streams: BTreeMap<String, Vec<Line>>,
    /// The streams and timestamps of the lines in which the server has replaced invalid UTF-8.
    pub(super) changed: Vec<(String, i64)>,
    pub(super) warnings: Vec<String>,
    pub(super) reached_ns: i64,
    pub(super) next: Position,
}

pub(super) struct Line {
    pub(super) timestamp: i64,
    pub(super) text: String,
    pub(super) metadata: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
struct Data {
    result: Vec<Stream>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct Stream {
    stream: BTreeMap<String, String>,
    values: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry(String, String, #[serde(default)] Categories);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Categories {
    structured_metadata: BTreeMap<String, String>,
}

pub(super) struct Source {
    client: Client,
    query: String,
    /// The metadata that the server returns as labels.
    metadata_names: Vec<String>,
    lines: usize,
    /// These shrink when the server refuses them.
    lines_max: usize,
    span_ns: i64,
}

impl Position {
    pub(super) fn at(start_ns: i64) -> Self {
        Self { start_ns, within: None }
    }
}

impl Source {
    /// # Errors
    /// If the server cannot be reached, or has no cursors. Loki would ignore them, and its first page would pass for the last.
    pub(super) async fn connect(mut args: ServerArgs, query: &str) -> anyhow::Result<Self> {
        args.headers.push("X-Loki-Response-Encoding-Flags: categorize-labels".to_owned());
        let probe = vec![
            ("query", query.to_owned()),
            ("since", "1s".into()),
            ("limit", "1".into()),
            ("cursor", "invalid".into()),
        ];
        // A mistyped address should fail at once.
        match Client::new(&ServerArgs { retries: 0, ..args.clone() })?.get_bytes(PATH, probe).await {
            Ok(_) => bail!(
                "the source must be Skald, because a copy needs its cursors. For Loki, see `skaldctl import loki`"
            ),
            Err(error)
                if error.downcast_ref::<ServerError>().is_some_and(|it| it.status == StatusCode::BAD_REQUEST) => {}
            Err(error) => return Err(error.context("the source")),
        }
        let (client, query) = (Client::new(&args)?, query.to_owned());
        let metadata_names = metadata_names(&client).await.context("the source")?;
        Ok(Self { client, query, metadata_names, lines: LINES_INITIAL, lines_max: LINES_MAX, span_ns: SPAN_NS })
    }

    /// Returns the page at `position`, or `None` at `end_ns`.
    pub(super) async fn page(&mut self, position: Position, end_ns: i64) -> anyhow::Result<Option<Page>> {
        let Position { start_ns, within } = position;
        if start_ns >= end_ns {
            return Ok(None);
        }
        loop {
            let first = || (start_ns.saturating_add(self.span_ns).min(end_ns), "new".to_owned());
            let (until_ns, cursor) = within.clone().unwrap_or_else(first);
            let params = vec![
                ("query", self.query.clone()),
                ("start", nanos_param(start_ns)),
                ("end", nanos_param(until_ns)),
                ("direction", "forward".to_owned()),
                ("limit", self.lines.to_string()),
                ("cursor", cursor),
            ];
            let error = match self.client.get_bytes(PATH, params).await {
                Ok(body) => {
                    let page = parse(&body, start_ns, until_ns, &self.metadata_names)?;
                    let count: usize = page.streams.values().map(Vec::len).sum();
                    if count > 0 {
                        self.lines = (count * PAGE_BYTES / body.len()).min(self.lines * 4).clamp(1, self.lines_max);
                    }
                    return Ok(Some(page));
                }
                Err(error) => error,
            };
            match error.downcast_ref::<ServerError>().map(|error| error.code) {
                Some(ErrorCode::EntriesLimit) if self.lines > 1 => {
                    self.lines /= 2;
                    self.lines_max = self.lines;
                }
                Some(ErrorCode::LengthLimit) if within.is_none() && self.span_ns > SPAN_NS_MIN => self.span_ns /= 2,
                _ => return Err(error),
            }
        }
    }
}

/// Returns the tenant's `demote_labels.metadata`. As labels, each of their values would be a stream in the target.
async fn metadata_names(client: &Client) -> anyhow::Result<Vec<String>> {
    let limits = match client.get_bytes("config/tenant/v1/limits", Vec::new()).await {
        // Releases without the route do not have the setting either.
        Err(error) if error.downcast_ref::<ServerError>().is_some_and(|it| it.status == StatusCode::NOT_FOUND) => {
            return Ok(Vec::new());
        }
        answer => answer?,
    };
    let limits: serde_json::Value = yaml_serde::from_slice(&limits).context("the answer is not a list of limits")?;
    let names = limits["demote_labels"]["metadata"].as_array().into_iter().flatten();
    Ok(names.filter_map(|name| name.as_str().map(str::to_owned)).collect())
}

fn parse(body: &[u8], start_ns: i64, until_ns: i64, metadata_names: &[String]) -> anyhow::Result<Page> {
    let Envelope { data: Data { result, cursor }, warnings } =
        serde_json::from_slice(body).context("the answer is not a page of lines")?;
    let has_replacements = has_escaped_replacement(body);
    let (mut streams, mut changed, mut newest) = (BTreeMap::<_, Vec<_>>::new(), Vec::new(), start_ns);
    for Stream { mut stream, values } in result {
        // A stream needs a label.
        let may_move = stream.keys().any(|name| !metadata_names.contains(name));
        let moved: Vec<_> =
            metadata_names.iter().filter(|_| may_move).filter_map(|name| stream.remove_entry(name)).collect();
        let labels = Labels::from_pairs(stream).to_string();
        let lines = streams.entry(labels.clone()).or_default();
        for Entry(timestamp, text, Categories { structured_metadata: mut metadata }) in values {
            metadata.extend(moved.iter().cloned());
            let timestamp = timestamp.parse().with_context(|| format!("{timestamp:?} is no timestamp"))?;
            if has_replacements && metadata.values().chain([&text]).any(|text| text.contains('\u{fffd}')) {
                changed.push((labels.clone(), timestamp));
            }
            newest = newest.max(timestamp);
            lines.push(Line { timestamp, text, metadata });
        }
        lines.sort_by_key(|line| line.timestamp);
    }
    let (reached_ns, next) = match cursor {
        Some(cursor) => (newest, Position { start_ns, within: Some((until_ns, cursor)) }),
        None => (until_ns, Position::at(until_ns)),
    };
    Ok(Page { streams, changed, warnings, reached_ns, next })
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
