//! Writes the values of one column in the encoding that suits them.

use skald_model::varint;

use super::{
    integers::{Encoding, Sequence, bounds, is_clearly_less},
    output::Output,
};
use crate::{
    columns::encoding::{
        ADDRESSES, Alphabet, CODED, CONSTANT, DICTIONARY, IDENTIFIERS, INSTANTS, NUMBERS, TEXTS, TimeFormat, typed,
    },
    encoding::{
        chunk_encoding::{Distinct, IDS_EXTRACTED, ManyDistinct, NUMBERS_EXTRACTED, RAW},
        extract::{
            Extracted, Extractor,
            ids::{pack_one, packed_len},
        },
    },
    error::WriteError,
};

/// Size limit of a constant or dictionary in the description, which every query of the page reads.
pub(super) const LISTED_BYTES_MAX: usize = 2 << 10;
/// Up to this many distinct values are listed even if they have a type, so that queries can rule them out unread.
const FEW_VALUES: usize = 16;
/// Minimum size of texts for extracting identifiers and numbers. Shorter ones gain little.
const EXTRACT_BYTES_MIN: usize = 8 << 10;
/// Maximum digits of a number with leading zeros.
const WIDTH_MAX: usize = 18;

/// The way in which a column was written, as far as sketches care.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Form<'l> {
    /// The description has its values.
    Listed,
    /// All values have the same type.
    Typed,
    Texts,
    /// A large dictionary with these entries.
    Coded(Vec<&'l [u8]>),
}

/// Returns the timestamp of the row at a position of a column.
pub(super) type Timestamps<'t> = &'t dyn Fn(usize) -> i64;

/// Writes a column of at least one text. Columns within objects have no `timestamp`, and no type but numbers.
pub(super) fn put<'l>(
    texts: &[&'l [u8]],
    timestamp: Option<Timestamps<'_>>,
    out: &mut Output<'_>,
) -> Result<Form<'l>, WriteError> {
    let first = texts[0];
    if first.len() <= LISTED_BYTES_MAX && texts.iter().all(|text| *text == first) {
        out.head.push(CONSTANT);
        varint::put_bytes(&mut out.head, first);
        return Ok(Form::Listed);
    }
    let mut dictionary = SmallDictionary::new(texts);
    if !dictionary.fits(FEW_VALUES) && put_typed(texts, timestamp, out)? {
        return Ok(Form::Typed);
    }
    if dictionary.fits(usize::MAX) {
        dictionary.put(out)?;
        return Ok(Form::Listed);
    }
    let Some(ManyDistinct { values, codes }) = ManyDistinct::of(texts.iter().copied(), texts.len() - texts.len() / 8)
    else {
        return put_bytes(texts, out);
    };
    out.head.push(CODED);
    varint::put_u64(&mut out.head, values.len() as u64);
    put_bytes(&values, out)?;
    Sequence::of_codes(&codes).put(out)?;
    Ok(Form::Coded(values))
}

/// A dictionary for the description, which is built only as far as it is needed.
struct SmallDictionary<'a, 'l> {
    texts: &'a [&'l [u8]],
    distinct: Distinct<'l>,
    codes: Vec<u8>,
}

impl<'a, 'l> SmallDictionary<'a, 'l> {
    fn new(texts: &'a [&'l [u8]]) -> Self {
        Self { texts, distinct: Distinct::new(), codes: Vec::with_capacity(texts.len()) }
    }

    /// Returns whether the texts repeat, fit the description, and have at most `values_max` distinct values.
    fn fits(&mut self, values_max: usize) -> bool {
        let values_max = values_max.min(self.texts.len().max(8) / 2);
        let mut bytes = 0;
        let mut counted = 0;
        for text in &self.texts[self.codes.len()..] {
            let Some(code) = self.distinct.code(text) else { return false };
            self.codes.push(code);
            if counted < self.distinct.values.len() {
                bytes += self.distinct.values[counted..].iter().map(|value| value.len()).sum::<usize>();
                counted = self.distinct.values.len();
                if counted > values_max || bytes > LISTED_BYTES_MAX {
                    return false;
                }
            }
        }
        let values = &self.distinct.values;
        values.len() <= values_max && values.iter().map(|value| value.len()).sum::<usize>() <= LISTED_BYTES_MAX
    }

    fn put(&self, out: &mut Output<'_>) -> Result<(), WriteError> {
        out.head.push(DICTIONARY);
        varint::put_u64(&mut out.head, self.distinct.values.len() as u64);
        self.distinct.values.iter().for_each(|value| varint::put_bytes(&mut out.head, value));
        out.put_codes(&self.codes)
    }
}

