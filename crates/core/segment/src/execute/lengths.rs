//! Computes the lengths of lines, without decompressing texts or loading columns of fixed-length values.
//!
//! A line's length is the length of its template plus the lengths of its values. With the template `took=_ms`, the
//! value 125 gives 7 + 3 bytes.

use std::rc::Rc;

use skald_model::{LineColumn, coverage::Mark};

use super::{
    cursor::Cursor,
    open::{OpenPage, Values},
    selection::Selection,
};
use crate::{
    columns::page_head::MALFORMED,
    error::Fault,
    plan::{Inputs, Measuring},
};

/// The lengths of the values of one column.
enum Lengths<'a> {
    OfTexts(Vec<u64>),
    OfValues(Rc<Values<'a>>),
}

impl OpenPage<'_> {
    /// Returns the lengths of the selected lines.
    pub(super) fn lengths(&mut self, plan: &Measuring, selection: &Selection) -> Result<Vec<usize>, Fault> {
        Mark::Lengths.hit();
        let (head, codes, sizes) = (self.head()?, self.codes()?, self.sizes()?);
        // The head gives the length of everything but the values of varying length.
        let mut fixed = vec![0; head.shapes.len()];
        let mut varying = vec![Vec::new(); head.shapes.len()];
        let mut columns: Vec<Option<Lengths<'_>>> = sizes.cells.iter().map(|_| None).collect();
        for code in codes.of(selection) {
            let heads = head.slot_columns[code].iter().map(|&column| &head.columns[column]);
            fixed[code] = head.shapes[code].map_or(0, |shape| head.fields.shapes.text_len(shape))
                + heads.map(|column| column.text_len() + column.fixed_len().unwrap_or(0)).sum::<usize>();
            for (column, handle) in plan.columns(&head, code) {
                varying[code].push(column);
                if columns[column].is_some() {
                    continue;
                }
                let mut of_texts = None;
                if self.loaded(&handle).is_none() {
                    of_texts = head.columns[column].load_lengths(&mut self.payloads, sizes.cells[column])?;
                }
                columns[column] = Some(match of_texts {
                    Some(lengths) => Lengths::OfTexts(lengths),
                    None => Lengths::OfValues(self.load(&handle)?),
                });
            }
        }

        let is_dense = |column: usize| sizes.cells[column] == self.rows;
        let mut cursor = Cursor::new(&head, &codes.of_rows, |column| columns[column].is_some() && !is_dense(column));
        let mut length_of = |row: u32, timestamp: i64| {
            cursor.seek(row);
            let code = codes.get(row);
            varying[code].iter().try_fold(fixed[code], |sum, &column| {
                let position = if is_dense(column) { row } else { cursor.position(column) } as usize;
                sum.checked_add(match columns[column].as_ref()? {
                    Lengths::OfTexts(lengths) => usize::try_from(*lengths.get(position)?).ok()?,
                    Lengths::OfValues(values) => values.stored.len(position, timestamp)?,
                })
            })
        };
        // Callers allocate by these lengths, so corrupt ones must not get out.
        let mut budget = self.line_bytes;
        let mut lengths = Vec::with_capacity(selection.len());
        for (&row, &timestamp) in selection.rows().iter().zip(selection.timestamps()) {
            let len = length_of(row, timestamp).ok_or(MALFORMED)?;
            budget = budget.checked_sub(len).ok_or(MALFORMED)?;
            lengths.push(len);
        }
        Ok(lengths)
    }

    /// Returns zero-filled lines with the lengths of the selected lines, in a page that was planned whole.
    pub(crate) fn blank_lines(&mut self, selection: &Selection) -> Result<LineColumn, Fault> {
        let head = self.head()?;
        let plan = Measuring::new(&head, &[], &mut Inputs::of_whole_page(&head));
        let mut ends = Vec::with_capacity(selection.len());
        let mut end = 0;
        for len in self.lengths(&plan, selection)? {
            end += len;
            ends.push(end as u32);
        }
        LineColumn::new(vec![0; end].into(), ends).ok_or(MALFORMED)
    }
}
