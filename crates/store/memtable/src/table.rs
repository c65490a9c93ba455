//! The table of tenants, streams and batches, and its size statistics.

use std::{
    hash::{BuildHasherDefault, Hasher},
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
    },
};

use hashbrown::HashMap;
use parking_lot::{Mutex, RwLock};
use skald_model::{Labels, RowSums, StreamBatch, TenantId, Timestamp};
use smallvec::SmallVec;

/// The batches of all tenants' streams. Shared through an `Arc`, with one inserting thread and any number of readers.
#[derive(Debug, Default)]
pub struct Memtable {
    tenants: RwLock<HashMap<TenantId, Arc<Tenant>>>,
    bytes: AtomicU64,
    rows: AtomicU64,
    streams: AtomicU64,
    /// Time of the first insert in nanoseconds, or 0 before it.
    first_insert_ns: AtomicI64,
}

/// The streams of one tenant.
#[derive(Debug)]
pub(crate) struct Tenant {
    pub(crate) streams: RwLock<HashMap<Labels, Stream, BuildHasherDefault<LabelsHasher>>>,
    /// See [`TenantSize::bytes`]. Changes only under the write lock of `streams`.
    bytes: AtomicU64,
    min: AtomicI64,
    max: AtomicI64,
    /// The sums of the batches before an offset.
    summed: Mutex<(RowSums, u64)>,
}

impl Default for Tenant {
    fn default() -> Self {
        Self {
            streams: RwLock::default(),
            bytes: AtomicU64::new(0),
            min: AtomicI64::new(i64::MAX),
            max: AtomicI64::new(i64::MIN),
            summed: Mutex::default(),
        }
    }
}

/// The batches of one stream. When there are many streams, most have only one batch per memtable.
pub type Batches = SmallVec<StreamBatch, 1>;

/// One stream's batches, in WAL order, and their statistics.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) batches: Batches,
    /// The offset of each batch, see [`TenantSize::bytes`].
    pub(crate) offsets: SmallVec<u64, 1>,
    pub(crate) rows: u64,
    pub(crate) raw_bytes: u64,
    pub(crate) min: Timestamp,
    pub(crate) max: Timestamp,
}

/// Sizes of a memtable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemtableStats {
    /// Approximate memory use in bytes.
    pub bytes: u64,
    /// Number of rows, including duplicates.
    pub rows: u64,
    /// Number of streams of all tenants.
    pub streams: u64,
}

/// Size of one tenant's rows in a memtable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TenantSize {
    /// Bytes of its batches. The *offset* of a batch is this number just before its insert, so a range of offsets up to
    /// here always names the same batches.
    pub bytes: u64,
    /// Number of its streams.
    pub streams: u64,
}

/// Passes through the precomputed hash of [`Labels`], to avoid hashing it again.
#[derive(Debug, Default)]
pub(crate) struct LabelsHasher(u64);

impl Hasher for LabelsHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }
}

impl Memtable {
    /// Creates an empty table.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the batches of one push, which arrived at `now_ns`.
    pub fn insert(&self, tenant: &TenantId, batches: Vec<StreamBatch>, now_ns: i64) {
        if batches.is_empty() {
            return;
        }
        self.begin(Some(now_ns));
        self.insert_batches(tenant, batches);
    }

    /// Records the arrival time of rows, unless earlier ones are known.
    pub(crate) fn begin(&self, arrived_ns: Option<i64>) {
        // Zero means "no rows yet".
        let Some(arrived_ns) = arrived_ns.map(|ns| ns.max(1)) else { return };
        if self.first_insert_ns().is_none_or(|first_ns| arrived_ns < first_ns) {
            self.first_insert_ns.store(arrived_ns, Relaxed);
        }
    }

