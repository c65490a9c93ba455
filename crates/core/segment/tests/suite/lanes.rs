//! The container of format 2: groups, lanes and runs of minutes.

use std::{assert_matches, collections::BTreeSet, ops::Range};

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{SegmentFormat, Timestamp, varint::Reader};
use skald_segment::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::*;

const MINUTE: i64 = Histogram::INTERVAL_NS;

/// Returns `count` rows in two streams, each with about a hundred rows a minute.
fn requests(count: usize) -> Vec<Row> {
    let request = |i: usize| {
        let hash = xxh3_64(&i.to_le_bytes());
        let line =
            format!(r#"{{"status":{},"took":{},"id":"{hash:016x}"}}"#, [200, 404, 500][hash as usize % 3], hash % 9973);
        // Every hundredth row is the last instant of its minute.
        let jitter = if i.is_multiple_of(100) { 0 } else { (hash % 500_000_000) as i64 };
        let time = (i % (count / 2)) as i64 * (MINUTE / 100) + jitter;
        let level = ["info", "error"][(hash >> 9) as usize % 2];
        Row {
            metadata: vec![("detected_level".into(), level.into())],
            ..row(["a", "b"][2 * i / count], time, hash % 5, &line)
        }
    };
    (0..count).map(request).collect()
}

fn section(rows: &[Row], level: Level, page_bytes: usize) -> Bytes {
    let options = WriterOptions { page_bytes, ..WriterOptions::complete(true) };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key("fake"), level, 1, sources()).unwrap();
    writer.push(&to_rows(rows)).unwrap();
    writer.finish(None).unwrap().0.into()
}

fn pages(object: &Bytes, times: Range<i64>, columns: &Columns) -> Vec<PageRead> {
    let index = index(object, &directory(object).sections[0]);
    plan_read(&index, &|_| true, Timestamp(times.start), Timestamp(times.end), columns).pages
}

fn fetch(object: &Bytes, page: &PageRead) -> Vec<Bytes> {
    page.ranges.iter().map(|range| cut(object, range)).collect()
}

/// Returns the numbers of the `pages` that cannot be read from `object`. The others must have their rows.
fn unreadable(object: &Bytes, pages: &[(PageRead, Vec<Row>)]) -> BTreeSet<u32> {
    let is_lost = |(page, rows): &&(PageRead, Vec<Row>)| {
        page.decode(&fetch(object, page)).map(|found| assert_eq!(from_rows(&found), *rows)).is_err()
    };
    pages.iter().filter(is_lost).map(|(page, _)| page.page).collect()
}

fn pages_with_rows(object: &Bytes) -> Vec<(PageRead, Vec<Row>)> {
    let with_rows = |page: PageRead| {
        let rows = from_rows(&page.decode(&fetch(object, &page)).unwrap());
        (page, rows)
    };
    pages(object, i64::MIN..i64::MAX, &Columns::ALL).into_iter().map(with_rows).collect()
}

/// Returns the bytes and the pages of each group, which are consecutive pages whose chunks are interleaved.
fn groups(object: &Bytes) -> Vec<(Range<u64>, Range<u32>)> {
    let mut groups: Vec<(Range<u64>, Range<u32>)> = Vec::new();
    for page in pages(object, i64::MIN..i64::MAX, &Columns::ALL) {
        let span = page.ranges[0].start..page.ranges.last().unwrap().end;
        match groups.last_mut() {
            Some((bytes, pages)) if span.start < bytes.end => {
                (bytes.end, pages.end) = (bytes.end.max(span.end), page.page + 1)
            }
            _ => groups.push((span, page.page..page.page + 1)),
        }
    }
    groups
}

fn count_stretches(mut ranges: Vec<Range<u64>>) -> usize {
    ranges.sort_by_key(|range| range.start);
    ranges.chunk_by(|a, b| a.end == b.start).count()
}

#[test]
fn a_column_takes_one_request_for_each_group() {
    let rows = requests(40_000);
    let object = section(&rows, Level::FOLDED, 16 << 10);
    assert_eq!(read_all(&object), rows);
    let index = index(&object, &directory(&object).sections[0]);
    let groups = groups(&object).len();
    assert!(groups > 1 && index.pages().len() > 20 * groups, "{} pages in {groups} groups", index.pages().len());
    let chunks = || index.pages().iter().flat_map(|page| &page.chunks);
    for column in [Column::Timestamps, Column::MINUTES, Column::Metadata(0)] {
        let of_column = chunks().filter(|chunk| chunk.column == column);
        let ranges = of_column.map(|chunk| chunk.offset..chunk.offset + chunk.stored_len).collect();
        assert_eq!(count_stretches(ranges), groups, "{column}");
    }
    // The three fields, in the order of their widths.
    let of_pages = |pages: Range<usize>| {
        let chunks = index.pages()[pages].iter().flat_map(|page| &page.chunks);
        let payloads = chunks.filter(|chunk| matches!(chunk.column, Column::Payload(_)));
        count_stretches(payloads.map(|chunk| chunk.offset..chunk.offset + chunk.stored_len).collect())
    };
    assert!((3..=4).contains(&of_pages(1..11)), "{} lanes", of_pages(1..11));
}

