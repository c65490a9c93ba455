//! Batching of lines into push requests.

use bytes::Bytes;
use skald_files::Entry;
use skald_http_formats::logproto::{EntryAdapter, PushRequest, StreamAdapter};
use skald_model::Labels;

use crate::pushing::{self, BATCH_BYTES, ENTRY_BYTES};

/// The lines of one request.
#[derive(Debug, Default)]
pub(super) struct Batch {
    request: PushRequest,
    /// Number of lines before they were joined.
    pub(super) lines: u64,
    /// Input bytes of the batch, including line endings.
    pub(super) read_bytes: u64,
}

impl Batch {
    /// Number of entries.
    pub(super) fn entries(&self) -> u64 {
        self.request.streams.iter().map(|stream| stream.entries.len() as u64).sum()
    }

    /// The body of the request.
    pub(super) fn snappy(&self) -> anyhow::Result<Bytes> {
        pushing::encode(&self.request)
    }
}

/// Collects entries, stream after stream.
#[derive(Debug, Default)]
pub(super) struct Batcher {
    labels: String,
    batch: Batch,
    bytes: usize,
}

impl Batcher {
    /// Sets the labels of the following entries.
    pub(super) fn begin_stream(&mut self, labels: &Labels) {
        self.labels = labels.to_string();
    }

    /// Adds an entry. Returns the previous batch if the entry did not fit into it.
    pub(super) fn add(&mut self, entry: Entry) -> Option<Batch> {
        let size = entry.text.len() + ENTRY_BYTES;
        let full = if self.bytes + size > BATCH_BYTES { self.take() } else { None };
        let timestamp = pushing::timestamp(entry.timestamp);
        self.bytes += size;
        self.batch.read_bytes += entry.read_bytes;
        self.batch.lines += entry.text.split('\n').count() as u64;
        let entry = EntryAdapter { timestamp: Some(timestamp), line: entry.text, structured_metadata: Vec::new() };
        let streams = &mut self.batch.request.streams;
        match streams.last_mut().filter(|stream| stream.labels == self.labels) {
            Some(stream) => stream.entries.push(entry),
            None => streams.push(StreamAdapter { labels: self.labels.clone(), entries: vec![entry], hash: 0 }),
        }
        full
    }

    /// Takes the current batch, unless it is empty.
    pub(super) fn take(&mut self) -> Option<Batch> {
        self.bytes = 0;
        Some(std::mem::take(&mut self.batch)).filter(|batch| batch.lines > 0)
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    fn batcher() -> Batcher {
        let mut batcher = Batcher::default();
        batcher.begin_stream(&Labels::from_pairs([("app", "x")]));
        batcher
    }

    fn sizes(lines: &[(usize, usize)]) -> Vec<u64> {
        let mut batcher = batcher();
        let mut batches = Vec::new();
        for &(count, len) in lines {
            for _ in 0..count {
                batches.extend(batcher.add(Entry { timestamp: 0, text: "x".repeat(len), read_bytes: 0 }));
            }
        }
        batches.extend(batcher.take());
        assert!(batcher.take().is_none());
        batches.iter().map(Batch::entries).collect()
    }

    #[test]
    fn batches_are_about_a_megabyte() {
        // Number and length of the lines; expected lines per batch.
        let cases: &[(&[(usize, usize)], &[u64])] = &[
            (&[], &[]),
            (&[(1, 0)], &[1]),
            (&[(1, 5_000_000)], &[1]),
            (&[(1, 10), (1, 5_000_000), (2, 10)], &[1, 1, 2]),
            (&[(2, 499_984)], &[2]),
            (&[(3, 499_984)], &[2, 1]),
            (&[(62_501, 0)], &[62_500, 1]),
        ];
        for (lines, expect) in cases {
            assert_eq!(sizes(lines), *expect, "{lines:?}");
        }
    }

    #[test]
    fn a_request_has_the_entries() {
        let mut batcher = batcher();
        assert!(batcher.add(Entry { timestamp: 1_000_000_005, text: "a".to_owned(), read_bytes: 9 }).is_none());
        let batch = batcher.take().unwrap();
        assert_eq!(batch.read_bytes, 9);
        let body = snap::raw::Decoder::new().decompress_vec(&batch.snappy().unwrap()).unwrap();
        let request = PushRequest::decode(&*body).unwrap();
        assert_eq!(request.streams[0].labels, r#"{app="x"}"#);
        let got: Vec<_> = request.streams[0]
            .entries
            .iter()
            .map(|e| (e.timestamp.map(|t| (t.seconds, t.nanos)).unwrap(), &*e.line))
            .collect();
        assert_eq!(got, [((1, 5), "a")]);
    }
}
