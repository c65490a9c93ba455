//! Tables of documents and requests.

use serde_json::{Value, json};

use super::*;

fn parse<T>(body: &[u8], inspect: impl FnOnce(Result<Bulk<'_>, PushBodyError>) -> T) -> T {
    let mapping = DocumentMapping::new(["_index", "service.name", "host.name"].map(str::to_owned).into());
    let accepted = AcceptedTimes::between(Timestamp(0), Timestamp::from_secs(1_800_000_000));
    inspect(Bulk::parse(
        body,
        BulkOptions { index: "", mapping: &mapping, accepted, now: Timestamp(7) },
        Allowance::unlimited(),
    ))
}

/// Formats each item as `labels|timestamp|line|metadata` or its error, or returns the error of the request.
fn outcome(body: &str) -> String {
    parse(body.as_bytes(), describe)
}

fn describe(bulk: Result<Bulk<'_>, PushBodyError>) -> String {
    let text = |(name, value): &Pair<'_>| format!("{name}={value}");
    let bulk = match bulk {
        Ok(bulk) => bulk,
        Err(error) => return error.to_string(),
    };
    let items = bulk.items.iter().map(|item| match &item.entry {
        Err(error) => error.clone(),
        Ok((stream, entry)) => {
            let stream = &bulk.body.streams[*stream];
            let entry = &stream.entries[*entry];
            let labels = stream.labels.iter().map(text).collect::<Vec<_>>().join(",");
            let metadata = stream.metadata_of(entry).map(text).collect::<Vec<_>>().join(",");
            format!("{labels}|{}|{}|{metadata}", entry.timestamp.0, String::from_utf8_lossy(&entry.line))
        }
    });
    items.collect::<Vec<_>>().join("; ")
}

#[test]
fn documents() {
    let bad_time = "@timestamp is neither ISO 8601 nor milliseconds since 1970";
    for (document, expect) in [
        (r#"{"message":"a\n"}"#, "index=i|7|a\n|"),
        (
            r#"{"host":{"name":"h","os":"x"},"service.name":"s","message":"a"}"#,
            "index=i,service_name=s,host_name=h|7|a|host.os=x",
        ),
        (r#"{"log":"a","tags":["x",1],"n":1.50,"ok":true,"no":null}"#, r#"index=i|7|a|tags=["x",1],n=1.50,ok=true"#),
        (r#"{"msg":"b","log":{"level":"WARN"},"message":"a"}"#, "index=i|7|a|msg=b,log.level=WARN,level=WARN"),
        (r#"{"message":"a","event":{"original":"a"}}"#, "index=i|7|a|"),
        (r#"{"message":"a","event":{"original":"b"}}"#, "index=i|7|a|event.original=b"),
        (r#"{"host.name":"h","code":5}"#, r#"index=i,host_name=h|7|{"host.name":"h","code":5}|"#),
        (r#"{"msg":"a","@timestamp":"1970-01-01T00:00:01.000000002Z"}"#, "index=i|1000000002|a|"),
        (r#"{"msg":"a","@timestamp":"1970-01-01T01:00:01+0100"}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","@timestamp":"1970-01-01T00:00:01"}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","@timestamp":"1970-01-02"}"#, "index=i|86400000000000|a|"),
        (r#"{"msg":"a","@timestamp":1500.25}"#, "index=i|1500250000|a|"),
        (r#"{"msg":"a","timestamp":"1970-01-01T00:00:01Z"}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","timestamp":20260102,"time":"12:00"}"#, "index=i|7|a|timestamp=20260102,time=12:00"),
        (r#"{"msg":"a","time":"1969-07-20T20:17:00Z"}"#, "index=i|7|a|time=1969-07-20T20:17:00Z"),
        (r#"{"msg":"a","time":"2100-01-01T00:00:00Z"}"#, "index=i|7|a|time=2100-01-01T00:00:00Z"),
        (r#"{"msg":"a","time":1700000000123}"#, "index=i|1700000000123000000|a|"),
        (r#"{"msg":"a","@timestamp":1700000000.5}"#, "index=i|1700000000500000000|a|"),
        (r#"{"msg":"a","ts":1700000000.25}"#, "index=i|1700000000250000000|a|"),
        (r#"{"msg":"a","@t":"1970-01-01T00:00:01Z"}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","t":{"$date":"1970-01-01T00:00:01.000+00:00"}}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","__REALTIME_TIMESTAMP":"1700000000000001"}"#, "index=i|1700000000000001000|a|"),
        (r#"{"msg":"a","asctime":"1970-01-01 00:00:01,5"}"#, "index=i|1500000000|a|"),
        (r#"{"msg":"a","@timestamp":"1970-01-01 01:00:01 CET"}"#, "index=i|1000000000|a|"),
        (r#"{"msg":"a","ts":"soon","date":"1969-07-20T20:17:00Z"}"#, "index=i|7|a|ts=soon,date=1969-07-20T20:17:00Z"),
        (r#"{"@timestamp":"yesterday"}"#, bad_time),
        (r#"{"@timestamp":99999999999999999}"#, bad_time),
        ("[]", "expected an object, found an array"),
        (r#"{"a":1} x"#, "malformed JSON: expected nothing behind the first JSON value at byte 8"),
    ] {
        assert_eq!(outcome(&format!("{{\"create\":{{\"_index\":\"i\"}}}}\n{document}\n")), expect, "{document}");
    }
}

#[test]
fn requests_for_victoria_logs() {
    let long = format!(r#"{{"msg":"a","h":"x","big":"{}"}}"#, "y".repeat(3000));
    let long_row = format!("h=x|7|a|big={}", "y".repeat(3000));
    // Parameters, headers, document and row.
    let cases: &[(&str, &[(&str, &str)], &str, &str)] = &[
        ("", &[], r#"{"_msg":"a","_time":"1970-01-01T00:00:01Z","n":1}"#, "l=x|1000000000|a|n=1"),
        ("", &[], r#"{"_msg":"a","_time":"0"}"#, "l=x|7|a|"),
        ("", &[], r#"{"_msg":"a","_time":"soon"}"#, "l=x|7|a|_time=soon"),
        ("", &[], r#"{"_msg":"a","_time":"2100-01-01T00:00:00Z"}"#, "l=x|7|a|_time=2100-01-01T00:00:00Z"),
        ("", &[], r#"{"message":""}"#, "l=x|7||"),
        ("_time_field=date", &[], r#"{"msg":"a","date":"0"}"#, "l=x|7|a|"),
        ("_msg_field=m,n", &[], r#"{"m":"","n":"a"}"#, "l=x|7|a|m="),
        ("_msg_field=m", &[], r#"{"_msg":"a"}"#, "l=x|7|a|"),
        (
            "",
            &[("vl-msg-field", "m"), ("vl-time-field", "at"), ("vl-stream-fields", "h, k.app")],
            r#"{"m":"a","at":1700000000,"h":"x","k":{"app":"y"}}"#,
            "h=x,k_app=y|1700000000000000000|a|",
        ),
        ("", &[("vl-msg-field", "m"), ("vl-time-field", "at")], r#"{"msg":"a","at":"?"}"#, "l=x|7|a|at=?"),
        ("_msg_field=n", &[("vl-msg-field", "m")], r#"{"m":"b","n":"a"}"#, "l=x|7|a|m=b"),
        ("", &[("vl-stream-fields", "h,big")], &long, &long_row),
        (
            "",
            &[("vl-ignore-fields", "pw,k.*,k.a.*")],
            r#"{"msg":"a","pw":1,"pw2":2,"k":{"a":{"b":3},"c":4}}"#,
            "l=x|7|a|pw2=2",
        ),
        ("ignore_fields=a", &[("vl-ignore-fields", "b")], r#"{"msg":"m","a":1,"b":2}"#, "l=x|7|m|b=2"),
        ("ignore_fields=*&_msg_field=m", &[], r#"{"m":"a","n":1}"#, "l=x|7|a|"),
        (
            "ignore_fields=pw,u.pw",
            &[],
            r#"{"pw":1,"u":{"pw":"s","\"":[1, 2]},"n":1.50}"#,
            r#"l=x|7|{"u":{"\"":[1, 2]},"n":1.50}|"#,
        ),
        ("extra_fields=env=prod,n=2&_stream_fields=env", &[], r#"{"msg":"a","n":1}"#, "env=prod|7|a|n=2"),
        ("", &[("vl-extra-fields", "broken,=1,n=2")], r#"{"k":1}"#, r#"l=x|7|{"k":1}|n=2"#),
        (
            "decolorize_fields=_msg,c",
            &[],
            r#"{"msg":"\u001b[1;31ma\u001b[0m","c":"\u001b[mb\u001b["}"#,
            "l=x|7|a|c=b\x1b[",
        ),
        ("preserve_json_keys=k", &[], r#"{"msg":"a","k":{"b":1},"o":{"b":1}}"#, r#"l=x|7|a|k={"b":1},o.b=1"#),
    ];
    for (query, headers, document, expect) in cases {
        let params = crate::params::Params::parse("", query).unwrap();
        DocumentMapping::check_names(&params).unwrap();
        let header = |name| headers.iter().find(|header| header.0 == name).map_or("", |header| header.1);
        let mapping = DocumentMapping::of_request(&params, header, &[]).unwrap();
        let accepted = AcceptedTimes::between(Timestamp(0), Timestamp::from_secs(1_800_000_000));
        let options = BulkOptions { index: "", mapping: &mapping, accepted, now: Timestamp(7) };
        let row = describe(Bulk::parse_lines(document.as_bytes(), options, Allowance::unlimited()));
        assert_eq!(row, expect.replace("l=x|", "service_name=unknown_service|"), "{query} {headers:?}");
    }
}

#[test]
fn actions() {
    let one_of = "malformed action in line 1: expected exactly one of create, index, update and delete";
    let append_only = "logs are append-only: use the action create or index";
    // `/` stands for a line break.
    for (body, expect) in [
        ("", ""),
        (r#"{"index":{}}/{}"#, "service_name=unknown_service|7|{}|"),
        ("/{\"index\":{\"_index\":\"a-2026.01.02\",\"_id\":5,\"routing\":[]}}\r/{}\r//", "index=a|7|{}|_id=5"),
        (r#"{"index":{"_index":"é-20260102","_id":null}}/{}"#, "index=é|7|{}|"),
        (r#"{"create":{"_index":"filebeat-8.19.0"}}/{}"#, "index=filebeat-8.19.0|7|{}|"),
        (
            r#"{"delete":{}}/{"update":{}}/{}/{"index":{"_index":"a"}}/{}"#,
            &format!("{append_only}; {append_only}; index=a|7|{{}}|"),
        ),
        (r#"{"index":{}}"#, "malformed action in line 1: no document follows"),
        (r#"{"index":{}}/{}/x"#, "malformed action in line 3: malformed JSON: expected a JSON value at byte 0"),
        (r#"{"index":{"_index":"a"},"attempts":0}/{}"#, "index=a|7|{}|"),
        ("{}/{}", one_of),
        (r#"{"message":"a"}/{}"#, one_of),
        (r#"{"index":{},"create":{}}/{}"#, one_of),
    ] {
        assert_eq!(outcome(&body.replace('/', "\n")), expect, "{body}");
    }
}

#[test]
fn nesting_and_long_names_are_bounded() {
    let deep = format!("{{\"index\":{{}}}}\n{}1{}", "{\"a\":".repeat(100_000), "}".repeat(100_000));
    assert!(parse(deep.as_bytes(), |bulk| bulk.unwrap().items[0].entry.is_ok()));
    let wide = format!("{{\"index\":{{}}}}\n{{\"{}\":{{{}}}}}", "n".repeat(1 << 20), "\"a\":null,".repeat(1000));
    assert!(outcome(&wide).starts_with("request body too large: decoded "));
}

#[test]
fn damaged_requests_get_an_error_or_a_result_for_each_item() {
    let body = r#"{"create":{"_index":"é-2026.01.02","_id":"\u00e9"}}
{"@timestamp":15.5,"message":"a","host":{"name":"h"},"tags":[{}]}
{"index":{}}
{"time":"1970-01-01T00:00:01Z"}"#;
    for position in 0..body.len() {
        for byte in *b"\n\"\\{}[0\xff" {
            let mut damaged = body.as_bytes().to_vec();
            damaged[position] = byte;
            parse(&damaged, |bulk| {
                let Ok(bulk) = bulk else { return };
                let response: Value = serde_json::from_str(&bulk_response(&bulk.items, |_, _| None)).unwrap();
                assert_eq!(response["items"].as_array().unwrap().len(), bulk.items.len());
                assert_eq!(response["errors"], !bulk.body.unread.is_empty());
            });
        }
    }
}

#[test]
fn results_are_in_request_order() {
    let body = "{\"create\":{\"_index\":\"a\",\"_id\":\"1\"}}\n{}\n{\"index\":{\"_index\":\"b\"}}\n{}\n";
    let failure = |stream, _| (stream == 1).then(|| BulkFailure { is_retryable: true, reason: "\"slow\"".into() });
    let response = parse(body.as_bytes(), |bulk| bulk_response(&bulk.unwrap().items, failure));
    let error = json!({"type": "es_rejected_execution_exception", "reason": "\"slow\""});
    let items = json!([
        {"create": {"_index": "a", "_id": "1", "status": 201, "result": "created"}},
        {"index": {"_index": "b", "status": 429, "error": error}},
    ]);
    assert_eq!(serde_json::from_str::<Value>(&response).unwrap(), json!({"took": 0, "errors": true, "items": items}));
}
