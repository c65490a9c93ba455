//! The size at which a page is full.
//!
//! A query pays for the shapes and the dictionaries of each page, however few rows it has. So a page of long lines grows
//! beyond the usual size, as long as it stays cheap to fetch.

use skald_model::LineColumn;

/// The usual bytes of lines in a page. Pages that the options make smaller do not grow.
pub(super) const PAGE_BYTES: usize = 1 << 20;
/// Bytes of lines up to which a page grows.
pub const GROWN_PAGE_BYTES: usize = 4 << 20;
/// Rows, and estimated stored bytes, at which it stops growing.
const GROWN_ROWS: usize = 4096;
const GROWN_STORED_BYTES: u64 = 192 << 10;

/// The limits of the lines in the open page.
#[derive(Clone, Copy, Debug)]
pub(super) struct PageSize {
    /// Bytes of lines that fill a page.
    pub(super) bytes: usize,
    /// The same for a page with few rows. It is 0 until a full page has shown how the section's lines are stored.
    grown_bytes: usize,
}

impl PageSize {
    pub(super) fn new(bytes: usize) -> Self {
        Self { bytes, grown_bytes: 0 }
    }

    /// Learns from a written page with these bytes of lines. `stored_bytes` is `None` if it has no shapes.
    pub(super) fn learn(&mut self, line_bytes: usize, stored_bytes: Option<u64>) {
        if line_bytes >= self.bytes && self.bytes >= PAGE_BYTES {
            let fitting = stored_bytes.map_or(0, |stored| line_bytes as u64 * GROWN_STORED_BYTES / stored.max(1));
            self.grown_bytes = fitting.min(GROWN_PAGE_BYTES as u64) as usize;
        }
    }

    /// Returns whether a page with this many `rows` and `line_bytes` is full.
    pub(super) fn is_reached(self, rows: usize, line_bytes: usize) -> bool {
        line_bytes >= self.bytes && (rows >= GROWN_ROWS || line_bytes >= self.grown_bytes)
    }

    /// Returns the number of `lines` from `at` that fill such a page: at least one, and none past `end`.
    pub(super) fn room(self, rows: usize, line_bytes: usize, lines: &LineColumn, at: usize, end: usize) -> usize {
        let within = |bytes: usize| fitting(lines, at, end, bytes.saturating_sub(line_bytes));
        within(self.bytes).max(within(self.grown_bytes).min(GROWN_ROWS.saturating_sub(rows)))
    }
}

/// Returns the number of values from `at` needed to fill `room` bytes: at least one, and none past `end`.
pub(super) fn fitting(column: &LineColumn, at: usize, end: usize, room: usize) -> usize {
    let start = column.start(at);
    let below = column.ends()[at..end].partition_point(|&e| (e as usize - start) < room);
    (below + 1).min(end - at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pages_of_long_lines_that_compress_well_grow() {
        // Bytes of a line, stored bytes of the last full page, and the rows that fill the next.
        let cases = [
            (128, Some(40 << 10), 8192),
            (512, Some(40 << 10), 4096),
            (2048, Some(40 << 10), 2048),
            (2048, Some(96 << 10), 1024),
            (2048, Some(400 << 10), 512),
            (2048, None, 512),
        ];
        for (len, stored_bytes, rows) in cases {
            let lines: LineColumn = std::iter::repeat_n(vec![b'a'; len], rows + 1).collect();
            let mut size = PageSize::new(PAGE_BYTES);
            size.learn(PAGE_BYTES, stored_bytes);
            size.learn(PAGE_BYTES / 2, Some(1));
            assert_eq!(size.room(0, 0, &lines, 0, lines.len()), rows, "{len} {stored_bytes:?}");
            assert!(size.is_reached(rows, rows * len) && !size.is_reached(rows - 1, (rows - 1) * len));
        }
    }
}
