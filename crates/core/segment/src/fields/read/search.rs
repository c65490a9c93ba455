//! Finds the rows of a page whose lines meet a condition.
//!
//! It searches the texts of shapes, the dictionaries, and the few columns whose type can contain the literal.

use std::cell::LazyCell;

use skald_model::{FieldReader, LineCondition};

use super::{
    hits::{Hit, Hits},
    literal::{Cuts, LITERAL_BYTES_MAX, Literal},
    open::{Cells, CodeColumns, OpenPage},
    page_head::{MALFORMED, PageHead},
    projection::Projection,
    selection::Selection,
    template::{Step, Template},
};
use crate::{
    buffer::OutputBuffer,
    error::Fault,
    fields::encoding::{ColumnHead, LoadedColumn},
};

/// Maximum number of literals to search for in a page. More would take longer than restoring its lines.
const LITERALS_MAX: usize = 16;

/// State of a search in one page.
struct Search<'s, 'a> {
    page: &'s mut OpenPage<'a>,
    selection: &'s Selection,
    /// The codes of the selected rows, with the templates of those that are searched.
    templates: Vec<(usize, Option<Template>)>,
    /// The number of literals that may still be searched for.
    budget: usize,
    goal: Goal<'s>,
}

/// The purpose of a search.
#[derive(Clone, Copy)]
pub(super) enum Goal<'p> {
    /// To tell for each row whether it meets the condition.
    Decide,
    /// To save restoring the lines that do not. It gives up if most lines do.
    Narrow,
    /// The same, by the slots that a query reads. No other value can make its label filters keep a row.
    NarrowBy(&'p Projection),
}

impl Goal<'_> {
    fn includes(self, code: usize, slot: usize) -> bool {
        match self {
            Self::Decide | Self::Narrow => true,
            Self::NarrowBy(projection) => projection.reads(code, slot),
        }
    }
}

/// The search for a literal in one column, on behalf of all shapes that share it.
#[derive(Clone, Copy)]
struct ColumnSearch {
    cuts: Cuts,
    /// The result for a row whose value the literal touches.
    if_touched: Hit,
}

/// The places in a page at which a literal may be.
struct LiteralPlan {
    /// The result for the rows of each code, unless the literal touches one of their values.
    of_code: Vec<Hit>,
    /// By column.
    searches: Vec<Option<ColumnSearch>>,
    /// The columns in which it may touch a value, for each code.
    required: Vec<CodeColumns>,
}

impl OpenPage<'_> {
    /// Deselects rows whose lines cannot meet `condition`.
    pub(crate) fn search(&mut self, selection: &mut Selection, condition: &LineCondition) -> Result<(), Fault> {
        self.hits(selection, condition, Goal::Narrow, &|_| true)?.narrow(selection);
        Ok(())
    }

    /// Like [`OpenPage::search`], only for the rows that would be costly to group: whole lines, and those with many
    /// values that no label filter has tested.
    pub(crate) fn search_costly(
        &mut self,
        selection: &mut Selection,
        condition: &LineCondition,
        projection: &Projection,
        reader: &dyn FieldReader,
    ) -> Result<(), Fault> {
        let is_costly = projection.0.iter().zip(&self.head.slot_columns).map(|(used, columns)| {
            let Some(used) = used else { return true };
            // The text of a line filter is part of the condition, and may be in slots that are not read.
            reader.line_tests().is_empty()
                && used.tested.is_empty()
                && used.compared.iter().any(|&slot| self.head.listed(columns[slot]).is_none())
        });
        let is_costly: Vec<bool> = is_costly.collect();
        self.hits(selection, condition, Goal::NarrowBy(projection), &|code| is_costly[code])?.narrow(selection);
        Ok(())
    }

    /// Returns whether the selected lines meet `condition`. Those of codes that are not searched may.
    pub(super) fn hits(
        &mut self,
        selection: &Selection,
        condition: &LineCondition,
        goal: Goal<'_>,
        is_searched: &dyn Fn(usize) -> bool,
    ) -> Result<Hits, Fault> {
        if *condition == LineCondition::Always || selection.is_empty() {
            return Ok(Hits::All(Hit::Yes));
        }
        let mut templates = Vec::new();
        for code in self.codes_of(selection) {
            templates.push((code, is_searched(code).then(|| Template::new(&self.head, code, |_| true))));
        }
        if templates.iter().all(|(_, template)| template.is_none()) {
            return Ok(Hits::All(Hit::Maybe));
        }
        Search { page: self, selection, templates, budget: LITERALS_MAX, goal }.hits(condition)
    }
}

