//! Checks that filtering and grouping on a page's columns agree with row-by-row evaluation, on generated input.

use std::{
    cell::Cell,
    ops::Range,
    sync::{Arc, LazyLock},
};

use bytes::Bytes;
use regex::bytes::Regex;
use skald_logql::{
    Expr, FieldPlan, FieldQuery, LineConditions, LogEvaluator, LogExpr, LogParams, MetricEvaluator, MetricParams,
    Pipeline, QueryError, RangeNeed, filters_of, parse,
};
use skald_model::{
    CommitVector, Direction, GroupedRows, LineCondition, Rows, SegmentFormat, TenantId, TimeSet, Timestamp,
};
use skald_segment::{
    Columns, Grouped, Groups, Level, LineSelection, Lines, ObjectWriter, PageGroups, PageRead, PageReader, Precision,
    Question, SectionIndex, SectionKey, WriterOptions, plan_read, plan_streams,
};

use crate::{
    compare::{SECOND, Seed, cases, points, run, same},
    generate::{self, Choices, Coverage, forms},
    raw_bytes,
    reference::{self, MetricRequest, Row},
};

pub(crate) const FORMATS: [SegmentFormat; 2] = [SegmentFormat::V1, SegmentFormat::V2];

/// Rows stored as a folded object.
pub(crate) struct Stored {
    object: Bytes,
    pub(crate) index: SectionIndex,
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
        let (object, entry) = (Bytes::from(object), &directory.sections[0]);
        Self { index: SectionIndex::decode(entry, &cut(&object, &entry.index)).unwrap(), object }
    }

    pub(crate) fn pages(&self, from: Timestamp, to: Timestamp) -> Vec<PageRead> {
        plan_read(&self.index, &|_| true, from, to, &Columns::ALL).pages
    }

    pub(crate) fn fetch(&self, ranges: &[Range<u64>]) -> Vec<Bytes> {
        ranges.iter().map(|range| cut(&self.object, range)).collect()
    }

    /// Asks a page as a scan does: it gets only the bytes that it names before its answer.
    fn ask<Q: Question>(&self, page: &PageRead, mut question: Q) -> Q::Answer {
        let mut reader = PageReader::new(page.clone());
        while let Some(lack) = reader.lacks(&mut question).unwrap() {
            let bytes = self.fetch(&lack.ranges);
            reader.supply(lack, &mut bytes.into_iter());
        }
        reader.answer(&mut question).unwrap()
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

    fn grouped(&self, page: &PageRead, condition: &LineCondition, reader: &mut FieldQuery) -> Option<PageGroups> {
        match self.ask(page, Groups { condition, readers: std::slice::from_mut(reader), precision: Precision::Exact }) {
            Grouped::Groups(groups) => Some(groups),
            Grouped::Rows(_) => None,
        }
    }

    pub(crate) fn condition(&self, log: &LogExpr) -> LineCondition {
        let names = || self.index.streams().names().iter().chain(self.index.metadata_keys());
        LineConditions::of(log).given_lines(self.index.is_verbatim(), &|name| names().any(|known| **known == *name))
    }
}

/// Generates rows. Returns them, the options for storing them, and the syntax of most lines.
fn unstored(seed: &Seed, coverage: &mut Coverage) -> (Rows, WriterOptions, usize) {
    let numbers = seed.rows.concat();
    let mut choices = Choices::new(&numbers, coverage);
    // Lines of any format have the most forms and stages, so they get a third of the cases.
    let syntax = choices.below(forms::SYNTAXES + 2).min(forms::ANY_FORMAT);
    let page_bytes = choices.pick(&[1 << 20, 1 << 20, 8000]);
    let rows = forms::rows(&mut choices, syntax);
    let format = choices.pick(&FORMATS);
    (rows, WriterOptions { format, fields: true, page_bytes, ..WriterOptions::default() }, syntax)
}

