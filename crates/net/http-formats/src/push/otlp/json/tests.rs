//! Tests with the JSON variants that clients send.

use skald_limits::Limits;
use skald_model::Timestamp;

use super::parse;
use crate::push::Allowance;

const NOW: Timestamp = Timestamp(100);

/// The accepted lines with their metadata, and the message for the client.
fn outcome(text: &str) -> (String, String) {
    let limits = Limits::default();
    let body = match parse(text.as_bytes(), &limits, NOW, Allowance::unlimited()) {
        Ok(body) => body,
        Err(error) => return (String::new(), error.to_string()),
    };
    let mut out = Vec::new();
    for stream in &body.streams {
        for entry in &stream.entries {
            let metadata = stream.metadata_of(entry).map(|(n, v)| format!(" {n}={v}")).collect::<String>();
            out.push(format!("{}:{}{metadata}", entry.timestamp.0, String::from_utf8_lossy(&entry.line)));
        }
    }
    (out.join("; "), body.unread.to_string())
}

fn of_records(records: &str) -> (String, String) {
    outcome(&format!(r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{records}]}}]}}]}}"#))
}

#[test]
fn values_of_every_form() {
    for (value, expect) in [
        (r#"{"stringValue":"x"}"#, "x"),
        (r#"{"string_value":7.50}"#, "7.50"),
        (r#"{"boolValue":"true"}"#, "true"),
        (r#"{"intValue":"-9223372036854775808"}"#, "-9223372036854775808"),
        (r#"{"intValue":1.5e3}"#, "1500"),
        (r#"{"int_value":"many"}"#, "many"),
        (r#"{"doubleValue":"NaN"}"#, "NaN"),
        (r#"{"doubleValue":"-Infinity"}"#, "-Inf"),
        (r#"{"doubleValue":Infinity}"#, "+Inf"),
        (r#"{"doubleValue":"2.50"}"#, "2.5"),
        (r#"{"bytesValue":"_-8"}"#, "/+8="),
        (r#"{"arrayValue":{"values":[{"intValue":1},null,"x",[2],{"a":3}]}}"#, r#"[1,"x","[2]","{\"a\":3}"]"#),
        (r#"{"arrayValue":[5]}"#, r#"["5"]"#),
        (r#"{"arrayValue":5}"#, r#"["5"]"#),
        (r#"{"array_value":{"values":null}}"#, "[]"),
        (r#"{"stringValue":null,"intValue":"3"}"#, "3"),
        (r#"{"stringValue":"x","later":1}"#, "x"),
        (r#"{"text":"x"}"#, r#"{"text":"x"}"#),
        ("{}", ""),
        ("null", ""),
        ("1.50", "1.50"),
        (r#""plain""#, "plain"),
        (r#"["a"]"#, r#"["a"]"#),
    ] {
        let expect = (format!("5:{expect}"), String::new());
        assert_eq!(of_records(&format!(r#"{{"timeUnixNano":5,"body":{value}}}"#)), expect, "{value}");
    }
}

#[test]
fn fields_and_attributes_of_every_form() {
    for (member, expect) in [
        (r#""severityNumber":"SEVERITY_NUMBER_WARN2""#, "severity_number=14"),
        (r#""severity_number":"9""#, "severity_number=9"),
        (r#""severityText":3"#, "severity_text=3"),
        (r#""observedTimeUnixNano":"1.7e3""#, "observed_timestamp=1700"),
        (r#""flags":"1","droppedAttributesCount":2.0"#, "dropped_attributes_count=2 flags=1"),
        (r#""spanId":[1,2,3,4,5,6,7,255]"#, "span_id=01020304050607ff"),
        (r#""traceId":"ABEiM0RVZneImaq7zN3u/w==""#, "trace_id=00112233445566778899aabbccddeeff"),
        (r#""attributes":{"a":1.0,"b":{"boolValue":true}}"#, "a=1.0 b=true"),
        (r#""attributes":[{"key":7,"value":"x"},null,{"key":"k"},5,{"a":"b"}]"#, r#"7=x k= =5 ={"a":"b"}"#),
        (r#""attributes":[{"key":"m","value":{"kvlistValue":{"values":[{"key":"n","value":1}]}}}]"#, "m.n=1"),
        (r#""attributes":[{"key":"m","value":{"kvlistValue":{"x":2,"values":[{"key":"n","value":1}]}}}]"#, "m.n=1"),
        (r#""attributes":[{"key":"m","value":{"kvlistValue":{"n":1}}}]"#, "m.n=1"),
    ] {
        let text = format!(r#"{{"timeUnixNano":"5","body":{{"stringValue":"x"}},{member}}}"#);
        assert_eq!(of_records(&text), (format!("5:x {expect}"), String::new()), "{member}");
    }
}

#[test]
fn an_error_drops_its_record() {
    for (record, error) in [
        ("5", "expected an object, found a number"),
        (
            r#"{"timeUnixNano":"2026-01-31T09:00:00Z"}"#,
            r#"timeUnixNano "2026-01-31T09:00:00Z" is not a number of nanoseconds"#,
        ),
        (r#"{"time_unix_nano":-5}"#, r#"time_unix_nano "-5" is not a number of nanoseconds"#),
        (r#"{"severityNumber":"LOUD"}"#, r#"severityNumber "LOUD" is not known"#),
        (r#"{"flags":-1}"#, r#"flags "-1" is not a number of 32 bits"#),
        (r#"{"spanId":"xyz"}"#, r#"span ID "xyz" is neither 8 bytes nor 16 hexadecimal digits"#),
        (
            r#"{"message":"x"}"#,
            r#"expected a log record with "timeUnixNano" and "body", found an object with "message""#,
        ),
        (r#"{"body":{"stringValue":"a "b" c"}}"#, "malformed JSON: expected"),
    ] {
        let good = |line: &str| format!(r#"{{"timeUnixNano":5,"body":{{"stringValue":"{line}"}}}}"#);
        let (accepted, message) = of_records(&format!("{},{record},{}", good("a"), good("b")));
        assert_eq!(accepted, "5:a; 5:b", "{record}");
        assert!(message.starts_with(&format!("resourceLogs[0].scopeLogs[0].logRecords[1]: {error}")), "{message}");
    }
}

#[test]
fn descriptions_apply_before_and_after_their_lists() {
    let object = |is_first: bool, description: &str, list: &str| match is_first {
        true => format!("{{{description},{list}}}"),
        false => format!("{{{list},{description}}}"),
    };
    let records = r#""logRecords":[{"timeUnixNano":5,"body":"x"}]"#;
    for is_first in [true, false] {
        let scopes = format!(r#""scopeLogs":[{},{{{records}}}]"#, object(is_first, r#""scope":{"name":"s"}"#, records));
        let resource = object(is_first, r#""resource":{"attributes":{"a":1}}"#, &scopes);
        let text = format!(r#"{{"resourceLogs":[{resource},{{{scopes}}}]}}"#);
        assert_eq!(outcome(&text), ("5:x a=1 scope_name=s; 5:x a=1; 5:x scope_name=s; 5:x".to_owned(), String::new()));
    }
}

#[test]
fn each_record_of_a_malformed_scope_is_either_kept_or_counted() {
    let records = r#""logRecords":[{"body":"a"},{"body":"b"}]"#;
    // After a list that is read, the rest of the object counts as one record.
    for (scope, expect) in
        [(format!(r#""scope":{{}},{records},junk"#), (2, 1)), (format!(r#"{records},"scope":{{"name" 1}}"#), (0, 2))]
    {
        let text = format!(r#"{{"resourceLogs":[{{"scopeLogs":[{{{scope}}}]}}]}}"#);
        let body = parse(text.as_bytes(), &Limits::default(), NOW, Allowance::unlimited()).unwrap();
        assert_eq!((body.streams.iter().flat_map(|stream| &stream.entries).count(), body.unread.entries), expect);
    }
}

#[test]
fn other_formats_are_described() {
    for (text, part) in [
        (r#"{"logs":[]}"#, "no logs to ingest: expected {\"resourceLogs\":["),
        ("[]", "found an array"),
        (r#"{"resourceLogs":{}}"#, "must be an array"),
        (r#"{"resourceMetrics":[]}"#, "these are metrics"),
        (r#"{"streams":[]}"#, "streams go to /loki/api/v1/push"),
        (r#"{"resourceLogs":[{"instrumentationLibraryLogs":[]}]}"#, "resourceLogs[0]: expected \"scopeLogs\""),
        (r#"{"resourceLogs":[{"scopeLogs":[{"logs":[]}]}]}"#, "resourceLogs[0].scopeLogs[0]: expected \"logRecords\""),
        (r#"{"resourceLogs":[{"scopeLogs":5}]}"#, "resourceLogs[0]: "),
    ] {
        let (accepted, message) = outcome(text);
        assert!(accepted.is_empty() && message.contains(part), "{text}: {accepted} {message}");
    }
    for text in [
        "{}",
        r#"{"resourceLogs":[]}"#,
        r#"{"resource_logs":null}"#,
        r#"{"resourceLogs":[{"resource":{},"schemaUrl":"x"}]}"#,
        r#"{"resourceLogs":[{"scopeLogs":[{"scope":{"name":"a"}},{"logRecords":null}]}]}"#,
    ] {
        assert_eq!(outcome(text), Default::default(), "{text}");
    }
}

#[test]
fn depth_is_bounded() {
    let deep = r#"{"arrayValue":[{"kvlistValue":{"a":"#.repeat(2000) + "1" + &"}}]}".repeat(2000);
    let (accepted, message) = of_records(&format!(r#"{{"timeUnixNano":5,"body":{deep}}}"#));
    assert!(accepted.len() > deep.len() && message.is_empty(), "{message}");
}
