//! Prints the example line of each group, on which the ordinary stages of a query then run.
//!
//! The example of a row with paths has only its members, such as `{"a":{"ns":"shop"}}` or `_ status=500`. Any other example is
//! printed from the row's shape.

use skald_model::{LineColumn, json::NOT_JSON};

use super::{cells::CellFinder, open::OpenPage, selection::Selection};
use crate::{
    columns::{page_head::MALFORMED, paths::Form},
    encoding::{buffer::OutputBuffer, format::EXPANDED_BYTES_MAX},
    error::Fault,
    plan::{Grouping, MemberText},
};

impl OpenPage<'_> {
    /// Prints an example for each selected row. The rows that `finder` skips are printed whole.
    pub(super) fn examples(&mut self, plan: &Grouping, finder: &CellFinder<'_>) -> Result<LineColumn, Fault> {
        let selection = finder.selection;
        let forms: Vec<Form> = match plan.forms.same() {
            Ok(form) => vec![form; selection.len()],
            Err(forms) => {
                self.codes().map(|codes| selection.rows().iter().map(|&row| forms[codes.get(row)]).collect())?
            }
        };
        let doubtful: Vec<u32> =
            (0..forms.len() as u32).filter(|&index| forms[index as usize] == Form::Doubtful).collect();
        let mut of_shapes = LineColumn::default();
        if !doubtful.is_empty() {
            let printing = plan.shapes.as_ref().ok_or(Fault::NotFetched)?;
            of_shapes = self.print(printing, &selection.gather(&doubtful), finder.skipped)?;
        }
        if doubtful.len() == selection.len() {
            return Ok(of_shapes);
        }

        // Members are printed column by column, so their texts must then be sorted by row.
        let (mut texts, mut places) = (Vec::new(), Vec::new());
        for member in &plan.members {
            self.each_member(member, finder, &mut texts, |index, place| places.push((index, place)))?;
        }
        places.sort_by_key(|(index, _)| *index);
        let (mut places, mut of_shapes) = (places.into_iter().peekable(), of_shapes.iter());
        let (mut lines, mut ends) =
            (Vec::with_capacity(texts.len() + 4 * forms.len()), Vec::with_capacity(forms.len()));
        for (index, form) in forms.into_iter().enumerate() {
            let (start, separator, end): (&[u8], &[u8], &[u8]) = match form {
                Form::Json => (b"{", b",", b"}"),
                Form::Pairs => (NOT_JSON, b" ", b""),
                Form::Line => (b"", b"", b""),
                Form::Doubtful => (of_shapes.next().ok_or(MALFORMED)?, b"", b""),
            };
            lines.extend_from_slice(start);
            let mut is_separated = form == Form::Pairs;
            while let Some((_, place)) = places.next_if(|(other, _)| *other == index) {
                lines.extend_from_slice(if is_separated { separator } else { b"" });
                lines.extend_from_slice(&texts[place]);
                is_separated = true;
            }
            lines.extend_from_slice(end);
            ends.push(lines.len() as u32);
        }
        LineColumn::new(lines.into(), ends).ok_or(MALFORMED)
    }

    /// Returns each selected row that has a `member`, with its text.
    pub(crate) fn member_texts(
        &mut self,
        member: &MemberText,
        selection: &Selection,
    ) -> Result<Vec<(u32, Vec<u8>)>, Fault> {
        let (mut texts, mut places) = (Vec::new(), Vec::new());
        self.each_member(member, &CellFinder::new(selection), &mut texts, |index, place| places.push((index, place)))?;
        Ok(places.into_iter().map(|(index, place)| (selection.rows()[index], texts[place].to_vec())).collect())
    }

    /// Appends a `member` to `texts` for each selected row that has it. `visit` gets the row's index and the place of its text.
    fn each_member(
        &mut self,
        member: &MemberText,
        finder: &CellFinder<'_>,
        texts: &mut Vec<u8>,
        mut visit: impl FnMut(usize, std::ops::Range<usize>),
    ) -> Result<(), Fault> {
        let selection = finder.selection;
        let mut rows = None;
        let mut columns = Vec::with_capacity(member.columns.len());
        for read in &member.columns {
            let Some((values, cells)) = finder.read(self, read)? else { return Ok(()) };
            let mut positions = Vec::new();
            cells.each(selection, |_, position| {
                positions.push(position);
                Some(())
            })?;
            columns.push((values, positions.into_iter()));
            rows = Some(cells);
        }
        if rows.is_none() {
            rows = finder.of_member(self, &member.codes, &member.holders)?;
        }
        let Some(rows) = rows else { return Ok(()) };
        let (mut value, bytes_max) = (OutputBuffer::new(64), self.line_bytes + EXPANDED_BYTES_MAX);
        rows.each(selection, |index, _| {
            let start = texts.len();
            for (before, (values, positions)) in member.texts.iter().zip(&mut columns) {
                texts.extend_from_slice(before);
                texts.extend_from_slice(values.print(positions.next()?, selection.timestamps()[index], &mut value)?);
                // A corrupt dictionary could repeat a long value for every row.
                if texts.len() > bytes_max {
                    return None;
                }
            }
            texts.extend_from_slice(member.texts.last()?);
            visit(index, start..texts.len());
            (texts.len() <= bytes_max).then_some(())
        })
    }
}