impl PageHead<'_> {
    /// Marks the columns that a search for `condition` may load in the rows of `codes`. Returns whether such a search
    /// decides for every row.
    pub(super) fn mark_searched(&self, codes: &[usize], condition: &LineCondition, is_loaded: &mut [bool]) -> bool {
        let mut literals = Vec::new();
        let mut is_decided = add_literals(condition, &mut literals) && literals.len() <= LITERALS_MAX;
        if literals.is_empty() {
            return is_decided;
        }
        // Which of too many literals are searched for depends on the rows.
        if literals.len() > LITERALS_MAX {
            codes.iter().flat_map(|&code| &self.slot_columns[code]).for_each(|&column| is_loaded[column] = true);
            return false;
        }
        let templates: Vec<_> = codes.iter().map(|&code| (code, Some(Template::new(self, code, |_| true)))).collect();
        for literal in literals {
            let plan = self.plan_search(&literal, &templates, Goal::Decide);
            is_decided &= !plan.of_code.contains(&Hit::Maybe);
            for (column, search) in plan.searches.into_iter().enumerate() {
                let Some(search) = search else { continue };
                is_loaded[column] = true;
                is_decided &= search.if_touched == Hit::Yes;
                is_decided &= !literal.may_not_fold(&self.columns[column], self.fields.head);
            }
        }
        is_decided
    }

    fn plan_search(&self, literal: &Literal, templates: &[(usize, Option<Template>)], goal: Goal<'_>) -> LiteralPlan {
        let mut of_code = vec![Hit::No; self.shapes.len()];
        let mut searches: Vec<Option<ColumnSearch>> = vec![None; self.columns.len()];
        let mut required = Vec::with_capacity(templates.len());
        for (code, template) in templates {
            let mut columns = Vec::new();
            let may_hold = |step: &Step, byte| self.may_hold(*code, step.slot, byte);
            let placement = template.as_ref().and_then(|template| literal.placement(template, may_hold));
            match template.as_ref().zip(placement) {
                None => of_code[*code] = Hit::Maybe,
                Some((_, placement)) if placement.in_text => of_code[*code] = Hit::Yes,
                Some((template, placement)) => {
                    let steps = template.steps.iter().zip(placement.cuts);
                    let steps = steps.filter(|(step, _)| goal.includes(*code, step.slot));
                    for (step, cuts) in steps.filter(|(step, cuts)| literal.fits_slot(self, *code, step, *cuts)) {
                        let search = searches[step.column].get_or_insert(ColumnSearch { cuts, if_touched: Hit::Yes });
                        // A cut proves nothing in a shape that lacks it, or if it depends on the next value.
                        if search.cuts != cuts || placement.spans_values && !cuts.is_empty() {
                            search.if_touched = Hit::Maybe;
                        }
                        search.cuts.add(cuts);
                        columns.push(step.column);
                    }
                }
            }
            required.push(CodeColumns { code: *code, columns });
        }

        // Most columns are ruled out by their type or dictionary, and are never loaded.
        for (search, column) in searches.iter_mut().zip(&self.columns) {
            *search = search.filter(|search| literal.may_touch(column, self.fields.head, search.cuts));
        }
        LiteralPlan { of_code, searches, required }
    }
}

