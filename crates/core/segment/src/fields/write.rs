//! Writing: encodes a page of lines as columns. [`Encoder::encode`] lists the steps.
//!
//! - `sample`: tells prose from structured lines, before any work is spent on columns.
//! - `parse`, `shape`: find the values and the shape of a line.
//! - `matcher`: finds the values faster if the shape is known.
//! - `sketch`: adds the values of an encoded page to the sketches of its section.

mod matcher;
mod parse;
mod sample;
mod shape;
mod sketch;

use std::borrow::Cow;

use skald_model::{ColumnBuilder, varint};

use super::{
    CELLS_MAX, SHAPES_MAX,
    encoding::{Output, TEXTS, Values},
    shapes::{SectionShapes, Shapes},
};
use crate::{
    codec::{Codec, Compressor},
    error::WriteError,
    extract::{Extracted, Extractor},
    format::EXPANDED_BYTES_MAX,
};
use matcher::Matcher;
use parse::{Found, Kind, parse};
use sample::{Sampled, sample};
#[cfg(test)]
pub(super) use shape::shape_of;
use shape::write_shape;

/// Number of recently used shapes that a line is matched against before it is parsed.
const RECENT: usize = 4;
/// Longer lines, and lines with more values, are kept whole.
const LINE_BYTES_MAX: usize = 64 << 10;
const VALUES_MAX: usize = 512;
/// Maximum number of plain-text formats remembered as unsuitable for columns.
const DECLINED_MAX: usize = 256;
/// Number of the most frequent plain-text shapes that count as structured.
const TEXT_SHAPES: usize = 30;

/// The rows of one shape, and the byte ranges of their values, row by row.
#[derive(Debug)]
struct Members {
    matcher: Matcher,
    rows: Vec<u32>,
    values: Vec<(u32, u32)>,
}

impl Members {
    /// Returns the byte ranges of the values in `slot`, row by row.
    fn slot(&self, slot: usize) -> impl Iterator<Item = &(u32, u32)> {
        self.values.chunks_exact(self.values.len() / self.rows.len()).map(move |values| &values[slot])
    }
}

/// A column of the current page.
#[derive(Debug)]
struct PageColumn {
    key: u32,
    /// The (shape, slot) pairs that have the key.
    users: Vec<(usize, usize)>,
    encoding: u8,
}

/// Encodes pages as columns. Reuses its buffers between pages.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    /// The shapes of the current page. `members` has the rows of each.
    shapes: Shapes,
    members: Vec<Members>,
    /// Rows that are kept as whole lines.
    whole: Vec<u32>,
    columns: Vec<PageColumn>,
    found: Vec<Found>,
    written: Vec<u8>,
    /// Plain-text formats whose columns turned out to be mostly text, as in access logs. They are not tried again.
    declined: Vec<u64>,
    /// The page's head, which is stored in the index.
    pub(crate) head: Vec<u8>,
    /// The payloads of its columns.
    pub(crate) data: Vec<u8>,
}

