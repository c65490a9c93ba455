//! The increments that a gateway has in memory: the open one of the newest day, and earlier ones until they are saved.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use skald_usage::{DAY_HOURS, HOUR_NS, INCREMENT_ID_MIN, Kind, Table};
use skald_wire::RpcError;

/// An increment up to this size in memory, about 600 streams, always stays open.
const SMALL_BYTES: usize = 512 << 10;

/// Number of recent batches that are recognised if they are sent again.
const RECENT_MAX: usize = 4096;

#[derive(Default)]
struct Day {
    /// Tells this increment from the others of the day.
    id: u64,
    table: Table,
    batches: u64,
    saved_batches: u64,
    /// Size in memory of the batches since the last save began.
    recent_bytes: usize,
    /// The same for the interval before that.
    earlier_bytes: usize,
}

impl Day {
    /// True if the bucket has all of the increment, and writing it again would cost more than the new batches did.
    /// Streams that go on keep an increment open, and streams that have ended close it.
    ///
    /// Nothing merges tables of refusals, so they stay open: a flood would leave hundreds for each report to read.
    fn is_finished(&self, kind: Kind) -> bool {
        kind == Kind::Usage
            && self.batches == self.saved_batches
            && self.table.memory_bytes() > SMALL_BYTES + self.earlier_bytes
    }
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
    kind: Kind,
    days: BTreeMap<u32, Day>,
    recent: VecDeque<u64>,
    table_bytes_max: usize,
    is_closed: bool,
}

impl DailyTables {
    pub(super) fn new(kind: Kind, memory_limit: u64) -> Self {
        Self { kind, table_bytes_max: kind.table_bytes_max(memory_limit), ..Self::default() }
    }

    /// Adds the batch `id` to the hour of `now_ns`.
    pub(super) fn record(&mut self, id: u64, encoded: &[u8], now_ns: i64) -> Result<(), RpcError> {
        if self.recent.contains(&id) {
            return Ok(());
        }
        if self.is_closed {
            return Err(RpcError::Unavailable("the index gateway is shutting down".into()));
        }
        let counts = Table::decode_as(self.kind, encoded, |_| true)
            .ok_or_else(|| RpcError::Invalid("unreadable usage".into()))?;
        self.recent.push_front(id);
        self.recent.truncate(RECENT_MAX);
        let hour = now_ns.max(0) / HOUR_NS;
        let day = self.days.entry((hour / DAY_HOURS) as u32);
        let day = day.or_insert_with(|| Day {
            id: rand::random_range(INCREMENT_ID_MIN..=u64::MAX),
            table: Table::of(self.kind),
            ..Day::default()
        });
        day.recent_bytes += counts.memory_bytes();
        day.table.merge(counts, (hour % DAY_HOURS) as usize);
        day.table.shrink_to(self.table_bytes_max);
        day.batches += 1;
        Ok(())
    }

    /// Refuses further batches, so that their senders turn to another gateway.
    pub(super) fn close(&mut self) {
        self.is_closed = true;
    }

    /// Forgets the tables before `day`, saved or not.
    pub(super) fn forget_before(&mut self, day: u32) {
        self.days.retain(|number, _| *number >= day);
    }

    /// The day and id of each table.
    pub(super) fn objects(&self) -> BTreeSet<(u32, u64)> {
        self.days.iter().map(|(number, day)| (*number, day.id)).collect()
    }

    pub(super) fn encoded(&self, day: u32, id: u64) -> Option<Vec<u8>> {
        self.days.get(&day).filter(|day| day.id == id).map(|day| day.table.encode())
    }

    /// Returns the tables that have changed, and forgets the finished ones.
    pub(super) fn begin_save(&mut self) -> Vec<Unsaved> {
        for day in self.days.values_mut() {
            day.earlier_bytes = std::mem::take(&mut day.recent_bytes);
        }
        self.days.retain(|_, day| !day.is_finished(self.kind));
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
    /// there. A later batch for a forgotten table begins a new increment.
    pub(super) fn mark_saved(&mut self, saved_day: u32, batches: u64) {
        self.days.entry(saved_day).and_modify(|day| day.saved_batches = batches);
        self.days.retain(|number, day| {
            day.batches > day.saved_batches || (*number == saved_day && !day.is_finished(self.kind))
        });
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use skald_model::{Labels, TenantId};
    use skald_usage::Meter;

    use super::*;

    /// Saves once a minute, in which the pods of that minute have sent. Returns the bytes written and the objects.
    fn saved(minutes: impl Iterator<Item = Range<u64>>) -> (usize, usize) {
        let mut tables = DailyTables::new(Kind::Usage, 1 << 40);
        let mut bucket = BTreeMap::new();
        let mut written = 0;
        let mut sent = Table::default();
        for (id, pods) in (0..).zip(minutes) {
            let meter = Meter::new(1 << 40);
            let streams = pods.map(|pod| (Labels::from_pairs([("pod", pod.to_string().as_str())]), 1));
            meter.received(&TenantId::new("t").unwrap(), streams);
            let counts = meter.take();
            tables.record(id, &counts.encode(), 0).unwrap();
            sent.merge(counts, 0);
            for unsaved in tables.begin_save() {
                written += Table::decoding_bytes(&unsaved.encoded);
                bucket.insert(unsaved.id, unsaved.encoded);
                tables.mark_saved(unsaved.day, unsaved.batches);
            }
        }
        let mut stored = Table::default();
        bucket.values().for_each(|encoded| stored.merge(Table::decode(encoded, |_| true).unwrap(), 0));
        assert_eq!(stored.memory_bytes(), sent.memory_bytes(), "every stream is stored");
        (written, bucket.len())
    }

    #[test]
    fn a_minute_writes_about_what_it_has_added() {
        let (one_minute, _) = saved(std::iter::once(0..3000));
        let (steady, objects) = saved(std::iter::repeat_n(0..3000, 10));
        assert!(steady <= 11 * one_minute && objects == 1, "{steady} bytes in {objects} objects");
        let (churning, _) = saved((0..20).map(|minute| minute * 3000..(minute + 1) * 3000));
        assert!(churning <= 40 * one_minute, "{churning} bytes, {one_minute} for one minute");
        let (quiet, objects) = saved(std::iter::once(0..3000).chain(std::iter::repeat_n(0..1, 50)));
        assert!(quiet <= 3 * one_minute && objects == 2, "{quiet} bytes in {objects} objects");
    }
}
