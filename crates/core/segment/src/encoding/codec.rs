//! Compression of chunks. Each chunk carries a codec tag, so the pages of a section may use different codecs.

use std::cell::RefCell;

use bytes::Bytes;
use zstd::zstd_safe::{self, CParameter, ParamSwitch};

use crate::error::{Fault, WriteError};

/// Compression codec of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Codec {
    /// No compression.
    None,
    /// Zstandard at the given level (1 is the fast default).
    Zstd(i32),
    /// LZ4 block format.
    Lz4,
    /// Snappy block format.
    Snappy,
}

impl Default for Codec {
    fn default() -> Self {
        Self::Zstd(1)
    }
}

/// zstd level for numbers and tables, regardless of the codec for lines. They are small, and byte-oriented codecs do
/// not shrink them.
const NUMBERS_LEVEL: i32 = 1;
/// Shorter chunks stay uncompressed, because the frame overhead would cancel the gain.
const COMPRESS_FROM_BYTES: usize = 48;
/// Maximum accepted compression ratio. At best, zstd packs a 128 KiB block of one repeated byte into 4 bytes.
const EXPANSION_MAX: u64 = 40_000;
/// Uncompressed lengths up to this are accepted for any stored length.
const EXPANSION_FLOOR: u64 = 64 * 1024;

/// Tag of uncompressed bytes.
pub(crate) const NONE: u8 = 0;
const ZSTD: u8 = 1;
const LZ4: u8 = 2;
const SNAPPY: u8 = 3;

impl Codec {
    /// Returns the tag of the chunks that the codec shrinks.
    pub(crate) fn tag(self) -> u8 {
        match self {
            Self::None => NONE,
            Self::Zstd(_) => ZSTD,
            Self::Lz4 => LZ4,
            Self::Snappy => SNAPPY,
        }
    }

    /// Returns the codec for numbers and tables when lines are compressed with `self`.
    pub(crate) fn for_numbers(self) -> Self {
        if self == Self::None { Self::None } else { Self::Zstd(NUMBERS_LEVEL) }
    }
}

/// Returns the name of a codec tag.
pub(crate) fn name(tag: u8) -> &'static str {
    match tag {
        NONE => "none",
        ZSTD => "zstd",
        LZ4 => "lz4",
        SNAPPY => "snappy",
        _ => "unknown",
    }
}

/// Compresses chunks, reusing its contexts and output buffer.
pub(crate) struct Compressor {
    zstd: zstd::bulk::Compressor<'static>,
    level: i32,
    /// Searches for matches at fewer positions, with a table that stays in the L1 cache.
    quick: zstd::bulk::Compressor<'static>,
    /// Finds only long, nearby matches.
    codes: zstd::bulk::Compressor<'static>,
    /// Finds no matches, so that only zstd's entropy coding is left.
    entropy: zstd::bulk::Compressor<'static>,
    snappy: snap::raw::Encoder,
    out: Vec<u8>,
    other_out: Vec<u8>,
}

impl std::fmt::Debug for Compressor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Compressor").field("level", &self.level).finish_non_exhaustive()
    }
}

impl Compressor {
    pub(crate) fn new() -> Result<Self, WriteError> {
        // At this level the target length is the step between the positions at which matches are searched.
        let skip_matches = CParameter::TargetLength(zstd_safe::BLOCKSIZE_MAX);
        let code_literals = CParameter::LiteralCompressionMode(ParamSwitch::Enable);
        Ok(Self {
            zstd: zstd_with(&[])?,
            level: NUMBERS_LEVEL,
            quick: zstd_with(&[CParameter::TargetLength(2), code_literals, CParameter::HashLog(11)])?,
            codes: zstd_with(&[CParameter::MinMatch(7), CParameter::HashLog(6)])?,
            entropy: zstd_with(&[skip_matches, code_literals, CParameter::HashLog(6)])?,
            snappy: snap::raw::Encoder::new(),
            out: Vec::new(),
            other_out: Vec::new(),
        })
    }

