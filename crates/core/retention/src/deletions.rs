//! The delete requests of a tenant together. Hundreds that differ only in a value cost about as much as one.

#[cfg(test)]
mod tests;

use skald_job::limited;
use skald_logql::{QueryError, Screen};
use skald_model::Rows;

use crate::{Covered, Deletion, cost};

/// Compiled delete requests. Each keeps its own times, arrival number, count and errors.
#[derive(Debug, Default)]
pub struct Deletions {
    pub(crate) all: Vec<Deletion>,
    /// Built for the first rows, since many queries meet none that a request covers.
    screens: Option<Vec<Screen>>,
    /// Stays set if a job is interrupted in the middle of a pipeline.
    is_marking: bool,
}

/// For each request the ascending rows that it must test, or `None` for all.
type Candidates = Vec<Option<Vec<u32>>>;

impl From<Vec<Deletion>> for Deletions {
    fn from(all: Vec<Deletion>) -> Self {
        Self { all, ..Self::default() }
    }
}

impl Deletions {
    /// True if they will hide the same rows as newly compiled ones would.
    pub fn are_reusable(&self) -> bool {
        !self.is_marking && self.all.iter().all(|deletion| deletion.problem().is_none())
    }

    /// Marks the covered rows in `hidden`.
    pub(crate) fn mark(&mut self, rows: &Rows, hidden: &mut [bool]) -> Result<(), QueryError> {
        self.is_marking = true;
        for (candidates, deletion) in self.candidates(rows).into_iter().zip(&mut self.all) {
            deletion.mark(rows, candidates.as_deref(), hidden)?;
        }
        self.is_marking = false;
        Ok(())
    }

    fn candidates(&mut self, rows: &Rows) -> Candidates {
        let all = &self.all;
        let screens = self.screens.get_or_insert_with(|| {
            let pipelines: Vec<_> = all.iter().map(Deletion::stages).collect();
            limited(cost::COMPILING, || Screen::all(&pipelines)).unwrap_or_default()
        });
        let mut candidates = vec![None; all.len()];
        screens.retain_mut(|screen| run(screen, all, rows, &mut candidates));
        candidates
    }
}

/// Finds the `candidates` of the members of `screen`. Returns false if that is too costly. They then test all rows, and
/// those at fault fail on their own.
fn run(screen: &mut Screen, all: &[Deletion], rows: &Rows, candidates: &mut Candidates) -> bool {
    /// With more candidates for each row, a screen gains too little for their memory.
    const PER_ROW_MAX: usize = 16;
    let Some((first, last)) = rows.time_range() else { return true };
    let members = || screen.members().iter().map(|&member| &all[member]);
    let is_covered = |labels| members().any(|deletion| deletion.covers(labels, (first, last.next())) != Covered::None);
    let covered = rows.streams().filter(|(labels, _)| is_covered(labels));
    let selection: Vec<u32> = covered.flat_map(|(_, range)| range.start as u32..range.end as u32).collect();

    let mut found = vec![Vec::new(); all.len()];
    let mut room = PER_ROW_MAX * selection.len() + all.len();
    let add = |row, member: usize| {
        if room > 0 && found[member].last() != Some(&row) {
            found[member].push(row);
            room -= 1;
        }
    };
    let is_affordable = limited(cost::of_batch(rows, &selection), || screen.run(rows, &selection, add)).is_ok();
    if is_affordable && room > 0 {
        for &member in screen.members() {
            found[member].sort_unstable();
            candidates[member] = Some(std::mem::take(&mut found[member]));
        }
    }
    is_affordable
}
