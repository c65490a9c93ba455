//! The codes of a page: the masked line of each row, as a dictionary in the order of first use and a position in it.

use std::ops::Range;

use skald_model::varint::{self, Reader};

use crate::error::Fault;

const MALFORMED: Fault = Fault::Malformed("codes of masked lines");

/// Encodes the codes of one page after the other.
#[derive(Debug, Default)]
pub(super) struct CodeWriter {
    dictionary: Vec<u8>,
    count: u32,
    /// The last masked line in the dictionary that an earlier page has introduced.
    previous: u32,
    codes: Vec<u32>,
}

impl CodeWriter {
    /// Adds a row whose masked line is not in the page yet. It is the `known` one of an earlier page, or else the next new
    /// one. Returns the code for further rows.
    pub(super) fn add_first(&mut self, known: Option<u32>) -> u32 {
        let step = known.map(|number| i64::from(number) - i64::from(std::mem::replace(&mut self.previous, number)));
        varint::put_u64(&mut self.dictionary, step.map_or(0, |step| 1 + varint::zigzag(step)));
        self.codes.push(0);
        self.count += 1;
        self.count
    }

    /// Adds a row with a `code` from [`CodeWriter::add_first`].
    pub(super) fn add_again(&mut self, code: u32) {
        self.codes.push(code);
    }

    /// Replaces `out` with the codes of the page, and begins the next.
    pub(super) fn finish(&mut self, out: &mut Vec<u8>) {
        out.clear();
        varint::put_u64(out, self.count.into());
        out.append(&mut self.dictionary);
        for plane in 0..planes(self.count as usize) {
            out.extend(self.codes.iter().map(|code| (code >> (8 * plane)) as u8));
        }
        self.codes.clear();
        (self.count, self.previous) = (0, 0);
    }
}

/// Returns the bytes of a code, in a page with `count` masked lines.
fn planes(count: usize) -> usize {
    count.max(1).ilog2() as usize / 8 + 1
}

/// The decoded dictionary of a page, and its codes.
pub(super) struct Codes<'a> {
    /// The numbers of the page's masked lines.
    pub(super) dictionary: Vec<u32>,
    planes: &'a [u8],
    rows: usize,
}

impl<'a> Codes<'a> {
    /// Decodes the codes of a page with this many `rows`, which introduces the masked lines `new`.
    pub(super) fn decode(bytes: &'a [u8], rows: usize, mut new: Range<u32>) -> Result<Self, Fault> {
        let mut reader = Reader::new(bytes);
        let count = reader.count().filter(|count| (1..=rows).contains(count)).ok_or(MALFORMED)?;
        let (known, mut previous) = (new.start, 0u32);
        let mut dictionary = Vec::with_capacity(count);
        for _ in 0..count {
            let number = match reader.u64().ok_or(MALFORMED)? {
                0 => new.next(),
                step => {
                    let number = i64::from(previous).saturating_add(varint::unzigzag(step - 1));
                    u32::try_from(number).ok().filter(|&number| number < known).inspect(|&number| previous = number)
                }
            };
            dictionary.push(number.ok_or(MALFORMED)?);
        }
        let planes_len = rows * planes(count);
        if reader.remaining() != planes_len || !new.is_empty() {
            return Err(MALFORMED);
        }
        Ok(Self { dictionary, planes: &bytes[reader.position()..], rows })
    }

    /// Returns for each row the one of `values` that belongs to its entry in the dictionary.
    pub(super) fn map<T: Copy + Default>(&self, values: &[T]) -> Result<Vec<T>, Fault> {
        let (low, higher) = self.planes.split_at(self.rows);
        let mut codes: Vec<u32> = low.iter().map(|&byte| byte.into()).collect();
        for (plane, bytes) in (1..).zip(higher.chunks(self.rows)) {
            codes.iter_mut().zip(bytes).for_each(|(code, &byte)| *code |= u32::from(byte) << (8 * plane));
        }
        let (mut used, mut is_ahead) = (0, false);
        // Without branches, because first uses are unpredictable.
        let of_rows = codes.iter().map(|&code| {
            let is_first = u32::from(code == 0);
            used += is_first;
            is_ahead |= code > used;
            values.get((code + used * is_first - 1) as usize).copied().unwrap_or_default()
        });
        let of_rows = of_rows.collect();
        if is_ahead || used as usize != values.len() { Err(MALFORMED) } else { Ok(of_rows) }
    }
}
