//! A compiled pipeline and its execution over a batch of rows.

use std::{cmp::Reverse, sync::Arc};

use skald_job::Reservation;
use skald_model::{Rows, Timestamp};

use super::{
    hint::HintExec,
    run::{SelectedRun, stored_runs},
    tally::Tally,
};
use crate::{
    analysis,
    error::QueryError,
    label_names,
    optimizations::Optimizations,
    row::{BaseLabels, LineBuffer, Names, RowLabels},
    stage::{
        self, LineFilterExec, Needed, RowContext, StageExec, Step, StepKind,
        arrays::{Spread, too_many_combinations},
    },
    syntax::ast::{LogExpr, Stage},
};

/// A pipeline with more stages reports its work for each stage, and not only for each row. Stages that can take longer
/// than one pass over the line also report their own.
const SHORT_STAGES_MAX: usize = 8;
/// Bytes that a search for literal text reads in one operation.
const BYTES_PER_OPERATION: usize = 4;

/// The compiled stages of one query, with their working memory.
#[derive(Debug)]
pub struct Program {
    leading: Vec<LineFilterExec>,
    pub(super) hints: Vec<HintExec>,
    stages: Vec<StageExec>,
    /// The number of leading `stages` whose filters storage applies before it groups rows.
    stored_filters: usize,
    /// True while the rows are the examples of such groups.
    takes_examples: bool,
    /// Descriptions of the filters, hints and stages, in execution order.
    steps: Vec<Step>,
    tally: Tally,
    /// The input labels that the stages and the caller use.
    used: Needed,
    pub names: Names,
    line: LineBuffer,
    labels: RowLabels,
    scratch: Vec<u8>,
    /// Value of `now` in templates, in nanoseconds since the epoch.
    now: i64,
    /// Total length of the text of `stages`.
    text_bytes: usize,
    /// See [`RowContext::limit_error`]. It stays until it is taken.
    pub(super) limit_error: Option<&'static str>,
    /// The labels for whose elements a row is passed on once each.
    pub spread: Spread,
    /// True if a row was left out because its arrays have too many combinations.
    has_overflowed: bool,
    _stages_memory: Reservation,
}

/// A row that passed all stages.
pub struct Passed<'a> {
    /// Index of the row in the batch.
    pub row: usize,
    pub base: &'a BaseLabels<'a>,
    pub line: &'a [u8],
    pub labels: &'a mut RowLabels,
    pub names: &'a mut Names,
}

impl Program {
    /// Compiles the stages of `log`. `names` has the names that the caller has already interned, and `needed` the
    /// labels it uses. `now` is the value of `now` in templates.
    pub fn compile(log: &LogExpr, names: Names, needed: Needed, now: Timestamp) -> Result<Self, QueryError> {
        Self::with_optimizations(log, names, needed, now, Optimizations::On)
    }

