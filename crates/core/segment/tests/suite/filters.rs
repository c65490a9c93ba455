//! Tests of the text filters on whole objects: planning, fetching, evaluation and corruption.

use bytes::Bytes;
use skald_model::{Labels, LineCondition, Rows, RowsBuilder, Timestamp};
use skald_segment::*;

use crate::support::*;

/// Returns a word that occurs only in this page's lines.
fn word(page: u64) -> String {
    (0..6).map(|i| char::from(b'g' + (page * 7 + i * page) as u8 % 13)).collect()
}

fn id(row: u64) -> String {
    let mixed = |x: u64| {
        let x = (x ^ x >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let x = (x ^ x >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        x ^ x >> 31
    };
    format!("{:016x}{:016x}", mixed(2 * row + 1), mixed(2 * row + 2))
}

const PAGES: u64 = 12;
const ROWS: u64 = 300;

/// Writes pages of about 300 lines, each page with its own word.
fn sample(text_filters: TextFilters) -> Bytes {
    let labels = Labels::from_pairs([("app", "a")]);
    let page = |page: u64| -> Rows {
        let mut builder = RowsBuilder::new();
        for row in page * ROWS..(page + 1) * ROWS {
            let line = format!("level=info event={} trace_id={} took={}ms padding", word(page), id(row), row % 77);
            builder.push(&labels, Timestamp(row as i64), row, line.as_bytes(), []);
        }
        builder.finish()
    };
    let pages: Vec<Rows> = (0..PAGES).map(page).collect();
    // Line lengths differ only by one number's digits, so pages end at or near the ends of the batches.
    let page_bytes = pages.iter().map(|rows| rows.lines.buffer().len()).max().unwrap();
    write(&pages, WriterOptions { page_bytes, text_filters, ..WriterOptions::default() })
}

/// Returns the numbers of the pages that pass, the filter bytes read, and the number of faults.
fn probe(object: &Bytes, condition: &LineCondition) -> Option<(Vec<usize>, u64, usize)> {
    let entry = &directory(object).sections[0];
    let index = index(object, entry);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let plan = FilterPlan::new(&index, condition, &pages)?;
    assert!(plan.ranges.windows(2).all(|w| w[0].end < w[1].start), "ranges ascend: {:?}", plan.ranges);
    assert!(plan.ranges.iter().all(|r| entry.data.start <= r.start && r.end <= entry.data.end));
    let fetched: Vec<Bytes> = plan.ranges.iter().map(|r| cut(object, r)).collect();
    let answer = plan.evaluate(&fetched);
    assert_eq!(answer.passes.len(), pages.len());
    Some(((0..pages.len()).filter(|&i| answer.passes[i]).collect(), plan.bytes(), answer.faults.len()))
}

fn literal(text: &str) -> LineCondition {
    LineCondition::literal(text.as_bytes())
}

#[test]
fn conditions_find_their_pages() {
    let object = sample(TextFilters::Full);
    let mut passed = 0;
    for page in 0..PAGES as usize {
        let found = |condition: &LineCondition| probe(&object, condition).unwrap().0;
        // Use a middle row, because a row at the boundary may be in the next page.
        let needle = id(page as u64 * ROWS + ROWS / 2);
        for condition in [literal(&needle), literal(&needle[5..29]), literal(&word(page as u64)).and(literal("level="))]
        {
            let found = found(&condition);
            assert!(found.contains(&page), "{condition} is on page {page}, passed {found:?}");
            passed += found.len();
        }
        let two = LineCondition::any([literal(&word(page as u64)), literal(&needle)]);
        assert!(found(&two).contains(&page));
        assert_eq!(found(&two.and(literal("nowhere"))), [0; 0]);
    }
    assert!(passed < 2 * 3 * PAGES as usize, "{passed} pages passed for {} conditions", 3 * PAGES);
    for maybe in ["", "abc", "k", "7", "12345"] {
        assert_eq!(probe(&object, &literal(maybe)), None, "{maybe:?} proves nothing");
    }
    let either = LineCondition::any([literal("event"), literal("7")]);
    assert_eq!(probe(&object, &either), None, "an alternative that proves nothing spoils the others");
}

#[test]
fn words_alone_find_words_and_let_identifiers_pass() {
    let object = sample(TextFilters::Words);
    let (found, bytes, _) = probe(&object, &literal(&word(3))).unwrap();
    assert!(found.contains(&3) && found.len() <= 2, "{found:?}");
    let (all, more, _) = probe(&sample(TextFilters::Full), &literal(&word(3))).unwrap();
    assert_eq!((all, more), (found, bytes), "identifiers beside them change nothing");
    assert_eq!(probe(&sample(TextFilters::None), &literal(&word(3))), None);
}

#[test]
fn damaged_filters_let_pages_pass_and_are_reported() {
    let object = sample(TextFilters::Full);
    let entry = directory(&object).sections[0].clone();
    let whole = verify(&object);
    assert!(whole.faults.is_empty(), "{whole:?}");
    let wanted = literal(&id(700));
    let (found, ..) = probe(&object, &wanted).unwrap();
    // The filters are at the end of the data, and the identifiers tables come last.
    for at in (entry.data.end - 2000..entry.data.end).step_by(61) {
        let mut damaged = object.to_vec();
        damaged[at as usize] ^= 1;
        let damaged = Bytes::from(damaged);
        let report = verify(&damaged);
        let [fault] = &report.faults[..] else { panic!("byte {at}: {:?}", report.faults) };
        assert_eq!((report.rows, fault.fault), (whole.rows, Fault::Checksum));
        assert!(fault.location.part.starts_with("identifiers filter stripe"), "{fault}");
        assert!(fault.location.offset <= at);
        let (passed, _, faults) = probe(&damaged, &wanted).unwrap();
        assert!(found.iter().all(|page| passed.contains(page)));
        assert!(faults <= 1);
    }
    // Corrupt the filters' block.
    let mut damaged = object.to_vec();
    damaged[block_end(&object, &entry, 131) - 3] ^= 1;
    let damaged = Bytes::from(damaged);
    let report = verify(&damaged);
    assert_eq!((report.rows, report.faults.len()), (whole.rows, 1), "{report:?}");
    assert_eq!(probe(&damaged, &wanted), None);
}

/// Each part of a query looks up a subset of the pages. The bytes that one part fetches must serve the others.
#[test]
fn subsets_of_pages_fetch_the_same_ranges() {
    let object = sample(TextFilters::Full);
    let index = index(&object, &directory(&object).sections[0]);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    for needle in [id(700), word(3)] {
        let ranges = |pages: &[PageRead]| FilterPlan::new(&index, &literal(&needle), pages).unwrap().ranges;
        let (first, second) = pages.split_at(pages.len() / 2);
        assert_eq!((ranges(first), ranges(second)), (ranges(&pages), ranges(&pages)), "{needle}");
    }
}

#[test]
fn a_few_pages_are_looked_up_although_the_tables_of_others_are_spread_over_all_stripes() {
    // The first stream has large tables. Those of the second have ever more keys, from next to none on.
    let line = |n: u64| if n < 100_000 || n % 1000 < (n - 100_000) / 300 { id(n) } else { "-".repeat(32) };
    let rows: Vec<Row> =
        (0..160_000).map(|n| row(if n < 100_000 { "a" } else { "b" }, n as i64, 0, &line(n))).collect();
    let options = WriterOptions { page_bytes: 32_000, text_filters: TextFilters::Full, ..WriterOptions::default() };
    let object = write(&[to_rows(&rows)], options);
    let index = index(&object, &directory(&object).sections[0]);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let bytes = |pages: &[PageRead]| FilterPlan::new(&index, &literal("471108"), pages).map(|plan| plan.bytes());
    let (of_few, of_all) = (bytes(&pages[..3]), bytes(&pages));
    assert!(of_few.is_some() && of_few < of_all, "{of_few:?} {of_all:?}");
}

/// Block 130 has a superset of the word keys of block 131, so the same lookups work in both.
#[test]
fn filters_of_block_130_are_read() {
    let object = sample(TextFilters::Full);
    let entry = directory(&object).sections[0].clone();
    let region = entry.index.start as usize..entry.index.end as usize;
    let mut reader = skald_model::varint::Reader::new(&object[region.clone()]);
    let mut tag_at = None;
    reader.take(1).unwrap();
    for _ in 0..reader.u64().unwrap() {
        let at = reader.position();
        if reader.u64() == Some(131) {
            tag_at = Some(at);
        }
        reader.take(1).unwrap();
        reader.u64().and(reader.u64()).unwrap();
        reader.take(4).unwrap();
    }
    let header_len = reader.position();
    let mut before = object.to_vec();
    let index = &mut before[region];
    index[tag_at.unwrap()] -= 1;
    let crc = crc32fast::hash(&index[..header_len]);
    index[header_len..header_len + 4].copy_from_slice(&crc.to_le_bytes());
    let wanted = literal(&id(700));
    assert!(probe(&object, &wanted).is_some());
    assert_eq!(probe(&before.into(), &wanted), probe(&object, &wanted));
}

#[test]
fn fewer_bytes_than_planned_let_pages_pass() {
    let object = sample(TextFilters::Full);
    let entry = &directory(&object).sections[0];
    let index = index(&object, entry);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let plan = FilterPlan::new(&index, &literal("nowhere"), &pages).unwrap();
    let answer = plan.evaluate(&[]);
    assert!(answer.passes.iter().all(|&passes| passes) && !answer.faults.is_empty());
}
