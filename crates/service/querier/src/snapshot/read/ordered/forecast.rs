//! An estimate of how far a log query without filters has to read. Pure.

use skald_model::{Direction, Stretch};

/// The part of the limit that the forecast pages are expected to fill.
const SHARE_OF_LIMIT: f64 = 0.25;

/// The time up to which pages are probably needed to fill the limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forecast {
    direction: Direction,
    /// Rank of the last page that is probably needed.
    last: i64,
}

impl Forecast {
    /// Estimates it from the time span and row count of each page.
    ///
    /// It assumes that a page's rows are evenly spread. Rows that come in bursts fill the limit sooner, so it aims at a
    /// part of the limit only: a page too few costs a later fetch, but a page too many is wasted.
    pub(super) fn new(pages: impl Iterator<Item = (Stretch, u64)>, limit: u64, direction: Direction) -> Self {
        let mut pages: Vec<_> = pages.map(|(span, rows)| (rank(span, direction), rows_per_ns(span, rows))).collect();
        pages.sort_unstable_by_key(|&(rank, _)| rank);
        let mut last = i64::MIN;
        let mut rate = 0.0;
        let mut rows = 0.0;
        for (rank, page_rate) in pages {
            rows += rate * rank.abs_diff(last) as f64;
            if rows >= limit as f64 * SHARE_OF_LIMIT {
                break;
            }
            last = rank;
            rate += page_rate;
        }
        Self { direction, last }
    }

    /// Returns whether the page with this time span is probably needed.
    pub(super) fn includes(self, span: Stretch) -> bool {
        rank(span, self.direction) <= self.last
    }
}

/// Returns a number that orders spans as a query in `direction` meets them.
pub(super) fn rank((from, to): Stretch, direction: Direction) -> i64 {
    match direction {
        Direction::Forward => from.0,
        Direction::Backward => !to.0,
    }
}

fn rows_per_ns((from, to): Stretch, rows: u64) -> f64 {
    rows as f64 / to.0.abs_diff(from.0).max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_forecast_until_earlier_ones_fill_a_part_of_the_limit() {
        let one_stream = [(0, 1000), (1000, 2000), (2000, 3000)];
        let three_streams = [(0, 2990), (5, 3000), (10, 2995), (1500, 1600)];
        // The spans of pages with 1000 rows each, the limit, and the forecast pages: forward, backward.
        type Case<'a> = (&'a [(i64, i64)], u64, &'a [usize], &'a [usize]);
        let cases: [Case<'_>; 6] = [
            (&one_stream, 100, &[0], &[2]),
            (&one_stream, 4001, &[0, 1], &[1, 2]),
            (&three_streams, 1, &[0], &[1]),
            (&three_streams, 100, &[0, 1, 2], &[0, 1, 2]),
            (&three_streams, 20_000, &[0, 1, 2, 3], &[0, 1, 2, 3]),
            (&[(i64::MIN, i64::MAX), (7, 7), (i64::MAX - 1, i64::MAX)], 2400, &[0, 1], &[0, 2]),
        ];
        for (spans, limit, forward, backward) in cases {
            let spans: Vec<_> = spans.iter().map(|&(from, to)| skald_model::stretch_ns(from, to)).collect();
            for (direction, expect) in [(Direction::Forward, forward), (Direction::Backward, backward)] {
                let forecast = Forecast::new(spans.iter().map(|&span| (span, 1000)), limit, direction);
                let within: Vec<usize> = (0..spans.len()).filter(|&page| forecast.includes(spans[page])).collect();
                assert_eq!(within, expect, "{spans:?} {limit} {direction:?}");
            }
        }
    }
}
