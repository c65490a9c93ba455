//! A page whose codes and columns are loaded on demand.

use bytes::Bytes;

use super::{
    page_head::{MALFORMED, PageHead},
    partition::sizes,
    selection::Selection,
    view::PoolLayout,
};
use crate::{
    buffer::OutputBuffer,
    columns::{
        CELLS_MAX, WHOLE_LINE,
        analysis::Analysis,
        directory::PageFields,
        encoding::{ColumnHead, LoadedColumn, Objects, Payloads},
    },
    error::Fault,
    format::EXPANDED_BYTES_MAX,
};

/// The loads that a dry run has noted.
pub(super) struct DryRun {
    pub(super) loads_codes: bool,
    pub(super) loads_column: Vec<bool>,
}

/// The head and codes of a page, and the columns loaded so far.
pub(crate) struct OpenPage<'a> {
    pub(super) head: PageHead<'a>,
    pub(super) rows: usize,
    /// Bytes of all lines.
    pub(super) line_bytes: usize,
    /// The code of each row. Empty if all rows have the same code.
    pub(super) codes: Vec<u16>,
    /// The number of rows with each code.
    pub(super) code_rows: Vec<usize>,
    /// The number of values in each column.
    pub(super) column_rows: Vec<usize>,
    pub(super) payloads: Payloads,
    pub(super) columns: Vec<Option<LoadedColumn>>,
    pub(super) pool: Option<LoadedPool>,
    /// In a view, the layout of the pool in its page, if it needs that.
    pub(super) pool_of_page: Option<PoolLayout>,
    pub(super) dry_run: Option<DryRun>,
    /// The findings for the query that is being run. A dry run adds to them.
    pub(crate) analysis: Analysis,
}

/// The values of all pooled columns, and the position of the first of each column.
pub(super) struct LoadedPool {
    texts: LoadedColumn,
    firsts: Vec<usize>,
}

impl<'a> OpenPage<'a> {
    /// Opens a page without reading a payload. In format 1, its chunk has `data_len` bytes.
    /// [`OpenPage::locate_rows`] must precede any use of its rows.
    pub(crate) fn new(
        fields: PageFields<'a>,
        payloads: Payloads,
        data_len: usize,
        rows: usize,
        line_bytes: u64,
    ) -> Result<Self, Fault> {
        Self::of_head(PageHead::read(fields, data_len).ok_or(MALFORMED)?, payloads, rows, line_bytes)
    }

    pub(super) fn of_head(head: PageHead<'a>, payloads: Payloads, rows: usize, line_bytes: u64) -> Result<Self, Fault> {
        let line_bytes = usize::try_from(line_bytes).ok().filter(|&len| len <= EXPANDED_BYTES_MAX).ok_or(MALFORMED)?;
        let columns = (0..head.columns.len()).map(|_| None).collect();
        let (codes, code_rows, column_rows, pool, pool_of_page, dry_run, analysis) = Default::default();
        Ok(Self {
            head,
            rows,
            line_bytes,
            codes,
            code_rows,
            column_rows,
            payloads,
            columns,
            pool,
            pool_of_page,
            dry_run,
            analysis,
        })
    }

    /// Loads the codes of the rows if they are not loaded yet.
    pub(crate) fn locate_rows(&mut self) -> Result<(), Fault> {
        let lacks_codes = self.lacks_codes();
        if let Some(dry_run) = &mut self.dry_run {
            dry_run.loads_codes = self.head.view.is_none_or(|view| !view.is_uniform());
            dry_run.loads_column.iter_mut().for_each(|is_loaded| *is_loaded |= lacks_codes);
            return Ok(());
        }
        if !self.code_rows.is_empty() {
            return Ok(());
        }
        let (head, rows) = (&self.head, self.rows);

        let codes = match head.view {
            None => head.codes(rows, &mut self.payloads)?.unwrap_or_default(),
            Some(view) if view.is_uniform() => Vec::new(),
            Some(view) => view.codes_of_rows(head.codes(rows, &mut self.payloads)?, rows, &mut self.payloads)?,
        };
        // The codes are used as indexes from here on.
        if usize::from(codes.iter().fold(0, |greatest, &code| code.max(greatest))) >= head.shapes.len() {
            return Err(MALFORMED);
        }
        let mut code_rows: Vec<usize> =
            sizes(&codes, head.shapes.len()).into_iter().map(|rows| rows as usize).collect();
        code_rows[head.only_code()] += rows - codes.len();
        if code_rows[WHOLE_LINE] > 0 && !head.has_whole_lines() {
            return Err(MALFORMED);
        }
        assert_eq!(code_rows.iter().sum::<usize>(), rows, "every row has one code");

        // The length of a column is not stored: it has a cell for each row whose shape has its key.
        let mut column_rows = vec![0; head.columns.len()];
        for (slot_columns, rows) in head.slot_columns.iter().zip(&code_rows) {
            slot_columns.iter().for_each(|&column| column_rows[column] += rows);
        }
        for &(code, column) in head.view.iter().flat_map(|view| &view.hidden_cells) {
            column_rows[column] += code_rows[code];
        }
        if column_rows.iter().sum::<usize>() > CELLS_MAX {
            return Err(Fault::Malformed("more fields than a page may have"));
        }
        (self.codes, self.code_rows, self.column_rows) = (codes, code_rows, column_rows);
        Ok(())
    }

    /// Returns whether a column is stored relative to the timestamps of its rows.
    pub(crate) fn reads_timestamps(&self) -> bool {
        self.head.columns.offsets.reads_timestamps
    }

    /// Refuses to load such columns from now on, because the timestamps of selections are only approximate.
    pub(crate) fn distrust_timestamps(&mut self) {
        self.payloads.has_exact_times = false;
    }

