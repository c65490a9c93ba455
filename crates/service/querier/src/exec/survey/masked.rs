//! The surveys of a comparison, which read every line in its masked form: examples for patterns, or the words in their gaps.
//!
//! If the distinct lines are few, all of them follow the examples, with the weight 0. The frontend then counts their words
//! itself, and the range is read once less.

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

/// Bytes of distinct lines that may follow the examples, for each example that was asked for. The frontend asks each of
/// many tasks for fewer examples, so that 32 tasks send at most 57 MiB.
const LISTED_BYTES_PER_EXAMPLE: usize = 3 << 10;

enum Reader {
    /// With a seed, so that equal lines of two tasks are two examples.
    Examples(Examples, i64),
    Words(Box<WordCounter>),
}

pub(super) struct MaskedSurvey {
    reader: Reader,
    lines: MaskedLines,
    /// Up to so many bytes, the outcome lists the lines. It is 0 once some have been passed on.
    listed_bytes_max: usize,
    memory: Reservation,
    skeletons: Skeletons,
}

impl MaskedSurvey {
    pub(super) fn of_examples(limit: u32, seed: i64, budget: &Budget) -> Self {
        let limit = limit.clamp(1, EXAMPLES_MAX) as usize;
        let survey = Self::new(Reader::Examples(Examples::new(limit), seed), budget);
        Self { listed_bytes_max: limit * LISTED_BYTES_PER_EXAMPLE, ..survey }
    }

    pub(super) fn of_words(patterns: &[String], known: &[u64], budget: &Budget) -> Result<Self, Failure> {
        if patterns.len() > PATTERNS_MAX {
            return Err(Failure::bad_request("too many patterns to count their words"));
        }
        let counter = WordCounter::new(patterns, known).map_err(Failure::bad_request)?;
        Ok(Self::new(Reader::Words(Box::new(counter)), budget))
    }

    fn new(reader: Reader, budget: &Budget) -> Self {
        let (lines, skeletons) = (MaskedLines::default(), Skeletons::default());
        Self { reader, lines, listed_bytes_max: 0, memory: budget.reservation(), skeletons }
    }

    fn add<'a>(&mut self, lines: impl Iterator<Item = Line<'a>>, weight: f64) {
        lines.for_each(|line| self.lines.add(line, weight));
        if self.lines.bytes() > HELD_BYTES_MAX || self.memory.grow_to(self.lines.bytes() as u64).is_err() {
            self.listed_bytes_max = 0;
            self.pass_on();
        }
    }

    fn pass_on(&mut self) -> Vec<Example> {
        let lines = self.lines.take();
        match &mut self.reader {
            Reader::Words(counter) => counter.add(&lines),
            Reader::Examples(examples, seed) => {
                let scale = |line: &Example| line.weight as f64 / f64::from(line.count);
                lines.iter().for_each(|line| examples.offer(line.line(0), *seed, scale(line)));
            }
        }
        lines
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
        let is_listed = self.lines.bytes() <= self.listed_bytes_max;
        let listed = self.pass_on().into_iter().take_while(|_| is_listed).map(|line| Example { weight: 0, ..line });
        let (counts, examples, sampled) = match self.reader {
            Reader::Examples(examples, _) => (Vec::new(), examples.finish(), false),
            Reader::Words(counter) => counter.finish(),
        };
        let words = counts.into_iter().map(|WordCount { word, place, lines }| pb::WordCount { word, place, lines });
        let examples = examples.into_iter().chain(listed).map(sent).collect();
        pb::SurveyOutcome { words: words.collect(), examples, sampled, ..Default::default() }
    }
}
