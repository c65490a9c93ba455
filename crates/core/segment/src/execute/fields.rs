//! The part of a plan that filters and groups by parsed fields, after line filters and searches have run.

use skald_model::{FieldReader, GroupedRows, Outcome, coverage::Mark};

use super::{
    cells::{CellFinder, Cells},
    keyed::KeyedPartition,
    label_filters::Outcomes,
    labels::LabelColumns,
    open::OpenPage,
    selection::Selection,
};
use crate::{
    error::{Fault, SegmentError},
    plan::{FieldsPlan, Hit},
};

impl OpenPage<'_> {
    /// Deselects the rows that a label filter drops for an entry of a dictionary. That is cheaper than any line filter.
    pub(super) fn test_dictionaries(
        &mut self,
        plan: &FieldsPlan,
        reader: &mut dyn FieldReader,
        selection: &mut Selection,
    ) -> Result<(), Fault> {
        let mut dropping = plan.tests.iter().filter(|test| test.listed.contains(&Outcome::Dropped)).peekable();
        let Some(tests) = reader.label_tests() else { return Ok(()) };
        if dropping.peek().is_none() {
            return Ok(());
        }
        Mark::DictionaryTest.hit();
        // The exceptions are not known yet, so the rows that may be one are left alone.
        let may_be_whole = plan.exceptions.as_ref().map(|(codes, _)| self.codes().map(|of_rows| of_rows.flags(codes)));
        self.test(dropping, &may_be_whole.transpose()?.unwrap_or_default(), tests, selection).map(drop)
    }

    /// Tests and groups the selected rows. Line filters have `restored` some lines already.
    pub(super) fn group_fields(
        &mut self,
        plan: &FieldsPlan,
        labels: LabelColumns<'_>,
        reader: &mut dyn FieldReader,
        selection: &mut Selection,
        restored: &Selection,
    ) -> Result<GroupedRows, SegmentError> {
        let read = labels.read;
        let fail = |fault| read.fail_lines(fault);
        let whole = self.find_exceptions(plan, selection).map_err(fail)?;
        let mut outcomes = Outcomes::default();
        if let Some(tests) = reader.label_tests() {
            outcomes = self.test(plan.tests.iter(), &whole, tests, selection).map_err(fail)?;
        }
        if let Some(prefilter) = &plan.prefilter {
            Mark::LabelSearch.hit();
            self.search(prefilter, selection).map_err(fail)?;
        }
        let finder = CellFinder::skipping(selection, &whole);
        let whole_rows = self.count_whole(plan, &finder, restored).map_err(fail)?;
        if selection.is_empty() {
            return Ok(GroupedRows { whole_rows, ..GroupedRows::default() });
        }
        Ok(GroupedRows { whole_rows, ..self.group(plan, labels, &outcomes, &finder, reader)? })
    }

    /// Divides the selected rows into groups, and prints their examples.
    fn group(
        &mut self,
        plan: &FieldsPlan,
        mut labels: LabelColumns<'_>,
        outcomes: &Outcomes,
        finder: &CellFinder<'_>,
        reader: &mut dyn FieldReader,
    ) -> Result<GroupedRows, SegmentError> {
        let (read, selection) = (labels.read, finder.selection);
        let fail = |fault| read.fail_lines(fault);

        // Stages see labels and metadata as well as the line, so the rows of a group must agree in all three.
        let mut rows = GroupedRows::default();
        let mut partition = labels.split(selection, reader, &mut rows.samples)?;
        self.split(&plan.grouping, finder, &mut partition).map_err(fail)?;
        self.sample(&plan.samples, finder, reader, &mut partition, &mut rows.samples).map_err(fail)?;
        outcomes.split(selection, &mut partition);

        // Values that only name a series make groups, but no further examples.
        let mut partition = KeyedPartition::new(partition, reader.profile().keyed_labels);
        labels.split_by_keys(selection, &mut partition);
        self.split_by_keys(&plan.keys, finder, &mut partition).map_err(fail)?;
        let mut groups = partition.finish(selection);
        labels.add_keys(&mut groups);
        self.add_keys(&plan.keys, finder.skipped, &mut groups).map_err(fail)?;
        let firsts = groups.into_rows(selection, &mut rows);

        // Values that only tell series apart make no groups either: each row carries their hash.
        if let Some(converter) = reader.converter() {
            rows.digests = self.digests(plan, finder, converter).map_err(fail)?;
            labels.add_digests(selection, &firsts, converter, &mut rows);
        }

        // Any row can stand for its group, so only the first row of each is printed.
        let examples = selection.gather(&firsts);
        let lines = self.examples(&plan.grouping, &CellFinder::skipping(&examples, finder.skipped)).map_err(fail)?;
        rows.examples = labels.examples(&examples, lines)?;
        Ok(rows)
    }

    /// Returns for each code whether its rows must be read whole, because one of them may be an exception. The result is empty
    /// if that is so for none.
    fn find_exceptions(&mut self, plan: &FieldsPlan, selection: &Selection) -> Result<Vec<bool>, Fault> {
        let Some((candidates, search)) = &plan.exceptions else { return Ok(Vec::new()) };
        let (hits, codes) = (self.hits(search, selection)?, self.codes()?);
        let is_candidate = codes.flags(candidates);
        let mut is_whole = vec![false; is_candidate.len()];
        for (index, &row) in selection.rows().iter().enumerate() {
            is_whole[codes.get(row)] |= hits.get(index) != Hit::No && is_candidate[codes.get(row)];
        }
        Ok(if is_whole.contains(&true) { is_whole } else { Vec::new() })
    }

    /// Returns the number of rows that were `restored` for line filters, or are selected and read whole.
    fn count_whole(
        &mut self,
        plan: &FieldsPlan,
        finder: &CellFinder<'_>,
        restored: &Selection,
    ) -> Result<usize, Fault> {
        let rows = finder.selection.rows();
        let mut whole: Vec<u32> = match finder.rows(self, &plan.whole)? {
            None => Vec::new(),
            Some(Cells::All) => rows.to_vec(),
            Some(Cells::Some(cells)) => cells.into_iter().map(|(index, _)| rows[index as usize]).collect(),
        };
        if !finder.skipped.is_empty() {
            let codes = self.codes()?;
            whole.extend(rows.iter().filter(|&&row| finder.skipped[codes.get(row)]));
        }
        Ok(restored.len() + whole.iter().filter(|row| restored.rows().binary_search(row).is_err()).count())
    }
}
