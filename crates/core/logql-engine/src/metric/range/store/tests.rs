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
