//! Feeds the values of a column to a [`ValueSink`], each with the number of its rows if repeats are cheap to find.

use skald_model::{Labels, LineShape, ShapeFields};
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
    sketch::{ValueSketch, parsed_value},
};

/// Numbers below this value, and all dictionary codes, are emitted only once per page.
const REPEATING: usize = 1 << 13;

/// A collector of field values. It assigns the field numbers itself.
pub trait ValueSink {
    /// Returns true if it counts rows. It then gets the exact number of rows with each value.
    fn counts(&self) -> bool {
        false
    }

    /// Announces the metadata keys of the page whose shapes follow. They affect the names of its fields.
    fn begin_page(&mut self, _metadata_keys: &[&str]) {}

    /// Accepts the labels of some `rows`, if it counts.
    fn stream(&mut self, _labels: &Labels, _rows: u64) {}

    /// Returns the fields of `rows` of a shape, in streams with the label names of `labels`. There are no rows if
    /// only the head of the page is read.
    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields;

    /// Returns the field of a metadata key.
    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32>;

    /// Returns true if the values of `field` are objects or arrays, which it takes as they are stored.
    fn takes_json(&self, _field: u32) -> bool {
        false
    }

    /// Accepts the value of some `rows`, with its escapes resolved.
    fn value(&mut self, field: u32, value: &[u8], rows: u64);

    /// Returns true if it does not tell apart the instants that are written like `example`. One then stands for all.
    fn ignores_instants(&self, _example: &[u8]) -> bool {
        false
    }

    /// Accepts the sketch of some values. Returns false if the sink needs the values themselves.
    fn sketch(&mut self, _field: u32, _sketch: &ValueSketch<'_>) -> bool {
        false
    }

    /// Returns the largest xxh3-64 of a value that `field` still needs. Numbers, instants, addresses and identifiers
    /// with a larger hash are skipped once the sink has seen one value of their column, and thus its type.
    fn hash_max(&self, _field: u32) -> u64 {
        u64::MAX
    }
}

/// Feeds a stored value of a line to `sink`. One with an invalid escape is empty.
pub(super) fn emit_stored(sink: &mut dyn ValueSink, field: u32, stored: &[u8], rows: u64) {
    sink.value(field, &parsed_value(stored, !sink.takes_json(field)).unwrap_or_default(), rows);
}

/// A cell that stands for its repeats.
struct Repeated {
    /// Its index in the selection, and its position in the column.
    index: u32,
    position: u32,
    rows: u32,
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

    /// Feeds the values of `cells` to `sink` as `field`.
    pub(super) fn emit(&self, cells: &Cells, field: u32, sink: &mut dyn ValueSink) -> Result<(), Fault> {
        let mut text = OutputBuffer::new(64);
        let timestamps = self.selection.timestamps();
        let is_typed = !matches!(
            self.values,
            LoadedColumn::Constant
                | LoadedColumn::Dictionary { .. }
                | LoadedColumn::Texts { .. }
                | LoadedColumn::Coded { .. }
        );
        let mut hash_max = u64::MAX;
        let distinct = self.without_repeats(cells)?;
        for (number, &Repeated { index, position, rows }) in distinct.iter().enumerate() {
            self.write(position as usize, timestamps[index as usize], &mut text).ok_or(MALFORMED)?;
            if number == 0
                && matches!(self.values, LoadedColumn::Instants { .. })
                && sink.ignores_instants(text.bytes())
            {
                emit_stored(sink, field, text.bytes(), distinct.iter().map(|cell| u64::from(cell.rows)).sum());
                break;
            }
            // The sink counts distinct values by their smallest hashes, so a larger one cannot change its count.
            if hash_max < u64::MAX && xxh3_64(text.bytes()) > hash_max {
                continue;
            }
            emit_stored(sink, field, text.bytes(), rows.into());
            if is_typed {
                hash_max = sink.hash_max(field);
            }
        }
        Ok(())
    }

    /// Returns the cells without the repeats that are cheap to detect.
    fn without_repeats(&self, cells: &Cells) -> Result<Vec<Repeated>, Fault> {
        let repeating = match self.values {
            LoadedColumn::Constant => 1,
            LoadedColumn::Numbers { .. } => REPEATING,
            values => values.dictionary_len().unwrap_or(0),
        };
        // By dictionary code or number, one more than the position of its first cell in the result.
        let mut firsts = vec![0; repeating];
        let mut distinct: Vec<Repeated> = Vec::new();
        cells.each(self.selection, |index, position| {
            let number = if repeating <= 1 { Some(0) } else { self.values.number(position, 0) };
            let mut unlisted = 0;
            let first =
                number.and_then(|number| firsts.get_mut(usize::try_from(number).ok()?)).unwrap_or(&mut unlisted);
            if *first == 0 {
                distinct.push(Repeated { index: index as u32, position: position as u32, rows: 0 });
                *first = distinct.len() as u32;
            }
            distinct[*first as usize - 1].rows += 1;
            Some(())
        })?;
        Ok(distinct)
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
