//! Finds the rows of a page whose lines meet a condition, in the columns that its [plan](SearchPlan) names.
//!
//! The result has three values: a row is sure to meet the condition, is sure not to, or only its whole line can tell.

use std::cell::LazyCell;

use skald_model::coverage::Mark;

use super::{
    cells::{CellFinder, Cells},
    codes::RowCodes,
    hits::Hits,
    open::{OpenPage, Values},
    selection::Selection,
    typed_search::may_be_within,
};
use crate::{
    columns::{
        encoding::LoadedColumn,
        literal::{Cuts, Literal},
        page_head::{MALFORMED, PageHead},
    },
    encoding::buffer::OutputBuffer,
    error::Fault,
    plan::{ColumnSearch, Hit, LiteralLocations, SearchPlan},
};

impl OpenPage<'_> {
    /// Deselects the rows whose lines cannot meet the condition of `plan`.
    pub(crate) fn search(&mut self, plan: &SearchPlan, selection: &mut Selection) -> Result<(), Fault> {
        self.hits(plan, selection)?.narrow(selection);
        Ok(())
    }

    /// Returns whether the selected lines meet the condition of `plan`.
    pub(super) fn hits(&mut self, plan: &SearchPlan, selection: &Selection) -> Result<Hits, Fault> {
        if selection.is_empty() {
            return Ok(Hits::All(Hit::No));
        }
        let finder = CellFinder::new(selection);
        Hits::of_condition(&plan.searched, &mut |number| {
            let (head, codes) = (self.head()?, self.codes()?);
            let literal = &plan.searched.literals[number];
            LiteralSearch { page: self, head: &head, codes: &codes, finder: &finder, literal }
                .run(&plan.locations[number])
        })
    }
}

/// The search for one literal in one page.
struct LiteralSearch<'s, 'a> {
    page: &'s mut OpenPage<'a>,
    head: &'s PageHead<'a>,
    codes: &'s RowCodes,
    finder: &'s CellFinder<'s>,
    literal: &'s Literal,
}

impl LiteralSearch<'_, '_> {
    fn run(mut self, LiteralLocations { of_code, searches }: &LiteralLocations) -> Result<Hits, Fault> {
        let Self { head, codes, finder, .. } = self;
        let rows = finder.selection.rows();
        let mut is_open = finder.selected(codes).to_vec();
        // The head often decides for the whole page. Only otherwise are rows visited.
        let of_selected = of_code.iter().zip(&is_open).filter(|(_, is_open)| **is_open).map(|(hit, _)| *hit);
        let mut hits = match Hits::of(of_selected.collect()) {
            Hits::All(hit) if searches.is_empty() => return Ok(Hits::All(hit)),
            Hits::All(hit) => vec![hit; rows.len()],
            Hits::Each(_) => rows.iter().map(|&row| of_code[codes.get(row)]).collect(),
        };
        let (listed, mut others): (Vec<_>, Vec<_>) = searches.iter().partition(|search| head.is_listed(search.column));
        for search in &listed {
            self.mark(search, &is_open, &mut hits)?;
        }
        // Dictionaries are cheap to search, and may have found the literal in all rows of a shape.
        if !listed.is_empty() && !others.is_empty() {
            is_open.fill(false);
            rows.iter().zip(&hits).for_each(|(&row, &hit)| is_open[codes.get(row)] |= hit != Hit::Yes);
        }
        others.retain(|search| search.codes.iter().any(|&code| is_open[code]));
        // One search of the pool usually rules out all of its columns.
        let is_within_pool = |search: &ColumnSearch| head.columns.is_pooled(search.column) && search.cuts.is_empty();
        if let Some(pool) = &head.columns.pool
            && !self.page.has_loaded_pool()
            && others.iter().any(|other| is_within_pool(other))
            && self.page.peek_texts(pool)?.is_some_and(|texts| !self.literal.may_be_within(&texts))
        {
            Mark::PoolSearch.hit();
            others.retain(|other| !is_within_pool(other));
        }
        for search in others {
            self.mark(search, &is_open, &mut hits)?;
        }
        Ok(Hits::of(hits))
    }

    /// Marks the rows whose value the literal touches, among the rows whose code `is_open`.
    fn mark(&mut self, search: &ColumnSearch, is_open: &[bool], hits: &mut [Hit]) -> Result<(), Fault> {
        let ColumnSearch { column, cuts, if_touched, .. } = *search;
        let mut is_read = vec![false; is_open.len()];
        search.codes.iter().for_each(|&code| is_read[code] = is_open[code]);
        if !is_read.contains(&true) || cuts.is_empty() && self.is_ruled_out(search)? {
            return Ok(());
        }
        let values = self.page.load(&search.handle)?;
        let holders = self.page.holders(column, search.codes.iter().map(|&code| code as u16).collect())?;
        let cells = LazyCell::new(|| self.finder.cells(self.codes, &is_read, &holders));
        let (literal, selection) = (self.literal, self.finder.selection);
        let may_print = &|part: &[u8]| self.head.columns[column].may_print(part);
        ValueSearch { values: &values, selection, literal, cuts, may_print }.mark(&|| &*cells, if_touched, hits)
    }

