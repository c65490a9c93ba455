//! Decodes whole rows, and leaves out lines that a search of the stored page rules out.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{Labels, LineCondition, Rows, StreamRun, coverage::Mark};

use super::{open::OpenPage, selection::Selection, text::TextPage};
use crate::{
    error::SegmentError,
    object::page::Column,
    plan::{Goal, Inputs, Precision, SearchPlan},
    rows::append::RowsAppender,
    select::{Fetched, FetchedPage, PageRead},
};

/// The selected rows of a page that may meet a condition.
#[derive(Debug, Default)]
pub struct Matching {
    /// The rows, in sorted order. Some rows may not meet the condition.
    pub rows: Rows,
    /// The number of rows that were searched and left out.
    pub omitted_rows: u64,
    /// The bytes of the omitted rows' lines, which may be an estimate.
    pub omitted_bytes: u64,
}

impl<'a> FetchedPage<'a> {
    /// Opens the page for a `selection` of this `precision`, without loading any column. The page's head is decoded only if
    /// the plan `reads_description`.
    pub(crate) fn open(
        &self,
        reads_description: bool,
        selection: &mut Selection,
        precision: Precision,
    ) -> Result<OpenPage<'a>, SegmentError> {
        let Self { read, fetched, .. } = *self;
        let head = reads_description.then(|| self.head()).transpose()?;
        let page = OpenPage::new(head, self.payloads(), read.rows, read.line_bytes);
        let mut page = page.map_err(|fault| read.fail_lines(fault))?;
        // Some columns are stored relative to the timestamps. A plan that reads such a column fetches the timestamps.
        if precision != Precision::Exact && fetched.has(&read.timestamps_chunk()?.range()) {
            selection.set_timestamps(&read.timestamps(fetched)?);
        } else if precision != Precision::Exact {
            page.distrust_timestamps();
        }
        Ok(page)
    }

    /// Decodes the selected rows of a page for which all columns were requested. The result may leave out rows whose lines
    /// do not meet `condition`.
    pub(crate) fn decode(&self, condition: &LineCondition) -> Result<Matching, SegmentError> {
        let Self { read, fetched, .. } = *self;
        read.check_encoding()?;
        if !read.has_columns() {
            return read.decode_text(fetched, condition);
        }
        let mut selection = read.select(fetched, Precision::Exact)?;
        let mut page = self.open(true, &mut selection, Precision::Exact)?;
        let selected = selection.len();
        // A condition cannot be tested on lengths alone.
        if !read.blank_lines && *condition != LineCondition::Always {
            let (head, codes) = (self.head()?, page.codes().map_err(|fault| read.fail_lines(fault))?.of(&selection));
            let search = SearchPlan::new(&head, condition, Goal::Narrow, &codes, &mut Inputs::of_whole_page(&head));
            page.search(&search, &mut selection).map_err(|fault| read.fail_lines(fault))?;
        }
        let omitted_rows = (selected - selection.len()) as u64;
        let omitted_bytes = read.line_bytes * omitted_rows / read.rows.max(1) as u64;
        Ok(Matching { rows: self.rows(&mut page, &selection)?, omitted_rows, omitted_bytes })
    }

    /// Restores the rows of a `selection`, with every column that the plan requested.
    pub(crate) fn rows(&self, page: &mut OpenPage<'_>, selection: &Selection) -> Result<Rows, SegmentError> {
        if selection.is_empty() {
            return Ok(Rows::default());
        }
        let lines = if self.read.blank_lines { page.blank_lines(selection) } else { page.lines(selection) };
        self.read.whole_rows(self.fetched, selection, lines.map_err(|fault| self.read.fail_lines(fault))?)
    }
}

impl PageRead {
    /// Decodes the selected rows, in sorted order. `fetched` holds the bytes of [`PageRead::ranges`], in order. Large
    /// results share the decompressed buffer.
    ///
    /// # Errors
    /// If the bytes are corrupt, or use an unknown encoding or codec. Other pages of the section are unaffected.
    pub fn decode(&self, fetched: &[Bytes]) -> Result<Rows, SegmentError> {
        Ok(FetchedPage::new(self, Fetched::new(&self.ranges, fetched)).decode(&LineCondition::Always)?.rows)
    }

