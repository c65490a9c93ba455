//! The messages of a tail: Loki's JSON, with the number of skipped lines and the cursor. Pure.

use bytes::Bytes;
use skald_http_formats::json;
use skald_logql::demoted;
use skald_logql_engine::LogEntry;
use skald_model::Labels;

use super::cursor::Cursor;

/// Maximum number of lines per message.
const MESSAGE_ENTRIES_MAX: usize = 100;

/// Bytes of entries after which a message is full.
const MESSAGE_BYTES: usize = 64 << 10;

/// A line as the client sees it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct TailEntry {
    timestamp_ns: i64,
    line: Bytes,
    /// All labels in one set.
    labels: Labels,
    /// Labels by origin, if the client requested categories.
    categories: Option<Categories>,
}

/// The labels of a line by origin.
#[derive(Clone, Debug, PartialEq)]
struct Categories {
    /// Remaining labels of the stored stream.
    stream: Labels,
    structured_metadata: Labels,
    parsed: Labels,
    /// See [`LogEntry::fields`]. Empty unless the client has asked for them.
    fields: Vec<[String; 3]>,
}

impl TailEntry {
    fn new(entry: LogEntry<'_>, Encoder { categorize, with_fields, .. }: Encoder) -> Self {
        Self {
            timestamp_ns: entry.timestamp().0,
            line: Bytes::copy_from_slice(entry.line()),
            labels: Labels::from_all_pairs(entry.labels()),
            categories: categorize.then(|| Categories {
                stream: entry.stream().clone(),
                structured_metadata: Labels::from_all_pairs(entry.structured_metadata()),
                parsed: Labels::from_all_pairs(entry.parsed()),
                fields: if with_fields { entry.fields() } else { Vec::new() },
            }),
        }
    }

    fn fields(&self) -> &[[String; 3]] {
        self.categories.as_ref().map_or(&[], |categories| &categories.fields)
    }

    /// Approximate size in memory.
    fn bytes(&self) -> usize {
        let categories = self
            .categories
            .iter()
            .flat_map(|categories| [&categories.stream, &categories.structured_metadata, &categories.parsed]);
        let fields: usize = self.fields().iter().flatten().map(|text| size_of_val(text) + text.len()).sum();
        size_of::<Self>()
            + self.line.len()
            + fields
            + categories.chain([&self.labels]).map(Labels::heap_bytes).sum::<usize>()
    }
}

/// Writes messages in the form that a client has asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Encoder {
    pub(super) categorize: bool,
    pub(super) with_fields: bool,
    pub(super) with_cursor: bool,
}

impl Encoder {
    /// Takes as many of `lines` as make one message.
    pub(super) fn take<'a>(self, lines: &mut impl Iterator<Item = LogEntry<'a>>) -> Vec<TailEntry> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        while entries.len() < MESSAGE_ENTRIES_MAX
            && bytes < MESSAGE_BYTES
            && let Some(line) = lines.next()
        {
            let entry = TailEntry::new(line, self);
            bytes += entry.bytes();
            entries.push(entry);
        }
        entries
    }

    pub(super) fn lines(self, entries: &[TailEntry], cursor: Cursor) -> String {
        let mut out = b"{\"streams\":".to_vec();
        // Consecutive lines with equal labels share a stream object.
        let runs = entries.chunk_by(|a, b| stream_labels(a) == stream_labels(b));
        json::array(&mut out, runs, |out, run| {
            out.extend_from_slice(b"{\"stream\":");
            json::labels(out, stream_labels(&run[0]));
            out.extend_from_slice(b",\"values\":");
            json::array(out, run, |out, entry| {
                let categories = entry.categories.as_ref();
                let categories =
                    categories.map(|categories| [categories.structured_metadata.iter(), categories.parsed.iter()]);
                json::log_entry(out, entry.timestamp_ns, &entry.line, categories, entry.fields());
            });
            out.push(b'}');
        });
        self.finish(out, cursor)
    }

    /// Reports `count` skipped lines. A list of all of them would be as long as the lines that the client was too slow
    /// for, so Loki's list has only `examples`.
    pub(super) fn skipped(self, count: u64, examples: &[(i64, Labels)], cursor: Cursor) -> String {
        let mut out = b"{\"streams\":[],\"dropped_entries\":".to_vec();
        json::array(&mut out, examples, |out, (timestamp_ns, stream)| {
            json::plain(out, format_args!("{{\"timestamp\":\"{timestamp_ns}\",\"labels\":"));
            // The examples do not carry the values of demoted labels.
            json::labels(out, &demoted::without(stream.clone()));
            out.push(b'}');
        });
        json::plain(&mut out, format_args!(",\"dropped_count\":{count}"));
        self.finish(out, cursor)
    }

    fn finish(self, mut out: Vec<u8>, cursor: Cursor) -> String {
        if self.with_cursor {
            json::plain(&mut out, format_args!(",\"cursor\":\"{cursor}\""));
        }
        if self.categorize {
            out.extend_from_slice(b",\"encodingFlags\":[\"categorize-labels\"]");
        }
        out.push(b'}');
        String::from_utf8(out).expect("strings are written as UTF-8")
    }
}

/// Returns the labels of the stream object that `entry` is sent in.
fn stream_labels(entry: &TailEntry) -> &Labels {
    entry.categories.as_ref().map_or(&entry.labels, |categories| &categories.stream)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CURSOR: Cursor = Cursor { from_arrival: 1, oldest_ns: 2, sent_arrival: 3 };
    const PLAIN: Encoder = Encoder { categorize: false, with_fields: false, with_cursor: false };

    fn entry(timestamp_ns: i64, app: &str) -> TailEntry {
        let labels = Labels::from_pairs([("app", app)]);
        TailEntry { timestamp_ns, line: Bytes::from_static(b"<x>"), labels, categories: None }
    }

    #[test]
    fn messages() {
        let expect = concat!(
            r#"{"streams":[{"stream":{"app":"a"},"values":[["1","\u003cx\u003e"],["2","\u003cx\u003e"]]},"#,
            r#"{"stream":{"app":"b"},"values":[["3","\u003cx\u003e"]]}]}"#,
        );
        assert_eq!(PLAIN.lines(&[entry(1, "a"), entry(2, "a"), entry(3, "b")], CURSOR), expect);
        let categories = |labels: &[(&str, &str)]| Labels::from_pairs(labels.iter().copied());
        let categories = Some(Categories {
            stream: categories(&[("app", "a")]),
            structured_metadata: categories(&[("t", "1")]),
            parsed: Labels::empty(),
            fields: Vec::new(),
        });
        let entries = [TailEntry { categories, ..entry(1, "a") }];
        let expect = concat!(
            r#"{"streams":[{"stream":{"app":"a"},"values":[["1","\u003cx\u003e",{"structuredMetadata":{"t":"1"}}]]}],"#,
            r#""encodingFlags":["categorize-labels"]}"#,
        );
        assert_eq!(Encoder { categorize: true, ..PLAIN }.lines(&entries, CURSOR), expect);
    }

    #[test]
    fn skipped_lines_are_counted_beside_lokis_list() {
        let examples = [(7, Labels::from_pairs([("app", "a")]))];
        let expect = concat!(
            r#"{"streams":[],"dropped_entries":[{"timestamp":"7","labels":{"app":"a"}}],"#,
            r#""dropped_count":5000,"cursor":"1_2_3"}"#,
        );
        assert_eq!(Encoder { with_cursor: true, ..PLAIN }.skipped(5_000, &examples, CURSOR), expect);
    }
}
