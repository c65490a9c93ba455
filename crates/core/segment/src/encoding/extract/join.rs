//! Puts identifiers and numbers back into their text.
//!
//! The lengths of pieces are unpredictable, so each is copied at a fixed length, and the next overwrites the excess.

mod located;

use std::ops::Range;

use bytes::Bytes;
use skald_model::{
    masks::{BLOCK, mask},
    varint::Reader,
};

use super::{KINDS_DIFFER, MARKERS_END, SHORT, ids};
use crate::error::Fault;
pub(crate) use located::LocatedText;

const MISMATCH: Fault = Fault::Malformed("text and what was taken out of it disagree");
/// Room after the wanted bytes: for the text of a block, the longest identifier, and the excess of a copy.
const SPARE_BYTES: usize = 2 * BLOCK + 2 * u8::MAX as usize;

/// The unread numbers of one marker, as offsets into the numbers of all.
#[derive(Clone, Copy, Default)]
struct Column {
    /// The length of the next number.
    length: usize,
    /// The distance between two lengths: 0 if all numbers share one.
    stride: usize,
    digits: usize,
    end: usize,
}

/// The unread identifiers.
struct Identifiers<'a> {
    marker: u8,
    count: usize,
    /// The kind of all identifiers, unless each has its own.
    kind: u8,
    kinds: &'a [u8],
    digits: &'a [u8],
}

impl<'a> Identifiers<'a> {
    fn read(header: &mut Reader<'a>, digits: &'a [u8]) -> Option<Self> {
        let marker = header.u8()?;
        let count = header.usize()?;
        let kind = header.u8()?;
        let kinds = if kind == KINDS_DIFFER { header.take(count)? } else { &[] };
        Some(Self { marker, count, kind, kinds, digits })
    }

    /// Returns the length of the next identifier.
    fn next_len(&self) -> usize {
        match self.kinds.first().copied().unwrap_or(self.kind) {
            ids::UUID => ids::UUID_LEN,
            kind => 2 * ids::packed_len(kind),
        }
    }

    /// Takes the packed digits and the kind of the next identifier.
    fn take(&mut self) -> Option<(&'a [u8], u8)> {
        self.count = self.count.checked_sub(1)?;
        let kind = self.kinds.split_off_first().copied().unwrap_or(self.kind);
        Some((self.digits.split_off(..ids::packed_len(kind))?, kind))
    }

    /// Writes the next identifier and returns its length. Not inlined, so that the caller keeps its registers.
    #[inline(never)]
    fn write(&mut self, room: &mut [u8]) -> Option<usize> {
        let (packed, kind) = self.take()?;
        ids::unpack(packed, kind, room)
    }
}

impl Column {
    /// Writes the next number and returns its length.
    #[inline(always)]
    fn write(&mut self, numbers: &[u8], room: &mut [u8]) -> Option<usize> {
        let len = usize::from(*numbers.get(self.length)?);
        let digits = numbers.get(self.digits..)?;
        match digits.first_chunk::<SHORT>() {
            Some(short) if len <= SHORT => *room.first_chunk_mut()? = *short,
            _ => copy_exactly(digits.get(..len)?, room)?,
        }
        self.advance(len);
        Some(len)
    }

    #[inline(always)]
    fn advance(&mut self, len: usize) {
        self.length += self.stride;
        self.digits += len;
    }
}

#[cold]
fn copy_exactly(from: &[u8], room: &mut [u8]) -> Option<()> {
    room.get_mut(..from.len())?.copy_from_slice(from);
    Some(())
}

/// Restores the `len` bytes of lines that were split into `text`, `ids` and `numbers`.
pub(crate) fn join(text: &[u8], ids: &[u8], numbers: &[u8], len: usize) -> Result<Bytes, Fault> {
    join_part(text, ids, numbers, len, 0..len)
}

/// Like [`join`], for only the `wanted` bytes.
pub(crate) fn join_part(
    text: &[u8],
    ids: &[u8],
    numbers: &[u8],
    len: usize,
    wanted: Range<usize>,
) -> Result<Bytes, Fault> {
    // Bound the allocation: the text can grow only by the extracted values.
    if len > text.len() + ids.len() * 3 + numbers.len() {
        return Err(MISMATCH);
    }
    let mut parts = JoinInput::read(text, ids, numbers).ok_or(MISMATCH)?;
    let skipped = parts.skip(wanted.start).ok_or(MISMATCH)?;
    let end = wanted.end - skipped;
    let mut joined = vec![0; end + SPARE_BYTES];
    let is_complete = if wanted.end == len {
        parts.write(&mut joined, usize::MAX) == Some(end)
    } else {
        parts.write(&mut joined, end) >= Some(end)
    };
    is_complete.then(|| Bytes::from(joined).slice(wanted.start - skipped..end)).ok_or(MISMATCH)
}

