//! Dividing a table whose rows are too many for one object: by arrival numbers, so that the parts are
//! the same whenever they are made again from the same batches.

use skald_model::{StreamBatch, StreamBatchBuilder, TenantId, Timestamp};

use crate::{Memtable, table::Tenant};

impl Memtable {
    /// An arrival number that divides the rows into about equal halves by bytes, at least one row before
    /// it and one from it on; `None` when all rows have the same number.
    pub fn middle(&self) -> Option<u64> {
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
        // Rows of one batch count as equally long.
        let missing = half.saturating_sub(before - median.bytes);
        let rows = median.last - median.first + 1;
        let share = u128::from(missing) * u128::from(rows) / u128::from(median.bytes.max(1));
        let middle = median.first.saturating_add(u64::try_from(share).unwrap_or(rows));
        (lowest < highest).then(|| middle.clamp(lowest + 1, highest))
    }

    /// The rows that arrived with a number from `first` to `last`, both included. Batches that lie inside
    /// are shared. The pushes are noted in the part that reaches up to [`u64::MAX`]: of a push that is
    /// divided the last rows decide when it is complete.
    pub fn part(&self, first: u64, last: u64) -> Self {
        let part = Self::new();
        part.begin(self.first_insert_ns());
        for tenant in self.tenants() {
            let Some(table) = self.tenant(tenant.as_str()) else { continue };
            part.add(&tenant, rows_of(&table, first, last));
        }
        if last == u64::MAX {
            part.note_pushes(self.pushes());
        }
        part
    }

    fn add(&self, tenant: &TenantId, batches: Vec<StreamBatch>) {
        if !batches.is_empty() {
            self.insert_batches(tenant, batches);
        }
    }
}

/// The arrival numbers of a batch.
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

/// Batches with exactly the rows of `first..=last`, those of a stream in the order of the log.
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

/// The rows of `batch` that arrived with a number from `first` to `last`, which lie inside of it.
fn slice_batch(batch: &StreamBatch, first: u64, last: u64) -> Option<StreamBatch> {
    let rows = batch.rows();
    let at = |number: u64| usize::try_from(number - batch.arrival_base()).unwrap_or(usize::MAX);
    let mut builder = StreamBatchBuilder::with_capacity(0);
    for i in at(first)..=at(last).min(rows.len() - 1) {
        builder.push(Timestamp(rows.timestamps[i]), rows.lines.get(i), rows.metadata.row(i));
    }
    builder.finish(batch.labels(), first)
}
