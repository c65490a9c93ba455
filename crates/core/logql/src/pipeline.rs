//! The stages of a log query over batches of rows.
//!
//! Line filters that every line passes are left out, so that lines need not even be read for them. Those
//! that stand before anything that changes lines run first, over the whole column. Then
//! come hints: what lines must contain for a later label filter to pass, in runs where the label can
//! only come from the line. What is left of the selection goes row by row through the other stages.

mod steps;

use std::{cmp::Reverse, sync::Arc};

use skald_model::{Labels, LineCondition, Rows, Timestamp};

use crate::{
    error::QueryError,
    plan::{self, Hint},
    row::{ERROR, EXTRACTED_SUFFIX, LineBuffer, Names, RowLabels, StreamView},
    stage::{self, DENSE_SHARE, LineFilterExec, Needed, Prefilter, RowContext, StageExec, keep},
    syntax::ast::{LogExpr, Stage},
};

use steps::Tally;
pub use steps::{Step, StepKind};

/// The compiled stages of one query and the memory they work in.
#[derive(Debug)]
pub(crate) struct Program {
    leading: Vec<LineFilterExec>,
    hints: Vec<HintExec>,
    stages: Vec<StageExec>,
    /// What all of these are, in the order in which they run.
    steps: Vec<Step>,
    tally: Tally,
    /// What the stages and the caller use of the labels that rows come with.
    used: Needed,
    pub(crate) names: Names,
    line: LineBuffer,
    labels: RowLabels,
    scratch: Vec<u8>,
    /// What templates take for the present, nanoseconds since the epoch.
    now: i64,
}

/// A hint and how it fares.
#[derive(Debug)]
struct HintExec {
    hint: Hint,
    /// `None` where no line can pass.
    prefilter: Option<Prefilter>,
    /// Rows that it is not tried on, because it dropped too few of those before.
    rest: usize,
}

/// How many rows a hint rests after it dropped less than half of a run.
const HINT_REST_ROWS: usize = 50_000;

impl HintExec {
    fn compile(hint: Hint) -> Option<Self> {
        let prefilter = Prefilter::new(&hint.condition);
        let useful = prefilter.is_some() || hint.condition == LineCondition::NEVER;
        useful.then_some(Self { hint, prefilter, rest: 0 })
    }

    fn step(&self) -> Step {
        let Hint { absent, condition } = &self.hint;
        Step { text: condition.to_string(), kind: StepKind::Hint { absent: absent.clone() } }
    }

    /// Narrows rows of one run.
    fn select(&mut self, rows: &Rows, labels: &Labels, selected: &mut Vec<u32>) {
        let (Some(first), Some(last)) = (selected.first(), selected.last()) else { return };
        let before = selected.len();
        if self.rest > 0 {
            self.rest = self.rest.saturating_sub(before);
            return;
        }
        let within = *first as usize..*last as usize + 1;
        let present = |name: &String| labels.get(name).is_some() || rows.metadata.may_have(name, within.clone());
        if self.hint.absent.iter().any(present) {
            return;
        }
        let Some(prefilter) = &self.prefilter else { return selected.clear() };
        if before * DENSE_SHARE < within.len() {
            return;
        }
        let hits = prefilter.candidates(&rows.lines, within);
        keep(selected, &hits, false, |_| true);
        if selected.len() * 2 > before {
            self.rest = HINT_REST_ROWS;
        }
    }
}

/// A row that passed all stages.
pub(crate) struct Passed<'a> {
    /// Which row of the batch.
    pub(crate) row: usize,
    pub(crate) view: &'a StreamView<'a>,
    pub(crate) line: &'a [u8],
    pub(crate) labels: &'a mut RowLabels,
    pub(crate) names: &'a mut Names,
}

