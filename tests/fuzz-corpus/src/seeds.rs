//! Seed inputs for the fuzzer, produced by Skald's own encoders.

use std::io::Write;

use bytes::Bytes;
use prost::Message;
use skald_catalog::{Change, CommitId, DeleteChange, DeleteRequest, Entry, Root, encode_page, encode_seal};
use skald_http_formats::{logproto, push::PushApi};
use skald_model::{
    BatchId, CommitVector, Labels, LogPosition, Rows, RowsBuilder, StreamBatchBuilder, TenantId, Timestamp, Writer,
};
use skald_ring::{Instance, LostLog, Rings, State, encode_tokens};
use skald_segment::{
    Codec, CommitInfo, Directory, DirectoryRead, Level, ObjectWriter, Receipt, SectionEntry, SectionKey, TextFilters,
    WriterOptions,
};
use skald_wal::{ArrivalRange, FrozenFiles, Manifest, Record};

use crate::{
    push::{MODES, PLAIN_PROTOBUF},
    sample::rows,
};

/// A seed input: target, name and bytes.
pub type Seed = (&'static str, String, Vec<u8>);

/// Returns the seeds of all targets.
pub fn seeds() -> Vec<Seed> {
    let mut out = Vec::new();
    let mut add = |target: &'static str, inputs: Vec<Vec<u8>>| {
        out.extend(inputs.into_iter().enumerate().map(|(i, bytes)| (target, format!("seed-{i:02}"), bytes)));
    };
    add("http_connection", crate::http::SEEDS.map(<[u8]>::to_vec).into());
    add("push_body", push_bodies());
    add("otlp_body", exports());
    add("bulk_body", crate::bulk::seeds());
    add("log_file", crate::log_file::SEEDS.map(<[u8]>::to_vec).into());
    add("syslog", crate::syslog::SEEDS.map(<[u8]>::to_vec).into());
    add("logql", QUERIES.iter().map(|query| query.as_bytes().to_vec()).collect());
    add("wal_record", wal_files());
    add("segment", [FORMAT_1.map(<[u8]>::to_vec).into(), objects()].concat());
    add("shapes", crate::shapes::seeds());
    add("fields", crate::fields::SEEDS.iter().map(|lines| lines.as_bytes().to_vec()).collect());
    add("window_filter", crate::window_filter::seeds());
    add("full_text", crate::full_text::seeds());
    add("paths", crate::paths::seeds());
    add("ring_message", messages());
    add("catalog_root", catalog_bodies());
    add("stored_record", crate::records::SEEDS.map(<[u8]>::to_vec).into());
    add("stream_batch", batches());
    add("log_entries", crate::entries::answers());
    add("loki_chunk", crate::loki::chunk_seeds());
    add("loki_index", crate::loki::index_seeds());
    for (target, inputs) in crate::line_seeds::ALL {
        add(target, inputs.iter().map(|input| input.as_bytes().to_vec()).collect());
    }
    out
}

const QUERIES: &[&str] = &[
    r#"{app="x"}"#,
    r#"{app=~"x|y", b!="c", d!~`e\.f`} |= "a" or "b" != "c" |~ `\d+` !~ "z""#,
    r#"{app="x"} |> "<_> took <_>" !> "y <_>""#,
    r#"{app="x"} |= ip("10.0.0.0/8") | json a="nested.a[0]", level | level="error""#,
    r#"{app="x"} | logfmt --strict --keep-empty x, y="z" | took > 10ms and bytes <= 5KB or f = 1.5"#,
    r#"{app="x"} | regexp "(?P<verb>\\w+) /(?P<path>.*)" | verb!="" | addr = ip("10.0.0.1-10.0.0.9")"#,
    r#"{app="x"} | pattern "<ip> - - <verb> <_>" | unpack | decolorize | drop a, b="c" | keep d"#,
    r#"{app="x"} | line_format "{{.level | ToUpper}} {{if eq .a \"b\"}}{{printf \"%05d\" 7}}{{end}}" | label_format x=y,z="{{.w}}""#,
    r#"sum by (level) (rate({app="x"} | json | __error__="" [5m] offset 1m))"#,
    r#"quantile_over_time(0.99, {app="x"} | logfmt | unwrap duration(took) [30s]) by (service_name)"#,
    r#"topk(3, sum without (pod) (count_over_time({app="x"}[20s]))) / 2 ^ -1 > bool 1"#,
    r#"sum(rate({a="b"}[1m])) / on (x) group_left (y) sum(rate({a="c"}[1m])) or vector(0)"#,
    r#"label_replace(bytes_rate({app="x"}[1h30m]), "d", "$1-${2}", "s", "(.*)-(.*)")"#,
    r#"absent_over_time({app="x"}[1m]) unless sort_desc(stddev by (a) (avg_over_time({a="b"} | unwrap bytes(b) [1m])))"#,
    "1 + 2 * 3 % 4 - 5 / 0",
    "vector(1e300) * vector(-1e300) == vector(0x1F)",
    r#"max(first_over_time({a="b"} | logfmt | unwrap f [9223372036s] offset -290y))"#,
    "{a=\"b\", # a comment\n c=\"\\u00e4\\n\"} |= `\n`",
];

