//! The sums of a section's rows.

use bytes::Bytes;
use skald_model::RowSums;
use skald_segment::*;

use crate::support::*;

/// A section with [`rows`]. It is never written again: new sums are added to those in buckets.
const STORED: &[u8] = include_bytes!("../samples/format-2-row-sums.seg");

fn rows() -> Vec<Row> {
    let numbered = |number: i64| {
        let metadata = Vec::from_iter((number % 3 == 0).then(|| ("id".to_owned(), number.to_string().into_bytes())));
        let app = if number < 20 { "a" } else { "b" };
        Row { metadata, ..row(app, number % 20 * 2_500_000_000, number as u64, &format!("line {number}")) }
    };
    (0..40).map(numbered).collect()
}

#[test]
fn a_section_has_the_sums_of_its_rows_whatever_its_pages_are() {
    let rows = to_rows(&rows());
    let mut expected = RowSums::default();
    rows.streams().for_each(|(labels, range)| expected.add(labels, &rows, range));
    assert_eq!(expected.slots().count(), 6);

    let options = WriterOptions::default();
    let written = write(&[rows.slice(0..7), rows.slice(7..40)], WriterOptions { page_bytes: 256, ..options });
    for object in [written, Bytes::from_static(STORED)] {
        let index = index(&object, &directory(&object).sections[0]);
        assert_eq!(index.row_sums().map(|sums| &**sums), Some(&expected));
    }
}