    /// Returns the codec tag and the bytes to store. Falls back to `raw` itself if compression does not shrink it.
    pub(crate) fn compress<'a>(&'a mut self, codec: Codec, raw: &'a [u8]) -> Result<(u8, &'a [u8]), WriteError> {
        if raw.len() < COMPRESS_FROM_BYTES {
            return Ok((NONE, raw));
        }
        let tag = match codec {
            Codec::None => return Ok((NONE, raw)),
            Codec::Zstd(level) => {
                self.zstd(level, raw)?;
                ZSTD
            }
            Codec::Lz4 => {
                self.out.resize(lz4_flex::block::get_maximum_output_size(raw.len()), 0);
                let len = lz4_flex::block::compress_into(raw, &mut self.out)
                    .map_err(|e| WriteError::Compress(e.to_string()))?;
                self.out.truncate(len);
                LZ4
            }
            Codec::Snappy => {
                self.out.resize(snap::raw::max_compress_len(raw.len()), 0);
                let len = self.snappy.compress(raw, &mut self.out).map_err(|e| WriteError::Compress(e.to_string()))?;
                self.out.truncate(len);
                SNAPPY
            }
        };
        if self.out.len() < raw.len() { Ok((tag, &self.out)) } else { Ok((NONE, raw)) }
    }

    /// Returns the number of bytes that [`Compressor::compress`] would store for `raw`.
    pub(crate) fn stored_len(&mut self, codec: Codec, raw: &[u8]) -> Result<usize, WriteError> {
        let (_, stored) = self.compress(codec, raw)?;
        Ok(stored.len())
    }

    /// Like [`Compressor::compress`], for structured lines that are stored only for minutes. They repeat long texts of
    /// the lines just before them, so a brief search finds nearly all matches.
    pub(crate) fn compress_quickly<'a>(
        &'a mut self,
        codec: Codec,
        raw: &'a [u8],
    ) -> Result<(u8, &'a [u8]), WriteError> {
        if !matches!(codec, Codec::Zstd(_)) {
            return self.compress(codec, raw);
        }
        run(&mut self.quick, raw, &mut self.out)?;
        Ok(self.zstd_if_smaller(raw))
    }

    /// Compresses dictionary codes with zstd, looking only for long, nearby matches. Short matches are accidental: they
    /// take more bits than entropy coding alone, and several times as long to decode.
    pub(crate) fn compress_codes<'a>(&'a mut self, raw: &'a [u8]) -> Result<(u8, &'a [u8]), WriteError> {
        run(&mut self.codes, raw, &mut self.out)?;
        self.without_matches_if_smaller(raw)
    }

    /// Like [`Compressor::compress`], for a dictionary that is followed by its codes.
    pub(crate) fn compress_dictionary<'a>(
        &'a mut self,
        codec: Codec,
        raw: &'a [u8],
    ) -> Result<(u8, &'a [u8]), WriteError> {
        match codec {
            Codec::Zstd(level) if raw.len() >= COMPRESS_FROM_BYTES => {
                self.zstd(level, raw)?;
                self.without_matches_if_smaller(raw)
            }
            _ => self.compress(codec, raw),
        }
    }

    /// Returns the smallest of `raw`, its compressed form in `out`, and its entropy coding. If one code is much more
    /// frequent than the others, even long matches are accidental.
    fn without_matches_if_smaller<'a>(&'a mut self, raw: &'a [u8]) -> Result<(u8, &'a [u8]), WriteError> {
        // Entropy coding takes at least one bit per code.
        if self.out.len() > raw.len() / 8 {
            run(&mut self.entropy, raw, &mut self.other_out)?;
            if self.other_out.len() <= self.out.len() {
                std::mem::swap(&mut self.out, &mut self.other_out);
            }
        }
        Ok(self.zstd_if_smaller(raw))
    }

    /// Returns the smaller of `raw` and its compressed form in `out`.
    fn zstd_if_smaller<'a>(&'a self, raw: &'a [u8]) -> (u8, &'a [u8]) {
        if self.out.len() < raw.len() { (ZSTD, &self.out) } else { (NONE, raw) }
    }

    fn zstd(&mut self, level: i32, raw: &[u8]) -> Result<(), WriteError> {
        if level != self.level {
            self.zstd.set_compression_level(level).map_err(failed)?;
            self.level = level;
        }
        run(&mut self.zstd, raw, &mut self.out)
    }
}

/// Replaces the contents of `out` with the compressed form of `raw`.
fn run(zstd: &mut zstd::bulk::Compressor<'_>, raw: &[u8], out: &mut Vec<u8>) -> Result<(), WriteError> {
    out.clear();
    out.reserve(zstd_safe::compress_bound(raw.len()));
    zstd.compress_to_buffer(raw, out).map(drop).map_err(failed)
}

fn failed(error: std::io::Error) -> WriteError {
    WriteError::Compress(error.to_string())
}

thread_local! {
    /// Reused, because creating a context costs more than decompressing a small chunk.
    static ZSTD_CONTEXT: RefCell<Option<zstd::bulk::Decompressor<'static>>> = const { RefCell::new(None) };
}

