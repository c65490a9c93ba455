//! Builds the histogram while a section is written. It counts both per stream and per service, and keeps the finer
//! histogram that fits the size limit.

use std::collections::BTreeMap;

use skald_model::Rows;

use super::{Columns, Histogram, end_of, minute_of};
use crate::error::WriteError;

/// A histogram may take 1/333 (0.3%) of the line bytes.
const SIZE_DIVISOR: u64 = 333;
/// Histograms up to this size are always kept.
const BYTES_FLOOR: u64 = 4096;
/// Per-stream counting is abandoned when its uncompressed size exceeds twice the limit by this much.
const SLACK_BYTES: u64 = 1 << 20;
/// Maximum number of levels. With more, the key is being used for something else, and no histogram is written.
const LEVELS_MAX: usize = 32;

/// Collects the cells of the section being written.
#[derive(Debug)]
pub(crate) struct CellWriter {
    /// The levels seen, or `None` if there are too many. The first represents rows without a level.
    levels: Option<Vec<Vec<u8>>>,
    /// Cells with one group per stream. `None` once they are too large.
    by_stream: Option<Columns>,
    /// Cells of the stream's current minute, by level.
    minute: Vec<(u8, u64, u64)>,
    current_minute: i64,
    /// Cells with one group per service. `sizes` has the number of streams in each.
    by_service: Columns,
    sizes: Vec<u64>,
    service: String,
    service_cells: BTreeMap<(i64, u8), (u64, u64)>,
    line_bytes: u64,
}

impl CellWriter {
    pub(crate) fn new() -> Self {
        Self {
            levels: Some(vec![Vec::new()]),
            by_stream: Some(Columns::default()),
            minute: Vec::new(),
            current_minute: i64::MIN,
            by_service: Columns::default(),
            sizes: Vec::new(),
            service: String::new(),
            service_cells: BTreeMap::new(),
            line_bytes: 0,
        }
    }

    /// Begins the next stream, which belongs to `service`.
    pub(crate) fn begin_stream(&mut self, service: &str) {
        if !self.sizes.is_empty() {
            self.end_stream();
        }
        match self.sizes.last_mut() {
            Some(size) if self.service == service => *size += 1,
            _ => {
                if !self.sizes.is_empty() {
                    self.end_service();
                }
                self.service.clear();
                self.service.push_str(service);
                self.sizes.push(1);
            }
        }
    }

    /// Counts rows of the current stream.
    pub(crate) fn add(&mut self, rows: &Rows, range: std::ops::Range<usize>) {
        let Some(levels) = &mut self.levels else { return };
        let values = rows.metadata.column(Histogram::LEVEL_KEY).map(|column| &column.values);
        let sparse = values.is_none() && !rows.metadata.sparse().is_empty();
        let mut last: (&[u8], u8) = (&[], 0);
        // Bounds of the current minute: the start is exclusive, the end inclusive.
        let mut bounds = (i64::MAX, i64::MAX);
        let mut minute = self.current_minute;
        for i in range {
            let timestamp = rows.timestamps[i];
            if timestamp <= bounds.0 || timestamp > bounds.1 {
                minute = minute_of(timestamp);
                let until = end_of(minute).0;
                bounds = (until.saturating_sub(Histogram::INTERVAL_NS), until);
                if minute != self.current_minute {
                    flush(&mut self.minute, self.current_minute, &mut self.by_stream, &mut self.service_cells);
                    self.current_minute = minute;
                }
            }
            let level = match values {
                Some(values) => values.get(i),
                None if sparse => rows.metadata.value(Histogram::LEVEL_KEY, i),
                None => &[],
            };
            // Neighbouring rows mostly have the same level, which saves the search.
            if level != last.0 {
                let number = levels.iter().position(|l| l == level).unwrap_or_else(|| {
                    levels.push(level.to_vec());
                    levels.len() - 1
                });
                last = (level, number as u8);
                // The block cannot store such levels, so the section gets no histogram.
                if number >= LEVELS_MAX || std::str::from_utf8(level).is_err() {
                    self.levels = None;
                    return;
                }
            }
            let bytes = rows.lines.get(i).len() as u64;
            self.line_bytes += bytes;
            match self.minute.iter_mut().find(|cell| cell.0 == last.1) {
                Some((_, cell_rows, cell_bytes)) => {
                    *cell_rows += 1;
                    *cell_bytes += bytes;
                }
                None => self.minute.push((last.1, 1, bytes)),
            }
        }
        debug_assert_eq!(minute, self.current_minute);
    }

    /// Returns the block for the section's index if it is small enough, and resets the writer. `stored_len` returns the
    /// compressed size of a block.
    pub(crate) fn finish(
        &mut self,
        mut stored_len: impl FnMut(&[u8]) -> Result<usize, WriteError>,
    ) -> Result<Option<Vec<u8>>, WriteError> {
        if !self.sizes.is_empty() {
            self.end_stream();
            self.end_service();
        }
        let done = std::mem::replace(self, Self::new());
        let Some(levels) = done.levels else { return Ok(None) };
        let budget = (done.line_bytes / SIZE_DIVISOR).max(BYTES_FLOOR);
        let by_stream = done.by_stream.map(|columns| columns.encode(&levels, None));
        let by_service = done.by_service.encode(&levels, Some(&done.sizes));
        for block in by_stream.into_iter().chain([by_service]) {
            if stored_len(&block)? as u64 <= budget {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    fn end_stream(&mut self) {
        flush(&mut self.minute, self.current_minute, &mut self.by_stream, &mut self.service_cells);
        self.current_minute = i64::MIN;
        if let Some(columns) = &mut self.by_stream {
            columns.end_group();
            if columns.len() as u64 > 2 * self.line_bytes / SIZE_DIVISOR + SLACK_BYTES {
                self.by_stream = None;
            }
        }
    }

    fn end_service(&mut self) {
        for ((minute, level), (rows, bytes)) in std::mem::take(&mut self.service_cells) {
            self.by_service.put(minute, level, rows, bytes);
        }
        self.by_service.end_group();
    }
}

/// Moves the cells of a minute into the per-stream and per-service histograms.
fn flush(
    cells: &mut Vec<(u8, u64, u64)>,
    minute: i64,
    by_stream: &mut Option<Columns>,
    service: &mut BTreeMap<(i64, u8), (u64, u64)>,
) {
    cells.sort_unstable();
    for (level, rows, bytes) in cells.drain(..) {
        if let Some(columns) = by_stream {
            columns.put(minute, level, rows, bytes);
        }
        let (service_rows, service_bytes) = service.entry((minute, level)).or_default();
        *service_rows += rows;
        *service_bytes += bytes;
    }
}
