//! Restores single lines. Finding the place of every value takes a fraction of the time of restoring all lines.

use std::ops::Range;

use skald_model::masks::{Positions, for_each_block, mask};

use super::{JoinInput, MARKERS_END, MISMATCH, ids};
use crate::error::Fault;

/// The markers of this much text are found at once.
const STRETCH_BYTES: usize = 8 << 10;

/// An identifier or a number.
#[derive(Clone, Copy)]
struct Value {
    /// The offset of its marker in the text.
    marker: u32,
    /// Its offset in the lines.
    start: u32,
    /// The offset of its digits in the identifiers or the numbers.
    digits: u32,
    len: u16,
    /// The kind of an identifier.
    kind: Option<u8>,
}

impl Value {
    fn end(self) -> usize {
        self.start as usize + usize::from(self.len)
    }
}

/// A text with the places of its extracted values.
pub(crate) struct LocatedText<'a> {
    header_len: usize,
    text: &'a [u8],
    ids: &'a [u8],
    numbers: &'a [u8],
    /// Ends with an empty value, so that all located text is followed by one.
    values: Vec<Value>,
}

impl<'a> LocatedText<'a> {
    /// Limit on the length of a text. In the worst case, each of its bytes is a marker and takes a [`Value`].
    pub(crate) const TEXT_BYTES_MAX: usize = 2 << 20;

    /// Locates the values in the first `until` bytes of the lines.
    pub(crate) fn new(text: &'a [u8], ids: &'a [u8], numbers: &'a [u8], until: usize) -> Result<Self, Fault> {
        assert!(text.len() <= Self::TEXT_BYTES_MAX, "offsets in the lines fit 32 bits");
        let parts = JoinInput::read(text, ids, numbers).ok_or(MISMATCH)?;
        let header_len = text.len() - parts.text.len();
        Ok(Self { header_len, text: parts.text, ids, numbers, values: parts.locate(until).ok_or(MISMATCH)? })
    }

    /// Converts an offset in the text to one in the lines. Returns `None` if it is not within the located lines.
    pub(crate) fn offset_in_lines(&self, offset: usize) -> Option<usize> {
        let offset = offset.checked_sub(self.header_len)?;
        let next = self.values.get(self.values.partition_point(|value| (value.marker as usize) < offset))?;
        Some(next.start as usize - (next.marker as usize - offset))
    }

    /// Appends these `bytes` of the lines to `out`.
    pub(crate) fn restore(&self, bytes: Range<usize>, out: &mut Vec<u8>) -> Result<(), Fault> {
        let mut room = [0; 2 * u8::MAX as usize];
        let mut at = bytes.start;
        for value in &self.values[self.values.partition_point(|value| value.end() < at)..] {
            let start = value.start as usize;
            if at < start {
                let text = &self.text[value.marker as usize - (start - at)..];
                out.extend_from_slice(&text[..start.min(bytes.end) - at]);
                at = start;
            }
            if at < bytes.end {
                // Lines follow each other directly, so a number may begin in one and end in the next.
                let digits = self.print(*value, &mut room).ok_or(MISMATCH)?;
                out.extend_from_slice(&digits[at - start..value.end().min(bytes.end) - start]);
                at = value.end();
            }
            if at >= bytes.end {
                return Ok(());
            }
        }
        Err(MISMATCH)
    }

    fn print<'r>(&'r self, value: Value, room: &'r mut [u8]) -> Option<&'r [u8]> {
        let digits = value.digits as usize;
        let Some(kind) = value.kind else { return self.numbers.get(digits..digits + usize::from(value.len)) };
        let len = ids::unpack(self.ids.get(digits..digits + ids::packed_len(kind))?, kind, room)?;
        Some(&room[..len])
    }
}

impl JoinInput<'_> {
    fn locate(self, until: usize) -> Option<Vec<Value>> {
        let Self { text, mut ids, numbers, mut columns } = self;
        let id_bytes = ids.digits.len();
        let mut values = Vec::with_capacity((ids.count.min(text.len()) + numbers.len() / 2).min(text.len()));
        let mut markers = Positions::default();
        let mut done = 0;
        // The difference between offsets in the lines and in the text.
        let mut growth = 0;
        for stretch in text.chunks(STRETCH_BYTES) {
            markers.clear();
            for_each_block(stretch, u8::MAX, |start, block| {
                markers.push::<8>(done + start, mask(block, |byte| byte < MARKERS_END));
            });
            for &marker in markers.as_slice() {
                let byte = text[marker as usize];
                let column = &mut columns[usize::from(byte % MARKERS_END)];
                let mut value = Value { marker, start: marker + growth, digits: 0, len: 0, kind: None };
                if byte == ids.marker {
                    value.digits = (id_bytes - ids.digits.len()) as u32;
                    value.len = ids.next_len() as u16;
                    value.kind = Some(ids.take()?.1);
                } else if column.digits < column.end {
                    value.digits = column.digits as u32;
                    value.len = u16::from(*numbers.get(column.length)?);
                    column.advance(value.len.into());
                } else {
                    // Other control bytes are text.
                    continue;
                }
                growth += u32::from(value.len.checked_sub(1)?);
                values.push(value);
            }
            done += stretch.len();
            if done + growth as usize >= until {
                break;
            }
        }
        let end = Value { marker: done as u32, start: done as u32 + growth, digits: 0, len: 0, kind: None };
        values.push(end);
        (end.end() >= until).then_some(values)
    }
}
