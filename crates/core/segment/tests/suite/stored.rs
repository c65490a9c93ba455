//! Tests that stored objects stay readable. Together they have each encoding and block.
//!
//! They are never written again: a test that fails here shows that a reader no longer understands data in buckets.

use std::collections::BTreeMap;

use bytes::Bytes;
use skald_model::{HyperLogLog, Labels, LineCondition, SegmentFormat, TimeSet, Timestamp, varint};
use skald_segment::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    shapes::{check_searches, count_above},
    sketches::{METADATA, Sketches, summarise},
    support::*,
};

/// A section of one page for each kind of lines, in all codecs.
const LINES: &[u8] = include_bytes!("../samples/format-2-lines.seg");
/// The lines of [`line_with_headers`], in a column of objects.
const WITH_OBJECTS: &[u8] = include_bytes!("../samples/format-2-objects.seg");
/// Each encoding of metadata, with ranges, filters and runs of minutes.
const WITH_METADATA: &[u8] = include_bytes!("../samples/format-2-metadata.seg");
/// A draft, a complete section with several groups, and a draft of format 1.
const FLUSHED: &[u8] = include_bytes!("../samples/format-2-flushed.seg");
/// `logfmt` with one whole line, uncompressed so that its sketches pay off.
const SKETCHED: &[u8] = include_bytes!("../samples/format-2-sketches.seg");
/// The lines of [`line_with_short_values`], in pages whose filters have the keys that release 1.0.0 lacks.
const WITH_SHORT_KEYS: &[u8] = include_bytes!("../samples/format-2-short-keys.seg");
/// Six blocks of streams, and a second section with some of them.
const STREAMS: &[u8] = include_bytes!("../samples/format-2-streams.seg");
/// The summary of [`STREAMS`], for the object key `seg/streams`.
const SUMMARY: &[u8] = include_bytes!("../samples/format-2-streams.sum");

/// Like [`LINES`], as columns of format 1. Commit `a8fe0a6f` wrote the samples of those columns.
const LINES_1: &[u8] = include_bytes!("../samples/format-1-lines.seg");

/// Each object, and the [`digest`] of the rows that its writer was given.
const OBJECTS: [(&[u8], u64); 11] = [
    (LINES, 0x471a_db01_d076_4a96),
    (WITH_METADATA, 0x7ce8_e760_33f2_1e1f),
    (FLUSHED, 0x7f40_6017_f091_52da),
    (SKETCHED, 0x8c73_e3d5_d85a_7283),
    (STREAMS, 0x2c03_4cf9_9367_b747),
    (LINES_1, 0x5203_8755_435e_c006),
    (include_bytes!("../samples/format-1-pages.seg"), 0xa997_d7ff_6f10_70e6),
    (include_bytes!("../samples/format-1-page.seg"), 0x6b27_64f6_ec03_5f50),
    (include_bytes!("../samples/format-1-uncompressed.seg"), 0x546d_0e5f_bddd_10be),
    (include_bytes!("../samples/format-1-forms.seg"), 0x83de_db0d_4449_7291),
    (include_bytes!("../samples/format-1-programs.seg"), 0x2a9c_634a_76a0_6059),
];

/// A stored section with all its rows.
struct Section {
    object: Bytes,
    entry: SectionEntry,
    index: SectionIndex,
    pages: Vec<PageRead>,
    rows: Vec<Row>,
}

impl Section {
    fn all(object: &'static [u8]) -> Vec<Self> {
        let object = Bytes::from_static(object);
        let open = |entry: SectionEntry| {
            let index = index(&object, &entry);
            let plan = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL);
            Self { object: object.clone(), entry, index, rows: read_pages(&object, &plan), pages: plan.pages }
        };
        directory(&object).sections.into_iter().map(open).collect()
    }

    fn rows_of(&self, page: &PageRead) -> &[Row] {
        let page = &self.index.pages()[page.page as usize];
        &self.rows[page.first_row as usize..][..page.rows as usize]
    }

    fn fetch(&self, ranges: &[std::ops::Range<u64>]) -> Vec<Bytes> {
        ranges.iter().map(|range| cut(&self.object, range)).collect()
    }

    /// Returns for each page whether its filters pass `text` and the metadata `values`.
    fn passes(&self, text: &[u8], values: &[(&str, &str)]) -> Vec<bool> {
        let condition = if text.is_empty() { LineCondition::Always } else { LineCondition::literal(text) };
        let Some(plan) = FilterPlan::with_values(&self.index, &condition, values, &self.pages) else {
            return vec![true; self.pages.len()];
        };
        let result = plan.evaluate(&self.fetch(&plan.ranges));
        assert_eq!(result.faults, []);
        result.passes
    }
}

