//! Tests of the filter of metadata values on whole objects.

use bytes::Bytes;
use skald_model::{LineCondition, Timestamp};
use skald_segment::*;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::support::*;

const PAGES: usize = 12;
const ROWS: usize = 4000;

fn trace(number: usize) -> String {
    format!("{:032x}", xxh3_128(&number.to_le_bytes()))
}

/// Writes pages of [`ROWS`] rows with the metadata key `id`.
fn object(text_filters: TextFilters, id: impl Fn(usize) -> String) -> Bytes {
    let line = "a line without any of the identifiers, and longer than these";
    let one = |i: usize| Row { metadata: vec![("id".into(), id(i).into())], ..row("a", i as i64, 0, line) };
    let rows: Vec<Row> = (0..PAGES * ROWS).map(one).collect();
    let page_bytes = ROWS * line.len();
    write(&[to_rows(&rows)], WriterOptions { page_bytes, text_filters, codec: Codec::None, ..WriterOptions::default() })
}

fn plan(object: &Bytes, value: &str) -> Option<FilterPlan> {
    let index = index(object, &directory(object).sections[0]);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    FilterPlan::with_values(&index, &LineCondition::Always, &[("id", value)], &pages)
}

fn passing(object: &Bytes, value: &str) -> Vec<usize> {
    let Some(plan) = plan(object, value) else { return (0..PAGES).collect() };
    assert!(plan.ranges.iter().all(|range| plan.area.start <= range.start && range.end <= plan.area.end));
    let answer = plan.evaluate(&plan.ranges.iter().map(|range| cut(object, range)).collect::<Vec<_>>());
    (0..PAGES).filter(|&page| answer.passes[page]).collect()
}

#[test]
fn identifiers_of_every_encoding_find_their_page() {
    let encodings: [&dyn Fn(usize) -> String; 4] =
        [&trace, &|i| trace(i / 100), &|i| format!("Req/{i}/{}", &trace(i)[..9]), &|i| {
            (xxh3_64(&i.to_le_bytes()) >> 2).to_string()
        }];
    for id in encodings {
        let object = object(TextFilters::Full, id);
        let mut false_positives = 0;
        for i in (0..PAGES * ROWS).step_by(7) {
            let pages = passing(&object, &id(i));
            assert!(pages.contains(&(i / ROWS)), "{}", id(i));
            false_positives += pages.len() - 1;
        }
        assert!(false_positives <= 30, "{false_positives} of 75 000 pages for values like {}", id(0));
        assert_eq!(verify(&object).faults, []);
    }
}

#[test]
fn values_outside_the_table_prune_nothing() {
    let clock = |i: usize| (1_700_000_000_000 + i).to_string();
    let mixed = object(TextFilters::Full, |i| match i / ROWS {
        3 => clock(i),
        4 => "none".to_owned(),
        _ => trace(i),
    });
    assert_eq!(passing(&mixed, &clock(3 * ROWS)), [3]);
    assert_eq!(passing(&mixed, &trace(0)), [0, 3]);
    assert_eq!(passing(&mixed, "none").len(), PAGES);
    // Text filters without a values table, as in objects of earlier versions.
    assert_eq!(passing(&object(TextFilters::Words, trace), &trace(0)).len(), PAGES);
}

#[test]
fn only_identifiers_take_room() {
    let bytes = |object: Bytes| -> u64 {
        let index = index(&object, &directory(&object).sections[0]);
        let chunks = index.pages().iter().flat_map(|page| &page.chunks);
        chunks.filter(|chunk| chunk.column == Column::VALUE_FILTER).map(|chunk| chunk.stored_len).sum()
    };
    assert_eq!(bytes(object(TextFilters::Full, |i| ["info", "critical"][i % 2].to_owned())), 0);
    let each = bytes(object(TextFilters::Full, trace)) as f64 / (PAGES * ROWS) as f64;
    assert!((2.0..2.5).contains(&each), "{each}");
}

#[test]
fn a_damaged_stripe_is_reported_and_prunes_nothing() {
    let whole = object(TextFilters::Full, trace);
    let mut damaged = whole.to_vec();
    for range in plan(&whole, &trace(5)).unwrap().ranges {
        damaged[range.start as usize..range.end as usize].fill(0x5a);
    }
    let damaged = Bytes::from(damaged);
    assert_eq!(passing(&damaged, &trace(5)).len(), PAGES);
    let found = verify(&damaged);
    assert!(found.faults[0].to_string().contains("values filter stripe"), "{:?}", found.faults);
    assert_eq!(found.rows as usize, PAGES * ROWS);
}
