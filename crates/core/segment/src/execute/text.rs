//! Decodes the chunks of a page whose lines are text.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{LineColumn, LineCondition, MetadataCollector, MetadataColumn, Rows};

use super::Selection;
use crate::{
    encoding::{
        chunk_encoding::{self, MetadataValues, numbers},
        extract::{self, LocatedText},
        format::VALUE_BYTES_MAX,
    },
    error::Fault,
    object::page::Column,
    select::PlannedChunk,
};

/// Upper bound on the line bytes of a page: a page ends at 64 MiB, and its last line has at most 1 GiB.
const BLANK_BYTES_MAX: usize = VALUE_BYTES_MAX + (64 << 20);
/// Lines are restored one by one if a search leaves at most this part of them.
const FEW_ROWS_DIVISOR: usize = 4;
/// Shorter texts gain nothing from that.
const SEARCHED_BYTES_MIN: usize = 16 << 10;

const NO_LENGTHS: Fault = Fault::Malformed("lines without lengths");

/// The columns of a page decoded so far.
#[derive(Default)]
pub(super) struct TextPage {
    arrivals: Option<Vec<u64>>,
    line_ends: Option<Vec<u32>>,
    line_bytes: Option<Bytes>,
    /// The lines without their identifiers and numbers, which are in the next two fields.
    line_text: Option<Bytes>,
    identifiers: Option<Bytes>,
    numbers: Option<Bytes>,
    metadata: MetadataCollector,
    /// The rows to restore. Must be set before any chunk but the lines is taken.
    pub(super) span: Range<usize>,
}

impl TextPage {
    pub(super) fn take(&mut self, planned: &PlannedChunk, raw: Bytes, rows: usize) -> Result<(), Fault> {
        let chunk = &planned.chunk;
        match chunk.column {
            Column::Arrivals => {
                let arrivals = numbers::take(chunk.encoding, &raw, rows)?;
                self.arrivals = Some(arrivals[self.span.clone()].iter().map(|&n| n as u64).collect());
            }
            Column::LineLengths => self.line_ends = Some(chunk_encoding::take_lengths(chunk.encoding, &raw, rows)?),
            Column::Lines if chunk.encoding == chunk_encoding::RAW => self.line_bytes = Some(raw),
            Column::Lines
                if matches!(chunk.encoding, chunk_encoding::IDS_EXTRACTED | chunk_encoding::NUMBERS_EXTRACTED) =>
            {
                self.line_text = Some(raw)
            }
            Column::Identifiers if chunk.encoding == chunk_encoding::RAW => self.identifiers = Some(raw),
            Column::Numbers if chunk.encoding == chunk_encoding::RAW => self.numbers = Some(raw),
            Column::Lines | Column::Identifiers | Column::Numbers | Column::Fields => {
                return Err(Fault::UnknownEncoding(chunk.encoding.into()));
            }
            Column::Metadata(_) => {
                let name = planned.key.clone().ok_or(Fault::Malformed("a metadata column without key"))?;
                let values = MetadataValues::take(chunk.encoding, &raw, rows)?.gather(self.span.clone())?;
                self.metadata.push(MetadataColumn { name, values });
            }
            Column::Timestamps | Column::Payload(_) | Column::Other(_) => {}
        }
        Ok(())
    }

    /// Returns offsets in the text, with at least one in each line that meets `condition`. Returns `None` if all lines
    /// of the page's `rows` should be restored.
    pub(super) fn find(&self, condition: &LineCondition, rows: usize) -> Option<Vec<usize>> {
        let text = self.line_bytes.as_ref().or(self.line_text.as_ref())?;
        let has_fitting_size = (SEARCHED_BYTES_MIN..=LocatedText::TEXT_BYTES_MAX).contains(&text.len());
        let hits_max = if has_fitting_size { rows / FEW_ROWS_DIVISOR } else { 0 };
        extract::find(text, condition, self.line_bytes.is_none(), hits_max)
    }

