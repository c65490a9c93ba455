//! The head of a column: its encoding, its dictionary or common texts, and its payloads.

use std::ops::{Range, RangeInclusive};

use skald_model::{ByteSet, SegmentFormat, coverage::Mark};

use super::{
    ADDRESSES, CODED, CONSTANT, DICTIONARY, ENTRIES_MAX, IDENTIFIERS, INSTANTS, NUMBERS, OBJECTS, POOLED, TEXTS,
    alphabet::Alphabet,
    column::LoadedColumn,
    decimal::decimal_len,
    entries::Entries,
    instant::TimeFormat,
    integers::Integers,
    payload::{HeadReader, HeadText, Payload, Payloads},
};
use crate::{
    encoding::{
        chunk_encoding::{IDS_EXTRACTED, NUMBERS_EXTRACTED, RAW},
        extract::{self, ids},
    },
    error::Fault,
};

const MALFORMED: Fault = Fault::Malformed("a column of fields");
/// Maximum digits of a number, or of its fraction.
const DIGITS_MAX: u8 = 18;

/// The head of a column.
#[derive(Clone, Debug)]
pub(crate) enum ColumnHead<'a> {
    Constant(HeadText),
    Dictionary {
        texts: Entries<'a>,
        codes: Payload<'a>,
    },
    /// `width` is the number of digits if there are leading zeros, and otherwise 0. All numbers lie in `bounds`.
    Numbers {
        prefix: HeadText,
        suffix: HeadText,
        fraction: u8,
        width: u8,
        bounds: (u64, u64),
        numbers: Integers<'a>,
    },
    Instants {
        format: TimeFormat,
        suffix: HeadText,
        differences: Integers<'a>,
    },
    Addresses(Integers<'a>),
    Identifiers {
        prefix: HeadText,
        kind: u8,
        digits: Payload<'a>,
    },
    Texts {
        alphabet: Alphabet<'a>,
        lengths: Integers<'a>,
        encoding: u8,
        parts: Vec<Payload<'a>>,
    },
    /// A large dictionary. The `len` distinct values are stored as a column of identifiers or texts.
    Coded {
        len: usize,
        entries: Box<Self>,
        codes: Integers<'a>,
    },
    /// Texts that lie in the page's pool, and the pool's alphabet.
    Pooled(Alphabet<'a>),
    /// JSON objects. The `parts` are the table of the objects' keys, and the stored parts of the keys' columns.
    Objects {
        alphabet: Alphabet<'a>,
        parts: Box<[Payload<'a>; 2]>,
    },
}

impl<'a> ColumnHead<'a> {
    pub(crate) fn take(head: &mut HeadReader<'a>) -> Option<Self> {
        Some(match (head.reader.u8()?, head.format) {
            (CONSTANT, _) => Self::Constant(head.text()?),
            (DICTIONARY, _) => Self::Dictionary { texts: Entries::take(head)?, codes: head.payload()? },
            (NUMBERS, _) => Self::take_numbers(head)?,
            (INSTANTS, _) => {
                let format = TimeFormat::decode(&mut head.reader)?;
                Self::Instants { format, suffix: head.text()?, differences: Integers::take(head)? }
            }
            (ADDRESSES, _) => Self::Addresses(Integers::take(head)?),
            (CODED, SegmentFormat::V2) => {
                let len = head.reader.usize().filter(|len| (1..=ENTRIES_MAX).contains(len))?;
                let entries = Box::new(Self::take_bytes(head.reader.u8()?, head)?);
                Self::Coded { len, entries, codes: Integers::take(head)? }
            }
            (POOLED, SegmentFormat::V2) => Self::Pooled(Alphabet::ANY),
            (OBJECTS, SegmentFormat::V2) => {
                let alphabet = Alphabet::decode(&mut head.reader)?;
                Self::Objects { alphabet, parts: Box::new([head.payload()?, head.payload()?]) }
            }
            (tag, _) => Self::take_bytes(tag, head)?,
        })
    }

    fn take_numbers(head: &mut HeadReader<'a>) -> Option<Self> {
        let prefix = head.text()?;
        let suffix = head.text()?;
        let fraction = head.reader.u8().filter(|&digits| digits <= DIGITS_MAX)?;
        let mut width = 0;
        let mut bounds = (0, u64::MAX);
        if head.format == SegmentFormat::V2 {
            width = head.reader.u8().filter(|&width| width == 0 || width <= DIGITS_MAX && fraction == 0)?;
            let least = head.reader.u64()?;
            bounds = (least, least.checked_add(head.reader.u64()?)?);
        }
        Some(Self::Numbers { prefix, suffix, fraction, width, bounds, numbers: Integers::take(head)? })
    }

    /// Reads the head of a column of identifiers or texts. The column's `tag` has already been read.
    fn take_bytes(tag: u8, head: &mut HeadReader<'a>) -> Option<Self> {
        match tag {
            IDENTIFIERS => {
                let prefix = head.text()?;
                let kind = head.reader.u8()?;
                Some(Self::Identifiers { prefix, kind, digits: head.payload()? })
            }
            TEXTS => {
                let alphabet = match head.format {
                    SegmentFormat::V1 => Alphabet::ANY,
                    SegmentFormat::V2 => Alphabet::decode(&mut head.reader)?,
                };
                let lengths = Integers::take(head)?;
                let encoding = head.reader.u8()?;
                let parts = match encoding {
                    RAW => 1,
                    IDS_EXTRACTED => 2,
                    NUMBERS_EXTRACTED => 3,
                    _ => return None,
                };
                let parts = (0..parts).map(|_| head.payload()).collect::<Option<_>>()?;
                Some(Self::Texts { alphabet, lengths, encoding, parts })
            }
            _ => None,
        }
    }

    /// Returns the coverage mark of the encoding.
    pub(crate) fn mark(&self) -> Mark {
        match self {
            Self::Constant(_) => Mark::ConstantColumn,
            Self::Dictionary { .. } => Mark::DictionaryColumn,
            Self::Numbers { width: 0, .. } => Mark::NumberColumn,
            Self::Numbers { .. } => Mark::PaddedColumn,
            Self::Instants { .. } if self.reads_timestamps() => Mark::RelativeInstantColumn,
            Self::Instants { .. } => Mark::InstantColumn,
            Self::Addresses(_) => Mark::AddressColumn,
            Self::Identifiers { .. } => Mark::IdentifierColumn,
            Self::Texts { .. } => Mark::TextColumn,
            Self::Coded { .. } => Mark::CodedColumn,
            Self::Pooled(_) => Mark::PooledColumn,
            Self::Objects { .. } => Mark::ObjectColumn,
        }
    }

    /// For a large dictionary, returns the column of the dictionary's entries. Otherwise returns this column.
    #[inline]
    pub(crate) fn values(&self) -> &Self {
        if let Self::Coded { entries, .. } = self { entries } else { self }
    }

    /// Returns the alphabet of a column whose values are texts without a type, and are not in the head.
    #[inline]
    pub(crate) fn alphabet(&self) -> Option<Alphabet<'a>> {
        match self.values() {
            Self::Texts { alphabet, .. } | Self::Pooled(alphabet) | Self::Objects { alphabet, .. } => Some(*alphabet),
            _ => None,
        }
    }

    /// Returns whether the column has an alphabet, and may have an empty text.
    #[inline]
    pub(crate) fn may_have_empty_texts(&self) -> bool {
        self.alphabet().is_some_and(Alphabet::has_empty)
    }

    /// Returns the values of a constant or of a dictionary, which lie in the page's `head`.
    pub(crate) fn listed<'h>(&self, head: &'h [u8]) -> Option<impl Iterator<Item = &'h [u8]>> {
        let texts = match self {
            Self::Constant(text) => std::slice::from_ref(text),
            Self::Dictionary { texts, .. } => texts,
            _ => return None,
        };
        Some(texts.iter().map(|text| text.of(head)))
    }

    /// Returns the bytes that a whole value may have.
    pub(crate) fn whole_bytes(&self, head: &[u8]) -> ByteSet {
        let (prefix, suffix) = self.affixes();
        let listed = self.listed(head).and_then(|values| values.map(ByteSet::of).reduce(ByteSet::or));
        listed.unwrap_or_else(|| self.bytes().or(ByteSet::of(prefix.of(head))).or(ByteSet::of(suffix.of(head))))
    }

    /// Returns the prefix and suffix that all values share.
    pub(crate) fn affixes(&self) -> (HeadText, HeadText) {
        match self.values() {
            Self::Constant(text) => (*text, HeadText::EMPTY),
            Self::Numbers { prefix, suffix, .. } => (*prefix, *suffix),
            Self::Instants { suffix, .. } => (HeadText::EMPTY, *suffix),
            Self::Identifiers { prefix, .. } => (*prefix, HeadText::EMPTY),
            _ => (HeadText::EMPTY, HeadText::EMPTY),
        }
    }

    /// Returns the total length of prefix and suffix.
    pub(crate) fn text_len(&self) -> usize {
        let (prefix, suffix) = self.affixes();
        prefix.len() + suffix.len()
    }

    /// Returns whether the prefix is the whole value.
    pub(crate) fn is_constant(&self) -> bool {
        matches!(self, Self::Constant(_))
    }

    /// Returns whether the values are stored as differences from the timestamps of their rows.
    pub(crate) fn reads_timestamps(&self) -> bool {
        matches!(self, Self::Instants { format, .. } if !format.is_absolute())
    }

    /// Returns bounds on the values, if the values are plain decimals, such as `12.5`, whose digits fit into a float's mantissa.
    /// The bounds are then rounded exactly as a parser rounds the values.
    pub(crate) fn number_range(&self) -> Option<RangeInclusive<f64>> {
        let Self::Numbers { fraction, width: 0, bounds: (least, greatest), .. } = *self else { return None };
        let scale = 10u64.pow(fraction.into()) as f64;
        (self.text_len() == 0 && greatest < 1 << f64::MANTISSA_DIGITS)
            .then(|| least as f64 / scale..=greatest as f64 / scale)
    }

    /// Returns the length between prefix and suffix, if all values have the same length, as UUIDs do.
    pub(crate) fn fixed_len(&self) -> Option<usize> {
        match self.values() {
            Self::Constant(_) => Some(0),
            Self::Numbers { width: width @ 1.., .. } => Some(usize::from(*width)),
            Self::Instants { format, .. } => format.fixed_len(),
            Self::Identifiers { kind: ids::UUID, .. } => Some(ids::UUID_LEN),
            Self::Identifiers { kind, .. } => Some(ids::packed_len(*kind) * 2),
            _ => None,
        }
    }

    /// Returns the bytes that the column's type allows between prefix and suffix, or all bytes if a value may be empty.
    #[inline]
    pub(crate) fn bytes(&self) -> ByteSet {
        if self.may_have_empty_texts() { ByteSet::ALL } else { self.printed_bytes() }
    }

    #[inline]
    fn printed_bytes(&self) -> ByteSet {
        match self.values() {
            Self::Numbers { fraction: 0, .. } => const { ByteSet::of(b"0123456789") },
            Self::Numbers { .. } | Self::Addresses(_) => const { ByteSet::of(b"0123456789.") },
            Self::Identifiers { .. } => const { ByteSet::of(b"0123456789abcdefABCDEF-") },
            Self::Instants { format, .. } => format.bytes(),
            Self::Texts { alphabet, .. } | Self::Pooled(alphabet) | Self::Objects { alphabet, .. } => alphabet.bytes(),
            Self::Constant(_) | Self::Dictionary { .. } | Self::Coded { .. } => ByteSet::ALL,
        }
    }

    /// Returns false if the column's type rules out that a value has `part` between prefix and suffix. For example, a column
    /// of IPv4 addresses never has `1234`.
    #[inline]
    pub(crate) fn may_print(&self, part: &[u8]) -> bool {
        let bytes = self.printed_bytes();
        if !part.iter().all(|&byte| bytes.contains(byte)) {
            return false;
        }
        let mut pieces = part.split(|&byte| byte == b'.');
        match self.values() {
            Self::Numbers { fraction, width, bounds: (_, greatest), .. } => {
                part.len() <= decimal_len(*greatest, *fraction).max((*width).into()) && pieces.count() <= 2
            }
            Self::Addresses(_) => pieces.all(|octet| octet.len() <= 3),
            Self::Identifiers { kind, .. } => *kind == ids::UUID || !part.contains(&b'-'),
            Self::Instants { format, .. } => format.may_write(part),
            Self::Texts { alphabet, .. } | Self::Pooled(alphabet) | Self::Objects { alphabet, .. } => {
                alphabet.may_have_pairs(part)
            }
            Self::Constant(_) | Self::Dictionary { .. } | Self::Coded { .. } => true,
        }
    }

    /// Returns a substitute for a value that is not read. A search text may match within the substitute, or across an end of
    /// the substitute, only if the column's head allows the same for a real value.
    ///
    /// For example, a search for `0` does not read a dictionary of `GET` and `POST`. The substitute `0` would make every
    /// line match, so the substitute is `GET`.
    pub(crate) fn placeholder<'h>(&self, head: &'h [u8]) -> &'h [u8] {
        match self {
            Self::Constant(_) => b"",
            Self::Dictionary { texts, .. } => {
                texts.iter().min_by_key(|text| text.len()).map_or(b"", |text| text.of(head))
            }
            _ => b"0",
        }
    }

    /// Returns the byte range of the column's payloads in the chunk of a page of format 1.
    pub(crate) fn range(&self) -> Option<Range<usize>> {
        match self {
            Self::Constant(_) | Self::Coded { .. } | Self::Pooled(_) | Self::Objects { .. } => None,
            Self::Dictionary { codes: payload, .. } | Self::Identifiers { digits: payload, .. } => payload.range(),
            Self::Numbers { numbers, .. } | Self::Instants { differences: numbers, .. } | Self::Addresses(numbers) => {
                numbers.range()
            }
            Self::Texts { lengths, parts, .. } => {
                let ranges = lengths.range().into_iter().chain(parts.iter().filter_map(Payload::range));
                ranges.reduce(|first, next| first.start..next.end)
            }
        }
    }

    /// Decodes the `count` values of a column that is neither pooled nor of objects. Given ascending `positions`, the
    /// values at all other positions may be wrong.
    pub(crate) fn load(
        &self,
        payloads: &mut Payloads,
        count: usize,
        positions: Option<&[u32]>,
    ) -> Result<LoadedColumn, Fault> {
        Ok(match self {
            Self::Constant(_) => LoadedColumn::Constant,
            Self::Dictionary { texts, codes } => {
                let codes = payloads.load(codes)?;
                // Checked once here, so that loops over rows can use the codes as indexes.
                let greatest = codes.iter().fold(0, |greatest, &code| code.max(greatest));
                if codes.len() != count || usize::from(greatest) >= texts.len() {
                    return Err(MALFORMED);
                }
                LoadedColumn::Dictionary { texts: texts.to_vec(), codes }
            }
            Self::Numbers { fraction, width: 0, numbers, .. } => {
                LoadedColumn::Numbers { fraction: *fraction, numbers: numbers.load(payloads, count, positions)? }
            }
            Self::Numbers { width, numbers, .. } => {
                LoadedColumn::Padded { width: *width, numbers: numbers.load(payloads, count, positions)? }
            }
            Self::Instants { .. } if self.reads_timestamps() && !payloads.has_exact_times => {
                return Err(Fault::NotFetched);
            }
            Self::Instants { format, differences, .. } if differences.are_zero() => {
                LoadedColumn::Instants { format: *format, differences: Vec::new() }
            }
            Self::Instants { format, differences, .. } => {
                LoadedColumn::Instants { format: *format, differences: differences.load(payloads, count, positions)? }
            }
            // Repeated addresses become a dictionary, so that each distinct address is tested, searched and printed once.
            Self::Addresses(Integers::Repeated { len, parts }) if positions.is_none() => {
                let codes = parts[1].load_codes(payloads, count, *len)?;
                LoadedColumn::coded_addresses(&parts[0].load(payloads, *len, None)?, codes).ok_or(MALFORMED)?
            }
            Self::Addresses(all) => LoadedColumn::Addresses(all.load(payloads, count, positions)?),
            Self::Identifiers { kind, digits, .. } => {
                let digits = payloads.load(digits)?;
                if digits.len() != count * ids::packed_len(*kind) {
                    return Err(MALFORMED);
                }
                LoadedColumn::Identifiers { kind: *kind, digits }
            }
            Self::Texts { lengths, encoding, parts, .. } => load_texts(payloads, lengths, *encoding, parts, count)?,
            Self::Coded { len, entries, codes } => {
                let codes = codes.load_codes(payloads, count, *len)?;
                let entries = Box::new(entries.load(payloads, *len, None)?);
                LoadedColumn::Coded { entries, len: *len, codes }
            }
            Self::Pooled(_) | Self::Objects { .. } => return Err(MALFORMED),
        })
    }

    /// Decodes the lengths of `count` texts, without the texts' bytes. Returns `None` for any other column.
    pub(crate) fn load_lengths(&self, payloads: &mut Payloads, count: usize) -> Result<Option<Vec<u64>>, Fault> {
        match (self, self.values()) {
            (Self::Texts { lengths, .. }, _) => lengths.load(payloads, count, None).map(Some),
            (Self::Coded { len, codes, .. }, Self::Texts { lengths, .. }) => {
                let codes = codes.load_codes(payloads, count, *len)?;
                let lengths = lengths.load(payloads, *len, None)?;
                Ok(Some(codes.into_iter().map(|code| lengths[usize::from(code)]).collect()))
            }
            _ => Ok(None),
        }
    }
}

