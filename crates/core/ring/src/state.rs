//! The replicated state of all rings, and the merging of two copies.
//!
//! For each (ring, instance id), the record with the newest stamp wins. Ties are broken by state, then by the sealed
//! flag, then by the record's bytes, so merging is commutative, associative and idempotent. Log watermarks and shard
//! generations are monotone maxima. A LEFT record is a tombstone. It is kept for a while so that a slow peer cannot
//! bring back an older record.
//!
//! Each copy also stores the local time at which it saw a record change ([`Record::seen_ms`]). This time is not
//! replicated. Health is derived from it, so clock skew cannot make a dead member look alive or a live one dead.

use crate::{Instance, InstanceError, State, record_codec::encode_record};
use skald_model::{CommitVector, Writer};
use std::{collections::BTreeMap, sync::Arc};

/// Minimum lifetime of the tombstone of a forgotten ingester with an unsealed log, in ms. A log is sealed about an hour
/// after its writer disappears, and until then the writer must count as missing.
pub const UNSEALED_KEPT_MS: u64 = 24 * 3600 * 1000;

/// Longest shard name, in bytes.
pub(crate) const SHARD_BYTES_MAX: usize = 64;

/// A record as one copy of the state holds it.
#[derive(Clone, Debug)]
pub struct Record {
    /// The replicated part.
    pub instance: Arc<Instance>,
    /// Local time at which this copy last saw the stamp change, in ms since the epoch. For a newly seen record, it is
    /// the owner's heartbeat time if that is older.
    pub seen_ms: u64,
    /// Local time at which the record last went back to an earlier process, which shows that two use its id.
    pub(crate) contested_ms: Option<u64>,
}

impl Record {
    pub(crate) const fn new(instance: Arc<Instance>, seen_ms: u64) -> Self {
        Self { instance, seen_ms, contested_ms: None }
    }

    /// The record for `instance`, which replaces `existing`.
    fn replacing(existing: Option<&Self>, instance: Arc<Instance>, now_ms: u64) -> Self {
        // Only its author's clock can give the age of a newly seen record. Later changes use our clock.
        let Some(existing) = existing.filter(|existing| !existing.instance.is_restored()) else {
            let never_returned = instance.forgotten && instance.is_restored();
            let written_ms = if never_returned { instance.stamp } else { instance.heartbeat_ms };
            return Self::new(instance, now_ms.min(written_ms));
        };
        let goes_back = instance.incarnation.is_some() && instance.incarnation < existing.instance.incarnation;
        let contested_ms = if goes_back && instance.writer.is_some() { Some(now_ms) } else { existing.contested_ms };
        Self { instance, seen_ms: now_ms, contested_ms }
    }
}

/// All rings of a cluster, and the newest log watermarks and shard generations beside them.
#[derive(Clone, Debug, Default)]
pub struct Rings {
    pub(crate) rings: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Record>>,
    pub(crate) watermarks: CommitVector,
    pub(crate) generations: BTreeMap<Arc<str>, u64>,
    pub(crate) awaits_restore: bool,
}

impl Rings {
    /// Creates an empty state.
    pub fn new() -> Self {
        Self::default()
    }

    /// The record of an instance, LEFT ones included.
    pub fn get(&self, ring: &str, id: &str) -> Option<&Record> {
        self.rings.get(ring)?.get(id)
    }

    /// All records of a ring in the order of their ids, LEFT ones included.
    pub fn records(&self, ring: &str) -> impl Iterator<Item = &Record> {
        self.rings.get(ring).into_iter().flat_map(BTreeMap::values)
    }

