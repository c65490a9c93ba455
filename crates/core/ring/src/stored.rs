//! Ring records that outlast all processes. `docs/format/ring.md` has the format.
//!
//! After a cold start, gossip knows only those who are back. Ingesters therefore keep their records in the bucket, and
//! starting processes restore them as members without a heartbeat. From there on they are like any that crashed.

use crate::{
    INGESTER_RING, Instance, Record, Rings, State,
    record_codec::{decode_record, encode_record},
};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// Magic and version.
const HEADER: &[u8] = b"SKALDRNG\x01";

impl Instance {
    /// Returns the record to store. It omits all that changes with flushes and heartbeats, including the stamp.
    pub fn to_stored(&self) -> Self {
        Self {
            // It is stored before the member becomes ACTIVE, and must still be right afterwards.
            state: State::Active,
            registered_ms: self.registered_ms.max(1),
            // An ingester that returns from an unfinished departure is writable again.
            read_only_since_ms: if self.state == State::Leaving { None } else { self.read_only_since_ms },
            stamp: 0,
            heartbeat_ms: 0,
            last_seq: 0,
            earlier: None,
            flushed_ms: 0,
            wal_position: 0,
            holds_nothing: false,
            shard_sizes: 0,
            process: None,
            ..self.clone()
        }
    }

    /// Encodes an ingester's record for the bucket.
    pub fn encode_stored(&self) -> Vec<u8> {
        let mut out = [HEADER, &encode_record(INGESTER_RING, self)].concat();
        out.extend(xxh3_64(&out).to_le_bytes());
        out
    }

    /// Decodes the output of [`Instance::encode_stored`]. `None` if it is damaged or of an unknown version.
    pub fn decode_stored(bytes: &[u8]) -> Option<Self> {
        let (covered, checksum) = bytes.split_last_chunk()?;
        let record = covered.strip_prefix(HEADER)?;
        if xxh3_64(covered) != u64::from_le_bytes(*checksum) {
            return None;
        }
        decode_record(record).map(|(_, instance)| instance)
    }
}

impl Rings {
    /// Merges a stored record, which loses to every later one of its member. Returns the delta to gossip.
    pub fn restore(&mut self, ring: &str, stored: Instance, now_ms: u64) -> Self {
        let mut delta = Self::new();
        delta.put(ring, Record::new(Arc::new(stored), 0));
        self.merge(&delta, now_ms)
    }

    /// True while this copy waits for the stored records, and so may lack ingesters that hold rows.
    pub const fn awaits_restore(&self) -> bool {
        self.awaits_restore
    }

    /// Sets [`Rings::awaits_restore`], which is not replicated.
    pub const fn set_awaits_restore(&mut self, awaits: bool) {
        self.awaits_restore = awaits;
    }
}