#[test]
fn pages_of_a_flushed_section_take_three_requests() {
    let object = section(&requests(8000), Level::FLUSHED, 16 << 10);
    let index = index(&object, &directory(&object).sections[0]);
    let (_, first) = groups(&object).remove(0);
    assert!(first.len() > 3 && first.len() < index.pages().len(), "{first:?}");
    let chunks = index.pages()[1..3].iter().flat_map(|page| &page.chunks);
    assert_eq!(count_stretches(chunks.map(|chunk| chunk.offset..chunk.offset + chunk.stored_len).collect()), 3);
}

#[test]
fn the_open_group_counts_as_written_and_is_all_that_is_held() {
    const PAGE_BYTES: usize = 4 << 10;
    let mut file = Vec::new();
    let options = WriterOptions { page_bytes: PAGE_BYTES, ..WriterOptions::complete(true) };
    let mut writer = ObjectWriter::new(&mut file, options).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    let mut sizes = Vec::new();
    for rows in requests(20_000).chunks(500) {
        writer.push(&to_rows(rows)).unwrap();
        sizes.push(writer.bytes_written());
    }
    drop(writer);
    assert!(sizes.is_sorted_by(|a, b| a < b), "{sizes:?}");
    let held = sizes.last().unwrap() - file.len() as u64;
    assert!(file.len() > 32 * PAGE_BYTES && (1..16 * PAGE_BYTES as u64).contains(&held), "{held} of {sizes:?}");
}