fn digest(rows: &[Row]) -> u64 {
    let mut bytes = Vec::new();
    for row in rows {
        let labels: Vec<_> = row.labels.iter().map(|(name, value)| (name, value.as_bytes())).collect();
        let metadata: Vec<_> = row.metadata.iter().map(|(name, value)| (&name[..], &value[..])).collect();
        for pairs in [labels, metadata] {
            varint::put_u64(&mut bytes, pairs.len() as u64);
            for (name, value) in pairs {
                varint::put_bytes(&mut bytes, name.as_bytes());
                varint::put_bytes(&mut bytes, value);
            }
        }
        varint::put_i64(&mut bytes, row.timestamp);
        varint::put_u64(&mut bytes, row.arrival);
        varint::put_bytes(&mut bytes, &row.line);
    }
    xxh3_64(&bytes)
}

fn value<'a>(row: &'a Row, key: &str) -> &'a str {
    row.metadata.iter().find(|(name, _)| name == key).map_or("", |(_, value)| str::from_utf8(value).unwrap())
}

#[test]
fn the_rows_are_those_that_were_written() {
    for (number, (object, expect)) in OBJECTS.into_iter().enumerate() {
        assert_eq!(verify(&Bytes::from_static(object)).faults, [], "object {number}");
        let rows: Vec<Row> = Section::all(object).into_iter().flat_map(|section| section.rows).collect();
        assert_eq!(digest(&rows), expect, "object {number}");
    }
}

#[test]
fn searches_in_columns_agree_with_the_lines() {
    let mut searched = 0;
    for section in [LINES, LINES_1].into_iter().flat_map(Section::all) {
        for page in section.pages.iter().filter(|page| page.has_columns()) {
            check_searches(&section.object, page, section.rows_of(page), searched, 60);
            searched += 1;
        }
    }
    assert_eq!(searched, 16 + 17);
}

