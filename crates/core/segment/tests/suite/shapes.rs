//! Tests of the lines of format 2: every kind gets columns, and searches and late materialisation agree with the plain lines.

use std::{net::Ipv4Addr, ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{
    FieldReader, LabelTests, LineColumn, LineCondition, LineFilters, LineShape, LineTest, MetadataUse, Outcome,
    QueryProfile, ShapeUse, TestedSlot, Timestamp,
};
use skald_segment::*;

use crate::{line_kinds::*, support::*};

/// Lines whose shapes are few enough for columns, and too long for the index.
const LONG_SHAPES: Kind = |p| {
    let form = p.below(60);
    let members: String = (0..8)
        .map(|key| format!(r#","member_{key}_of_form_{}":"{}""#, form * key % 61, p.pick(&["", "x", "7"])))
        .collect();
    format!(r#"{{"status":{},"took":{}{members}}}"#, p.pick(&["200", "404"]), p.below(1 << 20))
};

fn folded(rows: &[Row], options: WriterOptions) -> Bytes {
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    writer.push(&to_rows(rows)).unwrap();
    writer.finish(None).unwrap().0.into()
}

fn options() -> WriterOptions {
    WriterOptions { fields: true, ..WriterOptions::default() }
}

fn pages(object: &Bytes, columns: &Columns) -> Vec<PageRead> {
    plan_read(&index(object, &directory(object).sections[0]), &|_| true, Timestamp::MIN, Timestamp::MAX, columns).pages
}

fn chunks(object: &Bytes) -> Vec<Chunk> {
    index(object, &directory(object).sections[0]).pages().iter().flat_map(|page| page.chunks.clone()).collect()
}

#[test]
fn every_kind_of_lines_gets_columns_that_are_smaller_than_its_text() {
    for (name, kind) in KINDS {
        let rows = rows_of(kind, 0, if name == "wide" { 400 } else { 3000 });
        let object = folded(&rows, options());
        // Random keys have no structure that columns could use, so they stay text.
        let has_columns = name != "optional keys";
        assert!(pages(&object, &Columns::ALL).iter().all(|page| page.has_columns() == has_columns), "{name}");
        assert!(read_all(&object) == rows, "{name}");
        assert_eq!(verify(&object).faults, [], "{name}");
        let text = zstd::bulk::compress(to_rows(&rows).lines.buffer(), 1).unwrap().len();
        let most = text + text / if has_columns { 16 } else { 4 };
        assert!(object.len() < most, "{name}: {} bytes, and {text} as text", object.len());
        assert!(chunks(&object).len() <= 128 + 6, "{name}: the columns are capped");
    }
}

#[test]
fn lines_whose_keys_are_identifiers_stay_text() {
    let pairs = |n: u64| (0..10).map(move |at| format!("u{:06x}={at}", (n * 10 + at) * 7919));
    let with_identifiers = |n: u64| row("a", n as i64, 0, &pairs(n).collect::<Vec<_>>().join(" "));
    let has_columns = |rows: &[Row]| pages(&folded(rows, options()), &Columns::ALL)[0].has_columns();
    let mut rows: Vec<Row> = (0..1000).map(with_identifiers).collect();
    assert!(!has_columns(&rows));
    // The other lines of their page keep their columns.
    rows.extend((1000..9000).map(|n| row("a", n, 0, &format!("level=info took={}ms user=u{}", n % 97, n % 13))));
    assert!(has_columns(&rows) && chunks(&folded(&rows, options())).len() < 16);
}

#[test]
fn every_codec_restores_lines_and_their_lengths() {
    for codec in [Codec::None, Codec::Zstd(3), Codec::Lz4, Codec::Snappy] {
        for (name, kind) in KINDS {
            let rows = rows_of(kind, 1, 150);
            let object = folded(&rows, WriterOptions { codec, ..options() });
            assert!(read_all(&object) == rows, "{name} in {codec:?}");
            let lengths = pages(&object, &Columns { lines: LineSelection::Lengths, ..Columns::ALL }).remove(0);
            let blank = matching(&object, &lengths, &LineCondition::Always).rows.lines;
            assert_eq!(blank.ends(), to_rows(&rows).lines.ends(), "{name}");
        }
    }
}

#[test]
fn unique_text_drafts_and_lines_without_fields_stay_whole() {
    let unique = rows_of(|p| (0..30).map(|_| char::from(b"abcdefgh ;"[p.below(10) as usize])).collect(), 0, 500);
    let binary: Vec<Row> =
        unique.iter().map(|row| Row { line: [&row.line[..], b"\xff"].concat(), ..row.clone() }).collect();
    let mut draft = ObjectWriter::new(Vec::new(), options()).unwrap();
    draft.begin_draft(key("fake"), 1, sources()).unwrap();
    let structured = rows_of(access, 0, 500);
    draft.push(&to_rows(&structured)).unwrap();
    for (object, rows) in [
        (folded(&unique, options()), &unique),
        (folded(&binary, options()), &binary),
        (folded(&structured, WriterOptions { fields: false, ..options() }), &structured),
        (draft.finish(Some(commit())).unwrap().0.into(), &structured),
    ] {
        assert!(!pages(&object, &Columns::ALL).iter().any(PageRead::has_columns));
        assert!(read_all(&object) == *rows);
    }
}

#[test]
fn values_that_repeat_are_stored_once() {
    /// Returns one of 1000 random numbers.
    fn repeated(p: &mut Parts) -> u64 {
        Parts::new(7, p.below(1000)).below(u64::MAX)
    }
    // Each has 1000 values of this many bytes in 8000 rows, whose codes take ten bits.
    let cases: [(Kind, usize); 3] = [
        (|p| format!("{:016x}", repeated(p)), 8),
        (|p| (repeated(p) >> 8).to_string(), 7),
        (|p| format!("/items/{:o}/all", repeated(p)), 10),
    ];
    for (value, bytes) in cases {
        let values = rows_of(value, 0, 8000);
        let in_line = |row: &Row| Row { line: [b"a=b value=", &row.line[..]].concat(), ..row.clone() };
        let in_metadata =
            |row: &Row| Row { line: Vec::new(), metadata: vec![("key".into(), row.line.clone())], ..row.clone() };
        for rows in [values.iter().map(in_line).collect::<Vec<_>>(), values.iter().map(in_metadata).collect()] {
            let object = folded(&rows, options());
            assert!(read_all(&object) == rows);
            assert!(object.len() < 1000 * (bytes + 3) + 8000 * 14 / 8, "{} bytes", object.len());
        }
    }
}

#[test]
fn a_bad_byte_in_any_payload_costs_only_its_page() {
    let object = folded(&rows_of(LONG_SHAPES, 0, 1500), WriterOptions { page_bytes: 40_000, ..options() });
    let entry = &directory(&object).sections[0];
    let index = index(&object, entry);
    let payloads = index.pages()[1].chunks.iter().filter(|chunk| matches!(chunk.column, Column::Payload(_)));
    assert!(index.pages()[1].head.len() < 16, "the description is a payload too");
    for chunk in payloads {
        let mut damaged = object.to_vec();
        damaged[(entry.data.start + chunk.offset + chunk.stored_len / 2) as usize] ^= 1;
        let found = verify(&damaged.into());
        assert_eq!((found.pages as usize + 1, found.faults.len()), (index.pages().len(), 1));
        assert!(found.faults[0].to_string().contains("page 1"), "{}", found.faults[0]);
    }
}

/// A query that keeps the rows whose last value is greater than a number.
struct Above(f64, Arc<QueryProfile>);

impl Above {
    fn new(bound: f64) -> Self {
        Self(bound, Arc::new(QueryProfile { parses_lines: true, ..QueryProfile::default() }))
    }
}

impl FieldReader for Above {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.1
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, _: &str) -> Option<MetadataUse> {
        None
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        Some(Arc::new(ShapeUse {
            tested: vec![TestedSlot { slot: shape.slots() - 1, test: 0 }],
            ..ShapeUse::default()
        }))
    }

    fn label_tests(&mut self) -> Option<&mut dyn LabelTests> {
        Some(self)
    }
}

impl LabelTests for Above {
    fn test(&mut self, _: usize, value: &[u8]) -> Outcome {
        let number: f64 = str::from_utf8(value).unwrap().parse().unwrap();
        if number > self.0 { Outcome::Class(0) } else { Outcome::Dropped }
    }

    fn test_numbers(&self, _: usize, _: &[f64]) -> Option<Vec<Outcome>> {
        None
    }

    fn test_addresses(&self, _: usize, _: &[Ipv4Addr]) -> Option<Vec<Outcome>> {
        None
    }

    fn drops_numbers(&self, _: usize, range: RangeInclusive<f64>) -> bool {
        *range.end() <= self.0
    }
}

/// Returns the number of rows whose last value is greater than `bound`, and the bytes fetched to count them.
pub(crate) fn count_above(object: &Bytes, page: &PageRead, bound: f64) -> (usize, u64) {
    let (groups, bytes) = grouped(object, page, Above::new(bound), Precision::Exact);
    (groups.timestamps.len(), bytes)
}

#[test]
fn a_page_names_the_bytes_that_it_lacks_and_never_answers_without_them() {
    let object = folded(&rows_of(LONG_SHAPES, 0, 1500), WriterOptions { page_bytes: 40_000, ..options() });
    let page = pages(&object, &Columns::ALL).remove(1);
    assert!(page.has_description_apart());
    let always = LineCondition::Always;
    let mut operation = Groups {
        condition: &always,
        readers: &mut [Filter::new(&LineCondition::literal(*b"1"), false)],
        precision: Precision::Exact,
    };
    let mut reader = PageReader::new(page.clone());
    // First the description and the times, then the columns.
    for is_all in [false, true] {
        assert!(reader.answer(&mut operation).is_err());
        let Reply::Missing(missing) = reader.ask(&mut operation).unwrap() else {
            panic!("an answer without its bytes")
        };
        assert_eq!(missing.is_all, is_all);
        let fetched: Vec<Bytes> = missing.ranges.iter().map(|range| cut(&object, range)).collect();
        reader.supply(missing, &mut fetched.into_iter());
    }
    assert!(matches!(reader.ask(&mut operation), Ok(Reply::Answer(Grouped::Groups(_)))));

    // Another operation gets only what it lacks besides.
    let mut further_bytes = 0;
    let lines = reader.ask_with(&mut Lines::all(), |range| {
        further_bytes += range.end - range.start;
        cut(&object, range)
    });
    assert_eq!(from_rows(&lines.unwrap().rows), from_rows(&matching(&object, &page, &always).rows));
    assert!(further_bytes < page.bytes(), "{further_bytes} of {}", page.bytes());
}

#[test]
fn a_page_whose_numbers_fail_a_filter_needs_no_payload() {
    let line: Kind = |p| format!("{}={} took={}.5", ["a", "b"][p.below(2) as usize], p.below(1 << 40), p.below(300));
    let rows = rows_of(line, 0, 4000);
    let object = folded(&rows, options());
    let whole = pages(&object, &Columns::ALL).remove(0);
    let timestamps = chunks(&object).into_iter().find(|chunk| chunk.column == Column::Timestamps).unwrap().stored_len;
    let slowest = rows.iter().filter(|row| row.line.ends_with(b"=299.5")).count();
    for (bound, expect) in [(299.5, 0), (299.4, slowest)] {
        let (count, bytes) = count_above(&object, &whole, bound);
        assert_eq!(count, expect);
        assert_eq!(bytes == timestamps, expect == 0, "{bytes} bytes");
        assert!(bytes * 3 < whole.bytes(), "{bytes} of {}", whole.bytes());
    }
}

/// A query with one line filter.
struct Filter(Arc<QueryProfile>);

impl Filter {
    fn new(condition: &LineCondition, is_negative: bool) -> Self {
        let line_tests = vec![LineTest { condition: condition.clone(), is_exact: true, is_negative, words: None }];
        Self(Arc::new(QueryProfile { line_tests, ..QueryProfile::default() }))
    }
}

impl FieldReader for Filter {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.0
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, _: &str) -> Option<MetadataUse> {
        None
    }

    fn uses(&mut self, _: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        None
    }

    fn line_filters(&self) -> Option<&dyn LineFilters> {
        Some(self)
    }
}

impl LineFilters for Filter {
    fn filtered_slots(&self, _: &dyn LineShape) -> Option<Vec<usize>> {
        None
    }

    fn filter_lines(&self, lines: &LineColumn, rows: &mut Vec<u32>) {
        let test = &self.0.line_tests[0];
        rows.retain(|&row| test.condition.matches(lines.get(row as usize)) != test.is_negative);
    }
}

/// Filters a page from only the chunks that it asks for. Returns the timestamps of the rows that pass, the number of lines
/// that were restored, and the bytes fetched.
fn filter(object: &Bytes, page: &PageRead, condition: &LineCondition, is_negative: bool) -> (Vec<i64>, usize, u64) {
    let (groups, bytes) = grouped(object, page, Filter::new(condition, is_negative), Precision::Exact);
    (groups.timestamps, groups.whole_rows, bytes)
}

#[test]
fn a_word_is_counted_from_the_skeletons_without_restoring_a_line() {
    let rows = rows_of(KINDS[1].1, 0, 6000);
    let object = folded(&rows, options());
    let page = pages(&object, &Columns::ALL).remove(0);
    let (found, restored, bytes) = filter(&object, &page, &LineCondition::literal(*b"password"), false);
    assert_eq!(found.len(), rows.iter().filter(|row| memchr::memmem::find(&row.line, b"password").is_some()).count());
    assert_eq!(restored, 0);
    assert!(bytes * 2 < page.bytes(), "{bytes} of {}", page.bytes());
}

#[test]
fn instants_are_searched_with_exact_timestamps_when_the_rows_have_only_minutes() {
    let at = |row: &Row| row.timestamp + Parts::new(0, row.timestamp as u64).below(90_000_000) as i64;
    let timed = |row: Row| Row { timestamp: at(&row), line: format!("a=b at={}", at(&row)).into_bytes(), ..row };
    let rows: Vec<Row> = rows_of(|_| String::new(), 0, 5000).into_iter().map(timed).collect();
    let object = folded(&rows, options());
    let page = pages(&object, &Columns::ALL).remove(0);
    let by_minutes =
        |text: &[u8]| grouped(&object, &page, Filter::new(&LineCondition::literal(text), false), Precision::Minute);
    let (found, bytes) = by_minutes(&rows[77].line[4..]);
    assert_eq!((found.timestamps, bytes >= page.bytes()), (vec![rows[77].timestamp], true));
    let (found, bytes) = by_minutes(b"a=b");
    assert_eq!((found.timestamps.len(), bytes * 8 < page.bytes()), (rows.len(), true));
}

/// Rows of up to three kinds, some of them cut off or with a stray byte.
fn mixed_rows() -> impl Strategy<Value = Vec<Row>> {
    (prop::collection::vec(0..KINDS.len() - 1, 1..4), any::<u64>(), 40..300u64).prop_map(|(kinds, seed, count)| {
        let mut rows = rows_of(|_| String::new(), seed, count);
        for (row, at) in rows.iter_mut().zip(0..) {
            let mut parts = Parts::new(seed, at);
            row.line = KINDS[kinds[(at / 30) as usize % kinds.len()]].1(&mut parts).into_bytes();
            let place = parts.below(row.line.len() as u64) as usize;
            match parts.below(60) {
                0 => row.line.truncate(place),
                1 => row.line.insert(place, b"\"\\ =0\xff\n{"[parts.below(8) as usize]),
                _ => {}
            }
        }
        rows
    })
}

/// Checks the lines of one page, and the searches for `count` random parts of them.
fn check_substrings(rows: &[Row], seed: u64, count: u64) {
    let object = folded(rows, options());
    let page = pages(&object, &Columns::ALL).remove(0);
    let fetched: Vec<Bytes> = page.ranges.iter().map(|range| cut(&object, range)).collect();
    assert!(page.decode(&fetched).unwrap().lines.iter().eq(rows.iter().map(|row| &row.line[..])));
    if page.has_columns() {
        check_searches(&object, &page, rows, seed, count);
    }
}

/// Searches the columns of `page` for `count` random parts of its `rows`, whose timestamps must ascend.
pub(crate) fn check_searches(object: &Bytes, page: &PageRead, rows: &[Row], seed: u64, count: u64) {
    for number in 0..count {
        let mut parts = Parts::new(seed, number);
        let line = &rows[parts.below(rows.len() as u64) as usize].line;
        let start = parts.below(line.len() as u64 + 1) as usize;
        let len_max = [4, 12, 40, 200][parts.below(4) as usize];
        let mut needle = line[start..line.len().min(start + 1 + parts.below(len_max) as usize)].to_vec();
        // Near misses are the needles that a search is most likely to find wrongly.
        if let Some(last) = needle.last_mut().filter(|_| parts.below(4) == 0) {
            *last ^= 1;
        }
        let condition = match parts.below(4) {
            _ if needle.is_empty() => continue,
            0 if needle.is_ascii() => LineCondition::literal_in_any_case(needle.to_ascii_uppercase()),
            _ => LineCondition::literal(needle),
        };
        let (with, without): (Vec<&Row>, Vec<&Row>) = rows.iter().partition(|row| condition.matches(&row.line));
        let is_negative = parts.below(3) == 0;
        let expect = if is_negative { &without } else { &with };
        let (found, ..) = filter(object, page, &condition, is_negative);
        assert!(found.into_iter().eq(expect.iter().map(|row| row.timestamp)), "{condition}");

        let (found, _) = ask(object, page, Matches { condition: &condition, precision: Precision::Exact });
        let kept = found.rows.timestamps();
        assert!(with.iter().all(|row| kept.binary_search(&row.timestamp).is_ok()), "{condition}");
    }
}

/// Only long columns have their numbers extracted, and their pairs of bytes listed.
#[test]
fn substrings_are_found_in_long_columns() {
    for (_, kind) in
        KINDS.into_iter().filter(|(name, _)| ["stack traces", "logfmt", "documents", "headers"].contains(name))
    {
        check_substrings(&rows_of(kind, 2, 1200), 2, 30);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(60)))]

    #[test]
    fn random_substrings_are_found_in_exactly_their_lines(rows in mixed_rows(), seed: u64) {
        check_substrings(&rows, seed, 16);
    }
}
