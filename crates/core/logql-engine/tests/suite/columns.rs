//! Checks that filtering and grouping on a page's columns agree with row-by-row evaluation, on generated input.

use std::{cell::Cell, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_logql::{Expr, LineConditions, LogExpr, Pipeline, QueryError, SearchCondition, filters_of, parse};
use skald_logql_engine::{FieldPlan, FieldQuery, LogEvaluator, LogParams, MetricEvaluator, MetricParams, RangeNeed};
use skald_logql_oracle::{
    generate::{Choices, Coverage, Queries, forms},
    reference::{MetricRequest, Row},
    results,
};
use skald_model::{CommitVector, Direction, GroupedRows, LineCondition, Rows, TenantId, TimeSet, Timestamp};
use skald_segment::{
    Column, Columns, Directory, DirectoryRead, Grouped, Groups, Level, LineSelection, Lines, ObjectWriter, PageGroups,
    PageOperation, PageRead, PageReader, Precision, SectionEntry, SectionIndex, SectionKey, WriterOptions, plan_read,
    plan_streams,
};

use crate::compare::{SECOND, Seed, batches, cases, run};

/// Sections of generated rows as columns of format 1, which nothing writes any more.
const FORMAT_1: Bytes = Bytes::from_static(include_bytes!("../../../segment/tests/samples/format-1-forms.seg"));

/// Rows stored as a folded object.
pub(crate) struct Stored {
    pub(crate) object: Bytes,
    pub(crate) index: SectionIndex,
    /// The bytes that pages have asked for.
    pub(crate) fetched_bytes: Cell<u64>,
    data_start: u64,
}

fn cut(object: &Bytes, range: &Range<u64>) -> Bytes {
    object.slice(range.start as usize..range.end as usize)
}

impl Stored {
    pub(crate) fn new(rows: &Rows, options: WriterOptions) -> Self {
        let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new("t").unwrap(),
            window_start: Timestamp(0),
            window_len: u64::MAX,
        };
        writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
        writer.push(rows).unwrap();
        let (object, directory) = writer.finish(None).unwrap();
        Self::of_section(object.into(), &directory.sections[0])
    }

    fn of_section(object: Bytes, entry: &SectionEntry) -> Self {
        let index = SectionIndex::decode(entry, &cut(&object, &entry.index)).unwrap();
        Self { index, object, fetched_bytes: Cell::new(0), data_start: entry.data.start }
    }

    /// Returns the place in the object of the first chunk of `column`.
    pub(crate) fn place_of(&self, column: Column) -> Option<Range<usize>> {
        let chunk = self.index.pages().iter().flat_map(|page| &page.chunks).find(|chunk| chunk.column == column)?;
        let start = (self.data_start + chunk.offset) as usize;
        Some(start..start + chunk.stored_len as usize)
    }

    pub(crate) fn pages(&self, from: Timestamp, to: Timestamp) -> Vec<PageRead> {
        plan_read(&self.index, &|_| true, from, to, &Columns::ALL).pages
    }

    pub(crate) fn fetch(&self, ranges: &[Range<u64>]) -> Vec<Bytes> {
        ranges.iter().map(|range| cut(&self.object, range)).collect()
    }

    /// Asks a page as a scan does: it gets only the bytes that it names before its answer.
    fn ask<Q: PageOperation>(&self, page: &PageRead, mut operation: Q) -> Q::Answer {
        let mut reader = PageReader::new(page.clone());
        while let Some(missing) = reader.missing_ranges(&mut operation).unwrap() {
            let bytes = self.fetch(&missing.ranges);
            self.fetched_bytes.update(|sum| sum + bytes.iter().map(|part| part.len() as u64).sum::<u64>());
            reader.supply(missing, &mut bytes.into_iter());
        }
        reader.answer(&mut operation).unwrap()
    }

    /// Returns the pages for a range selector, with lines only if it needs them.
    pub(crate) fn pages_of(&self, need: &RangeNeed) -> Vec<PageRead> {
        let lines = if need.needs_lines { LineSelection::Whole } else { LineSelection::None };
        let times = need.windows_with_gaps().unwrap_or_else(|| TimeSet::from((need.from, need.to)));
        plan_streams(&self.index, &self.index.streams().all(), &times, &Columns { lines, ..Columns::ALL }).pages
    }

    /// Groups a page as a querier does. Returns `None` if it has no columns.
    pub(crate) fn groups(&self, page: &PageRead, need: &RangeNeed, reader: &mut FieldQuery) -> Option<GroupedRows> {
        self.grouped(page, &self.condition(&need.selector), reader).map(|mut found| found.groups.remove(0))
    }

    pub(crate) fn grouped(
        &self,
        page: &PageRead,
        condition: &LineCondition,
        reader: &mut FieldQuery,
    ) -> Option<PageGroups> {
        match self.ask(page, Groups { condition, readers: std::slice::from_mut(reader), precision: Precision::Exact }) {
            Grouped::Groups(groups) => Some(groups),
            Grouped::Rows(_) => None,
        }
    }

    pub(crate) fn condition(&self, log: &LogExpr) -> LineCondition {
        let names = || self.index.streams().names().iter().chain(self.index.metadata_keys());
        let is_verbatim = self.index.is_verbatim();
        let of_stages = LineConditions::of(log).given_lines(is_verbatim, &|name| names().any(|known| **known == *name));
        let Some(search) = SearchCondition::of(log) else { return of_stages };
        let mut hits = search.no_hits();
        for page in self.pages(Timestamp::MIN, Timestamp::MAX) {
            page.stream_labels().for_each(|labels| search.add_labels(&labels, &mut hits));
        }
        for key in self.index.metadata_keys() {
            search.add_name(key, &mut hits);
            search.add_unknown(key, &mut hits);
        }
        search.of_lines(&hits, is_verbatim).and(of_stages)
    }
}

