//! The encodings of one column. Shapes and queries are unknown here.
//!
//! - `column_head`: reads the head, and loads the payloads that it locates.
//! - `column`: a loaded column, which prints the value at any position.
//! - `objects`: JSON objects, with a column for each of their frequent keys.
//! - `payload`: the stored bytes, with their codecs and checksums.
//! - `integers`: the packings of a sequence of integers.
//! - `alphabet`, `entries`: the bytes of texts, and the values of a dictionary, as a head lists them.
//! - `typed`, `instant`, `decimal`, `packed`: conversions for particular types of values.

mod alphabet;
mod column;
mod column_head;
mod decimal;
mod entries;
mod instant;
pub(crate) mod integers;
mod objects;
pub(crate) mod packed;
mod payload;
pub(crate) mod typed;

pub(crate) use alphabet::Alphabet;
pub(crate) use column::LoadedColumn;
pub(crate) use column_head::ColumnHead;
pub(crate) use instant::TimeFormat;
pub(crate) use objects::{OBJECT_END, Objects};
pub(crate) use payload::{
    EXTRACTED, HeadPosition, HeadReader, HeadText, INLINE, INLINE_MAX, Payload, Payloads, STORED,
};

/// Maximum values of a dictionary in a head.
pub(crate) const DICTIONARY_VALUES_MAX: usize = 256;
/// Maximum values of a dictionary in a payload.
pub(crate) const ENTRIES_MAX: usize = 1 << 16;

/// All rows have the same value.
pub(crate) const CONSTANT: u8 = 0;
/// The distinct values, and one code per row.
pub(crate) const DICTIONARY: u8 = 1;
/// Decimals with a common prefix and suffix.
pub(crate) const NUMBERS: u8 = 2;
/// Differences from the timestamps of the rows.
pub(crate) const INSTANTS: u8 = 3;
/// IPv4 addresses.
pub(crate) const ADDRESSES: u8 = 4;
/// Hexadecimal digits of one length, with a common prefix.
pub(crate) const IDENTIFIERS: u8 = 5;
/// Any other values: their lengths, then their concatenated bytes.
pub(crate) const TEXTS: u8 = 6;
/// The distinct values as identifiers or texts, and one code per row. Only in format 2.
pub(crate) const CODED: u8 = 7;
/// Texts in the page's pool, which the columns with few values share. Only in format 2.
pub(crate) const POOLED: u8 = 8;
/// JSON objects, with a column for each frequent key. Only in format 2.
pub(crate) const OBJECTS: u8 = 9;
