//! Records of one tenant and partition, as the streams of a push.
//!
//! Rows with equal stream, timestamp, line and metadata are duplicates. A record that is read again must yield equal
//! rows, and two records must never do so, however they are batched. So every row is marked with its record's position.

use std::{borrow::Cow, collections::HashMap, mem, ops::Range, sync::Arc};

use parking_lot::Mutex;
use skald_http_formats::push::{Allowance, PushBody, PushEntry, PushStream, Records};
use skald_limits::Limits;
use skald_model::Timestamp;

use crate::mapping::{Content, Entry, Mapping};

/// Name of the metadata with a record's topic, partition and offset.
const RECORD_METADATA: &str = "kafka_record";

/// Without that metadata, the position selects one of the nanoseconds of a millisecond, Kafka's unit of time.
const SHIFTS: i64 = 1_000_000;

/// Distance between the shifts of neighbouring partitions, whose offsets are often similar. The golden ratio spreads
/// any number of partitions evenly.
const PARTITION_SHIFT: i64 = 618_033;

/// Consecutive records of one tenant.
pub(crate) struct Batch {
    mapping: Arc<Mapping>,
    /// Shared with the other parts of a batch that was split.
    all: Arc<[Entry]>,
    range: Range<usize>,
    /// Offsets of the push bodies that the last decoding could not parse.
    unreadable: Mutex<Vec<i64>>,
}

impl Batch {
    pub(crate) fn new(mapping: Arc<Mapping>, entries: Vec<Entry>) -> Self {
        Self { mapping, range: 0..entries.len(), all: entries.into(), unreadable: Mutex::default() }
    }

    pub(crate) fn mapping(&self) -> &Mapping {
        &self.mapping
    }

    pub(crate) fn entries(&self) -> &[Entry] {
        &self.all[self.range.clone()]
    }

    /// Returns the two halves, or `None` for a single record.
    pub(crate) fn split(&self) -> Option<(Self, Self)> {
        let Range { start, end } = self.range;
        let (mapping, all, middle) = (&self.mapping, &self.all, start.midpoint(end));
        let part = |range| Self { mapping: mapping.clone(), all: all.clone(), range, unreadable: Mutex::default() };
        (middle > start).then(|| (part(start..middle), part(middle..end)))
    }

    /// Returns the offsets of the records that turned out to be unreadable when the batch was decoded.
    pub(crate) fn take_unreadable(&self) -> Vec<i64> {
        mem::take(&mut self.unreadable.lock())
    }

    /// Sets the configured labels of `record` on `stream`, replacing those of the same name.
    fn label<'a>(&'a self, stream: &mut PushStream<'a>, record: &'a Entry) {
        for (name, value) in self.mapping.labels(record) {
            stream.labels.retain(|(other, _)| other != name);
            stream.labels.push((name.into(), value.into()));
        }
    }

    /// Marks the entries of `stream` from `first` on with the position of `record`.
    fn mark<'a>(&self, stream: &mut PushStream<'a>, first: usize, record: &'a Entry) {
        let PushStream { entries, metadata, .. } = stream;
        for entry in &mut entries[first..] {
            let Some(id) = &record.id else {
                let shift = (record.offset % SHIFTS + i64::from(self.mapping.partition) * PARTITION_SHIFT) % SHIFTS;
                entry.timestamp = entry.timestamp.saturating_add(shift);
                continue;
            };
            // An entry's pairs must be adjacent, so they are copied to the end.
            let start = metadata.len() as u32;
            metadata.extend_from_within(entry.metadata.start as usize..entry.metadata.end as usize);
            metadata.push((RECORD_METADATA.into(), Cow::Borrowed(id)));
            entry.metadata = start..metadata.len() as u32;
        }
    }
}

impl Records for Batch {
    fn bytes(&self) -> usize {
        let bytes = |entry: &Entry| match &entry.content {
            Content::Line(line) => line.len(),
            Content::Body(payload) => payload.len(),
        };
        self.entries().iter().map(|entry| size_of::<Entry>() + bytes(entry)).sum()
    }

    fn is_replayable(&self) -> bool {
        true
    }

    fn decode(&self, limits: &Limits, _: Timestamp, allowance: &Allowance, consume: &mut dyn FnMut(&PushBody<'_>)) {
        let (mut body, mut unreadable) = (PushBody::default(), Vec::new());
        // Positions of the streams of lines, by the values of their variable labels.
        let mut positions = HashMap::new();
        for record in self.entries() {
            match &record.content {
                Content::Line(line) => {
                    let position = *positions.entry(&record.label_values).or_insert_with(|| {
                        let mut stream = PushStream::default();
                        self.label(&mut stream, record);
                        body.streams.push(stream);
                        body.streams.len() - 1
                    });
                    let (stream, line) = (&mut body.streams[position], Cow::Borrowed(&line[..]));
                    stream.entries.push(PushEntry { timestamp: record.timestamp, line, metadata: 0..0, shared: 0..0 });
                    self.mark(stream, stream.entries.len() - 1, record);
                    body.undated += u64::from(record.is_undated);
                }
                Content::Body(payload) => {
                    let Ok(PushBody { streams, unread, origin, .. }) =
                        payload.parse(limits, record.timestamp, allowance)
                    else {
                        unreadable.push(record.offset);
                        continue;
                    };
                    for mut stream in streams {
                        // Marking copies the pairs of each entry and adds one, which is the size of an entry.
                        if allowance.reserve(stream.bytes()).is_err() {
                            return;
                        }
                        self.label(&mut stream, record);
                        self.mark(&mut stream, 0, record);
                        body.streams.push(stream);
                    }
                    body.unread.append(unread);
                    body.origin = origin;
                }
            }
        }
        *self.unreadable.lock() = unreadable;
        consume(&body);
    }
}
