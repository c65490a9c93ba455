//! The head of a column: its encoding, its dictionary or common texts, and its payloads.

use std::ops::Range;

use super::{
    ADDRESSES, CONSTANT, DICTIONARY, IDENTIFIERS, INSTANTS, NUMBERS, TEXTS,
    column::LoadedColumn,
    entries::Entries,
    instant::TimeFormat,
    packed,
    payload::{HeadReader, HeadText, Payload, Payloads},
};
use crate::{
    column::{IDS_EXTRACTED, NUMBERS_EXTRACTED, RAW},
    error::Fault,
    extract::{self, ids},
};

const MALFORMED: Fault = Fault::Malformed("a column of fields");

/// The head of a column.
#[derive(Clone, Debug)]
pub(crate) enum ColumnHead<'a> {
    Constant(HeadText),
    Dictionary { texts: Entries<'a>, codes: Payload<'a> },
    Numbers { prefix: HeadText, suffix: HeadText, fraction: u8, numbers: Payload<'a> },
    Instants { format: TimeFormat, suffix: HeadText, differences: Payload<'a> },
    Addresses(Payload<'a>),
    Identifiers { prefix: HeadText, kind: u8, digits: Payload<'a> },
    Texts { lengths: Payload<'a>, encoding: u8, parts: Vec<Payload<'a>> },
}

impl<'a> ColumnHead<'a> {
    pub(crate) fn take(head: &mut HeadReader<'a>) -> Option<Self> {
        Some(match head.reader.u8()? {
            CONSTANT => Self::Constant(head.text()?),
            DICTIONARY => Self::Dictionary { texts: Entries::take(head)?, codes: head.payload()? },
            NUMBERS => {
                let prefix = head.text()?;
                let suffix = head.text()?;
                let fraction = head.reader.u8().filter(|&digits| digits <= 18)?;
                Self::Numbers { prefix, suffix, fraction, numbers: head.payload()? }
            }
            INSTANTS => {
                let format = TimeFormat::decode(&mut head.reader)?;
                Self::Instants { format, suffix: head.text()?, differences: head.payload()? }
            }
            ADDRESSES => Self::Addresses(head.payload()?),
            IDENTIFIERS => {
                let prefix = head.text()?;
                let kind = head.reader.u8()?;
                Self::Identifiers { prefix, kind, digits: head.payload()? }
            }
            TEXTS => {
                let lengths = head.payload()?;
                let encoding = head.reader.u8()?;
                let parts = match encoding {
                    RAW => 1,
                    IDS_EXTRACTED => 2,
                    NUMBERS_EXTRACTED => 3,
                    _ => return None,
                };
                Self::Texts { lengths, encoding, parts: (0..parts).map(|_| head.payload()).collect::<Option<_>>()? }
            }
            _ => return None,
        })
    }

    /// Returns the prefix and suffix that all values share.
    pub(crate) fn affixes(&self) -> (HeadText, HeadText) {
        match self {
            Self::Constant(text) => (*text, HeadText::EMPTY),
            Self::Numbers { prefix, suffix, .. } => (*prefix, *suffix),
            Self::Instants { suffix, .. } => (HeadText::EMPTY, *suffix),
            Self::Identifiers { prefix, .. } => (*prefix, HeadText::EMPTY),
            Self::Dictionary { .. } | Self::Addresses(_) | Self::Texts { .. } => (HeadText::EMPTY, HeadText::EMPTY),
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

    /// Returns the length between prefix and suffix, if it is the same for all values.
    pub(crate) fn fixed_len(&self) -> Option<usize> {
        match self {
            Self::Constant(_) => Some(0),
            Self::Instants { format, .. } => Some(format.len()),
            Self::Identifiers { kind: ids::UUID, .. } => Some(ids::UUID_LEN),
            Self::Identifiers { kind, .. } => Some(ids::packed_len(*kind) * 2),
            _ => None,
        }
    }

    /// Returns false if the column's type rules out that a value has `part` between its prefix and suffix.
    #[inline]
    pub(crate) fn may_print(&self, part: &[u8]) -> bool {
        match self {
            Self::Numbers { fraction: 0, .. } => part.iter().all(u8::is_ascii_digit),
            Self::Numbers { .. } | Self::Addresses(_) => part.iter().all(|&byte| byte.is_ascii_digit() || byte == b'.'),
            Self::Identifiers { .. } => part.iter().all(|&byte| byte.is_ascii_hexdigit() || byte == b'-'),
            Self::Instants { format, .. } => format.may_write(part),
            Self::Constant(_) | Self::Dictionary { .. } | Self::Texts { .. } => true,
        }
    }

    /// Returns a substitute for a value that is not read. It touches a literal only if the column can.
    pub(crate) fn placeholder<'h>(&self, head: &'h [u8]) -> &'h [u8] {
        match self {
            Self::Constant(_) => b"",
            Self::Dictionary { texts, .. } => {
                texts.iter().min_by_key(|text| text.len()).map_or(b"", |text| text.of(head))
            }
            _ => b"0",
        }
    }

    /// Returns the byte range of the column's payloads in the page's chunk.
    pub(crate) fn range(&self) -> Option<Range<usize>> {
        match self {
            Self::Constant(_) => None,
            Self::Dictionary { codes: payload, .. }
            | Self::Numbers { numbers: payload, .. }
            | Self::Instants { differences: payload, .. }
            | Self::Addresses(payload)
            | Self::Identifiers { digits: payload, .. } => payload.range(),
            Self::Texts { lengths, parts, .. } => [lengths]
                .into_iter()
                .chain(parts)
                .filter_map(Payload::range)
                .reduce(|first, next| first.start..next.end),
        }
    }

    /// Decodes the `count` values of the column. Given ascending `positions`, the values at all others may be wrong.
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
            Self::Numbers { fraction, numbers: all, .. } => {
                LoadedColumn::Numbers { fraction: *fraction, numbers: load_numbers(payloads, all, count, positions)? }
            }
            // An empty payload means that every instant equals the timestamp of its row.
            Self::Instants { format, differences: Payload::Inline([]), .. } => {
                LoadedColumn::Instants { format: *format, differences: Vec::new() }
            }
            Self::Instants { format, differences, .. } => LoadedColumn::Instants {
                format: *format,
                differences: load_numbers(payloads, differences, count, positions)?,
            },
            Self::Addresses(all) => LoadedColumn::Addresses(load_numbers(payloads, all, count, positions)?),
            Self::Identifiers { kind, digits, .. } => {
                let digits = payloads.load(digits)?;
                if digits.len() != count * ids::packed_len(*kind) {
                    return Err(MALFORMED);
                }
                LoadedColumn::Identifiers { kind: *kind, digits }
            }
            Self::Texts { lengths, encoding, parts } => load_texts(payloads, lengths, *encoding, parts, count)?,
        })
    }
}

/// Decodes `count` packed numbers, or only those around the ascending `positions`.
fn load_numbers(
    payloads: &mut Payloads,
    payload: &Payload<'_>,
    count: usize,
    positions: Option<&[u32]>,
) -> Result<Vec<u64>, Fault> {
    let bytes = payloads.load(payload)?;
    match positions {
        Some(positions) => packed::take_at(&bytes, count, positions).ok_or(MALFORMED),
        None => packed::take(&bytes, count).ok_or(MALFORMED),
    }
}

/// Decodes `count` texts. `parts` are their bytes, and the identifiers and numbers that `encoding` extracts from them.
fn load_texts(
    payloads: &mut Payloads,
    lengths: &Payload<'_>,
    encoding: u8,
    parts: &[Payload<'_>],
    count: usize,
) -> Result<LoadedColumn, Fault> {
    // Lengths are smaller to store, but ends give access by position.
    let mut end = 0u32;
    let mut ends = Vec::with_capacity(count);
    for length in packed::take(&payloads.load(lengths)?, count).ok_or(MALFORMED)? {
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
    // Searches slice the texts at their ends without further checks.
    if texts.len() != end as usize {
        return Err(MALFORMED);
    }
    Ok(LoadedColumn::Texts { ends, texts })
}
