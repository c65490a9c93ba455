//! From records to rows, without a broker.

use std::sync::Arc;

use prometheus_client::registry::Registry;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use rdkafka::{
    Timestamp,
    message::{Header, OwnedHeaders, OwnedMessage},
};
use skald_config::KafkaConfig;
use skald_model::TenantId;
use skald_runtime::Clock;

use super::{MILLIS, Row, Store, metric};
use crate::{
    KafkaParts,
    attempt::{self, Outcome, StoredBelow},
    mapping::Mapping,
    shared::Shared,
};

/// Partition 3 of the topic `logs.shop`.
struct Fixture {
    shared: Arc<Shared>,
    mapping: Arc<Mapping>,
    store: Arc<Store>,
    registry: Registry,
}

impl Fixture {
    /// `settings` are those of the topic.
    fn new(settings: &str, store: Store) -> Self {
        let (store, mut registry) = (Arc::new(store), Registry::default());
        let topic = yaml_serde::from_str(&format!(r"{{name: '^logs\.(?<team>.+)', {settings}}}")).unwrap();
        let shared = Shared::new(KafkaParts {
            config: KafkaConfig::default(),
            fixed_tenant: None,
            body_bytes_max: 1000,
            sink: store.clone(),
            clock: Clock::fixed(MILLIS * 1_000_000 + 99),
            registry: &mut registry,
        });
        let mapping = Arc::new(Mapping::new(&topic, "logs.shop", 3, None));
        Self { shared: Arc::new(shared), mapping, store, registry }
    }

    async fn attempt(&self, messages: &[OwnedMessage], stored_below: StoredBelow) -> Outcome {
        let records = messages.iter().map(|message| self.mapping.record(message)).collect();
        attempt::run(Arc::clone(&self.shared), Arc::clone(&self.mapping), records, stored_below).await
    }

