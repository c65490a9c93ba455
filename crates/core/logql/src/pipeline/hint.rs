//! Execution of hints: line prefilters derived from label filters.

use skald_model::{Labels, LineCondition, Rows};

use crate::{
    analysis::Hint,
    stage::{DENSE_SHARE, Prefilter, Step, StepKind, keep},
};

/// A compiled hint.
#[derive(Debug)]
pub(super) struct HintExec {
    hint: Hint,
    /// `None` if no line can pass.
    prefilter: Option<Prefilter>,
    /// Number of rows for which the hint is still skipped, because it recently dropped too few.
    skip_rows: usize,
}

/// Number of rows for which a hint is skipped after it dropped less than half of a run.
const HINT_SKIP_ROWS: usize = 50_000;

impl HintExec {
    pub(super) fn compile(hint: Hint) -> Option<Self> {
        let prefilter = Prefilter::new(&hint.condition);
        let useful = prefilter.is_some() || hint.condition == LineCondition::NEVER;
        useful.then_some(Self { hint, prefilter, skip_rows: 0 })
    }

    pub(super) fn step(&self) -> Step {
        let Hint { absent, condition } = &self.hint;
        Step { text: condition.to_string(), kind: StepKind::Hint { absent: absent.clone() } }
    }

    /// Filters the selected rows of one run.
    pub(super) fn select(&mut self, rows: &Rows, labels: &Labels, selected: &mut Vec<u32>) {
        let (Some(first), Some(last)) = (selected.first(), selected.last()) else { return };
        let before = selected.len();
        if self.skip_rows > 0 {
            self.skip_rows = self.skip_rows.saturating_sub(before);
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
            self.skip_rows = HINT_SKIP_ROWS;
        }
    }
}
