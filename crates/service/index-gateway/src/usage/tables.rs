//! The tables that a gateway has in memory: the newest day, and earlier ones until they are saved.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use skald_usage::{DAY_HOURS, HOUR_NS, Table};
use skald_wire::{RpcError, pb};

/// A table takes at most one part in this many of the process's memory, and at most this many bytes.
const MEMORY_PART: u64 = 32;
const MEMORY_BYTES_MAX: u64 = 64 << 20;

/// Number of recent batches that are recognised if they are sent again.
const RECENT_MAX: usize = 4096;

#[derive(Default)]
struct Day {
    /// Tells this gateway's object from the others of the day.
    id: u64,
    table: Table,
    batches: u64,
    saved_batches: u64,
}

/// A table that has changed since it was saved.
pub(super) struct Unsaved {
    pub(super) day: u32,
    pub(super) id: u64,
    pub(super) batches: u64,
    pub(super) encoded: Vec<u8>,
}

#[derive(Default)]
pub(super) struct DailyTables {
    days: BTreeMap<u32, Day>,
    recent: VecDeque<u64>,
    table_bytes_max: usize,
    is_closed: bool,
}

impl DailyTables {
    pub(super) fn new(memory_limit: u64) -> Self {
        Self { table_bytes_max: (memory_limit / MEMORY_PART).min(MEMORY_BYTES_MAX) as usize, ..Self::default() }
    }

    /// Adds a batch to the hour of `now_ns`.
    pub(super) fn record(&mut self, batch: &pb::UsageBatch, now_ns: i64) -> Result<(), RpcError> {
        if self.recent.contains(&batch.id) {
            return Ok(());
        }
        if self.is_closed {
            return Err(RpcError::Unavailable("the index gateway is shutting down".into()));
        }
        let counts =
            Table::decode(&batch.table, |_| true).ok_or_else(|| RpcError::Invalid("unreadable usage".into()))?;
        self.recent.push_front(batch.id);
        self.recent.truncate(RECENT_MAX);
        let hour = now_ns.max(0) / HOUR_NS;
        let day = self.days.entry((hour / DAY_HOURS) as u32);
        let day = day.or_insert_with(|| Day { id: rand::random(), ..Day::default() });
        day.table.merge(counts, (hour % DAY_HOURS) as usize);
        day.table.shrink_to(self.table_bytes_max);
        day.batches += 1;
        Ok(())
    }

    /// Refuses further batches, so that their senders turn to another gateway.
    pub(super) fn close(&mut self) {
        self.is_closed = true;
    }

    /// The day and id of each table.
    pub(super) fn objects(&self) -> BTreeSet<(u32, u64)> {
        self.days.iter().map(|(number, day)| (*number, day.id)).collect()
    }

    pub(super) fn encoded(&self, day: u32, id: u64) -> Option<Vec<u8>> {
        self.days.get(&day).filter(|day| day.id == id).map(|day| day.table.encode())
    }

    pub(super) fn unsaved(&self) -> Vec<Unsaved> {
        let changed = self.days.iter().filter(|(_, day)| day.batches > day.saved_batches);
        changed
            .map(|(number, day)| Unsaved {
                day: *number,
                id: day.id,
                batches: day.batches,
                encoded: day.table.encode(),
            })
            .collect()
    }

    /// Notes that the first `batches` of `saved_day` are in the bucket, and forgets the other days that are complete
    /// there.
    pub(super) fn mark_saved(&mut self, saved_day: u32, batches: u64) {
        self.days.entry(saved_day).and_modify(|day| day.saved_batches = batches);
        self.days.retain(|number, day| *number == saved_day || day.batches > day.saved_batches);
    }
}
