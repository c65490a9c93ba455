//! Divides a page into pushes.
//!
//! Skald takes a line for a retry if an earlier push had the same stream, timestamp and text. Within one push, it keeps
//! both. So equal lines always stay in one push.

use std::collections::{BTreeMap, HashMap};

use skald_http_formats::logproto::{EntryAdapter, LabelPairAdapter, PushRequest, StreamAdapter};

use super::source::Line;
use crate::pushing::{self, BATCH_BYTES, ENTRY_BYTES};

#[derive(Default)]
pub(super) struct Batch {
    pub(super) request: PushRequest,
    /// The first and the last timestamp of each stream of the request.
    pub(super) times: Vec<(i64, i64)>,
    pub(super) line_bytes: u64,
    /// The approximate size of the request.
    bytes: usize,
}

pub(super) fn of(lines: Vec<Line>) -> Vec<Batch> {
    let mut streams = BTreeMap::<_, Vec<_>>::new();
    for line in lines {
        streams.entry(line.labels.clone()).or_default().push(line);
    }
    let (mut batches, mut batch) = (Vec::new(), Batch::default());
    for lines in streams.into_values() {
        let may_begin = cuts(&lines);
        for (line, may_begin) in lines.into_iter().zip(may_begin) {
            if may_begin && batch.bytes >= BATCH_BYTES {
                batches.push(std::mem::take(&mut batch));
            }
            batch.add(line);
        }
    }
    batches.extend((batch.bytes > 0).then_some(batch));
    batches
}

/// Returns for each line whether a push may begin with it.
fn cuts(lines: &[Line]) -> Vec<bool> {
    let mut cuts = Vec::with_capacity(lines.len());
    for instant in lines.chunk_by(|a, b| a.timestamp == b.timestamp) {
        let last: HashMap<&str, usize> = instant.iter().map(|line| line.text.as_str()).zip(0..).collect();
        // The end of the lines that must stay with earlier ones.
        let mut bound_until = 0;
        for (index, line) in instant.iter().enumerate() {
            cuts.push(index >= bound_until);
            bound_until = bound_until.max(last[line.text.as_str()] + 1);
        }
    }
    cuts
}

impl Batch {
    fn add(&mut self, Line { labels, timestamp, text, metadata, .. }: Line) {
        if self.request.streams.last().is_none_or(|stream| *stream.labels != *labels) {
            self.request.streams.push(StreamAdapter { labels: labels.to_string(), entries: Vec::new(), hash: 0 });
            self.times.push((timestamp, timestamp));
            self.bytes += labels.len();
        }
        self.line_bytes += text.len() as u64;
        self.bytes +=
            ENTRY_BYTES + text.len() + metadata.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        let structured_metadata = metadata.into_iter().map(|(name, value)| LabelPairAdapter { name, value }).collect();
        if let Some((stream, times)) = self.request.streams.last_mut().zip(self.times.last_mut()) {
            stream.entries.push(EntryAdapter {
                timestamp: Some(pushing::timestamp(timestamp)),
                line: text,
                structured_metadata,
            });
            times.1 = timestamp;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_lines_stay_in_one_push() {
        // Each letter is a line of 600 kB, and a space begins the next timestamp.
        for (lines, expect) in
            [("abcde", &[2, 2, 1][..]), ("abcad", &[4, 1]), ("ab a a", &[2, 2]), ("aaaa b", &[4, 1]), ("", &[])]
        {
            let line = |timestamp, letter: char| Line {
                labels: "{a=\"b\"}".into(),
                stream: skald_model::Labels::from_pairs([("a", "b")]),
                timestamp,
                text: letter.to_string().repeat(600_000),
                metadata: BTreeMap::new(),
            };
            let instants = (0..).zip(lines.split(' '));
            let stream =
                instants.flat_map(|(timestamp, letters)| letters.chars().map(move |letter| line(timestamp, letter)));
            let batches = of(stream.collect());
            assert_eq!(
                batches.iter().map(|batch| batch.request.streams[0].entries.len()).collect::<Vec<_>>(),
                expect,
                "{lines}"
            );
        }
    }
}
