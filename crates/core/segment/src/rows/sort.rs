//! Sorts and deduplicates rows, as needed when a memtable is flushed or queried.
//!
//! Runs are first grouped by stream. Within a stream, small keys are sorted (usually they already are), and the columns
//! are then gathered in ranges. Batches are produced one at a time, so sorting needs little memory beyond the input.

use std::{cmp::Ordering, convert::Infallible};

use hashbrown::{HashMap, HashSet};
use skald_model::{Labels, Rows};

use super::{append::RowsAppender, merge::RowSource};
use crate::encoding::hasher::BuildSliceHasher;

/// Bytes of lines at which a batch is emitted.
const BATCH_BYTES: usize = 1 << 20;
/// Rows at which a batch is emitted.
const BATCH_ROWS: usize = 1 << 16;

/// Sorted batches made from unsorted parts. Both an iterator and a [`RowSource`].
#[derive(Debug)]
pub struct SortedRows {
    parts: Vec<Rows>,
    /// The runs of all parts, sorted by stream, then by part.
    runs: Vec<InputRun>,
    /// Index of the first unsorted run.
    at: usize,
    /// The sorted rows of the current stream. The first `done` have been emitted.
    keys: Vec<Key>,
    done: usize,
    out: RowsAppender,
    duplicates: u64,
}

/// Consecutive rows of one stream in one part.
#[derive(Clone, Copy, Debug)]
struct InputRun {
    stream: u32,
    part: u32,
    start: u32,
    end: u32,
    /// Its number among the part's runs.
    number: u32,
}

/// Sort key and location of a row.
#[derive(Clone, Copy, Debug)]
struct Key {
    timestamp: i64,
    arrival: u64,
    part: u32,
    row: u32,
}

impl Key {
    fn row_hash(&self, parts: &[Rows]) -> u64 {
        parts[self.part as usize].row_hash(self.row as usize)
    }
}

/// Sorts the rows of `parts` by (stream, timestamp, arrival, hash) and deduplicates them. Of rows with the same stream,
/// timestamp, line and metadata, the one with the smallest arrival is kept.
pub fn sort_rows(parts: Vec<Rows>) -> SortedRows {
    let runs = runs_by_stream(&parts);
    SortedRows { runs, parts, at: 0, keys: Vec::new(), done: 0, out: RowsAppender::default(), duplicates: 0 }
}

fn runs_by_stream(parts: &[Rows]) -> Vec<InputRun> {
    let mut runs = Vec::with_capacity(parts.iter().map(|p| p.runs.len()).sum());
    let mut numbers: HashMap<&Labels, u32, BuildSliceHasher> = HashMap::default();
    let mut streams: Vec<&Labels> = Vec::new();
    for (p, part) in parts.iter().enumerate() {
        for (number, (labels, range)) in part.streams().enumerate() {
            let stream = *numbers.entry(labels).or_insert_with(|| {
                streams.push(labels);
                streams.len() as u32 - 1
            });
            runs.push(InputRun {
                stream,
                part: p as u32,
                start: range.start as u32,
                end: range.end as u32,
                number: number as u32,
            });
        }
    }
    let mut order: Vec<(&Labels, u32)> = streams.into_iter().zip(0..).collect();
    order.sort_unstable_by(|a, b| a.0.cmp(b.0));
    let mut rank = vec![0; order.len()];
    for (position, &(_, stream)) in order.iter().enumerate() {
        rank[stream as usize] = position as u32;
    }
    runs.iter_mut().for_each(|run| run.stream = rank[run.stream as usize]);
    runs.sort_by_key(|run| run.stream);
    runs
}

impl Iterator for SortedRows {
    type Item = Rows;

    fn next(&mut self) -> Option<Rows> {
        loop {
            if self.out.lines.bytes.len() >= BATCH_BYTES || self.out.len() >= BATCH_ROWS {
                return Some(self.out.take_batch());
            }
            if self.done == self.keys.len() && !self.sort_stream() {
                return (!self.out.is_empty()).then(|| self.out.take());
            }
            self.gather();
        }
    }
}

