//! Divides a tenant's rows by window, since a section has the rows of only one.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use skald_catalog::{SHARD_ZERO, WINDOW_NS};
use skald_memtable::{Batches, Memtable, SortedBatches, StreamRows};
use skald_model::{StreamBatch, TenantId, Timestamp};
use skald_retention::Retention;
use skald_segment::{SectionKey, is_worth_adopting};

/// Bytes of lines passed to the writer at a time. They are still in the core's cache when it copies them.
const BATCH_BYTES: usize = 128 << 10;

/// The rows of one section.
pub(crate) struct WindowRows {
    pub(super) key: SectionKey,
    end: Timestamp,
    streams: Vec<StreamRows>,
}

impl WindowRows {
    /// Returns the rows of the tenant's batches at `offsets`, in the order of their windows.
    pub(crate) fn of(memtable: &Memtable, tenant: &TenantId, offsets: Range<u64>) -> Vec<Self> {
        let streams = memtable.select_at(tenant.as_str(), offsets, &|_| true, Timestamp::MIN, Timestamp::MAX);
        by_window(streams).into_iter().map(|(window, streams)| Self::new(tenant.clone(), window, streams)).collect()
    }

    fn new(tenant: TenantId, window: i64, streams: Vec<StreamRows>) -> Self {
        let window_start = Timestamp(window.saturating_mul(WINDOW_NS));
        let end = Timestamp(window.saturating_add(1).saturating_mul(WINDOW_NS));
        Self { key: SectionKey { shard: SHARD_ZERO, tenant, window_start, window_len: WINDOW_NS as u64 }, end, streams }
    }

    /// Estimates the bytes of lines and metadata values.
    pub(crate) fn raw_bytes(&self) -> u64 {
        self.streams.iter().map(raw_bytes).sum()
    }

    /// Returns whether a section of this size is worth completing, so that a fold adopts it.
    pub(crate) fn is_worth_adopting(&self) -> bool {
        is_worth_adopting(self.raw_bytes(), self.streams.len() as u64)
    }

    /// Divides the streams by their retention periods.
    pub(crate) fn by_class(self, retention: &Retention) -> Vec<Self> {
        let classes = retention.classes(self.streams, |stream| &stream.labels);
        classes.into_iter().map(|streams| Self { key: self.key.clone(), end: self.end, streams }).collect()
    }

    /// Divides the streams into at most `count` pieces of about equal size.
    pub(super) fn divide(self, count: u64) -> Vec<Self> {
        let piece_bytes = self.raw_bytes() / count + 1;
        let mut pieces: BTreeMap<u64, Vec<StreamRows>> = BTreeMap::new();
        let mut before = 0;
        for stream in self.streams {
            let bytes = raw_bytes(&stream);
            pieces.entry((before + bytes / 2) / piece_bytes).or_default().push(stream);
            before += bytes;
        }
        pieces.into_values().map(|streams| Self { key: self.key.clone(), end: self.end, streams }).collect()
    }

    pub(super) fn sorted(self) -> SortedBatches {
        SortedBatches::new(self.streams, self.key.window_start, self.end).joined_up_to(BATCH_BYTES)
    }
}

/// Estimates the bytes of a stream in one window. A batch counts equally towards all windows that it spans.
fn raw_bytes(stream: &StreamRows) -> u64 {
    let shares = stream.batches.iter().map(|batch| {
        let (min, max) = batch.time_range();
        batch.raw_bytes() as u64 / (max.0.div_euclid(WINDOW_NS).abs_diff(min.0.div_euclid(WINDOW_NS)) + 1)
    });
    shares.sum()
}

/// Groups streams by window. Most streams fit in one window and are passed on unchanged. A batch that crosses a
/// boundary is added to each of its windows.
fn by_window(streams: Vec<StreamRows>) -> BTreeMap<i64, Vec<StreamRows>> {
    let mut windows: BTreeMap<i64, Vec<StreamRows>> = BTreeMap::new();
    let window = |at: Timestamp| at.0.div_euclid(WINDOW_NS);
    for stream in streams {
        let first = stream.batches.iter().map(|batch| window(batch.time_range().0)).min();
        let last = stream.batches.iter().map(|batch| window(batch.time_range().1)).max();
        if let Some(only) = first
            && first == last
        {
            windows.entry(only).or_default().push(stream);
            continue;
        }
        let mut parts: BTreeMap<i64, Batches> = BTreeMap::new();
        for batch in stream.batches {
            for window in windows_of(&batch) {
                parts.entry(window).or_default().push(batch.clone());
            }
        }
        for (window, batches) in parts {
            windows.entry(window).or_default().push(StreamRows { labels: stream.labels.clone(), batches });
        }
    }
    windows
}

/// Numbers of the windows in which `batch` has rows.
fn windows_of(batch: &StreamBatch) -> BTreeSet<i64> {
    let (min, max) = batch.time_range();
    let (first, last) = (min.0.div_euclid(WINDOW_NS), max.0.div_euclid(WINDOW_NS));
    match last - first {
        0 | 1 => [first, last].into(),
        _ => batch.rows().timestamps.iter().map(|at| at.div_euclid(WINDOW_NS)).collect(),
    }
}