/// Generates rows, and returns them as a list, as a batch and stored.
fn data(seed: &Seed, coverage: &mut Coverage) -> (Vec<Row>, Rows, Stored) {
    let numbers = seed.rows.concat();
    let mut choices = Choices::new(&numbers, coverage);
    if choices.pick(&[false, false, true]) {
        return of_format_1(numbers.iter().map(|&number| number as usize).sum());
    }
    let page_bytes = choices.pick(&[1 << 20, 1 << 20, 8000]);
    let list = forms::rows(&mut choices, |time| time);
    let rows = batches(&list, &[]).remove(0);
    let stored = Stored::new(&rows, WriterOptions { fields: true, page_bytes, ..WriterOptions::default() });
    (list, rows, stored)
}

/// Returns the rows of one section of [`FORMAT_1`].
fn of_format_1(number: usize) -> (Vec<Row>, Rows, Stored) {
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&FORMAT_1, FORMAT_1.len() as u64) else { panic!() };
    let stored = Stored::of_section(FORMAT_1, &directory.sections[number % directory.sections.len()]);
    let pages = stored.pages(Timestamp::MIN, Timestamp::MAX);
    assert!(pages.iter().any(PageRead::has_columns));
    let decode = |page: &PageRead| results::rows(&page.decode(&stored.fetch(&page.ranges)).unwrap());
    let list = Vec::from_iter(pages.iter().flat_map(decode));
    let rows = batches(&list, &[]).remove(0);
    (list, rows, stored)
}

fn difference(query: &str, rows: &Rows, expect: &str, got: &str) -> Result<(), String> {
    if expect == got {
        return Ok(());
    }
    let lines: Vec<_> = rows.lines.iter().take(8).map(String::from_utf8_lossy).collect();
    Err(format!("{query}\n{}\nexpected {expect:.900}\ngot      {got:.900}", lines.join("\n")))
}

/// Pushes `stored` as a querier does. `saved` counts the pages where grouping saved most of the work.
pub(crate) fn push_stored(
    stored: &Stored,
    evaluator: &mut MetricEvaluator,
    saved: &Cell<u32>,
) -> Result<(), QueryError> {
    for need in evaluator.needs().to_vec() {
        let condition = stored.condition(&need.selector);
        let mut reader = need.fields.clone().map(|plan| FieldQuery::new(plan).unwrap());
        for page in stored.pages_of(&need) {
            let Some(rows) = reader.as_mut().and_then(|reader| stored.groups(&page, &need, reader)) else {
                evaluator.push(need.index, &stored.ask(&page, Lines { condition: &condition, among: None }).rows)?;
                continue;
            };
            saved.set(saved.get() + u32::from(rows.examples.len() * 4 < rows.groups.len()));
            evaluator.push_groups(need.index, &rows)?;
        }
    }
    Ok(())
}