    /// Returns false after [`OpenPage::distrust_timestamps`].
    pub(crate) fn has_exact_times(&self) -> bool {
        self.payloads.has_exact_times
    }

    /// Returns whether every column of a page of format 2 can be loaded.
    pub(super) fn is_complete(&self) -> bool {
        !self.is_dry_run() && self.payloads.has_all_chunks()
    }

    #[inline(always)]
    pub(super) fn code(&self, row: u32) -> usize {
        debug_assert!((row as usize) < self.rows, "the row is in this page");
        self.codes.get(row as usize).map_or(self.head.only_code(), |&code| code.into())
    }

    /// Returns the distinct codes of the selected rows, in ascending order.
    pub(super) fn codes_of(&self, selection: &Selection) -> Vec<usize> {
        let all = 0..self.code_rows.len();
        if self.codes.is_empty() || selection.len() == self.rows {
            return all.filter(|&code| self.code_rows[code] > 0).collect();
        }
        let mut is_present = vec![false; all.len()];
        let codes = &self.codes[..];
        selection.rows().iter().for_each(|&row| is_present[usize::from(codes[row as usize])] = true);
        all.filter(|&code| is_present[code]).collect()
    }

    /// Decodes a column if it is not loaded yet. A dry run only notes it.
    pub(super) fn load(&mut self, column: usize) -> Result<(), Fault> {
        if let Some(dry_run) = &mut self.dry_run {
            dry_run.loads_column[column] = true;
        } else if self.columns[column].is_none() {
            self.head.columns[column].mark().hit();
            let count = self.column_rows[column];
            self.columns[column] = Some(match &self.head.columns[column] {
                ColumnHead::Pooled(_) => {
                    let LoadedPool { texts, firsts } = self.pool()?;
                    texts.part_of_texts(firsts[column], count).ok_or(MALFORMED)?
                }
                ColumnHead::Objects { parts, .. } => {
                    let objects = Objects::open(parts, &mut self.payloads)?.restore(count, |_| true)?;
                    self.payloads.charge(objects.texts_len() as u64)?;
                    objects
                }
                own => own.load(&mut self.payloads, count, None)?,
            });
        }
        Ok(())
    }

    fn pool(&mut self) -> Result<&LoadedPool, Fault> {
        if self.pool.is_none() {
            let PoolLayout(mut firsts) = self.pool_layout();
            let count = firsts.pop().filter(|&count| count <= CELLS_MAX).ok_or(MALFORMED)?;
            let texts = self.head.columns.pool.as_ref().ok_or(MALFORMED)?.load(&mut self.payloads, count, None)?;
            self.pool = Some(LoadedPool { texts, firsts });
        }
        self.pool.as_ref().ok_or(MALFORMED)
    }

    /// Runs `read`, which may read only the rows of `selection`. The columns that every row has and that are not
    /// loaded yet are loaded for this call alone, and their numbers are decoded only around these rows.
    pub(super) fn with_few_rows<T>(
        &mut self,
        selection: &Selection,
        read: impl FnOnce(&mut Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let is_own =
            |column: usize| !matches!(self.head.columns[column], ColumnHead::Pooled(_) | ColumnHead::Objects { .. });
        let unloaded = (0..self.columns.len()).filter(|&column| self.columns[column].is_none());
        let partial: Vec<usize> = unloaded.filter(|&column| self.is_dense(column) && is_own(column)).collect();
        let budget = self.payloads.budget;
        let loaded = partial.iter().try_for_each(|&column| {
            let values = self.head.columns[column].load(&mut self.payloads, self.rows, Some(selection.rows()))?;
            self.columns[column] = Some(values);
            Ok(())
        });
        let borrowed = budget - self.payloads.budget;
        let result = loaded.and_then(|()| read(self));
        // Also after an error: another selection would read zeros from these columns.
        partial.into_iter().for_each(|column| self.columns[column] = None);
        self.payloads.budget += borrowed;
        result
    }

    /// Returns the joined values of a column of texts that is not loaded. They may lack their identifiers and numbers.
    pub(super) fn peek_texts(&mut self, column: usize) -> Result<Option<Bytes>, Fault> {
        match (self.head.columns[column].values(), &self.columns[column]) {
            (ColumnHead::Texts { parts, .. }, None) => parts.first().map(|text| self.payloads.peek(text)).transpose(),
            _ => Ok(None),
        }
    }

    /// Like [`OpenPage::peek_texts`], for the pool.
    pub(super) fn peek_pool(&mut self) -> Result<Option<Bytes>, Fault> {
        match (self.head.columns.pool.as_ref(), &self.pool) {
            (Some(ColumnHead::Texts { parts, .. }), None) => {
                parts.first().map(|text| self.payloads.peek(text)).transpose()
            }
            _ => Ok(None),
        }
    }

    /// Returns a loaded column.
    pub(super) fn column(&self, column: usize) -> Result<&LoadedColumn, Fault> {
        self.columns[column].as_ref().ok_or(MALFORMED)
    }

    /// Returns a value of a loaded column, including its prefix and suffix. A typed one is printed into `text`.
    #[inline]
    pub(super) fn print<'v>(
        &'v self,
        column: usize,
        position: usize,
        timestamp: i64,
        text: &'v mut OutputBuffer,
    ) -> Option<&'v [u8]> {
        let values = self.columns[column].as_ref()?;
        let head = self.head.fields.head;
        if let Some(stored) = values.text(position, head) {
            return Some(stored);
        }
        let (prefix, suffix) = self.head.columns[column].affixes();
        text.truncate(0);
        text.write_growing(self.line_bytes, |out| {
            out.put(head, prefix.start, prefix.end)?;
            values.write(position, timestamp, head, out)?;
            out.put(head, suffix.start, suffix.end)
        })?;
        Some(text.bytes())
    }
}
