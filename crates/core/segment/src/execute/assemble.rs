//! Completes restored lines with the streams, timestamps and metadata of their rows.

use skald_model::{LineColumn, MetadataCollector, MetadataColumn, Rows, StreamRun};

use super::Selection;
use crate::{
    encoding::chunk_encoding::MetadataValues,
    error::{Fault, SegmentError},
    object::page::Column,
    select::{Fetched, PageRead, PlannedChunk},
};

impl PageRead {
    /// Assembles the rows of `selection`, with all planned columns.
    pub(super) fn whole_rows(
        &self,
        fetched: Fetched<'_>,
        selection: &Selection,
        lines: LineColumn,
    ) -> Result<Rows, SegmentError> {
        self.rows_with(fetched, selection, lines, |_| true)
    }

    /// Like [`PageRead::whole_rows`], with only the `selected` keys of metadata.
    pub(crate) fn rows_with(
        &self,
        fetched: Fetched<'_>,
        selection: &Selection,
        lines: LineColumn,
        selected: impl Fn(&str) -> bool,
    ) -> Result<Rows, SegmentError> {
        let mut rows = self.assemble(selection, lines, self.metadata(fetched, selected)?)?;
        if let Some(chunk) = self.chunk(Column::Arrivals) {
            let all = self.numbers(chunk, fetched)?;
            rows.arrivals = selection.rows().iter().map(|&row| all[row as usize] as u64).collect();
        }
        Ok(rows)
    }

    /// Reads the metadata columns whose keys are `selected`.
    pub(crate) fn metadata(
        &self,
        fetched: Fetched<'_>,
        selected: impl Fn(&str) -> bool,
    ) -> Result<Vec<(&PlannedChunk, MetadataValues)>, SegmentError> {
        let mut columns = Vec::new();
        for planned in self.chunks.iter().filter(|planned| planned.key.as_deref().is_some_and(&selected)) {
            columns.push((planned, self.metadata_values(planned, fetched)?));
        }
        Ok(columns)
    }

    /// Returns the stream runs of `rows`.
    pub(crate) fn runs(&self, rows: &[u32]) -> Vec<StreamRun> {
        let mut runs: Vec<StreamRun> = Vec::new();
        for (position, range) in self.selection.rows().enumerate() {
            let end = rows.partition_point(|&row| (row as usize) < range.end) as u32;
            if end > runs.last().map_or(0, |run| run.end) {
                runs.push(StreamRun { labels: self.selection.labels(position), end });
            }
        }
        runs
    }

    /// Assembles the rows of `selection`, without arrivals.
    pub(crate) fn assemble(
        &self,
        selection: &Selection,
        lines: LineColumn,
        columns: Vec<(&PlannedChunk, MetadataValues)>,
    ) -> Result<Rows, SegmentError> {
        let mut metadata = MetadataCollector::default();
        for (planned, values) in columns {
            let rows = selection.rows().iter().map(|&row| row as usize);
            let values = values.gather(rows).map_err(|fault| self.fail(fault, planned))?;
            metadata.push(MetadataColumn { name: planned.key.clone().unwrap_or_default(), values });
        }
        let metadata = metadata.finish(selection.len());
        Ok(Rows {
            runs: self.runs(selection.rows()),
            timestamps: selection.timestamps().to_vec(),
            arrivals: vec![0; selection.len()],
            lines,
            metadata: metadata.ok_or_else(|| self.fail_whole(Fault::Malformed("a metadata key twice")))?,
        })
    }
}