/// Adds the literals of `condition` that can be searched for. Returns whether they decide it.
fn add_literals(condition: &LineCondition, literals: &mut Vec<Literal>) -> bool {
    match condition {
        LineCondition::Always => true,
        LineCondition::Literal { bytes, case_insensitive } => {
            let literal = Literal::new(&bytes[..bytes.len().min(LITERAL_BYTES_MAX)], *case_insensitive);
            literal.map(|literal| literals.push(literal)).is_some() && bytes.len() <= LITERAL_BYTES_MAX
        }
        LineCondition::All(parts) | LineCondition::Any(parts) => {
            let undecided =
                parts.iter().filter(|part| **part == LineCondition::Always || !add_literals(part, literals));
            undecided.count() == 0
        }
    }
}

impl Search<'_, '_> {
    fn hits(&mut self, condition: &LineCondition) -> Result<Hits, Fault> {
        match condition {
            LineCondition::Literal { bytes, case_insensitive } if self.budget > 0 => {
                self.budget -= 1;
                // A line with a long literal also has its beginning.
                let literal = Literal::new(&bytes[..bytes.len().min(LITERAL_BYTES_MAX)], *case_insensitive);
                let hits = literal.map_or(Ok(Hits::All(Hit::Maybe)), |literal| self.literal(&literal))?;
                Ok(if bytes.len() > LITERAL_BYTES_MAX { hits.and(Hits::All(Hit::Maybe)) } else { hits })
            }
            LineCondition::All(parts) => parts.iter().try_fold(Hits::All(Hit::Yes), |hits, part| match hits {
                Hits::All(Hit::No) => Ok(hits),
                _ => Ok(hits.and(self.hits(part)?)),
            }),
            // One alternative that is not searched for admits all rows, so all must fit the budget.
            LineCondition::Any(parts) if parts.len() <= self.budget => {
                parts.iter().try_fold(Hits::All(Hit::No), |hits, part| match hits {
                    Hits::All(Hit::Yes) => Ok(hits),
                    _ if !matches!(self.goal, Goal::Decide) && hits.are_mostly_sure() => {
                        Ok(hits.or(Hits::All(Hit::Maybe)))
                    }
                    _ => Ok(hits.or(self.hits(part)?)),
                })
            }
            _ => Ok(Hits::All(Hit::Maybe)),
        }
    }

