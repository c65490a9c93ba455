//! A compiled pipeline and its execution over a batch of rows.

use std::{cmp::Reverse, sync::Arc};

use skald_model::{Labels, Rows, Timestamp};

use super::{hint::HintExec, selected_runs, tally::Tally};
use crate::{
    analysis,
    error::QueryError,
    row::{EXTRACTED_SUFFIX, LineBuffer, Names, RowLabels, StreamView},
    stage::{self, LineFilterExec, Needed, RowContext, StageExec, Step, StepKind},
    syntax::ast::LogExpr,
};

/// The compiled stages of one query and the memory they work in.
#[derive(Debug)]
pub(crate) struct Program {
    leading: Vec<LineFilterExec>,
    pub(super) hints: Vec<HintExec>,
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
        let log = &analysis::with_filters_first(log);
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
        let hints: Vec<HintExec> = analysis::hints(log).into_iter().filter_map(HintExec::compile).collect();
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
