//! Counts rows for the histogram while a section is written, stream by stream and service by service
//! at once, and keeps the finer of the two that is small enough.

use std::collections::BTreeMap;

use skald_model::Rows;

use super::{Columns, Histogram, end_of, minute_of};
use crate::error::WriteError;

/// A histogram may take this part of the lines' bytes: 0.3 %.
const SIZE_DIVISOR: u64 = 333;
/// Smaller histograms are kept whatever they describe.
const BYTES_FLOOR: u64 = 4096;
/// Before compression it may take twice that, and is given up early when it takes more by this.
const SLACK_BYTES: u64 = 1 << 20;
/// Sections with more levels have names for something else there: no histogram.
const LEVELS_MAX: usize = 32;

/// The cells of the section under way.
#[derive(Debug)]
pub(crate) struct CellWriter {
    /// The first one is that of rows without a level. `None`: there are too many.
    levels: Option<Vec<Vec<u8>>>,
    /// A group a stream, until that is too much.
    by_stream: Option<Columns>,
    /// Cells of the stream's current minute, by level.
    minute: Vec<(u8, u64, u64)>,
    current_minute: i64,
    /// A group a service, and of each how many streams it has.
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

    /// The rows that follow are those of another stream, of `service`.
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

    /// Counts rows of the stream under way.
    pub(crate) fn add(&mut self, rows: &Rows, range: std::ops::Range<usize>) {
        let Some(levels) = &mut self.levels else { return };
        let values = rows.metadata.column(Histogram::LEVEL_KEY).map(|column| &column.values);
        let sparse = values.is_none() && !rows.metadata.sparse().is_empty();
        let mut last: (&[u8], u8) = (&[], 0);
        // After the first, up to the second.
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
            if level != last.0 {
                let number = levels.iter().position(|l| l == level).unwrap_or_else(|| {
                    levels.push(level.to_vec());
                    levels.len() - 1
                });
                last = (level, number as u8);
                if number >= LEVELS_MAX || std::str::from_utf8(level).is_err() {
                    self.levels = None;
                    return;
                }
            }
            let bytes = rows.lines.get(i).len() as u64;
            self.line_bytes += bytes;
            match self.minute.iter_mut().find(|cell| cell.0 == last.1) {
                Some(cell) => (cell.1, cell.2) = (cell.1 + 1, cell.2 + bytes),
                None => self.minute.push((last.1, 1, bytes)),
            }
        }
        debug_assert_eq!(minute, self.current_minute);
    }

    /// The block for the section's index, if it is worth its bytes. `stored_len` tells what a block takes
    /// when it is stored. Begins anew.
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

/// Moves the cells of a minute to where they belong.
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
        let of_service = service.entry((minute, level)).or_default();
        (of_service.0, of_service.1) = (of_service.0 + rows, of_service.1 + bytes);
    }
}
