//! The head of one column: its encoding, its dictionary or shared texts, and its payloads.

use std::ops::Range;

use super::{
    column::{ADDRESSES, CONSTANT, DICTIONARY, IDENTIFIERS, INSTANTS, NUMBERS, TEXTS},
    dictionary::DICTIONARY_VALUES_MAX,
    instant::Clock,
    packed,
    payload::{Head, Payload, Payloads, Text},
    values::Column,
};
use crate::{
    apart::{self, ids},
    column::{APART, NUMBERS_APART, RAW},
    error::Fault,
};

const BROKEN: Fault = Fault::Malformed("a column of fields");

/// The head of a column.
#[derive(Clone, Debug)]
pub(super) enum ColumnHead<'a> {
    Constant(Text),
    Dictionary { texts: Vec<Text>, codes: Payload<'a> },
    Numbers { before: Text, behind: Text, fraction: u8, numbers: Payload<'a> },
    Instants { clock: Clock, behind: Text, differences: Payload<'a> },
    Addresses(Payload<'a>),
    Identifiers { before: Text, kind: u8, digits: Payload<'a> },
    Texts { lengths: Payload<'a>, encoding: u8, parts: Vec<Payload<'a>> },
}

impl<'a> ColumnHead<'a> {
    pub(super) fn take(head: &mut Head<'a>) -> Option<Self> {
        Some(match head.reader.u8()? {
            CONSTANT => Self::Constant(head.text()?),
            DICTIONARY => {
                let count = head.reader.count().filter(|&count| (1..=DICTIONARY_VALUES_MAX).contains(&count))?;
                let texts = (0..count).map(|_| head.text()).collect::<Option<_>>()?;
                Self::Dictionary { texts, codes: head.payload()? }
            }
            NUMBERS => {
                let (before, behind) = (head.text()?, head.text()?);
                let fraction = head.reader.u8().filter(|&digits| digits <= 18)?;
                Self::Numbers { before, behind, fraction, numbers: head.payload()? }
            }
            INSTANTS => {
                let clock = Clock::decode(&mut head.reader)?;
                Self::Instants { clock, behind: head.text()?, differences: head.payload()? }
            }
            ADDRESSES => Self::Addresses(head.payload()?),
            IDENTIFIERS => {
                let (before, kind) = (head.text()?, head.reader.u8()?);
                Self::Identifiers { before, kind, digits: head.payload()? }
            }
            TEXTS => {
                let (lengths, encoding) = (head.payload()?, head.reader.u8()?);
                let parts = match encoding {
                    RAW => 1,
                    APART => 2,
                    NUMBERS_APART => 3,
                    _ => return None,
                };
                Self::Texts { lengths, encoding, parts: (0..parts).map(|_| head.payload()).collect::<Option<_>>()? }
            }
            _ => return None,
        })
    }

    /// The prefix and the suffix that all values share.
    pub(super) fn around(&self) -> (Text, Text) {
        match self {
            Self::Constant(text) => (*text, Text::EMPTY),
            Self::Numbers { before, behind, .. } => (*before, *behind),
            Self::Instants { behind, .. } => (Text::EMPTY, *behind),
            Self::Identifiers { before, .. } => (*before, Text::EMPTY),
            Self::Dictionary { .. } | Self::Addresses(_) | Self::Texts { .. } => (Text::EMPTY, Text::EMPTY),
        }
    }

    /// Bytes of prefix and suffix.
    pub(super) fn text_len(&self) -> usize {
        let (before, behind) = self.around();
        before.len() + behind.len()
    }

    /// True when the prefix is the whole value.
    pub(super) fn is_constant(&self) -> bool {
        matches!(self, Self::Constant(_))
    }

    /// The length between prefix and suffix, where it is the same for all values.
    pub(super) fn fixed_len(&self) -> Option<usize> {
        match self {
            Self::Constant(_) => Some(0),
            Self::Instants { clock, .. } => Some(clock.len()),
            Self::Identifiers { kind: ids::UUID, .. } => Some(ids::UUID_LEN),
            Self::Identifiers { kind, .. } => Some(ids::packed_len(*kind) * 2),
            _ => None,
        }
    }

    /// A text for a value that is not read. It touches no literal that the column cannot touch.
    pub(super) fn placeholder<'h>(&self, head: &'h [u8]) -> &'h [u8] {
        match self {
            Self::Constant(_) => b"",
            Self::Dictionary { texts, .. } => {
                texts.iter().min_by_key(|text| text.len()).map_or(b"", |text| text.of(head))
            }
            _ => b"0",
        }
    }

    /// The bytes of its payloads in the page's chunk.
    pub(super) fn range(&self) -> Option<Range<usize>> {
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

    /// The `count` values of the column.
    pub(super) fn load(&self, payloads: &mut Payloads, count: usize) -> Result<Column, Fault> {
        let numbers = |payloads: &mut Payloads, payload: &Payload<'_>| {
            packed::take(&payloads.load(payload)?, count).ok_or(BROKEN)
        };
        Ok(match self {
            Self::Constant(_) => Column::Constant,
            Self::Dictionary { texts, codes } => {
                let codes = payloads.load(codes)?;
                if codes.len() != count
                    || usize::from(codes.iter().fold(0, |greatest, &code| code.max(greatest))) >= texts.len()
                {
                    return Err(BROKEN);
                }
                Column::Dictionary { texts: texts.clone(), codes }
            }
            Self::Numbers { fraction, numbers: all, .. } => {
                Column::Numbers { fraction: *fraction, numbers: numbers(payloads, all)? }
            }
            Self::Instants { clock, differences: Payload::Inline([]), .. } => {
                Column::Instants { clock: *clock, differences: Vec::new() }
            }
            Self::Instants { clock, differences, .. } => {
                Column::Instants { clock: *clock, differences: numbers(payloads, differences)? }
            }
            Self::Addresses(all) => Column::Addresses(numbers(payloads, all)?),
            Self::Identifiers { kind, digits, .. } => {
                let digits = payloads.load(digits)?;
                if digits.len() != count * ids::packed_len(*kind) {
                    return Err(BROKEN);
                }
                Column::Identifiers { kind: *kind, digits }
            }
            Self::Texts { lengths, encoding, parts } => {
                let mut end = 0u32;
                let mut ends = Vec::with_capacity(count);
                for length in numbers(payloads, lengths)? {
                    end = u32::try_from(length).ok().and_then(|length| end.checked_add(length)).ok_or(BROKEN)?;
                    ends.push(end);
                }
                let parts = parts.iter().map(|part| payloads.load(part)).collect::<Result<Vec<_>, _>>()?;
                let texts = match (*encoding, &parts[..]) {
                    (RAW, [texts]) => texts.clone(),
                    (_, [text, ids, rest @ ..]) => {
                        let numbers = rest.first().map_or(&[][..], |numbers| numbers);
                        apart::join(text, ids, numbers, end as usize)?
                    }
                    _ => return Err(BROKEN),
                };
                if texts.len() != end as usize {
                    return Err(BROKEN);
                }
                Column::Texts { ends, texts }
            }
        })
    }
}