/// Decodes `count` texts. `parts` are the texts' bytes, and the identifiers and numbers that `encoding` has extracted.
fn load_texts(
    payloads: &mut Payloads,
    lengths: &Integers<'_>,
    encoding: u8,
    parts: &[Payload<'_>],
    count: usize,
) -> Result<LoadedColumn, Fault> {
    // Lengths are smaller to store, but ends give access by position.
    let mut end = 0u32;
    let mut ends = Vec::with_capacity(count);
    for length in lengths.load(payloads, count, None)? {
        end = u32::try_from(length).ok().and_then(|length| end.checked_add(length)).ok_or(MALFORMED)?;
        ends.push(end);
    }
    let parts = parts.iter().map(|part| payloads.load(part)).collect::<Result<Vec<_>, _>>()?;
    let texts = match (encoding, &parts[..]) {
        (RAW, [texts]) => texts.clone(),
        (_, [text, ids, rest @ ..]) => {
            let numbers = rest.first().map_or(&[][..], |numbers| numbers);
            extract::join(text, ids, numbers, end as usize)?
        }
        _ => return Err(MALFORMED),
    };
    // Searches slice `texts` at `ends` without further checks.
    if texts.len() != end as usize {
        return Err(MALFORMED);
    }
    Ok(LoadedColumn::Texts { ends, texts })
}