    fn decode_text(&self, fetched: Fetched<'_>, condition: &LineCondition) -> Result<Matching, SegmentError> {
        let passing = self.passing(fetched)?;
        if let Some(passing) = &passing
            && !self.selection.rows().any(|rows| passing[rows].contains(&true))
        {
            return Ok(Matching::default());
        }

        // With a condition, the text is decoded first, because a search of the text may rule out the whole page.
        let mut page = TextPage::default();
        let is_search = *condition != LineCondition::Always;
        self.decode_chunks(fetched, &mut page, |column| is_search && column == Column::Lines)?;
        let hits = page.find(condition, self.rows);
        if hits.as_ref().is_some_and(Vec::is_empty) {
            let (omitted_rows, omitted_bytes) = self.size();
            return Ok(Matching { rows: Rows::default(), omitted_rows, omitted_bytes });
        }

        let timestamps = self.timestamps(fetched)?;
        let picked = self.selected_ranges(&self.times, &timestamps, passing.as_deref());
        let Some(((_, first_run), (_, last_run))) = picked.first().zip(picked.last()) else {
            return Ok(Matching::default());
        };
        if let Some(hits) = hits {
            Mark::TextHits.hit();
            let ranges: Vec<_> = picked.into_iter().map(|(_, rows)| rows).collect();
            return self.decode_found(fetched, page, &hits, timestamps, &ranges);
        }

        // Streams share pages, so most rows often lie before the first selected row or after the last.
        page.span = first_run.start..last_run.end;
        self.decode_chunks(fetched, &mut page, |column| match column {
            Column::Timestamps => false,
            Column::Lines => !is_search,
            _ => true,
        })?;
        let span = page.finish(timestamps, self.blank_lines).map_err(|fault| self.fail_whole(fault))?;
        let picked: Vec<_> =
            picked.into_iter().map(|(position, rows)| (self.selection.labels(position), rows)).collect();
        Ok(Matching { rows: pick(span, &picked), ..Matching::default() })
    }

    /// Decodes the rows in `ranges` that have one of the `hits` in the text of `page`.
    fn decode_found(
        &self,
        fetched: Fetched<'_>,
        mut page: TextPage,
        hits: &[usize],
        timestamps: Vec<i64>,
        ranges: &[Range<usize>],
    ) -> Result<Matching, SegmentError> {
        self.decode_chunks(fetched, &mut page, |column| {
            matches!(column, Column::LineLengths | Column::Identifiers | Column::Numbers)
        })?;
        let mut selection = Selection::of(timestamps, ranges);
        let selected_rows = selection.len();
        let selected_bytes: usize = ranges.iter().map(|rows| page.line_bytes(rows.clone())).sum();
        let lines = page.found_lines(hits, &mut selection).map_err(|fault| self.fail_whole(fault))?;
        Ok(Matching {
            omitted_rows: (selected_rows - selection.len()) as u64,
            omitted_bytes: (selected_bytes - lines.buffer().len()) as u64,
            rows: if selection.is_empty() { Rows::default() } else { self.whole_rows(fetched, &selection, lines)? },
        })
    }

    fn decode_chunks(
        &self,
        fetched: Fetched<'_>,
        page: &mut TextPage,
        is_wanted: impl Fn(Column) -> bool,
    ) -> Result<(), SegmentError> {
        for planned in self.chunks.iter().filter(|planned| is_wanted(planned.chunk.column)) {
            let raw = self.raw(planned, fetched)?;
            page.take(planned, raw, self.rows).map_err(|fault| self.fail(fault, planned))?;
        }
        Ok(())
    }
}

/// Returns the `picked` rows of a page. `span` has all rows from the first picked row to the last, and no runs.
fn pick(span: Rows, picked: &[(Labels, Range<usize>)]) -> Rows {
    let first = picked.first().map_or(0, |(_, range)| range.start);
    if picked.windows(2).any(|pair| pair[0].1.end != pair[1].1.start) {
        let mut rows = RowsAppender::default();
        picked.iter().for_each(|(labels, range)| rows.append(labels, &span, range.start - first..range.end - first));
        return rows.take();
    }
    let mut runs: Vec<StreamRun> = Vec::with_capacity(picked.len());
    for (labels, range) in picked {
        let end = (range.end - first) as u32;
        match runs.last_mut() {
            // Adjacent time ranges split a stream's rows. Join them again.
            Some(last) if last.labels == *labels => last.end = end,
            _ => runs.push(StreamRun { labels: labels.clone(), end }),
        }
    }
    Rows { runs, ..span }
}
