//! Summarises the rows of a page without restoring their lines: their new features, and the values of all their fields.

use std::{collections::BTreeMap, sync::Arc};

use skald_model::{Excerpt, Labels, ShapeUse, ValueSink};

use super::{cells::CellFinder, open::OpenPage, partition::sizes, selection::Selection, sink::emit};
use crate::{
    columns::{
        ending::Ending,
        page_head::PageHead,
        page_shape::{ColumnFacts, PageShape},
        shapes::Shape,
    },
    error::Fault,
    plan::{Inputs, Printing},
    select::listed::emit_stored,
};

/// Lines are unusual only if they are at most this part of their page.
const UNUSUAL_ROWS_DIVISOR: usize = 16;

/// Returns for each code whether its lines are rare ones, which all differ in a way that their shape does not show.
fn unusual_codes(head: &PageHead<'_>, code_rows: &[usize]) -> Vec<bool> {
    let has_rest =
        |shape: Shape<'_>| shape.slots.iter().any(|slot| matches!(slot.ending, Ending::Rest | Ending::QuotedRest));
    let mut is_unusual: Vec<bool> = (0..code_rows.len()).map(|code| head.shape(code).is_none_or(has_rest)).collect();
    let rows: usize =
        code_rows.iter().zip(&is_unusual).map(|(&rows, &is_unusual)| rows * usize::from(is_unusual)).sum();
    // Format 2 also has pages of prose, whose lines are sampled like any others.
    if head.is_described() && rows * UNUSUAL_ROWS_DIVISOR > code_rows.iter().sum() {
        is_unusual.fill(false);
    }
    is_unusual
}

impl OpenPage<'_> {
    /// Marks the selected rows that are unusual lines, or are the first to have a feature for which `is_new` is true.
    pub(crate) fn novel(
        &mut self,
        selection: &Selection,
        is_new: &mut dyn FnMut(u64) -> bool,
    ) -> Result<Vec<bool>, Fault> {
        let (head, codes) = (self.head()?, self.codes()?);
        // Only the first row of a shape can be new. Whole lines and the rests of rare ones have no feature to judge them by.
        let is_unusual = unusual_codes(&head, &codes.sizes);
        let mut seen = vec![false; head.shapes.len()];
        let by_shape = selection.rows().iter().map(|&row| {
            let code = codes.get(row);
            let is_first = !std::mem::replace(&mut seen[code], true);
            is_unusual[code] || is_first && head.shape_feature(code).is_some_and(&mut *is_new)
        });
        let mut novel: Vec<bool> = by_shape.collect();

        // Only the values that the head lists have features of their own, so no other column is loaded.
        let mut readers = vec![Vec::new(); head.columns.len()];
        for code in head.all_codes() {
            let listed = head.slot_columns[code].iter().filter(|&&column| head.is_listed(column));
            listed.for_each(|&column| readers[column].push(code));
        }
        let (finder, mut inputs) = (CellFinder::new(selection), Inputs::of_whole_page(&head));
        for (column, (mut readers, features)) in readers.into_iter().zip(head.value_features()).enumerate() {
            readers.dedup();
            let Some((values, cells)) = finder.read(self, &inputs.column(&head, column, &readers))? else { continue };
            let mut seen = vec![false; features.len()];
            cells.each(selection, |index, position| {
                let entry = values.stored.number(position, 0)? as usize;
                if !std::mem::replace(seen.get_mut(entry)?, true) {
                    novel[index] |= is_new(features[entry]);
                }
                Some(())
            })?;
        }
        Ok(novel)
    }

    /// Feeds the values of the selected rows to `sink`. Marks in `whole` the rows that the sink needs in full.
    pub(crate) fn survey(
        &mut self,
        selection: &Selection,
        labels: &Labels,
        sink: &mut dyn ValueSink,
        whole: &mut [bool],
    ) -> Result<(), Fault> {
        assert_eq!(whole.len(), self.rows, "`whole` is indexed by row");
        let (head, codes) = (self.head()?, self.codes()?);

        // By column, its fields, each with the ascending codes that read it. A key of several JSON objects has several.
        let mut fields: Vec<BTreeMap<u32, Vec<usize>>> = vec![BTreeMap::new(); head.columns.len()];
        let mut is_partial = vec![true; head.shapes.len()];
        let mut strings = vec![Vec::new(); head.shapes.len()];
        let selected: Vec<u16> = selection.rows().iter().map(|&row| codes.get(row) as u16).collect();
        let (rows, facts) = (sizes(&selected, is_partial.len()), ColumnFacts::default());
        for code in codes.of(selection) {
            let Some(shape) = PageShape::new(&head, code, &facts) else { continue };
            let named = sink.shape(labels, &shape, rows[code].into());
            (is_partial[code], strings[code]) = (named.is_partial, named.strings);
            for (slot, field) in named.slots {
                let readers = fields[head.slot_columns[code][slot]].entry(field).or_default();
                if readers.last() != Some(&code) {
                    readers.push(code);
                }
            }
        }
        selection
            .rows()
            .iter()
            .zip(selected)
            .for_each(|(&row, code)| whole[row as usize] = is_partial[usize::from(code)]);

        let (finder, mut inputs) = (CellFinder::new(selection), Inputs::of_whole_page(&head));
        for (column, fields) in fields.into_iter().enumerate() {
            for (field, readers) in fields {
                if let Some((values, cells)) = finder.read(self, &inputs.column(&head, column, &readers))? {
                    emit(&values, &cells, selection, field, sink)?;
                }
            }
        }
        while strings.iter().any(|of_code| !of_code.is_empty()) {
            self.emit_strings(selection, strings.iter_mut().map(Vec::pop).collect(), sink)?;
        }
        Ok(())
    }

    /// Prints one string of several slots for each code that has one in `strings`, and feeds them to `sink`.
    fn emit_strings(
        &mut self,
        selection: &Selection,
        strings: Vec<Option<(u32, Excerpt)>>,
        sink: &mut dyn ValueSink,
    ) -> Result<(), Fault> {
        let (head, codes) = (self.head()?, self.codes()?);
        let field = |index: u32| Some(strings[codes.get(selection.rows()[index as usize])].as_ref()?.0);
        let (indexes, fields): (Vec<u32>, Vec<u32>) =
            (0..selection.len() as u32).filter_map(|index| Some((index, field(index)?))).unzip();
        let excerpts = strings.into_iter().map(|string| {
            string.map(|(_, excerpt)| Arc::new(ShapeUse { excerpt: Some(excerpt), ..ShapeUse::default() }))
        });
        let printing = Printing::of_parts(&head, excerpts.collect(), &[], &mut Inputs::of_whole_page(&head));
        let values = self.print(&printing, &selection.gather(&indexes), &[])?;
        fields.into_iter().zip(values.iter()).for_each(|(field, value)| emit_stored(sink, field, value, 1));
        Ok(())
    }
}
