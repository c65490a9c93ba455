//! Divides the rows of a query into the sections that the querier reads and the rows that the ingester sends.

use std::sync::Arc;

use bytes::Bytes;
use skald_memtable::Memtable;
use skald_model::Timestamp;
use skald_segment::SectionEntry;
use skald_wire::pb;

use super::{
    Sections,
    leases::Offered,
    policy::{RESENT_BYTES_MIN, SECTION_BYTES_MIN, Spent},
};
use crate::{
    flush_file::FlushFile,
    tables::{Backing, Snapshot},
};

/// The data of a query. Each row is in exactly one of the three lists.
#[derive(Default)]
pub(crate) struct Offer {
    pub(crate) sections: Vec<pb::MemorySection>,
    /// Memtables, each with the offset of the tenant's recent rows.
    pub(crate) memtables: Vec<(Arc<Memtable>, u64)>,
    pub(crate) files: Vec<Arc<FlushFile>>,
}

impl Offer {
    /// Offers all of `snapshot` as rows.
    pub(crate) fn of_rows(snapshot: &Snapshot) -> Self {
        let mut offer = Self::of_standby(snapshot);
        for frozen in &snapshot.frozen {
            match frozen.backing() {
                Backing::Memory(memtable) => offer.memtables.push((memtable, 0)),
                Backing::File(file) => offer.files.push(file),
            }
        }
        offer.memtables.push((snapshot.active.clone(), 0));
        offer
    }

    /// The rows of standby frames are few and short-lived, so they never become sections.
    fn of_standby(snapshot: &Snapshot) -> Self {
        let rows = (!snapshot.standby.is_empty()).then(|| (snapshot.standby.clone(), 0));
        Self { memtables: Vec::from_iter(rows), ..Self::default() }
    }

    /// Returns whether the ingester may have to send rows.
    pub(crate) fn has_rows(&self) -> bool {
        !self.memtables.is_empty() || !self.files.is_empty()
    }
}

impl Sections {
    /// Offers the tenant and times of `selection`, as sections where there are any. Visits no stream.
    pub(crate) fn offer(&self, snapshot: &Snapshot, selection: &pb::Selection) -> Offer {
        let mut offering = Offering { sections: self, selection, offer: Offer::of_standby(snapshot) };
        for frozen in &snapshot.frozen {
            match frozen.backing() {
                Backing::Memory(memtable) => offering.add_memtable(memtable, frozen.file().map(|file| file.flush_id)),
                Backing::File(file) => offering.add_file(file),
            }
        }
        offering.add_memtable(snapshot.active.clone(), None);
        offering.offer
    }

    /// Records what a query has `spent` on a tenant's batches from `offset` on.
    pub(crate) fn charge(&self, memtable: &Arc<Memtable>, tenant: &str, offset: u64, spent: Spent) {
        let size = memtable.tenant_size(tenant);
        if let Some(chain) = self.chains.lock().existing(memtable, tenant)
            && chain.end() == offset
        {
            chain.spent.cost += spent.cost;
            chain.spent.sent_bytes += spent.sent_bytes;
            chain.is_read_remotely |= spent.sent_bytes > 0;
            if chain.next_object(size, false, self.clock.now_ns()).is_some() {
                self.due.notify_one();
            }
        }
    }
}

/// An offer under construction.
struct Offering<'a> {
    sections: &'a Sections,
    selection: &'a pb::Selection,
    offer: Offer,
}

impl Offering<'_> {
    fn add_memtable(&mut self, memtable: Arc<Memtable>, flush_id: Option<u128>) {
        let pb::Selection { tenant, from_ns, to_ns, .. } = self.selection;
        if memtable.bounds(tenant).is_none_or(|(min, max)| max.0 < *from_ns || min.0 > *to_ns) {
            return;
        }
        let bytes = memtable.tenant_size(tenant).bytes;
        let mut offset = 0;
        if bytes >= RESENT_BYTES_MIN {
            let mut chains = self.sections.chains.lock();
            let chain = chains.of(&memtable, tenant);
            chain.is_queried = true;
            offset = chain.end();
            for (object, encoded) in chain.objects.iter().zip(&mut chain.encoded) {
                if object.sections.iter().any(|entry| self.selects(entry)) {
                    encoded.offers += 1;
                    self.add_sections(&Offered::Memory(object.clone()), flush_id);
                }
            }
        }
        if offset < bytes {
            self.offer.memtables.push((memtable, offset));
        }
    }

    fn add_file(&mut self, file: Arc<FlushFile>) {
        let selected = file.directory.sections.iter().filter(|entry| self.selects(entry));
        match selected.map(|entry| entry.raw_bytes).max() {
            Some(SECTION_BYTES_MIN..) => self.add_sections(&Offered::File(file.clone()), Some(file.flush_id)),
            Some(_) => self.offer.files.push(file),
            None => {}
        }
    }

    fn add_sections(&mut self, object: &Offered, flush_id: Option<u128>) {
        let name = self.sections.leases.lock().grant(object.clone(), self.sections.clock.now_ns());
        let flush_id = flush_id.map_or_else(Bytes::new, |id| Bytes::copy_from_slice(&id.to_le_bytes()));
        for entry in object.sections() {
            if self.selects(entry) {
                let entry = entry.encode_without_labels().into();
                self.offer.sections.push(pb::MemorySection { object: name.clone(), entry, flush_id: flush_id.clone() });
            }
        }
    }

    fn selects(&self, entry: &SectionEntry) -> bool {
        let pb::Selection { tenant, from_ns, to_ns, .. } = self.selection;
        entry.key.tenant.as_str() == tenant && entry.overlaps(Timestamp(*from_ns), Timestamp(*to_ns))
    }
}
