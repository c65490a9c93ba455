//! Helpers that write and read whole objects and generate random rows.

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{
    CommitVector, FieldReader, GroupedRows, Labels, LineCondition, LogPosition, Rows, RowsBuilder, TenantId, Timestamp,
    Writer,
};
use skald_segment::*;

/// An owned row, for assertions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Row {
    pub(crate) labels: Labels,
    pub(crate) timestamp: i64,
    pub(crate) arrival: u64,
    pub(crate) line: Vec<u8>,
    pub(crate) metadata: Vec<(String, Vec<u8>)>,
}

pub(crate) fn row(app: &str, timestamp: i64, arrival: u64, line: &str) -> Row {
    Row { labels: Labels::from_pairs([("app", app)]), timestamp, arrival, line: line.into(), metadata: Vec::new() }
}

pub(crate) fn to_rows(rows: &[Row]) -> Rows {
    let mut builder = RowsBuilder::new();
    for row in rows {
        let metadata = row.metadata.iter().map(|(name, value)| (&**name, &**value));
        builder.push(&row.labels, Timestamp(row.timestamp), row.arrival, &row.line, metadata);
    }
    builder.finish()
}

pub(crate) fn from_rows(rows: &Rows) -> Vec<Row> {
    let one = |labels: &Labels, i: usize| Row {
        labels: labels.clone(),
        timestamp: rows.timestamps[i],
        arrival: rows.arrivals[i],
        line: rows.lines.get(i).to_vec(),
        metadata: rows.metadata.row(i).map(|(name, value)| (name.to_owned(), value.to_vec())).collect(),
    };
    rows.streams().flat_map(|(labels, range)| range.map(move |i| one(labels, i))).collect()
}

pub(crate) fn key(tenant: &str) -> SectionKey {
    SectionKey {
        shard: 0,
        tenant: TenantId::new(tenant).unwrap(),
        window_start: Timestamp(i64::MIN),
        window_len: u64::MAX,
    }
}

pub(crate) fn commit() -> CommitInfo {
    let position = LogPosition { writer: Writer::new("ing-0").unwrap(), seq: 3 };
    let receipts = vec![Receipt { distributor: "d-0".into(), batches: vec![1..=4, 9..=9] }];
    CommitInfo { position, flush_id: 7, row_hash: 0, receipts }
}

pub(crate) fn sources() -> CommitVector {
    [(Writer::new("ing-0").unwrap(), 3)].into_iter().collect()
}

/// Writes an object with one section of `batches`, which must be sorted.
pub(crate) fn write(batches: &[Rows], options: WriterOptions) -> Bytes {
    write_sections(&[("fake", batches)], options)
}

pub(crate) fn write_sections(sections: &[(&str, &[Rows])], options: WriterOptions) -> Bytes {
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    for (tenant, batches) in sections {
        writer.begin_section(key(tenant), Level::FLUSHED, 1, sources()).unwrap();
        batches.iter().for_each(|rows| writer.push(rows).unwrap());
    }
    writer.finish(Some(commit())).unwrap().0.into()
}

pub(crate) fn directory(object: &Bytes) -> Directory {
    match Directory::locate(object, object.len() as u64).unwrap() {
        DirectoryRead::Directory(directory) => directory,
        DirectoryRead::NeedMore(range) => panic!("{range:?} requested although the object is complete"),
    }
}

pub(crate) fn cut(object: &Bytes, range: &std::ops::Range<u64>) -> Bytes {
    object.slice(range.start as usize..range.end as usize)
}

pub(crate) fn index(object: &Bytes, entry: &SectionEntry) -> SectionIndex {
    SectionIndex::decode(entry, &cut(object, &entry.index)).unwrap()
}

