//! The outer layers of a push body: media type, content encoding and size limits.

use bytes::Bytes;

use skald_limits::Limits;
use skald_model::Timestamp;

use super::{
    Allowance, PushApi, PushBody, PushBodyError,
    content_encoding::{decode, decompress_snappy, is_snappy_around_text, looks_like_json},
    json, json_legacy, otlp, protobuf,
};

/// Size limits of one push body.
#[derive(Clone, Copy, Debug)]
pub struct PayloadLimits {
    /// Bytes on the wire (`distributor.max_recv_msg_size`).
    pub body_bytes_max: usize,
    /// Bytes after decompression (`distributor.max_decompressed_size`).
    pub decompressed_bytes_max: usize,
}

/// A decompressed push body.
#[derive(Debug)]
pub struct Payload {
    bytes: Bytes,
    format: Format,
}

#[derive(Clone, Copy, Debug)]
enum Format {
    Json,
    JsonLegacy,
    Protobuf,
    OtlpJson,
    OtlpProtobuf,
}

impl Payload {
    /// Decompresses `body` according to its headers.
    ///
    /// On Loki's own endpoints, every media type except JSON means snappy-compressed protobuf, inside any declared
    /// content encoding. As in Loki, plain JSON is accepted even if it is declared as snappy.
    ///
    /// # Errors
    /// If a header is invalid, a limit is exceeded, or the compressed data is corrupt.
    pub fn open(
        api: PushApi,
        content_type: &str,
        content_encoding: &str,
        body: Bytes,
        limits: PayloadLimits,
        allowance: &Allowance,
    ) -> Result<Self, PushBodyError> {
        if body.len() > limits.body_bytes_max {
            let (size, max) = (body.len() as u64, limits.body_bytes_max as u64);
            return Err(PushBodyError::TooLarge { qualifier: "", size, max });
        }
        if api == PushApi::OtlpGrpc {
            let bytes = otlp::grpc_message(content_encoding, &body, limits.decompressed_bytes_max, allowance)?;
            return Ok(Self { bytes, format: Format::OtlpProtobuf });
        }
        let media_type = media_type(content_type)?;
        let format = match (media_type.as_str(), api) {
            ("application/json", PushApi::V1) => Format::Json,
            ("application/json", PushApi::Legacy) => Format::JsonLegacy,
            ("application/json", PushApi::Otlp) => Format::OtlpJson,
            ("application/x-protobuf", PushApi::Otlp) => Format::OtlpProtobuf,
            (other, PushApi::Otlp) => {
                return Err(PushBodyError::invalid(format!(
                    "Content-Type \"{other}\" not supported: use application/x-protobuf or application/json"
                )));
            }
            _ => Format::Protobuf,
        };
        let max = limits.decompressed_bytes_max;
        let inflated = decode(content_encoding, body, max, allowance)?;
        let bytes = match format {
            Format::Protobuf => decompress_snappy(&inflated, max, allowance)
                .map_err(|error| explain_snappy_error(error, content_type, &inflated))?,
            _ if is_snappy_around_text(content_encoding, &inflated) => decompress_snappy(&inflated, max, allowance)?,
            _ => inflated,
        };
        Ok(Self { bytes, format })
    }

    /// Bytes after decompression.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the decompressed body is empty.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Parses the streams. Only OTLP uses the arguments: `limits` selects the attributes that become labels, and `now`
    /// is the timestamp of records without one.
    ///
    /// # Errors
    /// If the body does not have the declared format, a label set cannot be parsed, or memory runs out.
    pub fn parse<'a>(
        &'a self,
        limits: &Limits,
        now: Timestamp,
        allowance: &'a Allowance,
    ) -> Result<PushBody<'a>, PushBodyError> {
        let parsed = match self.format {
            Format::Json => json::parse::<json::V1>(&self.bytes, allowance),
            Format::JsonLegacy => json::parse::<json_legacy::Legacy>(&self.bytes, allowance),
            Format::Protobuf => protobuf::parse(&self.bytes, allowance),
            Format::OtlpJson => otlp::parse_json(&self.bytes, limits, now, allowance),
            Format::OtlpProtobuf => otlp::parse_protobuf(&self.bytes, limits, now, allowance),
        };
        allowance.check().and(parsed)
    }
}

