//! Reads a metadata column. Dictionaries are expanded only once the selected rows are known.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{LineColumn, varint::Reader};

use super::{DICTIONARY_VALUES_MAX, TRAILING_BYTES, TRUNCATED};
use crate::{
    encoding::{
        buffer::{OutputBuffer, SHORT},
        chunk_encoding,
        format::EXPANDED_BYTES_MAX,
    },
    error::Fault,
};

/// The distinct values of a column, and one code per row.
pub(crate) struct Dictionary {
    texts: Vec<u8>,
    /// The position of each value in `texts`.
    values: Vec<Range<usize>>,
    /// Empty if there is only one value.
    codes: Vec<u16>,
}

impl Dictionary {
    /// Reads the dictionary of a column with `rows` rows.
    pub(crate) fn take(bytes: &Bytes, rows: usize) -> Result<Self, Fault> {
        let mut reader = Reader::new(bytes);
        let count = reader.count().filter(|count| (1..=DICTIONARY_VALUES_MAX).contains(count)).ok_or(TRUNCATED)?;
        let mut values = Vec::with_capacity(count);
        for _ in 0..count {
            let len = reader.bytes().ok_or(TRUNCATED)?.len();
            values.push(reader.position() - len..reader.position());
        }
        let texts = [&bytes[..reader.position()], &[0; SHORT]].concat();
        let codes = reader.take(if count > 1 { rows } else { 0 }).ok_or(TRUNCATED)?;
        Self::checked(texts, values, codes.iter().map(|&code| code.into()).collect(), &reader)
    }

    /// Reads the large dictionary of a column with `rows` rows.
    pub(crate) fn take_large(bytes: &Bytes, rows: usize) -> Result<Self, Fault> {
        let mut reader = Reader::new(bytes);
        let count = reader.usize().filter(|count| (1..=rows.min(u16::MAX.into())).contains(count)).ok_or(TRUNCATED)?;
        let encoding = reader.u8().filter(|&encoding| encoding != chunk_encoding::LARGE_DICTIONARY).ok_or(TRUNCATED)?;
        let entries = chunk_encoding::take_values(encoding, &bytes.slice_ref(reader.bytes().ok_or(TRUNCATED)?), count)?;
        let values = entries.ends().iter().enumerate().map(|(at, &end)| entries.start(at)..end as usize).collect();
        let (lower, upper) = reader.take(2 * rows).ok_or(TRUNCATED)?.split_at(rows);
        let mut next = 0u16;
        let codes = lower.iter().zip(upper).map(|(&lower, &upper)| {
            let stored = u16::from_le_bytes([lower, upper]);
            let code = stored.checked_sub(1).unwrap_or(next);
            next = next.saturating_add((stored == 0).into());
            code
        });
        Self::checked([entries.buffer(), &[0; SHORT][..]].concat(), values, codes.collect(), &reader)
    }

    fn checked(texts: Vec<u8>, values: Vec<Range<usize>>, codes: Vec<u16>, reader: &Reader<'_>) -> Result<Self, Fault> {
        if reader.remaining() > 0 {
            return Err(TRAILING_BYTES);
        }
        if usize::from(codes.iter().fold(0, |greatest, &code| code.max(greatest))) >= values.len() {
            return Err(Fault::Malformed("code beyond the dictionary"));
        }
        Ok(Self { texts, values, codes })
    }

    /// The number of distinct values.
    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    /// The distinct values, in the order of their codes.
    pub(crate) fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.values.iter().map(|value| &self.texts[value.clone()])
    }

    #[inline]
    pub(crate) fn code(&self, row: usize) -> u16 {
        self.codes.get(row).copied().unwrap_or(0)
    }

    /// Returns the values of `rows`.
    pub(crate) fn expand(&self, rows: impl ExactSizeIterator<Item = usize> + Clone) -> Result<LineColumn, Fault> {
        let codes = &self.codes[..];
        let values = rows.map(|row| &self.values[codes.get(row).map_or(0, |&code| code.into())]);
        let mut total = 0;
        let ends = values.clone().map(|value| {
            total += value.end - value.start;
            total as u32
        });
        let ends: Vec<u32> = ends.collect();
        if total > EXPANDED_BYTES_MAX {
            return Err(Fault::Malformed("dictionary expands too far"));
        }
        if let [only] = &self.values[..] {
            return chunk_encoding::lines(self.texts[only.clone()].repeat(ends.len()).into(), ends);
        }
        let mut out = OutputBuffer::new(total);
        for value in values {
            out.put(&self.texts, value.start, value.end).ok_or(TRUNCATED)?;
        }
        chunk_encoding::lines(out.finish(total).ok_or(TRUNCATED)?.into(), ends)
    }
}

/// The values of one metadata key in a page.
pub(crate) enum MetadataValues {
    Coded(Dictionary),
    Plain(LineColumn),
}

impl MetadataValues {
    /// Decodes a chunk, without expanding its dictionary.
    pub(crate) fn take(encoding: u8, raw: &Bytes, rows: usize) -> Result<Self, Fault> {
        match encoding {
            chunk_encoding::DICTIONARY => Dictionary::take(raw, rows).map(Self::Coded),
            chunk_encoding::LARGE_DICTIONARY => Dictionary::take_large(raw, rows).map(Self::Coded),
            encoding => chunk_encoding::take_values(encoding, raw, rows).map(Self::Plain),
        }
    }

    /// Returns the values of `rows`, which must be ascending.
    pub(crate) fn gather(self, rows: impl ExactSizeIterator<Item = usize> + Clone) -> Result<LineColumn, Fault> {
        match self {
            Self::Coded(dictionary) => dictionary.expand(rows),
            Self::Plain(values) if values.len() == rows.len() => Ok(values),
            Self::Plain(values) => Ok(rows.map(|row| values.get(row)).collect()),
        }
    }
}