/// Decompresses `stored`, which must yield exactly `raw_len` bytes.
pub(crate) fn decompress(tag: u8, stored: &Bytes, raw_len: u64) -> Result<Bytes, Fault> {
    if raw_len > EXPANSION_FLOOR.max((stored.len() as u64).saturating_mul(EXPANSION_MAX)) {
        return Err(Fault::Malformed("claims to expand beyond what a codec can"));
    }
    let wrong = Fault::Malformed("does not decompress");
    let raw_len = usize::try_from(raw_len).map_err(|_| wrong)?;
    let raw = match tag {
        NONE => stored.clone(),
        ZSTD => ZSTD_CONTEXT.with_borrow_mut(|context| {
            let context = match context {
                Some(context) => context,
                None => context.insert(zstd::bulk::Decompressor::new().map_err(|_| wrong)?),
            };
            let mut raw = Vec::with_capacity(raw_len);
            context.decompress_to_buffer(stored, &mut raw).map_err(|_| wrong)?;
            Ok(Bytes::from(raw))
        })?,
        LZ4 => {
            let mut raw = vec![0; raw_len];
            let len = lz4_flex::block::decompress_into(stored, &mut raw).map_err(|_| wrong)?;
            raw.truncate(len);
            raw.into()
        }
        SNAPPY => {
            if snap::raw::decompress_len(stored).map_err(|_| wrong)? != raw_len {
                return Err(wrong);
            }
            let mut raw = vec![0; raw_len];
            snap::raw::Decoder::new().decompress(stored, &mut raw).map_err(|_| wrong)?;
            raw.into()
        }
        tag => return Err(Fault::UnknownCodec(tag.into())),
    };
    if raw.len() == raw_len { Ok(raw) } else { Err(wrong) }
}

/// Creates a zstd context with `parameters`.
fn zstd_with(parameters: &[CParameter]) -> Result<zstd::bulk::Compressor<'static>, WriteError> {
    let mut zstd = zstd::bulk::Compressor::new(NUMBERS_LEVEL).map_err(failed)?;
    for &parameter in parameters {
        zstd.set_parameter(parameter).map_err(failed)?;
    }
    Ok(zstd)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn every_codec_round_trips() {
        let text = "level=info msg=\"request done\" path=/api/v1/push ".repeat(200);
        let mut compressor = Compressor::new().unwrap();
        for codec in [Codec::None, Codec::Zstd(1), Codec::Zstd(3), Codec::Lz4, Codec::Snappy] {
            for raw in [&b""[..], b"short", text.as_bytes()] {
                let (tag, stored) = compressor.compress(codec, raw).unwrap();
                let stored = Bytes::copy_from_slice(stored);
                assert_eq!(decompress(tag, &stored, raw.len() as u64).unwrap(), raw, "{codec:?}");
                assert!(decompress(tag, &stored, raw.len() as u64 + 1).is_err(), "{codec:?}: wrong length");
            }
        }
    }

    #[test]
    fn codes_use_matches_only_where_they_are_smaller() {
        let random = |at: usize| xxhash_rust::xxh3::xxh3_64(&at.to_le_bytes());
        // Each case has its limit in bits per 100 codes. With matches the skewed codes take 150.
        let cases: [(&str, &dyn Fn(usize) -> u8, usize); 3] = [
            ("skewed", &|at| (random(at) % 16).saturating_sub(13) as u8, 125),
            ("runs", &|at| (random(at / 500) % 5) as u8, 15),
            ("periodic", &|at| (at % 7) as u8, 15),
        ];
        let mut compressor = Compressor::new().unwrap();
        for (name, code, bits_max) in cases {
            let raw: Vec<u8> = (0..6000).map(code).collect();
            let copy = |(tag, stored): (u8, &[u8])| (tag, Bytes::copy_from_slice(stored));
            let codes = copy(compressor.compress_codes(&raw).unwrap());
            for (tag, stored) in [codes, copy(compressor.compress_dictionary(Codec::default(), &raw).unwrap())] {
                assert_eq!(decompress(tag, &stored, 6000).unwrap(), raw, "{name}");
                assert!(stored.len() * 800 <= bits_max * raw.len(), "{name}: {} bytes", stored.len());
            }
        }
    }

    #[test]
    fn unknown_codecs_and_implausible_lengths_are_rejected() {
        let stored = Bytes::from_static(b"0123");
        assert_eq!(decompress(9, &stored, 4), Err(Fault::UnknownCodec(9)));
        assert_matches!(decompress(ZSTD, &stored, 1 << 40), Err(Fault::Malformed(_)));
    }
}