    pub(crate) fn insert_batches(&self, tenant: &TenantId, batches: Vec<StreamBatch>) {
        let table = self.tenant_or_new(tenant);
        let (mut bytes, mut rows, mut new_streams) = (0, 0, 0);
        let mut streams = table.streams.write();
        for batch in batches {
            let (min, max) = batch.time_range();
            table.min.fetch_min(min.0, Relaxed);
            table.max.fetch_max(max.0, Relaxed);
            bytes += batch.bytes().len() + size_of::<StreamBatch>();
            let offset = table.bytes.fetch_add(batch.bytes().len() as u64, Relaxed);
            rows += batch.len() as u64;
            match streams.get_key_value_mut(batch.labels()) {
                Some((labels, stream)) => {
                    stream.rows += batch.len() as u64;
                    stream.raw_bytes += batch.raw_bytes() as u64;
                    stream.min = stream.min.min(min);
                    stream.max = stream.max.max(max);
                    let labels = labels.clone();
                    stream.batches.push(batch.with_interned_labels(labels));
                    stream.offsets.push(offset);
                    bytes += size_of::<u64>();
                }
                None => {
                    let labels = batch.labels().clone();
                    // The first batch is stored inline in the entry, and is already counted.
                    bytes += labels.heap_bytes() + size_of::<(Labels, Stream)>() - size_of::<StreamBatch>();
                    new_streams += 1;
                    let stream = Stream {
                        rows: batch.len() as u64,
                        raw_bytes: batch.raw_bytes() as u64,
                        min,
                        max,
                        batches: SmallVec::from([batch]),
                        offsets: SmallVec::from([offset]),
                    };
                    streams.insert(labels, stream);
                }
            }
        }
        drop(streams);
        self.bytes.fetch_add(bytes as u64, Relaxed);
        self.rows.fetch_add(rows, Relaxed);
        self.streams.fetch_add(new_streams, Relaxed);
    }

    /// Returns the current sizes.
    pub fn stats(&self) -> MemtableStats {
        MemtableStats {
            bytes: self.bytes.load(Relaxed),
            rows: self.rows.load(Relaxed),
            streams: self.streams.load(Relaxed),
        }
    }

    /// Returns whether the table has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.load(Relaxed) == 0
    }

    /// Returns the earliest time passed to [`Memtable::insert`], or `None` if there are no rows.
    pub fn first_insert_ns(&self) -> Option<i64> {
        Some(self.first_insert_ns.load(Relaxed)).filter(|&ns| ns != 0)
    }

    /// Returns the tenants that have rows, sorted.
    pub fn tenants(&self) -> Vec<TenantId> {
        let mut tenants: Vec<_> = self.tenants.read().keys().cloned().collect();
        tenants.sort_unstable();
        tenants
    }

    /// Returns the current size of a tenant's rows.
    pub fn tenant_size(&self, tenant: &str) -> TenantSize {
        let Some(table) = self.tenant(tenant) else { return TenantSize::default() };
        let streams = table.streams.read();
        TenantSize { bytes: table.bytes.load(Relaxed), streams: streams.len() as u64 }
    }

    /// Returns the earliest and latest timestamp of a tenant's rows.
    pub fn bounds(&self, tenant: &str) -> Option<(Timestamp, Timestamp)> {
        let table = self.tenant(tenant)?;
        let (min, max) = (table.min.load(Relaxed), table.max.load(Relaxed));
        (min <= max).then_some((Timestamp(min), Timestamp(max)))
    }

    /// Returns the sums of a tenant's rows. CPU-bound: it decodes the batches since the last call, so pushes pay nothing.
    pub fn row_sums(&self, tenant: &str) -> RowSums {
        let Some(table) = self.tenant(tenant) else { return RowSums::default() };
        let (sums, offset) = &mut *table.summed.lock();
        let new = *offset..self.tenant_size(tenant).bytes;
        *offset = new.end;
        if !new.is_empty() {
            for stream in self.select_at(tenant, new, &|_| true, Timestamp::MIN, Timestamp::MAX) {
                stream.batches.iter().for_each(|batch| sums.add(&stream.labels, &batch.rows(), 0..batch.len()));
            }
        }
        sums.clone()
    }

    pub(crate) fn tenant(&self, tenant: &str) -> Option<Arc<Tenant>> {
        self.tenants.read().get(tenant).cloned()
    }

    fn tenant_or_new(&self, tenant: &TenantId) -> Arc<Tenant> {
        if let Some(table) = self.tenant(tenant.as_str()) {
            return table;
        }
        self.tenants.write().entry(tenant.clone()).or_default().clone()
    }
}