impl Program {
    /// Compiles the stages of `log`. `names` holds what the caller has named already; `needed` is what it
    /// uses of labels; `now` is what templates take for the present.
    pub(crate) fn compile(log: &LogExpr, mut names: Names, needed: Needed, now: Timestamp) -> Result<Self, QueryError> {
        let log = &plan::with_filters_first(log);
        let (compiled, used) = stage::compile(log, &mut names, needed).map_err(QueryError::BadRequest)?;
        let (mut leading, mut stages, mut by_row) = (Vec::new(), Vec::new(), Vec::new());
        for (stage, step) in compiled {
            match stage {
                StageExec::LineFilter(filter) if filter.passes_all() => {}
                StageExec::LineFilter(filter) if stages.is_empty() => {
                    leading.push((filter, Step { kind: StepKind::Column, ..step }));
                }
                stage => {
                    stages.push(stage);
                    by_row.push(step);
                }
            }
        }
        leading.sort_by_key(|(filter, _)| Reverse(filter.promise()));
        let (leading, mut steps): (Vec<LineFilterExec>, Vec<Step>) = leading.into_iter().unzip();
        let hints: Vec<HintExec> = plan::hints(log).into_iter().filter_map(HintExec::compile).collect();
        steps.extend(hints.iter().map(HintExec::step));
        let tally = Tally::new(steps.len(), stages.len());
        steps.extend(by_row);
        names.fix();
        Ok(Self {
            leading,
            hints,
            stages,
            steps,
            tally,
            used,
            names,
            line: LineBuffer::default(),
            labels: RowLabels::default(),
            scratch: Vec::new(),
            now: now.0,
        })
    }

    /// Replaces what templates take for the present.
    pub(crate) fn set_now(&mut self, now: Timestamp) {
        self.now = now.0;
    }

    /// True when some stage reads lines.
    pub(crate) fn reads_lines(&self) -> bool {
        !self.leading.is_empty() || self.stages.iter().any(StageExec::reads_line)
    }

    /// True when labels alone decide whether a row passes, and with which labels.
    pub(crate) fn only_looks_at_labels(&self) -> bool {
        let at_labels =
            |stage: &StageExec| matches!(stage, StageExec::LabelFilter(_) | StageExec::Drop(_) | StageExec::Keep(_));
        self.leading.is_empty() && self.stages.iter().all(at_labels)
    }

    /// The labels whose values matter of those that rows come with; `None`: all may.
    pub(crate) fn used_labels(&self) -> Option<Vec<Arc<str>>> {
        match &self.used {
            // Parsers rename what they find under a name that is taken.
            Needed::Some { labels, .. } if !self.stages.iter().any(StageExec::reads_line) => {
                let mut used: Vec<Arc<str>> = labels.iter().map(|name| self.names.text(*name).clone()).collect();
                // So is metadata under the name of a stream label.
                let renamed = |name: &Arc<str>| name.strip_suffix(EXTRACTED_SUFFIX).map(Arc::from);
                used.extend(used.iter().filter_map(renamed).collect::<Vec<_>>());
                Some(used)
            }
            _ => None,
        }
    }

    /// True when rows that pass the line filters pass, with the labels they came with.
    pub(crate) fn only_line_filters(&self) -> bool {
        self.stages.is_empty()
    }

    /// What is run, in this order.
    pub(crate) fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// How many rows were offered, and how many were left after each step.
    pub(crate) fn rows_left(&self) -> Vec<u64> {
        self.tally.rows()
    }

    /// The counts so far, to be set again after rows that are not to be counted.
    pub(crate) fn tally(&self) -> Tally {
        self.tally.clone()
    }

    pub(crate) fn set_tally(&mut self, tally: Tally) {
        self.tally = tally;
    }

    /// Counts each row of the next batch as so many; without weights, as one.
    pub(crate) fn weigh(&mut self, weights: &[u32]) {
        weights.clone_into(&mut self.tally.weights);
    }

    /// Narrows an ascending selection by the line filters that run over columns.
    pub(crate) fn filter_lines(&mut self, rows: &Rows, selection: &mut Vec<u32>) {
        self.tally.left(0, selection);
        for (i, filter) in self.leading.iter().enumerate() {
            if selection.is_empty() {
                return;
            }
            filter.select(&rows.lines, selection);
            self.tally.left(i + 1, selection);
        }
        if self.hints.is_empty() {
            return;
        }
        let before = std::mem::take(selection);
        let mut part = Vec::new();
        for (labels, selected) in selected_runs(rows, &before) {
            part.clear();
            part.extend_from_slice(selected);
            for (i, hint) in self.hints.iter_mut().enumerate() {
                hint.select(rows, labels, &mut part);
                self.tally.left(self.leading.len() + i + 1, &part);
            }
            selection.extend_from_slice(&part);
        }
    }

