//! The memory sections of one tenant in one memtable.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_memory::Share;
use skald_memtable::TenantSize;
use skald_segment::{SectionEntry, is_worth_adopting};

use super::policy::{self, Encoded, Recent, Spent};

/// Time without pushes after which a tenant has paused. Agents send at least once a second while they have lines.
const PAUSE_NS: i64 = 2_000_000_000;

/// Time after which recent rows are old. A tenant that fills a large section sooner gets no smaller ones.
const OLD_NS: i64 = 15_000_000_000;

/// An object in memory, with a section for each window and retention class of its rows.
pub(super) struct MemoryObject {
    /// Random id of its bytes.
    pub(super) id: u128,
    pub(super) bytes: Bytes,
    pub(super) sections: Vec<SectionEntry>,
    pub(super) _reservation: Share,
}

/// Objects for consecutive ranges of the tenant's batches, from the first on, and what queries have spent.
#[derive(Default)]
pub(super) struct Chain {
    pub(super) objects: Vec<Arc<MemoryObject>>,
    /// One element for each object.
    pub(super) encoded: Vec<Encoded>,
    /// On the recent rows.
    pub(super) spent: Spent,
    pub(super) is_queried: bool,
    /// See [`Recent::is_read_remotely`].
    pub(super) is_read_remotely: bool,
    /// Set if there was no memory for an object. No more are tried before the flush.
    pub(super) is_closed: bool,
    /// The tenant's bytes at the last look, and the time at which they were first seen.
    seen_bytes: u64,
    seen_ns: i64,
    /// The time of the first look since the last object.
    recent_since_ns: Option<i64>,
}

/// An object to encode. It follows the first `kept` objects of its chain and replaces the others.
pub(crate) struct NextObject {
    pub(super) kept: usize,
    pub(super) offsets: Range<u64>,
}

impl Chain {
    /// Returns the offset of the first batch that is not in the first `count` objects.
    pub(super) fn offset_after(&self, count: usize) -> u64 {
        self.encoded[..count].iter().map(|object| object.bytes).sum()
    }

    /// Returns the offset of the recent rows.
    pub(super) fn end(&self) -> u64 {
        self.offset_after(self.encoded.len())
    }

    /// Notes the tenant's `size`, and returns the object that should be encoded now. Unless it `may_anticipate`
    /// the flush, queries must have paid for it.
    pub(super) fn next_object(&mut self, size: TenantSize, may_anticipate: bool, now_ns: i64) -> Option<NextObject> {
        if size.bytes > self.seen_bytes {
            self.seen_bytes = size.bytes;
            self.seen_ns = now_ns;
        }
        let bytes = self.seen_bytes - self.end();
        let recent = Recent {
            bytes,
            is_adopted: may_anticipate && is_worth_adopting(bytes, size.streams),
            read_cost: self.spent.cost,
            sent_bytes: self.spent.sent_bytes,
            is_read_remotely: self.is_read_remotely,
            is_old: now_ns.saturating_sub(*self.recent_since_ns.get_or_insert(now_ns)) >= OLD_NS,
            is_paused: now_ns.saturating_sub(self.seen_ns) >= PAUSE_NS,
        };
        let kept = policy::next_encoding(&self.encoded, recent)?;
        if self.is_closed {
            return None;
        }
        Some(NextObject { kept, offsets: self.offset_after(kept)..self.seen_bytes })
    }

    /// Adds the `object` that was encoded for `next`, unless the chain has been closed meanwhile.
    pub(super) fn add(&mut self, next: &NextObject, object: MemoryObject) {
        if self.is_closed {
            return;
        }
        assert_eq!(self.offset_after(next.kept), next.offsets.start, "objects are encoded one at a time");
        self.truncate(next.kept);
        self.objects.push(Arc::new(object));
        self.encoded.push(Encoded { bytes: next.offsets.end - next.offsets.start, offers: 0 });
        self.spent = Spent::default();
        self.recent_since_ns = None;
    }

    /// Drops all objects and closes the chain.
    pub(super) fn clear(&mut self) {
        self.truncate(0);
        self.is_closed = true;
    }

    fn truncate(&mut self, count: usize) {
        self.objects.truncate(count);
        self.encoded.truncate(count);
    }
}
