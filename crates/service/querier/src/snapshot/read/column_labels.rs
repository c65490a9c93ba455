//! Reads a few labels of each row from the columns of a page: for a ranking, or as the cells of a table.

use std::slice;

use parking_lot::Mutex;
use skald_logql::{QueryError, demoted};
use skald_logql_engine::{
    FieldQuery,
    eval::{GroupLabels, LabelPlan, LabelReader, Table, TablePlan},
};
use skald_model::{LineCondition, coverage::Mark};
use skald_segment::{ColumnPage, Grouped, Groups, Inspect, MissingRanges, PageGroups, Precision, Selection};

use crate::{
    error::Failure,
    snapshot::{delivery::Batch, fetch::Page},
};

/// Readers that are not in use. They remember the shapes that they have seen.
struct Idle<T>(Mutex<Vec<T>>);

impl<T> Idle<T> {
    /// Calls `read` with a reader. Concurrent callers get different ones.
    fn with<R>(
        &self,
        compile: impl FnOnce() -> Result<T, QueryError>,
        read: impl FnOnce(&mut T) -> Result<R, Failure>,
    ) -> Result<R, Failure> {
        let idle = self.0.lock().pop();
        let mut reader = idle.map_or_else(compile, Ok)?;
        let result = read(&mut reader)?;
        self.0.lock().push(reader);
        Ok(result)
    }
}

/// Reads labels from as few bytes of a page as they need.
pub(super) struct ColumnLabels {
    plan: LabelPlan,
    idle: Idle<LabelReader>,
}

/// The labels of some rows of a page.
pub(super) struct Labelled {
    /// The number of rows before the filters.
    pub(super) searched: usize,
    pub(super) rows: Selection,
    pub(super) labels: GroupLabels,
}

impl ColumnLabels {
    pub(super) fn new(plan: LabelPlan) -> Self {
        Self { plan, idle: Idle(Mutex::default()) }
    }

    /// Returns the bytes that [`ColumnLabels::read`] lacks.
    pub(super) fn missing_ranges<S>(&self, page: &mut Page<S>) -> Result<Option<MissingRanges>, Failure> {
        let condition = &page.source.condition;
        self.with_reader(|reader| Ok(page.reader.missing_ranges(&mut groups(condition, reader))?))
    }

    /// Reads the labels in a page with columns.
    pub(super) fn read<S>(&self, page: &mut Page<S>) -> Result<Labelled, Failure> {
        self.with_reader(|reader| {
            let grouped = page.reader.answer(&mut groups(&page.source.condition, reader))?;
            let Grouped::Groups(PageGroups { searched, mut groups, rows, .. }) = grouped else {
                return Err(Batch::unrequested());
            };
            Ok(Labelled { searched, rows, labels: reader.read(groups.swap_remove(0)) })
        })
    }

    fn with_reader<R>(&self, read: impl FnOnce(&mut LabelReader) -> Result<R, Failure>) -> Result<R, Failure> {
        self.idle.with(|| self.plan.reader(), read)
    }
}

fn groups<'a>(condition: &'a LineCondition, reader: &'a mut LabelReader) -> Groups<'a, FieldQuery> {
    Groups { condition, readers: slice::from_mut(&mut reader.fields), precision: Precision::Exact }
}

/// Reads the cells of a table.
pub(super) struct ColumnTable {
    plan: TablePlan,
    idle: Idle<(LabelReader, Option<FieldQuery>)>,
}

impl ColumnTable {
    pub(super) fn new(plan: TablePlan) -> Self {
        Self { plan, idle: Idle(Mutex::default()) }
    }

    /// Returns those of `rows` that pass the stages, or `None` if they need their lines. `page` must be fetched whole, and
    /// none of its rows may be hidden.
    pub(super) fn read<S>(&self, page: &mut Page<S>, rows: &Selection) -> Result<Option<Table>, Failure> {
        let condition = &page.source.condition;
        let inspect = |open: &mut ColumnPage<'_>| {
            open.selection = rows.clone();
            let compile = || Ok((self.plan.labels.reader()?, self.plan.field_reader()?));
            self.idle.with(compile, |(labels, fields)| self.read_open(open, condition, labels, fields.as_mut()))
        };
        let table = page.reader.answer(&mut Inspect { needs_times: true, inspect })?.transpose()?.flatten();
        Mark::TableCells.hit_if(table.is_some());
        Ok(table)
    }

    fn read_open(
        &self,
        page: &mut ColumnPage<'_>,
        condition: &LineCondition,
        label_reader: &mut LabelReader,
        field_reader: Option<&mut FieldQuery>,
    ) -> Result<Option<Table>, Failure> {
        let groups = page.groups(condition, &mut label_reader.fields)?;
        let labels = label_reader.read(groups);
        page.selection.retain(|row, _| labels.passes(row));
        let fields = match field_reader {
            _ if !self.plan.needs_fields(&labels) => None,
            Some(reader) => Some(page.groups(&LineCondition::Always, reader)?),
            None => return Ok(None),
        };
        // The order of equal timestamps depends on the streams as they were pushed.
        let streams = page.streams();
        let is_demoted = |key: &str| streams.iter().any(|run| demoted::names(&run.labels).any(|name| name == key));
        Ok(self.plan.table(&page.rows_without_lines(is_demoted)?, &labels, fields.as_ref()))
    }
}
