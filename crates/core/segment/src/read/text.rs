//! Decodes the chunks of a page whose lines are text.

use bytes::Bytes;
use skald_model::{LineColumn, LineCondition, MetadataCollector, MetadataColumn, Rows};

use super::{NO_TIMESTAMPS, PlannedChunk};
use crate::{
    column::{self, numbers},
    error::Fault,
    extract,
    format::VALUE_BYTES_MAX,
    page::Column,
};

/// Upper bound on the line bytes of a page: a page ends at 64 MiB, and its last line has at most 1 GiB.
const BLANK_BYTES_MAX: usize = VALUE_BYTES_MAX + (64 << 20);

/// The columns of a page decoded so far.
#[derive(Default)]
pub(super) struct TextPage {
    timestamps: Option<Vec<i64>>,
    arrivals: Option<Vec<u64>>,
    line_ends: Option<Vec<u32>>,
    line_bytes: Option<Bytes>,
    /// The lines without their identifiers and numbers, which are in the next two fields.
    line_text: Option<Bytes>,
    identifiers: Option<Bytes>,
    numbers: Option<Bytes>,
    metadata: MetadataCollector,
}

impl TextPage {
    pub(super) fn take(&mut self, planned: &PlannedChunk, raw: Bytes, rows: usize) -> Result<(), Fault> {
        let chunk = &planned.chunk;
        match chunk.column {
            Column::Timestamps => self.timestamps = Some(numbers::take(chunk.encoding, &raw, rows)?),
            Column::Arrivals => {
                let arrivals = numbers::take(chunk.encoding, &raw, rows)?;
                self.arrivals = Some(arrivals.into_iter().map(|n| n as u64).collect());
            }
            Column::LineLengths => self.line_ends = Some(column::take_lengths(chunk.encoding, &raw, rows)?),
            Column::Lines if chunk.encoding == column::RAW => self.line_bytes = Some(raw),
            Column::Lines if matches!(chunk.encoding, column::IDS_EXTRACTED | column::NUMBERS_EXTRACTED) => {
                self.line_text = Some(raw)
            }
            Column::Identifiers if chunk.encoding == column::RAW => self.identifiers = Some(raw),
            Column::Numbers if chunk.encoding == column::RAW => self.numbers = Some(raw),
            Column::Lines | Column::Identifiers | Column::Numbers | Column::Fields => {
                return Err(Fault::UnknownEncoding(chunk.encoding.into()));
            }
            Column::Metadata(_) => {
                let name = planned.key.clone().ok_or(Fault::Malformed("a metadata column without key"))?;
                self.metadata.push(MetadataColumn { name, values: column::take_values(chunk.encoding, &raw, rows)? });
            }
            Column::Other(_) => {}
        }
        Ok(())
    }

    /// Returns whether a line may match `condition`, judging only by the text.
    pub(super) fn may_match(&self, condition: &LineCondition) -> bool {
        match (&self.line_bytes, &self.line_text) {
            (Some(lines), _) => extract::may_match(lines, condition, false),
            (None, Some(text)) => extract::may_match(text, condition, true),
            (None, None) => true,
        }
    }

    /// Returns all rows of the page, without runs. With `blank_lines`, lines of which only the lengths were read are
    /// filled with zeros.
    pub(super) fn finish(self, rows: usize, blank_lines: bool) -> Result<Rows, Fault> {
        let timestamps = self.timestamps.ok_or(NO_TIMESTAMPS)?;
        let mut line_bytes = self.line_bytes;
        if let Some(text) = self.line_text
            && let Some(ends) = &self.line_ends
        {
            let ids = self.identifiers.unwrap_or_default();
            let numbers = self.numbers.unwrap_or_default();
            line_bytes = Some(extract::join(&text, &ids, &numbers, ends.last().map_or(0, |&end| end as usize))?);
        }
        if blank_lines
            && line_bytes.is_none()
            && let Some(ends) = &self.line_ends
        {
            let len = ends.last().map_or(0, |&end| end as usize);
            if len > BLANK_BYTES_MAX {
                return Err(Fault::Malformed("lines longer than a page may hold"));
            }
            line_bytes = Some(vec![0; len].into());
        }
        let lines = match (line_bytes, self.line_ends) {
            (Some(bytes), Some(ends)) => column::lines(bytes, ends)?,
            (None, None) => LineColumn::blank(rows),
            _ => return Err(Fault::Malformed("lines without lengths or lengths without lines")),
        };
        let metadata = self.metadata.finish(rows).ok_or(Fault::Malformed("a metadata key twice"))?;
        Ok(Rows {
            runs: Vec::new(),
            timestamps,
            arrivals: self.arrivals.unwrap_or_else(|| vec![0; rows]),
            lines,
            metadata,
        })
    }
}