/// The unread text and values.
struct JoinInput<'a> {
    text: &'a [u8],
    ids: Identifiers<'a>,
    numbers: &'a [u8],
    columns: [Column; MARKERS_END as usize],
}

impl<'a> JoinInput<'a> {
    fn read(text: &'a [u8], ids: &'a [u8], numbers: &'a [u8]) -> Option<Self> {
        let mut header = Reader::new(text);
        let ids = Identifiers::read(&mut header, ids)?;
        Some(Self { text: &text[header.position()..], ids, numbers, columns: read_columns(numbers)? })
    }

    /// Skips to the end of a value within the first `bytes_max` bytes of the lines. Returns its offset in the lines.
    fn skip(&mut self, bytes_max: usize) -> Option<usize> {
        let text = self.text;
        let mut done = 0;
        let mut len = 0;
        'blocks: for (number, block) in text[..bytes_max.min(text.len())].as_chunks().0.iter().enumerate() {
            let mut controls = mask(block, |byte| byte < MARKERS_END);
            while controls != 0 {
                let at = number * BLOCK + controls.trailing_zeros() as usize;
                controls &= controls - 1;
                let column = &mut self.columns[usize::from(text[at] % MARKERS_END)];
                let is_id = text[at] == self.ids.marker;
                if !is_id && column.digits >= column.end {
                    continue;
                }
                let value_len =
                    if is_id { self.ids.next_len() } else { usize::from(*self.numbers.get(column.length)?) };
                let end = len + (at - done) + value_len;
                if end > bytes_max {
                    break 'blocks;
                }
                if is_id {
                    self.ids.take()?;
                } else {
                    column.advance(value_len);
                }
                len = end;
                done = at + 1;
            }
        }
        self.text = &text[done..];
        Some(len)
    }

    /// Writes lines until they end or have `enough` bytes. Returns their length.
    fn write(self, joined: &mut [u8], enough: usize) -> Option<usize> {
        let Self { text, mut ids, numbers, mut columns } = self;
        let id_marker = ids.marker;
        let mut len = 0;
        for start in (0..text.len()).step_by(BLOCK) {
            let rest = &text[start..];
            // With the next block in the window, a whole block can be copied from any position in this one.
            let last;
            let window: &[u8; 2 * BLOCK] = match rest.first_chunk() {
                Some(window) => window,
                None => {
                    last = padded(rest);
                    &last
                }
            };
            let mut controls = mask(window.first_chunk()?, |byte| byte < MARKERS_END);
            let mut done = 0;
            *joined.get_mut(len..)?.first_chunk_mut::<BLOCK>()? = *window.first_chunk()?;
            while controls != 0 {
                let at = controls.trailing_zeros() as usize;
                controls &= controls - 1;
                let column = &mut columns[usize::from(window[at] % MARKERS_END)];
                let is_id = window[at] == id_marker;
                // Other control bytes are text.
                if is_id || column.digits < column.end {
                    len += at - done;
                    let room = joined.get_mut(len..)?;
                    len += if is_id { ids.write(room)? } else { column.write(numbers, room)? };
                    if len >= enough {
                        return Some(len);
                    }
                    done = at + 1;
                    *joined.get_mut(len..)?.first_chunk_mut::<BLOCK>()? = *window[done..].first_chunk()?;
                }
            }
            len += rest.len().min(BLOCK) - done;
            if len >= enough {
                return Some(len);
            }
        }
        let all_used =
            columns.iter().all(|column| column.digits == column.end) && ids.digits.is_empty() && ids.count == 0;
        all_used.then_some(len)
    }
}

/// Pads the end of a text with bytes that are no markers.
#[cold]
fn padded(rest: &[u8]) -> [u8; 2 * BLOCK] {
    let mut window = [u8::MAX; 2 * BLOCK];
    window[..rest.len()].copy_from_slice(rest);
    window
}

/// Parses the number columns into an array indexed by marker.
fn read_columns(numbers: &[u8]) -> Option<[Column; MARKERS_END as usize]> {
    let mut columns = [Column::default(); MARKERS_END as usize];
    if numbers.is_empty() {
        return Some(columns);
    }
    let mut reader = Reader::new(numbers);
    let count = reader.count()?;
    let headers = (0..count).map(|_| Some((reader.u8()?, reader.position(), reader.u8()?, reader.usize()?)));
    let headers: Vec<_> = headers.collect::<Option<_>>()?;
    for (marker, shared_at, shared, count) in headers {
        // A shared length of 0 means that each number has its own.
        let length = if shared == 0 { reader.position() } else { shared_at };
        let bytes = match shared {
            0 => reader.take(count)?.iter().map(|&len| usize::from(len)).sum(),
            len => count.checked_mul(len.into())?,
        };
        let digits = reader.position();
        reader.take(bytes)?;
        let stride = usize::from(shared == 0);
        *columns.get_mut(usize::from(marker))? = Column { length, stride, digits, end: reader.position() };
    }
    (reader.remaining() == 0).then_some(columns)
}