fn push_bodies() -> Vec<Vec<u8>> {
    let json = r#"{"streams":[{"stream":{"app":"x","b":"\u00e4\"\n"},"values":[["1700000000000000000","line \ud83d\ude00"],["2","x",{"trace":"y","n":"1"}]]}]}"#;
    let legacy = r#"{"streams":[{"labels":"{app=\"x\", b=`c`}","entries":[{"ts":"2024-01-02T03:04:05.678901234+01:00","line":"x"}]}]}"#;
    let entry = |nanos: i32, line: &str| logproto::EntryAdapter {
        timestamp: Some(prost_types::Timestamp { seconds: 1_700_000_000, nanos }),
        line: line.into(),
        structured_metadata: vec![logproto::LabelPairAdapter { name: "trace".into(), value: "y".into() }],
    };
    let request = logproto::PushRequest {
        streams: vec![logproto::StreamAdapter {
            labels: r#"{app="x", b="\u00e4"}"#.into(),
            entries: vec![entry(1, "line"), entry(999_999_999, "")],
            ..logproto::StreamAdapter::default()
        }],
    };
    let proto = request.encode_to_vec();
    let snappy = snap::raw::Encoder::new().compress_vec(&proto).unwrap();
    let body = |mode: usize| {
        let (api, content_type, encoding) = MODES[mode];
        let json = match api {
            PushApi::Legacy => legacy.as_bytes(),
            _ => json.as_bytes(),
        };
        let inner = match content_type {
            "application/x-protobuf" if mode == PLAIN_PROTOBUF => &proto,
            "application/x-protobuf" => &snappy[..],
            _ => json,
        };
        match encoding {
            "gzip" => gzip(inner),
            "deflate" => deflate(inner),
            _ => inner.to_vec(),
        }
    };
    let with_mode = |mode: usize| [&[mode as u8], &body(mode)[..]].concat();
    let mut out: Vec<Vec<u8>> = (0..MODES.len()).map(with_mode).collect();
    // Edge cases of the formats.
    for text in [
        r#"{"streams":[]}"#,
        r#"{"streams":null}"#,
        r#" { "other" : [1, {"x": null}], "streams" : [ {"values":[],"stream":{}} ] } "#,
        r#"{"streams":[{"stream":{"a":"b"},"values":[[1700000000000000000,"x"]]}]}"#,
        r#"{"streams":[{"stream":{"a":1,"b":null},"values":[["5","\ud800 \x",{"k":1.50,"k.":NaN,"k_":{"a":[]}}],7,["x"]]},3]}"#,
    ] {
        out.push([&[0], text.as_bytes()].concat());
    }
    out
}