/// Returns a line whose members have each type of column, in a varying order and number.
fn line_with_headers(number: usize) -> String {
    let mut members = [
        format!(r#""Agent":["agent {} (like any other)"]"#, number % 5),
        format!(r#""Length":["{}"]"#, number * 37 % 1009),
        format!(r#""Path":"/items/{}/all""#, "ab".repeat(number % 40)),
        format!(r#""Trace":"t-{}-x{}""#, number * 7919, number % 3 * 50),
        format!(r#""Peer":{{"port":{}}}"#, number % 3),
        r#""Cookie":null"#.to_owned(),
        format!(r#" "k{}": {number}"#, number % 97),
    ];
    members.rotate_left(number % 7);
    format!(r#"{{"request":{{"headers":{{{}}}}},"n":{number}}}"#, members[..(number % 11).min(7)].join(","))
}

#[test]
fn a_column_of_objects_is_restored_and_searched() {
    assert_eq!(verify(&Bytes::from_static(WITH_OBJECTS)).faults, []);
    let section = Section::all(WITH_OBJECTS).remove(0);
    let lines = section.rows.iter().map(|row| String::from_utf8_lossy(&row.line).into_owned());
    assert!(lines.eq((0..400).map(line_with_headers)));
    check_searches(&section.object, &section.pages[0], &section.rows, 0, 300);
}

fn line_with_short_values(number: usize) -> String {
    let name = if number == 300 { r"M\u00fcllerstra\u00dfe" } else { "Hauptweg" };
    format!(r#"{{"order":"a{}","user":"kim{}x","to":"{name}"}}"#, 400_000 + number * 7, number / 50 + 10)
}

#[test]
fn short_values_and_escaped_words_find_their_pages() {
    let section = Section::all(WITH_SHORT_KEYS).remove(0);
    assert!(
        section.rows.iter().map(|row| row.line.clone()).eq((0..400).map(|n| line_with_short_values(n).into_bytes()))
    );
    assert!(
        section.pages.len() >= 4 && section.pages.iter().all(|page| section.index.filters_resolve_escapes(page.page))
    );
    let (mut absent, mut passed) = (0, 0);
    for text in (0..400).step_by(9).flat_map(|n| [(400_000 + n * 7).to_string(), format!("kim{}", n / 50 + 10)]) {
        for (page, passes) in section.pages.iter().zip(section.passes(text.as_bytes(), &[])) {
            let has_it = section.rows_of(page).iter().any(|row| str::from_utf8(&row.line).unwrap().contains(&text));
            assert!(passes || !has_it, "{text}");
            absent += usize::from(!has_it);
            passed += usize::from(!has_it && passes);
        }
    }
    assert!(passed * 4 < absent, "{passed} of {absent} pages pass without the text");
    let of_street = section.passes("müllerstraße".as_bytes(), &[]);
    let has_street = |page| section.rows_of(page).contains(&section.rows[300]);
    assert_eq!(of_street, section.pages.iter().map(has_street).collect::<Vec<_>>());
}

#[test]
fn the_bounds_of_decimals_keep_every_row_that_passes_a_filter() {
    let is_numbers = |section: &Section| section.entry.first.get("service_name") == Some("numbers");
    let section = Section::all(LINES).into_iter().find(is_numbers).unwrap();
    let last = |row: &Row| str::from_utf8(&row.line).unwrap().rsplit('=').next().unwrap().parse().unwrap();
    let numbers: Vec<f64> = section.rows.iter().map(last).collect();
    let greatest = numbers.iter().copied().fold(0.0, f64::max);
    for bound in [0.0, 100.0, greatest - 0.1, greatest] {
        let expect = numbers.iter().filter(|&&number| number > bound).count();
        assert_eq!(count_above(&section.object, &section.pages[0], bound).0, expect, "{bound}");
    }
}

#[test]
fn ranges_of_metadata_are_those_of_the_values() {
    let Section { index, rows, .. } = Section::all(WITH_METADATA).remove(0);
    let mut decimals = 0;
    for page in index.pages() {
        let rows = &rows[page.first_row as usize..][..page.rows as usize];
        assert!(rows.iter().flat_map(|row| &row.metadata).all(|(key, value)| index.may_hold(page, key, value)));
        assert!(!index.may_hold(page, "zone", b"east"));
        for key in ["offset", "rate", "seconds"] {
            let range = index.metadata_chunk(page, key).and_then(|chunk| chunk.range);
            let numbers = || rows.iter().filter_map(|row| value(row, key).parse::<f64>().ok());
            let expect = numbers().reduce(f64::min).zip(numbers().reduce(f64::max));
            assert_eq!(range.and_then(|range| range.numbers()), expect, "{key}");
            decimals += usize::from(matches!(range, Some(ValueRange::Decimals { .. })));
        }
    }
    assert_eq!(decimals, 3);
}

#[test]
fn filters_pass_the_pages_that_have_a_text_or_a_value() {
    for section in Section::all(WITH_METADATA).into_iter().chain([Section::all(FLUSHED).remove(1)]) {
        assert!(section.index.filters_cover_metadata());
        for (number, page) in section.pages.iter().enumerate() {
            for row in section.rows_of(page).iter().step_by(3) {
                assert!(section.passes(&row.line, &[])[number], "{row:?}");
                for (key, text) in &row.metadata {
                    assert!(section.passes(text, &[(key, value(row, key))])[number], "{key} of {row:?}");
                }
            }
        }
    }
}

#[test]
fn filters_reject_the_other_pages() {
    let section = Section::all(WITH_METADATA).remove(0);
    let (trace, user) = (value(&section.rows[0], "trace_id"), value(&section.rows[1299], "user"));
    let absent = "7f3a9c2177de4b1ea0c91f2e3d4c5b6a";
    let cases = [
        ("was paid in full", None, [true, true]),
        ("certificate expired", None, [false, false]),
        (absent, None, [false, false]),
        // Only metadata has this text.
        (user, None, [false, true]),
        ("", Some(("trace_id", trace)), [true, true]),
        ("", Some(("span_id", value(&section.rows[0], "span_id"))), [true, false]),
        ("", Some(("span_id", trace)), [false, false]),
    ];
    for (text, pair, expect) in cases {
        assert_eq!(section.passes(text.as_bytes(), pair.as_slice()), expect, "{text} {pair:?}");
    }

    // The last section has more identifiers than its table keeps, and an escaped letter.
    let dense = Section::all(WITH_METADATA).pop().unwrap();
    assert_eq!(dense.passes(absent.as_bytes(), &[]), [false]);
    assert!(section.index.is_verbatim() && !dense.index.is_verbatim());
}

#[test]
fn runs_of_minutes_give_each_row_its_minute() {
    let section = Section::all(WITH_METADATA).remove(0);
    let no_lines = Columns { lines: LineSelection::None, ..Columns::ALL };
    let minute = |time: i64| Histogram::minute(Timestamp(time));
    for page in plan_read(&section.index, &|_| true, Timestamp::MIN, Timestamp::MAX, &no_lines).pages {
        let (found, bytes) = row_times(&section.object, &page, Precision::Minute);
        assert!(bytes < row_times(&section.object, &page, Precision::Exact).1);
        let expect = section.rows_of(&page).iter().map(|row| minute(row.timestamp));
        assert!(found.into_iter().map(minute).eq(expect));
    }
}

#[test]
fn heads_and_sketches_have_the_values_of_the_rows() {
    let section = Section::all(SKETCHED).remove(0);
    let mut expect: BTreeMap<u32, HyperLogLog> = BTreeMap::new();
    let mut add = |field, value: &str| expect.entry(field).or_default().insert(xxh3_64(value.as_bytes()));
    for row in &section.rows {
        add(METADATA, value(row, "took"));
        let pairs = str::from_utf8(&row.line).into_iter().flat_map(|line| line.split(' '));
        for (pair, slot) in pairs.zip(0..) {
            add(slot, &pair.split_once('=').unwrap().1.trim_matches('"').replace(r"\\", r"\"));
        }
    }
    // The page with the whole line is left to be read.
    let (Sketches(found), left, faults) = summarise(&section.object);
    assert_eq!((left, faults), (1, Vec::new()));
    assert_eq!(found[&METADATA].0, ["7ms", "1.5s"]);
    assert_eq!(BTreeMap::from_iter(found.into_iter().map(|(field, (_, hashes))| (field, hashes))), expect);
}

/// Compares `histogram` with counts of `rows`, in the cells of `resolution`.
fn check_cells(histogram: &Histogram, streams: &Streams, rows: &[Row], resolution: Resolution) {
    let mut expect: BTreeMap<_, (u64, u64)> = BTreeMap::new();
    for row in rows {
        let group = histogram.group_of(streams.find(&row.labels).unwrap().number);
        let until = resolution.cell_end(Timestamp(row.timestamp));
        let (count, bytes) = expect.entry((group, until, value(row, Histogram::LEVEL_KEY))).or_default();
        *count += 1;
        *bytes += row.line.len() as u64;
    }
    let mut found = BTreeMap::new();
    for group in 0..histogram.groups() {
        for cell in histogram.cells(group) {
            let level = &*histogram.levels()[usize::from(cell.level)];
            found.insert((group, cell.until, level), (cell.rows, cell.line_bytes));
        }
    }
    assert!(found == expect);
}

#[test]
fn histograms_count_the_rows() {
    let mut by_stream = Vec::new();
    for Section { index, rows, .. } in [WITH_METADATA, STREAMS].into_iter().flat_map(Section::all) {
        let histogram = index.histogram().unwrap().unwrap();
        check_cells(&histogram, index.streams(), &rows, Resolution::ServiceMinutes);
        by_stream.push(histogram.groups() == index.streams().len());
    }
    assert!(by_stream.contains(&true) && by_stream.contains(&false));
}

#[test]
fn a_flushed_object_has_drafts_and_a_section_to_adopt() {
    assert_eq!(directory(&Bytes::from_static(FLUSHED)).commit, Some(commit()));
    let sections = Section::all(FLUSHED);
    let kinds = sections.iter().map(|Section { object, entry, index, .. }| {
        assert_eq!(verify_checksums(entry, index, &cut(object, &entry.data)), Ok(()));
        assert_eq!(format_of(&cut(object, &entry.index)), Ok(index.format()));
        let groups = index_blocks(object, entry).into_iter().filter(|(tag, _)| *tag == 5).count();
        (index.format(), index.is_complete(Codec::default(), true), groups > 1)
    });
    let expect =
        [(SegmentFormat::V2, false, false), (SegmentFormat::V2, true, true), (SegmentFormat::V1, false, false)];
    assert_eq!(Vec::from_iter(kinds), expect);
}

/// Labels of [`STREAMS`], each with its number of streams and the most blocks that a reader may need for them.
const SELECTORS: [(&str, &str, usize, usize); 8] = [
    ("pod", "pod-0000", 1, 1),
    ("pod", "pod-2047", 1, 1),
    ("pod", "pod-4199", 1, 1),
    ("pod", "pod-4200", 0, 0),
    ("replica", "pod-0064", 1, 1),
    ("service_name", "db", 1400, 2),
    ("queue", "q30", 33, 1),
    ("job", "cron", 1, 1),
];

/// Calls `select` with the test of each of the [`SELECTORS`], its rows among `rows`, and its limit of blocks.
fn each_selector(rows: &[Row], mut select: impl FnMut(&[LabelTest<'_>], Vec<&Row>, usize)) {
    for (name, value, streams, blocks_max) in SELECTORS {
        let selected: Vec<&Row> = rows.iter().filter(|row| row.labels.get(name) == Some(value)).collect();
        assert_eq!(selected.len(), streams, "{name}={value}");
        let values = [value.to_owned()];
        select(&[LabelTest { name, passes: &|other| other == value, values: Some(&values) }], selected, blocks_max);
    }
}

#[test]
fn streams_are_found_through_the_lookup_and_the_outlines() {
    let Section { object, entry, rows, .. } = Section::all(STREAMS).remove(0);
    let head = SectionIndex::decode_head(&entry, &cut(&object, &entry.index)).unwrap();
    let parts = head.parts().unwrap();
    assert_eq!(parts.blocks(&[], &[]).unwrap().len(), 6);
    assert_eq!(head.streams().demoted(), ["target".into()]);
    each_selector(&rows, |tests, expect, blocks_max| {
        let lookup =
            |part: IndexPart| (part.number, parts.decode_lookup(part.number, &cut(&object, &part.range)).unwrap());
        let block =
            |part: IndexPart| (part.number, parts.decode_block(part.number, &cut(&object, &part.range)).unwrap());
        let lookups: Vec<_> = parts.lookups(tests).into_iter().map(lookup).collect();
        let blocks = parts.blocks(tests, &lookups).unwrap();
        assert!(blocks.len() <= blocks_max, "{} blocks for {:?}", blocks.len(), tests[0].values);

        let index = head.with_streams(parts.assemble(blocks.into_iter().map(block))).unwrap();
        let times = TimeSet::union([(Timestamp::MIN, Timestamp::MAX)]);
        let plan = plan_streams(&index, &index.streams().select(tests), &times, &Columns::ALL);
        assert!(read_pages(&object, &plan).iter().eq(expect), "{:?}", tests[0].values);
    });
}

#[test]
fn a_summary_has_the_streams_and_the_counts_of_its_sections() {
    let summary = Summary::decode(&Bytes::from_static(SUMMARY)).unwrap();
    let sections = Section::all(STREAMS);
    let mut spans: Vec<_> = sections.iter().map(|section| SectionSpan::of("seg/streams", &section.entry)).collect();
    spans.sort_unstable();
    assert_eq!(summary.sections(), spans);
    let second = |number: i64| Timestamp(sections[0].entry.key.window_start.0 + number * 1_000_000_000);
    assert_eq!(summary.inexact().ranges(), [(second(1), second(2))]);
    assert_eq!(summary.metadata_keys(), ["detected_level".into(), "target".into()]);

    let rows: Vec<Row> = sections.iter().flat_map(|section| section.rows.clone()).collect();
    let mut counts: BTreeMap<Labels, u64> = BTreeMap::new();
    rows.iter().for_each(|row| *counts.entry(row.labels.clone()).or_default() += 1);
    assert!(summary.streams().iter().map(|stream| (stream.labels(), stream.rows)).eq(counts));
    for resolution in [Resolution::StreamHours, Resolution::ServiceMinutes] {
        check_cells(&summary.histogram(resolution).unwrap().unwrap(), summary.streams(), &rows, resolution);
    }
    each_selector(&sections[0].rows, |tests, expect, _| {
        let streams = summary.streams_for(tests).unwrap();
        let found: Vec<Labels> = streams.of(&streams.select(tests)).map(|stream| stream.labels()).collect();
        assert!(found.iter().eq(expect.iter().map(|row| &row.labels)), "{:?}", tests[0].values);
    });
}
