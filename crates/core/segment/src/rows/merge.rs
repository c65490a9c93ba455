//! Merges sorted sources of rows into one sorted, deduplicated sequence. Used to fold objects and to combine the
//! responses of replicas in queries.
//!
//! Within a stream, the sources advance together by timestamp. Rows of one source that precede the next timestamp of
//! every other source pass through as a range, without being inspected. Rows of several sources with the same timestamp
//! are ordered (by arrival, then source, then position in the source), and duplicates of earlier rows are dropped.
//!
//! This is a k-way merge. Of sources with the times 1, 2, 5 and 5, 6, the rows at 1 and 2 pass as one range, and only
//! the two rows at 5 are compared.

mod cursor;
mod group;

use skald_model::{Labels, Rows};

use super::append::RowsAppender;
use cursor::Cursor;
use group::Group;

/// A source of row batches. Rows are sorted and free of duplicates, within and across batches.
pub trait RowSource {
    /// Error from reading a batch.
    type Error;

    /// Returns the next batch, or `None` at the end. Batches may be empty.
    ///
    /// # Errors
    /// If rows cannot be read. A merge then ends with that error.
    fn next(&mut self) -> Result<Option<Rows>, Self::Error>;
}

/// Statistics of one merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MergeStats {
    /// Rows read from the sources.
    pub rows_in: u64,
    /// Rows dropped as duplicates.
    pub duplicates: u64,
}

/// Bytes of lines at which a batch is emitted: the size of a page.
const BATCH_BYTES: usize = 1 << 20;
/// Rows at which a batch is emitted.
const BATCH_ROWS: usize = 1 << 16;
/// A range with at least this many bytes of lines is emitted as a slice of its source's buffer. For smaller ranges,
/// copying is cheaper than a separate batch.
const PASS_BYTES: usize = 32 << 10;

/// A merge in progress. It is itself a [`RowSource`].
#[derive(Debug)]
pub struct Merge<S> {
    cursors: Vec<Cursor<S>>,
    /// The cursors positioned in the current stream, in source order.
    active: Vec<usize>,
    started: bool,
    out: RowsAppender,
    /// A range to emit without copying, after the rows in `out`.
    passing: Option<Rows>,
    group: Group,
    stats: MergeStats,
}

/// Merges `sources`. If rows differ only in content, the earlier source comes first, so older runs precede newer ones.
pub fn merge<S: RowSource>(sources: Vec<S>) -> Merge<S> {
    Merge {
        cursors: sources.into_iter().map(Cursor::new).collect(),
        active: Vec::new(),
        started: false,
        out: RowsAppender::default(),
        passing: None,
        group: Group::default(),
        stats: MergeStats::default(),
    }
}

impl<S: RowSource> RowSource for Merge<S> {
    type Error = S::Error;

    fn next(&mut self) -> Result<Option<Rows>, S::Error> {
        if !self.started {
            self.started = true;
            for cursor in &mut self.cursors {
                cursor.fill(&mut self.stats)?;
            }
        }
        loop {
            if let Some(rows) = self.ready() {
                return Ok(Some(rows));
            }
            if self.active.is_empty() && !self.begin_stream() {
                return Ok((!self.out.is_empty()).then(|| self.out.take()));
            }
            self.step()?;
        }
    }
}

impl<S: RowSource> Merge<S> {
    /// Returns the statistics so far.
    pub fn stats(&self) -> MergeStats {
        self.stats
    }

    fn ready(&mut self) -> Option<Rows> {
        let full = self.out.lines.bytes.len() >= BATCH_BYTES || self.out.len() >= BATCH_ROWS;
        if full || (self.passing.is_some() && !self.out.is_empty()) {
            return Some(self.out.take_batch());
        }
        self.passing.take()
    }

    /// Finds the smallest stream of all cursors and activates the cursors that have it. Returns false at the end.
    fn begin_stream(&mut self) -> bool {
        let Some(first) = self.cursors.iter().filter_map(Cursor::labels).min().cloned() else { return false };
        self.active = (0..self.cursors.len()).filter(|&i| self.cursors[i].labels() == Some(&first)).collect();
        true
    }

    /// Advances by one range of one source, or by one group of equal timestamps.
    fn step(&mut self) -> Result<(), S::Error> {
        // The source with the earliest row can be copied up to the earliest row of any other. Only a tie can hide
        // duplicates.
        let mut first = i64::MAX;
        let mut other = i64::MAX;
        let mut at = 0;
        let mut tied = false;
        for (position, &i) in self.active.iter().enumerate() {
            let time = self.cursors[i].time();
            if position == 0 || time < first {
                other = if position == 0 { i64::MAX } else { first };
                first = time;
                at = position;
                tied = false;
            } else {
                tied |= time == first;
                other = other.min(time);
            }
        }
        if tied {
            return self.take_group(first);
        }
        let alone = self.active.len() == 1;
        let cursor = &mut self.cursors[self.active[at]];
        let range = if alone { cursor.at..cursor.run_end } else { cursor.until(other) };
        let bytes = cursor.line_bytes(&range);
        if bytes >= PASS_BYTES {
            self.passing = Some(cursor.pass(range.clone()));
        } else {
            let labels = &cursor.rows.runs[cursor.run].labels;
            self.out.append(labels, &cursor.rows, range.clone());
        }
        self.advance(at, range.end)
    }

    /// Moves the active cursor at `position` to row `to` of its batch, and deactivates it if its stream ends.
    fn advance(&mut self, position: usize, to: usize) -> Result<(), S::Error> {
        let cursor = &mut self.cursors[self.active[position]];
        if !cursor.advance(to, &mut self.stats)? {
            self.active.remove(position);
        }
        Ok(())
    }

    /// Takes the stream's rows with timestamp `time` from all sources, and emits them ordered and deduplicated.
    fn take_group(&mut self, time: i64) -> Result<(), S::Error> {
        self.group.clear();
        let labels = self.cursors[self.active[0]].labels().cloned().unwrap_or_else(Labels::empty);
        let mut position = 0;
        while position < self.active.len() {
            let source = self.active[position];
            // The group may continue in the source's next batch, even if the stream's run ends here.
            loop {
                let cursor = &mut self.cursors[source];
                let end = cursor.until_past(time);
                self.group.add(&cursor.rows, cursor.at..end);
                let same_batch = end < cursor.run_end;
                if !cursor.advance(end, &mut self.stats)? {
                    self.active.remove(position);
                    break;
                }
                if same_batch || self.cursors[source].time() != time {
                    position += 1;
                    break;
                }
            }
        }
        self.stats.duplicates += self.group.emit(&labels, &mut self.out);
        Ok(())
    }
}
