//! A decoded column, with access to values by position.

use bytes::Bytes;

use super::{
    decimal::{decimal, decimal_len, last_digits},
    instant::TimeFormat,
    payload::HeadText,
};
use crate::encoding::{buffer::OutputBuffer, extract::ids};

const ADDRESS_BYTES_MAX: usize = "255.255.255.255".len();

/// The values of a column, without their common prefix and suffix.
#[derive(Debug)]
pub(crate) enum LoadedColumn {
    Constant,
    Dictionary {
        texts: Vec<HeadText>,
        codes: Bytes,
    },
    Numbers {
        fraction: u8,
        numbers: Vec<u64>,
    },
    /// Numbers that are printed with leading zeros.
    Padded {
        width: u8,
        numbers: Vec<u64>,
    },
    /// If `differences` is empty, every instant equals its row's timestamp.
    Instants {
        format: TimeFormat,
        differences: Vec<u64>,
    },
    Addresses(Vec<u64>),
    Identifiers {
        kind: u8,
        digits: Bytes,
    },
    Texts {
        ends: Vec<u32>,
        texts: Bytes,
    },
    /// A dictionary of `len` distinct identifiers or texts. Every code is less than `len`.
    Coded {
        entries: Box<Self>,
        len: usize,
        codes: Vec<u16>,
    },
}

impl LoadedColumn {
    /// Returns a dictionary of the distinct `addresses`, which are printed once. Each code must be less than their count.
    pub(super) fn coded_addresses(addresses: &[u64], codes: Vec<u16>) -> Option<Self> {
        let mut texts = OutputBuffer::new(addresses.len() * ADDRESS_BYTES_MAX);
        let mut ends = Vec::with_capacity(addresses.len());
        for &number in addresses {
            address(number, &mut texts)?;
            ends.push(texts.len() as u32);
        }
        let len = texts.len();
        let entries = Box::new(Self::Texts { ends, texts: texts.finish(len)?.into() });
        Some(Self::Coded { entries, len: addresses.len(), codes })
    }

    /// Returns the number of values in the column's dictionary, if [`LoadedColumn::number`] gives codes.
    pub(crate) fn dictionary_len(&self) -> Option<usize> {
        match self {
            Self::Dictionary { texts, .. } => Some(texts.len()),
            Self::Coded { len, .. } => Some(*len),
            _ => None,
        }
    }

    /// Returns a number that uniquely identifies value `at`, or `None` for identifiers and texts.
    #[inline(always)]
    pub(crate) fn number(&self, at: usize, timestamp: i64) -> Option<u64> {
        match self {
            Self::Constant => Some(0),
            Self::Dictionary { codes, .. } => codes.get(at).map(|&code| code.into()),
            Self::Coded { codes, .. } => codes.get(at).map(|&code| code.into()),
            Self::Numbers { numbers, .. } | Self::Padded { numbers, .. } | Self::Addresses(numbers) => {
                numbers.get(at).copied()
            }
            Self::Instants { format, differences } => Some(instant(*format, differences, at, timestamp)? as u64),
            Self::Identifiers { .. } | Self::Texts { .. } => None,
        }
    }

    /// Returns the stored bytes of an identifier or a text.
    pub(crate) fn bytes(&self, at: usize) -> Option<&[u8]> {
        match self {
            Self::Identifiers { kind, digits, .. } => {
                let len = ids::packed_len(*kind);
                digits.get(at * len..(at + 1) * len)
            }
            Self::Texts { ends, texts } => {
                let start = if at == 0 { 0 } else { *ends.get(at - 1)? };
                texts.get(start as usize..*ends.get(at)? as usize)
            }
            _ => None,
        }
    }

    /// Returns value `at` if it is stored as it is printed. `head` is the page's head.
    #[inline]
    pub(crate) fn text<'v>(&'v self, at: usize, head: &'v [u8]) -> Option<&'v [u8]> {
        match self {
            Self::Dictionary { texts, codes } => Some(texts.get(usize::from(*codes.get(at)?))?.of(head)),
            Self::Texts { .. } => self.bytes(at),
            Self::Coded { entries, codes, .. } if matches!(**entries, Self::Texts { .. }) => {
                entries.bytes(usize::from(*codes.get(at)?))
            }
            _ => None,
        }
    }

