//! Responses of the query API, limited to the members that the commands read.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, de::Error};
use skald_model::Labels;

/// Wrapper around the data of most endpoints.
#[derive(Debug, Deserialize)]
#[serde(bound(deserialize = "T: Deserialize<'de> + Default"))]
pub(crate) struct Envelope<T> {
    /// Label endpoints omit this member if they find nothing.
    #[serde(default)]
    pub(crate) data: T,
    /// Warnings from the server.
    #[serde(default)]
    pub(crate) warnings: Vec<String>,
}

/// The data of a query.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct QueryData {
    /// Result of the query.
    #[serde(flatten)]
    pub(crate) result: QueryResult,
    /// Cost of the query.
    #[serde(default)]
    pub(crate) stats: Option<Stats>,
}

/// Result of a query.
#[derive(Debug, Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
pub(crate) enum QueryResult {
    /// Lines.
    Streams(Vec<Stream>),
    /// Series over a range.
    Matrix(Vec<Series>),
    /// Series at an instant.
    Vector(Vec<Sample>),
    /// A number.
    Scalar(Point),
}

impl Default for QueryResult {
    fn default() -> Self {
        Self::Streams(Vec::new())
    }
}

/// Lines of one stream.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Stream {
    /// Stream labels. They include structured metadata and parsed labels, unless those are categorized.
    #[serde(rename = "stream", deserialize_with = "labels")]
    pub(crate) labels: Labels,
    /// In the query's direction.
    pub(crate) values: Vec<Entry>,
}

/// A line.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "RawEntry")]
pub(crate) struct Entry {
    /// Nanoseconds since the epoch.
    pub(crate) timestamp: i64,
    /// Text of the line.
    pub(crate) line: String,
    /// Structured metadata and parsed labels, if they are categorized. They replace stream labels of the same name.
    pub(crate) labels: Labels,
}

/// An entry as a JSON array. The server adds a third element if the request has it categorize labels.
#[derive(Deserialize)]
struct RawEntry(#[serde(deserialize_with = "integer")] i64, String, #[serde(default)] Option<Categories>);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Categories {
    structured_metadata: BTreeMap<String, String>,
    parsed: BTreeMap<String, String>,
}

impl From<RawEntry> for Entry {
    fn from(raw: RawEntry) -> Self {
        let RawEntry(timestamp, line, categories) = raw;
        let Categories { structured_metadata: mut pairs, parsed } = categories.unwrap_or_default();
        pairs.extend(parsed);
        Self { timestamp, line, labels: Labels::from_all_pairs(pairs) }
    }
}

/// A series over a range.
#[derive(Debug, Deserialize)]
pub(crate) struct Series {
    /// Labels of the series.
    #[serde(deserialize_with = "labels")]
    pub(crate) metric: Labels,
    /// Ascending in time.
    pub(crate) values: Vec<Point>,
}

/// A series at an instant.
#[derive(Debug, Deserialize)]
pub(crate) struct Sample {
    /// Labels of the series.
    #[serde(deserialize_with = "labels")]
    pub(crate) metric: Labels,
    /// Time and value.
    pub(crate) value: Point,
}

/// Seconds since the epoch and the value's text, which may be `NaN` or `+Inf`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(crate) struct Point(pub(crate) f64, pub(crate) String);

impl Point {
    /// Nanoseconds since the epoch. The API has millisecond precision.
    pub(crate) fn nanos(&self) -> i64 {
        (self.0 * 1000.0).round() as i64 * 1_000_000
    }
}

/// Statistics of a query.
#[derive(Debug, Deserialize)]
pub(crate) struct Stats {
    /// Totals.
    #[serde(default)]
    pub(crate) summary: Summary,
    /// Description of the execution, if it was requested and the server supports it.
    #[serde(default)]
    pub(crate) explanation: Option<String>,
}

/// Total cost of a query.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Summary {
    /// Bytes of lines processed.
    pub(crate) total_bytes_processed: u64,
    /// Lines processed.
    pub(crate) total_lines_processed: u64,
    /// Lines returned.
    pub(crate) total_entries_returned: u64,
    /// Execution time in seconds.
    pub(crate) exec_time: f64,
    /// Time in the queue, in seconds.
    pub(crate) queue_time: f64,
}

/// A message of the tail websocket.
#[derive(Debug, Deserialize)]
pub(crate) struct TailMessage {
    /// New lines.
    #[serde(default)]
    pub(crate) streams: Vec<Stream>,
    /// Lines that were not sent because this client was too slow.
    #[serde(default)]
    pub(crate) dropped_entries: Option<Vec<DroppedEntry>>,
    /// Number of those lines, including the ones that are not listed. Loki does not send it.
    pub(crate) dropped_count: Option<u64>,
    /// Position after this message. Loki does not send it.
    pub(crate) cursor: Option<String>,
}

