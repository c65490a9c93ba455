//! The operations that a [`PageReader`](super::PageReader) runs. Each makes a plan, which names its bytes, and then executes it.

use std::sync::Arc;

use skald_model::{FieldReader, GroupedRows, LineCondition};

use super::column_page::ColumnPage;
use crate::{
    error::SegmentError,
    execute::{self, Matching, OpenPage, Selection},
    plan::{PagePlanner, Precision, QueryPlan, SearchPlan},
    select::{FetchedPage, PageRead},
};

/// An operation on the selected rows of a page. Only a [`PageReader`](super::PageReader) can call its methods.
pub trait PageOperation {
    /// All that it reads, apart from the bytes.
    type Plan;
    /// Its answer.
    type Answer;

    /// Makes the plan. The `planner` collects its bytes.
    ///
    /// # Errors
    /// As [`PageRead::decode`], also if planning itself lacks bytes.
    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<Self::Plan, SegmentError>;

    /// Runs the plan.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    fn execute(&mut self, plan: Self::Plan, page: FetchedPage<'_>) -> Result<Self::Answer, SegmentError>;
}

/// Asks for the rows that may meet a condition, without their lines. Text is not searched, so all its rows may.
pub struct Matches<'a> {
    /// With [`LineCondition::Always`], only the times are read.
    pub condition: &'a LineCondition,
    /// The precision of their times.
    pub precision: Precision,
}

/// The answer to [`Matches`].
pub struct MatchingRows {
    /// The number of rows that were searched.
    pub searched: usize,
    /// The rows that may match.
    pub rows: Selection,
}

impl PageOperation for Matches<'_> {
    type Plan = (Precision, Option<SearchPlan>);
    type Answer = MatchingRows;

    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<Self::Plan, SegmentError> {
        let (read, precision) = (planner.page.read, planner.times(self.precision)?);
        if *self.condition == LineCondition::Always || !read.has_columns() || read.blank_lines {
            return Ok((precision, None));
        }
        Ok((precision, Some(planner.search(self.condition)?)))
    }

    fn execute(
        &mut self,
        (precision, search): Self::Plan,
        page: FetchedPage<'_>,
    ) -> Result<MatchingRows, SegmentError> {
        let mut rows = page.read.select(page.fetched, precision)?;
        let searched = rows.len();
        if let Some(search) = search {
            page.open(true, &mut rows, precision)?
                .search(&search, &mut rows)
                .map_err(|fault| page.read.fail_lines(fault))?;
        }
        Ok(MatchingRows { searched, rows })
    }
}

/// Asks for the rows with all planned columns.
pub struct Lines<'a> {
    /// The answer may leave out rows whose lines do not meet it.
    pub condition: &'a LineCondition,
    /// The only rows that are needed, from an earlier answer with exact times. Text is decoded regardless.
    pub among: Option<&'a Selection>,
}

impl Lines<'static> {
    /// Asks for all selected rows.
    pub fn all() -> Self {
        Self { condition: &LineCondition::Always, among: None }
    }
}

impl PageOperation for Lines<'_> {
    type Plan = ();
    type Answer = Matching;

    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<(), SegmentError> {
        planner.whole_page();
        Ok(())
    }

    fn execute(&mut self, (): (), page: FetchedPage<'_>) -> Result<Matching, SegmentError> {
        let Some(mut among) = self.among.filter(|_| page.read.has_columns()).cloned() else {
            return page.decode(self.condition);
        };
        let rows = page.rows(&mut page.open(true, &mut among, Precision::Exact)?, &among)?;
        Ok(Matching { rows, ..Matching::default() })
    }
}

/// Asks for the groups of rows that each of some queries cannot tell apart. See [`ColumnPage::groups`].
pub struct Groups<'a, R> {
    /// A condition that all the queries imply.
    pub condition: &'a LineCondition,
    /// The queries.
    pub readers: &'a mut [R],
    /// The precision of the rows' times.
    pub precision: Precision,
}

/// The answer to [`Groups`].
pub enum Grouped {
    /// The page has columns, or its lines are not read, or the full-text index decides them.
    Groups(PageGroups),
    /// Its lines are text, which only the stages of a query can read.
    Rows(Matching),
}