impl Encoder {
    /// Encodes `lines` into `head` and `data`, and adds their shapes to `section`. Returns false if columns do not pay
    /// off.
    pub(crate) fn encode(
        &mut self,
        lines: &ColumnBuilder,
        timestamps: &[i64],
        section: &mut SectionShapes,
        (codec, compressor): (Codec, &mut Compressor),
        extractor: &mut Extractor,
    ) -> Result<bool, WriteError> {
        let format = match sample(lines.ends.len(), |row| line(lines, row)) {
            Sampled::Keyed => None,
            Sampled::Formatted(format) if !self.declined.contains(&format) => Some(format),
            Sampled::Formatted(_) | Sampled::Prose => return Ok(false),
        };
        if lines.bytes.len() > EXPANDED_BYTES_MAX || !self.sort(lines) {
            return Ok(false);
        }
        let kept = self.keep(lines.ends.len(), section);
        let cells: usize = kept.iter().map(|&(shape, _)| self.members[shape].values.len()).sum();
        if kept.is_empty() || cells + self.whole.len() > CELLS_MAX {
            return Ok(false);
        }
        self.head.clear();
        self.data.clear();
        let mut out = Output { head: &mut self.head, data: &mut self.data, compressor, codec };
        varint::put_u64(out.head, kept.len() as u64);
        kept.iter().for_each(|&(_, number)| varint::put_u64(out.head, number as u64));
        out.head.push(u8::from(!self.whole.is_empty()));
        if kept.len() + usize::from(!self.whole.is_empty()) > 1 {
            let mut codes = vec![0u16; lines.ends.len()];
            for (&(shape, _), code) in kept.iter().zip(1..) {
                self.members[shape].rows.iter().for_each(|&row| codes[row as usize] = code);
            }
            out.put_codes(&codes.iter().map(|&code| code as u8).collect::<Vec<_>>())?;
            if kept.len() > 255 {
                out.put_codes(&codes.iter().map(|&code| (code >> 8) as u8).collect::<Vec<_>>())?;
            }
        }
        let mut text_bytes = 0;
        if !self.whole.is_empty() {
            let texts = self.whole.iter().map(|&row| line(lines, row as usize)).collect();
            text_bytes += Values { texts, timestamps: vec![0; self.whole.len()].into() }.put(&mut out, extractor)?;
        }
        self.columns = columns(&kept, section);
        for column in &mut self.columns {
            let start = out.head.len();
            text_bytes += values(&self.members, &column.users, lines, timestamps).put(&mut out, extractor)?;
            column.encoding = out.head[start];
        }
        // Typed columns always save space. Text columns lose their surrounding context, so they may not.
        if text_bytes * 2 <= self.data.len() {
            return Ok(true);
        }
        self.declined.extend(format.filter(|_| self.declined.len() < DECLINED_MAX));
        Ok(format.is_none() && self.data.len() + self.head.len() < plain_size(lines, (codec, compressor), extractor)?)
    }

    /// Groups rows by shape. Returns false if too few lines are structured.
    fn sort(&mut self, lines: &ColumnBuilder) -> bool {
        self.shapes.clear();
        self.members.clear();
        self.whole.clear();
        let is_ascii = lines.bytes.is_ascii();
        let mut recent = [usize::MAX; RECENT];
        for row in 0..lines.ends.len() {
            let (start, end) = (start(lines, row), lines.ends[row] as usize);
            let line = &lines.bytes[start..end];
            let fits = !line.is_empty() && line.len() <= LINE_BYTES_MAX && (is_ascii || str::from_utf8(line).is_ok());
            let shape = if fits { self.shape_of(line, start as u32, &mut recent) } else { None };
            match shape {
                Some(shape) => self.members[shape].rows.push(row as u32),
                None => self.whole.push(row as u32),
            }
        }
        self.is_structured(lines.ends.len())
    }

    /// Finds the shape of `line`, which begins at offset `start`, and adds the line's values to that shape.
    fn shape_of(&mut self, line: &[u8], start: u32, recent: &mut [usize; RECENT]) -> Option<usize> {
        for rank in 0..RECENT {
            let number = recent[rank];
            if let Some(Members { matcher, values, .. }) = self.members.get_mut(number)
                && matcher.matches(line, start, values)
            {
                recent[..=rank].rotate_right(1);
                return Some(number);
            }
        }
        let kind = parse(line, &mut self.found);
        if self.found.len() > VALUES_MAX {
            return None;
        }
        write_shape(kind, line, &self.found, &mut self.written);
        if self.shapes.len() == SHAPES_MAX {
            return None;
        }
        let (number, is_new) = self.shapes.number(&self.written)?;
        if is_new {
            let matcher = Matcher::new(&self.shapes.get(number)?);
            self.members.push(Members { matcher, rows: Vec::new(), values: Vec::new() });
        }
        let values = self.found.iter().map(|value| (value.start as u32 + start, value.end as u32 + start));
        self.members[number].values.extend(values);
        recent.rotate_right(1);
        recent[0] = number;
        Some(number)
    }

    /// Returns whether nearly all `rows` are JSON, `logfmt`, or of a few other shapes.
    fn is_structured(&self, rows: usize) -> bool {
        let (mut structured, mut texts) = (0, Vec::new());
        for (number, members) in self.members.iter().enumerate() {
            match self.shapes.get(number).map(|shape| shape.kind) {
                Some(Kind::Json | Kind::Logfmt) => structured += members.rows.len(),
                _ => texts.push(members.rows.len()),
            }
        }
        texts.sort_unstable_by_key(|&rows| std::cmp::Reverse(rows));
        structured += texts.iter().take(TEXT_SHAPES).sum::<usize>();
        structured * 20 >= rows * 19
    }