/// A line that was not sent.
#[derive(Debug, Deserialize)]
pub(crate) struct DroppedEntry {
    /// Nanoseconds since the epoch.
    #[serde(deserialize_with = "integer")]
    pub(crate) timestamp: i64,
    /// Labels of the stream.
    #[serde(deserialize_with = "labels")]
    pub(crate) labels: Labels,
}

/// Response of `index/stats`, which has no envelope.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct IndexStats {
    /// Streams that match.
    pub(crate) streams: u64,
    /// Chunks of storage that hold the streams.
    pub(crate) chunks: u64,
    /// Bytes of lines.
    pub(crate) bytes: u64,
    /// Lines.
    pub(crate) entries: u64,
}

/// Deserializes labels from an object. Keeps empty values, which occur in volumes aggregated by name.
pub(crate) fn labels<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Labels, D::Error> {
    let pairs = BTreeMap::<String, String>::deserialize(deserializer)?;
    Ok(Labels::from_all_pairs(pairs))
}

/// Deserializes a timestamp. Nanoseconds are sent as strings because they exceed JavaScript's integers. Some servers
/// use RFC 3339 for dropped entries.
fn integer<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let text = String::deserialize(deserializer)?;
    let rfc3339 = || text.parse::<jiff::Timestamp>().ok().and_then(|t| i64::try_from(t.as_nanosecond()).ok());
    text.parse()
        .ok()
        .or_else(rfc3339)
        .ok_or_else(|| D::Error::custom(format!("the server sent the invalid timestamp {text:?}")))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn parse(body: &str) -> Envelope<QueryData> {
        serde_json::from_str(body).expect(body)
    }

    #[test]
    fn streams() {
        let got = parse(
            r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":
            [{"stream":{"b":"2","a":"1"},"values":[["5","x\u003c"],["6","y",{"parsed":{"p":"q"}}]]}],
            "stats":{"summary":{"totalBytesProcessed":7,"execTime":0.5}}},"warnings":["w"]}"#,
        );
        assert_eq!(got.warnings, ["w"]);
        let summary = got.data.stats.unwrap().summary;
        assert_eq!((summary.total_bytes_processed, summary.exec_time), (7, 0.5));
        let QueryResult::Streams(streams) = got.data.result else { panic!("not streams") };
        assert_eq!(streams[0].labels.to_string(), r#"{a="1", b="2"}"#);
        let lines: Vec<_> = streams[0].values.iter().map(|e| (e.timestamp, &*e.line)).collect();
        assert_eq!(lines, [(5, "x<"), (6, "y")]);
        assert_eq!(streams[0].values[1].labels.to_string(), r#"{p="q"}"#);
    }

    #[test]
    fn metrics() {
        let matrix = r#"{"data":{"resultType":"matrix","result":[{"metric":{},"values":[[1.5,"NaN"]]}]}}"#;
        let QueryResult::Matrix(series) = parse(matrix).data.result else { panic!("not a matrix") };
        assert_eq!((series[0].values[0].nanos(), &*series[0].values[0].1), (1_500_000_000, "NaN"));
        let vector = r#"{"data":{"resultType":"vector","result":[{"metric":{"a":"b"},"value":[1,"2"]}]}}"#;
        assert_matches!(parse(vector).data.result, QueryResult::Vector(v) if v[0].value == Point(1.0, "2".into()));
        let scalar = r#"{"data":{"resultType":"scalar","result":[1,"2"]}}"#;
        assert_matches!(parse(scalar).data.result, QueryResult::Scalar(p) if p.0 == 1.0);
    }

    #[test]
    fn labels_may_be_left_out() {
        let got: Envelope<Vec<String>> = serde_json::from_str(r#"{"status":"success"}"#).unwrap();
        assert!(got.data.is_empty() && got.warnings.is_empty());
    }

    #[test]
    fn tails() {
        let body = r#"{"streams":[],"dropped_entries":[{"timestamp":"9","labels":{"a":"b"}}]}"#;
        let message: TailMessage = serde_json::from_str(body).unwrap();
        assert_eq!(message.dropped_entries.unwrap()[0].timestamp, 9);
        assert!(serde_json::from_str::<TailMessage>(r#"{"streams":[{"stream":{},"values":[["x","y"]]}]}"#).is_err());
    }
}