    /// Like [`Program::compile`]. Without `optimizations`, all stages run row by row as they are written.
    pub fn with_optimizations(
        log: &LogExpr,
        mut names: Names,
        needed: Needed,
        now: Timestamp,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        let optimizes = optimizations.are_on();
        let log = if optimizes { &analysis::with_filters_first(log) } else { log };
        let mut stages_memory = Reservation::default();
        let (compiled, used) = stage::compile(log, &mut names, needed, optimizations, &mut stages_memory)
            .map_err(QueryError::BadRequest)?;
        let (mut leading, mut stages, mut by_row) = (Vec::new(), Vec::new(), Vec::new());
        for (stage, step) in compiled {
            match stage {
                StageExec::LineFilter(filter) if optimizes && filter.passes_all() => {}
                StageExec::LineFilter(filter) if optimizes && stages.is_empty() => {
                    leading.push((filter, Step { kind: StepKind::Column, ..step }));
                }
                stage => {
                    stages.push(stage);
                    by_row.push(step);
                }
            }
        }
        // Each of these stages is compiled, and only line filters are left out of `stages`.
        let stored = &log.stages[..analysis::stored_filters(&log.stages)];
        let unfiltered = stored.iter().filter(|stage| !matches!(stage, Stage::LineFilter(_))).count();
        let is_filter = |stage: &&StageExec| matches!(stage, StageExec::LineFilter(_));
        let stored_filters = unfiltered + stages[unfiltered..].iter().take_while(is_filter).count();
        leading.sort_by_key(|(filter, _)| Reverse(filter.priority()));
        let (leading, mut steps): (Vec<LineFilterExec>, Vec<Step>) = leading.into_iter().unzip();
        let hints = if optimizes { analysis::hints(log) } else { Vec::new() };
        let hints: Vec<HintExec> = hints.into_iter().filter_map(HintExec::compile).collect();
        steps.extend(hints.iter().map(HintExec::step));
        let tally = Tally::new(steps.len(), stages.len());
        let text_bytes = by_row.iter().map(|step| step.text.len()).sum();
        steps.extend(by_row);
        names.fix();
        Ok(Self {
            leading,
            hints,
            stages,
            stored_filters,
            takes_examples: false,
            steps,
            tally,
            used,
            names,
            line: LineBuffer::default(),
            labels: RowLabels::default(),
            scratch: Vec::new(),
            now: now.0,
            text_bytes,
            limit_error: None,
            spread: Spread::NONE,
            has_overflowed: false,
            _stages_memory: stages_memory,
        })
    }

    /// See [`Pipeline::keeping_removed_names`](super::Pipeline::keeping_removed_names).
    pub(super) fn keep_removed_names(&mut self) {
        self.labels.keeps_removed_names = true;
    }

    /// Sets the value of `now` in templates.
    pub fn set_now(&mut self, now: Timestamp) {
        self.now = now.0;
    }

    /// Returns whether any stage reads lines.
    pub fn reads_lines(&self) -> bool {
        !self.leading.is_empty() || self.stages.iter().any(StageExec::reads_line)
    }

    /// Returns whether labels alone determine if a row passes and which labels it ends up with.
    pub fn reads_only_labels(&self) -> bool {
        let at_labels =
            |stage: &StageExec| matches!(stage, StageExec::LabelFilter(_) | StageExec::Drop(_) | StageExec::Keep(_));
        self.leading.is_empty() && self.stages.iter().all(at_labels)
    }

    /// Returns the input labels whose values matter, or `None` if any may.
    pub fn used_labels(&self) -> Option<Vec<Arc<str>>> {
        let Needed::Some { labels, .. } = &self.used else { return None };
        if self.stages.iter().any(|stage| matches!(stage, StageExec::Search(_))) {
            return None;
        }
        // Metadata can be renamed to a used label, or cause a parser to rename one.
        Some(labels.iter().flat_map(|name| label_names::influences(self.names.text(*name))).map(Arc::from).collect())
    }

    /// Returns whether there are only column filters, so that rows keep their labels.
    pub fn only_line_filters(&self) -> bool {
        self.stages.is_empty()
    }

    /// Returns the steps in execution order.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Returns the number of input rows, followed by the number left after each step.
    pub fn rows_left(&self) -> Vec<u64> {
        self.tally.rows()
    }

    /// Returns the row counts so far, so that they can be restored after rows that must not be counted.
    pub fn tally(&self) -> Tally {
        self.tally.clone()
    }

    pub fn set_tally(&mut self, tally: Tally) {
        self.tally = tally;
    }

    /// Sets the number of rows that each row of the next batch represents. An empty slice means one each.
    fn weigh(&mut self, weights: &[u32]) {
        weights.clone_into(&mut self.tally.weights);
    }

