//! The surveys of a comparison, which read every line in its masked form: examples for patterns, or the words in their gaps.

use skald_logql::{Budget, Reservation};
use skald_logql_engine::LogEntries;
use skald_model::LineCondition;
use skald_patterns::{
    Example, Examples, Line, MaskedLines, PATTERNS_MAX, Skeletons,
    new_words::{WordCount, WordCounter},
};
use skald_segment::ColumnPage;
use skald_wire::pb;

use super::examples::{EXAMPLES_MAX, sent};
use crate::{error::Failure, snapshot::Survey};

/// Bytes of distinct lines that are collected before they are passed on. Up to there, their order has no effect.
const HELD_BYTES_MAX: usize = 32 << 20;

enum Reader {
    /// With a seed, so that equal lines of two tasks are two examples.
    Examples(Examples, i64),
    Words(Box<WordCounter>),
}

pub(super) struct MaskedSurvey {
    reader: Reader,
    lines: MaskedLines,
    memory: Reservation,
    skeletons: Skeletons,
}

impl MaskedSurvey {
    pub(super) fn of_examples(limit: u32, seed: i64, budget: &Budget) -> Self {
        Self::new(Reader::Examples(Examples::new(limit.clamp(1, EXAMPLES_MAX) as usize), seed), budget)
    }

    pub(super) fn of_words(patterns: &[String], known: &[u64], budget: &Budget) -> Result<Self, Failure> {
        if patterns.len() > PATTERNS_MAX {
            return Err(Failure::bad_request("too many patterns to count their words"));
        }
        let counter = WordCounter::new(patterns, known).map_err(Failure::bad_request)?;
        Ok(Self::new(Reader::Words(Box::new(counter)), budget))
    }

    fn new(reader: Reader, budget: &Budget) -> Self {
        Self { reader, lines: MaskedLines::default(), memory: budget.reservation(), skeletons: Skeletons::default() }
    }

    fn add<'a>(&mut self, lines: impl Iterator<Item = Line<'a>>, weight: f64) {
        lines.for_each(|line| self.lines.add(line, weight));
        if self.lines.bytes() > HELD_BYTES_MAX || self.memory.grow_to(self.lines.bytes() as u64).is_err() {
            self.pass_on();
        }
    }

    fn pass_on(&mut self) {
        let lines = self.lines.take();
        match &mut self.reader {
            Reader::Words(counter) => counter.add(&lines),
            Reader::Examples(examples, seed) => {
                let scale = |line: &Example| line.weight as f64 / f64::from(line.count);
                lines.iter().for_each(|line| examples.offer(line.line(0), *seed, scale(line)));
            }
        }
    }
}

impl Survey for MaskedSurvey {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 4;
    const NEEDS_TIMES: bool = false;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        self.add(entries.iter().map(Line::of), weight);
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure> {
        let skeletons = page.groups(&LineCondition::Always, &mut self.skeletons)?;
        self.add(Skeletons::lines(&skeletons), weight);
        Ok(())
    }

    fn finish(mut self) -> pb::SurveyOutcome {
        self.pass_on();
        let (counts, examples, sampled) = match self.reader {
            Reader::Examples(examples, _) => (Vec::new(), examples.finish(), false),
            Reader::Words(counter) => counter.finish(),
        };
        let words = counts.into_iter().map(|WordCount { word, place, lines }| pb::WordCount { word, place, lines });
        let examples = examples.into_iter().map(sent).collect();
        pb::SurveyOutcome { words: words.collect(), examples, sampled, ..Default::default() }
    }
}
