//! A quick version of `skald-bench grow`: ten times the items must take no more than ten times the memory.
//!
//! Counts allocated bytes instead of time, because they are the same on every machine. Each row of [`WORKLOADS`] names
//! a kind of item and runs the first code that handles it.
#![cfg(test)]

use std::fmt::Write;

use bytes::Bytes;
use skald_http_formats::push::{Allowance, Payload, PayloadLimits, PushApi};
use skald_limits::Limits;
use skald_logql::LineConditions;
use skald_model::{CommitVector, Labels, Rows, RowsBuilder, StreamBatchBuilder, TenantId, Timestamp};
use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions};

/// Tolerated factor above linear growth, because buffers that double may be half empty.
const RISE_MAX: f64 = 2.0;

/// The smaller number of items. The larger is ten times this.
const FEW: usize = 300;

/// Code that handles a given number of items.
type Workload = fn(usize);

/// Kinds of items, each with the code that handles them.
const WORKLOADS: [(&str, Workload); 9] = [
    ("streams in a push", |n| read_push(n, |i| format!(r#"{{"stream":{{"pod":"{i}"}},"values":[["1","x"]]}}"#))),
    ("entries in a push", |n| read_push(1, |_| stream_of(n, |i| format!(r#"["{i}","x"]"#)))),
    ("metadata names in a push", |n| read_push(1, |_| stream_of(n, |i| format!(r#"["{i}","x",{{"key{i}":"v"}}]"#)))),
    ("entries that cannot be read", |n| read_push(1, |_| stream_of(n, |i| format!(r#"["{i}",[{i}]]"#)))),
    ("labels of a stream", |n| drop(Labels::from_pairs((0..n).map(|i| (format!("label{i}"), "value"))))),
    ("metadata names in rows", |n| drop(rows_with_names(n))),
    ("metadata names in an object", |n| drop(object(&rows_with_names(n)))),
    ("metadata names in batches", |n| assert!(batches(&rows_with_names(n)) < n.max(2))),
    ("alternatives of a line filter", filter),
];

#[test]
fn ten_times_as_many_take_ten_times_as_much() {
    let allocated = |work: Workload, n| allocation_counter::measure(|| work(n)).bytes_total as f64;
    let mut rising = String::new();
    for (name, work) in WORKLOADS {
        // The first call includes one-time initialization, so it is not counted.
        work(1);
        let (few, many) = (allocated(work, FEW), allocated(work, 10 * FEW));
        assert!(few > 0.0, "{name}: nothing was counted");
        if many > 10.0 * RISE_MAX * few {
            writeln!(rising, "{name}: {few} bytes for {FEW}, {many} for ten times as many").unwrap();
        }
    }
    assert!(rising.is_empty(), "{rising}");
}

#[test]
fn tenants_with_limits_of_their_own() {
    let read = |n: usize| {
        let mut text = "overrides:\n".to_owned();
        (0..n).for_each(|i| writeln!(text, "  tenant-{i}:\n    max_query_series: {i}").unwrap());
        let work =
            || drop(skald_config::overrides::parse("overrides.yaml", &text, &skald_config::Config::default()).unwrap());
        allocation_counter::measure(work).bytes_total as f64
    };
    read(1);
    let (few, many) = (read(FEW), read(10 * FEW));
    assert!(many <= 10.0 * RISE_MAX * few, "{few} bytes for {FEW} tenants, {many} for ten times as many");
}

/// Parses a JSON push of `streams`, ignoring rejections.
fn read_push(streams: usize, stream: impl Fn(usize) -> String) {
    let streams: Vec<String> = (0..streams).map(stream).collect();
    let body = Bytes::from(format!(r#"{{"streams":[{}]}}"#, streams.join(",")));
    let limits = PayloadLimits { body_bytes_max: usize::MAX, decompressed_bytes_max: usize::MAX };
    let payload = Payload::open(PushApi::V1, "application/json", "", body, limits, Allowance::unlimited()).unwrap();
    drop(payload.parse(&Limits::default(), Timestamp(0), Allowance::unlimited()));
}

fn stream_of(entries: usize, entry: impl Fn(usize) -> String) -> String {
    let entries: Vec<String> = (0..entries).map(entry).collect();
    format!(r#"{{"stream":{{"app":"a"}},"values":[{}]}}"#, entries.join(","))
}

/// Builds rows of one stream, each with a distinct metadata name.
fn rows_with_names(rows: usize) -> Rows {
    let labels = Labels::from_pairs([("app", "a")]);
    let mut builder = RowsBuilder::new();
    for i in 0..rows {
        builder.push(&labels, Timestamp(i as i64), 0, b"x", [(&*format!("key{i}"), &b"value"[..])]);
    }
    builder.finish()
}

/// Encodes the rows as a flushed object.
fn object(rows: &Rows) -> Vec<u8> {
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    let tenant = TenantId::new("a").unwrap();
    let key = SectionKey { shard: 0, tenant, window_start: Timestamp(i64::MIN), window_len: u64::MAX };
    writer.begin_section(key, Level(0), 1, CommitVector::default()).unwrap();
    writer.push(rows).unwrap();
    writer.end_section().unwrap();
    writer.finish(None).unwrap().0
}

/// Encodes the rows as distributors do and returns the number of full batches.
fn batches(rows: &Rows) -> usize {
    let mut builder = StreamBatchBuilder::default();
    let mut batches = 0;
    for i in 0..rows.len() {
        builder.push(Timestamp(rows.timestamps[i]), rows.lines.get(i), rows.metadata.row(i));
        if builder.is_full() {
            builder = StreamBatchBuilder::default();
            batches += 1;
        }
    }
    batches
}

/// Parses a query with `words` alternatives and derives its line conditions.
fn filter(words: usize) {
    let words: Vec<String> = (0..words).map(|i| format!("word{i:05}")).collect();
    let query = format!(r#"{{app="a"}} |~ "{}""#, words.join("|"));
    drop(LineConditions::of(&skald_logql::parse_log_selector(&query).unwrap()).given(&|_| false));
}
