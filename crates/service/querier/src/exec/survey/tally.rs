//! The survey that counts lines by pattern and step.

use skald_logql::Budget;
use skald_logql_engine::LogEntries;
use skald_model::{LineCondition, Timestamp};
use skald_patterns::{PATTERNS_MAX, PatternSet, new_words::SPLIT_PATTERNS_MAX};
use skald_segment::ColumnPage;
use skald_wire::pb;

use crate::{error::Failure, snapshot::Survey};

/// Maximum number of steps per task, which is above the frontend's limit for a query.
const STEPS_MAX: u64 = 1 << 14;

/// Line counts by pattern and step.
pub(super) struct Tally {
    patterns: PatternSet,
    step_ns: i64,
    /// The number of the first step since the epoch.
    first: i64,
    counts: Vec<Vec<f64>>,
}

impl Tally {
    pub(super) fn new(
        patterns: &[String],
        step_ns: i64,
        (from, to): (Timestamp, Timestamp),
        budget: &Budget,
    ) -> Result<Self, Failure> {
        let step_ns = step_ns.max(1);
        let first = from.0.div_euclid(step_ns);
        let steps = to.0.div_euclid(step_ns).abs_diff(first).saturating_add(1);
        if steps > STEPS_MAX || patterns.len() > PATTERNS_MAX + SPLIT_PATTERNS_MAX {
            return Err(Failure::bad_request("too many patterns or steps to count"));
        }
        budget.charge(patterns.len() * steps as usize * size_of::<f64>())?;
        let counts = vec![vec![0.0; steps as usize]; patterns.len()];
        let patterns = PatternSet::new(patterns).map_err(Failure::bad_request)?;
        Ok(Self { patterns, step_ns, first, counts })
    }

    fn step(&self, timestamp: i64) -> usize {
        timestamp.div_euclid(self.step_ns).wrapping_sub(self.first) as usize
    }
}

fn add(counts: &mut [f64], step: usize, weight: f64) {
    if let Some(count) = counts.get_mut(step) {
        *count += weight;
    }
}

impl Survey for Tally {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 4;
    const NEEDS_TIMES: bool = true;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        for entry in entries.iter() {
            let step = self.step(entry.timestamp().0);
            self.patterns.each_match(entry.line(), |pattern| add(&mut self.counts[pattern], step, weight));
        }
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure> {
        let rows = page.groups(&LineCondition::Always, &mut self.patterns)?;
        // Matching patterns of all groups, concatenated.
        let mut patterns = Vec::new();
        let mut bounds = vec![0];
        for line in rows.examples.lines.iter() {
            self.patterns.each_match(line, |pattern| patterns.push(pattern));
            bounds.push(patterns.len());
        }
        for (&timestamp, &group) in rows.timestamps.iter().zip(&rows.groups) {
            let step = self.step(timestamp);
            for &pattern in &patterns[bounds[group as usize]..bounds[group as usize + 1]] {
                add(&mut self.counts[pattern], step, weight);
            }
        }
        Ok(())
    }

    fn finish(self) -> pb::SurveyOutcome {
        let counts = self.counts.into_iter().map(|counts| {
            let (steps, lines) = (self.first..=i64::MAX).zip(counts).filter(|(_, lines)| *lines > 0.0).unzip();
            pb::PatternCounts { steps, lines }
        });
        pb::SurveyOutcome { counts: counts.collect(), ..Default::default() }
    }
}
