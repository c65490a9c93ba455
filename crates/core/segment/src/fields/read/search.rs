//! Finds the rows of a page whose lines may match a condition.
//!
//! It searches the texts of shapes, the dictionaries, and the few columns whose type can contain the literal.

use skald_model::LineCondition;

use super::{
    literal::{Cuts, LITERAL_BYTES_MAX, Literal},
    open::{Cells, CodeColumns, OpenPage},
    projection::Projection,
    selection::Selection,
    template::Template,
};
use crate::{buffer::OutputBuffer, error::Fault, fields::encoding::LoadedColumn};

/// Maximum number of literals to search for in a page. More would take longer than restoring its lines.
const LITERALS_MAX: usize = 16;

/// State of a search in one page.
struct Search<'s, 'a> {
    page: &'s mut OpenPage<'a>,
    selection: &'s Selection,
    /// The codes of the selected rows, with their templates.
    templates: Vec<(usize, Template)>,
    projection: Option<&'s Projection>,
    /// The number of literals that may still be searched for.
    budget: usize,
}

/// The selected rows that may match a condition.
enum Hits {
    All,
    None,
    Some(Vec<bool>),
}

impl Hits {
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::None, _) | (_, Self::None) => Self::None,
            (Self::All, hits) | (hits, Self::All) => hits,
            (Self::Some(left), Self::Some(right)) => {
                assert_eq!(left.len(), right.len(), "both are hits of one selection");
                Self::Some(left.into_iter().zip(right).map(|(a, b)| a & b).collect())
            }
        }
    }

    fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::All, _) | (_, Self::All) => Self::All,
            (Self::None, hits) | (hits, Self::None) => hits,
            (Self::Some(left), Self::Some(right)) => {
                assert_eq!(left.len(), right.len(), "both are hits of one selection");
                Self::Some(left.into_iter().zip(right).map(|(a, b)| a | b).collect())
            }
        }
    }
}

impl OpenPage<'_> {
    /// Deselects rows whose lines cannot match `condition`. With a `projection`, only the slots that its query reads
    /// are searched, because no other value can make that query keep a row.
    pub(crate) fn search(
        &mut self,
        selection: &mut Selection,
        condition: &LineCondition,
        projection: Option<&Projection>,
    ) -> Result<(), Fault> {
        if *condition == LineCondition::Always || selection.is_empty() {
            return Ok(());
        }
        let templates = self
            .codes_of(selection)
            .into_iter()
            .map(|code| (code, Template::new(&self.head, code, |_| true)))
            .collect();
        let mut search = Search { page: self, selection, templates, projection, budget: LITERALS_MAX };
        match search.hits(condition)? {
            Hits::All => {}
            Hits::None => *selection = Selection::default(),
            Hits::Some(hits) => selection.retain(|index, _| hits[index]),
        }
        Ok(())
    }
}

impl Search<'_, '_> {
    fn hits(&mut self, condition: &LineCondition) -> Result<Hits, Fault> {
        match condition {
            LineCondition::Literal { bytes, case_insensitive } if self.budget > 0 => {
                self.budget -= 1;
                // A line with a long literal also has its beginning.
                let literal = Literal::new(&bytes[..bytes.len().min(LITERAL_BYTES_MAX)], *case_insensitive);
                literal.map_or(Ok(Hits::All), |literal| self.literal(&literal))
            }
            LineCondition::All(parts) => parts.iter().try_fold(Hits::All, |hits, part| match hits {
                Hits::None => Ok(hits),
                _ => Ok(hits.and(self.hits(part)?)),
            }),
            // One alternative that is not searched for admits all rows, so all must fit the budget.
            LineCondition::Any(parts) if parts.len() <= self.budget => {
                parts.iter().try_fold(Hits::None, |hits, part| match hits {
                    Hits::All => Ok(hits),
                    _ => Ok(hits.or(self.hits(part)?)),
                })
            }
            _ => Ok(Hits::All),
        }
    }

