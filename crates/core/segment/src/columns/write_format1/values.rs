//! Writes the values of one key as a column, in the shortest encoding.

use std::borrow::Cow;

use skald_model::varint::{self, zigzag};

use super::{
    dictionary::{Dictionary, INDEXED_BYTES_MAX},
    output::PageOutput,
};
use crate::{
    chunk_encoding::{IDS_EXTRACTED, NUMBERS_EXTRACTED, RAW},
    codec::Codec,
    columns::encoding::{
        ADDRESSES, CONSTANT, DICTIONARY, IDENTIFIERS, INSTANTS, NUMBERS, TEXTS, TimeFormat, packed, typed,
    },
    error::WriteError,
    extract::{
        Extracted, Extractor,
        ids::{pack_one, packed_len},
    },
};

/// Dictionaries up to this size are used without trying other encodings.
const SMALL: usize = 64;
/// Minimum size of texts for extracting identifiers and numbers. Shorter ones gain nothing.
const EXTRACT_BYTES_MIN: usize = 4 << 10;

/// Values of a column, and the timestamps of their rows.
pub(crate) struct Values<'a> {
    pub(crate) texts: Vec<&'a [u8]>,
    pub(crate) timestamps: Cow<'a, [i64]>,
}

impl Values<'_> {
    /// Writes the column. Returns the number of stored bytes that are text.
    pub(crate) fn put(&self, out: &mut PageOutput<'_>, extractor: &mut Extractor) -> Result<usize, WriteError> {
        assert_eq!(self.texts.len(), self.timestamps.len(), "every value has the timestamp of its row");
        // A constant needs no payload, so nothing can be shorter.
        let first = self.texts.first().copied().unwrap_or_default();
        if first.len() <= INDEXED_BYTES_MAX && self.texts.iter().all(|text| *text == first) {
            out.head.push(CONSTANT);
            varint::put_bytes(out.head, first);
            return Ok(0);
        }
        // Queries can rule out a dictionary from the head alone, so a typed encoding must be smaller to replace it.
        let dictionary = Dictionary::of(&self.texts);
        let size = dictionary.as_ref().map_or(usize::MAX, |dictionary| dictionary.size);
        if size > SMALL && self.put_typed(size, out)? {
            return Ok(0);
        }
        if let Some(Dictionary { distinct, codes, .. }) = dictionary {
            out.head.push(DICTIONARY);
            varint::put_u64(out.head, distinct.len() as u64);
            distinct.iter().for_each(|text| varint::put_bytes(out.head, text));
            out.put_codes(&codes)?;
            return Ok(0);
        }
        self.put_texts(out, extractor)
    }

    /// Writes the values in a typed encoding if they share a type and take less than `bytes_max`.
    fn put_typed(&self, bytes_max: usize, out: &mut PageOutput<'_>) -> Result<bool, WriteError> {
        // Instants come first, because seconds since the epoch would also pass as decimals.
        Ok(self.put_instants(bytes_max, out)?
            || self.put_decimals(bytes_max, out)?
            || self.put_addresses(bytes_max, out)?
            || self.put_identifiers(bytes_max, out)?)
    }

    fn put_instants(&self, bytes_max: usize, out: &mut PageOutput<'_>) -> Result<bool, WriteError> {
        // The first value sets the format and the suffix, such as a time zone, that all others must have.
        let Some(&first) = self.texts.first() else { return Ok(false) };
        let Some((format, len)) = TimeFormat::of(first, self.timestamps[0]) else { return Ok(false) };
        let suffix = &first[len..];
        let differences = all(self.texts.iter().zip(self.timestamps.iter()).map(|(text, timestamp)| {
            let instant = format.read(if suffix.is_empty() { text } else { text.strip_suffix(suffix)? })?;
            Some(zigzag(instant.wrapping_sub(format.to_units(*timestamp))))
        }));
        let Some(differences) = differences.filter(|all| packed::size(all) < bytes_max) else { return Ok(false) };
        out.head.push(INSTANTS);
        format.encode(out.head);
        varint::put_bytes(out.head, suffix);
        // Most instants repeat the timestamps of their rows, which an empty payload says.
        let all_zero = differences.iter().all(|&difference| difference == 0);
        put_packed(if all_zero { &[] } else { &differences }, out)?;
        Ok(true)
    }

    fn put_decimals(&self, bytes_max: usize, out: &mut PageOutput<'_>) -> Result<bool, WriteError> {
        let first = self.texts.first().copied().unwrap_or_default();
        let (prefix, suffix) = typed::affix_lens(&self.texts, |byte| byte.is_ascii_digit() || byte == b'.');
        // The head has one position for the decimal point, so all values must agree on it.
        let mut fraction = None;
        let numbers = all(self.texts.iter().map(|text| {
            let (number, digits) = typed::number(text.get(prefix..text.len().checked_sub(suffix)?)?)?;
            (*fraction.get_or_insert(digits) == digits).then_some(number)
        }));
        let Some(numbers) = numbers.filter(|all| packed::size(all) < bytes_max) else { return Ok(false) };
        out.head.push(NUMBERS);
        varint::put_bytes(out.head, &first[..prefix]);
        varint::put_bytes(out.head, &first[first.len() - suffix..]);
        out.head.push(fraction.unwrap_or(0));
        put_packed(&numbers, out)?;
        Ok(true)
    }

    fn put_addresses(&self, bytes_max: usize, out: &mut PageOutput<'_>) -> Result<bool, WriteError> {
        let addresses: Option<Vec<u64>> = all(self.texts.iter().map(|text| typed::ipv4(text)));
        let Some(addresses) = addresses.filter(|all| packed::size(all) < bytes_max) else { return Ok(false) };
        out.head.push(ADDRESSES);
        put_packed(&addresses, out)?;
        Ok(true)
    }

    fn put_identifiers(&self, bytes_max: usize, out: &mut PageOutput<'_>) -> Result<bool, WriteError> {
        let first = self.texts.first().copied().unwrap_or_default();
        // Identifiers are stored without their lengths.
        if self.texts.iter().any(|text| text.len() != first.len()) {
            return Ok(false);
        }
        let prefix = typed::affix_lens(&self.texts, |byte| byte.is_ascii_alphanumeric()).0;
        let Some(kind) = typed::identifier_kind(&first[prefix..]) else { return Ok(false) };
        if packed_len(kind) * self.texts.len() >= bytes_max
            || self.texts.iter().any(|text| typed::identifier_kind(&text[prefix..]) != Some(kind))
        {
            return Ok(false);
        }
        let mut digits = Vec::with_capacity(packed_len(kind) * self.texts.len());
        self.texts.iter().for_each(|text| pack_one(&text[prefix..], kind, &mut digits));
        debug_assert_eq!(digits.len(), packed_len(kind) * self.texts.len());
        out.head.push(IDENTIFIERS);
        varint::put_bytes(out.head, &first[..prefix]);
        out.head.push(kind);
        // Random digits do not compress.
        out.put(&digits, Codec::None)?;
        Ok(true)
    }

    fn put_texts(&self, out: &mut PageOutput<'_>, extractor: &mut Extractor) -> Result<usize, WriteError> {
        out.head.push(TEXTS);
        let mut lengths = Vec::new();
        packed::put(&mut lengths, &self.texts.iter().map(|text| text.len() as u64).collect::<Vec<_>>());
        out.put_numbers(&lengths)?;
        let texts = self.texts.concat();
        let before = out.data.len();
        let codec = out.codec;
        // As in pages of text, the rest compresses better without the identifiers and numbers.
        let extracted = if texts.len() >= EXTRACT_BYTES_MIN {
            extractor.split(&texts, |part| out.compressor.stored_len(codec, part))?
        } else {
            Extracted::None
        };
        match extracted {
            Extracted::None => {
                out.head.push(RAW);
                out.put(&texts, codec)?;
            }
            Extracted::Identifiers => {
                out.head.push(IDS_EXTRACTED);
                out.put(&extractor.text, codec)?;
                out.put(&extractor.ids, Codec::None)?;
            }
            Extracted::Numbers => {
                out.head.push(NUMBERS_EXTRACTED);
                out.put(&extractor.text, codec)?;
                out.put(&extractor.ids, Codec::None)?;
                out.put(&extractor.numbers, codec)?;
            }
        }
        Ok(out.data.len() - before)
    }
}

/// Collects the numbers, or returns `None` if one is missing. Unlike `collect`, it allocates only once.
fn all(numbers: impl ExactSizeIterator<Item = Option<u64>>) -> Option<Vec<u64>> {
    let mut all = Vec::with_capacity(numbers.len());
    for number in numbers {
        all.push(number?);
    }
    Some(all)
}

fn put_packed(numbers: &[u64], out: &mut PageOutput<'_>) -> Result<(), WriteError> {
    let mut bytes = Vec::with_capacity(packed::size(numbers) + 16);
    packed::put(&mut bytes, numbers);
    out.put(&bytes, Codec::None)
}
