//! Applies line filters to a page. Only the lines that a search of the columns leaves undecided are printed.

use skald_model::{LineFilters, LineTest, coverage::Mark};

use super::{hits::Hits, open::OpenPage, selection::Selection};
use crate::{
    error::Fault,
    plan::{Hit, LineFilterPlan},
};

impl OpenPage<'_> {
    /// Keeps exactly the rows that pass `filters`, which have these `tests`. Returns the rows that the searches left undecided.
    pub(super) fn filter_lines(
        &mut self,
        plan: &LineFilterPlan,
        tests: &[LineTest],
        filters: &dyn LineFilters,
        selection: &mut Selection,
    ) -> Result<Selection, Fault> {
        let mut is_undecided = vec![false; self.rows];
        for (number, search) in &plan.searches {
            let hits = self.hits(search, selection)?;
            apply(&tests[*number], hits, selection, &mut is_undecided);
        }
        if !is_undecided.contains(&true) {
            return Ok(Selection::default());
        }
        let mut undecided = selection.clone();
        undecided.retain_rows(|row| is_undecided[row]);
        if undecided.is_empty() {
            return Ok(undecided);
        }

        let (groups, examples) = self.examples_of_groups(&plan.undecided, &undecided)?;
        let mut passed: Vec<u32> = (0..examples.len() as u32).collect();
        filters.filter_lines(&examples, &mut passed);
        let mut passes = vec![false; examples.len()];
        passed.into_iter().for_each(|group| passes[group as usize] = true);
        let mut has_failed = is_undecided;
        undecided
            .rows()
            .iter()
            .zip(groups)
            .for_each(|(&row, group)| has_failed[row as usize] = !passes[group as usize]);
        selection.retain_rows(|row| !has_failed[row]);
        Ok(undecided)
    }
}

/// Deselects the rows whose `hits` fail `test`, and marks the rows that it leaves undecided.
fn apply(test: &LineTest, mut hits: Hits, selection: &mut Selection, is_undecided: &mut [bool]) {
    if !test.is_exact {
        hits = hits.and(Hits::All(Hit::Maybe));
    }
    let failing = if test.is_negative { Hit::Yes } else { Hit::No };
    match hits {
        Hits::All(hit) if hit == failing => *selection = Selection::default(),
        Hits::All(Hit::Maybe) => is_undecided.fill(true),
        Hits::All(_) => {}
        Hits::Each(hits) => {
            Mark::LineTest.hit();
            for (&row, _) in selection.rows().iter().zip(&hits).filter(|(_, hit)| **hit == Hit::Maybe) {
                is_undecided[row as usize] = true;
            }
            selection.retain(|index, _| hits[index] != failing);
        }
    }
}
