//! Bodies of `/api/prom/…`, which old clients still use.

use std::collections::BTreeSet;

use skald_http_formats::json;
use skald_logql_engine::LogEntries;
use skald_model::Direction;

use super::{detected::object, streams::grouped};
use crate::merge::Stats;

/// Encodes log entries, with labels as text and times in RFC 3339.
pub(crate) fn legacy_streams_body(parts: &[LogEntries], direction: Direction, stats: &Stats) -> Vec<u8> {
    let mut out = b"{\"streams\":".to_vec();
    json::array(&mut out, grouped(parts, direction, false), |out, (labels, entries)| {
        out.extend_from_slice(b"{\"labels\":");
        json::string(out, labels.as_bytes());
        out.extend_from_slice(b",\"entries\":");
        json::array(out, entries, |out, index| {
            let entry = index.entry(parts);
            let time = jiff::Timestamp::from_nanosecond(i128::from(entry.timestamp().0))
                .expect("every 64-bit count of nanoseconds is a time");
            json::plain(out, format_args!("{{\"ts\":\"{time}\",\"line\":"));
            json::string(out, entry.line());
            out.push(b'}');
        });
        out.push(b'}');
    });
    out.extend_from_slice(b",\"stats\":");
    stats.write(&mut out);
    super::write_warnings(&mut out, &stats.warnings);
    out.extend_from_slice(b"}\n");
    out
}

/// Encodes label names or values.
pub(crate) fn legacy_labels_body(names: &BTreeSet<&str>) -> Vec<u8> {
    object(names.is_empty(), "values", |out| json::array(out, names, |out, name| json::string(out, name.as_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::answer;

    #[test]
    fn shapes() {
        let parts = [answer("{app=\"x\"}", Direction::Forward, &[("x", 1_700_000_000_500_000_001, "a", &[])])];
        let body = String::from_utf8(legacy_streams_body(&parts, Direction::Forward, &Stats::default())).unwrap();
        let expect = concat!(
            r#"{"streams":[{"labels":"{app=\"x\"}","entries":["#,
            r#"{"ts":"2023-11-14T22:13:20.500000001Z","line":"a"}]}],"stats":{"summary""#
        );
        assert!(body.starts_with(expect), "{body}");
        assert_eq!(legacy_labels_body(&BTreeSet::from(["a"])), b"{\"values\":[\"a\"]}\n");
    }
}