/// Writes the values as integers if they share a type. Returns whether they do.
fn put_typed(texts: &[&[u8]], timestamp: Option<Timestamps<'_>>, out: &mut Output<'_>) -> Result<bool, WriteError> {
    let Some(timestamp) = timestamp else { return put_numbers(texts, out) };
    // Instants come first, because seconds since the epoch would also pass as decimals.
    Ok(put_instants(texts, timestamp, out)? || put_addresses(texts, out)? || put_numbers(texts, out)?)
}

fn put_instants(texts: &[&[u8]], timestamp: Timestamps<'_>, out: &mut Output<'_>) -> Result<bool, WriteError> {
    let Some((format, suffix, instants)) = instants(texts, timestamp(0)) else { return Ok(false) };
    let differences = instants.iter().enumerate().map(|(at, &instant)| format.to_stored(instant as i64, timestamp(at)));
    let relative = Sequence::of(differences.collect::<Vec<_>>());
    let absolute = (relative.size() > 0).then(|| Sequence::of(&instants[..]));
    // Instants of their own can be read without the timestamps.
    let (format, sequence) = match absolute.filter(|absolute| !is_clearly_less(relative.size(), absolute.size())) {
        Some(_) if format.is_number() => return Ok(false),
        Some(absolute) => (format.absolute(), absolute),
        None => (format, relative),
    };
    out.head.push(INSTANTS);
    format.encode(&mut out.head);
    varint::put_bytes(&mut out.head, suffix);
    sequence.put(out)?;
    Ok(true)
}

/// Returns the format of `texts`, their suffix, such as a time zone, and their instants. The first has `timestamp`.
fn instants<'l>(texts: &[&'l [u8]], timestamp: i64) -> Option<(TimeFormat, &'l [u8], Vec<u64>)> {
    let (mut format, len) = TimeFormat::of(texts[0], timestamp)?;
    let suffix = &texts[0][len..];
    // Many programs drop the zeros at the end of a fraction. The longest text then has all digits.
    if texts.iter().any(|text| text.len() != texts[0].len()) {
        let longest = texts.iter().max_by_key(|text| text.len())?;
        let (full, _) = TimeFormat::of(longest, timestamp)?;
        format = full.trimmed()?;
    }
    let instants =
        texts.iter().map(|text| format.read(if suffix.is_empty() { text } else { text.strip_suffix(suffix)? }));
    Some((format, suffix, all(instants.map(|instant| instant.map(|instant| instant as u64)))?))
}

fn put_addresses(texts: &[&[u8]], out: &mut Output<'_>) -> Result<bool, WriteError> {
    let Some(addresses) = all(texts.iter().map(|text| typed::ipv4(text))) else { return Ok(false) };
    out.head.push(ADDRESSES);
    Encoding::of(&addresses).put(out)?;
    Ok(true)
}

fn put_numbers(texts: &[&[u8]], out: &mut Output<'_>) -> Result<bool, WriteError> {
    let first = texts[0];
    let (prefix, suffix) = typed::affix_lens(texts, |byte| byte.is_ascii_digit() || byte == b'.');
    let inner = texts.iter().map(|text| text.get(prefix..text.len().checked_sub(suffix)?));
    // The head has one position for the decimal point, so all values must agree on it.
    let mut fraction = None;
    let plain = all(inner.clone().map(|text| {
        let (number, digits) = typed::number(text?)?;
        (*fraction.get_or_insert(digits) == digits).then_some(number)
    }));
    let width = first.len().saturating_sub(prefix + suffix);
    let (fraction, width, numbers) = match plain {
        Some(numbers) => (fraction.unwrap_or(0), 0, Some(numbers)),
        None => (0, width, all(inner.map(|text| padded(text?, width)))),
    };
    let Some(numbers) = numbers else { return Ok(false) };
    if prefix + suffix > LISTED_BYTES_MAX {
        return Ok(false);
    }
    let (least, greatest) = bounds(&numbers);
    out.head.push(NUMBERS);
    varint::put_bytes(&mut out.head, &first[..prefix]);
    varint::put_bytes(&mut out.head, &first[first.len() - suffix..]);
    out.head.extend([fraction, width as u8]);
    varint::put_u64(&mut out.head, least);
    varint::put_u64(&mut out.head, greatest - least);
    Encoding::of(&numbers).put(out)?;
    Ok(true)
}