    /// Returns true if a column that is not loaded cannot have the literal within a value. Most are ruled out without their
    /// numbers, at half the cost of loading them.
    fn is_ruled_out(&mut self, search: &ColumnSearch) -> Result<bool, Fault> {
        if self.page.loaded(&search.handle).is_some() {
            return Ok(false);
        }
        let column = &self.head.columns[search.column];
        Ok(self.page.peek_texts(column)?.is_some_and(|texts| !self.literal.may_be_within(&texts)))
    }
}

/// The search for a literal in the values of one loaded column.
pub(super) struct ValueSearch<'s> {
    pub(super) values: &'s Values<'s>,
    pub(super) selection: &'s Selection,
    pub(super) literal: &'s Literal,
    pub(super) cuts: Cuts,
    /// Returns false if the type of the column rules out a part of the literal.
    pub(super) may_print: &'s dyn Fn(&[u8]) -> bool,
}

impl<'s> ValueSearch<'s> {
    /// Raises to `if_touched` the `hits` of the rows whose value the literal touches. Most searches need no `cells`.
    pub(super) fn mark(&self, cells: &dyn Fn() -> &'s Cells, if_touched: Hit, hits: &mut [Hit]) -> Result<(), Fault> {
        let Self { values, selection, literal, cuts, may_print } = *self;
        assert_eq!(hits.len(), selection.len());
        let fits_typed_value = |part: &[u8]| may_print(part) && may_be_within(part, &values.stored, selection, cells);
        let marked = match &values.stored {
            // Each distinct value is tested once.
            LoadedColumn::Dictionary { texts, codes } => {
                literal.touched_entries(texts, &values.head, cuts).map(|touched| {
                    let codes = &codes[..];
                    // Without the lookup of rows and without branches, the loop is several times faster.
                    if hits.len() == codes.len() && matches!(cells(), Cells::All) {
                        let raised = touched.map(|is_touched| if is_touched { if_touched } else { Hit::No });
                        hits.iter_mut().zip(codes).for_each(|(hit, &code)| *hit = raised[usize::from(code)].max(*hit));
                        return Ok(());
                    }
                    self.raise(cells(), hits, if_touched, |position| {
                        codes.get(position).map(|&code| touched[usize::from(code)])
                    })
                })
            }
            // One search through the whole column is faster than one for each selected value.
            LoadedColumn::Texts { ends, texts } => literal.touched(texts, ends, cuts).map(|touched| {
                if !touched.contains(&true) {
                    return Ok(());
                }
                self.raise(cells(), hits, if_touched, |position| touched.get(position).copied())
            }),
            LoadedColumn::Coded { entries, len, codes } => self.touched_entries(entries, *len)?.map(|touched| {
                if !touched.contains(&true) {
                    return Ok(());
                }
                self.raise(cells(), hits, if_touched, |position| {
                    codes.get(position).map(|&code| touched[usize::from(code)])
                })
            }),
            _ if !literal.has_part(cuts, fits_typed_value) => {
                Mark::TypedSearch.hit();
                Some(Ok(()))
            }
            // Typed values have no text to search, so the selected ones are printed first.
            typed => {
                let mut texts = OutputBuffer::new(1024);
                let mut ends = Vec::new();
                cells().each(selection, |index, position| {
                    let timestamp = selection.timestamps()[index];
                    texts.write_growing(values.bytes_max, |out| typed.write(position, timestamp, &values.head, out))?;
                    ends.push(texts.len() as u32);
                    Some(())
                })?;
                let touched = literal.touched(texts.bytes(), &ends, cuts).map(Vec::into_iter);
                touched.map(|mut touched| self.raise(cells(), hits, if_touched, |_| touched.next()))
            }
        };
        marked.unwrap_or_else(|| self.raise(cells(), hits, Hit::Maybe, |_| Some(true)))
    }

    /// Returns, by code, whether the literal touches one of the `entries` of a large dictionary.
    fn touched_entries(&self, entries: &LoadedColumn, len: usize) -> Result<Option<Vec<bool>>, Fault> {
        if let LoadedColumn::Texts { ends, texts } = entries {
            return Ok(self.literal.touched(texts, ends, self.cuts));
        }
        let mut texts = OutputBuffer::new(1024);
        let mut ends = Vec::with_capacity(len);
        for entry in 0..len {
            texts.write_growing(self.values.bytes_max, |out| entries.write(entry, 0, &[], out)).ok_or(MALFORMED)?;
            ends.push(texts.len() as u32);
        }
        Ok(self.literal.touched(texts.bytes(), &ends, self.cuts))
    }

    /// Raises to `hit` the rows of the cells at whose positions `is_touched` holds.
    #[inline]
    fn raise(
        &self,
        cells: &Cells,
        hits: &mut [Hit],
        hit: Hit,
        mut is_touched: impl FnMut(usize) -> Option<bool>,
    ) -> Result<(), Fault> {
        cells.each(self.selection, |index, position| {
            hits[index] = hits[index].max(if is_touched(position)? { hit } else { Hit::No });
            Some(())
        })
    }
}
