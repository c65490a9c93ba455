//! The result of a metric query as a table: a row for each sample, with its time, a column for each label, and its value.

use std::collections::BTreeSet;

use skald_logql::label_names;
use skald_model::Timestamp;

use super::{
    columns::TIMESTAMP,
    table::{Cell, Syntax},
};
use crate::merge::Series;

const VALUE: &str = "value";

/// A piece of text ends with the row that fills this size. Each row repeats its labels, so the whole table may be many times
/// as large as the series.
const PIECE_BYTES: usize = 256 << 10;

/// The pieces of a table's text.
pub(crate) struct SeriesTable {
    pub(crate) syntax: Syntax,
    series: Vec<Series>,
    /// The name of each label, and that of its column.
    columns: Vec<(String, String)>,
    /// The text before the first row, until it is taken.
    heading: Option<Vec<u8>>,
    /// The next series, and its next sample.
    next: (usize, usize),
}

impl SeriesTable {
    /// CPU-bound.
    pub(crate) fn new(syntax: Syntax, series: Vec<Series>) -> Self {
        let labels: BTreeSet<&str> = series.iter().flat_map(|it| it.labels.iter()).map(|(name, _)| name).collect();
        let column = |label: &str| {
            let mut column = label.to_owned();
            while [TIMESTAMP, VALUE].contains(&&*column) || (column != label && labels.contains(&*column)) {
                column = label_names::renamed(&column);
            }
            (label.to_owned(), column)
        };
        let columns: Vec<_> = labels.iter().copied().map(column).collect();
        let names = columns.iter().map(|(_, column)| column.as_str());
        let heading = Some(syntax.heading([TIMESTAMP].into_iter().chain(names).chain([VALUE])));
        Self { syntax, series, columns, heading, next: (0, 0) }
    }
}

impl Iterator for SeriesTable {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut out = self.heading.take().unwrap_or_default();
        while out.len() < PIECE_BYTES
            && let Some(Series { labels, samples }) = self.series.get(self.next.0)
        {
            let Some(&(millis, value)) = samples.get(self.next.1) else {
                self.next = (self.next.0 + 1, 0);
                continue;
            };
            let mut row = self.syntax.row(&mut out);
            row.push(TIMESTAMP, Cell::Time(Timestamp(millis.saturating_mul(1_000_000))));
            for (label, column) in &self.columns {
                row.push(column, Cell::Text(labels.get(label).unwrap_or_default()));
            }
            row.push(VALUE, Cell::Number(value));
            row.end();
            self.next.1 += 1;
        }
        (!out.is_empty()).then_some(out)
    }
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;

    #[test]
    fn each_sample_is_one_row_and_no_column_comes_twice() {
        let series = |pairs: &[(&str, &str)], steps: i64| Series {
            labels: Labels::from_pairs(pairs.iter().copied()),
            samples: (0..steps).map(|step| (step * 1500, step as f64)).collect(),
        };
        let all = vec![
            series(&[("value", "=1"), ("value_extracted", "007")], 1),
            series(&[], 0),
            series(&[("timestamp", "t")], 20_000),
        ];
        let pieces: Vec<_> = SeriesTable::new(Syntax::Csv, all).collect();
        assert!(pieces.len() > 1 && pieces.iter().all(|piece| piece.len() < PIECE_BYTES + 100));
        let text = String::from_utf8(pieces.concat()).unwrap();
        let rows: Vec<_> = text.lines().collect();
        let expect = [
            r#""timestamp","timestamp_extracted","value_extracted_extracted","value_extracted","value""#,
            r#"1970-01-01T00:00:00.000000000Z,"","'=1","'007",0"#,
            r#"1970-01-01T00:00:00.000000000Z,"t","","",0"#,
            r#"1970-01-01T00:00:01.500000000Z,"t","","",1"#,
        ];
        assert_eq!(rows[..4], expect);
        assert!(rows[2..].iter().map(|row| row.rsplit(',').next().unwrap().parse::<i32>().unwrap()).eq(0..20_000));
    }
}