#[test]
fn groups_count_as_their_rows_do() {
    let (count, saved) = (cases(5_000), Cell::new(0));
    run(count, |seed, coverage| {
        let (list, rows, stored) = data(seed, coverage);
        let mut choices = Choices::new(&seed.query, coverage);
        let (MetricRequest { start, end, step, .. }, expr) = Queries::over(&list).metric(&mut choices);
        let query = Expr::Metric(expr).to_string();
        let expr = parse(&query).map_err(|error| format!("{query}\n{error}"))?;
        let answer = |push: &dyn Fn(&mut MetricEvaluator) -> Result<(), QueryError>| {
            let params =
                MetricParams { start: Timestamp(start), end: Timestamp(end), step_ns: step, max_series: 10_000 };
            let mut evaluator = MetricEvaluator::new(&expr, params).unwrap();
            match push(&mut evaluator) {
                Ok(()) => {
                    let passed = evaluator.needs().first().and_then(|need| evaluator.rows_left(need.index).pop());
                    format!("{passed:?} {:?}", evaluator.finish())
                }
                // The series named in an error has only the labels that were read, so compare just the kind.
                Err(QueryError::Pipeline { kind, .. }) => kind,
                Err(error) => error.to_string(),
            }
        };
        let expect = answer(&|evaluator| (0..evaluator.needs().len()).try_for_each(|need| evaluator.push(need, &rows)));
        difference(&query, &rows, &expect, &answer(&|evaluator| push_stored(&stored, evaluator, &saved)))
    });
    assert!(saved.get() > count / 8, "groups saved work in only {} pages", saved.get());
}

/// Returns the timestamp and line of each row that a log query finds.
fn found(log: &LogExpr, batches: &[Rows]) -> Vec<(i64, String)> {
    let params = LogParams {
        start: Timestamp(SECOND),
        end: Timestamp(45 * SECOND),
        direction: Direction::Forward,
        limit: 1000,
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(log, params).unwrap();
    batches.iter().for_each(|rows| evaluator.push(rows).unwrap());
    evaluator.finish().iter().map(|entry| (entry.timestamp().0, entry.line().escape_ascii().to_string())).collect()
}

/// Reads the rows for a log query as a querier does. `selective` counts the pages whose columns told rows apart.
fn select_stored(stored: &Stored, log: &LogExpr, selective: &Cell<u32>) -> Result<Vec<Rows>, String> {
    let filters = filters_of(log);
    let condition = stored.condition(log);
    let mut reader = FieldPlan::of_filters(&filters).map(|plan| FieldQuery::new(Arc::new(plan)).unwrap());
    let mut batches = Vec::new();
    for page in stored.pages(Timestamp(SECOND), Timestamp(45 * SECOND)) {
        let Some(grouped) = reader.as_mut().and_then(|reader| stored.grouped(&page, &condition, reader)) else {
            batches.push(stored.ask(&page, Lines { condition: &condition, among: None }).rows);
            continue;
        };
        let PageGroups { searched: before, groups, mut rows, .. } = grouped;
        let mut passed = Vec::new();
        let stages = FieldPlan::of_filters(&filters).unwrap().example_stages();
        Pipeline::compile(&stages, Timestamp(0)).unwrap().select(&groups[0].examples, &mut passed).unwrap();
        rows.retain(|row, _| passed.contains(&groups[0].groups[row]));
        let selected = [stored.ask(&page, Lines { among: Some(&rows), ..Lines::all() }).rows];
        selective.set(selective.get() + u32::from((1..before).contains(&selected[0].len())));
        // An extra row would move the query's horizon past rows of its result.
        if found(log, &selected).len() != selected[0].len() {
            return Err("the columns selected a row that does not pass".to_owned());
        }
        batches.extend(selected);
    }
    Ok(batches)
}

#[test]
fn filters_select_exactly_the_rows_that_pass() {
    let (count, selective) = (cases(5_000), Cell::new(0));
    run(count, |seed, coverage| {
        let (list, rows, stored) = data(seed, coverage);
        let mut choices = Choices::new(&seed.query, coverage);
        let query = Queries::over(&list).log(&mut choices).1.to_string();
        let Ok(Expr::Log(log)) = parse(&query) else { return Err(format!("{query} does not parse")) };

        let batches = select_stored(&stored, &log, &selective).map_err(|error| format!("{query}\n{error}"))?;

        let expect = found(&log, std::slice::from_ref(&rows));
        difference(&query, &rows, &format!("{expect:?}"), &format!("{:?}", found(&log, &batches)))
    });
    assert!(selective.get() > count / 8, "filters told rows apart in only {} pages", selective.get());
}

#[test]
fn filters_see_no_labels_in_a_truncated_object() {
    let stream = skald_model::Labels::from_pairs([("app", "a")]);
    let mut rows = skald_model::RowsBuilder::new();
    for line in [r#"{"o":{"n":"x"}}"#, r#"{"o":{"n":"x""#, r#"{"o":{"n":"x" y}}"#] {
        rows.push(&stream, Timestamp(SECOND), 0, line.as_bytes(), []);
    }
    let Ok(Expr::Log(log)) = parse(r#"{app="a"} | json | o_n != """#) else { panic!("not a log query") };
    let mut passed = Vec::new();
    Pipeline::compile(&log, Timestamp(0)).unwrap().select(&rows.finish(), &mut passed).unwrap();
    assert_eq!(passed, [0, 2]);
}
