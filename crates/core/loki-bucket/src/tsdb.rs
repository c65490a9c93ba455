//! TSDB index files, versions 2 to 4.
//!
//! Only the symbol table and the series section are read. Posting lists are not needed to visit every series.

use std::io::{self, Read, Seek};

use skald_model::{Labels, LabelsBuilder, varint::Reader};

use crate::{
    ChunkRef, FormatError,
    primitives::{BoundedFile, be_u32, be_u64, checked},
};

const MAGIC: [u8; 4] = [0xba, 0xaa, 0xd7, 0x00];

/// Size of the table of contents at the end of the file: nine numbers and a checksum.
const TOC_BYTES: u64 = 76;

const SERIES_ALIGNMENT: u64 = 16;

/// Limits of the symbol table, which is kept in memory: the distinct label names and values of one day.
const SYMBOL_BYTES_MAX: u64 = 128 << 20;
const SYMBOLS_MAX: u64 = 1 << 23;

/// Limit of one encoded series: about half a million chunks of one stream on one day.
const SERIES_BYTES_MAX: u64 = 8 << 20;

/// Limit of the names and values of one series.
const LABEL_BYTES_MAX: u64 = 1 << 20;

/// Label that carries the tenant in files with several tenants.
const TENANT_LABEL: &str = "__loki_tenant__";

/// A stream and its chunks, as one index file lists them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Series {
    /// The tenant, if the file holds several. Otherwise the file's key names it.
    pub tenant: Option<String>,
    /// Fingerprint of the stream.
    pub fingerprint: u64,
    /// Labels of the stream.
    pub labels: Labels,
    /// Its chunks.
    pub chunks: Vec<IndexedChunk>,
}

/// A chunk with the sizes that the index records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexedChunk {
    /// The chunk.
    pub chunk: ChunkRef,
    /// Uncompressed size in KiB, rounded.
    pub kibibytes: u32,
    /// Number of entries.
    pub entries: u32,
}

/// Calls `visit` for each series of an unpacked TSDB file.
///
/// # Errors
/// At the first damaged part, or the first error of `visit`. Earlier series have been visited.
pub fn read_tsdb(file: impl Read + Seek, mut visit: impl FnMut(Series) -> io::Result<()>) -> Result<(), FormatError> {
    let mut file = BoundedFile::new(file)?;
    let header = file.read(0, 5, "index header")?;
    if header[..4] != MAGIC {
        return Err(FormatError::Malformed("index header"));
    }
    let version = header[4];
    if !(2..=4).contains(&version) {
        return Err(FormatError::Unknown("index version", version));
    }
    let toc = Toc::read(&mut file)?;
    let symbols = Symbols::read(&mut file, toc.symbols)?;
    let mut position = toc.series.next_multiple_of(SERIES_ALIGNMENT);
    while position < toc.series_end {
        // The table of contents follows, so the longest varint is always within the file.
        let length_field = file.read(position, 10, "series")?;
        let mut length_field = Reader::new(&length_field);
        let len = length_field.u64().ok_or(FormatError::Malformed("series"))?;
        if len > SERIES_BYTES_MAX {
            return Err(FormatError::TooLarge("a series", SERIES_BYTES_MAX));
        }
        position += length_field.position() as u64;
        let framed = file.read(position, len + 4, "series")?;
        let content = checked(&framed, 0, len, "series")?;
        visit(decode_series(content, version, &symbols).ok_or(FormatError::Malformed("series"))?)?;
        position = (position + len + 4).next_multiple_of(SERIES_ALIGNMENT);
    }
    Ok(())
}

/// Offsets from the table of contents.
struct Toc {
    symbols: u64,
    series: u64,
    series_end: u64,
}

impl Toc {
    fn read(file: &mut BoundedFile<impl Read + Seek>) -> Result<Self, FormatError> {
        const PART: &str = "table of contents";
        let start = file.len().checked_sub(TOC_BYTES).ok_or(FormatError::Malformed(PART))?;
        let framed = file.read(start, TOC_BYTES, PART)?;
        let mut reader = Reader::new(checked(&framed, 0, TOC_BYTES - 4, PART)?);
        match (be_u64(&mut reader), be_u64(&mut reader), be_u64(&mut reader)) {
            (Some(symbols), Some(series), Some(series_end)) if series <= series_end && series_end <= start => {
                Ok(Self { symbols, series, series_end })
            }
            _ => Err(FormatError::Malformed(PART)),
        }
    }
}

struct Symbols {
    table: Vec<u8>,
    /// Offset of each symbol's length in `table`.
    offsets: Vec<u32>,
}

impl Symbols {
    fn read(file: &mut BoundedFile<impl Read + Seek>, offset: u64) -> Result<Self, FormatError> {
        const PART: &str = "symbol table";
        let malformed = || FormatError::Malformed(PART);
        let len = u64::from(be_u32(&mut Reader::new(&file.read(offset, 4, PART)?)).ok_or_else(malformed)?);
        if len > SYMBOL_BYTES_MAX {
            return Err(FormatError::TooLarge("the symbol table", SYMBOL_BYTES_MAX));
        }
        let table = file.read(offset + 4, len + 4, PART)?;
        let mut reader = Reader::new(checked(&table, 0, len, PART)?);
        let count = be_u32(&mut reader).ok_or_else(malformed)?;
        if u64::from(count) > SYMBOLS_MAX {
            return Err(FormatError::TooLarge("the number of symbols", SYMBOLS_MAX));
        }
        let mut offsets = Vec::new();
        for _ in 0..count {
            offsets.push(reader.position() as u32);
            reader.bytes().ok_or_else(malformed)?;
        }
        Ok(Self { table, offsets })
    }

    fn get(&self, number: usize) -> Option<&[u8]> {
        Reader::new(&self.table[*self.offsets.get(number)? as usize..]).bytes()
    }
}

fn decode_series(content: &[u8], version: u8, symbols: &Symbols) -> Option<Series> {
    let mut reader = Reader::new(content);
    let fingerprint = be_u64(&mut reader)?;
    let (mut tenant, mut labels, mut label_bytes) = (None, LabelsBuilder::new(), 0);
    for _ in 0..reader.count()? {
        let (name, value) = (symbols.get(reader.usize()?)?, symbols.get(reader.usize()?)?);
        label_bytes += (name.len() + value.len()) as u64;
        if label_bytes > LABEL_BYTES_MAX {
            return None;
        }
        let (name, value) = (String::from_utf8_lossy(name), String::from_utf8_lossy(value));
        if name == TENANT_LABEL {
            tenant = Some(value.into_owned());
        } else {
            labels.push(&name, &value);
        }
    }
    let count = reader.count()?;
    if version >= 3 {
        // The page list only speeds up searches by time.
        let len = be_u32(&mut reader)?;
        reader.take(len as usize)?;
    }
    let (mut chunks, mut through_ms) = (Vec::new(), 0i64);
    for _ in 0..count {
        let from_ms = through_ms.checked_add(reader.i64()?)?;
        through_ms = from_ms.checked_add_unsigned(reader.u64()?)?;
        let (kibibytes, entries, checksum) = (reader.u32()?, reader.u32()?, be_u32(&mut reader)?);
        if version >= 4 {
            let _day_of_ingestion = reader.u64()?;
        }
        chunks.push(IndexedChunk {
            chunk: ChunkRef { fingerprint, from_ms, through_ms, checksum },
            kibibytes,
            entries,
        });
    }
    Some(Series { tenant, fingerprint, labels: labels.build(), chunks })
}
