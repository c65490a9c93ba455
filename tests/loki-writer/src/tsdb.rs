//! TSDB index files without posting lists.

use crate::{put_checked, put_text, put_uvar, put_zvar};

/// A stream and its chunks.
#[derive(Clone, Debug)]
pub struct Series {
    /// Fingerprint of the stream.
    pub fingerprint: u64,
    /// Its labels.
    pub labels: Vec<(String, String)>,
    /// Its chunks.
    pub chunks: Vec<Reference>,
}

/// A chunk as the index lists it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reference {
    /// Start in milliseconds.
    pub from_ms: i64,
    /// End in milliseconds.
    pub through_ms: i64,
    /// Uncompressed size.
    pub kibibytes: u32,
    /// Number of entries.
    pub entries: u32,
    /// Checksum of the object.
    pub checksum: u32,
}

/// Encodes an unpacked index file of `version` 2 to 4.
pub fn tsdb(version: u8, series: &[Series]) -> Vec<u8> {
    let pairs = series.iter().flat_map(|series| &series.labels);
    let mut symbols: Vec<&str> = pairs.flat_map(|(name, value)| [name.as_str(), value.as_str()]).collect();
    symbols.sort_unstable();
    symbols.dedup();
    let mut table = (symbols.len() as u32).to_be_bytes().to_vec();
    symbols.iter().for_each(|symbol| put_text(&mut table, symbol.as_bytes()));

    let mut out = vec![0xba, 0xaa, 0xd7, 0x00, version];
    out.extend((table.len() as u32).to_be_bytes());
    put_checked(&mut out, &table);
    let series_start = out.len();
    for series in series {
        out.resize(out.len().next_multiple_of(16), 0);
        let content = encode_series(version, series, &symbols);
        put_uvar(&mut out, content.len() as u64);
        put_checked(&mut out, &content);
    }
    let end = out.len();
    let toc = [5, series_start, end, end, end, end, end, 0, 0].map(|offset| (offset as u64).to_be_bytes());
    put_checked(&mut out, toc.as_flattened());
    out
}

fn encode_series(version: u8, series: &Series, symbols: &[&str]) -> Vec<u8> {
    let mut out = series.fingerprint.to_be_bytes().to_vec();
    put_uvar(&mut out, series.labels.len() as u64);
    for symbol in series.labels.iter().flat_map(|(name, value)| [name, value]) {
        put_uvar(&mut out, symbols.binary_search(&symbol.as_str()).unwrap() as u64);
    }
    put_uvar(&mut out, series.chunks.len() as u64);
    if version >= 3 {
        // A page list of one byte: no pages.
        out.extend([0, 0, 0, 1, 0]);
    }
    let mut before_ms = 0;
    for chunk in &series.chunks {
        put_zvar(&mut out, chunk.from_ms - before_ms);
        put_uvar(&mut out, (chunk.through_ms - chunk.from_ms) as u64);
        put_uvar(&mut out, chunk.kibibytes.into());
        put_uvar(&mut out, chunk.entries.into());
        out.extend(chunk.checksum.to_be_bytes());
        if version == 4 {
            put_uvar(&mut out, 3);
        }
        before_ms = chunk.through_ms;
    }
    out
}