impl RowSource for SortedRows {
    type Error = Infallible;

    fn next(&mut self) -> Result<Option<Rows>, Infallible> {
        Ok(Iterator::next(self))
    }
}

impl SortedRows {
    /// Collects all rows into one batch.
    pub fn into_rows(self) -> Rows {
        self.collect()
    }

    /// Returns the number of duplicates dropped so far.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Sorts the keys of the next stream. Returns false if there is none.
    fn sort_stream(&mut self) -> bool {
        let Some(first) = self.runs.get(self.at) else { return false };
        let len = self.runs[self.at..].partition_point(|run| run.stream == first.stream);
        self.keys.clear();
        self.done = 0;
        for run in &self.runs[self.at..self.at + len] {
            let rows = &self.parts[run.part as usize];
            self.keys.extend((run.start..run.end).map(|row| Key {
                timestamp: rows.timestamps[row as usize],
                arrival: rows.arrivals[row as usize],
                part: run.part,
                row,
            }));
        }
        self.at += len;
        let parts = &self.parts;
        if !self.keys.is_sorted_by(|a, b| (a.timestamp, a.arrival) < (b.timestamp, b.arrival)) {
            self.keys.sort_unstable_by(|a, b| compare(parts, a, b));
        }
        self.duplicates += drop_duplicates(parts, &mut self.keys);
        true
    }

    /// Copies rows of the current stream until it ends or the batch is full. Adjacent rows of a part are copied
    /// together.
    fn gather(&mut self) {
        let labels = {
            // Any run of the stream has its labels.
            let run = &self.runs[self.at - 1];
            &self.parts[run.part as usize].runs[run.number as usize].labels
        };
        while self.done < self.keys.len() && self.out.lines.bytes.len() < BATCH_BYTES && self.out.len() < BATCH_ROWS {
            let first = self.keys[self.done];
            let rows = &self.parts[first.part as usize];
            let room = BATCH_BYTES - self.out.lines.bytes.len();
            let mut range = first.row as usize..first.row as usize + 1;
            let start = rows.lines.start(range.start);
            while let Some(key) = self.keys.get(self.done + range.len())
                && key.part == first.part
                && key.row as usize == range.end
                && range.len() < BATCH_ROWS
                && rows.lines.ends()[range.end - 1] as usize - start < room
            {
                range.end += 1;
            }
            self.done += range.len();
            self.out.append(labels, rows, range);
        }
    }
}

/// Orders by timestamp, arrival, then content. Content breaks ties because replicas receive parts in different orders.
fn compare(parts: &[Rows], a: &Key, b: &Key) -> Ordering {
    (a.timestamp, a.arrival).cmp(&(b.timestamp, b.arrival)).then_with(|| a.row_hash(parts).cmp(&b.row_hash(parts)))
}

/// Drops rows with the same timestamp and content as an earlier row. Returns the number dropped.
fn drop_duplicates(parts: &[Rows], keys: &mut Vec<Key>) -> u64 {
    if keys.windows(2).all(|w| w[0].timestamp != w[1].timestamp) {
        return 0;
    }
    let before = keys.len();
    let mut seen: HashSet<u64, BuildSliceHasher> = HashSet::default();
    let mut kept = 0;
    let mut start = 0;
    while start < before {
        let timestamp = keys[start].timestamp;
        let end = start + keys[start..].iter().take_while(|key| key.timestamp == timestamp).count();
        seen.clear();
        for i in start..end {
            let key = keys[i];
            if end - start == 1 || seen.insert(parts[key.part as usize].row_hash(key.row as usize)) {
                keys[kept] = key;
                kept += 1;
            }
        }
        start = end;
    }
    keys.truncate(kept);
    (before - kept) as u64
}