/// The lower-case media type without parameters. The errors match Go's `mime` package, as clients see them from Loki.
fn media_type(content_type: &str) -> Result<String, PushBodyError> {
    let bare = content_type.split(';').next().unwrap_or_default().trim();
    if bare.is_empty() {
        return Err(PushBodyError::invalid(
            "mime: no media type: send the header Content-Type, application/json for JSON or application/x-protobuf for \
             protobuf within snappy",
        ));
    }
    let token = |part: &str| {
        !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric() || b"!#$&^_.+-*'`|~%".contains(&b))
    };
    let well_formed = match bare.split_once('/') {
        None => token(bare),
        Some((kind, subtype)) => token(kind) && token(subtype),
    };
    if !well_formed {
        return Err(PushBodyError::invalid("mime: unexpected content after media subtype"));
    }
    Ok(bare.to_ascii_lowercase())
}

/// Explains a body that is not snappy although its media type implies that. Usually it is JSON with the wrong header.
fn explain_snappy_error(error: PushBodyError, content_type: &str, body: &[u8]) -> PushBodyError {
    match error {
        PushBodyError::Invalid(_) if looks_like_json(body) => PushBodyError::invalid(format!(
            "Content-Type \"{content_type}\" means protobuf within snappy, but the body is JSON: send it with \
             \"Content-Type: application/json\""
        )),
        PushBodyError::Invalid(error) => PushBodyError::invalid(format!(
            "{error}: Content-Type \"{content_type}\" means protobuf within snappy, and the body is none; JSON needs \
             \"Content-Type: application/json\""
        )),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    const LIMITS: PayloadLimits = PayloadLimits { body_bytes_max: 1000, decompressed_bytes_max: 2000 };
    const JSON: &str = r#"{"streams":[{"stream":{"a":"b"},"values":[["1","x"]]}]}"#;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).expect("in memory");
        encoder.finish().expect("in memory")
    }

    fn deflate(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).expect("in memory");
        encoder.finish().expect("in memory")
    }

    fn snappy(bytes: &[u8]) -> Vec<u8> {
        snap::raw::Encoder::new().compress_vec(bytes).expect("small")
    }

    /// Asserts an outcome. Error messages are compared by prefix.
    fn check(got: Result<usize, String>, expect: Result<usize, &str>, case: &str) {
        let fits = match (&got, expect) {
            (Err(got), Err(expect)) => got.starts_with(expect),
            (got, expect) => got.as_ref().ok() == expect.ok().as_ref(),
        };
        assert!(fits, "{case}: {got:?} instead of {expect:?}");
    }

    fn outcome_of(api: PushApi, content_type: &str, encoding: &str, body: Vec<u8>) -> Result<usize, String> {
        let payload = Payload::open(api, content_type, encoding, body.into(), LIMITS, Allowance::unlimited())
            .map_err(|error| error.to_string())?;
        let parsed = payload.parse(&Limits::default(), Timestamp(0), Allowance::unlimited());
        parsed.map(|b| b.streams.len()).map_err(|error| error.to_string())
    }

    fn outcome(content_type: &str, encoding: &str, body: Vec<u8>) -> Result<usize, String> {
        outcome_of(PushApi::V1, content_type, encoding, body)
    }

    #[test]
    fn encodings() {
        let bomb = gzip(&vec![b' '; 3000]);
        let cases = [
            ("application/json", "", JSON.into(), Ok(1)),
            ("application/json; charset=utf-8", "", JSON.into(), Ok(1)),
            ("application/json", "snappy", JSON.into(), Ok(1)),
            ("application/json", "gzip", gzip(JSON.as_bytes()), Ok(1)),
            ("application/json", "deflate", deflate(JSON.as_bytes()), Ok(1)),
            ("application/json", "snappy", snappy(JSON.as_bytes()), Ok(1)),
            ("application/json", "zstd", zstd::encode_all(JSON.as_bytes(), 1).expect("in memory"), Ok(1)),
            ("", "", JSON.into(), Err("mime: no media type: send the header Content-Type, application/json")),
            (
                "text/xml",
                "",
                JSON.into(),
                Err("Content-Type \"text/xml\" means protobuf within snappy, but the body is JSON"),
            ),
            ("text/xml", "", b"<a/>".to_vec(), Err("snappy: corrupt input")),
            ("application/x-protobuf", "", snappy(b""), Ok(0)),
            ("application/x-protobuf", "snappy", snappy(b""), Ok(0)),
            ("application/x-protobuf", "gzip", gzip(&snappy(b"")), Ok(0)),
            (
                "application/json",
                "gzip",
                bomb,
                Err("request body too large: decompressed message size too large than max (2001 vs 2000)"),
            ),
            (
                "application/json",
                "",
                vec![b' '; 1001],
                Err("request body too large: message size too large than max (1001 vs 1000)"),
            ),
        ];
        for (content_type, encoding, body, expect) in cases {
            check(outcome(content_type, encoding, body), expect, &format!("{content_type} {encoding}"));
        }
    }

    #[test]
    fn encodings_of_opentelemetry() {
        const LOGS: &str = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]}]}"#;
        let zstd = |bytes: &[u8]| zstd::encode_all(bytes, 1).expect("in memory");
        let lz4 = |bytes: &[u8]| {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(bytes).expect("in memory");
            encoder.finish().expect("in memory")
        };
        let bomb = vec![b' '; 3000];
        let too_large = "request body too large: decompressed message size too large than max (2001 vs 2000)";
        let cases = [
            ("application/json", "", LOGS.into(), Ok(1)),
            ("application/json", "gzip", gzip(LOGS.as_bytes()), Ok(1)),
            ("application/json", "zstd", zstd(LOGS.as_bytes()), Ok(1)),
            ("application/json", "lz4", lz4(LOGS.as_bytes()), Ok(1)),
            ("application/x-protobuf", "", Vec::new(), Ok(0)),
            ("application/json", "zstd", zstd(&bomb), Err(too_large)),
            ("application/json", "lz4", lz4(&bomb), Err(too_large)),
            ("application/json", "snappy", snappy(LOGS.as_bytes()), Ok(1)),
            ("application/json", "Deflate", deflate(LOGS.as_bytes()), Ok(1)),
            ("application/x-protobuf", "snappy", snappy(b""), Ok(0)),
            (
                "text/plain",
                "",
                LOGS.into(),
                Err("Content-Type \"text/plain\" not supported: use application/x-protobuf or application/json"),
            ),
        ];
        for (content_type, encoding, body, expect) in cases {
            let got = outcome_of(PushApi::Otlp, content_type, encoding, body);
            check(got, expect, &format!("{content_type} {encoding}"));
        }
        for encoding in ["gzip", "zstd", "lz4"] {
            assert!(outcome_of(PushApi::Otlp, "application/json", encoding, b"damaged".to_vec()).is_err());
        }
    }

    #[test]
    fn damaged_compression_is_an_error() {
        for (content_type, encoding, body) in [
            ("application/json", "gzip", b"no gzip".to_vec()),
            ("application/x-protobuf", "", b"\xff\xff\xff\xff\x0fx".to_vec()),
            ("application/x-protobuf", "", b"\xd0\x0fx".to_vec()),
            ("application/x-protobuf", "", b"".to_vec()),
        ] {
            assert!(outcome(content_type, encoding, body.clone()).is_err(), "{encoding} {body:?}");
        }
    }
}
