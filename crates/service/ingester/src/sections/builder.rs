//! The background job that encodes memory sections, one at a time, and drops those that are no longer needed.

use std::{collections::HashSet, ops::Range, sync::Arc};

use skald_memory::Part;
use skald_memtable::Memtable;
use skald_model::{LogPosition, TenantId};
use skald_runtime::blocking;
use skald_segment::{FLUSHED_GROUP_BYTES, GROWN_PAGE_BYTES};
use skald_wal::WalDir;
use tokio::time::Interval;
use tokio_util::sync::CancellationToken;

use super::{
    Sections,
    chain::{MemoryObject, NextObject},
};
use crate::{
    encoding::{Encoding, WindowRows},
    metrics::Metrics,
    settings::{Entropy, random128},
    tables::{ROWS_BYTES_MAX, Tables},
};

/// Memory limit for the sections of one memtable. Only rows that hardly compress reach it.
const MEMTABLE_SECTION_BYTES_MAX: u64 = ROWS_BYTES_MAX / 4;
/// Memory for the buffers of the object writer, without its open group.
const WRITER_BYTES: u64 = 8 << 20;
/// Further memory for each byte of a page that has grown: its lines, and the places of their values.
const GROWN_PAGE_FACTOR: u64 = 2;

/// State of the job.
pub(crate) struct Builder {
    pub(crate) sections: Arc<Sections>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) dir: Arc<WalDir>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) entropy: Entropy,
}

impl Builder {
    /// Looks for work at every tick, and when queries have paid for it. Stops between two objects.
    pub(crate) async fn run(self: Arc<Self>, mut ticks: Interval, stop: CancellationToken) {
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                () = self.sections.due.notified() => {}
                _ = ticks.tick() => {}
            }
            self.sweep();
            for tenant in self.tables.active().tenants() {
                let memtable = self.tables.active();
                let Some(next) = self.sections.next_object(&memtable, &tenant) else { continue };
                if stop.is_cancelled() {
                    continue;
                }
                let this = self.clone();
                blocking(move || this.build(&memtable, &tenant, &next)).await.expect("encoding does not panic");
            }
        }
    }

    /// Drops the chains of memtables that are gone, and the leases that have ended.
    fn sweep(&self) {
        let mut current: HashSet<u128> =
            self.tables.frozen().iter().filter_map(|frozen| Some(frozen.file()?.id)).collect();
        let mut chains = self.sections.chains.lock();
        chains.0.retain(|(memtable, _)| memtable.strong_count() > 0);
        current.extend(chains.objects().map(|object| object.id));
        drop(chains);
        self.sections.leases.lock().expire(&current, self.sections.clock.now_ns());
    }

    fn build(&self, memtable: &Arc<Memtable>, tenant: &TenantId, next: &NextObject) {
        let _building = self.sections.building.lock();
        let object = self.encode(memtable, tenant, next.offsets.clone());
        let mut chains = self.sections.chains.lock();
        let chain = chains.of(memtable, tenant.as_str());
        let Some(object) = object else {
            chain.is_closed = true;
            self.metrics.memory_sections_skipped.inc();
            return;
        };
        self.metrics.memory_sections.inc_by(object.sections.len() as u64);
        self.metrics.memory_section_input.inc_by(object.sections.iter().map(|entry| entry.raw_bytes).sum());
        chain.add(next, object);
    }

    /// Encodes the tenant's batches at `offsets`. Returns `None` if there is no memory for them.
    fn encode(&self, memtable: &Arc<Memtable>, tenant: &TenantId, offsets: Range<u64>) -> Option<MemoryObject> {
        let bytes_max = self.room(memtable).min(2 * (offsets.end - offsets.start));
        let reservation = self.tables.memory.share(Part::Rows);
        let page_bytes = GROWN_PAGE_FACTOR * (offsets.end - offsets.start).min(GROWN_PAGE_BYTES as u64);
        let held_bytes = FLUSHED_GROUP_BYTES.min(bytes_max) + page_bytes;
        if !reservation.hold_if_free(WRITER_BYTES + held_bytes + bytes_max) {
            return None;
        }
        let id = random128(&self.entropy);
        let manifest = self.dir.manifest();
        // Readers only need to see that the rows were pushed. The flush records their real position.
        let position = LogPosition { writer: manifest.writer, seq: manifest.committed + 1 };
        let encoding = Encoding { position, run_id: id, field_columns: self.sections.field_columns, bytes_max };
        let windows = WindowRows::of(memtable, tenant, offsets);
        let inputs = windows.into_iter().flat_map(|rows| self.sections.complete(tenant, rows)).collect();
        let (bytes, directory) = encoding.write_in_memory(inputs, None).ok()?;
        reservation.force_hold(bytes.len() as u64);
        Some(MemoryObject { id, bytes, sections: directory.sections, _reservation: reservation })
    }

    /// Returns the bytes that further sections of `memtable` may take.
    fn room(&self, memtable: &Arc<Memtable>) -> u64 {
        let mut chains = self.sections.chains.lock();
        let objects = chains.of_memtable(memtable).values().flat_map(|chain| &chain.objects);
        MEMTABLE_SECTION_BYTES_MAX.saturating_sub(objects.map(|object| object.bytes.len() as u64).sum())
    }
}
