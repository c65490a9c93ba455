//! Reading: which streams and batches can hold what is asked for, and their rows in order.

use skald_model::{LabelTexts, Labels, StreamBatch, Timestamp};

use crate::{Batches, Memtable, order::sort_by_labels, table::Stream};

/// Batches of one stream that may hold rows of a time range. Holds the bytes, not the table.
#[derive(Clone, Debug)]
pub struct StreamRows {
    /// Which stream.
    pub labels: Labels,
    /// In the order of the log.
    pub batches: Batches,
}

/// How much of a stream lies in a time range. Copies of a row count as often as they came.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamUsage {
    /// Which stream.
    pub labels: Labels,
    /// Rows.
    pub rows: u64,
    /// Bytes of lines and metadata values.
    pub raw_bytes: u64,
    /// Earliest timestamp.
    pub min: Timestamp,
    /// Latest timestamp.
    pub max: Timestamp,
}

impl Memtable {
    /// The streams of `tenant` that `matches` accepts and that may have rows in `from..to` (a `to` of
    /// [`Timestamp::MAX`] is no bound), sorted by labels.
    pub fn select(
        &self,
        tenant: &str,
        matches: &dyn Fn(&Labels) -> bool,
        from: Timestamp,
        to: Timestamp,
    ) -> Vec<StreamRows> {
        let Some(table) = self.tenant(tenant) else { return Vec::new() };
        let mut found: Vec<Option<StreamRows>> = Vec::new();
        for (labels, stream) in &*table.streams.read() {
            if overlaps(stream.min, stream.max, from, to) && matches(labels) {
                let batches: Batches = stream.batches.iter().filter(|b| batch_overlaps(b, from, to)).cloned().collect();
                if !batches.is_empty() {
                    found.push(Some(StreamRows { labels: labels.clone(), batches }));
                }
            }
        }
        // Outside of the lock.
        let mut order: Vec<usize> = (0..found.len()).collect();
        sort_by_labels(&mut order, |&at| &found[at].as_ref().expect("none is taken before all are in order").labels);
        order.into_iter().filter_map(|at| found[at].take()).collect()
    }

    /// Adds to `texts` the labels of the streams that [`Memtable::select`] would find rows of. Rows are looked at only
    /// where nothing else says whether any lies in the range, and only for labels that are not known yet.
    pub fn labels(
        &self,
        tenant: &str,
        matches: &dyn Fn(&Labels) -> bool,
        from: Timestamp,
        to: Timestamp,
        texts: &mut LabelTexts,
    ) {
        let Some(table) = self.tenant(tenant) else { return };
        let mut partial = Vec::new();
        for (labels, stream) in &*table.streams.read() {
            if !overlaps(stream.min, stream.max, from, to) || texts.know(labels) || !matches(labels) {
                continue;
            }
            if within(stream.min, stream.max, from, to) {
                texts.add(labels);
            } else {
                let batches = stream.batches.iter().filter(|b| batch_overlaps(b, from, to)).cloned().collect();
                partial.push(StreamRows { labels: labels.clone(), batches });
            }
        }
        // Decoding happens outside of the lock.
        for stream in partial {
            if !texts.know(&stream.labels) && stream.count(from, to).is_some() {
                texts.add(&stream.labels);
            }
        }
    }

    /// What [`Memtable::select`] would find, counted. Unsorted.
    pub fn streams(
        &self,
        tenant: &str,
        matches: &dyn Fn(&Labels) -> bool,
        from: Timestamp,
        to: Timestamp,
    ) -> Vec<StreamUsage> {
        let Some(table) = self.tenant(tenant) else { return Vec::new() };
        let mut found = Vec::new();
        let mut partial = Vec::new();
        for (labels, stream) in &*table.streams.read() {
            if !overlaps(stream.min, stream.max, from, to) || !matches(labels) {
                continue;
            }
            if within(stream.min, stream.max, from, to) {
                found.push(usage_of(labels, stream));
            } else {
                let batches = stream.batches.iter().filter(|b| batch_overlaps(b, from, to)).cloned().collect();
                partial.push(StreamRows { labels: labels.clone(), batches });
            }
        }
        // Decoding happens outside of the lock.
        found.extend(partial.iter().filter_map(|stream| stream.count(from, to)));
        found
    }
}

/// Selections of several memtables as one, sorted by labels; batches of one stream come in the order
/// of the selections.
pub fn join(selections: Vec<Vec<StreamRows>>) -> Vec<StreamRows> {
    let mut all: Vec<StreamRows> = selections.into_iter().flatten().collect();
    // Stable: the order of selections stays.
    all.sort_by(|a, b| a.labels.cmp(&b.labels));
    all.dedup_by(|later, kept| {
        let same = later.labels == kept.labels;
        if same {
            kept.batches.append(&mut later.batches);
        }
        same
    });
    all
}

impl StreamRows {
    fn count(&self, from: Timestamp, to: Timestamp) -> Option<StreamUsage> {
        let mut sum = StreamUsage {
            labels: self.labels.clone(),
            rows: 0,
            raw_bytes: 0,
            min: Timestamp::MAX,
            max: Timestamp::MIN,
        };
        for batch in &self.batches {
            let (min, max) = batch.time_range();
            if within(min, max, from, to) {
                sum.rows += batch.len() as u64;
                sum.raw_bytes += batch.raw_bytes() as u64;
                (sum.min, sum.max) = (sum.min.min(min), sum.max.max(max));
                continue;
            }
            let rows = batch.rows();
            for (i, timestamp) in rows.timestamps.iter().copied().map(Timestamp).enumerate() {
                if overlaps(timestamp, timestamp, from, to) {
                    sum.rows += 1;
                    sum.raw_bytes +=
                        (rows.lines.get(i).len() + rows.metadata.row(i).map(|(_, v)| v.len()).sum::<usize>()) as u64;
                    (sum.min, sum.max) = (sum.min.min(timestamp), sum.max.max(timestamp));
                }
            }
        }
        (sum.rows > 0).then_some(sum)
    }
}

fn usage_of(labels: &Labels, stream: &Stream) -> StreamUsage {
    StreamUsage {
        labels: labels.clone(),
        rows: stream.rows,
        raw_bytes: stream.raw_bytes,
        min: stream.min,
        max: stream.max,
    }
}

fn batch_overlaps(batch: &StreamBatch, from: Timestamp, to: Timestamp) -> bool {
    let (min, max) = batch.time_range();
    overlaps(min, max, from, to)
}

/// True when an instant of `min..=max` may lie in `from..to`.
pub(crate) fn overlaps(min: Timestamp, max: Timestamp, from: Timestamp, to: Timestamp) -> bool {
    max >= from && (min < to || to == Timestamp::MAX)
}

/// True when all of `min..=max` lies in `from..to`.
pub(crate) fn within(min: Timestamp, max: Timestamp, from: Timestamp, to: Timestamp) -> bool {
    min >= from && (max < to || to == Timestamp::MAX)
}
