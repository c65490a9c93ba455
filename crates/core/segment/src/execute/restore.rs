//! Prints lines from their shapes and columns, row by row.

use std::rc::Rc;

use skald_model::{ColumnBuilder, LineColumn};

use super::{
    cursor::Cursor,
    open::{OpenPage, Values},
    selection::Selection,
};
use crate::{
    columns::{CELLS_MAX, encoding::LoadedColumn, page_head::MALFORMED, template::Template},
    encoding::buffer::OutputBuffer,
    error::Fault,
    plan::{Inputs, Printing},
};

/// A selection of at most this part of a page's rows leaves most blocks of its columns unread.
const FEW_ROWS_DIVISOR: usize = 8;

/// Initial capacity for a single line.
const LINE_BYTES: usize = 1 << 10;
/// Initial capacity for each excerpt of a few keys.
const EXCERPT_BYTES: usize = 64;

/// A step of a template, with its loaded column.
struct LoadedStep<'p> {
    /// The template's text from this step on. The first `len` bytes precede the value.
    text: &'p [u8],
    len: usize,
    values: &'p LoadedColumn,
    /// The column's number, if some rows have no value in it.
    sparse: Option<usize>,
}

impl<'a> OpenPage<'a> {
    /// Restores the selected lines of a page that was planned whole.
    pub(crate) fn lines(&mut self, selection: &Selection) -> Result<LineColumn, Fault> {
        let printing = self.whole_lines()?;
        self.print(&printing, selection, &[])
    }

    fn whole_lines(&self) -> Result<Printing, Fault> {
        let head = self.head()?;
        Ok(Printing::of_lines(&head, &[], &mut Inputs::of_whole_page(&head)))
    }

    /// Prints the planned parts of the selected lines. The lines of the `whole` codes are printed whole instead.
    pub(super) fn print(
        &mut self,
        plan: &Printing,
        selection: &Selection,
        whole: &[bool],
    ) -> Result<LineColumn, Fault> {
        let codes = self.codes()?.of(selection);
        let are_whole = codes.iter().all(|&code| plan.is_whole(code));
        // The lengths are not known yet. An eighth above the average usually saves growing the buffer.
        let share = if !are_whole && plan.has_short_excerpts() {
            EXCERPT_BYTES * selection.len()
        } else {
            self.line_bytes * selection.len() / self.rows.max(1)
        };
        let mut out = OutputBuffer::new(self.line_bytes.min(share + share / 8));
        let mut ends = Vec::with_capacity(selection.len());
        let few_rows = Some(selection.rows()).filter(|rows| are_whole && rows.len() <= self.rows / FEW_ROWS_DIVISOR);
        let templates = self.load_templates(plan, &codes, whole, few_rows)?;
        self.write_each(&templates, selection, &mut out, |out| {
            ends.push(out.len() as u32);
            Some(())
        })?;
        let len = out.len();
        if are_whole && selection.len() == self.rows && len != self.line_bytes {
            return Err(Fault::Malformed("fields and the length of lines disagree"));
        }
        LineColumn::new(out.finish(len).ok_or(MALFORMED)?.into(), ends).ok_or(MALFORMED)
    }

    /// Returns whether the page restores exactly `lines`. `all` must select all rows. Each line is compared as soon as it
    /// is restored, while it is in the L1 cache.
    pub(crate) fn restores(&mut self, all: &Selection, lines: &ColumnBuilder) -> bool {
        assert_eq!(all.len(), self.rows, "a page is verified in all its rows");
        let mut ends = lines.ends.iter();
        let mut start = 0;
        let mut compare = || {
            let (plan, codes) = (self.whole_lines()?, self.codes()?.of(all));
            let templates = self.load_templates(&plan, &codes, &[], None)?;
            self.write_each(&templates, all, &mut OutputBuffer::new(LINE_BYTES), |line| {
                let end = *ends.next()? as usize;
                let is_same = line.bytes() == &lines.bytes[start..end];
                start = end;
                is_same.then(|| line.truncate(0))
            })
        };
        compare().is_ok() && ends.next().is_none()
    }

