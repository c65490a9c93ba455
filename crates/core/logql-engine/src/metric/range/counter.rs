//! `rate_counter`: the per-second increase of a counter. Like Prometheus, it handles resets and extrapolates to the
//! ends of the window. A single sample gives 0.

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

#[derive(Clone, Debug, Default)]
pub(super) struct Points {
    samples: Vec<(Position, f64)>,
}

impl Bucket for Points {
    const MERGES_IN_CONSTANT_TIME: bool = false;

    fn heap_bytes(&self) -> usize {
        2 * size_of_val(&self.samples[..])
    }

    fn add(&mut self, position: Position, value: f64) {
        self.samples.push((position, value));
    }

    fn merge(&mut self, later: &Self) {
        self.samples.extend_from_slice(&later.samples);
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        if self.samples.is_empty() {
            return ABSENT;
        }
        self.samples.sort_by_key(|(position, _)| *position);
        rate(&self.samples, finish)
    }
}

fn rate(samples: &[(Position, f64)], finish: &Finish) -> f64 {
    let [(first_at, first), .., (last_at, last)] = samples else { return 0.0 };
    let (first_at, last_at) = (first_at.timestamp, last_at.timestamp);
    if first_at == last_at {
        return 0.0;
    }
    let seconds = |nanos: i64| nanos as f64 / 1e9;
    let resets: f64 = samples.windows(2).filter(|w| w[1].1 < w[0].1).map(|w| w[0].1).sum();
    let increase = last - first + resets;
    let sampled = seconds(last_at - first_at);
    let between = sampled / (samples.len() - 1) as f64;
    // Do not extrapolate across gaps well above the average interval: the counter may have started or ended there.
    let reach = |gap: f64| if gap < between * 1.1 { gap } else { between / 2.0 };
    let mut before = reach(seconds(first_at - (finish.window_end - finish.range_ns)));
    let after = reach(seconds(finish.window_end - last_at));
    if increase > 0.0 && *first >= 0.0 {
        // A counter cannot have been negative before its first sample.
        before = before.min(sampled * (first / increase));
    }
    increase * ((sampled + before + after) / sampled / finish.seconds())
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_logql::syntax::ast::RangeOp;

    #[test]
    fn increases_resets_and_edges() {
        const S: i64 = 1_000_000_000;
        let finish = Finish { op: RangeOp::RateCounter, range_ns: 60 * S, param: 0.0, window_end: 60 * S };
        let cases: &[(&[(i64, f64)], f64)] = &[
            (&[(30 * S, 5.0)], 0.0),
            (&[(30 * S, 5.0), (30 * S, 9.0)], 0.0),
            (&[(10 * S, 100.0), (30 * S, 120.0), (50 * S, 140.0)], 1.0),
            (&[(10 * S, 100.0), (30 * S, 10.0), (50 * S, 30.0)], 30.0 * 1.5 / 60.0),
            // Extrapolation adds half the average interval at the start, but never goes back past the counter's zero.
            (&[(30 * S, 9.0), (50 * S, 19.0)], 10.0 * (20.0 + 10.0 + 10.0) / 20.0 / 60.0),
            (&[(50 * S, 1.0), (58 * S, 9.0)], 8.0 * (8.0 + 1.0 + 2.0) / 8.0 / 60.0),
        ];
        for (samples, expect) in cases {
            let samples =
                Vec::from_iter(samples.iter().map(|&(timestamp, value)| (Position { timestamp, stream: 0 }, value)));
            assert!((rate(&samples, &finish) - expect).abs() < 1e-9, "{samples:?}: {}", rate(&samples, &finish));
        }
    }
}
