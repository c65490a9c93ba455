//! Finds one term of a plain search in the lines of a page, by the steps of its [plan](TermColumns).

use skald_model::{Findings, Searcher, coverage::Mark};

use super::{cells::CellFinder, hits::Hits, label_filters::test_cells, open::OpenPage, selection::Selection};
use crate::{
    error::Fault,
    plan::{ColumnRead, Grouping, Hit, SearchPlan, TermColumns},
};

/// The search for one term in one page.
pub(super) struct TermSearch<'s, 'a> {
    pub(super) page: &'s mut OpenPage<'a>,
    pub(super) number: usize,
    pub(super) searcher: &'s mut dyn Searcher,
    /// By row.
    pub(super) findings: &'s mut [Findings],
}

impl TermSearch<'_, '_> {
    /// Adds to the findings of the `open` rows, until each tells whether its row passes. Returns the number of lines that it
    /// had to restore.
    pub(super) fn run(mut self, plan: &TermColumns, open: &Selection) -> Result<usize, Fault> {
        self.in_values(&plan.values, open)?;
        if let Some((codes, grouping)) = &plan.excerpts {
            let mut rows = open.clone();
            self.page.keep(codes, &mut rows)?;
            self.in_excerpts(grouping, &rows)?;
        }
        let Some(lines) = &plan.lines else { return Ok(0) };

        // By row, whether only its whole line decides it.
        let mut is_undecided = vec![false; self.page.rows];
        for (codes, search) in &plan.hidden {
            let mut rows = open.clone();
            rows.retain_rows(|row| !self.findings[row].has(Findings::VALUE));
            self.page.keep(codes, &mut rows)?;
            let hits = self.page.hits(search, &rows)?;
            for (index, &row) in rows.rows().iter().enumerate() {
                // Text in a label passes unless the line has the field, whatever its value.
                let is_in_label = self.findings[row as usize] == Findings::TEXT;
                is_undecided[row as usize] |= hits.get(index) != Hit::No || is_in_label;
            }
        }
        if let Some(searches) = &plan.text {
            let mut without_field = open.clone();
            without_field.retain_rows(|row| self.findings[row] == Findings::NONE && !is_undecided[row]);
            self.find_text(searches, &without_field, &mut is_undecided)?;
        }
        if !is_undecided.iter().fold(false, |any, &is_undecided| any | is_undecided) {
            return Ok(0);
        }
        let mut undecided = open.clone();
        undecided.retain_rows(|row| is_undecided[row]);
        for (&row, line) in undecided.rows().iter().zip(self.page.print(lines, &undecided, &[])?.iter()) {
            let found = &mut self.findings[row as usize];
            *found = if self.searcher.passes(self.number, line, *found) { Findings::VALUE } else { Findings::FIELD };
        }
        Ok(undecided.len())
    }

    fn in_values(&mut self, columns: &[ColumnRead], open: &Selection) -> Result<(), Fault> {
        let Self { page, number, searcher, findings } = self;
        let finder = CellFinder::new(open);
        for read in columns {
            let Some((values, cells)) = finder.read(page, read)? else { continue };
            Mark::FieldSlot.hit();
            if let Some(found) = cells.floats(&values, open)?.and_then(|numbers| searcher.in_numbers(*number, &numbers))
            {
                let mut found = found.into_iter();
                cells.each(open, |index, _| found.next().map(|it| findings[open.rows()[index] as usize] |= it))?;
                continue;
            }
            let test = |value: &[u8]| searcher.in_value(*number, value).to_bits();
            test_cells(&values, &cells, open, Vec::new(), test, |row, bits| {
                findings[row] |= Findings::from_bits(bits)
            })?;
        }
        Ok(())
    }

    /// Reads one excerpt for all `rows` that agree in its slots.
    fn in_excerpts(&mut self, grouping: &Grouping, rows: &Selection) -> Result<(), Fault> {
        if rows.is_empty() {
            return Ok(());
        }
        Mark::FieldExcerpt.hit();
        let (groups, excerpts) = self.page.examples_of_groups(grouping, rows)?;
        let found: Vec<Findings> =
            excerpts.iter().map(|excerpt| self.searcher.in_excerpt(self.number, excerpt)).collect();
        rows.rows().iter().zip(groups).for_each(|(&row, group)| self.findings[row as usize] |= found[group as usize]);
        Ok(())
    }

    fn find_text(
        &mut self,
        (sure, escaped): &(SearchPlan, SearchPlan),
        rows: &Selection,
        is_undecided: &mut [bool],
    ) -> Result<(), Fault> {
        let (sure, doubtful) = (self.page.hits(sure, rows)?, self.page.hits(escaped, rows)?);
        // Most pages have no doubts, and many have no hits.
        if !matches!(sure, Hits::All(Hit::No)) {
            for (index, &row) in rows.rows().iter().enumerate() {
                self.findings[row as usize] |=
                    if sure.get(index) == Hit::Yes { Findings::TEXT } else { Findings::NONE };
            }
        }
        if sure.has(Hit::Maybe) || !matches!(doubtful, Hits::All(Hit::No)) {
            for (index, &row) in rows.rows().iter().enumerate() {
                let sure = sure.get(index);
                is_undecided[row as usize] |= sure != Hit::Yes && sure.max(doubtful.get(index)) != Hit::No;
            }
        }
        Ok(())
    }
}