    /// Returns the shapes that get columns, most frequent first, each with its number in the section. Rows of other
    /// shapes become whole lines.
    fn keep(&mut self, rows: usize, section: &mut SectionShapes) -> Vec<(usize, usize)> {
        let rows_min = |kind: Kind| match kind {
            // Structured shapes resemble each other, so a few lines are enough to pay for one.
            Kind::Json | Kind::Logfmt => 2,
            Kind::Text => 8.max(rows / 2000),
        };
        let mut order: Vec<usize> = (0..self.members.len()).collect();
        order.sort_by_key(|&shape| std::cmp::Reverse(self.members[shape].rows.len()));
        let mut kept = Vec::new();
        for shape in order {
            let rows = &self.members[shape].rows;
            let is_worth_it = self.shapes.get(shape).is_some_and(|shape| rows.len() >= rows_min(shape.kind));
            match is_worth_it.then(|| section.adopt(&self.shapes, shape)).flatten() {
                Some(number) => kept.push((shape, number)),
                None => self.whole.extend_from_slice(rows),
            }
        }
        self.whole.sort_unstable();
        kept
    }
}

/// Returns whether a sample of `lines` looks fit for columns.
pub(crate) fn is_structured(lines: &ColumnBuilder) -> bool {
    sample(lines.ends.len(), |row| line(lines, row)) != Sampled::Prose
}

/// Returns the columns, in the order their keys first appear.
fn columns(kept: &[(usize, usize)], section: &SectionShapes) -> Vec<PageColumn> {
    let mut columns = Vec::new();
    let mut of_key = super::ColumnNumbers::default();
    for &(shape, number) in kept {
        for (slot, &key) in section.keys(number).iter().enumerate() {
            let column = of_key.number(key);
            if column == columns.len() {
                columns.push(PageColumn { key, users: Vec::new(), encoding: TEXTS });
            }
            columns[column].users.push((shape, slot));
        }
    }
    columns
}

/// Returns the values of a column in row order. `users` are its (shape, slot) pairs.
fn values<'a>(
    members: &[Members],
    users: &[(usize, usize)],
    lines: &'a ColumnBuilder,
    timestamps: &'a [i64],
) -> Values<'a> {
    let of_user = |&(shape, slot): &(usize, usize)| members[shape].rows.iter().zip(members[shape].slot(slot));
    let text = |&(start, end): &(u32, u32)| &lines.bytes[start as usize..end as usize];
    if users.iter().map(|&(shape, _)| members[shape].rows.len()).sum::<usize>() == timestamps.len() {
        let mut texts = vec![&[][..]; timestamps.len()];
        users.iter().flat_map(of_user).for_each(|(&row, value)| texts[row as usize] = text(value));
        return Values { texts, timestamps: timestamps.into() };
    }
    let mut all = Vec::new();
    users.iter().for_each(|user| all.extend(of_user(user).map(|(&row, value)| (row, value))));
    // Each shape contributes an ascending run, and the stable merge sort takes advantage of that.
    all.sort_by_key(|&(row, _)| row);
    let (texts, timestamps) = all.into_iter().map(|(row, value)| (text(value), timestamps[row as usize])).unzip();
    Values { texts, timestamps: Cow::Owned(timestamps) }
}

fn start(lines: &ColumnBuilder, row: usize) -> usize {
    if row == 0 { 0 } else { lines.ends[row - 1] as usize }
}

fn line(lines: &ColumnBuilder, row: usize) -> &[u8] {
    &lines.bytes[start(lines, row)..lines.ends[row] as usize]
}

/// Returns the stored size of the lines as text.
fn plain_size(
    lines: &ColumnBuilder,
    (codec, compressor): (Codec, &mut Compressor),
    extractor: &mut Extractor,
) -> Result<usize, WriteError> {
    let mut size = |part: &[u8]| Ok::<_, WriteError>(compressor.compress(codec, part)?.1.len());
    Ok(match extractor.split(&lines.bytes, &mut size)? {
        Extracted::None => size(&lines.bytes)?,
        Extracted::Identifiers => size(&extractor.text)? + extractor.ids.len(),
        Extracted::Numbers => size(&extractor.text)? + extractor.ids.len() + size(&extractor.numbers)?,
    })
}