#[test]
fn the_estimate_of_an_object_includes_the_labels_of_many_streams() {
    let mut rows = skald_model::RowsBuilder::new();
    for pod in 0..2000u128 {
        let name = format!("{pod:04}-{:032x}", pod.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
        let labels = skald_model::Labels::from_pairs([("pod", name)]);
        rows.push(&labels, key("fake").window_start, 0, b"", None::<(&str, &[u8])>);
    }
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    writer.push(&rows.finish()).unwrap();
    let while_open = writer.object_bytes();
    assert!(writer.is_full(2000 * 32) && !writer.is_full(while_open + 1), "{while_open}");
    writer.end_section().unwrap();
    let (pages, when_ended) = (writer.bytes_written(), writer.object_bytes());
    let (object, directory) = writer.finish(None).unwrap();
    let size = object.len() as u64;
    assert!(pages * 10 < size && size <= while_open, "{pages} {size} {while_open}");
    assert_eq!(directory.sections[0].index.end, when_ended, "only the directory is left out");
}

#[test]
fn a_bad_byte_of_the_data_loses_at_most_one_page() {
    for level in [Level::FOLDED, Level::FLUSHED] {
        let object = section(&requests(400), level, 4 << 10);
        let pages = pages_with_rows(&object);
        let mut harmless = 0;
        for at in directory(&object).sections[0].data.clone().step_by(7) {
            let mut damaged = object.to_vec();
            damaged[at as usize] ^= 0x20;
            let damaged = Bytes::from(damaged);
            let holder =
                pages.iter().map(|(page, _)| page).find(|page| page.ranges.iter().any(|range| range.contains(&at)));
            assert_eq!(unreadable(&damaged, &pages), holder.iter().map(|page| page.page).collect(), "byte {at}");
            assert_eq!(verify(&damaged).faults.len(), 1, "byte {at}");
            harmless += usize::from(holder.is_none());
        }
        assert!(pages.len() > 3 && harmless > 0);
    }
}

#[test]
fn a_bad_range_loses_only_its_groups() {
    let object = section(&requests(12_000), Level::FOLDED, 2 << 10);
    let (pages, groups) = (pages_with_rows(&object), groups(&object));
    assert!(groups.len() > 3, "{groups:?}");
    let border = groups[1].0.end;
    for range in [groups[0].0.clone(), border - 900..border, border - 900..border + 900, border + 3000..border + 9000] {
        let mut damaged = object.to_vec();
        damaged[range.start as usize..range.end as usize].iter_mut().for_each(|byte| *byte = !*byte);
        let lost = unreadable(&damaged.into(), &pages);
        let hit = groups.iter().filter(|(bytes, _)| bytes.start < range.end && range.start < bytes.end);
        let allowed: BTreeSet<u32> = hit.flat_map(|(_, pages)| pages.clone()).collect();
        assert!(!lost.is_empty() && lost.is_subset(&allowed), "{range:?}: {lost:?}");
    }
}

/// Skald 0.6.1 takes another version byte for damage, and so any fault that it meets before an unknown mandatory block.
#[test]
fn earlier_releases_meet_an_unknown_block_first() {
    let object = section(&requests(400), Level::FOLDED, 4 << 10);
    let entry = directory(&object).sections.remove(0);
    assert!(object.starts_with(b"SKLDSEG\x01") && object.ends_with(b"SKLDEND\x01") && entry.encode()[0] == 1);
    let region = cut(&object, &entry.index);
    let mut reader = Reader::new(&region);
    assert_eq!(reader.u8(), Some(1));
    let mut blocks = Vec::new();
    for _ in 0..reader.count().unwrap() {
        let (tag, _codec, stored_len, _raw_len) = (reader.u64(), reader.u8(), reader.usize(), reader.u64());
        reader.take(4).unwrap();
        blocks.push((tag.unwrap(), stored_len.unwrap()));
    }
    let checksum = crc32fast::hash(&region[..reader.position()]).to_le_bytes();
    assert_eq!(reader.take(4), Some(&checksum[..]));
    assert_eq!((blocks[0].0, blocks.iter().map(|(_, len)| len).sum()), (4, reader.remaining()));
    assert_eq!(format_of(&region[..FORMAT_BYTES as usize]), Ok(SegmentFormat::V2));
}

#[test]
fn a_folded_section_of_format_1_is_not_copied() {
    let object = Bytes::from_static(include_bytes!("../samples/format-1-text.seg"));
    let entry = directory(&object).sections.remove(0);
    let (data, index) = (cut(&object, &entry.data), cut(&object, &entry.index));
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    assert_matches!(writer.copy_section(entry, &data, &index), Err(WriteError::OtherFormat));
}

const NO_LINES: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::All, arrivals: false };

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(60)))]

    #[test]
    fn counting_by_minutes_selects_the_same_rows(from in -1..6i64, len in 1..7i64, shifts in [0..3usize, 0..3usize]) {
        let object = section(&requests(1000), Level::FOLDED, 16 << 10);
        let [early, late] = shifts.map(|shift| [1, 0, MINUTE / 3][shift]);
        for page in pages(&object, from * MINUTE + early..(from + len) * MINUTE + late, &NO_LINES) {
            let [(counted, counted_bytes), (exact, exact_bytes)] =
                [Precision::Minute, Precision::Exact].map(|precision| row_times(&object, &page, precision));
            prop_assert!(counted_bytes < exact_bytes || shifts != [0, 0] || page.size().0 < 100);
            let minutes = |times: Vec<i64>| times.into_iter().map(|time| Histogram::minute(Timestamp(time))).collect::<Vec<_>>();
            prop_assert_eq!(minutes(counted), minutes(exact));
        }
    }
}

#[test]
fn short_runs_of_minutes_are_not_stored() {
    let rows: Vec<Row> = (0..500).map(|i| row("a", i * 50_000_000_007, 0, "x")).collect();
    let object = section(&rows, Level::FOLDED, 1 << 20);
    let page = pages(&object, i64::MIN..i64::MAX, &NO_LINES).remove(0);
    assert_eq!(row_times(&object, &page, Precision::Minute), row_times(&object, &page, Precision::Exact));
}

#[test]
fn empty_lines_take_no_range() {
    let rows: Vec<Row> = requests(400).into_iter().map(|row| Row { line: Vec::new(), ..row }).collect();
    let columns = Columns { metadata: MetadataSelection::None, ..Columns::ALL };
    for level in [Level::FOLDED, Level::FLUSHED] {
        let object = section(&rows, level, 1 << 10);
        let pages = pages(&object, i64::MIN..i64::MAX, &columns);
        assert!(pages.iter().flat_map(|page| &page.ranges).all(|range| !range.is_empty()));
        let found: usize = pages.iter().map(|page| page.decode(&fetch(&object, page)).unwrap().len()).sum();
        assert_eq!(found, rows.len());
    }
}
