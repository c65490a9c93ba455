//! Tests histograms against row-by-row counts, and the value ranges of pages.

use std::collections::BTreeMap;

use bytes::Bytes;
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};
use skald_segment::*;

use crate::support::*;

const MINUTE: i64 = Histogram::INTERVAL_NS;

/// Returns rows of `services` times `pods` streams over several minutes, some before the epoch.
fn sample(services: usize, pods: usize, rows: usize) -> Vec<Row> {
    let mut out = Vec::new();
    for service in 0..services {
        for pod in 0..pods {
            let labels = Labels::from_pairs([
                ("service_name", format!("s{service:02}")),
                ("pod", format!("{:016x}", (service * pods + pod) as u64 * 0x9e37_79b9)),
            ]);
            for i in 0..rows {
                let level = ["info", "", "error"][(i * i + pod * 7) % 3];
                let mixed = ((i * pods + pod) as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
                let line = vec![b'x'; 10 + mixed as usize % 90];
                let metadata = match level {
                    "" => vec![],
                    level => vec![("detected_level".to_owned(), level.as_bytes().to_vec())],
                };
                let timestamp = (i * (1 + pod % 5)) as i64 * 17_000_000_000 - 2 * MINUTE - 5 + pod as i64;
                out.push(Row { labels: labels.clone(), timestamp, arrival: i as u64, line, metadata });
            }
        }
    }
    reference_sort(out)
}

fn write_with_histogram(rows: &[Row]) -> Bytes {
    let batches: Vec<Rows> = rows.chunks(777).map(to_rows).collect();
    write(&batches, WriterOptions { histogram: true, page_bytes: 20_000, ..WriterOptions::default() })
}

fn histogram_of(object: &Bytes) -> (SectionIndex, Histogram) {
    let index = index(object, &directory(object).sections[0]);
    let histogram = index.histogram().unwrap().unwrap();
    (index, (*histogram).clone())
}

fn check(rows: &[Row]) -> Histogram {
    let (index, histogram) = histogram_of(&write_with_histogram(rows));
    let streams = index.streams();
    assert_eq!(histogram.streams_of(histogram.groups() - 1).end as usize, streams.len());
    for group in 0..histogram.groups() {
        let of_group: Vec<Labels> = histogram.streams_of(group).map(|s| streams.get(s as usize).labels()).collect();
        let mut expected: BTreeMap<(i64, Vec<u8>), (u64, u64)> = BTreeMap::new();
        for row in rows.iter().filter(|row| of_group.contains(&row.labels)) {
            let level = row.metadata.first().map_or(Vec::new(), |(_, value)| value.clone());
            let cell = expected.entry(((row.timestamp - 1).div_euclid(MINUTE) * MINUTE + MINUTE, level)).or_default();
            *cell = (cell.0 + 1, cell.1 + row.line.len() as u64);
        }
        let cells = histogram.cells(group).iter();
        let found: BTreeMap<(i64, Vec<u8>), (u64, u64)> = cells
            .map(|cell| {
                let level = histogram.levels()[cell.level as usize].as_bytes().to_vec();
                ((cell.until.0, level), (cell.rows, cell.line_bytes))
            })
            .collect();
        assert_eq!(found, expected, "group {group}");
    }
    histogram
}

#[test]
fn cells_match_row_counts() {
    let histogram = check(&sample(3, 4, 50));
    assert_eq!((histogram.groups(), histogram.levels().len()), (12, 3));
}

#[test]
fn many_small_streams_share_the_cells_of_their_service() {
    let rows = sample(3, 400, 20);
    let histogram = check(&rows);
    let groups: Vec<_> = (0..histogram.groups()).map(|group| histogram.streams_of(group)).collect();
    assert_eq!(groups, [0..400, 400..800, 800..1200]);
}

#[test]
fn a_minute_ends_with_its_last_instant() {
    let cases = [(0, 0), (1, 1), (MINUTE, 1), (MINUTE + 1, 2), (-1, 0), (-MINUTE, -1), (1 - MINUTE, 0)];
    for (timestamp, minute) in cases {
        assert_eq!(Histogram::minute(Timestamp(timestamp)), Timestamp(minute * MINUTE), "{timestamp}");
    }
}

#[test]
fn a_damaged_histogram_costs_nothing_else() {
    let rows = sample(2, 3, 40);
    let object = write_with_histogram(&rows);
    let end = block_end(&object, &directory(&object).sections[0], 129);
    let mut damaged = object.to_vec();
    damaged[end - 1] ^= 1;
    let damaged = Bytes::from(damaged);
    let found = verify(&damaged);
    assert_eq!((found.rows, found.faults.len()), (rows.len() as u64, 1));
    assert_eq!(found.faults[0].location.part, "histogram");
    assert_eq!(read_all(&damaged), rows);
}

#[test]
fn too_many_levels_give_no_histogram() {
    let mut rows = sample(1, 1, 100);
    for (i, row) in rows.iter_mut().enumerate() {
        row.metadata = vec![("detected_level".to_owned(), format!("l{i}").into_bytes())];
    }
    let object = write_with_histogram(&rows);
    assert_eq!(index(&object, &directory(&object).sections[0]).histogram(), Ok(None));
}

#[test]
fn pages_are_skipped_by_the_values_of_metadata() {
    let labels = Labels::from_pairs([("app", "a")]);
    let mut builder = RowsBuilder::new();
    for i in 0..4000u64 {
        let (number, trace) = (i.to_string(), format!("{:08x}-x", i * 977));
        let mut metadata = vec![("attempt", number.as_bytes()), ("trace", trace.as_bytes())];
        if i >= 3000 {
            metadata.push(("late", b"yes"));
        }
        builder.push(&labels, Timestamp(i as i64), i, b"line", metadata);
    }
    let rows = builder.finish();
    let object = write(std::slice::from_ref(&rows), WriterOptions { page_bytes: 3000, ..WriterOptions::default() });
    assert_eq!(read_all(&object), from_rows(&rows));
    let index = index(&object, &directory(&object).sections[0]);
    let holding = |key: &str, value: &str| {
        index.pages().iter().filter(|page| index.may_hold(page, key, value.as_bytes())).count()
    };
    assert!(index.pages().len() > 4);
    assert_eq!(holding("attempt", "1234"), 1);
    assert_eq!(holding("attempt", "01234"), 0);
    assert_eq!(holding("trace", &format!("{:08x}-x", 2000 * 977)), 1);
    assert!((1..=index.pages().len() / 2).contains(&holding("late", "yes")));
    assert_eq!(
        (holding("late", ""), holding("none", ""), holding("none", "x")),
        (index.pages().len(), index.pages().len(), 0)
    );
}