    /// Applies the column filters and hints to an ascending selection.
    pub fn filter_lines(&mut self, rows: &Rows, selection: &mut Vec<u32>) {
        self.tally.left(0, selection);
        let row_bytes = 1 + rows.lines.buffer().len() / rows.len().max(1);
        for (i, filter) in self.leading.iter().enumerate() {
            if selection.is_empty() {
                return;
            }
            skald_job::spend(selection.len() * row_bytes / BYTES_PER_OPERATION);
            filter.select(&rows.lines, selection);
            self.tally.left(i + 1, selection);
        }
        if self.hints.is_empty() {
            return;
        }
        let before = std::mem::take(selection);
        let mut part = Vec::new();
        for (labels, selected) in stored_runs(rows, &before) {
            part.clear();
            part.extend_from_slice(selected);
            for (i, hint) in self.hints.iter_mut().enumerate() {
                skald_job::spend(part.len() * row_bytes / BYTES_PER_OPERATION);
                hint.select(rows, labels, &mut part);
                self.tally.left(self.leading.len() + i + 1, &part);
            }
            selection.extend_from_slice(&part);
        }
    }

    /// Takes the examples of groups of these `sizes`, until [`Program::end_examples`]. Storage has applied the filters on
    /// stored lines to their rows, so `selection` counts as having passed these and the hints.
    pub fn begin_examples(&mut self, sizes: &[u32], selection: &[u32]) {
        self.weigh(sizes);
        self.takes_examples = true;
        (0..=self.leading.len() + self.hints.len()).for_each(|steps| self.tally.left(steps, selection));
    }

    pub fn end_examples(&mut self) {
        self.weigh(&[]);
        self.takes_examples = false;
    }

    /// Returns a run's stream labels and metadata.
    pub fn base_labels<'a>(&mut self, rows: &'a Rows, run: &'a SelectedRun<'_>) -> BaseLabels<'a> {
        BaseLabels::new(&run.labels, run.stored, &rows.metadata, &run.selected, &mut self.names)
    }

    /// Runs the row-by-row stages over selected rows of one stream, which must have passed [`Self::filter_lines`].
    pub fn run<E>(
        &mut self,
        rows: &Rows,
        base: &BaseLabels<'_>,
        selection: &[u32],
        mut passed: impl FnMut(Passed<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.tally.entered += self.tally.weight(selection);
        let is_long = self.stages.len() > SHORT_STAGES_MAX;
        let applied = if self.takes_examples { self.stored_filters } else { 0 };
        for &row in selection {
            let i = row as usize;
            self.labels.reset(i);
            self.line.reset();
            let original = rows.lines.get(i);
            skald_job::spend(self.text_bytes + original.len());
            let mut context = RowContext {
                original,
                timestamp: rows.timestamps[i],
                now: self.now,
                base,
                line: &mut self.line,
                labels: &mut self.labels,
                names: &mut self.names,
                scratch: &mut self.scratch,
                limit_error: &mut self.limit_error,
            };
            let dropped_by = self.stages.iter_mut().enumerate().position(|(number, stage)| {
                if number < applied && !matches!(stage, StageExec::Decolorize) {
                    return false;
                }
                if is_long {
                    skald_job::spend(context.line.get(original).len());
                }
                !stage.run(&mut context)
            });
            match dropped_by {
                Some(stage) => self.tally.dropped[stage] += self.tally.weight(&[row]),
                None if self.labels.has_arrays() => {
                    let (line, names) = (self.line.get(original), &mut self.names);
                    let visit = |labels: &mut RowLabels| passed(Passed { row: i, base, line, labels, names });
                    self.has_overflowed |= !self.spread.for_each(&mut self.labels, visit)?;
                }
                None => {
                    let line = self.line.get(original);
                    passed(Passed { row: i, base, line, labels: &mut self.labels, names: &mut self.names })?;
                }
            }
        }
        Ok(())
    }

    /// Fails if a row could not be spread over the elements of its arrays.
    pub fn check_spread(&self) -> Result<(), QueryError> {
        if self.has_overflowed { Err(QueryError::BadRequest(too_many_combinations())) } else { Ok(()) }
    }

    /// Keeps the name table bounded. Must be called between batches. Returns whether name ids were reset.
    pub fn end_batch(&mut self) -> bool {
        self.names.trim()
    }
}
