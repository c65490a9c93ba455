//! Push bodies: snappy-compressed protobuf, as Promtail and Alloy send it.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use bytes::Bytes;
use prost::Message;
use skald_bench_corpus::{self as corpus, Kind, Pods, Random, Sources};
use skald_http_formats::logproto;

/// Lines of [`Pods`] that make about a megabyte.
const POD_LINES_PER_BODY: u64 = 5000;

/// An encoded body, with the size and number of its lines.
#[derive(Clone)]
pub(crate) struct Body {
    pub(crate) bytes: Bytes,
    pub(crate) line_bytes: u64,
    pub(crate) lines: u64,
}

/// Parameters shared by all bodies of a run.
pub(crate) struct Plan {
    pub(crate) streams: u64,
    pub(crate) streams_per_body: u64,
    pub(crate) body_bytes: u64,
    /// Time of the first line, in seconds since the epoch. `span` is the duration of the data in seconds.
    pub(crate) start: i64,
    pub(crate) span: i64,
    pub(crate) bodies: u64,
}

/// Seconds since the epoch.
pub(crate) fn now() -> Result<i64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is before 1970")?.as_secs() as i64)
}

/// Labels of stream `n`.
pub(crate) fn labels(n: u64) -> String {
    let app = ["checkout", "catalog", "frontend", "payments", "search", "shipping", "auth", "mail"][(n % 8) as usize];
    format!(r#"{{app="{app}", cluster="bench", namespace="ns-{}", pod="{app}-{n:05}"}}"#, n % 13)
}

/// Generates body number `index`. The result is deterministic for a given plan.
pub(crate) fn body(plan: &Plan, index: u64) -> Result<Body> {
    let mut random = Random::new(index.wrapping_mul(0x1234_5678_9abc_def1));
    let per_stream = plan.body_bytes / plan.streams_per_body;
    // Time advances with the index, so that data arrives in order, as it does from agents.
    let base = plan.start + (index as i128 * plan.span as i128 / plan.bodies as i128) as i64;
    let width = (plan.span / plan.bodies as i64).max(1) as u64;
    let mut text = String::new();
    let streams = (0..plan.streams_per_body).map(|k| {
        let stream = (index * plan.streams_per_body + k) % plan.streams;
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut offset_ns = 0;
        while bytes < per_stream {
            offset_ns += random.below(width * 1_000_000_000 / (per_stream / 200 + 1) + 1) as i64;
            let nanos = base * 1_000_000_000 + offset_ns;
            corpus::line(&mut text, Kind::of_stream(stream), nanos / 1_000_000_000, &mut random);
            bytes += text.len() as u64;
            entries.push(entry(nanos, text.clone(), Vec::new()));
        }
        logproto::StreamAdapter { labels: labels(stream), entries, hash: 0 }
    });
    encode(streams.collect())
}

/// Generates body number `index` from `sources`, whose streams take the place of the plan's.
pub(crate) fn body_of_sources(sources: &Sources, plan: &Plan, index: u64) -> Result<Body> {
    let width = plan.span as u64 * 1_000_000_000 / plan.bodies;
    body_of_streams(sources.slice(index, width, plan.body_bytes), plan.start)
}

/// Number of bodies for `seconds` of `pods`.
pub(crate) fn bodies_of_pods(pods: &Pods, seconds: i64) -> u64 {
    (pods.lines_per_day() * seconds as u64 / 86_400).div_ceil(POD_LINES_PER_BODY)
}

/// Encodes streams of a corpus that starts at `start_seconds`.
pub(crate) fn body_of_streams(streams: Vec<corpus::Stream>, start_seconds: i64) -> Result<Body> {
    let start = start_seconds * 1_000_000_000;
    let streams = streams.into_iter().map(|stream| {
        let entries = stream.entries.into_iter().map(|row| entry(start + row.nanos as i64, row.line, row.metadata));
        logproto::StreamAdapter { labels: stream.labels, entries: entries.collect(), hash: 0 }
    });
    encode(streams.collect())
}

fn entry(nanos: i64, line: String, metadata: Vec<(String, String)>) -> logproto::EntryAdapter {
    let timestamp = prost_types::Timestamp { seconds: nanos / 1_000_000_000, nanos: (nanos % 1_000_000_000) as i32 };
    let metadata = metadata.into_iter().map(|(name, value)| logproto::LabelPairAdapter { name, value });
    logproto::EntryAdapter { timestamp: Some(timestamp), line, structured_metadata: metadata.collect() }
}

fn encode(streams: Vec<logproto::StreamAdapter>) -> Result<Body> {
    let entries = streams.iter().flat_map(|stream| &stream.entries);
    let line_bytes = entries.clone().map(|entry| entry.line.len() as u64).sum();
    let lines = entries.count() as u64;
    let request = logproto::PushRequest { streams };
    let bytes = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).context("compressing a body")?;
    Ok(Body { bytes: bytes.into(), line_bytes, lines })
}

/// Returns a 32-digit ID that occurs in one line of `body` and in no other line of the run.
pub(crate) fn identifier(body: &Body) -> Result<String> {
    let body = snap::raw::Decoder::new().decompress_vec(&body.bytes).context("a body")?;
    let request = logproto::PushRequest::decode(&body[..]).context("a body")?;
    let lines = request.streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.as_str());
    let mut words = lines.flat_map(|line| line.split(|c: char| !c.is_ascii_hexdigit()));
    words.find(|word| word.len() == 32).map(str::to_owned).context("a body without identifiers")
}
