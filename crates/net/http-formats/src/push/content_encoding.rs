//! Decompression of bodies by `Content-Encoding`, with a limit on the output size.
//!
//! Every endpoint accepts every encoding that some agent offers, in any letter case and stacked.

use std::io::Read;

use bytes::Bytes;
use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

use super::{Allowance, PushBodyError};

/// Limit on stacked encodings, since each costs a pass over the body. Agents send one, and a proxy may add another.
const ENCODINGS_MAX: usize = 3;

/// Output is reserved and decompressed in steps of this size.
const STEP_BYTES: usize = 64 << 10;

/// Memory of the decoders of deflate and snappy, and of zstd without its window.
const DECODER_BYTES: usize = 256 << 10;

/// Buffers of the lz4 decoder for the largest blocks.
const LZ4_BYTES: usize = 16 << 20;

/// Magic bytes of the snappy framing format.
const SNAPPY_FRAMES: &[u8] = b"\xff\x06\x00\x00sNaPpY";

/// Decodes the encodings in the header value `encodings`, last one first. Each output is limited to `max` bytes.
///
/// Snappy is left to the caller. It is part of Loki's protobuf format, and only some clients list it in the header.
///
/// # Errors
/// If an encoding is unknown, a limit is exceeded, or the compressed data is corrupt.
pub fn decode(encodings: &str, body: Bytes, max: usize, allowance: &Allowance) -> Result<Bytes, PushBodyError> {
    let names = || encodings.split(',').map(str::trim).filter(|name| !name.is_empty());
    if names().count() > ENCODINGS_MAX {
        return Err(PushBodyError::invalid(format!("more than {ENCODINGS_MAX} encodings in Content-Encoding")));
    }
    let before = allowance.used();
    let decoded = names().rev().try_fold(body, |body, name| decode_one(name, body, max, allowance))?;
    // The decoders and the intermediate results are gone.
    allowance.reuse_above(allowance.used().min(before + decoded.len()));
    Ok(decoded)
}

fn decode_one(name: &str, body: Bytes, max: usize, allowance: &Allowance) -> Result<Bytes, PushBodyError> {
    let is = |names: &[&str]| names.iter().any(|known| name.eq_ignore_ascii_case(known));
    if is(&["identity", "snappy"]) {
        Ok(body)
    } else if is(&["gzip", "x-gzip"]) {
        inflate(MultiGzDecoder::new(&body[..]), max, allowance)
    } else if is(&["deflate"]) {
        // The name means zlib, but many clients send raw deflate. The header decides. Raw data whose first bytes
        // happen to look like a zlib header fails as zlib and is then retried as raw.
        match has_zlib_header(&body).then(|| inflate(ZlibDecoder::new(&body[..]), max, allowance)) {
            Some(Err(PushBodyError::Invalid(_))) | None => inflate(DeflateDecoder::new(&body[..]), max, allowance),
            Some(inflated) => inflated,
        }
    } else if is(&["zlib"]) {
        inflate(ZlibDecoder::new(&body[..]), max, allowance)
    } else if is(&["zstd"]) {
        // The sender chooses the size of the window, which may hold a copy of the whole output.
        inflate_with_copies(zstd::Decoder::with_buffer(&body[..]).map_err(damaged)?, 2, max, allowance)
    } else if is(&["lz4"]) {
        allowance.reserve(LZ4_BYTES)?;
        inflate(lz4_flex::frame::FrameDecoder::new(&body[..]), max, allowance)
    } else if is(&["x-snappy-framed"]) {
        inflate(snap::read::FrameDecoder::new(&body[..]), max, allowance)
    } else {
        Err(PushBodyError::invalid(format!(
            "Content-Encoding \"{name}\" not supported: use gzip, deflate, zstd, lz4, snappy or none"
        )))
    }
}

/// Whether the body of a normally uncompressed format is snappy. Some clients declare the encoding without applying it.
pub(super) fn is_snappy_around_text(encodings: &str, body: &[u8]) -> bool {
    encodings.split(',').any(|name| name.trim().eq_ignore_ascii_case("snappy")) && !looks_like_json(body)
}

/// Whether `body` starts like a JSON object or array. A snappy block may start with a brace too, but its next byte
/// cannot occur there in JSON.
pub(super) fn looks_like_json(body: &[u8]) -> bool {
    let mut text = body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body).trim_ascii_start().iter();
    let first = text.next();
    let second = text.find(|byte| !byte.is_ascii_whitespace());
    match first {
        Some(b'{') => matches!(second, None | Some(b'"' | b'}')),
        Some(b'[') => matches!(second, None | Some(b'{' | b'[' | b']' | b'"')),
        _ => false,
    }
}

/// Decompresses snappy in block or framed format.
pub(super) fn decompress_snappy(body: &[u8], max: usize, allowance: &Allowance) -> Result<Bytes, PushBodyError> {
    if body.starts_with(SNAPPY_FRAMES) {
        return inflate(snap::read::FrameDecoder::new(body), max, allowance);
    }
    let corrupt = |error: snap::Error| PushBodyError::invalid(error.to_string());
    let len = snap::raw::decompress_len(body).map_err(corrupt)?;
    if len > max {
        return Err(PushBodyError::TooLarge { qualifier: "decompressed ", size: len as u64, max: max as u64 });
    }
    // A snappy element expands to at most 64 bytes from 2. A larger declared length is corrupt, so do not allocate it.
    if len / 32 > body.len() {
        return Err(PushBodyError::invalid("snappy: corrupt input"));
    }
    allowance.reserve(len)?;
    snap::raw::Decoder::new().decompress_vec(body).map(Bytes::from).map_err(corrupt)
}

