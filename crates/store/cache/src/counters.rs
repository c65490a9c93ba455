//! Counters of a tier.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;

use crate::CacheStats;

/// Counters of one tier since its start; see [`CacheStats`].
#[derive(Debug, Default)]
pub(crate) struct Counters {
    hits: AtomicU64,
    misses: AtomicU64,
    hit_bytes: AtomicU64,
    puts: AtomicU64,
    drops: AtomicU64,
    errors: AtomicU64,
    connect_errors: AtomicU64,
}

impl Counters {
    /// Counts a lookup.
    pub(crate) fn looked_up(&self, found: Option<&Bytes>) {
        match found {
            Some(value) => {
                self.hits.fetch_add(1, Relaxed);
                self.hit_bytes.fetch_add(value.len() as u64, Relaxed);
            }
            None => {
                self.misses.fetch_add(1, Relaxed);
            }
        }
    }

    /// Counts a put, accepted or not.
    pub(crate) fn offered(&self, accepted: bool) {
        let counter = if accepted { &self.puts } else { &self.drops };
        counter.fetch_add(1, Relaxed);
    }

    /// Counts values that were accepted but dropped later.
    pub(crate) fn dropped(&self, values: usize) {
        self.drops.fetch_add(values as u64, Relaxed);
    }

    /// Counts a failed request or a corrupt value.
    pub(crate) fn failed(&self) {
        self.errors.fetch_add(1, Relaxed);
    }

    /// Counts a failed connection attempt.
    pub(crate) fn connect_failed(&self) {
        self.connect_errors.fetch_add(1, Relaxed);
    }

    /// A snapshot of the counters, for a tier that holds `size_bytes`.
    pub(crate) fn stats(&self, tier: &'static str, size_bytes: u64) -> CacheStats {
        CacheStats {
            tier,
            hits: self.hits.load(Relaxed),
            misses: self.misses.load(Relaxed),
            hit_bytes: self.hit_bytes.load(Relaxed),
            puts: self.puts.load(Relaxed),
            drops: self.drops.load(Relaxed),
            errors: self.errors.load(Relaxed),
            connect_errors: self.connect_errors.load(Relaxed),
            size_bytes,
        }
    }
}