/// Parses a number of exactly `width` digits.
fn padded(text: &[u8], width: usize) -> Option<u64> {
    let is_number = text.len() == width && (1..=WIDTH_MAX).contains(&width) && text.iter().all(u8::is_ascii_digit);
    is_number.then(|| text.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0')))
}

/// Writes identifiers, or else texts.
fn put_bytes<'l>(texts: &[&[u8]], out: &mut Output<'_>) -> Result<Form<'l>, WriteError> {
    let Some((prefix, kind)) = identifiers(texts) else { return put_texts(texts, out).map(|()| Form::Texts) };
    let mut digits = Vec::with_capacity(packed_len(kind) * texts.len());
    texts.iter().for_each(|text| pack_one(&text[prefix..], kind, &mut digits));
    out.head.push(IDENTIFIERS);
    varint::put_bytes(&mut out.head, &texts[0][..prefix]);
    out.head.push(kind);
    // Most identifiers are random, but some are counters or begin with a time.
    out.put(&digits, out.tools.codec)?;
    Ok(Form::Typed)
}

/// Returns the length of the common prefix of `texts` and their kind, if all of them are identifiers of one length.
fn identifiers(texts: &[&[u8]]) -> Option<(usize, u8)> {
    let first = texts[0];
    if texts.iter().any(|text| text.len() != first.len()) {
        return None;
    }
    let prefix = typed::affix_lens(texts, |byte| byte.is_ascii_alphanumeric()).0;
    let kind = typed::identifier_kind(&first[prefix..])?;
    if prefix > LISTED_BYTES_MAX {
        return None;
    }
    texts.iter().all(|text| typed::identifier_kind(&text[prefix..]) == Some(kind)).then_some((prefix, kind))
}

pub(super) fn put_texts(texts: &[&[u8]], out: &mut Output<'_>) -> Result<(), WriteError> {
    let joined = texts.concat();
    let lengths: Vec<u64> = texts.iter().map(|text| text.len() as u64).collect();
    out.head.push(TEXTS);
    Alphabet::put(&mut out.head, &joined, lengths.contains(&0));
    Sequence::of(lengths).put(out)?;

    // The extractor is taken out, because writing its results needs the rest of the output.
    let mut extractor = std::mem::take(out.tools.extractor);
    let written = put_joined(&joined, &mut extractor, out);
    *out.tools.extractor = extractor;
    written
}

/// Writes texts without their identifiers and numbers, if the rest then compresses better.
fn put_joined(joined: &[u8], extractor: &mut Extractor, out: &mut Output<'_>) -> Result<(), WriteError> {
    let codec = out.tools.codec;
    let extracted = match joined.len() >= EXTRACT_BYTES_MIN {
        true => extractor.split(joined, |part| out.tools.compressor.stored_len(codec, part))?,
        false => Extracted::None,
    };
    if extracted == Extracted::None {
        out.head.push(RAW);
        return out.put(joined, codec);
    }
    out.head.push(if extracted == Extracted::Numbers { NUMBERS_EXTRACTED } else { IDS_EXTRACTED });
    out.put(&extractor.text, codec)?;
    out.put(&extractor.ids, codec)?;
    if extracted == Extracted::Numbers {
        out.put(&extractor.numbers, codec)?;
    }
    Ok(())
}

/// Collects the numbers, or returns `None` if one is missing. Unlike `collect`, it allocates only once.
fn all(numbers: impl ExactSizeIterator<Item = Option<u64>>) -> Option<Vec<u64>> {
    let mut all = Vec::with_capacity(numbers.len());
    for number in numbers {
        all.push(number?);
    }
    Some(all)
}
