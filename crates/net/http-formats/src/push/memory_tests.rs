//! Property: whatever a body repeats, its decoder allocates no more than it has reserved.

use bytes::Bytes;
use skald_limits::Limits;
use skald_memory::{Memory, Owner, Part, Shortage};
use skald_model::{Timestamp, varint};

use super::{AcceptedTimes, Allowance, Bulk, BulkOptions, Payload, PayloadLimits, PushApi, PushBodyError};

/// Bytes that one push may reserve.
const SHARE_BYTES: u64 = 1 << 20;

/// The counter sees a list that doubles at three times its length. Only that length is resident.
const CAPACITY_FACTOR: u64 = 3;

/// Repetitions that fit, and that would take many times the share.
const FEW: usize = 50;
const MANY: usize = 150_000;

/// Decodes the bodies with few and with many repetitions.
fn check(name: &str, body: impl Fn(usize) -> Vec<u8>, decode: impl Fn(Bytes, &Allowance) -> Result<(), PushBodyError>) {
    let too_large = PushBodyError::Memory(Shortage::TooLarge { max: SHARE_BYTES, limit: 2 * SHARE_BYTES });
    for (count, expect) in [(FEW, Ok(())), (MANY, Err(too_large))] {
        let body = Bytes::from(body(count));
        let share = Memory::new(2 * SHARE_BYTES).share_for(Part::Pushes, Owner::named("t"));
        let allowance = Allowance::new(share);
        let peak =
            allocation_counter::measure(|| assert_eq!(decode(body.clone(), &allowance), expect, "{name}")).bytes_max;
        assert!(peak <= CAPACITY_FACTOR * SHARE_BYTES, "{name}: {peak} bytes");
    }
}

fn decode(
    api: PushApi,
    content_type: &str,
    encoding: &str,
    body: Bytes,
    allowance: &Allowance,
) -> Result<(), PushBodyError> {
    let limits = PayloadLimits { body_bytes_max: usize::MAX, decompressed_bytes_max: usize::MAX };
    let payload = Payload::open(api, content_type, encoding, body, limits, allowance)?;
    payload.parse(&Limits::default(), Timestamp(1), allowance).map(drop)
}

/// Repeats the part of `pattern` between angle brackets.
fn expand(pattern: &str, count: usize) -> Vec<u8> {
    let parts: Vec<&str> = pattern.split(['<', '>']).collect();
    [parts[0], &parts[1].repeat(count), parts[2]].concat().into_bytes()
}

#[test]
fn json() {
    for (api, inner) in [
        (PushApi::V1, r#"<{"stream":{},"values":[]},>null"#),
        (PushApi::V1, r#"{"stream":{},"values":[<["1",""],>null]}"#),
        (PushApi::V1, r#"{"stream":{},"values":[["1","",{<"":"",>"":""}]]}"#),
        (PushApi::V1, r#"{"stream":{<"a":1,>"a":1},"values":[]}"#),
        (PushApi::V1, r#"{"stream":{},"values":[["1","<at one frame of a stack\n>"]]}"#),
        (PushApi::Legacy, r#"{"labels":"{<a='',>}","entries":[]}"#),
        (PushApi::Legacy, r#"{"labels":"{}","entries":[<{"ts":"2026-01-31T09:00:00Z","line":""},>null]}"#),
        (PushApi::Otlp, r#"<{"scopeLogs":[{"logRecords":[{}]}]},>null"#),
        (PushApi::Otlp, r#"{"scopeLogs":[{"logRecords":[<{},>{}]}]}"#),
        (PushApi::Otlp, r#"{"resource":{"attributes":[<{},>{}]},"scopeLogs":[]}"#),
        (PushApi::Otlp, r#"{"scopeLogs":[{"logRecords":[{"body":{"arrayValue":{"values":[<{},>{}]}}}]}]}"#),
    ] {
        let list = if api == PushApi::Otlp { "resourceLogs" } else { "streams" };
        let pattern = format!(r#"{{"{list}":[{inner}]}}"#);
        check(inner, |count| expand(&pattern, count), |body, memory| decode(api, "application/json", "", body, memory));
    }
}

/// Wraps `inner` in the length-delimited `fields`, of which the first is the outermost.
fn nested(fields: &[u8], inner: Vec<u8>) -> Vec<u8> {
    fields.iter().rev().fold(inner, |inner, field| {
        let mut outer = vec![field << 3 | 2];
        varint::put_u64(&mut outer, inner.len() as u64);
        [outer, inner].concat()
    })
}

#[test]
fn protobuf() {
    let cases: [(PushApi, &str, &[u8], &[u8]); 8] = [
        (PushApi::V1, "streams", &[], b"\x0a\x04\x0a\x02{}"),
        (PushApi::V1, "entries", &[1], b"\x12\0"),
        (PushApi::V1, "metadata", &[1, 2], b"\x1a\0"),
        (PushApi::Otlp, "resources", &[], b"\x0a\x04\x12\x02\x12\0"),
        (PushApi::Otlp, "records", &[1, 2], b"\x12\0"),
        (PushApi::Otlp, "attributes", &[1, 2, 2], b"\x32\0"),
        (PushApi::Otlp, "items of a list", &[1, 2, 2, 5, 5], b"\x0a\0"),
        (PushApi::Otlp, "escapes in a list", &[1, 2, 2, 5, 5, 1, 1], b"\0\0\0"),
    ];
    for (api, name, fields, item) in cases {
        check(
            name,
            |count| snap::raw::Encoder::new().compress_vec(&nested(fields, item.repeat(count))).unwrap(),
            |body, memory| decode(api, "application/x-protobuf", "snappy", body, memory),
        );
    }
}

#[test]
fn bulk() {
    let mapping = super::DocumentMapping::default();
    let options = BulkOptions { index: "i", mapping: &mapping, accepted: AcceptedTimes::ANY, now: Timestamp(1) };
    for pattern in ["<{\"index\":{}}\n{}\n>", "<{\"delete\":{}}\n>", "{\"index\":{}}\n{<\"a\":1,>\"message\":1}"] {
        check(pattern, |count| expand(pattern, count), |body, memory| Bulk::parse(&body, options, memory).map(drop));
    }
}

#[test]
fn decompression() {
    let pattern = format!(r#"{{"streams":[]}}<{}>"#, " ".repeat(50));
    check(
        "zstd",
        |count| zstd::encode_all(&expand(&pattern, count)[..], 1).unwrap(),
        |body, memory| decode(PushApi::V1, "application/json", "zstd", body, memory),
    );
}

#[test]
fn a_cancelled_push_is_not_decoded() {
    let allowance = Allowance::new(Memory::unlimited().share(Part::Pushes));
    allowance.cancel();
    let body = expand(r#"{"streams":[<1,>1]}"#, FEW);
    let decoded = decode(PushApi::V1, "application/json", "", body.into(), &allowance);
    assert_eq!(decoded, Err(PushBodyError::invalid("the push was cancelled")));
}
