//! Sorts and deduplicates rows, as needed when a memtable is flushed or queried.
//!
//! Runs are first grouped by stream. Within a stream, small keys are sorted (usually they already are), and the columns
//! are then gathered in ranges. Batches are produced one at a time, so sorting needs little memory beyond the input.

use std::{cmp::Ordering, convert::Infallible, ops::Range};

use hashbrown::{HashMap, HashSet};
use skald_model::{Labels, Rows};

use crate::{append::RowsAppender, hasher::BuildSliceHasher, merge::RowSource};

/// Bytes of lines at which a batch is emitted.
const BATCH_BYTES: usize = 1 << 20;
/// Rows at which a batch is emitted.
const BATCH_ROWS: usize = 1 << 16;

/// Sorted batches made from unsorted parts. Both an iterator and a [`RowSource`].
#[derive(Debug)]
pub struct SortedRows {
    parts: Vec<Rows>,
    /// The pieces of all parts, sorted by stream, then by part.
    pieces: Vec<Piece>,
    /// Index of the first unsorted piece.
    at: usize,
    /// The sorted rows of the current stream. The first `done` have been emitted.
    keys: Vec<Key>,
    done: usize,
    out: RowsAppender,
    duplicates: u64,
}

/// Consecutive rows of one stream in one part.
#[derive(Clone, Copy, Debug)]
struct Piece {
    stream: u32,
    part: u32,
    start: u32,
    end: u32,
    run: u32,
}

/// Sort key and location of a row.
#[derive(Clone, Copy, Debug)]
struct Key {
    timestamp: i64,
    arrival: u64,
    part: u32,
    row: u32,
}

/// Sorts the rows of `parts` by (stream, timestamp, arrival, hash) and deduplicates them. Of rows with the same stream,
/// timestamp, line and metadata, the one with the smallest arrival is kept.
pub fn sort_rows(parts: Vec<Rows>) -> SortedRows {
    let pieces = pieces_by_stream(&parts);
    SortedRows { pieces, parts, at: 0, keys: Vec::new(), done: 0, out: RowsAppender::default(), duplicates: 0 }
}

fn pieces_by_stream(parts: &[Rows]) -> Vec<Piece> {
    let mut pieces = Vec::with_capacity(parts.iter().map(|p| p.runs.len()).sum());
    let mut numbers: HashMap<&Labels, u32, BuildSliceHasher> = HashMap::default();
    let mut streams: Vec<&Labels> = Vec::new();
    for (p, part) in parts.iter().enumerate() {
        for (run, (labels, range)) in part.streams().enumerate() {
            let stream = *numbers.entry(labels).or_insert_with(|| {
                streams.push(labels);
                streams.len() as u32 - 1
            });
            pieces.push(Piece {
                stream,
                part: p as u32,
                start: range.start as u32,
                end: range.end as u32,
                run: run as u32,
            });
        }
    }
    let mut order: Vec<(&Labels, u32)> = streams.into_iter().zip(0..).collect();
    order.sort_unstable_by(|a, b| a.0.cmp(b.0));
    let mut rank = vec![0; order.len()];
    for (position, &(_, stream)) in order.iter().enumerate() {
        rank[stream as usize] = position as u32;
    }
    pieces.iter_mut().for_each(|piece| piece.stream = rank[piece.stream as usize]);
    pieces.sort_by_key(|piece| piece.stream);
    pieces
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
        let Some(first) = self.pieces.get(self.at) else { return false };
        let len = self.pieces[self.at..].partition_point(|piece| piece.stream == first.stream);
        self.keys.clear();
        self.done = 0;
        for piece in &self.pieces[self.at..self.at + len] {
            let rows = &self.parts[piece.part as usize];
            let key = |row: u32| Key {
                timestamp: rows.timestamps[row as usize],
                arrival: rows.arrivals[row as usize],
                part: piece.part,
                row,
            };
            self.keys.extend((piece.start..piece.end).map(key));
        }
        self.at += len;
        let parts = &self.parts;
        let in_order = |a: &Key, b: &Key| (a.timestamp, a.arrival) < (b.timestamp, b.arrival);
        if !self.keys.is_sorted_by(in_order) {
            self.keys.sort_unstable_by(|a, b| compare(parts, a, b));
        }
        self.duplicates += drop_duplicates(parts, &mut self.keys);
        true
    }

    /// Copies rows of the current stream until it ends or the batch is full. Adjacent rows of a part are copied
    /// together.
    fn gather(&mut self) {
        let labels = {
            // Any piece of the stream has its labels.
            let piece = &self.pieces[self.at - 1];
            &self.parts[piece.part as usize].runs[piece.run as usize].labels
        };
        while self.done < self.keys.len() && self.out.lines.bytes.len() < BATCH_BYTES && self.out.len() < BATCH_ROWS {
            let first = self.keys[self.done];
            let rows = &self.parts[first.part as usize];
            let room = BATCH_BYTES - self.out.lines.bytes.len();
            let mut range = first.row as usize..first.row as usize + 1;
            let start = rows.lines.start(range.start);
            let follows = |key: &Key, range: &Range<usize>| key.part == first.part && key.row as usize == range.end;
            while let Some(key) = self.keys.get(self.done + range.len())
                && follows(key, &range)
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
    let hash = |key: &Key| parts[key.part as usize].row_hash(key.row as usize);
    (a.timestamp, a.arrival).cmp(&(b.timestamp, b.arrival)).then_with(|| hash(a).cmp(&hash(b)))
}

/// Drops rows with the same timestamp and content as an earlier row. Returns the number dropped.
fn drop_duplicates(parts: &[Rows], keys: &mut Vec<Key>) -> u64 {
    if keys.windows(2).all(|w| w[0].timestamp != w[1].timestamp) {
        return 0;
    }
    let before = keys.len();
    let mut seen: HashSet<u64, BuildSliceHasher> = HashSet::default();
    let (mut kept, mut start) = (0, 0);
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
