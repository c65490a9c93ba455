//! Feeds the values of a column to a [`ValueSink`], skipping those that cannot change its result.

use std::sync::Arc;

use skald_model::{Labels, LineKind};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    open::{Cells, OpenPage},
    page_head::MALFORMED,
    selection::Selection,
};
use crate::{
    buffer::OutputBuffer,
    columns::encoding::{HeadText, LoadedColumn},
    error::Fault,
    sketch::ValueSketch,
};

/// Numbers below this value, and all dictionary codes, are emitted only once per page.
const REPEATING: usize = 1 << 13;

/// A collector of field values. It assigns the field numbers itself.
pub trait ValueSink {
    /// Announces the metadata keys of the page whose shapes follow. They affect the names of its fields.
    fn begin_page(&mut self, _metadata_keys: &[&str]) {}

    /// Returns the field of each value between the `texts` of a shape, for streams with the label names of `labels`.
    /// Returns `None` if the sink needs these lines whole.
    fn slots(&mut self, labels: &Labels, kind: LineKind, texts: &[&[u8]]) -> Option<Arc<[Option<u32>]>>;

    /// Returns the field of a metadata key.
    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32>;

    /// Accepts a value in its stored form. Returns false if the sink needs the whole row.
    fn value(&mut self, field: u32, value: &[u8]) -> bool;

    /// Accepts a value as a parser extracts it.
    fn parsed(&mut self, field: u32, value: &str);

    /// Accepts the sketch of some values. Returns false if the sink needs the values themselves.
    fn sketch(&mut self, field: u32, sketch: &ValueSketch<'_>) -> bool;

    /// Returns the largest xxh3-64 of a value that `field` still needs. Numbers, instants, addresses and identifiers
    /// with a larger hash are skipped once the sink has seen one value of their column, and thus its type.
    fn hash_max(&self, field: u32) -> u64;
}

/// A loaded column and its selected rows.
pub(super) struct ColumnValues<'p> {
    values: &'p LoadedColumn,
    head: &'p [u8],
    affixes: (HeadText, HeadText),
    selection: &'p Selection,
    /// Upper bound on the size of one value.
    line_bytes: usize,
}

impl<'p> ColumnValues<'p> {
    pub(super) fn new(page: &'p OpenPage<'_>, column: usize, selection: &'p Selection) -> Result<Self, Fault> {
        let values = page.column(column)?;
        let affixes = page.head.columns[column].affixes();
        Ok(Self { values, head: page.head.fields.head, affixes, selection, line_bytes: page.line_bytes })
    }

    /// Feeds the values of `cells` to `sink` as `field`. Marks in `whole` the rows that the sink needs in full.
    pub(super) fn emit(
        &self,
        cells: &Cells,
        field: u32,
        sink: &mut dyn ValueSink,
        whole: &mut [bool],
    ) -> Result<(), Fault> {
        let mut text = OutputBuffer::new(64);
        let rows = self.selection.rows();
        let timestamps = self.selection.timestamps();
        let is_typed = !matches!(
            self.values,
            LoadedColumn::Constant
                | LoadedColumn::Dictionary { .. }
                | LoadedColumn::Texts { .. }
                | LoadedColumn::Coded { .. }
        );
        let mut hash_max = u64::MAX;
        for (index, position) in self.without_repeats(cells) {
            self.write(position, timestamps[index], &mut text).ok_or(MALFORMED)?;
            // The sink counts distinct values by their smallest hashes, so a larger one cannot change its count.
            if hash_max < u64::MAX && xxh3_64(text.bytes()) > hash_max {
                continue;
            }
            if !sink.value(field, text.bytes()) {
                whole[rows[index] as usize] = true;
            } else if is_typed {
                hash_max = sink.hash_max(field);
            }
        }
        Ok(())
    }

    /// Returns the cells as (index in the selection, position in the column), without repeats that are cheap to detect.
    fn without_repeats(&self, cells: &Cells) -> Vec<(usize, usize)> {
        match (cells, self.selection.rows()) {
            (Cells::All, rows) => self.firsts(rows.iter().map(|&row| row as usize).enumerate()),
            (Cells::Some(cells), _) => {
                self.firsts(cells.iter().map(|&(index, position)| (index as usize, position as usize)))
            }
        }
    }

    fn firsts(&self, cells: impl Iterator<Item = (usize, usize)>) -> Vec<(usize, usize)> {
        let mut seen = [false; REPEATING];
        match self.values {
            LoadedColumn::Constant => cells.take(1).collect(),
            LoadedColumn::Dictionary { texts, codes } => cells
                .filter(|&(_, position)| codes.get(position).is_none_or(|&code| is_new(&mut seen, code.into())))
                .take(texts.len())
                .collect(),
            LoadedColumn::Coded { len, codes, .. } => {
                let mut seen = vec![false; *len];
                let mut is_first = |code: &u16| !std::mem::replace(&mut seen[usize::from(*code)], true);
                cells.filter(|&(_, position)| codes.get(position).is_none_or(&mut is_first)).collect()
            }
            LoadedColumn::Numbers { numbers, .. } => cells
                .filter(|&(_, position)| numbers.get(position).is_none_or(|&number| is_new(&mut seen, number)))
                .collect(),
            _ => cells.collect(),
        }
    }

    /// Replaces `text` with the value at `position`.
    #[inline(always)]
    fn write(&self, position: usize, timestamp: i64, text: &mut OutputBuffer) -> Option<()> {
        let (prefix, suffix) = self.affixes;
        text.truncate(0);
        text.write_growing(self.line_bytes, |out| {
            if prefix.len() > 0 {
                out.put(self.head, prefix.start, prefix.end)?;
            }
            self.values.write(position, timestamp, self.head, out)?;
            if suffix.len() > 0 { out.put(self.head, suffix.start, suffix.end) } else { Some(()) }
        })
    }
}

/// Marks `number` as seen. Returns false if it is known to have been seen before.
#[inline]
fn is_new(seen: &mut [bool; REPEATING], number: u64) -> bool {
    let seen = usize::try_from(number).ok().and_then(|number| seen.get_mut(number));
    !seen.is_some_and(|seen| std::mem::replace(seen, true))
}