/// Whether `body` starts with a zlib header: method 8, in two bytes that are a multiple of 31.
fn has_zlib_header(body: &[u8]) -> bool {
    matches!(body, [method, flags, ..] if method & 0x0f == 8 && u16::from_be_bytes([*method, *flags]).is_multiple_of(31))
}

fn inflate(reader: impl Read, max: usize, allowance: &Allowance) -> Result<Bytes, PushBodyError> {
    inflate_with_copies(reader, 1, max, allowance)
}

/// Reads all of `reader`, and reserves each byte `copies` times.
fn inflate_with_copies(
    mut reader: impl Read,
    copies: usize,
    max: usize,
    allowance: &Allowance,
) -> Result<Bytes, PushBodyError> {
    allowance.reserve(DECODER_BYTES)?;
    let mut out = Vec::new();
    loop {
        // Reading one extra byte distinguishes "too large" from "exactly fits".
        let step = STEP_BYTES.min((max - out.len()).saturating_add(1));
        allowance.reserve(copies * step)?;
        let read = reader.by_ref().take(step as u64).read_to_end(&mut out);
        if out.len() > max {
            return Err(PushBodyError::TooLarge {
                qualifier: "decompressed ",
                size: out.len() as u64,
                max: max as u64,
            });
        }
        if read.map_err(damaged)? < step {
            return Ok(out.into());
        }
    }
}

fn damaged(error: std::io::Error) -> PushBodyError {
    PushBodyError::invalid(format!("cannot decompress the body: {error}"))
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, io::Write};

    use super::*;

    const TEXT: &[u8] = b"{\"streams\": []} and some more, and some more, and some more";

    fn written<W: Write>(mut encoder: W, finish: impl FnOnce(W) -> std::io::Result<Vec<u8>>) -> Vec<u8> {
        encoder.write_all(TEXT).expect("in memory");
        finish(encoder).expect("in memory")
    }

    #[test]
    fn every_encoding_in_any_spelling() {
        use flate2::{Compression, write};
        let fast = Compression::fast();
        let gzip = written(write::GzEncoder::new(Vec::new(), fast), write::GzEncoder::finish);
        let zlib = written(write::ZlibEncoder::new(Vec::new(), fast), write::ZlibEncoder::finish);
        let raw = written(write::DeflateEncoder::new(Vec::new(), fast), write::DeflateEncoder::finish);
        let zstd = zstd::encode_all(TEXT, 1).expect("in memory");
        let both = zstd::encode_all(&gzip[..], 1).expect("in memory");
        let lz4 = written(lz4_flex::frame::FrameEncoder::new(Vec::new()), |e| Ok(e.finish()?));
        let frames = written(snap::write::FrameEncoder::new(Vec::new()), |e| {
            e.into_inner().map_err(snap::write::IntoInnerError::into_error)
        });
        let twice = [&gzip[..], &gzip[..]].concat();
        for (names, body) in [
            ("", TEXT),
            ("Identity", TEXT),
            ("snappy", TEXT),
            ("gzip", &gzip),
            ("X-GZip", &gzip),
            ("deflate", &zlib),
            ("DEFLATE", &raw),
            ("zlib", &zlib),
            ("Zstd", &zstd),
            ("lz4", &lz4),
            ("x-snappy-framed", &frames),
            ("gzip,zstd", &both),
            (" GZIP , identity, zstd ", &both),
        ] {
            assert_eq!(
                decode(names, Bytes::copy_from_slice(body), 100, Allowance::unlimited()).as_deref(),
                Ok(TEXT),
                "{names}"
            );
            if body != TEXT {
                // Truncated deflate data may decode without error. The inner format then detects the truncation.
                let cut = decode(names, Bytes::copy_from_slice(&body[..body.len() / 2]), 100, Allowance::unlimited());
                assert!(cut.is_err() || cut.is_ok_and(|text| text.len() < TEXT.len()), "{names}");
                let too_large = decode(names, Bytes::copy_from_slice(body), TEXT.len() - 1, Allowance::unlimited());
                assert_matches!(too_large, Err(PushBodyError::TooLarge { .. }), "{names}");
            }
        }
        assert_eq!(
            decode("gzip", twice.into(), 200, Allowance::unlimited()).as_deref(),
            Ok(&[TEXT, TEXT].concat()[..]),
            "members in a row"
        );
        for (names, part) in [("br", "\"br\" not supported: use gzip"), ("gzip,gzip,gzip,gzip", "more than 3")] {
            let error = decode(names, Bytes::new(), 1, Allowance::unlimited()).expect_err("refused").to_string();
            assert!(error.contains(part), "{error}");
        }
    }

    #[test]
    fn json_is_distinguished_from_snappy() {
        let text = format!("{{\"a\":\"{}\"}}", "x".repeat(115));
        let block = snap::raw::Encoder::new().compress_vec(text.as_bytes()).expect("small");
        assert_eq!((text.len(), block[0]), (123, b'{'), "the length of the text stands first");
        for (body, is_json) in [
            (text.as_bytes(), true),
            (&block, false),
            (b"\n { \"a\": 1}", true),
            (b"\xef\xbb\xbf{}", true),
            (b"[{}]", true),
            (b"", false),
            (b"text", false),
        ] {
            assert_eq!(looks_like_json(body), is_json, "{:?}", String::from_utf8_lossy(body));
        }
        assert_eq!(decompress_snappy(&block, 200, Allowance::unlimited()).as_deref(), Ok(text.as_bytes()));
    }
}
