//! Applies line filters to a page. Only the lines for which a search of the columns does not decide are restored.

use skald_model::{FieldReader, LineTest};

use super::{
    hits::{Hit, Hits},
    open::OpenPage,
    projection::Projection,
    search::Goal,
    selection::Selection,
};
use crate::error::Fault;

impl OpenPage<'_> {
    /// Keeps exactly the rows that pass the line filters of `reader`. Returns the rows whose lines it had to restore.
    pub(crate) fn filter(
        &mut self,
        selection: &mut Selection,
        reader: &mut dyn FieldReader,
    ) -> Result<Selection, Fault> {
        if reader.line_tests().is_empty() {
            return Ok(Selection::default());
        }
        let mut is_undecided = vec![false; self.rows];
        for test in reader.line_tests() {
            self.apply(test, selection, &mut is_undecided)?;
        }
        if !is_undecided.contains(&true) {
            return Ok(Selection::default());
        }

        let mut undecided = selection.clone();
        undecided.retain_rows(|row| is_undecided[row]);
        if !undecided.is_empty() {
            let mut passed: Vec<u32> = (0..undecided.len() as u32).collect();
            let lines = match self.project_filters(&undecided, reader) {
                Some(projection) => self.examples(&undecided, &projection)?,
                None => self.lines(&undecided)?,
            };
            reader.filter_lines(&lines, &mut passed);
            let mut has_failed = is_undecided;
            passed.iter().for_each(|&index| has_failed[undecided.rows()[index as usize] as usize] = false);
            selection.retain_rows(|row| !has_failed[row]);
        }
        Ok(undecided)
    }

    /// Deselects the rows that fail `test`, and marks by row those that it leaves undecided.
    fn apply(&mut self, test: &LineTest, selection: &mut Selection, is_undecided: &mut [bool]) -> Result<(), Fault> {
        let goal = if test.is_exact { Goal::Decide } else { Goal::Narrow };
        let mut hits = self.hits(selection, &test.condition, goal, &|_| true)?;
        if !test.is_exact {
            hits = hits.and(Hits::All(Hit::Maybe));
        }
        let failing = if test.is_negative { Hit::Yes } else { Hit::No };
        match hits {
            Hits::All(hit) if hit == failing => *selection = Selection::default(),
            Hits::All(Hit::Maybe) => is_undecided.fill(true),
            Hits::All(_) => {}
            Hits::Each(hits) => {
                for (&row, _) in selection.rows().iter().zip(&hits).filter(|(_, hit)| **hit == Hit::Maybe) {
                    is_undecided[row as usize] = true;
                }
                selection.retain(|index, _| hits[index] != failing);
            }
        }
        Ok(())
    }

    /// Has the lines of a shape read whole if one of them may be an exception to its use.
    pub(crate) fn find_exceptions(
        &mut self,
        selection: &Selection,
        projection: &mut Projection,
        reader: &dyn FieldReader,
    ) -> Result<(), Fault> {
        let has_exceptions = (0..projection.0.len()).any(|code| projection.has_exceptions(code));
        let Some(exception) = reader.exception().filter(|_| has_exceptions) else { return Ok(()) };
        let hits = self.hits(selection, exception, Goal::Decide, &|code| projection.has_exceptions(code))?;
        for (index, &row) in selection.rows().iter().enumerate() {
            if hits.get(index) != Hit::No && projection.has_exceptions(self.code(row)) {
                projection.0[self.code(row)] = None;
            }
        }
        Ok(())
    }

    /// Returns the number of rows that were `restored` for line filters, or are selected and read whole.
    pub(crate) fn whole_rows(&self, selection: &Selection, projection: &Projection, restored: &Selection) -> usize {
        if self.codes_of(selection).iter().all(|&code| projection.0[code].is_some()) {
            return restored.len();
        }
        let whole = selection.rows().iter().filter(|&&row| projection.0[self.code(row)].is_none());
        restored.len() + whole.filter(|row| restored.rows().binary_search(row).is_err()).count()
    }
}