/// OpenTelemetry exports in JSON, and one in protobuf, each with and without per-record labels.
fn exports() -> Vec<Vec<u8>> {
    const JSON: [&str; 5] = [
        r#"{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}},{"key":"host.name","value":{"stringValue":"n1"}}]},"scopeLogs":[{"scope":{"name":"lib","version":"1","attributes":[{"key":"a","value":{"intValue":"7"}}]},"logRecords":[{"timeUnixNano":"1700000000000000000","observedTimeUnixNano":"1700000000000000001","severityNumber":17,"severityText":"Error","body":{"stringValue":"it broke"},"attributes":[{"key":"http","value":{"kvlistValue":{"values":[{"key":"status","value":{"intValue":500}}]}}}],"flags":1,"traceId":"5b8efff798038103d269b633813fc60c","spanId":"eee19b7ec3c1b174","eventName":"e"}]}]}]}"#,
        r#"{"resource_logs":[null,{"scope_logs":[{"log_records":[{"body":{"arrayValue":{"values":[{"doubleValue":1e300},{"boolValue":true},{"bytesValue":"AQI="},{}]}}},{}]}]}]}"#,
        r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":-1,"severityNumber":99}]}]}]}"#,
        r#"{"resourceLogs":[]}"#,
        r#"{"resourceLogs":[{"resource":{"attributes":{"a":1}},"scopeLogs":[{"logRecords":[{"timeUnixNano":1.7e18,"severityNumber":"SEVERITY_NUMBER_WARN2","body":"x","traceId":"W47/95gDgQPSabYzgT/GDA","spanId":[1,2,3,4,5,6,7,8]},{"body":{"text":"y"}},{"message":1},5]},{"scope":7}]}]}"#,
    ];
    // Resource {service.name: "x"}, scope "l", and a record with a time, severity, body, map and ids.
    let key_value = |key: &str, value: &[u8]| field(1, key.as_bytes()).chain(field(2, value)).collect::<Vec<_>>();
    let text = |text: &str| field(1, text.as_bytes()).collect::<Vec<_>>();
    let map: Vec<u8> = field(6, &field(1, &key_value("k", &text("v"))).collect::<Vec<_>>()).collect();
    let mut record = vec![1 << 3 | 1, 1, 2, 3, 4, 5, 6, 7, 8, 2 << 3, 9];
    record.extend(field(5, &text("line")).chain(field(6, &key_value("m", &map))).chain(field(9, &[0xab; 16])));
    let resource: Vec<u8> = field(1, &key_value("service.name", &text("x"))).collect();
    let scope: Vec<u8> = field(1, &text("l")).chain(field(2, &record)).collect();
    let export: Vec<u8> = field(1, &field(1, &resource).chain(field(2, &scope)).collect::<Vec<_>>()).collect();
    let json = JSON.iter().flat_map(|text| [0, 2].map(|mode| [&[mode], text.as_bytes()].concat()));
    json.chain([1, 3].map(|mode| [&[mode], &export[..]].concat())).collect()
}

