//! The survey of the skeletons and lines from which patterns are derived. Duplicates at most add to their weights.

use std::collections::HashSet;

use skald_logql_engine::LogEntries;
use skald_model::LineCondition;
use skald_patterns::{Example, Examples, Line, Skeletons};
use skald_segment::ColumnPage;
use skald_wire::pb;

use crate::{error::Failure, snapshot::Survey};

/// Maximum number of examples per task, regardless of the request.
pub(super) const EXAMPLES_MAX: u32 = 20_000;

pub(super) struct ExampleSurvey {
    examples: Examples,
    skeletons: Skeletons,
    /// One row in so many is read. It grows by one whenever further skeletons would half fill the examples. So pages
    /// with few skeletons are read whole, and the work for others is logarithmic in their rows.
    stride: f64,
    stride_per_skeleton: f64,
    /// The shapes and listed values of which a row was read.
    features: HashSet<u64>,
}

impl ExampleSurvey {
    pub(super) fn new(limit: u32) -> Self {
        let limit = limit.clamp(1, EXAMPLES_MAX);
        let (examples, stride_per_skeleton) = (Examples::new(limit as usize), 2.0 / f64::from(limit));
        Self { examples, skeletons: Skeletons::default(), stride: 1.0, stride_per_skeleton, features: HashSet::new() }
    }
}

impl Survey for ExampleSurvey {
    const COUNTS: bool = false;
    const COLUMN_BYTES: u64 = 16;
    const NEEDS_TIMES: bool = true;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        entries.iter().for_each(|entry| self.examples.offer(Line::of(entry), entry.timestamp().0, weight));
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure> {
        let scale = page.subsample(self.stride as u64, &mut self.features)?;
        let skeletons = page.groups(&LineCondition::Always, &mut self.skeletons)?;
        self.stride += skeletons.sizes.len() as f64 * scale * self.stride_per_skeleton;
        self.examples.offer_skeletons(&skeletons, weight * scale);
        Ok(())
    }

    fn finish(self) -> pb::SurveyOutcome {
        let examples = self.examples.finish().into_iter().map(sent).collect();
        pb::SurveyOutcome { examples, ..Default::default() }
    }
}

pub(super) fn sent(Example { text, level, count, weight, priority }: Example) -> pb::ExampleLine {
    pb::ExampleLine { line: text.into(), level, count, weight, priority }
}
