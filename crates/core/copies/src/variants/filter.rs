//! Drops the rows that have already passed in another variant of their stream.

use std::collections::HashMap;

use skald_model::{Rows, SERVICE_NAME_LABEL, Timestamp, imported};

use super::{
    original::{Original, Variant},
    overlaps::Overlaps,
};

/// Timestamp and [`Original::row_hash`].
type RowId = (i64, u64);

/// A filter for the output of a merge. It remembers only the rows within the overlaps of one service.
#[derive(Debug)]
pub struct RetryFilter<'o> {
    overlaps: &'o Overlaps,
    service: String,
    passed: HashMap<RowId, Variant>,
}

impl<'o> RetryFilter<'o> {
    /// Creates a filter that compares the rows in `overlaps`.
    pub fn new(overlaps: &'o Overlaps) -> Self {
        Self { overlaps, service: String::new(), passed: HashMap::new() }
    }

    /// Returns whole `rows` without the copies of earlier ones. Streams must ascend, also from call to call.
    pub fn keep(&mut self, rows: Rows) -> Rows {
        if self.overlaps.is_empty() {
            return rows;
        }
        let mut kept = Vec::with_capacity(rows.len());
        for (labels, range) in rows.streams() {
            // Streams sort by service, which all variants share.
            let service = labels.get(SERVICE_NAME_LABEL).unwrap_or_default();
            if service != self.service {
                service.clone_into(&mut self.service);
                self.passed.clear();
            }
            let times = self.overlaps.times_of(labels);
            let original = Original::of(labels);
            let variant = Variant::of(labels);
            for row in range {
                let at = Timestamp(rows.timestamps[row]);
                let is_compared = times.has(at) && imported::is_pushed(rows.arrivals[row]);
                if !is_compared || self.passes((at.0, original.row_hash(&rows, row)), variant) {
                    kept.push(row as u32);
                }
            }
        }
        if kept.len() == rows.len() { rows } else { rows.gather(&kept) }
    }

    fn passes(&mut self, row: RowId, variant: Variant) -> bool {
        *self.passed.entry(row).or_insert(variant) == variant
    }

    /// Approximate memory use in bytes. It never decreases.
    pub fn heap_bytes(&self) -> usize {
        self.passed.capacity() * size_of::<(RowId, Variant)>()
    }
}
