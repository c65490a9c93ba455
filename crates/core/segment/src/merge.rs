//! Sorted rows of several sources as one sorted sequence without copies: what folds objects together
//! and what gives queries one answer from replicas.
//!
//! Within a stream the sources that have it advance together by timestamp. Where one of them is
//! alone, up to the next timestamp of any other, its rows pass in ranges without being looked at.
//! Where several have rows with one timestamp, these rows are put in order (arrival, then source,
//! then place in the source) and each that equals an earlier one is dropped.

mod cursor;
mod group;

use skald_model::{Labels, Rows};

use crate::append::RowsAppender;
use cursor::Cursor;
use group::Group;

/// Batches of rows: sorted within and from one to the next, free of copies among themselves.
pub trait RowSource {
    /// Why a batch cannot be had.
    type Error;

    /// The next batch, `None` at the end. Batches may be empty.
    ///
    /// # Errors
    /// When rows are missing; the merge then ends with that error.
    fn next(&mut self) -> Result<Option<Rows>, Self::Error>;
}

/// Counts of one merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MergeStats {
    /// Rows the sources gave.
    pub rows_in: u64,
    /// Rows dropped as copies.
    pub duplicates: u64,
}

/// Batches are handed on when they reach this many bytes of lines: a page.
const BATCH_BYTES: usize = 1 << 20;
/// Or this many rows.
const BATCH_ROWS: usize = 1 << 16;
/// A range of at least this many bytes of lines passes as a slice of its source's buffer; below it a
/// copy is cheaper than a batch of its own.
const PASS_BYTES: usize = 128 << 10;

/// The merge in progress; itself a source.
#[derive(Debug)]
pub struct Merge<S> {
    cursors: Vec<Cursor<S>>,
    /// The cursors that stand in the stream being merged, in the order of sources.
    active: Vec<usize>,
    started: bool,
    out: RowsAppender,
    /// A range that passes uncopied, after what `out` holds.
    passing: Option<Rows>,
    group: Group,
    stats: MergeStats,
}

/// Merges `sources`; where rows tie in everything but content, the earlier source comes first, so
/// older runs stand before younger ones.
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
    /// Counts so far.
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

    /// Finds the first stream of all cursors and who has it; false at the end.
    fn begin_stream(&mut self) -> bool {
        let Some(first) = self.cursors.iter().filter_map(Cursor::labels).min().cloned() else { return false };
        self.active = (0..self.cursors.len()).filter(|&i| self.cursors[i].labels() == Some(&first)).collect();
        true
    }

    /// Moves on by one range of one source, or by one group of equal timestamps.
    fn step(&mut self) -> Result<(), S::Error> {
        let (mut first, mut other, mut at) = (i64::MAX, i64::MAX, 0);
        let mut tied = false;
        for (position, &i) in self.active.iter().enumerate() {
            let time = self.cursors[i].time();
            if position == 0 || time < first {
                (other, first, at, tied) = (if position == 0 { i64::MAX } else { first }, time, position, false);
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

    /// Moves the cursor at `place` of the active ones to row `to` of its batch; it leaves the active
    /// ones where its stream ends.
    fn advance(&mut self, position: usize, to: usize) -> Result<(), S::Error> {
        let cursor = &mut self.cursors[self.active[position]];
        if !cursor.advance(to, &mut self.stats)? {
            self.active.remove(position);
        }
        Ok(())
    }

    /// Takes all rows of the stream with timestamp `time` out of all sources, in order, without copies.
    fn take_group(&mut self, time: i64) -> Result<(), S::Error> {
        self.group.clear();
        let labels = self.cursors[self.active[0]].labels().cloned().unwrap_or_else(Labels::empty);
        let mut position = 0;
        while position < self.active.len() {
            let source = self.active[position];
            // The group may go on in the source's next batch, even where the stream's run ends.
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
