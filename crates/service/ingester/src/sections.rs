//! Memory sections: rows of a memtable that are encoded before their flush, so that queriers read them like stored
//! ones.
//!
//! They are only a cache. The memtable keeps its batches, and any section may be dropped at any time. Rows that
//! are in no section yet are *recent*.
//!
//! - `chain`: the sections of one tenant in one memtable. `policy`: when they are encoded. `builder`: encodes them.
//! - `offer`: the sections and rows of a query. `leases`: the objects that queriers may read.
//! - `sent_rows`: counts the recent rows that a query sends to another process.
//!
//! # Reading path
//!
//! A memory section. `docs/decisions/memory-sections.md` has the design.
//!
//! 1. [`crate::sections::policy`]: `next_encoding()` decides when rows are encoded before their flush.
//! 2. [`crate::sections::builder`]: `build()` encodes them in the background.
//! 3. [`mod@crate::sections::offer`]: `offer()` divides the data of a query into sections and recent rows.
//! 4. `crates/service/querier/src/snapshot/open/memory_sections.rs`: `add()` lists those sections beside the stored
//!    ones.
//! 5. [`crate::sections`]: `read()` serves their bytes, and `flush_inputs()` passes them on to the flush.

mod builder;
mod chain;
mod leases;
mod offer;
mod policy;
mod sent_rows;