    /// Returns the rows that contain `literal`.
    fn literal(&mut self, literal: &Literal) -> Result<Hits, Fault> {
        let head = &self.page.head;
        let LiteralPlan { of_code, searches, mut required } = head.plan_search(literal, &self.templates, self.goal);

        // The head often decides for the whole page. Only otherwise are rows visited.
        let mut hits = match Hits::of(required.iter().map(|required| of_code[required.code]).collect()) {
            Hits::All(hit) if searches.iter().all(Option::is_none) => return Ok(Hits::All(hit)),
            Hits::All(hit) => vec![hit; self.selection.len()],
            Hits::Each(_) => self.selection.rows().iter().map(|&row| of_code[self.page.code(row)]).collect(),
        };
        let searches = searches.into_iter().enumerate().filter_map(|(column, search)| Some((column, search?)));
        let (listed, mut others): (Vec<_>, Vec<_>) = searches.partition(|(column, _)| head.listed(*column).is_some());
        for &(column, search) in &listed {
            self.mark(column, &required, literal, search, &mut hits)?;
        }
        // Dictionaries are cheap to search, and may have found the literal in all rows of a shape.
        if !listed.is_empty() && !others.is_empty() {
            let mut is_open = vec![false; of_code.len()];
            for (&row, &hit) in self.selection.rows().iter().zip(&hits) {
                is_open[self.page.code(row)] |= hit != Hit::Yes;
            }
            required.retain(|required| is_open[required.code]);
        }
        // One search of the pool usually rules out all of its columns.
        let is_within_pool = |page: &OpenPage<'_>, (column, search): &(usize, ColumnSearch)| {
            matches!(page.head.columns[*column], ColumnHead::Pooled(_)) && search.cuts.is_empty()
        };
        if others.iter().any(|other| is_within_pool(self.page, other))
            && self.page.peek_pool()?.is_some_and(|texts| !literal.may_be_within(&texts))
        {
            others.retain(|other| !is_within_pool(self.page, other));
        }
        for (column, search) in others {
            self.mark(column, &required, literal, search, &mut hits)?;
        }
        Ok(Hits::of(hits))
    }

    /// Marks the rows whose value in `column` the literal touches.
    fn mark(
        &mut self,
        column: usize,
        required: &[CodeColumns],
        literal: &Literal,
        ColumnSearch { cuts, if_touched }: ColumnSearch,
        hits: &mut [Hit],
    ) -> Result<(), Fault> {
        assert_eq!(hits.len(), self.selection.len());
        let mut is_required = vec![false; self.page.code_rows.len()];
        required.iter().for_each(|required| is_required[required.code] = required.columns.contains(&column));
        // Most columns of texts are ruled out without their numbers, at half the cost of loading them.
        if !is_required.contains(&true)
            || cuts.is_empty() && self.page.peek_texts(column)?.is_some_and(|texts| !literal.may_be_within(&texts))
        {
            return Ok(());
        }
        self.page.load(column)?;
        let values = self.page.column(column)?;
        let selection = self.selection;
        let cells = LazyCell::new(|| self.page.cells_in(column, selection, &is_required));
        let head = self.page.head.fields.head;
        let marked = match values {
            // Each distinct value is tested once.
            LoadedColumn::Dictionary { texts, codes } => literal.touched_entries(texts, head, cuts).map(|touched| {
                let codes = &codes[..];
                self.raise(&cells, hits, if_touched, |position| {
                    codes.get(position).map(|&code| touched[usize::from(code)])
                })
            }),
            // One search through the whole column is faster than one for each selected value.
            LoadedColumn::Texts { ends, texts } => literal.touched(texts, ends, cuts).map(|touched| {
                if !touched.contains(&true) {
                    return Ok(());
                }
                self.raise(&cells, hits, if_touched, |position| touched.get(position).copied())
            }),
            LoadedColumn::Coded { entries, len, codes } => {
                self.touched_entries(entries, *len, literal, cuts)?.map(|touched| {
                    if !touched.contains(&true) {
                        return Ok(());
                    }
                    self.raise(&cells, hits, if_touched, |position| {
                        codes.get(position).map(|&code| touched[usize::from(code)])
                    })
                })
            }
            // Typed values have no text to search, so the selected ones are printed first.
            _ => {
                let mut texts = OutputBuffer::new(1024);
                let mut ends = Vec::new();
                cells.each(selection, |index, position| {
                    texts.write_growing(self.page.line_bytes, |out| {
                        values.write(position, selection.timestamps()[index], head, out)
                    })?;
                    ends.push(texts.len() as u32);
                    Some(())
                })?;
                let touched = literal.touched(texts.bytes(), &ends, cuts).map(Vec::into_iter);
                touched.map(|mut touched| self.raise(&cells, hits, if_touched, |_| touched.next()))
            }
        };
        marked.unwrap_or_else(|| self.raise(&cells, hits, Hit::Maybe, |_| Some(true)))
    }

    /// Returns, by code, whether the literal touches one of the `entries` of a large dictionary.
    fn touched_entries(
        &self,
        entries: &LoadedColumn,
        len: usize,
        literal: &Literal,
        cuts: Cuts,
    ) -> Result<Option<Vec<bool>>, Fault> {
        if let LoadedColumn::Texts { ends, texts } = entries {
            return Ok(literal.touched(texts, ends, cuts));
        }
        let mut texts = OutputBuffer::new(1024);
        let mut ends = Vec::with_capacity(len);
        for entry in 0..len {
            texts.write_growing(self.page.line_bytes, |out| entries.write(entry, 0, &[], out)).ok_or(MALFORMED)?;
            ends.push(texts.len() as u32);
        }
        Ok(literal.touched(texts.bytes(), &ends, cuts))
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
