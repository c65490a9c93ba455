//! Tests of pages of text, and of the stored pages of format 1.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{
    Excerpt, FieldReader, Labels, LineCondition, LineKind, LineShape, MetadataUse, QueryProfile, Rows, ShapeUse,
    TimeSet, Timestamp,
};
use skald_segment::*;

use crate::support::*;

/// 6000 [`structured_rows`] in six pages of columns.
const PAGES: Bytes = Bytes::from_static(include_bytes!("../samples/format-1-pages.seg"));
/// 3000 of them in one page.
const PAGE: Bytes = Bytes::from_static(include_bytes!("../samples/format-1-page.seg"));
/// The rows of [`PAGES`] as text.
const TEXT: Bytes = Bytes::from_static(include_bytes!("../samples/format-1-text.seg"));

fn folded(batches: &[Rows], page_bytes: usize, fields: bool) -> Bytes {
    let options = WriterOptions { page_bytes, ..WriterOptions::complete(fields) };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    batches.iter().for_each(|rows| writer.push(rows).unwrap());
    writer.finish(None).unwrap().0.into()
}

fn draft(rows: &[Row]) -> Bytes {
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::complete(true)).unwrap();
    writer.begin_draft(key("fake"), 1, sources()).unwrap();
    writer.push(&to_rows(rows)).unwrap();
    writer.finish(Some(commit())).unwrap().0.into()
}