use std::{
    collections::HashMap,
    ops::Range,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use skald_config::LimitsHandle;
use skald_limits::ChunkEncoding;
use skald_memtable::Memtable;
use skald_model::TenantId;
use skald_retention::Retention;
use skald_runtime::Clock;
use skald_segment::Codec;
use skald_wire::{MESSAGE_BYTES_MAX, RpcError, pb};
use tokio::sync::Notify;

pub(crate) use builder::Builder;
pub(crate) use offer::Offer;
pub(crate) use policy::Spent;
pub(crate) use sent_rows::SentRows;

use crate::encoding::{SectionInput, WindowRows};
use chain::{Chain, MemoryObject, NextObject};
use leases::Leases;
use policy::{RESENT_BYTES_MIN, SECTION_BYTES_MIN};

/// The memory sections of all memtables.
pub(crate) struct Sections {
    /// See [`crate::Settings::field_columns`].
    pub(crate) field_columns: bool,
    limits: LimitsHandle,
    clock: Clock,
    chains: Mutex<Chains>,
    leases: Mutex<Leases>,
    /// Held while an object is encoded. A flush waits for it instead of encoding the same rows.
    building: Mutex<()>,
    /// Notified when queries have paid for an object.
    due: Notify,
}

/// The chains of each memtable, by tenant. Tenants with few rows have none.
#[derive(Default)]
struct Chains(Vec<(Weak<Memtable>, HashMap<String, Chain>)>);

impl Chains {
    fn of_memtable(&mut self, memtable: &Arc<Memtable>) -> &mut HashMap<String, Chain> {
        // A weak pointer keeps its address from being reused.
        let found = self.0.iter().position(|(known, _)| known.as_ptr() == Arc::as_ptr(memtable));
        let at = found.unwrap_or_else(|| {
            self.0.push((Arc::downgrade(memtable), HashMap::new()));
            self.0.len() - 1
        });
        &mut self.0[at].1
    }

    fn of(&mut self, memtable: &Arc<Memtable>, tenant: &str) -> &mut Chain {
        self.of_memtable(memtable).entry(tenant.to_owned()).or_default()
    }

    fn existing(&mut self, memtable: &Arc<Memtable>, tenant: &str) -> Option<&mut Chain> {
        self.0.iter_mut().find(|(known, _)| known.as_ptr() == Arc::as_ptr(memtable))?.1.get_mut(tenant)
    }

    fn objects(&self) -> impl Iterator<Item = &Arc<MemoryObject>> {
        self.0.iter().flat_map(|(_, chains)| chains.values()).flat_map(|chain| &chain.objects)
    }
}

impl Sections {
    pub(crate) fn new(field_columns: bool, limits: LimitsHandle, clock: Clock) -> Self {
        Self {
            field_columns,
            limits,
            clock,
            chains: Mutex::default(),
            leases: Mutex::default(),
            building: Mutex::default(),
            due: Notify::new(),
        }
    }

    /// Returns byte ranges of an object that a query was offered.
    pub(crate) async fn read(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        let name = request.object;
        let ranges: Vec<Range<u64>> = request.ranges.iter().map(|range| range.start..range.end).collect();
        let bytes = ranges.iter().map(|range| range.end.wrapping_sub(range.start)).fold(0, u64::saturating_add);
        if bytes > MESSAGE_BYTES_MAX as u64 {
            return Err(RpcError::Invalid(format!("the ranges of {name} do not fit in a message")));
        }
        let object = self.leases.lock().renew(&name, self.clock.now_ns());
        let object = object.ok_or_else(|| RpcError::Unavailable(format!("{name} has been dropped")))?;
        let read = object.read(ranges).await;
        Ok(pb::SectionBytes {
            ranges: read.map_err(|error| RpcError::Internal(format!("cannot read {name}: {error}")))?,
        })
    }

    /// Looks at a tenant's rows, and returns the object that should be encoded now.
    pub(crate) fn next_object(&self, memtable: &Arc<Memtable>, tenant: &TenantId) -> Option<NextObject> {
        let size = memtable.tenant_size(tenant.as_str());
        if size.bytes < RESENT_BYTES_MIN {
            return None;
        }
        self.chains.lock().of(memtable, tenant.as_str()).next_object(size, true, self.clock.now_ns())
    }

    /// Returns the sections for the flush of a frozen memtable. Blocking.
    pub(crate) fn flush_inputs(&self, memtable: &Arc<Memtable>) -> Vec<SectionInput> {
        drop(self.building.lock());
        memtable.tenants().iter().flat_map(|tenant| self.inputs_of(memtable, tenant)).collect()
    }

    fn inputs_of(&self, memtable: &Arc<Memtable>, tenant: &TenantId) -> Vec<SectionInput> {
        let mut inputs = Vec::new();
        let mut rest = 0..memtable.tenant_size(tenant.as_str()).bytes;
        let mut is_queried = false;
        if let Some(chain) = self.chains.lock().existing(memtable, tenant.as_str()) {
            is_queried = chain.is_queried;
            let copied = policy::copied_by_flush(&chain.encoded, rest.end - chain.end(), is_queried);
            for object in &chain.objects[..copied] {
                inputs.extend(SectionInput::copies(&object.bytes, &object.sections));
            }
            rest.start = chain.offset_after(copied);
        }
        for rows in WindowRows::of(memtable, tenant, rest) {
            let is_read = is_queried && rows.raw_bytes() >= SECTION_BYTES_MIN;
            let is_complete = rows.is_worth_adopting() || is_read;
            inputs.extend(if is_complete { self.complete(tenant, rows) } else { vec![SectionInput::Draft(rows)] });
        }
        inputs
    }

    /// Returns a section for each retention class of `rows`, since a fold adopts no other.
    fn complete(&self, tenant: &TenantId, rows: WindowRows) -> Vec<SectionInput> {
        let limits = self.limits.for_tenant(tenant);
        let codec = match limits.chunk_encoding {
            ChunkEncoding::Zstd => Codec::default(),
            ChunkEncoding::Lz4 => Codec::Lz4,
            ChunkEncoding::Snappy => Codec::Snappy,
            ChunkEncoding::None => Codec::None,
        };
        // Only the compactor gives a section its period. If its rules differ from these, it encodes the rows again.
        let retention = Retention::new(&limits).unwrap_or_else(|_| Retention::forever());
        rows.by_class(&retention).into_iter().map(|rows| SectionInput::Complete(rows, codec)).collect()
    }

    /// Drops all sections, because pushes need their memory.
    pub(crate) fn clear(&self) {
        self.chains.lock().0.iter_mut().flat_map(|(_, chains)| chains.values_mut()).for_each(Chain::clear);
        *self.leases.lock() = Leases::default();
    }

    /// Returns the size of the sections that queries are offered.
    pub(crate) fn bytes(&self) -> u64 {
        self.chains.lock().objects().map(|object| object.bytes.len() as u64).sum()
    }
}