    /// Returns the rows that may contain `literal`.
    fn literal(&mut self, literal: &Literal) -> Result<Hits, Fault> {
        let head = &self.page.head;
        let mut in_text = vec![false; head.shapes.len()];
        // Each column is searched once, with the cuts of all shapes that share it.
        let mut cuts = vec![Cuts::default(); head.columns.len()];
        let mut required = Vec::with_capacity(self.templates.len());
        for (code, template) in &self.templates {
            // If the literal is in the template's own text, or cannot be located, all rows of the code are hits.
            let placement = literal.placement(template).filter(|placement| !placement.in_text);
            in_text[*code] = placement.is_none();
            let mut columns = Vec::with_capacity(template.steps.len());
            for (step, own) in template.steps.iter().zip(placement.into_iter().flat_map(|placement| placement.cuts)) {
                if self.projection.is_none_or(|projection| projection.reads(*code, step.slot)) {
                    cuts[step.column].add(own);
                    columns.push(step.column);
                }
            }
            required.push(CodeColumns { code: *code, columns });
        }

        // Most columns are ruled out by their type or dictionary, and are never loaded.
        let mut touched = vec![None; cuts.len()];
        for CodeColumns { columns, .. } in &mut required {
            columns.retain(|&column| {
                *touched[column]
                    .get_or_insert_with(|| literal.may_touch(&head.columns[column], head.fields.head, cuts[column]))
            });
        }

        // The head often decides for the whole page. Only otherwise are rows visited.
        let mut hits = match in_text.iter().filter(|in_text| **in_text).count() {
            0 if !touched.contains(&Some(true)) => return Ok(Hits::None),
            0 => vec![false; self.selection.len()],
            codes if codes == required.len() => return Ok(Hits::All),
            _ => self.selection.rows().iter().map(|&row| in_text[self.page.code(row)]).collect(),
        };
        for (column, cells) in self.page.cells(self.selection, required)? {
            self.mark(self.page.column(column)?, &cells, literal, cuts[column], &mut hits)?;
        }
        Ok(if hits.contains(&true) { Hits::Some(hits) } else { Hits::None })
    }

    /// Marks the rows whose value the literal touches.
    fn mark(
        &self,
        values: &LoadedColumn,
        cells: &Cells,
        literal: &Literal,
        cuts: Cuts,
        hits: &mut [bool],
    ) -> Result<(), Fault> {
        assert_eq!(hits.len(), self.selection.len());
        let selection = self.selection;
        let head = self.page.head.fields.head;
        match values {
            // Each distinct value is tested once.
            LoadedColumn::Dictionary { texts, codes } => {
                let mut touched = [false; 256];
                texts
                    .iter()
                    .zip(&mut touched)
                    .for_each(|(text, touched)| *touched = literal.touches(text.of(head), cuts));
                let codes = &codes[..];
                cells.each(selection, |index, position| {
                    codes.get(position).map(|&code| hits[index] |= touched[usize::from(code)])
                })
            }
            // One search through the whole column is faster than one for each selected value.
            LoadedColumn::Texts { ends, texts } => {
                let touched = touched(texts, ends, literal, cuts);
                cells.each(selection, |index, position| touched.get(position).map(|touched| hits[index] |= touched))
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
                let mut touched = touched(texts.bytes(), &ends, literal, cuts).into_iter();
                cells.each(selection, |index, _| touched.next().map(|touched| hits[index] |= touched))
            }
        }
    }
}

/// Returns, for each of the values concatenated in `texts`, whether the literal touches it.
fn touched(texts: &[u8], ends: &[u32], literal: &Literal, cuts: Cuts) -> Vec<bool> {
    assert_eq!(ends.last().map_or(0, |&end| end as usize), texts.len(), "the values fill the texts");
    let Some(texts) = literal.fold(texts) else { return vec![true; ends.len()] };
    let mut touched = vec![false; ends.len()];
    let mut position = 0;
    let mut from = 0;
    while let Some(at) = literal.finder.find(&texts[from..]) {
        let start = from + at;
        position += ends[position..].iter().take_while(|&&end| end as usize <= start).count();
        let Some(&end) = ends.get(position) else { break };
        // A match that extends into the next value counts for neither. Any later match in this value would too.
        touched[position] = start + literal.finder.needle().len() <= end as usize;
        from = end as usize;
    }
    // The search cannot see occurrences that lie partly in the text around a value.
    if !cuts.is_empty() {
        let mut start = 0;
        for (touched, &end) in touched.iter_mut().zip(ends) {
            *touched |= literal.crosses(&texts[start..end as usize], cuts);
            start = end as usize;
        }
    }
    touched
}