/// Returns the tag of each block of a section's index, and its place in the object.
pub(crate) fn index_blocks(object: &Bytes, entry: &SectionEntry) -> Vec<(u64, std::ops::Range<u64>)> {
    let region = cut(object, &entry.index);
    let mut reader = skald_model::varint::Reader::new(&region[1..]);
    let mut lens = Vec::new();
    for _ in 0..reader.count().unwrap() {
        let (tag, _codec, stored_len, _raw_len) = (reader.u64(), reader.u8(), reader.u64(), reader.u64());
        reader.take(4).unwrap();
        lens.push((tag.unwrap(), stored_len.unwrap()));
    }
    let mut end = entry.index.end - lens.iter().map(|(_, len)| len).sum::<u64>();
    let place = |(tag, len)| {
        end += len;
        (tag, end - len..end)
    };
    lens.into_iter().map(place).collect()
}

/// Returns the end of the block with this `tag` in the object.
pub(crate) fn block_end(object: &Bytes, entry: &SectionEntry, tag: u64) -> usize {
    index_blocks(object, entry).into_iter().find(|block| block.0 == tag).unwrap().1.end as usize
}

/// Reads the selected rows of section `number`.
pub(crate) fn read(
    object: &Bytes,
    number: usize,
    wanted: &dyn Fn(&Labels) -> bool,
    from: i64,
    to: i64,
    columns: &Columns,
) -> Vec<Row> {
    let entry = &directory(object).sections[number];
    read_pages(object, &plan_read(&index(object, entry), wanted, Timestamp(from), Timestamp(to), columns))
}

/// Returns the answer of `page` from only the bytes that it asks for, and their number.
pub(crate) fn ask<Q: PageOperation>(object: &Bytes, page: &PageRead, mut operation: Q) -> (Q::Answer, u64) {
    let mut reader = PageReader::new(page.clone());
    let mut bytes = 0;
    // A path index and its copies can each add a round to those of the description and the columns.
    for _ in 0..if page.has_path_index() { 4 } else { 2 } {
        let Some(missing) = reader.missing_ranges(&mut operation).unwrap() else { break };
        let fetched: Vec<Bytes> = missing.ranges.iter().map(|range| cut(object, range)).collect();
        bytes += fetched.iter().map(|part| part.len() as u64).sum::<u64>();
        let is_all = missing.is_all;
        reader.supply(missing, &mut fetched.into_iter());
        if is_all {
            break;
        }
    }
    (reader.answer(&mut operation).expect("these rounds are enough"), bytes)
}

pub(crate) fn matching(object: &Bytes, page: &PageRead, condition: &LineCondition) -> Matching {
    ask(object, page, Lines { condition, among: None }).0
}

/// Returns the groups of a page with columns for one query, and the bytes that it asks for.
pub(crate) fn grouped(
    object: &Bytes,
    page: &PageRead,
    reader: impl FieldReader,
    precision: Precision,
) -> (GroupedRows, u64) {
    match ask(object, page, Groups { condition: &LineCondition::Always, readers: &mut [reader], precision }) {
        (Grouped::Groups(mut found), bytes) => (found.groups.remove(0), bytes),
        (Grouped::Rows(_), _) => panic!("the page has no columns"),
    }
}

/// Returns the times of the selected rows of `page`, and the bytes that they take.
pub(crate) fn row_times(object: &Bytes, page: &PageRead, precision: Precision) -> (Vec<i64>, u64) {
    let (found, bytes) = ask(object, page, Matches { condition: &LineCondition::Always, precision });
    (found.rows.timestamps().to_vec(), bytes)
}