    /// What rows of a run share, and what those `selected` have beside that; ascending or descending.
    pub(crate) fn view<'a>(&mut self, labels: &'a Labels, rows: &'a Rows, selected: &[u32]) -> StreamView<'a> {
        let ends = selected.first().zip(selected.last());
        let range = ends.map_or(0..0, |(a, b)| *a.min(b) as usize..*a.max(b) as usize + 1);
        StreamView::new(labels, &rows.metadata, range, &mut self.names)
    }

    /// Runs the other stages over rows of one stream, selected and already through [`Self::filter_lines`].
    pub(crate) fn run<E>(
        &mut self,
        rows: &Rows,
        view: &StreamView<'_>,
        selection: &[u32],
        mut passed: impl FnMut(Passed<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.tally.entered += self.tally.weight(selection);
        for &row in selection {
            let i = row as usize;
            self.labels.reset(i);
            self.line.reset();
            let original = rows.lines.get(i);
            let mut context = RowContext {
                original,
                timestamp: rows.timestamps[i],
                now: self.now,
                view,
                line: &mut self.line,
                labels: &mut self.labels,
                names: &mut self.names,
                scratch: &mut self.scratch,
            };
            match self.stages.iter_mut().position(|stage| !stage.run(&mut context)) {
                Some(stage) => self.tally.dropped[stage] += self.tally.weight(&[row]),
                None => {
                    let line = self.line.get(original);
                    passed(Passed { row: i, view, line, labels: &mut self.labels, names: &mut self.names })?;
                }
            }
        }
        Ok(())
    }

    /// To be called between batches: keeps the table of names bounded. True when numbers of names begin anew.
    pub(crate) fn end_batch(&mut self) -> bool {
        self.names.trim()
    }
}

/// Splits an ascending selection into the parts of the runs of `rows`; parts without rows are left out.
pub(crate) fn selected_runs<'a>(rows: &'a Rows, selection: &'a [u32]) -> impl Iterator<Item = (&'a Labels, &'a [u32])> {
    let mut rest = selection;
    rows.streams().filter_map(move |(labels, range)| {
        let count = rest.partition_point(|row| (*row as usize) < range.end);
        let (here, behind) = rest.split_at(count);
        rest = behind;
        (!here.is_empty()).then_some((labels, here))
    })
}

/// Which rows of a batch pass the stages of a log query: for whoever narrows rows before they travel.
#[derive(Debug)]
pub struct Pipeline {
    program: Program,
    needs_metadata: bool,
}

impl Pipeline {
    /// Compiles the stages of `log`; its matchers are the caller's business. `now` is what templates take
    /// for the present.
    ///
    /// # Errors
    /// What is wrong with a pattern, template or regular expression.
    pub fn compile(log: &LogExpr, now: Timestamp) -> Result<Self, QueryError> {
        // Only the decision is asked for, no label of the result.
        let mut needed = Needed::none();
        // Rows with errors pass filters of addresses, so parsers must read on to an error as they do for a whole answer.
        if log.stages.iter().any(|stage| matches!(stage, Stage::LabelFilter(filter) if filter.tests_addresses())) {
            needed.add(ERROR);
        }
        let program = Program::compile(log, Names::new(), needed, now)?;
        let needs_metadata = !program.only_line_filters();
        Ok(Self { program, needs_metadata })
    }

    /// The same without hints, to compare with.
    #[cfg(test)]
    pub(crate) fn without_hints(mut self) -> Self {
        self.program.hints.clear();
        self
    }

    /// Replaces `out` by the rows that pass, ascending.
    ///
    /// # Errors
    /// None at present; reserved for stages with a budget.
    pub fn select(&mut self, rows: &Rows, out: &mut Vec<u32>) -> Result<(), QueryError> {
        out.clear();
        out.extend(0..rows.len() as u32);
        self.program.filter_lines(rows, out);
        if self.program.only_line_filters() {
            return Ok(());
        }
        let candidates = std::mem::take(out);
        for (labels, selected) in selected_runs(rows, &candidates) {
            let view = self.program.view(labels, rows, selected);
            self.program.run(rows, &view, selected, |passed| {
                out.push(passed.row as u32);
                Ok::<(), QueryError>(())
            })?;
        }
        self.program.end_batch();
        Ok(())
    }

    /// True when the decision depends on lines.
    pub fn needs_lines(&self) -> bool {
        self.program.reads_lines()
    }

    /// True when the decision may depend on structured metadata.
    pub fn needs_metadata(&self) -> bool {
        self.needs_metadata
    }
}