    fn outcomes(&self, outcome: &str) -> Option<i64> {
        metric(&self.registry, &format!(r#"records_total{{topic="logs.shop",outcome="{outcome}"}}"#))
    }

    fn rows(&self) -> Vec<String> {
        let text = |row: &Row| format!("{} {} {} {} [{}]", row.tenant, row.labels, row.time, row.line, row.metadata);
        self.store.rows.lock().iter().map(text).collect()
    }
}

/// A record with the key `k` and the header `Org`.
fn message(offset: i64, value: Option<&[u8]>, org: &str) -> OwnedMessage {
    let headers = OwnedHeaders::new().insert(Header { key: "Org", value: Some(org) });
    let (value, key, time) = (value.map(Vec::from), Some(b"k".into()), Timestamp::CreateTime(MILLIS));
    OwnedMessage::new(value, key, "logs.shop".to_owned(), time, 3, offset, Some(headers))
}

/// A protobuf field of a message or a string, shorter than 128 bytes.
fn field(number: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&[number << 3 | 2, content.len().try_into().unwrap()], &content[..]].concat()
}

/// A Loki push request with one line at [`MILLIS`], as protobuf within snappy.
fn loki_protobuf(line: &str) -> Vec<u8> {
    let entry = field(2, &[&field(1, &[b"\x08\x80\xe2\xcf\xaa\x06"]), &field(2, &[line.as_bytes()])]);
    snap::raw::Encoder::new().compress_vec(&field(1, &[&field(1, &[br#"{app="a"}"#]), &entry])).unwrap()
}

/// An OTLP request with one line without a time, as protobuf.
fn otlp_protobuf(line: &str) -> Vec<u8> {
    field(1, &[&field(2, &[&field(2, &[&field(5, &[&field(1, &[line.as_bytes()])])])])])
}

#[tokio::test]
async fn records_become_rows() {
    let id = "kafka_record=logs.shop-3@7";
    let topic = r#"{topic="logs.shop"}"#;
    let json = r#"{"time":"2023-11-14T22:13:20.000000005Z","ts":1,"k8s":{"app":"web"},"org":7}"#;
    let loki = r#"{"streams":[{"stream":{"app":"a","env":"x"},"values":[["1700000000000000001","l",{"m":"1"}]]}]}"#;
    let otlp = r#"{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"s"}},
        {"key":"r","value":{"stringValue":"1"}}]},"scopeLogs":[{"logRecords":[{"timeUnixNano":"1700000000000000002",
        "body":{"stringValue":"l"},"attributes":[{"key":"m","value":{"intValue":"2"}}]}]}]}]}"#;
    // With these lines, the binary bodies begin with a brace.
    let (loki_line, otlp_line) = ("x".repeat(98), "x".repeat(115));
    assert_eq!((loki_protobuf(&loki_line)[0], &otlp_protobuf(&otlp_line)[..2]), (b'{', &b"\n{"[..]));
    let cases: [(&str, Vec<u8>, String); 12] = [
        ("tenant: t", "a b".into(), format!("t {topic} 0 a b [{id}]")),
        ("tenant: t", "".into(), format!("t {topic} 0  [{id}]")),
        ("tenant: t, record_metadata: false", "a".into(), format!("t {topic} 854106 a []")),
        (
            "tenant_from: 'topic:team', labels: {topic: '', job: j, none: default}, labels_from: \
             {a: topic, b: 'topic:1', c: partition, d: key, e: 'header:org', none: 'header:x', gone: 'header:x'}",
            "l".into(),
            format!(r#"shop {{a="logs.shop", b="shop", c="3", d="k", e="acme", job="j", none="default"}} 0 l [{id}]"#),
        ),
        ("tenant: t, tenant_from: 'header:x'", "l".into(), format!("t {topic} 0 l [{id}]")),
        (
            "format: json, tenant_from: 'field:org', labels_from: {app: 'field:k8s.app'}",
            json.into(),
            format!(r#"7 {{app="web", topic="logs.shop"}} 5 {json} [{id}]"#),
        ),
        ("format: json, tenant: t, timestamp_fields: [ts]", json.into(), format!("t {topic} 0 {json} [{id}]")),
        (
            "format: loki, tenant_from: 'header:Org', labels: {env: y}",
            loki.into(),
            format!(r#"acme {{app="a", env="y"}} 1 l [m=1 {id}]"#),
        ),
        ("format: loki, tenant: t", loki_protobuf("l"), format!(r#"t {{app="a"}} 0 l [{id}]"#)),
        ("format: loki, tenant: t", loki_protobuf(&loki_line), format!(r#"t {{app="a"}} 0 {loki_line} [{id}]"#)),
        ("format: otlp, tenant: t", otlp.into(), format!(r#"t {{service_name="s"}} 2 l [m=2 {id} r=1]"#)),
        (
            "format: otlp, tenant: t",
            otlp_protobuf(&otlp_line),
            format!(r#"t {{service_name="unknown_service"}} 0 {otlp_line} [{id}]"#),
        ),
    ];
    for (settings, value, expect) in cases {
        let fixture = Fixture::new(settings, Store::default());
        let outcome = fixture.attempt(&[message(7, Some(&value), "acme")], StoredBelow::new()).await;
        assert_eq!((fixture.rows(), outcome.next), (vec![expect], 8), "{settings}");
        assert_eq!(fixture.outcomes("processed"), Some(1), "{settings}");
    }
}

#[tokio::test]
async fn poison_records_are_counted_and_skipped() {
    let (loki, otlp, large) = (loki_protobuf("l"), otlp_protobuf("l"), [b'x'; 2000]);
    let cases: [(&str, &[u8], Option<&[u8]>, &str, &str); 11] = [
        ("line", b"l", None, "t", "tombstone"),
        ("line", b"l", Some(b"l"), "", "no_tenant"),
        ("line", b"l", Some(b"l"), "a/b", "invalid_tenant"),
        ("line", b"l", Some(b"l"), "a|b", "invalid_tenant"),
        ("line", b"l", Some(&large), "t", "too_large"),
        ("json", b"{}", Some(b"text"), "t", "unreadable"),
        ("loki", &loki, Some(b"text"), "t", "unreadable"),
        ("loki", &loki, Some(br#"{"message":"l"}"#), "t", "unreadable"),
        ("loki", &loki, Some(b"\xff\xff\xff\x7f"), "t", "too_large"),
        ("otlp", &otlp, Some(b"\xff"), "t", "unreadable"),
        ("otlp", &otlp, Some(&large), "t", "too_large"),
    ];
    for (format, good, bad, org, expect) in cases {
        let store = Store { burst_bytes: Some(1500), ..Store::default() };
        let fixture = Fixture::new(&format!("format: {format}, tenant_from: 'header:Org'"), store);
        let messages = [message(0, Some(good), "t"), message(1, bad, org), message(2, Some(good), "t")];
        let outcome = fixture.attempt(&messages, StoredBelow::new()).await;
        let found = (outcome.next, fixture.rows().len(), fixture.outcomes("processed"), fixture.outcomes(expect));
        assert_eq!(found, (3, 2, Some(2), Some(1)), "{format} {expect}");
        assert_eq!(*fixture.store.skipped.lock(), [(skald_model::TenantId::new(org).ok(), expect)]);
    }
}

#[tokio::test]
async fn a_retry_omits_the_tenants_that_succeeded() {
    let fixture = Fixture::new("tenant_from: 'header:Org'", Store::default());
    let messages: Vec<_> = (0..).zip(["a", "b", "", "c", "a"]).map(|(n, org)| message(n, Some(b"l"), org)).collect();
    let (mut next, mut stored_below) = (0, StoredBelow::new());
    // No attempt succeeds for all tenants.
    for (limited, expect) in [(["b", "c"], 1), (["a", "c"], 3), (["a", "b"], 5)] {
        *fixture.store.limited.lock() = limited.into();
        let outcome = fixture.attempt(&messages[next as usize..], stored_below).await;
        assert_eq!((outcome.next, outcome.error.is_some()), (expect, expect < 5));
        (next, stored_below) = (outcome.next, outcome.stored_below);
    }
    assert_eq!(["a", "b", "c"].map(|tenant| fixture.store.count(tenant)), [2, 1, 1]);
    assert_eq!((fixture.outcomes("no_tenant"), stored_below.len()), (Some(1), 0));
}

#[tokio::test]
async fn equal_records_are_kept_once_in_any_batches() {
    let mut random = StdRng::seed_from_u64(21);
    for (format, value) in
        [("line", b"l".into()), ("json", b"{}".into()), ("loki", loki_protobuf("l")), ("otlp", otlp_protobuf("l"))]
    {
        for metadata in [true, false] {
            let settings = format!("format: {format}, tenant: t, record_metadata: {metadata}");
            let fixture = Fixture::new(&settings, Store { burst_bytes: Some(2000), ..Store::default() });
            let messages: Vec<_> = (0..200).map(|offset| message(offset, Some(&value), "")).collect();
            let mut next = 0;
            while next < messages.len() {
                let start = next.saturating_sub(random.random_range(0..20));
                next = messages.len().min(next + random.random_range(1..40));
                fixture.attempt(&messages[start..next], StoredBelow::new()).await;
            }
            assert!(fixture.store.count("t") > 200, "{settings}: nothing was delivered twice");
            assert_eq!(fixture.store.distinct().len(), 200, "{settings}");
        }
    }
}

#[test]
fn a_fixed_tenant_overrides_the_record() {
    let topic = yaml_serde::from_str("{name: a, tenant: t, tenant_from: 'header:Org'}").unwrap();
    let fake = TenantId::new("fake").unwrap();
    let mapping = Mapping::new(&topic, "a", 0, Some(&fake));
    let entry = mapping.entry(&mapping.record(&message(0, Some(b"l"), "a/b")), skald_model::Timestamp(0), 0);
    assert_eq!(entry.map(|(tenant, _)| tenant), Ok(fake));
}

#[tokio::test]
async fn a_guessed_time_must_be_near_that_of_the_record() {
    const SECOND: i64 = 1_000_000_000;
    for (settings, json, nanos) in [
        ("", r#"{"@t":"2023-11-14T22:13:19Z"}"#, -SECOND),
        ("", r#"{"time":"2023-11-14 23:13:18 CET"}"#, -2 * SECOND),
        ("", r#"{"time":"2023-11-14 17:13:18"}"#, 0),
        ("", r#"{"date":"1969-07-20T20:17:00Z"}"#, 0),
        ("", r#"{"ts":1600000000}"#, -100_000_000 * SECOND),
        (", timestamp_fields: [date]", r#"{"date":1600000000}"#, -100_000_000 * SECOND),
        (", timestamp_fields: []", r#"{"ts":1600000000}"#, 0),
    ] {
        let fixture = Fixture::new(&format!("format: json, tenant: t{settings}"), Store::default());
        fixture.attempt(&[message(7, Some(json.as_bytes()), "acme")], StoredBelow::new()).await;
        assert_eq!(fixture.rows(), [format!(r#"t {{topic="logs.shop"}} {nanos} {json} [kafka_record=logs.shop-3@7]"#)]);
    }
}