pub(crate) fn read_pages(object: &Bytes, plan: &ReadPlan) -> Vec<Row> {
    let decode = |page: &PageRead| {
        let fetched: Vec<Bytes> = page.ranges.iter().map(|r| cut(object, r)).collect();
        let rows = from_rows(&page.decode(&fetched).unwrap());
        let (all, _) = ask(object, page, Matches { condition: &LineCondition::Always, precision: Precision::Exact });
        assert!(all.rows.timestamps().iter().eq(rows.iter().map(|row| &row.timestamp)));
        if let Some(row) = rows.last() {
            let found = matching(object, page, &LineCondition::literal(&*row.line));
            // Lines that cannot match the condition may be omitted.
            let has = |other: &&Row| memchr::memmem::find(&other.line, &row.line).is_some();
            let found = from_rows(&found.rows);
            assert!(found.iter().filter(has).eq(rows.iter().filter(has)), "{row:?} is denied");
        }
        assert!(rows.iter().all(|row| (page.span.0.0..=page.span.1.0).contains(&row.timestamp)), "{:?}", page.span);
        rows
    };
    plan.pages.iter().flat_map(decode).collect()
}

pub(crate) fn read_all(object: &Bytes) -> Vec<Row> {
    read(object, 0, &|_| true, i64::MIN, i64::MAX, &Columns::ALL)
}

/// Reference sort by (stream, timestamp, arrival, hash). Keeps the first of any duplicates.
pub(crate) fn reference_sort(mut rows: Vec<Row>) -> Vec<Row> {
    let hash = |row: &Row| to_rows(std::slice::from_ref(row)).row_hash(0);
    rows.sort_by_key(|r| (r.labels.clone(), r.timestamp, r.arrival, hash(r)));
    deduplicated(rows)
}

pub(crate) fn deduplicated(rows: Vec<Row>) -> Vec<Row> {
    let mut kept: Vec<Row> = Vec::new();
    for row in rows {
        let copy = |k: &&Row| {
            k.labels == row.labels && k.timestamp == row.timestamp && k.line == row.line && k.metadata == row.metadata
        };
        if !kept.iter().rev().take_while(|k| k.labels == row.labels && k.timestamp == row.timestamp).any(|k| copy(&k)) {
            kept.push(row);
        }
    }
    kept
}

/// Generates rows from few streams, timestamps and lines, so that duplicates and equal timestamps are common.
pub(crate) fn arbitrary_rows(max: usize) -> impl Strategy<Value = Vec<Row>> {
    prop::collection::vec(arbitrary_row(), 0..max)
}

fn arbitrary_row() -> impl Strategy<Value = Row> {
    let labels = prop::sample::select(vec![
        Labels::from_pairs([("app", "a")]),
        Labels::from_pairs([("app", "b"), ("service_name", "x")]),
        Labels::from_pairs([("pod", "p-1"), ("service_name", "b")]),
        Labels::from_pairs([("pod", "p-2"), ("service_name", "b")]),
        Labels::empty(),
    ]);
    let timestamp = prop_oneof![8 => 0..12i64, 2 => (0..5i64).prop_map(|s| s * 1_000_000_000), 1 => any::<i64>()];
    let line = prop_oneof![4 => prop::sample::select(vec!["", "x", "level=info done"]).prop_map(|l| l.as_bytes().to_vec()), 1 => prop::collection::vec(any::<u8>(), 0..40), 2 => "id=[0-9a-f]{32} x".prop_map(String::into_bytes)];
    let name = prop::sample::select(vec!["detected_level".to_owned(), "trace_id".to_owned(), "z".to_owned()]);
    let value = prop_oneof![
        3 => Just(b"info".to_vec()),
        1 => prop::collection::vec(any::<u8>(), 1..20),
        2 => "[0-9a-f]{32}".prop_map(String::into_bytes),
        1 => any::<i16>().prop_map(|n| n.to_string().into_bytes()),
    ];
    // More keys than get a dense column in memory.
    let rare = (0..200u8).prop_map(|key| format!("key_{key}"));
    let metadata = prop_oneof![
        8 => prop::collection::btree_map(name, value.clone(), 0..3),
        1 => prop::collection::btree_map(rare, value, 0..40),
    ];
    let metadata = metadata.prop_map(|m| m.into_iter().collect());
    (labels, timestamp, 0..6u64, line, metadata).prop_map(|(labels, timestamp, arrival, line, metadata)| Row {
        labels,
        timestamp,
        arrival,
        line,
        metadata,
    })
}