    /// Appends the selected lines to `out`, and calls `end_line` after each. Fails if that returns `None`.
    fn write_each(
        &mut self,
        Templates { by_code, columns }: &Templates<'a>,
        selection: &Selection,
        out: &mut OutputBuffer,
        mut end_line: impl FnMut(&mut OutputBuffer) -> Option<()>,
    ) -> Result<(), Fault> {
        let (page, codes, sizes) = (self.head()?, self.codes()?, self.sizes()?);
        // All that the rows of a code share is prepared once, so that the loop below only copies and prints.
        let mut is_tracked = vec![false; sizes.cells.len()];
        let mut steps: Vec<Vec<LoadedStep<'_>>> = Vec::with_capacity(by_code.len());
        for (template, positions) in by_code {
            let loaded = template.steps.iter().zip(positions).map(|(step, &position)| {
                // Positions need tracking only in columns that some rows lack. In the others they are the row numbers.
                is_tracked[step.column] = sizes.cells[step.column] < self.rows;
                let (text, len) = (&template.text[step.before.start..], step.before.len());
                LoadedStep {
                    text,
                    len,
                    values: &columns[position].stored,
                    sparse: is_tracked[step.column].then_some(step.column),
                }
            });
            steps.push(loaded.collect());
        }
        let mut cursor = Cursor::new(&page, &codes.of_rows, |column| is_tracked[column]);
        let (head, bytes_max) = (page.fields.head, self.restored_bytes_max());
        for (&row, &timestamp) in selection.rows().iter().zip(selection.timestamps()) {
            cursor.seek(row);
            let code = codes.get(row);
            let Template { text, trailer, .. } = &by_code[code].0;
            let written = out.write_growing(bytes_max, |out| {
                for step in &steps[code] {
                    out.put_first(step.len, step.text)?;
                    let position = step.sparse.map_or(row, |column| cursor.position(column));
                    step.values.write(position as usize, timestamp, head, out)?;
                }
                out.put(text, trailer.start, trailer.end)
            });
            written.and_then(|()| end_line(out)).ok_or(MALFORMED)?;
        }
        Ok(())
    }

    /// A placeholder is at most one byte longer than the value.
    fn restored_bytes_max(&self) -> usize {
        self.line_bytes + CELLS_MAX
    }

    /// Builds the templates of the ascending `codes`, and loads their columns. If only `few_rows` are printed, the columns that
    /// every row has are decoded for these rows alone.
    fn load_templates(
        &mut self,
        plan: &Printing,
        codes: &[usize],
        whole: &[bool],
        few_rows: Option<&[u32]>,
    ) -> Result<Templates<'a>, Fault> {
        let head = self.head()?;
        // The budget keeps a corrupt head from making templates that are longer than all lines together.
        let mut budget = self.restored_bytes_max();
        let mut templates =
            Templates { by_code: head.shapes.iter().map(|_| Default::default()).collect(), columns: Vec::new() };
        // By column, the handle and the position of its last load.
        let mut known = vec![None; head.columns.len()];
        let mut borrowed = 0;
        for &code in codes {
            let (template, handles) = plan.template(&head, code, whole.get(code) == Some(&true));
            budget = budget.checked_sub(template.trailer.end).ok_or(MALFORMED)?;
            let mut positions = Vec::with_capacity(handles.len());
            for (step, handle) in template.steps.iter().zip(handles) {
                if known[step.column].as_ref().is_none_or(|(other, _)| !handle.is_same(other)) {
                    let before = self.payloads.budget;
                    let partial = few_rows.map(|rows| self.load_rows(&handle, rows)).transpose()?.flatten();
                    borrowed += before - self.payloads.budget;
                    templates.columns.push(partial.map_or_else(|| self.load(&handle), |values| Ok(Rc::new(values)))?);
                    known[step.column] = Some((handle, templates.columns.len() - 1));
                }
                positions.extend(known[step.column].as_ref().map(|(_, position)| *position));
            }
            templates.by_code[code] = (template, positions);
        }
        // The page keeps none of the partial columns, and may have to load them again.
        self.payloads.budget += borrowed;
        Ok(templates)
    }
}

/// The templates of some codes, with their loaded columns.
struct Templates<'a> {
    /// Each with the position in `columns` of each of its steps.
    by_code: Vec<(Template, Vec<usize>)>,
    columns: Vec<Rc<Values<'a>>>,
}