/// Returns typical service logs: JSON with optional keys, `logfmt`, and an occasional other line.
fn structured_rows(count: usize) -> Vec<Row> {
    let line = |i: usize| match (i / 200 % 2, i % 37) {
        (_, 36) => format!("panic: index {i} out of range"),
        (0, _) if i.is_multiple_of(3) => format!(r#"{{"status":{},"path":"/a/{}"}}"#, 200 + i % 5 * 100, i * 7 % 13),
        (0, _) => format!(r#"{{"status":200,"took":0.{:03},"path":"/b"}}"#, i % 1000),
        _ => format!("level=info msg=\"request {}\" took={}ms", i * i, i * 31 % 997),
    };
    let row = |i: usize| Row {
        labels: Labels::from_pairs([("app", ["a", "b"][i * 2 / count]), ("service_name", "x")]),
        timestamp: 1_700_000_000_000_000_000 + i as i64 * 1_000_007,
        arrival: i as u64,
        line: line(i).into_bytes(),
        metadata: if i.is_multiple_of(5) { vec![("trace_id".into(), format!("{i:08x}").into_bytes())] } else { vec![] },
    };
    (0..count).map(row).collect()
}

fn columnar_pages(object: &Bytes) -> usize {
    let index = index(object, &directory(object).sections[0]);
    index.pages().iter().filter(|page| page.chunks.iter().any(|chunk| chunk.column == Column::Fields)).count()
}

#[test]
fn columns_and_text_give_the_same_rows() {
    let rows = structured_rows(6000);
    let [columns, text] = [PAGES, TEXT];
    let pages = index(&columns, &directory(&columns).sections[0]).pages().len();
    assert!(pages > 5 && columnar_pages(&columns) == pages, "{} of {pages}", columnar_pages(&columns));
    assert_eq!(columnar_pages(&text), 0);
    assert!(verify(&columns).faults.is_empty());
    assert_eq!(verify(&text).faults, []);
    assert!(read_all(&columns) == rows && read_all(&text) == rows);
    let (from, to) = (rows[700].timestamp, rows[3500].timestamp);
    for lines in [LineSelection::Whole, LineSelection::Lengths, LineSelection::None] {
        let wanted = Columns { lines, metadata: MetadataSelection::All, arrivals: false };
        for app in ["a", "b"] {
            let matches = |labels: &Labels| labels.get("app") == Some(app);
            let read = |object| read(object, 0, &matches, from, to, &wanted);
            assert_eq!(read(&columns), read(&text), "{lines:?} of {app}");
        }
    }
}

#[test]
fn absent_literals_skip_the_page() {
    let object = PAGE;
    let index = index(&object, &directory(&object).sections[0]);
    let all = index.streams().all();
    let times = TimeSet::union([(Timestamp::MIN, Timestamp::MAX)]);
    let page = plan_streams(&index, &all, &times, &Columns::ALL).pages.remove(0);
    let found = |text: &str| !matching(&object, &page, &LineCondition::literal(text.as_bytes())).rows.is_empty();
    assert!(found(r#""took":0.001,"#) && found("panic: ") && !found("segfault"));
}

#[test]
fn a_search_of_text_restores_only_the_lines_that_it_finds() {
    // In the first, numbers run from the end of one line into the next. The second has nothing to extract.
    let lines: [fn(u64, &str) -> String; 2] = [
        |i, state| {
            format!("{} job {:016x} is {state}\tafter {}", i * 7919 % 613, i.wrapping_mul(0x9e37_79b9_7f4a_7c15), i * i)
        },
        |i, state| format!("the job is {state}{}", "!".repeat(i as usize % 9)),
    ];
    for line in lines {
        let mut rows = Vec::new();
        for (app, first) in [("a", 0), ("b", 1000), ("c", 2000)] {
            rows.extend(
                (0..1000).map(|i| row(app, i, 0, &line(first + i as u64, if i % 50 == 0 { "Stuck" } else { "well" }))),
            );
        }
        let object = folded(&[to_rows(&rows)], 1 << 20, false);
        let index = index(&object, &directory(&object).sections[0]);
        let times = TimeSet::union([(Timestamp(100), Timestamp(901))]);
        let page = plan_streams(&index, &[0, 2].into_iter().collect(), &times, &Columns::ALL).pages.remove(0);
        let fetched: Vec<Bytes> = page.ranges.iter().map(|range| cut(&object, range)).collect();
        let (stuck, others): (Vec<_>, Vec<_>) =
            from_rows(&page.decode(&fetched).unwrap()).into_iter().partition(|row| row.timestamp % 50 == 0);

        for condition in [LineCondition::literal(*b"is Stuck"), LineCondition::literal_in_any_case(*b"sTUCK")] {
            let found = matching(&object, &page, &condition);
            assert_eq!(from_rows(&found.rows), stuck);
            assert_eq!(found.omitted_rows, 2 * (801 - 17));
            assert_eq!(found.omitted_bytes, others.iter().map(|row| row.line.len() as u64).sum::<u64>());
        }
    }
}

#[test]
fn prose_does_not_share_a_page_with_structured_lines() {
    let mut rows = Vec::new();
    for app in ["a", "b", "c"] {
        rows.extend((0..1009).map(|i| match app {
            "b" => row(app, i, 0, &format!("order {i} was sent{}", ", again".repeat(i as usize % 59))),
            _ => row(app, i, 0, &format!(r#"{{"order":{i},"total":{}}}"#, i * i % 977)),
        }));
    }
    let object = folded(&[to_rows(&rows)], 1 << 20, true);
    assert_eq!(index(&object, &directory(&object).sections[0]).pages().len(), 3);
    assert_eq!(read_all(&object), rows);
}

#[test]
fn a_large_page_ends_before_the_text_of_another_program() {
    let mut rows = Vec::new();
    for app in ["a", "b", "c"] {
        rows.extend((0..4000).map(|i| match app {
            "c" => row(app, i, 0, &format!("[{i}] the job has taken {} ms", i % 977)),
            _ => row(app, i, 0, &format!("{i} - the order {} is paid in full", i * i % 977)),
        }));
    }
    let object = folded(&[to_rows(&rows)], 1 << 20, true);
    let index = index(&object, &directory(&object).sections[0]);
    assert_eq!(index.pages().iter().map(|page| page.rows).collect::<Vec<_>>(), [8000, 4000]);
}

#[test]
fn only_structured_lines_get_small_flushed_pages() {
    let structured = structured_rows(60_000);
    let word = |bits: i64| (0..6).map(move |at| b'g' + (bits >> (4 * at) & 15) as u8).chain(*b" ");
    let words = |row: &Row| (1..7).flat_map(|factor| word(row.timestamp / factor)).collect();
    let prose: Vec<Row> = structured.iter().map(|row| Row { line: words(row), ..row.clone() }).collect();
    for (rows, expect) in [(structured, [1024, 256]), (prose, [1024, 1024])] {
        let object = draft(&rows);
        let index = index(&object, &directory(&object).sections[0]);
        assert_eq!([0, 1].map(|page| index.pages()[page].line_bytes >> 10), expect);
        assert!(read_all(&object) == rows);
    }
}

#[test]
fn damage_costs_its_page_and_is_named() {
    let object = PAGES;
    let chunk_of = |page: &PageMeta| page.chunks.iter().find(|chunk| chunk.column == Column::Fields).copied().unwrap();
    let entry = &directory(&object).sections[0];
    let chunk = chunk_of(&index(&object, entry).pages()[1]);
    let mut damaged = object.to_vec();
    damaged[(entry.data.start + chunk.offset + 5) as usize] ^= 1;
    let found = verify(&damaged.into());
    assert_eq!(found.pages + 1, verify(&object).pages);
    assert!(found.faults[0].to_string().contains("page 1 fields at byte"), "{}", found.faults[0]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(200)))]

    #[test]
    fn any_rows_come_back(rows in arbitrary_rows(120), page_bytes in 1usize..3000) {
        let sorted = reference_sort(rows);
        prop_assume!(!sorted.is_empty());
        let object = folded(&[to_rows(&sorted)], page_bytes, false);
        prop_assert_eq!(&read_all(&object), &sorted);
        prop_assert!(verify(&object).faults.is_empty());
    }
}

/// A query that reads the status of JSON lines, and nothing from other lines.
struct ByStatus(Arc<QueryProfile>);

impl FieldReader for ByStatus {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.0
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, name: &str) -> Option<MetadataUse> {
        (name == "app").then_some(MetadataUse::COMPARED)
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let mut excerpt = Excerpt::default();
        if shape.kind() == LineKind::Json {
            excerpt = Excerpt { slots: vec![0], before: vec![b"{\"status\":".to_vec()], after: b"}".to_vec() };
        }
        Some(Arc::new(ShapeUse { compared: excerpt.slots.clone(), excerpt: Some(excerpt), ..ShapeUse::default() }))
    }
}

#[test]
fn rows_are_grouped_by_one_column_without_fetching_the_others() {
    let rows = structured_rows(3000);
    let object = PAGE;
    let index = index(&object, &directory(&object).sections[0]);
    let (from, to) = (Timestamp(rows[100].timestamp), Timestamp(rows[2000].timestamp));
    let page = plan_read(&index, &|_| true, from, to, &Columns::ALL).pages.remove(0);
    let reader = ByStatus(Arc::new(QueryProfile { parses_lines: true, ..QueryProfile::default() }));
    let (grouped, bytes) = grouped(&object, &page, reader, Precision::Exact);
    assert!(bytes * 10 < page.bytes(), "{bytes} of {}", page.bytes());
    let status =
        |row: &Row| (row.labels.clone(), row.line.strip_prefix(b"{\"status\":").map(|rest| rest[..3].to_vec()));
    let examples = from_rows(&grouped.examples);
    assert!(
        grouped.groups.iter().map(|&group| status(&examples[group as usize])).eq(rows[100..2000].iter().map(status))
    );
    assert!(grouped.timestamps.iter().eq(rows[100..2000].iter().map(|row| &row.timestamp)));
    assert_eq!(examples.len(), 2 * 6, "five statuses and none, in two streams");
}

#[test]
fn flushed_structured_lines_come_back_and_stay_small() {
    for count in [1, 2, 129, 5000] {
        let mut rows = structured_rows(count);
        assert_eq!(read_all(&draft(&rows)), rows, "{count} rows");
        rows.iter_mut().for_each(|row| row.timestamp = 7);
        let rows = reference_sort(rows);
        assert_eq!(read_all(&draft(&rows)), rows, "{count} rows of one instant");
    }
    let rows = [to_rows(&structured_rows(5000))];
    let object = draft(&structured_rows(5000));
    let index = index(&object, &directory(&object).sections[0]);
    let lines = index.pages()[0].chunks.iter().find(|chunk| chunk.column == Column::Lines).unwrap();
    let thorough = zstd::bulk::compress(rows[0].lines.buffer(), 1).unwrap().len() as u64;
    assert_eq!(lines.raw_len, rows[0].lines.buffer().len() as u64);
    assert!(lines.stored_len * 4 <= thorough * 5, "{} bytes, and {thorough} at level 1", lines.stored_len);
}

#[test]
fn flushed_pages_extract_values_only_from_prose() {
    let id = |i: u64| format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&i.to_le_bytes()));
    let extracts = |line: &dyn Fn(u64) -> String| {
        let rows: Vec<Row> = (0..1000).map(|i| row("a", i as i64, 0, &line(i))).collect();
        let object = draft(&rows);
        assert_eq!(read_all(&object), rows);
        let index = index(&object, &directory(&object).sections[0]);
        index.pages()[0].chunks.iter().any(|chunk| chunk.column == Column::Identifiers)
    };
    assert!(!extracts(&|i| format!("msg=paid order={}", id(i))));
    let verbs = ["paid", "lost", "sent", "held", "split", "moved", "closed"];
    assert!(extracts(&|i| format!("order {} was {}", id(i), verbs[i as usize % 7])));
}
