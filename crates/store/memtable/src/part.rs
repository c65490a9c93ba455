//! Splits a table that is too large for one object. It splits by arrival number, so the same batches always give the
//! same parts.

use skald_model::{StreamBatch, StreamBatchBuilder, TenantId, Timestamp};

use crate::{Memtable, table::Tenant};

impl Memtable {
    /// Returns an arrival number that splits the rows into halves of about equal size, with at least one row before it
    /// and one at or after it. Returns `None` if all rows have the same number.
    pub fn split_point(&self) -> Option<u64> {
        let tenants = self.tenants();
        let tables: Vec<_> = tenants.iter().filter_map(|tenant| self.tenant(tenant.as_str())).collect();
        let mut extents: Vec<Extent> = Vec::new();
        for table in &tables {
            let streams = table.streams.read();
            extents.extend(streams.values().flat_map(|stream| stream.batches.iter().map(Extent::of)));
        }
        extents.sort_unstable_by_key(|extent| extent.first);
        let (lowest, highest) = (extents.first()?.first, extents.iter().map(|e| e.last).max()?);
        let half = extents.iter().map(|e| e.bytes).sum::<u64>() / 2;
        let mut before = 0;
        let median = extents.iter().find(|extent| {
            before += extent.bytes;
            before > half
        })?;
        // Assume that the rows of a batch have equal length.
        let missing = half.saturating_sub(before - median.bytes);
        let rows = median.last - median.first + 1;
        let share = u128::from(missing) * u128::from(rows) / u128::from(median.bytes.max(1));
        let middle = median.first.saturating_add(u64::try_from(share).unwrap_or(rows));
        (lowest < highest).then(|| middle.clamp(lowest + 1, highest))
    }

    /// Returns a table of the rows with arrival numbers in `first..=last`. Batches entirely in the range are shared.
    pub fn part(&self, first: u64, last: u64) -> Self {
        let part = Self::new();
        part.begin(self.first_insert_ns());
        for tenant in self.tenants() {
            let Some(table) = self.tenant(tenant.as_str()) else { continue };
            part.add(&tenant, rows_of(&table, first, last));
        }
        part
    }

    fn add(&self, tenant: &TenantId, batches: Vec<StreamBatch>) {
        if !batches.is_empty() {
            self.insert_batches(tenant, batches);
        }
    }
}

/// The arrival numbers and size of a batch.
struct Extent {
    first: u64,
    last: u64,
    bytes: u64,
}

impl Extent {
    fn of(batch: &StreamBatch) -> Self {
        let first = batch.arrival_base();
        Self { first, last: first.saturating_add(batch.len() as u64 - 1), bytes: batch.bytes().len() as u64 }
    }
}

/// Returns batches with exactly the rows in `first..=last`. The batches of a stream stay in WAL order.
fn rows_of(table: &Tenant, first: u64, last: u64) -> Vec<StreamBatch> {
    let streams = table.streams.read();
    let all = streams.values().flat_map(|stream| &stream.batches);
    all.filter_map(|batch| {
        let extent = Extent::of(batch);
        if first <= extent.first && extent.last <= last {
            return Some(batch.clone());
        }
        let outside = extent.last < first || last < extent.first;
        if outside { None } else { slice_batch(batch, first.max(extent.first), last.min(extent.last)) }
    })
    .collect()
}

/// Returns the rows of `batch` with arrival numbers in `first..=last`, which must be within the batch.
fn slice_batch(batch: &StreamBatch, first: u64, last: u64) -> Option<StreamBatch> {
    let rows = batch.rows();
    let at = |number: u64| usize::try_from(number - batch.arrival_base()).unwrap_or(usize::MAX);
    let mut builder = StreamBatchBuilder::with_capacity(0);
    for i in at(first)..=at(last).min(rows.len() - 1) {
        builder.push(Timestamp(rows.timestamps[i]), rows.lines.get(i), rows.metadata.row(i));
    }
    builder.finish(batch.labels(), first)
}