    /// The names of the rings of which at least one record is known.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.rings.keys().map(|name| &**name)
    }

    /// The newest reported log object of each writer.
    pub const fn watermarks(&self) -> &CommitVector {
        &self.watermarks
    }

    /// The newest root generation reported of a shard, 0 when none was.
    pub fn generation(&self, shard: &str) -> u64 {
        self.generations.get(shard).copied().unwrap_or(0)
    }

    /// All shards of which a generation is known.
    pub fn generations(&self) -> impl Iterator<Item = (&str, u64)> {
        self.generations.iter().map(|(shard, &generation)| (&**shard, generation))
    }

    /// True if there are no records, watermarks or generations.
    pub fn is_empty(&self) -> bool {
        self.rings.is_empty() && self.watermarks.is_empty() && self.generations.is_empty()
    }

    /// Returns the stamp for an owner's next record: its clock, or the newest stamp of its record plus one if that is
    /// larger. Its updates therefore win even after a clock jump in either direction.
    pub fn next_stamp(&self, ring: &str, id: &str, now_ms: u64) -> u64 {
        self.get(ring, id).map_or(now_ms, |record| now_ms.max(record.instance.stamp.saturating_add(1)))
    }

    /// Writes `instance` as its owner, with the next stamp and heartbeat time. Returns the delta to gossip.
    ///
    /// # Errors
    /// When the record exceeds its bounds. The state is unchanged.
    pub fn update(&mut self, ring: &str, mut instance: Instance, now_ms: u64) -> Result<Self, InstanceError> {
        instance.validate(ring)?;
        instance.stamp = self.next_stamp(ring, &instance.id, now_ms);
        instance.heartbeat_ms = now_ms;
        let mut delta = Self::new();
        delta.put(ring, Record::new(Arc::new(instance), now_ms));
        Ok(self.merge(&delta, now_ms))
    }

    /// Marks another member's record as LEFT. Returns the delta to gossip, which is empty if the record is missing or
    /// already LEFT. A live owner returns with its next heartbeat.
    pub fn forget(&mut self, ring: &str, id: &str, now_ms: u64) -> Self {
        self.write_tombstone(ring, id, false, now_ms)
    }

    /// Like [`Rings::forget`], for the former name of a volume. Its rows are not missing.
    pub fn forget_former_name(&mut self, ring: &str, id: &str, now_ms: u64) -> Self {
        self.write_tombstone(ring, id, true, now_ms)
    }

    fn write_tombstone(&mut self, ring: &str, id: &str, holds_nothing: bool, now_ms: u64) -> Self {
        let Some(record) = self.get(ring, id).filter(|r| r.instance.state != State::Left) else {
            return Self::new();
        };
        let mut instance = Instance::clone(&record.instance);
        instance.state = State::Left;
        instance.forgotten = true;
        instance.holds_nothing |= holds_nothing;
        instance.stamp = self.next_stamp(ring, id, now_ms);
        let mut delta = Self::new();
        delta.put(ring, Record::new(Arc::new(instance), now_ms));
        self.merge(&delta, now_ms)
    }

    /// Records that the log of a forgotten member has been sealed, so its rows no longer count as missing. Returns the
    /// delta to gossip, which is empty if the current record does not have `stamp`.
    ///
    /// The stamp is kept, so this update loses to every newer record. However late it arrives, it cannot remove a
    /// member that has returned in the meantime, possibly with the sealed log.
    pub fn mark_sealed(&mut self, ring: &str, id: &str, stamp: u64, now_ms: u64) -> Self {
        let noted = self.get(ring, id).map(|record| &record.instance);
        let Some(noted) = noted.filter(|instance| instance.stamp == stamp && instance.has_unsealed_log()) else {
            return Self::new();
        };
        let instance = Arc::new(Instance { sealed: true, ..Instance::clone(noted) });
        let mut delta = Self::new();
        delta.put(ring, Record::new(instance, now_ms));
        self.merge(&delta, now_ms)
    }

    /// Raises the watermark of a log. Returns the delta to gossip, which is empty if nothing changed.
    pub fn raise_watermark(&mut self, writer: &Writer, seq: u64, now_ms: u64) -> Self {
        let mut delta = Self::new();
        delta.watermarks.raise(writer, seq);
        self.merge(&delta, now_ms)
    }

    /// Raises the generation of a shard. Returns the delta to gossip, which is empty if nothing changed. A name of more
    /// than 64 bytes does not fit in gossip and is ignored, like a lost message.
    pub fn raise_generation(&mut self, shard: &str, generation: u64, now_ms: u64) -> Self {
        let mut delta = Self::new();
        if generation > 0 && shard.len() <= SHARD_BYTES_MAX {
            delta.generations.insert(shard.into(), generation);
        }
        self.merge(&delta, now_ms)
    }

    /// Merges `other` into this state. Returns exactly the changes, to be gossiped on.
    pub fn merge(&mut self, other: &Self, now_ms: u64) -> Self {
        let mut delta = Self::new();
        for (ring, records) in &other.rings {
            for (id, theirs) in records {
                let existing = self.rings.get(ring).and_then(|r| r.get(id));
                if existing.is_some_and(|mine| !wins(ring, &theirs.instance, &mine.instance)) {
                    continue;
                }
                let record = Record::replacing(existing, theirs.instance.clone(), now_ms);
                delta.rings.entry(ring.clone()).or_default().insert(id.clone(), record.clone());
                self.rings.entry(ring.clone()).or_default().insert(id.clone(), record);
            }
        }
        for (writer, seq) in other.watermarks.iter() {
            if seq > self.watermarks.get(writer) {
                self.watermarks.raise(writer, seq);
                delta.watermarks.raise(writer, seq);
            }
        }
        for (shard, &generation) in &other.generations {
            if generation > self.generation(shard) {
                self.generations.insert(shard.clone(), generation);
                delta.generations.insert(shard.clone(), generation);
            }
        }
        delta
    }

    /// Drops tombstones older than `left_timeout_ms` by the local clock, and returns their number. Those of forgotten
    /// instances with an unsealed log stay for at least [`UNSEALED_KEPT_MS`].
    pub fn prune(&mut self, now_ms: u64, left_timeout_ms: u64) -> usize {
        let mut dropped = 0;
        self.rings.retain(|_, records| {
            let before = records.len();
            records.retain(|_, record| {
                let missed = record.instance.has_unsealed_log();
                let kept_ms = if missed { left_timeout_ms.max(UNSEALED_KEPT_MS) } else { left_timeout_ms };
                record.instance.state != State::Left || now_ms.saturating_sub(record.seen_ms) < kept_ms
            });
            dropped += before - records.len();
            !records.is_empty()
        });
        dropped
    }

    /// Takes `silence_ms` off the silence of every member, for a time in which no heartbeat could arrive. Members that
    /// were healthy before that time stay healthy, and the others do not.
    pub fn excuse_silence(&mut self, silence_ms: u64, now_ms: u64) {
        let records = self.rings.values_mut().flat_map(BTreeMap::values_mut);
        for record in records.filter(|record| record.instance.state != State::Left) {
            record.seen_ms = record.seen_ms.saturating_add(silence_ms).min(now_ms);
        }
    }

    pub(crate) fn put(&mut self, ring: &str, record: Record) {
        let id: Arc<str> = record.instance.id.as_str().into();
        match self.rings.get_mut(ring) {
            Some(records) => records.insert(id, record),
            None => self.rings.entry(ring.into()).or_default().insert(id, record),
        };
    }
}

/// Compares only replicated content, not [`Record::seen_ms`].
impl PartialEq for Rings {
    fn eq(&self, other: &Self) -> bool {
        all_instances(self) == all_instances(other)
            && self.watermarks == other.watermarks
            && self.generations == other.generations
    }
}

/// Every instance, with the name of its ring.
fn all_instances(state: &Rings) -> Vec<(Arc<str>, Arc<Instance>)> {
    let mut instances = Vec::new();
    for (ring, records) in &state.rings {
        instances.extend(records.values().map(|record| (ring.clone(), record.instance.clone())));
    }
    instances
}

/// A total order on the records of one instance, so that every copy picks the same one.
pub(crate) fn wins(ring: &str, theirs: &Instance, mine: &Instance) -> bool {
    let key = |i: &Instance| (i.stamp, i.state.rank(), i.sealed);
    match key(theirs).cmp(&key(mine)) {
        std::cmp::Ordering::Greater => true,
        std::cmp::Ordering::Less => false,
        std::cmp::Ordering::Equal => theirs != mine && encode_record(ring, theirs) > encode_record(ring, mine),
    }
}