    /// Returns the length of value `at`. The head must give no fixed length for all values.
    #[inline(always)]
    pub(crate) fn len(&self, at: usize, timestamp: i64) -> Option<usize> {
        match self {
            Self::Dictionary { texts, codes } => Some(texts.get(usize::from(*codes.get(at)?))?.len()),
            Self::Numbers { fraction, numbers } => Some(decimal_len(*numbers.get(at)?, *fraction)),
            Self::Addresses(addresses) => {
                let parts = (*addresses.get(at)? as u32).to_be_bytes();
                Some(7 + parts.iter().map(|&part| usize::from(part > 9) + usize::from(part > 99)).sum::<usize>())
            }
            Self::Texts { .. } => self.bytes(at).map(<[u8]>::len),
            Self::Coded { entries, codes, .. } => entries.bytes(usize::from(*codes.get(at)?)).map(<[u8]>::len),
            Self::Instants { format, differences } => {
                Some(format.len_of(instant(*format, differences, at, timestamp)?))
            }
            Self::Constant | Self::Padded { .. } | Self::Identifiers { .. } => None,
        }
    }

    /// Appends value `at`. `timestamp` is the time of its row, and `head` is the page's head.
    #[inline(always)]
    pub(crate) fn write(&self, at: usize, timestamp: i64, head: &[u8], out: &mut OutputBuffer) -> Option<()> {
        match self {
            Self::Constant => Some(()),
            Self::Dictionary { texts, codes } => {
                let text = texts.get(usize::from(*codes.get(at)?))?;
                out.put(head, text.start, text.end)
            }
            Self::Numbers { fraction, numbers, .. } => decimal(*numbers.get(at)?, *fraction, out),
            Self::Instants { format, differences, .. } => {
                format.write(instant(*format, differences, at, timestamp)?, out)
            }
            Self::Addresses(addresses) => address(*addresses.get(at)?, out),
            Self::Padded { width, numbers } => out.put_with(|room| {
                last_digits(*numbers.get(at)?, room.get_mut(..usize::from(*width))?);
                Some(usize::from(*width))
            }),
            Self::Identifiers { .. } | Self::Texts { .. } => self.write_bytes(at, out),
            Self::Coded { entries, codes, .. } => entries.write_bytes(usize::from(*codes.get(at)?), out),
        }
    }

    /// Appends value `at` of a column of identifiers or texts.
    #[inline(always)]
    fn write_bytes(&self, at: usize, out: &mut OutputBuffer) -> Option<()> {
        match self {
            Self::Identifiers { kind, digits, .. } => {
                let len = ids::packed_len(*kind);
                let packed = digits.get(at * len..(at + 1) * len)?;
                out.put_with(|room| ids::unpack(packed, *kind, room))
            }
            Self::Texts { ends, texts } => {
                let start = if at == 0 { 0 } else { *ends.get(at - 1)? };
                out.put(texts, start as usize, *ends.get(at)? as usize)
            }
            _ => None,
        }
    }

    /// Returns the bytes of all values of a column of texts, and 0 for any other.
    pub(crate) fn texts_len(&self) -> usize {
        if let Self::Texts { texts, .. } = self { texts.len() } else { 0 }
    }

    /// Returns the `count` texts from position `first` on.
    pub(crate) fn part_of_texts(&self, first: usize, count: usize) -> Option<Self> {
        let Self::Texts { ends, texts } = self else { return None };
        let start = if first == 0 { 0 } else { *ends.get(first - 1)? };
        let ends: Vec<u32> = ends.get(first..first + count)?.iter().map(|end| end - start).collect();
        let len = ends.last().copied().unwrap_or(0);
        Some(Self::Texts { ends, texts: texts.slice(start as usize..(start + len) as usize) })
    }
}

/// Writes an IPv4 address.
#[inline(always)]
fn address(address: u64, out: &mut OutputBuffer) -> Option<()> {
    /// Each octet printed with a trailing dot, and the length of that text.
    const NUMBERS: [([u8; 4], u8); 256] = {
        let mut numbers = [([0; 4], 0); 256];
        let mut value = 0;
        while value < 256 {
            let digits = [b'0' + (value / 100) as u8, b'0' + (value / 10 % 10) as u8, b'0' + (value % 10) as u8];
            numbers[value] = match value {
                0..10 => ([digits[2], b'.', 0, 0], 2),
                10..100 => ([digits[1], digits[2], b'.', 0], 3),
                _ => ([digits[0], digits[1], digits[2], b'.'], 4),
            };
            value += 1;
        }
        numbers
    };
    out.put_with(|room| {
        let text = room.first_chunk_mut::<16>()?;
        let mut len = 0;
        for shift in [24, 16, 8, 0] {
            let (number, digits) = NUMBERS[(address >> shift & 0xff) as usize];
            text[len..len + 4].copy_from_slice(&number);
            len += usize::from(digits);
        }
        Some(len - 1)
    })
}

/// Returns instant `at` of a column, given the timestamp of its row.
#[inline(always)]
fn instant(format: TimeFormat, differences: &[u64], at: usize, timestamp: i64) -> Option<i64> {
    let difference = if differences.is_empty() { 0 } else { *differences.get(at)? };
    Some(format.to_instant(difference, timestamp))
}