/// The groups of a page.
pub struct PageGroups {
    /// The number of rows before any filter.
    pub searched: usize,
    /// If lines are not read, the share of these rows in the planned metadata, in bytes after decompression.
    pub metadata_bytes: Option<u64>,
    /// The groups of each reader.
    pub groups: Vec<GroupedRows>,
    /// The rows in the groups of the last reader.
    pub rows: Selection,
    /// True if a reader has found its columns in the page's stored path index.
    pub has_used_path_index: bool,
}

impl<R: FieldReader> PageOperation for Groups<'_, R> {
    /// `None` if the lines are text.
    type Plan = Option<(Precision, Vec<Arc<QueryPlan>>)>;
    type Answer = Grouped;

    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<Self::Plan, SegmentError> {
        let read = planner.page.read;
        if !read.has_columns() && self.readers.iter().any(|reader| read.needs_lines(reader.profile())) {
            planner.whole_page();
            return Ok(None);
        }
        let precision = planner.times(self.precision)?;
        let plans = self.readers.iter_mut().map(|reader| planner.query(reader, self.condition));
        Ok(Some((precision, plans.collect::<Result<_, _>>()?)))
    }

    fn execute(&mut self, plan: Self::Plan, page: FetchedPage<'_>) -> Result<Grouped, SegmentError> {
        let Some((precision, plans)) = plan else { return page.decode(self.condition).map(Grouped::Rows) };
        let mut rows = page.read.select(page.fetched, precision)?;
        let searched = rows.len();
        let mut open = OpenPage::default();
        if plans.iter().any(|plan| plan.needs.all_codes.is_some()) {
            open = page.open(plans.iter().any(|plan| plan.needs.reads_description), &mut rows, precision)?;
        }
        // Each reader deselects the rows that its own filters drop. They share the columns that they load.
        let selected = (plans.len() > 1).then(|| rows.clone());
        let mut groups = Vec::with_capacity(plans.len());
        for (plan, reader) in plans.iter().zip(&mut *self.readers) {
            selected.iter().for_each(|selected| rows.clone_from(selected));
            groups.push(execute::groups(plan, &page, &mut open, &mut rows, reader)?);
        }
        let has_used_path_index = plans.iter().any(|plan| plan.needs.common.is_some());
        let metadata_bytes = (!page.read.reads_lines).then(|| page.read.metadata_share(searched as u64));
        Ok(Grouped::Groups(PageGroups { searched, metadata_bytes, groups, rows, has_used_path_index }))
    }
}

impl PageRead {
    /// Returns the share of some `rows` in the planned metadata, in bytes after decompression.
    pub fn metadata_share(&self, rows: u64) -> u64 {
        let metadata = self.chunks.iter().filter(|planned| planned.key.is_some());
        let bytes: u64 = metadata.map(|planned| planned.chunk.raw_len).sum();
        bytes.saturating_mul(rows).div_ceil(self.rows.max(1) as u64)
    }
}

/// Asks for the result of a function that may read any column, as a survey does. It is `None` for a page without columns.
pub struct Inspect<F> {
    /// False if the function ignores the times of rows, which are then decoded only to select some.
    pub needs_times: bool,
    /// The function.
    pub inspect: F,
}

impl<T, F: FnMut(&mut ColumnPage<'_>) -> T> PageOperation for Inspect<F> {
    type Plan = Precision;
    type Answer = Option<T>;

    fn plan(&mut self, planner: &mut PagePlanner<'_, '_>) -> Result<Precision, SegmentError> {
        planner.whole_page();
        let needs_times = self.needs_times || !planner.page.read.selects_all_times();
        planner.times(if needs_times { Precision::Exact } else { Precision::Ignored })
    }

    fn execute(&mut self, precision: Precision, source: FetchedPage<'_>) -> Result<Option<T>, SegmentError> {
        let read = source.read;
        if !read.has_columns() {
            return Ok(None);
        }
        let mut selection = read.select(source.fetched, precision)?;
        let reads_timestamps = source.head()?.columns.offsets.reads_timestamps;
        let fields = source.open(true, &mut selection, if reads_timestamps { precision } else { Precision::Exact })?;
        Ok(Some((self.inspect)(&mut ColumnPage { read, source, fields, selection })))
    }
}