/// Like [`unstored`], with the stored form of the rows.
fn data(seed: &Seed, coverage: &mut Coverage) -> (Rows, Stored, usize) {
    let (rows, options, syntax) = unstored(seed, coverage);
    let stored = Stored::new(&rows, options);
    (rows, stored, syntax)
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
        let (rows, stored, syntax) = data(seed, coverage);
        let mut choices = Choices::new(&seed.query, coverage);
        let start = Timestamp(choices.pick(&[10, 30]) * SECOND);
        let query = match choices.once_in(5) {
            true => Expr::Metric(generate::metric(&mut choices, 1, true)).to_string(),
            false => forms::metric(&mut choices, &rows, syntax),
        };
        let expr = parse(&query).map_err(|error| format!("{query}\n{error}"))?;
        let answer = |push: &dyn Fn(&mut MetricEvaluator) -> Result<(), QueryError>| {
            let params = MetricParams { start, end: Timestamp(50 * SECOND), step_ns: 10 * SECOND, max_series: 10_000 };
            let mut evaluator = MetricEvaluator::new(&expr, params).unwrap();
            match push(&mut evaluator) {
                Ok(()) => format!("{:?} {:?}", evaluator.rows_left(0).pop(), evaluator.finish()),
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

/// Returns `rows` in the form that the reference takes.
fn plain_rows(rows: &Rows) -> Vec<Row> {
    let mut plain = Vec::new();
    for (labels, range) in rows.streams() {
        for row in range {
            let columns = rows.metadata.columns().iter();
            let metadata =
                columns.filter_map(|column| Some((column.name.to_string(), raw_bytes::from_bytes(column.get(row)?))));
            plain.push(Row {
                stream: labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
                time: rows.timestamps[row],
                arrival: rows.arrivals[row],
                line: raw_bytes::from_bytes(rows.lines.get(row)),
                metadata: metadata.collect(),
            });
        }
    }
    assert!(rows.metadata.sparse().is_empty(), "few keys all have columns");
    plain
}

/// Returns whether `line` begins like JSON, but is no JSON object. The labels of such a line depend on how far a parser
/// checks it: `json` rejects `{"n":info}` and skips `[a b]` unchecked, and the reference does the opposite.
fn is_malformed_json(line: &[u8]) -> bool {
    static SCALAR: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?-u)"(?:[^"\\]|\\["\\nux])*"|-?[0-9][0-9A-Za-z./:-]*|true|false|null"#).unwrap()
    });
    static CONTAINER: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"\[""(?:,"")*\]|\{"":""(?:,"":"")*\}"#).unwrap());
    const VALUE: &[u8] = b"\"\"";
    let mut rest = SCALAR.replace_all(line, VALUE).into_owned();
    while CONTAINER.is_match(&rest) {
        rest = CONTAINER.replace_all(&rest, VALUE).into_owned();
    }
    let is_object = line.starts_with(b"{") && rest == VALUE;
    !is_object && matches!(line.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'))
}

#[test]
fn groups_agree_with_the_reference() {
    let (count, compared) = (cases(300), Cell::new(0));
    run(count, |seed, coverage| {
        let (rows, options, syntax) = unstored(seed, coverage);
        let query = forms::metric(&mut Choices::new(&seed.query, coverage), &rows, syntax);
        let Ok(Expr::Metric(expr)) = parse(&query) else { return Err(format!("{query} does not parse")) };
        let request = MetricRequest { start: 30 * SECOND, end: 50 * SECOND, step: 20 * SECOND, lenient: false };
        // Errors, and the labels of malformed JSON, are only in part specified. For these cases, the test above
        // compares the groups with the rows.
        let parses_json = query.contains("| json") || query.contains("| unpack");
        let is_specified = |&row: &u32| !parses_json || !is_malformed_json(rows.lines.get(row as usize));
        let specified: Vec<u32> = (0..rows.len() as u32).filter(is_specified).collect();
        if specified.is_empty() {
            return Ok(());
        }
        let rows = rows.gather(&specified);
        let stored = Stored::new(&rows, options);
        let Ok(expect) = reference::metric(&expr, &request, &plain_rows(&rows)) else { return Ok(()) };
        compared.set(compared.get() + u32::from(!expect.is_empty()));

        let (start, end) = (Timestamp(request.start), Timestamp(request.end));
        let params = MetricParams { start, end, step_ns: request.step, max_series: 10_000 };
        let mut evaluator = MetricEvaluator::new(&Expr::Metric(expr), params).unwrap();
        let pushed = push_stored(&stored, &mut evaluator, &Cell::new(0));
        match pushed.and_then(|()| evaluator.finish()).map(|result| points(result, &request)) {
            Ok(got) if same(&expect, &got) => Ok(()),
            got => difference(&query, &rows, &format!("{expect:?}"), &format!("{got:?}")),
        }
    });
    assert!(compared.get() > count / 8, "only {} queries had a result", compared.get());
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
pub(crate) fn select_stored(stored: &Stored, log: &LogExpr, selective: &Cell<u32>) -> Result<Vec<Rows>, String> {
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
        let (rows, stored, syntax) = data(seed, coverage);
        let mut choices = Choices::new(&seed.query, coverage);
        let query = match choices.once_in(5) {
            true => generate::log(&mut choices, 3).to_string(),
            false => forms::log(&mut choices, &rows, syntax),
        };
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
