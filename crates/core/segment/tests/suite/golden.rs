//! Golden tests: the samples in `docs/format/segment.md`, and the objects in `tests/samples`.

use bytes::Bytes;
use skald_model::{Labels, LineCondition, Rows, RowsBuilder, Timestamp};
use skald_segment::*;

use crate::support::*;

const DOCUMENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/format/segment.md");

fn sample_rows() -> Rows {
    let mut builder = RowsBuilder::new();
    let api = Labels::from_pairs([("service_name", "api"), ("pod", "a-1")]);
    let web = Labels::from_pairs([("service_name", "web"), ("pod", "w-1")]);
    builder.push(&api, Timestamp(1_000_000), 41, b"GET /", [("detected_level", &b"info"[..])]);
    builder.push(&api, Timestamp(1_000_000), 42, b"GET /a", [("detected_level", &b"info"[..])]);
    builder.push(&web, Timestamp(3_000_000), 40, b"started", []);
    builder.finish()
}

/// Parses the code block after `heading`. Each line has hexadecimal bytes, a bar and a description.
fn documented(heading: &str) -> Vec<u8> {
    let text = std::fs::read_to_string(DOCUMENT).unwrap();
    let block = text.split_once(heading).unwrap().1.split("```").nth(1).unwrap();
    let digits: String =
        block.lines().skip(1).flat_map(|line| line.split('|').next().unwrap_or("").split_whitespace()).collect();
    (0..digits.len() / 2).map(|i| u8::from_str_radix(&digits[2 * i..2 * i + 2], 16).unwrap()).collect()
}

#[test]
fn the_documented_object_can_be_read() {
    let object = Bytes::from(documented("## Sample object"));
    assert!(verify(&object).faults.is_empty());
    assert_eq!(read_all(&object), from_rows(&sample_rows()));
}