    /// Keeps the rows of `selection` that have one of the `hits` of [`TextPage::find`], and returns their lines.
    pub(super) fn found_lines(&self, hits: &[usize], selection: &mut Selection) -> Result<LineColumn, Fault> {
        let ends = self.line_ends.as_deref().ok_or(NO_LENGTHS)?;
        if let Some(all) = &self.line_bytes {
            let all = chunk_encoding::lines(all.clone(), ends.to_vec())?;
            keep_rows_at(hits.iter().copied(), ends, selection);
            return Ok(selection.rows().iter().map(|&row| all.get(row as usize)).collect());
        }
        let [text, ids, numbers] =
            [&self.line_text, &self.identifiers, &self.numbers].map(|part| part.as_deref().unwrap_or_default());
        let until = selection.rows().last().map_or(0, |&row| ends[row as usize]);
        let located = LocatedText::new(text, ids, numbers, until as usize)?;
        keep_rows_at(hits.iter().filter_map(|&hit| located.offset_in_lines(hit)), ends, selection);

        let lines = selection.rows().iter().map(|&row| bytes_of(ends, row as usize..row as usize + 1));
        let mut bytes = Vec::with_capacity(lines.clone().map(|line| line.len()).sum());
        let mut found_ends = Vec::with_capacity(selection.len());
        for line in lines {
            located.restore(line, &mut bytes)?;
            found_ends.push(bytes.len() as u32);
        }
        chunk_encoding::lines(bytes.into(), found_ends)
    }

    /// Returns the bytes of the lines of `rows`, which is not empty.
    pub(super) fn line_bytes(&self, rows: Range<usize>) -> usize {
        self.line_ends.as_ref().map_or(0, |ends| bytes_of(ends, rows).len())
    }

    /// Returns the rows of the span, without runs. `timestamps` cover the whole page. With `blank_lines`, lines of
    /// which only the lengths were read are filled with zeros.
    pub(super) fn finish(mut self, mut timestamps: Vec<i64>, blank_lines: bool) -> Result<Rows, Fault> {
        let rows = self.span.len();
        timestamps.truncate(self.span.end);
        timestamps.drain(..self.span.start);
        timestamps.shrink_to_fit();
        let lines = match self.line_ends.take() {
            Some(ends) => self.lines(&ends, blank_lines)?,
            None if self.line_bytes.is_none() => LineColumn::blank(rows),
            None => return Err(NO_LENGTHS),
        };
        let metadata = self.metadata.finish(rows).ok_or(Fault::Malformed("a metadata key twice"))?;
        let arrivals = self.arrivals.unwrap_or_else(|| vec![0; rows]);
        Ok(Rows { runs: Vec::new(), timestamps, arrivals, lines, metadata })
    }

    /// Returns the lines of the span, which is not empty, given the `ends` of all lines.
    fn lines(&self, ends: &[u32], blank_lines: bool) -> Result<LineColumn, Fault> {
        let len = ends.last().map_or(0, |&end| end as usize);
        let wanted = bytes_of(ends, self.span.clone());
        let start = wanted.start as u32;
        let bytes = match (&self.line_text, &self.line_bytes) {
            (Some(text), _) => {
                let ids = self.identifiers.as_deref().unwrap_or_default();
                extract::join_part(text, ids, self.numbers.as_deref().unwrap_or_default(), len, wanted)?
            }
            (None, Some(all)) if all.len() != len => return Err(Fault::Malformed("lines and their lengths disagree")),
            // A small part is copied, so that it does not keep the whole page in memory.
            (None, Some(all)) if wanted.len() * 2 < len => Bytes::copy_from_slice(&all[wanted]),
            (None, Some(all)) => all.slice(wanted),
            (None, None) if !blank_lines => return Err(Fault::Malformed("lengths without lines")),
            (None, None) if len > BLANK_BYTES_MAX => return Err(Fault::Malformed("lines longer than a page may hold")),
            (None, None) => vec![0; wanted.len()].into(),
        };
        chunk_encoding::lines(bytes, ends[self.span.clone()].iter().map(|end| end - start).collect())
    }
}

/// Returns the place of `rows` in lines with these `ends`. There must be at least one row.
fn bytes_of(ends: &[u32], rows: Range<usize>) -> Range<usize> {
    rows.start.checked_sub(1).map_or(0, |before| ends[before] as usize)..ends[rows.end - 1] as usize
}

/// Keeps the rows whose lines have one of the ascending `offsets`.
fn keep_rows_at(offsets: impl Iterator<Item = usize>, ends: &[u32], selection: &mut Selection) {
    let mut is_found = vec![false; ends.len() + 1];
    let mut row = 0;
    for offset in offsets {
        row += ends[row..].iter().take_while(|&&end| end as usize <= offset).count();
        is_found[row] = true;
    }
    selection.retain_rows(|row| is_found[row]);
}
