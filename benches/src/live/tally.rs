//! Counts of lines by step, to check a graph against the pushes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::queries::{RANGE_SECONDS, STEP_SECONDS};

/// Numbers of lines, by the second at which their step ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally(BTreeMap<i64, u64>);

impl Tally {
    /// Counts lines by their timestamps in nanoseconds.
    pub(super) fn of_lines(timestamps: impl Iterator<Item = i64>) -> Self {
        let mut tally = Self::default();
        for nanos in timestamps {
            // A step includes its end.
            let step = (nanos - 1).div_euclid(STEP_SECONDS * 1_000_000_000) + 1;
            *tally.0.entry(step * STEP_SECONDS).or_default() += 1;
        }
        tally
    }

    /// Sums the series of a response. Returns `None` if it is not a graph of counts.
    pub(super) fn of_graph(response: &str) -> Option<Self> {
        let response: Value = response.parse().ok()?;
        let mut tally = Self::default();
        for series in response["data"]["result"].as_array()? {
            for point in series["values"].as_array()? {
                *tally.0.entry(point[0].as_f64()? as i64).or_default() += point[1].as_str()?.parse::<u64>().ok()?;
            }
        }
        Some(tally)
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (step, lines) in &other.0 {
            *self.0.entry(*step).or_default() += lines;
        }
    }

    /// Describes the first wrong step of a graph that ends at `end`. It must count the lines that were `acknowledged`
    /// before the request, and at most those `sent` before the response.
    pub(super) fn fault(&self, acknowledged: &Self, sent: &Self, end: i64) -> Option<String> {
        let last = end - end % STEP_SECONDS;
        let steps = (0..RANGE_SECONDS / STEP_SECONDS).map(|back| last - back * STEP_SECONDS);
        steps.chain(self.0.keys().copied()).find_map(|step| {
            let allowed = acknowledged.at(step)..=sent.at(step);
            let lines = self.at(step);
            (!allowed.contains(&lines)).then(|| format!("step {step} has {lines} lines instead of {allowed:?}"))
        })
    }

    fn at(&self, step: i64) -> u64 {
        self.0.get(&step).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_in_flight_are_optional() {
        let acknowledged = Tally::of_lines([1, 30_000_000_000, 30_000_000_001].into_iter());
        let mut sent = Tally::of_lines([59_000_000_000].into_iter());
        sent.add(&acknowledged);
        let cases = [
            (r#"[30,"2"],[60,"1"]"#, true),
            (r#"[30,"2"],[60,"2"]"#, true),
            (r#"[30,"2"],[60,"3"]"#, false),
            (r#"[30,"1"],[60,"2"]"#, false),
            (r#"[30,"2"]"#, false),
            (r#"[30,"2"],[60,"1"],[90,"1"]"#, false),
        ];
        for (points, is_right) in cases {
            let graph = Tally::of_graph(&format!(r#"{{"data":{{"result":[{{"values":[{points}]}}]}}}}"#)).unwrap();
            assert_eq!(graph.fault(&acknowledged, &sent, 70).is_none(), is_right, "{points}");
        }
    }
}
