//! The limits on the stored bytes of a page's columns and of its path index.

use skald_model::{LineKind, json::string_end};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    gather::{Columns, PageColumn},
    output::Output,
    shapes::Shaped,
};
use crate::{columns::description::SHORT_BYTES_MAX, encoding::extract::Extracted, error::WriteError};

/// A path index and its extracted columns take at most this part of the stored columns, or else this part of the lines.
const STORED_DIVISOR: usize = 10;
const LINES_DIVISOR: usize = 2048;
/// A page is irregular if it has this many shapes of JSON or `logfmt`, and one for this many rows.
const IRREGULAR_SHAPES_MIN: usize = 64;
const IRREGULAR_ROWS_MAX: usize = 8;
/// So is one in which most rows have an object in one slot, if in a sample of these only a few repeat the keys of another.
const SAMPLED_OBJECTS: usize = 256;
const REPEATED_OBJECTS_MAX: usize = 8;
/// Such a page takes at most this part more than as text. That leaves some of a quarter for its sketches.
const EXCESS_DIVISOR: usize = 5;
/// The bytes that a payload takes in the index.
const CHUNK_BYTES: usize = 8;

/// The bytes that a path index and its extracted columns may take.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    /// For any paths.
    pub(super) general: usize,
    /// In addition, for frequent paths whose long values repeat. These values may be nearly all of the page.
    pub(super) frequent: usize,
}

/// A page whose columns are written.
pub(super) struct Sizes<'a> {
    pub(super) shaped: &'a Shaped,
    pub(super) lines: &'a [u8],
    pub(super) head: &'a [u8],
}

impl Sizes<'_> {
    /// Returns the bytes that may be added to the page, or `None` if it must be text.
    pub(super) fn room(&self, columns: &Columns<'_>, out: &mut Output<'_>) -> Result<Option<usize>, WriteError> {
        let rows = self.shaped.codes.len();
        if self.keyed_shapes() < IRREGULAR_SHAPES_MIN.max(rows / IRREGULAR_ROWS_MAX)
            && self.keyed_shapes() < crate::columns::SHAPES_MAX
            && !columns.columns.iter().any(|column| column.texts.len() * 2 > rows && has_irregular_objects(column))
        {
            return Ok(Some(usize::MAX));
        }
        let as_text = self.as_text(out)?;
        Ok((as_text + as_text / EXCESS_DIVISOR).checked_sub(self.as_columns(out)?))
    }

    /// Returns whether queries would spend much on the shapes of the `description`, or on objects in slots.
    pub(super) fn needs_path_index(&self, description: &[u8], columns: &Columns<'_>) -> bool {
        description.len() > SHORT_BYTES_MAX && self.keyed_shapes() * 2 > self.shaped.shapes.len()
            || columns.columns.iter().any(|column| column.has_objects)
    }

    /// Returns the budget of a page that has `room` for so many more bytes.
    pub(super) fn budget(&self, room: usize, out: &mut Output<'_>) -> Result<Budget, WriteError> {
        let stored = self.as_columns(out)?;
        let general = (stored / STORED_DIVISOR).max(self.lines.len() / LINES_DIVISOR).min(room);
        Ok(Budget { general, frequent: stored.min(room - general) })
    }

    fn keyed_shapes(&self) -> usize {
        self.shaped.shapes.iter().filter(|shape| self.shaped.text(shape).kind != LineKind::Text).count()
    }

    fn as_columns(&self, out: &mut Output<'_>) -> Result<usize, WriteError> {
        let payloads: usize = out.payloads.iter().map(|payload| payload.stored.len() + CHUNK_BYTES).sum();
        Ok(payloads + out.tools.compressor.stored_len(out.tools.codec, self.head)?)
    }

    fn as_text(&self, out: &mut Output<'_>) -> Result<usize, WriteError> {
        let super::Tools { codec, compressor, extractor } = &mut out.tools;
        let mut stored_len = |part: &[u8]| compressor.stored_len(*codec, part);
        Ok(match extractor.split(self.lines, &mut stored_len)? {
            Extracted::None => stored_len(self.lines)?,
            Extracted::Identifiers => stored_len(&extractor.text)? + extractor.ids.len(),
            Extracted::Numbers => stored_len(&extractor.text)? + extractor.ids.len() + stored_len(&extractor.numbers)?,
        })
    }
}

/// Returns whether the values of `column` are objects of which nearly each has other keys.
fn has_irregular_objects(column: &PageColumn<'_>) -> bool {
    let count = column.texts.len();
    if !column.has_objects || count < SAMPLED_OBJECTS {
        return false;
    }
    let mut forms: Vec<u64> =
        (0..SAMPLED_OBJECTS).map(|at| hash_of_keys(column.texts[at * count / SAMPLED_OBJECTS])).collect();
    forms.sort_unstable();
    forms.dedup();
    forms.len() + REPEATED_OBJECTS_MAX >= SAMPLED_OBJECTS
}

/// Returns a hash of the keys in the `object` of a slot, at any depth.
fn hash_of_keys(object: &[u8]) -> u64 {
    let (mut hash, mut at) = (0, 0);
    while let Some(start) = memchr::memchr(b'"', &object[at..]).map(|len| at + len + 1)
        && let Some(end) = string_end(object, start)
    {
        at = end.quote + 1;
        if object.get(at) == Some(&b':') {
            hash = xxh3_64_with_seed(&object[start..end.quote], hash);
        }
    }
    hash
}
