//! Body of a log result, with entries grouped into streams.
//!
//! The plain form adds structured metadata and parsed labels to the stream's labels, so one stored stream may appear as
//! many. The categorised form keeps the stream's own labels and puts the others in a third element of each entry.

use std::collections::BTreeMap;

use skald_http_formats::json;
use skald_logql_engine::{LogEntries, LogEntry};
use skald_model::{Direction, write_pairs};

use super::{close_data, open_data};
use crate::merge::Stats;

/// Target size of a piece of the body.
const PIECE_BYTES: usize = 256 << 10;

/// A `streams` result of `query_range`. It is encoded in pieces, so that a large result is not also in memory as text.
pub(crate) struct StreamsBody {
    parts: Vec<LogEntries>,
    /// Entries of each output stream.
    groups: Vec<Vec<EntryIndex>>,
    categorize: bool,
    has_fields: bool,
    stats: Stats,
    cursor: Option<String>,
    next: Next,
}

/// Position of an entry: the index of its part, and its index within the part.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryIndex(u32, u32);

impl EntryIndex {
    pub(super) fn entry(self, parts: &[LogEntries]) -> LogEntry<'_> {
        parts[self.0 as usize].get(self.1 as usize)
    }
}

/// State of the encoder.
#[derive(Clone, Copy, PartialEq)]
enum Next {
    Beginning,
    /// Group and entry to write next. Past the last group, the end of the body is written.
    Entry(usize, usize),
    Nothing,
}

impl StreamsBody {
    pub(crate) fn new(parts: Vec<LogEntries>, direction: Direction, categorize: bool, stats: Stats) -> Self {
        let groups = grouped(&parts, direction, categorize).into_values().collect();
        Self { parts, groups, categorize, has_fields: false, stats, cursor: None, next: Next::Beginning }
    }

    /// Adds the cursor of the next page.
    pub(crate) fn set_cursor(&mut self, cursor: Option<String>) {
        self.cursor = cursor;
    }

    /// Adds the fields in each line to its categories.
    pub(crate) fn add_fields(&mut self) {
        self.has_fields = self.categorize;
    }

    /// Orders the entries as in the parts, instead of by labels and time. A stream may then appear several times.
    pub(crate) fn keep_order(&mut self) {
        let mut entries: Vec<(EntryIndex, usize)> = Vec::new();
        for (group, indexes) in self.groups.iter().enumerate() {
            entries.extend(indexes.iter().map(|index| (*index, group)));
        }
        entries.sort_unstable();
        let runs = entries.chunk_by(|a, b| a.1 == b.1);
        self.groups = runs.map(|run| run.iter().map(|(index, _)| *index).collect()).collect();
    }

    /// Returns whether the whole body is written.
    pub(crate) fn is_written(&self) -> bool {
        self.next == Next::Nothing
    }

    fn write_next(&mut self, out: &mut Vec<u8>) {
        self.next = match self.next {
            Next::Beginning => {
                let flags = if self.categorize { "\"encodingFlags\":[\"categorize-labels\"]," } else { "" };
                open_data(out, "streams", flags);
                out.push(b'[');
                Next::Entry(0, 0)
            }
            Next::Entry(group, at) => match self.groups.get(group) {
                Some(indexes) => {
                    self.write_entry(out, indexes[at].entry(&self.parts), group, at);
                    if at + 1 < indexes.len() {
                        Next::Entry(group, at + 1)
                    } else {
                        out.extend_from_slice(b"]}");
                        Next::Entry(group + 1, 0)
                    }
                }
                None => {
                    out.push(b']');
                    if let Some(cursor) = &self.cursor {
                        out.extend_from_slice(b",\"cursor\":");
                        json::string(out, cursor.as_bytes());
                    }
                    close_data(out, &self.stats);
                    out.push(b'\n');
                    Next::Nothing
                }
            },
            Next::Nothing => Next::Nothing,
        };
    }

    fn write_entry(&self, out: &mut Vec<u8>, entry: LogEntry<'_>, group: usize, at: usize) {
        if group > 0 || at > 0 {
            out.push(b',');
        }
        if at == 0 {
            out.extend_from_slice(b"{\"stream\":");
            match self.categorize {
                true => json::labels(out, entry.stream()),
                false => json::pairs(out, entry.labels()),
            }
            out.extend_from_slice(b",\"values\":[");
        }
        let categories = self.categorize.then(|| [entry.structured_metadata(), entry.parsed()]);
        let fields = if self.has_fields { entry.fields() } else { Vec::new() };
        json::log_entry(out, entry.timestamp().0, entry.line(), categories, &fields);
    }
}