fn columnar_rows() -> Rows {
    let mut builder = RowsBuilder::new();
    let api = Labels::from_pairs([("service_name", "api")]);
    for (second, status) in [(1, 200), (2, 404), (3, 200)] {
        let line = format!(r#"{{"at":"00:00:0{second}","status":{status}}}"#);
        builder.push(&api, Timestamp(second * 1_000_000_000), 0, line.as_bytes(), []);
    }
    builder.finish()
}

#[test]
fn the_documented_columns_are_read() {
    let stored = Bytes::from(documented("## Sample of columns"));
    assert!(verify(&stored).faults.is_empty());
    assert_eq!(read_all(&stored), from_rows(&columnar_rows()));
}

/// A folded object written by commit `e020686`, with columns of every type and all three filters.
const FILTERED: &[u8] = include_bytes!("../samples/e020686.seg");

fn identifier(number: u128) -> String {
    format!("{:032x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
}

#[test]
fn a_stored_object_with_filters_can_be_read() {
    let object = Bytes::from_static(FILTERED);
    assert_eq!(verify(&object).faults, []);
    let expect = (1..=60).map(|i: u128| {
        let (at, status, order) = (1_790_000_000 + i, [200, 404][i as usize % 2], identifier(i + 100));
        let (took, from, path) = (format!("{}.{}ms", i * 7, i % 10), format!("10.0.{i}.{}", i * 3), format!("/item/{i}/x{}", i * i));
        let line = format!(
            r#"{{"at":{at},"app":"shop","status":{status},"took":"{took}","from":"{from}","order":"{order}","path":"{path}"}}"#
        );
        (at as i64 * 1_000_000_000, line.into_bytes(), vec![("trace_id".to_owned(), identifier(i).into_bytes())])
    });
    let rows: Vec<_> = read_all(&object).into_iter().map(|row| (row.timestamp, row.line, row.metadata)).collect();
    assert_eq!(rows, expect.collect::<Vec<_>>());
}

#[test]
fn stored_filters_match_their_page() {
    let object = Bytes::from_static(FILTERED);
    let index = index(&object, &directory(&object).sections[0]);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let passes = |condition: LineCondition, values: &[(&str, &str)]| {
        let plan = FilterPlan::with_values(&index, &condition, values, &pages).unwrap();
        plan.evaluate(&plan.ranges.iter().map(|range| cut(&object, range)).collect::<Vec<_>>()).passes[0]
    };
    let has_trace = |number| passes(LineCondition::Always, &[("trace_id", &identifier(number))]);
    let has_text = |text: &str| passes(LineCondition::literal(text.as_bytes().to_vec()), &[]);
    assert!((1..=60).all(|i| has_trace(i) && has_text(&identifier(i + 100))) && has_text("status"));
    assert!(!(61..=120).any(has_trace) && !has_text("certificate expired"));
    assert!(!(1..=20).any(|i| has_text(&identifier(i).chars().rev().collect::<String>())));
}

#[test]
fn a_complete_flush_of_format_1_is_read_and_not_adopted() {
    let object = Bytes::from_static(include_bytes!("../samples/complete-flush.seg"));
    let entry = directory(&object).sections.remove(0);
    let index = index(&object, &entry);
    assert!(index.is_as_flushed() && !index.is_complete(Codec::default(), true));
    assert_eq!(verify_checksums(&entry, &index, &cut(&object, &entry.data)), Ok(()));
    let expect = (0..600).map(|n| format!(r#"{{"n":{n},"status":200,"note":"{}"}}"#, "x".repeat(4000)).into_bytes());
    assert!(read_all(&object).into_iter().map(|row| row.line).eq(expect));
}

/// It stands for four sections of three rows each.
#[test]
fn a_stored_summary_can_be_read() {
    use skald_segment::{Resolution, Summary};

    const START_NS: i64 = 1_798_416_000_000_000_000;
    let summary = Summary::decode(&Bytes::from_static(include_bytes!("../samples/summary-v1.sum"))).unwrap();
    assert_eq!((summary.sections().len(), summary.inexact().is_empty()), (4, true));
    let streams = summary.streams().iter().map(|stream| (stream.value("app"), stream.rows));
    assert_eq!(Vec::from_iter(streams), [(Some("a"), 8), (Some("b"), 4)]);
    for (resolution, ends) in [(Resolution::StreamHours, [1, 2]), (Resolution::ServiceMinutes, [1, 61])] {
        let histogram = summary.histogram(resolution).unwrap().unwrap();
        let cells = histogram.cells(0).iter().map(|cell| (cell.until.0 - START_NS, cell.rows, cell.line_bytes));
        assert_eq!(Vec::from_iter(cells), ends.map(|end| (end * resolution.interval_ns(), 4, 56)));
    }
}

#[test]
fn only_a_marked_section_counts_as_verbatim() {
    for (object, expect) in [(&include_bytes!("../samples/verbatim.seg")[..], true), (FILTERED, false)] {
        let object = Bytes::from_static(object);
        assert_eq!(verify(&object).faults, []);
        assert_eq!(index(&object, &directory(&object).sections[0]).is_verbatim(), expect);
    }
}

/// Plain text with a varying word, padding, and a user that has a digit only in some lines.
fn worded_line(number: usize) -> String {
    let logger = ["cart", "search", "mail", "accounts", "db"][number % 5];
    let user = ["ana", "root", "u7"][number % 3];
    format!("{number} {logger:12} sent the order of {user} in {} ms", number * number % 977)
}

#[test]
fn stored_columns_of_words_can_be_read() {
    let object = Bytes::from_static(include_bytes!("../samples/words.seg"));
    assert_eq!(verify(&object).faults, []);
    let index = index(&object, &directory(&object).sections[0]);
    assert!(index.pages()[0].chunks.iter().any(|chunk| chunk.column == Column::Fields));
    assert!(read_all(&object).into_iter().map(|row| row.line).eq((0..600).map(|n| worded_line(n).into_bytes())));
}
