//! The engine's results in the reference's form, and their comparison.

use std::collections::BTreeMap;

use skald_logql_engine::{LogEntries, LogEntry};
use skald_model::Rows;

use crate::{
    raw_bytes,
    reference::{Line, Map, Point, Row},
};

/// Converts the labels of a line or a series.
pub fn map<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> Map {
    let value = |name: &str, value: &str| {
        // Error details are unspecified.
        if name == "__error_details__" { "*".to_owned() } else { value.to_owned() }
    };
    labels.map(|(n, v)| (n.to_owned(), value(n, v))).collect()
}

/// Converts stored rows.
pub fn rows(rows: &Rows) -> Vec<Row> {
    let mut list = Vec::new();
    for (labels, range) in rows.streams() {
        list.extend(range.map(|at| Row {
            stream: map(labels.iter()),
            time: rows.timestamps[at],
            arrival: rows.arrivals[at],
            line: raw_bytes::from_bytes(rows.lines.get(at)),
            metadata: rows.metadata.row(at).map(|(key, it)| (key.to_owned(), raw_bytes::from_bytes(it))).collect(),
        }));
    }
    list
}

/// Converts the result of a log query.
pub fn lines(entries: &LogEntries) -> Vec<Line> {
    let line = |entry: LogEntry<'_>| Line {
        labels: map(entry.labels()),
        stream: map(entry.stream().iter()),
        metadata: map(entry.structured_metadata()),
        parsed: map(entry.parsed()),
        time: entry.timestamp().0,
        text: raw_bytes::from_bytes(entry.line()),
    };
    entries.iter().map(line).collect()
}

/// Groups lines by the labels of their result stream, keeping their order.
pub fn grouped(lines: &[Line]) -> BTreeMap<(Map, Map), Vec<Line>> {
    let mut groups: BTreeMap<(Map, Map), Vec<Line>> = BTreeMap::new();
    for line in lines {
        groups.entry((line.labels.clone(), line.stream.clone())).or_default().push(line.clone());
    }
    for ((labels, _), lines) in &mut groups {
        // Masking the details has merged groups that differed only in them.
        if labels.contains_key("__error_details__") {
            lines.sort_by(|a, b| (a.time, &a.text).cmp(&(b.time, &b.text)));
        }
    }
    groups
}

/// Returns whether two values are equal, up to the rounding error of a different summation order.
fn near(a: f64, b: f64) -> bool {
    a == b || (a.is_nan() && b.is_nan()) || (a - b).abs() <= 1e-9 * a.abs().max(b.abs()) + 1e-12
}

/// Sorts points by series and time.
pub fn sort(points: &mut [Point]) {
    points.sort_by(|a, b| (&a.labels, a.time).cmp(&(&b.labels, b.time)).then(a.value.total_cmp(&b.value)));
}

/// Returns whether two points are equal, up to rounding.
pub fn same_point(a: &Point, b: &Point) -> bool {
    a.labels == b.labels && a.time == b.time && near(a.value, b.value)
}

/// Returns whether two results have the same points, in any order.
pub fn same(expect: &[Point], got: &[Point]) -> bool {
    let (mut expect, mut got) = (expect.to_vec(), got.to_vec());
    sort(&mut expect);
    sort(&mut got);
    expect.len() == got.len() && expect.iter().zip(&got).all(|(a, b)| same_point(a, b))
}
