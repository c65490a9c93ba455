//! The values of windows, against their definition.

use skald_logql::syntax::ast::RangeOp;

use super::*;
use crate::metric::{
    Steps,
    range::{Counting, quantile::Values},
};

fn padded(store: &mut dyn SeriesValues, steps: usize) -> Vec<f64> {
    let mut values = TrimmedValues::default();
    store.take(0, &mut values);
    values.padded(steps)
}

/// Sliding, direct merging and counting by definition agree.
#[test]
fn windows_agree_with_the_definition() {
    let samples: Vec<i64> = (0..400).map(|i| (i * 7919) % 500 - 100).collect();
    for step in [1, 5, 10, 33] {
        for count in [1, 2, 7, 20] {
            for range in [1, 4, 10, 17, 50, 100, 1000] {
                let steps = Steps { start: 90, step, count };
                let grid = Grid::new(steps, range, 0);
                let finish = Finish { op: RangeOp::CountOverTime, range_ns: range, param: 0.0, window_end: 0 };
                let mut counts = Box::new(Store::<Counting>::new(grid, finish));
                let mut values = Box::new(Store::<Values>::new(
                    grid,
                    Finish { op: RangeOp::QuantileOverTime, param: 1.0, ..finish },
                ));
                for timestamp in &samples {
                    counts.add(0, Position { timestamp: *timestamp, stream: 0 }, 1.0);
                    values.add(0, Position { timestamp: *timestamp, stream: 0 }, *timestamp as f64);
                }
                let counts = padded(&mut *counts, count);
                let values = padded(&mut *values, count);
                for i in 0..count {
                    let t = steps.at(i);
                    let inside: Vec<i64> = samples.iter().copied().filter(|x| t - range < *x && *x <= t).collect();
                    let expect = |value: Option<f64>| value.unwrap_or(ABSENT).to_bits();
                    let n = (!inside.is_empty()).then_some(inside.len() as f64);
                    assert_eq!(counts[i].to_bits(), expect(n), "step {step} count {count} range {range} i {i}");
                    assert_eq!(
                        values[i].to_bits(),
                        expect(inside.iter().max().map(|m| *m as f64)),
                        "step {step} range {range} i {i}"
                    );
                }
            }
        }
    }
}

/// The sizes reach the array of counts, the table without the array, and neither. Some groups share a series or are not kept.
#[test]
fn the_rows_of_a_page_are_counted_in_the_windows_of_their_timestamps() {
    for (len, group_count, kept_every) in [(900, 5, 1), (900, 6, 2), (900, 9, 4), (900, 450, 1), (7, 3, 1), (1, 1, 1)] {
        let mut rows = GroupedRows { sizes: vec![0; group_count as usize], ..GroupedRows::default() };
        for row in 0..len {
            rows.timestamps.push(i64::from(row) * 7919 % 1300 - 950);
            rows.groups.push(row % group_count);
            rows.sizes[(row % group_count) as usize] += 1;
        }
        let kept: Vec<_> =
            (0..group_count).map(|group| group.is_multiple_of(kept_every).then_some((group % 3, 1.0))).collect();
        for (step, count) in [(1, 20), (10, 1), (10, 7), (33, 20), (100, 2)] {
            for (range, offset) in [1, 4, 10, 17, 34, 100, 1000].into_iter().flat_map(|it| [(it, 0), (it, 13)]) {
                let steps = Steps { start: 90, step, count };
                let finish = Finish { op: RangeOp::CountOverTime, range_ns: range, param: 0.0, window_end: 0 };
                let mut stores = [(); 2].map(|()| Store::<Counting>::new(Grid::new(steps, range, offset), finish));
                stores[0].count_groups(&rows, &kept);
                stores[1].add_groups(&rows, &kept, &[]);
                let expected = (0..count).map(|i| {
                    let window = steps.at(i) - offset - range + 1..=steps.at(i) - offset;
                    let is_counted = |(time, group): &(&i64, &u32)| {
                        window.contains(*time) && matches!(kept[**group as usize], Some((0, _)))
                    };
                    let counted = rows.timestamps.iter().zip(&rows.groups).filter(is_counted).count();
                    if counted == 0 { ABSENT } else { counted as f64 }.to_bits()
                });
                for store in &mut stores {
                    let found = padded(store, count).into_iter().map(f64::to_bits);
                    assert!(found.eq(expected.clone()), "{len} rows, {group_count} groups, {steps:?} {range} {offset}");
                }
            }
        }
    }
}

#[test]
fn the_intervals_of_a_page_cover_the_ends_of_time() {
    let grid = Grid::new(Steps { start: 100, step: 10, count: 3 }, 4, 0);
    let timestamps: Vec<i64> = (80..140).chain([i64::MIN, i64::MAX]).collect();
    let spanned = Spanned::of(&grid, &timestamps).unwrap();
    assert_eq!(spanned.buckets.len(), 7);
    for time in timestamps {
        assert_eq!(spanned.buckets[spanned.interval(time)], grid.locate(time).map(|bucket| bucket.id), "{time}");
    }
    assert!(Spanned::of(&grid, &[]).is_none() && Spanned::of(&grid, &[99, 120]).is_none());
}

#[test]
fn the_memory_that_counted_values_have_freed_is_not_charged_again() {
    let grid = Grid::new(Steps { start: 100, step: 10, count: 1 }, 10, 0);
    let finish = Finish { op: RangeOp::QuantileOverTime, range_ns: 10, param: 0.5, window_end: 0 };
    let charged = |distinct: u32| -> usize {
        let mut store = Store::<Values>::new(grid, finish);
        (0..100_000).map(|at| store.add(0, Position { timestamp: 95, stream: 0 }, (at % distinct).into())).sum()
    };
    assert!((60_000..80_000).contains(&charged(10)), "{}", charged(10));
    assert!((1_590_000..=1_600_000).contains(&charged(u32::MAX)));
}
