//! Chunk objects.

use std::{collections::BTreeMap, io::Write};

use flate2::{
    Compression,
    write::{DeflateEncoder, GzEncoder},
};
use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};

use crate::{put_checked, put_text, put_uvar, put_zvar};

/// The numbers of all codecs.
pub const CODECS: [u8; 9] = [0, 1, 3, 4, 5, 6, 7, 8, 9];

/// Entries in a block: few, so that small chunks have several blocks.
const BLOCK_ENTRIES: usize = 20;

/// One log line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// Nanoseconds since the epoch.
    pub timestamp: i64,
    /// The line.
    pub line: Vec<u8>,
    /// Structured metadata. Chunks before version 4 drop it.
    pub metadata: Vec<(String, String)>,
}

impl Entry {
    /// An entry without metadata.
    pub fn new(timestamp: i64, line: impl Into<Vec<u8>>) -> Self {
        Self { timestamp, line: line.into(), metadata: Vec::new() }
    }

    /// Adds a metadata pair.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.metadata.push((name.to_owned(), value.to_owned()));
        self
    }
}

/// Compresses `bytes` with the codec of this number.
pub fn compress(codec: u8, bytes: &[u8]) -> Vec<u8> {
    fn fill<W: Write>(mut encoder: W, bytes: &[u8]) -> W {
        encoder.write_all(bytes).unwrap();
        encoder
    }
    let lz4 = |size| {
        fill(FrameEncoder::with_frame_info(FrameInfo::new().block_size(size), Vec::new()), bytes).finish().unwrap()
    };
    match codec {
        0 => bytes.to_vec(),
        1 => fill(GzEncoder::new(Vec::new(), Compression::fast()), bytes).finish().unwrap(),
        3 => lz4(BlockSize::Max64KB),
        5 => lz4(BlockSize::Max256KB),
        6 => lz4(BlockSize::Max1MB),
        7 => lz4(BlockSize::Max4MB),
        4 => fill(snap::write::FrameEncoder::new(Vec::new()), bytes).into_inner().unwrap(),
        8 => fill(DeflateEncoder::new(Vec::new(), Compression::fast()), bytes).finish().unwrap(),
        9 => zstd::encode_all(bytes, 1).unwrap(),
        _ => panic!("no codec {codec}"),
    }
}

/// Encodes a chunk object of data `version` 1 to 4. Version 1 is always gzip and has the old wrapper.
pub fn chunk(version: u8, codec: u8, labels: &[(&str, &str)], entries: &[Entry]) -> Vec<u8> {
    let metric: BTreeMap<_, _> = labels.iter().copied().chain([("__name__", "logs")]).collect();
    let header = compress(4, serde_json::json!({ "metric": metric }).to_string().as_bytes());
    let data = chunk_data(version, if version == 1 { 1 } else { codec }, entries);
    let header_len = header.len() as u32 + if version == 1 { 0 } else { 4 };
    [&header_len.to_be_bytes()[..], &header, &(data.len() as u32).to_be_bytes(), &data].concat()
}

fn chunk_data(version: u8, codec: u8, entries: &[Entry]) -> Vec<u8> {
    let mut out = vec![0x01, 0x2e, 0xe5, 0x6a, version];
    out.extend((version > 1).then_some(codec));
    let pairs = entries.iter().flat_map(|entry| &entry.metadata);
    let mut symbols: Vec<&str> = pairs.flat_map(|(name, value)| [name.as_str(), value.as_str()]).collect();
    symbols.sort_unstable();
    symbols.dedup();
    let mut trailer = Vec::new();
    if version == 4 {
        let (mut section, mut texts) = (Vec::new(), Vec::new());
        put_uvar(&mut section, symbols.len() as u64);
        symbols.iter().for_each(|symbol| put_text(&mut texts, symbol.as_bytes()));
        section.extend(compress(codec, &texts));
        trailer.extend([section.len(), out.len()]);
        put_checked(&mut out, &section);
    }
    let mut list = Vec::new();
    put_uvar(&mut list, entries.len().div_ceil(BLOCK_ENTRIES) as u64);
    for entries in entries.chunks(BLOCK_ENTRIES) {
        let packed = compress(codec, &block(entries, (version == 4).then_some(&symbols)));
        put_uvar(&mut list, entries.len() as u64);
        put_zvar(&mut list, entries.iter().map(|entry| entry.timestamp).min().unwrap());
        put_zvar(&mut list, entries.iter().map(|entry| entry.timestamp).max().unwrap());
        put_uvar(&mut list, out.len() as u64);
        if version >= 3 {
            put_uvar(&mut list, entries.iter().map(|entry| entry.line.len() as u64).sum());
        }
        put_uvar(&mut list, packed.len() as u64);
        put_checked(&mut out, &packed);
    }
    trailer.extend((version == 4).then_some(list.len()));
    trailer.push(out.len());
    put_checked(&mut out, &list);
    out.extend(trailer.into_iter().flat_map(|number| (number as u64).to_be_bytes()));
    out
}

fn block(entries: &[Entry], symbols: Option<&Vec<&str>>) -> Vec<u8> {
    let mut out = Vec::new();
    for entry in entries {
        put_zvar(&mut out, entry.timestamp);
        put_text(&mut out, &entry.line);
        if let Some(symbols) = symbols {
            let mut pairs = Vec::new();
            put_uvar(&mut pairs, entry.metadata.len() as u64);
            for symbol in entry.metadata.iter().flat_map(|(name, value)| [name, value]) {
                put_uvar(&mut pairs, symbols.binary_search(&symbol.as_str()).unwrap() as u64);
            }
            put_text(&mut out, &pairs);
        }
    }
    out
}