impl Iterator for StreamsBody {
    type Item = Vec<u8>;

    /// Encodes the next piece, which is about [`PIECE_BYTES`] long unless a line is longer.
    fn next(&mut self) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        while out.len() < PIECE_BYTES && !self.is_written() {
            self.write_next(&mut out);
        }
        (!out.is_empty()).then_some(out)
    }
}

/// Groups entries by the text of their output labels, and sorts each group in the query's direction.
pub(super) fn grouped(
    parts: &[LogEntries],
    direction: Direction,
    categorize: bool,
) -> BTreeMap<String, Vec<EntryIndex>> {
    let mut groups: BTreeMap<String, Vec<EntryIndex>> = BTreeMap::new();
    let (mut text, mut before): (String, Option<LogEntry<'_>>) = Default::default();
    let indexes =
        parts.iter().zip(0..).flat_map(|(part, number)| (0..part.len() as u32).map(move |at| EntryIndex(number, at)));
    for index in indexes {
        let entry = index.entry(parts);
        if !before.is_some_and(|before| before.same_labels(entry)) {
            text.clear();
            let written = match categorize {
                true => write_pairs(&mut text, entry.stream().iter()),
                false => write_pairs(&mut text, entry.labels()),
            };
            written.expect("writing to memory cannot fail");
        }
        before = Some(entry);
        match groups.get_mut(&text) {
            Some(group) => group.push(index),
            None => drop(groups.insert(text.clone(), vec![index])),
        }
    }
    for indexes in groups.values_mut() {
        // A group may combine several stored streams. The entries of a single stream are already sorted.
        let order = |index: &EntryIndex| {
            let entry = index.entry(parts);
            (entry.timestamp(), entry.arrival())
        };
        match direction {
            Direction::Forward => indexes.sort_by_key(order),
            Direction::Backward => indexes.sort_by_key(|index| std::cmp::Reverse(order(index))),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::answer;

    /// The body without its statistics.
    fn body(parts: &[LogEntries], categorize: bool) -> String {
        let pieces = StreamsBody::new(parts.to_vec(), Direction::Backward, categorize, Stats::default());
        let body = String::from_utf8(pieces.flatten().collect()).unwrap();
        assert!(body.ends_with("}}}\n"), "{body}");
        let (data, stats) = body.split_once(",\"stats\":").unwrap();
        assert!(stats.starts_with("{\"summary\":"), "{stats}");
        data.to_owned()
    }

    #[test]
    fn both_encodings() {
        let trace = [("trace", "1")];
        let part = |rows: &[_]| answer("{app=\"x\"} | regexp `(?P<level>b)`", Direction::Backward, rows);
        let parts =
            [part(&[("x", 3, "<c>", &trace), ("x", 2, "b", &[])]), part(&[("x", 1, "a", &trace), ("x", 0, "", &[])])];
        let plain = concat!(
            r#"{"status":"success","data":{"resultType":"streams","result":["#,
            r#"{"stream":{"app":"x","level":"b"},"values":[["2","b"]]},"#,
            r#"{"stream":{"app":"x","trace":"1"},"values":[["3","\u003cc\u003e"],["1","a"]]},"#,
            r#"{"stream":{"app":"x"},"values":[["0",""]]}]"#,
        );
        assert_eq!(body(&parts, false), plain);
        let categorized = concat!(
            r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":["#,
            r#"{"stream":{"app":"x"},"values":[["3","\u003cc\u003e",{"structuredMetadata":{"trace":"1"}}],"#,
            r#"["2","b",{"parsed":{"level":"b"}}],["1","a",{"structuredMetadata":{"trace":"1"}}],["0","",{}]]}]"#,
        );
        assert_eq!(body(&parts, true), categorized);
        assert_eq!(body(&[], false), r#"{"status":"success","data":{"resultType":"streams","result":[]"#);
    }

    #[test]
    fn long_answers_come_in_pieces() {
        let line = "x".repeat(PIECE_BYTES / 3);
        let rows: Vec<(&str, i64, &str, &[_])> = (0..10).rev().map(|t| ("x", t, line.as_str(), &[] as &[_])).collect();
        let parts = [answer("{app=\"x\"}", Direction::Backward, &rows)];
        let pieces = StreamsBody::new(parts.to_vec(), Direction::Backward, false, Stats::default());
        let sizes: Vec<usize> = pieces.map(|piece| piece.len()).collect();
        assert_eq!(sizes.len(), 4);
        assert!(sizes.iter().all(|size| *size < PIECE_BYTES * 2), "{sizes:?}");
        let body = body(&parts, false);
        assert_eq!((body.len() / line.len(), body.matches("],[").count()), (10, 9));
    }
}
