//! Pushes bodies exactly as agents send them, built from their documented formats without Skald's encoders.

use anyhow::{Result, ensure};
use skald_testkit::{Client, Line, load::now};

use crate::cluster;

/// Encodes a body of Fluent Bit's `out_loki` with `line_format json` and structured metadata: compact JSON with Fluent
/// Bit's key order.
fn fluent_bit(lines: &[Line]) -> Vec<u8> {
    let value = |l: &Line| format!(r#"["{}","{}",{{"trace":"t1"}}]"#, l.timestamp, l.text.replace('"', "\\\""));
    let values: Vec<_> = lines.iter().map(value).collect();
    format!(r#"{{"streams":[{{"stream":{{"job":"fluentbit"}},"values":[{}]}}]}}"#, values.join(",")).into_bytes()
}

fn varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a length-delimited protobuf field.
fn field(out: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    out.push(number << 3 | 2);
    varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Encodes a Promtail body: a protobuf `logproto.PushRequest` in one raw snappy block.
fn promtail(lines: &[Line]) -> Vec<u8> {
    let mut stream = Vec::new();
    field(&mut stream, 1, br#"{filename="/var/log/syslog", job="promtail"}"#);
    for line in lines {
        let mut time = vec![1 << 3];
        varint(&mut time, (line.timestamp / 1_000_000_000) as u64);
        time.push(2 << 3);
        varint(&mut time, (line.timestamp % 1_000_000_000) as u64);
        let mut entry = Vec::new();
        field(&mut entry, 1, &time);
        field(&mut entry, 2, line.text.as_bytes());
        field(&mut stream, 2, &entry);
    }
    let mut request = Vec::new();
    field(&mut request, 1, &stream);
    snappy(&request)
}

/// Encodes an uncompressed body of the OpenTelemetry Collector's `otlphttp` exporter. It has one resource, one scope,
/// and one record per line with a severity, an attribute and a trace ID.
fn opentelemetry(lines: &[Line]) -> Vec<u8> {
    fn message(fields: &[(u8, &[u8])]) -> Vec<u8> {
        let mut out = Vec::new();
        fields.iter().for_each(|(number, bytes)| field(&mut out, *number, bytes));
        out
    }
    let attribute = |key: &str, text: &str| message(&[(1, key.as_bytes()), (2, &message(&[(1, text.as_bytes())]))]);
    let resource = message(&[(1, &attribute("service.name", "shop")), (1, &attribute("host.name", "n1"))]);
    let mut logs = message(&[(1, &message(&[(1, b"logger")]))]);
    for line in lines {
        let mut record = vec![1 << 3 | 1];
        record.extend_from_slice(&line.timestamp.to_le_bytes());
        record.extend_from_slice(&[2 << 3, 17]);
        field(&mut record, 5, &message(&[(1, line.text.as_bytes())]));
        field(&mut record, 6, &attribute("http.method", "GET"));
        field(&mut record, 9, &[0xab; 16]);
        field(&mut logs, 2, &record);
    }
    message(&[(1, &message(&[(1, &resource), (2, &logs)]))])
}

/// A raw snappy block of literals only: the length, then literals of up to 60 bytes each.
fn snappy(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut len = bytes.len();
    while len >= 0x80 {
        out.push(len as u8 | 0x80);
        len >>= 7;
    }
    out.push(len as u8);
    for literal in bytes.chunks(60) {
        out.push(((literal.len() - 1) << 2) as u8);
        out.extend_from_slice(literal);
    }
    out
}

async fn check(client: &Client, body: Vec<u8>, content_type: &str, query: &str, lines: &[Line]) -> Result<()> {
    let (status, text) = client.push_body(body, content_type).await?;
    ensure!(status == 204, "{content_type}: {status} {text}");
    let (start, end) = (lines[0].timestamp, lines[lines.len() - 1].timestamp + 1);
    let got = client.lines(query, start, end, 500).await?;
    ensure!(got == lines, "{query}: {} of {} lines", got.len(), lines.len());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_record_of_opentelemetry_comes_back_once() -> Result<()> {
    let cluster = cluster().await;
    let client = cluster.client("opentelemetry")?;
    let time = now();
    let lines: Vec<_> = (0..200).map(|i| Line { timestamp: time + i, text: format!("record {i}") }).collect();
    let path = "/otlp/v1/logs";
    let (status, text) = client.push_body_to(path, opentelemetry(&lines), "application/x-protobuf").await?;
    ensure!((status, text.as_str()) == (200, ""), "{status} {text}");
    for query in [
        r#"{service_name="shop"}"#,
        r#"{service_name="shop"} | host_name="n1" | http_method="GET" | scope_name="logger""#,
        r#"{service_name="shop"} | detected_level="error" | trace_id="abababababababababababababababab""#,
    ] {
        let got = client.lines(query, time, time + 200, 500).await?;
        ensure!(got == lines, "{query}: {} of {} lines", got.len(), lines.len());
    }
    let empty = client.push_body_to(path, b"{}".to_vec(), "application/json").await?;
    ensure!(empty == (200, "{}".to_owned()), "{empty:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_line_of_fluent_bit_and_promtail_comes_back_once() -> Result<()> {
    let cluster = cluster().await;
    let client = cluster.client("agents")?;
    let time = now();
    let lines: Vec<_> = (0..200)
        .map(|i| Line { timestamp: time + i, text: format!(r#"{{"log":"line {i}","level":"info"}}"#) })
        .collect();
    check(&client, fluent_bit(&lines), "application/json", r#"{job="fluentbit"}"#, &lines).await?;
    check(&client, promtail(&lines), "application/x-protobuf", r#"{job="promtail"}"#, &lines).await?;
    let traced = client.lines(r#"{job="fluentbit"} | trace="t1""#, time, time + 200, 500).await?;
    ensure!(traced == lines, "by structured metadata: {} lines", traced.len());
    Ok(())
}