/// Encodes a protobuf field shorter than 128 bytes.
fn field(number: u8, bytes: &[u8]) -> impl Iterator<Item = u8> {
    [number << 3 | 2, u8::try_from(bytes.len()).unwrap()].into_iter().chain(bytes.to_vec())
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn deflate(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn wal_files() -> Vec<Vec<u8>> {
    let record = |number: u64, batches: Vec<Vec<u8>>| Record {
        tenant: tenant("acme"),
        id: BatchId { distributor: "dist-0".into(), number },
        batches: batches.into_iter().map(Bytes::from).collect(),
        owned: Vec::new(),
        standby: Vec::new(),
    };
    let records =
        [record(1, vec![]), record(u64::MAX, vec![b"one".to_vec(), vec![], b"three".to_vec()]), record(7, batches())];
    let body = |r: &Record| r.encode().unwrap().pieces().collect::<Vec<_>>().concat();
    let with_header = |r: &Record| [&r.encode().unwrap().header(0)[..], &body(r)].concat();
    let mut out: Vec<Vec<u8>> = records.iter().map(body).collect();
    out.extend(records.iter().map(with_header));
    let mut file = skald_wal::scan::header(0).to_vec();
    records.iter().for_each(|r| file.extend(with_header(r)));
    let mut damaged = file.clone();
    damaged[40] ^= 1;
    damaged.truncate(file.len() - 5);
    out.extend([file, damaged]);
    let mut manifest = Manifest::new(writer("ing-0-b"));
    out.push(manifest.encode().into());
    manifest.former.push((writer("ing-0-a"), 9));
    manifest.committed = 3;
    manifest.active_from = 6;
    manifest.frozen.push(FrozenFiles { seq: 4, flush_id: u128::MAX, files: vec![3, 5], part: ArrivalRange::ALL });
    out.push(manifest.encode().into());
    out
}

/// Stored objects of format 1: with several pages, with two sections, folded in two codecs, with filters, and with columns.
const FORMAT_1: [&[u8]; 6] = [
    include_bytes!("../../../fuzz/corpus/segment/format-1-02"),
    include_bytes!("../../../fuzz/corpus/segment/format-1-03"),
    include_bytes!("../../../fuzz/corpus/segment/format-1-07"),
    include_bytes!("../../../fuzz/corpus/segment/format-1-08"),
    include_bytes!("../../../fuzz/corpus/segment/format-1-12"),
    include_bytes!("../../../crates/core/segment/tests/samples/format-1-uncompressed.seg"),
];

fn objects() -> Vec<Vec<u8>> {
    let options = |codec, page_bytes| WriterOptions { codec, page_bytes, ..WriterOptions::default() };
    let mut out: Vec<Vec<u8>> = vec![
        object(&[], WriterOptions::default()),
        object(&["t"], options(Codec::None, 1 << 20)),
        object(&["t"], options(Codec::None, 100)),
        object(&["t", "u"], options(Codec::None, 1 << 20)),
        object(&["t"], options(Codec::Zstd(1), 1 << 20)),
        object(&["t"], options(Codec::Lz4, 1 << 20)),
        object(&["t"], options(Codec::Snappy, 1 << 20)),
        object(&["t"], folded(options(Codec::None, 1 << 20))),
        object(&["t", "u"], folded(options(Codec::Zstd(1), 1 << 20))),
    ];
    let directory = directory(&out[3].clone().into());
    out.push(directory.encode());
    out.push(directory.sections[0].encode());
    out.extend([TextFilters::None, TextFilters::Full].map(columnar));
    // Sketches with one example: of one hash, and with a HyperLogLog of 514 bytes that has one escaped register.
    out.push([&b"\x01\x037ms\x01"[..], &[7; 8]].concat());
    out.push([&b"\x01\x037ms\x00\x82\x04\x02\x0f"[..], &[0x21; 511], &[40]].concat());
    out
}

/// An object of structured lines, stored as columns. With filters, its rows have trace ids as metadata.
fn columnar(text_filters: TextFilters) -> Vec<u8> {
    let options = WriterOptions { codec: Codec::None, fields: true, text_filters, ..WriterOptions::default() };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    let key = SectionKey { shard: 0, tenant: tenant("t"), window_start: Timestamp(0), window_len: 7_200_000_000_000 };
    writer.begin_section(key, Level::FOLDED, 1, sources()).unwrap();
    let labels = Labels::from_pairs([("service_name", "api")]);
    let mut builder = RowsBuilder::new();
    for i in 0..12i64 {
        let line = match i % 3 {
            0 => format!(r#"{{"at":"00:00:{i:02}","status":{},"ip":"10.0.0.{i}"}}"#, 200 + i),
            1 => format!("level=info took={}ms id={:016x} msg=\"x {i}\"", i * i, i * 0x0123_4567_89ab),
            _ => format!(r#"{{"status":{},"took":0.{i:02}}}"#, 200 + i),
        };
        let trace = format!("{:016x}", (i + 1) * 0x0123_4567_89ab_cdef);
        let metadata = (text_filters == TextFilters::Full).then_some(("trace_id", trace.as_bytes()));
        builder.push(&labels, Timestamp(i * 1_000_000_000), 0, line.as_bytes(), metadata);
    }
    writer.push(&builder.finish()).unwrap();
    writer.finish(None).unwrap().0
}

fn folded(options: WriterOptions) -> WriterOptions {
    WriterOptions { text_filters: TextFilters::Full, histogram: true, ..options }
}

fn object(tenants: &[&str], options: WriterOptions) -> Vec<u8> {
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    for owner in tenants {
        let key =
            SectionKey { shard: 0, tenant: tenant(owner), window_start: Timestamp(0), window_len: 7_200_000_000_000 };
        writer.begin_section(key, Level::FLUSHED, 1, sources()).unwrap();
        writer.push(&rows()).unwrap();
    }
    let position = LogPosition { writer: self::writer("ing-0"), seq: 3 };
    let receipts = vec![Receipt { distributor: "d-0".into(), batches: vec![1..=4, 9..=9] }];
    writer.finish(Some(CommitInfo { position, flush_id: 7, row_hash: 0, receipts })).unwrap().0
}

fn directory(object: &Bytes) -> Directory {
    match Directory::locate(object, object.len() as u64) {
        Ok(DirectoryRead::Directory(directory)) => directory,
        other => panic!("the whole object is at hand: {other:?}"),
    }
}

/// An entry for the section of `owner` in `object`.
pub(crate) fn entry(object: &str, owner: &str) -> Entry {
    let bytes = self::object(&[owner], WriterOptions { codec: Codec::None, ..WriterOptions::default() });
    let section: SectionEntry = directory(&bytes.into()).sections.remove(0);
    Entry::new(object.into(), section)
}

fn catalog_bodies() -> Vec<Vec<u8>> {
    let entries =
        [entry("log/ing-0/00000000000000000003", "a"), entry("seg/0/20240101/01M7Q5CQG00000000000000007", "b")];
    let (page, page_bytes) = encode_page(2, &entries);
    let request = DeleteRequest {
        number: 0,
        tenant: tenant("a"),
        query: r#"{app="x"} |= "y""#.into(),
        from: Timestamp(1),
        through: Timestamp(9),
        created_at: Timestamp(10),
        sections: 1,
        rows: 2,
        finished_at: Some(Timestamp(11)),
    };
    let change = Change {
        consumed: sources(),
        ended: vec![writer("ing-9")],
        added: entries.to_vec(),
        removed: vec![entry("log/ing-0/00000000000000000001", "a").key()],
        orphan_floor: Some(Timestamp(7)),
        collected: sources(),
        deletes: vec![DeleteChange::Add(request)],
        ..Change::default()
    };
    let first = Root::genesis(0).successor(CommitId(1), Timestamp(1_700_000_000_000_000_000), Change::default());
    let mut second = first.successor(CommitId(u128::MAX), Timestamp(2), change);
    let plain = second.encode();
    second.added.clear();
    second.pages.push(page);
    second.closed_through.push(skald_catalog::Closed { window_ns: 7_200_000_000_000, through: Timestamp(5) });
    second.unknown.push((1 << 40, Bytes::from_static(b"later")));
    let seal = encode_seal(&LogPosition { writer: writer("ing-1"), seq: 9 });
    let whole = [first.encode(), plain, second.encode(), page_bytes, seal];
    // Strip the magic number, version and checksum, because the target adds them.
    let bodies = whole.iter().map(|bytes| bytes[9..bytes.len() - 4].to_vec());
    bodies.chain(whole.iter().map(|bytes| bytes.to_vec())).collect()
}

fn messages() -> Vec<Vec<u8>> {
    let mut rings = Rings::new();
    let mut out = vec![rings.encode(), encode_tokens(&[]), encode_tokens(&[1, 2, u32::MAX])];
    for (i, state) in [State::Pending, State::Active, State::Leaving, State::Left].into_iter().enumerate() {
        let id = format!("ing-{i}");
        let mut instance = Instance::new("ingester", &id, "127.0.0.1:9095");
        instance.state = state;
        instance.zone = "a".into();
        instance.stamp = i as u64 + 1;
        if i > 1 {
            instance.writer = Some(writer(&id));
            instance.last_seq = 1 << (i * 16);
            instance.read_only_since_ms = Some(5);
            instance.write_log(Some(writer("ing-moved")));
            instance.flushed_ms = 900_000;
            instance.lost = Some(LostLog { flushed_ms: 700_000, ended_ms: 800_000 });
        }
        let delta = rings.update("ingester", instance, 1_000_000 + i as u64).unwrap();
        out.push(delta.encode());
    }
    out.push(rings.forget("ingester", "ing-0", 2_000_000).encode());
    out.push(rings.raise_watermark(&writer("ing-7"), 9, 2_000_000).encode());
    out.push(rings.raise_generation("0", 12, 2_000_000).encode());
    out.push(rings.encode());
    out
}

fn batches() -> Vec<Vec<u8>> {
    let rows = rows();
    let mut builder = StreamBatchBuilder::with_capacity(64);
    for i in 0..5 {
        builder.push(Timestamp(rows.timestamps[i]), rows.lines.get(i), rows.metadata.row(i));
    }
    let labels = Labels::from_pairs([("service_name", "api"), ("pod", "p-1")]);
    let batch = builder.finish(&labels, 41).unwrap();
    let mut single = StreamBatchBuilder::with_capacity(0);
    single.push(Timestamp(i64::MIN), b"", []);
    let single = single.finish(&Labels::empty(), u64::MAX).unwrap();
    let all = [
        batch.bytes().clone(),
        single.bytes().clone(),
        Rows::default().encode(),
        rows.encode(),
        rows.slice(3..7).encode(),
    ];
    all.iter().map(|bytes| bytes.to_vec()).collect()
}

fn tenant(id: &str) -> TenantId {
    TenantId::new(id).unwrap()
}

fn writer(id: &str) -> Writer {
    Writer::new(id).unwrap()
}

fn sources() -> CommitVector {
    [(writer("ing-0"), 3)].into_iter().collect()
}
