//! Rows whose metadata keys are identifiers.

use skald_segment::*;

use crate::support::*;

#[test]
fn very_many_keys_become_several_sections_with_the_same_rows() {
    let with_keys = |number: i64| {
        let metadata = (0..10).map(|key| (format!("k{number}_{key}"), b"v".to_vec())).collect();
        // Sections end within a stream, and between rows of one timestamp.
        Row { metadata, ..row(if number < 2500 { "a" } else { "b" }, number / 7, number as u64, "line") }
    };
    let rows: Vec<Row> = (0..4000).map(with_keys).collect();
    let batches: Vec<_> = rows.chunks(20).map(to_rows).collect();
    let object = write(&batches, WriterOptions { page_bytes: 16 << 10, ..WriterOptions::default() });

    assert_eq!(verify(&object).faults, []);
    let sections = directory(&object).sections;
    assert_eq!(sections.len(), 3);
    assert!(sections.iter().all(|section| section.index_weight() > 100 * section.streams));
    let of_section = |number| read(&object, number, &|_| true, i64::MIN, i64::MAX, &Columns::ALL);
    assert!((0..sections.len()).flat_map(of_section).eq(rows));
}
