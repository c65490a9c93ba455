//! The encodings of one column, in both directions. Shapes and queries are unknown here.
//!
//! - `encode`: chooses an encoding, and writes the column's head and payloads.
//! - `column_head`: reads the head, and loads the payloads that it locates.
//! - `column`: a loaded column, which prints the value at any position.
//! - `payload`: the stored bytes, with their codecs and checksums.
//! - `dictionary`, `typed`, `instant`, `decimal`, `packed`: conversions for particular types of values.

mod column;
mod column_head;
mod decimal;
mod dictionary;
mod encode;
mod entries;
mod instant;
mod packed;
mod payload;
mod typed;

pub(super) use column::LoadedColumn;
pub(super) use column_head::ColumnHead;
pub(super) use encode::Values;
pub(super) use payload::{DictionaryLengths, HeadReader, HeadText, PageOutput, Payload, Payloads};

/// All rows have the same value.
pub(super) const CONSTANT: u8 = 0;
/// The distinct values, and one code per row.
pub(super) const DICTIONARY: u8 = 1;
/// Decimals with a common prefix and suffix.
pub(super) const NUMBERS: u8 = 2;
/// Differences from the timestamps of the rows.
pub(super) const INSTANTS: u8 = 3;
/// IPv4 addresses.
pub(super) const ADDRESSES: u8 = 4;
/// Hexadecimal digits of one length, with a common prefix.
pub(super) const IDENTIFIERS: u8 = 5;
/// Any other values: their lengths, then their concatenated bytes.
pub(super) const TEXTS: u8 = 6;
