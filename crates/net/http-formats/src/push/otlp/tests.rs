//! Tests that map the same exports from both encodings.

use prost::Message;
use skald_limits::{AttributeAction, AttributeRule, Limits, OtlpConfig, ResourceAttributes};
use skald_model::Timestamp;

use super::{parse_json, parse_protobuf};
use crate::push::{Allowance, PushBody, PushBodyError};

/// The messages of `opentelemetry/proto/{common,resource,logs}/v1`, to encode with `prost`.
mod pb {
    use prost::{Message, Oneof};

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Request {
        #[prost(message, repeated, tag = "1")]
        pub(super) resource_logs: Vec<ResourceLogs>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct ResourceLogs {
        #[prost(message, optional, tag = "1")]
        pub(super) resource: Option<Resource>,
        #[prost(message, repeated, tag = "2")]
        pub(super) scope_logs: Vec<ScopeLogs>,
        #[prost(string, tag = "3")]
        pub(super) schema_url: String,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Resource {
        #[prost(message, repeated, tag = "1")]
        pub(super) attributes: Vec<KeyValue>,
        #[prost(uint32, tag = "2")]
        pub(super) dropped_attributes_count: u32,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct ScopeLogs {
        #[prost(message, optional, tag = "1")]
        pub(super) scope: Option<Scope>,
        #[prost(message, repeated, tag = "2")]
        pub(super) log_records: Vec<LogRecord>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Scope {
        #[prost(string, tag = "1")]
        pub(super) name: String,
        #[prost(string, tag = "2")]
        pub(super) version: String,
        #[prost(message, repeated, tag = "3")]
        pub(super) attributes: Vec<KeyValue>,
        #[prost(uint32, tag = "4")]
        pub(super) dropped_attributes_count: u32,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct LogRecord {
        #[prost(fixed64, tag = "1")]
        pub(super) time_unix_nano: u64,
        #[prost(int32, tag = "2")]
        pub(super) severity_number: i32,
        #[prost(string, tag = "3")]
        pub(super) severity_text: String,
        #[prost(message, optional, tag = "5")]
        pub(super) body: Option<AnyValue>,
        #[prost(message, repeated, tag = "6")]
        pub(super) attributes: Vec<KeyValue>,
        #[prost(uint32, tag = "7")]
        pub(super) dropped_attributes_count: u32,
        #[prost(fixed32, tag = "8")]
        pub(super) flags: u32,
        #[prost(bytes = "vec", tag = "9")]
        pub(super) trace_id: Vec<u8>,
        #[prost(bytes = "vec", tag = "10")]
        pub(super) span_id: Vec<u8>,
        #[prost(fixed64, tag = "11")]
        pub(super) observed_time_unix_nano: u64,
        #[prost(string, tag = "12")]
        pub(super) event_name: String,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct KeyValue {
        #[prost(string, tag = "1")]
        pub(super) key: String,
        #[prost(message, optional, tag = "2")]
        pub(super) value: Option<AnyValue>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct AnyValue {
        #[prost(oneof = "Kind", tags = "1, 2, 3, 4, 5, 6, 7")]
        pub(super) kind: Option<Kind>,
    }

    #[derive(Clone, PartialEq, Oneof)]
    pub(super) enum Kind {
        #[prost(string, tag = "1")]
        Text(String),
        #[prost(bool, tag = "2")]
        Bool(bool),
        #[prost(int64, tag = "3")]
        Int(i64),
        #[prost(double, tag = "4")]
        Double(f64),
        #[prost(message, tag = "5")]
        List(List),
        #[prost(message, tag = "6")]
        Map(Map),
        #[prost(bytes, tag = "7")]
        Bytes(Vec<u8>),
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct List {
        #[prost(message, repeated, tag = "1")]
        pub(super) values: Vec<AnyValue>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Map {
        #[prost(message, repeated, tag = "1")]
        pub(super) values: Vec<KeyValue>,
    }
}

use pb::Kind;

fn value(kind: Kind) -> Option<pb::AnyValue> {
    Some(pb::AnyValue { kind: Some(kind) })
}

fn pair(key: &str, kind: Kind) -> pb::KeyValue {
    pb::KeyValue { key: key.into(), value: value(kind) }
}

fn text(key: &str, text: &str) -> pb::KeyValue {
    pair(key, Kind::Text(text.into()))
}

/// One resource with two scopes and three records, with every field set somewhere.
fn export() -> pb::Request {
    let first = pb::LogRecord {
        time_unix_nano: 5,
        observed_time_unix_nano: 7,
        severity_number: 17,
        severity_text: "Error".into(),
        body: value(Kind::Text("it broke".into())),
        attributes: vec![
            text("http.method", "GET"),
            pair(
                "http",
                Kind::Map(pb::Map { values: vec![pair("status", Kind::Int(500)), pair("ok", Kind::Bool(false))] }),
            ),
            text("event_name", "own"),
        ],
        dropped_attributes_count: 2,
        flags: 1,
        trace_id: vec![0xab; 16],
        span_id: vec![0; 8],
        event_name: "crash".into(),
    };
    let list = pb::List { values: vec![pb::AnyValue { kind: Some(Kind::Double(1.5)) }, pb::AnyValue { kind: None }] };
    let second =
        pb::LogRecord { observed_time_unix_nano: 9, body: value(Kind::List(list)), ..pb::LogRecord::default() };
    let third =
        pb::LogRecord { attributes: vec![pair("raw", Kind::Bytes(b"\x01\x02".to_vec()))], ..pb::LogRecord::default() };
    let scope = pb::Scope {
        name: "lib".into(),
        version: "1.2".into(),
        attributes: vec![text("team", "a")],
        dropped_attributes_count: 3,
    };
    pb::Request {
        resource_logs: vec![pb::ResourceLogs {
            resource: Some(pb::Resource {
                attributes: vec![text("service.name", "shop"), text("k8s.pod.name", "shop-1"), text("host.name", "n1")],
                dropped_attributes_count: 0,
            }),
            scope_logs: vec![
                pb::ScopeLogs { scope: Some(scope), log_records: vec![first, second] },
                pb::ScopeLogs { scope: None, log_records: vec![third] },
            ],
            schema_url: "https://opentelemetry.io/schemas/1.21.0".into(),
        }],
    }
}

/// The same export in the specification's JSON.
const EXPORT_JSON: &str = r#"{"resourceLogs":[{
  "resource":{"attributes":[
    {"key":"service.name","value":{"stringValue":"shop"}},
    {"key":"k8s.pod.name","value":{"stringValue":"shop-1"}},
    {"key":"host.name","value":{"stringValue":"n1"}}],"droppedAttributesCount":0},
  "scopeLogs":[
    {"scope":{"name":"lib","version":"1.2","attributes":[{"key":"team","value":{"stringValue":"a"}}],"droppedAttributesCount":3},
     "logRecords":[
      {"timeUnixNano":"5","observedTimeUnixNano":7,"severityNumber":17,"severityText":"Error",
       "body":{"stringValue":"it broke"},
       "attributes":[
        {"key":"http.method","value":{"stringValue":"GET"}},
        {"key":"http","value":{"kvlistValue":{"values":[
          {"key":"status","value":{"intValue":"500"}},{"key":"ok","value":{"boolValue":false}}]}}},
        {"key":"event_name","value":{"stringValue":"own"}}],
       "droppedAttributesCount":2,"flags":1,"traceId":"ABABABABABABABABABABABABABABABAB","spanId":"0000000000000000",
       "eventName":"crash"},
      {"observedTimeUnixNano":"9","body":{"arrayValue":{"values":[{"doubleValue":1.5},{}]}},"unknown":{"a":[1]}}]},
    {"logRecords":[{"attributes":[{"key":"raw","value":{"bytesValue":"AQI="}}],"body":null}]}],
  "schemaUrl":"https://opentelemetry.io/schemas/1.21.0"}]}"#;

/// Formats each stream, followed by its entries.
fn shape(body: Result<PushBody<'_>, PushBodyError>) -> String {
    let body = match body {
        Ok(body) => body,
        Err(error) => return error.to_string(),
    };
    let mut out = Vec::new();
    for stream in &body.streams {
        let labels: Vec<_> = stream.labels.iter().map(|(n, v)| format!("{n}={v}")).collect();
        out.push(format!("{{{}}}", labels.join(",")));
        for entry in &stream.entries {
            let metadata: Vec<_> = stream.metadata_of(entry).map(|(n, v)| format!("{n}={v}")).collect();
            out.push(format!("{} {:?} {}", entry.timestamp, String::from_utf8_lossy(&entry.line), metadata.join(",")));
        }
    }
    if !body.unread.is_empty() {
        out.push(body.unread.to_string());
    }
    out.join("\n")
}

const NOW: Timestamp = Timestamp(100);

fn both(limits: &Limits) -> String {
    let protobuf = shape(parse_protobuf(&export().encode_to_vec(), limits, NOW, Allowance::unlimited()));
    assert_eq!(protobuf, shape(parse_json(EXPORT_JSON.as_bytes(), limits, NOW, Allowance::unlimited())));
    protobuf
}

#[test]
fn every_field_is_mapped() {
    let expect = r#"{service_name=shop,k8s_pod_name=shop-1}
5 "it broke" observed_timestamp=7,severity_number=17,severity_text=Error,dropped_attributes_count=2,flags=1,trace_id=abababababababababababababababab,event_name=crash,http.method=GET,http.status=500,http.ok=false,event_name=own,host.name=n1,team=a,scope_name=lib,scope_version=1.2,scope_dropped_attributes_count=3
9 "[1.5,null]" host.name=n1,team=a,scope_name=lib,scope_version=1.2,scope_dropped_attributes_count=3
100 "" raw=AQI=,host.name=n1"#;
    assert_eq!(both(&Limits::default()), expect);
}

#[test]
fn attributes_of_json_keep_their_values() {
    let limits = Limits::default();
    for (attribute, expect) in [
        (r#"{"key":"a","value":{"doubleValue":1234.5678901234567}}"#, "a=1234.5678901234567"),
        (r#"{"key":"a","value":{"doubleValue":0.0035844466002796426}}"#, "a=0.0035844466002796426"),
        (r#"{"key":"a","value":{"double_value":-2}}"#, "a=-2"),
        (r#"{"key":"a","value":{"doubleValue":"1.5"}}"#, "a=1.5"),
        (r#"{"key":"a","value":{"intValue":null,"stringValue":"x"}}"#, "a=x"),
        (r#"{"key":"a","value":{"stringValue":"x","intValue":7}}"#, "a=7"),
        (r#"{"key":"a","value":["x"]}"#, r#"a=["x"]"#),
        (r#"{"key":"a","value":{}}"#, "a="),
        (r#"{"name":"a","val":5}"#, r#"={"name":"a","val":5}"#),
    ] {
        let record = format!(r#"{{"body":{{"stringValue":"x"}},"attributes":[{attribute}]}}"#);
        let body = format!(r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{record}]}}]}}]}}"#);
        let expect = format!("{{service_name=unknown_service}}\n100 \"x\" {expect}");
        assert_eq!(shape(parse_json(body.as_bytes(), &limits, NOW, Allowance::unlimited())), expect, "{attribute}");
    }
}

#[test]
fn limits_select_the_index_labels() {
    let rule = |action, names: &[&str]| AttributeRule {
        action,
        attributes: names.iter().map(|&name| name.to_owned()).collect(),
        regex: None,
    };
    let config = OtlpConfig {
        resource_attributes: ResourceAttributes {
            ignore_defaults: true,
            attributes_config: vec![
                rule(AttributeAction::IndexLabel, &["host.name"]),
                rule(AttributeAction::Drop, &["k8s.pod.name"]),
            ],
        },
        scope_attributes: vec![rule(AttributeAction::Drop, &["team"])],
        log_attributes: vec![
            rule(AttributeAction::IndexLabel, &["http.method"]),
            rule(AttributeAction::Drop, &["http", "raw"]),
        ],
        severity_text_as_label: true,
    };
    let limits = Limits { otlp_config: config, ..Limits::default() };
    let expect = r#"{severity_text=Error,http_method=GET,host_name=n1}
5 "it broke" observed_timestamp=7,severity_number=17,severity_text=Error,dropped_attributes_count=2,flags=1,trace_id=abababababababababababababababab,event_name=crash,event_name=own,service.name=shop,scope_name=lib,scope_version=1.2,scope_dropped_attributes_count=3
{host_name=n1}
9 "[1.5,null]" service.name=shop,scope_name=lib,scope_version=1.2,scope_dropped_attributes_count=3
100 "" service.name=shop"#;
    assert_eq!(both(&limits), expect);
}

#[test]
fn a_resource_without_labels_is_an_unknown_service() {
    let body = br#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"x"}}]}]}]}"#;
    assert_eq!(
        shape(parse_json(body, &Limits::default(), NOW, Allowance::unlimited())),
        "{service_name=unknown_service}\n100 \"x\" "
    );
    let silent = Limits { discover_service_name: Vec::new(), ..Limits::default() };
    assert_eq!(shape(parse_json(body, &silent, NOW, Allowance::unlimited())), "{}\n100 \"x\" ");
}

/// Encodes an export with just these records.
fn of_records(log_records: Vec<pb::LogRecord>) -> Vec<u8> {
    let logs = pb::ScopeLogs { scope: None, log_records };
    pb::Request { resource_logs: vec![pb::ResourceLogs { scope_logs: vec![logs], ..Default::default() }] }
        .encode_to_vec()
}

#[test]
fn index_labels_keep_all_values() {
    let rule = AttributeRule {
        action: AttributeAction::IndexLabel,
        attributes: ["a.b", "a-b", "a_b"].map(str::to_owned).into(),
        regex: None,
    };
    let resource_attributes = ResourceAttributes { ignore_defaults: true, attributes_config: vec![rule.clone()] };
    let config = OtlpConfig { resource_attributes, log_attributes: vec![rule], ..OtlpConfig::default() };
    let limits = Limits { otlp_config: config, ..Limits::default() };
    let body = br#"{"resourceLogs":[{"resource":{"attributes":[{"key":"a.b","value":{"stringValue":"1"}},
        {"key":"a-b","value":{"stringValue":"2"}}]},"scopeLogs":[{"logRecords":[{"body":{"stringValue":"x"}},
        {"body":{"stringValue":"y"},"attributes":[{"key":"a_b","value":{"stringValue":"3"}}]}]}]}]}"#;
    let expect = "{a_b=2,a_b_2=1}\n100 \"x\" \n{a_b=3,a_b_2=2,a_b_3=1}\n100 \"y\" ";
    assert_eq!(shape(parse_json(body, &limits, NOW, Allowance::unlimited())), expect);
}

#[test]
fn an_error_drops_its_record() {
    let record = |line: &str| pb::LogRecord { body: value(Kind::Text(line.into())), ..Default::default() };
    let mut deep = pb::AnyValue { kind: None };
    for _ in 0..200 {
        deep = pb::AnyValue { kind: Some(Kind::List(pb::List { values: vec![deep] })) };
    }
    let deep = pb::LogRecord { body: Some(deep), ..Default::default() };
    let unreadable = pb::LogRecord { trace_id: vec![7; 5], ..Default::default() };
    let digits = pb::LogRecord { span_id: b"00F067AA0BA902B7".to_vec(), ..record("b") };
    let body = of_records(vec![record("a"), deep, unreadable, digits]);
    let expect = r#"{service_name=unknown_service}
100 "a" 
100 "b" span_id=00f067aa0ba902b7
resourceLogs[0].scopeLogs[0].logRecords[1]: an attribute has more than 64 levels of lists and maps
resourceLogs[0].scopeLogs[0].logRecords[2]: trace ID "\u{7}\u{7}\u{7}\u{7}\u{7}" is neither 16 bytes nor 32 hexadecimal digits"#;
    assert_eq!(shape(parse_protobuf(&body, &Limits::default(), NOW, Allowance::unlimited())), expect);
}

#[test]
fn invalid_utf8_is_replaced() {
    let attributes = vec![text("KEY", "VALUE")];
    let mut body =
        of_records(vec![pb::LogRecord { body: value(Kind::Text("LINE".into())), attributes, ..Default::default() }]);
    for (known, foreign) in [(&b"KEY"[..], &b"K\xe9Y"[..]), (b"VALUE", b"\xc4\xd6UE\xff"), (b"LINE", b"LIN\xcb")] {
        let at = body.windows(known.len()).position(|part| part == known).expect("in the export");
        body[at..at + known.len()].copy_from_slice(foreign);
    }
    let expect = "{service_name=unknown_service}\n100 \"LIN\u{fffd}\" K\u{fffd}Y=\u{fffd}\u{fffd}UE\u{fffd}";
    assert_eq!(shape(parse_protobuf(&body, &Limits::default(), NOW, Allowance::unlimited())), expect);
}

#[test]
fn other_messages_are_described() {
    let span_or_metric = [b"\x0a\x0a\x12\x08\x12\x06", &b"\x0a\x04name"[..]].concat();
    for (body, expect) in [
        (&b""[..], ""),
        (
            b"\x12\x00",
            "no logs to ingest: expected an ExportLogsServiceRequest with resource_logs in field 1, found field 2",
        ),
        (&span_or_metric, "resourceLogs[0].scopeLogs[0].logRecords[0]: not a log record, but a span or a metric"),
    ] {
        assert_eq!(shape(parse_protobuf(body, &Limits::default(), NOW, Allowance::unlimited())), expect);
    }
}

#[test]
fn growth_is_bounded() {
    // A map with a 100 kB name and 2000 values: 300 kB that would expand to 200 MB.
    let values = (0..2000).map(|_| text("k", "")).collect();
    let wide = pair(&"n".repeat(100_000), Kind::Map(pb::Map { values }));
    let wide = of_records(vec![pb::LogRecord { attributes: vec![wide], ..Default::default() }]);
    let message = shape(parse_protobuf(&wide, &Limits::default(), NOW, Allowance::unlimited()));
    assert!(message.starts_with("resourceLogs[0].scopeLogs[0].logRecords[0]: too many copies"), "{message}");
}

#[test]
fn cut_or_flipped_bytes_never_panic() {
    let bytes = export().encode_to_vec();
    for at in 0..bytes.len() {
        let _ = parse_protobuf(&bytes[..at], &Limits::default(), NOW, Allowance::unlimited());
        let _ = parse_json(&EXPORT_JSON.as_bytes()[..at], &Limits::default(), NOW, Allowance::unlimited());
        for flip in [1, 0x80, 0xff] {
            let mut damaged = bytes.clone();
            damaged[at] ^= flip;
            let _ = parse_protobuf(&damaged, &Limits::default(), NOW, Allowance::unlimited());
        }
    }
}
