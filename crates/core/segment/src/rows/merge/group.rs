//! Orders and deduplicates the rows of one stream that share a timestamp.

use std::{ops::Range, sync::Arc};

use hashbrown::HashSet;
use skald_model::{Labels, Rows};

use crate::{encoding::hasher::BuildSliceHasher, rows::append::RowsAppender};

/// Groups of equal timestamps up to this size are compared row by row, larger ones by hash.
const COMPARE_ROWS_MAX: usize = 8;

/// Rows with one timestamp, from all sources.
#[derive(Debug, Default)]
pub(super) struct Group {
    batches: Vec<Arc<Rows>>,
    /// (arrival, batch, row). Batches are in source order, so sorting these tuples gives the output order.
    rows: Vec<(u64, u32, u32)>,
    kept: Vec<(u32, u32)>,
    seen: HashSet<u64, BuildSliceHasher>,
}

impl Group {
    pub(super) fn clear(&mut self) {
        self.batches.clear();
        self.rows.clear();
    }

    pub(super) fn add(&mut self, rows: &Arc<Rows>, range: Range<usize>) {
        let batch = self.batches.len() as u32;
        self.batches.push(rows.clone());
        self.rows.extend(range.map(|row| (rows.arrivals[row], batch, row as u32)));
    }

    /// Appends the rows in order, without duplicates. Returns the number of duplicates.
    pub(super) fn emit(&mut self, labels: &Labels, out: &mut RowsAppender) -> u64 {
        self.rows.sort_unstable();
        self.kept.clear();
        self.seen.clear();
        let by_hash = self.rows.len() > COMPARE_ROWS_MAX;
        for &(_, batch, row) in &self.rows {
            let rows = &self.batches[batch as usize];
            let new = if by_hash {
                self.seen.insert(rows.row_hash(row as usize))
            } else {
                !self.kept.iter().any(|&(b, r)| rows.same_row(row as usize, &self.batches[b as usize], r as usize))
            };
            if new {
                self.kept.push((batch, row));
                out.append(labels, rows, row as usize..row as usize + 1);
            }
        }
        (self.rows.len() - self.kept.len()) as u64
    }
}
