//! Compares rows in memory, pages of text and pages of columns with the reference, on dashboards' queries and lines.

use std::{cell::Cell, collections::BTreeSet};

use skald_bench_corpus::Random;
use skald_logql::{Expr, LogExpr, MetricEvaluator, MetricExpr, MetricParams, QueryError, parse};
use skald_model::{Direction, Timestamp};
use skald_segment::{TextFilters, WriterOptions};

use crate::{
    columns::{FORMATS, Stored, push_stored, select_stored},
    compare::{SECOND, batches, cases, log_result, metric_result, points, same},
    generate::{Choices, Coverage, panels::Panel, programs},
    reference::{self, LogRequest, MetricRequest, Point, Row},
};

const LOGS: LogRequest =
    LogRequest { start: SECOND, end: 45 * SECOND, direction: Direction::Forward, limit: 100_000, interval: 0 };
const STEPS: MetricRequest = MetricRequest { start: 15 * SECOND, end: 45 * SECOND, step: 10 * SECOND, lenient: false };

/// The same rows in each form.
struct Data {
    rows: Vec<Row>,
    stored: [(&'static str, Stored); 3],
    /// Number of pages in which grouping saved most of the work.
    saved: Cell<u32>,
}

impl Data {
    fn new(rows: Vec<Row>) -> Self {
        let batch = batches(&rows, &[]).remove(0);
        let [first, second] = FORMATS;
        let forms = [("text", first, false), ("columns", first, true), ("format 2", second, true)];
        let stored = forms.map(|(form, format, fields)| {
            let options = WriterOptions { format, fields, text_filters: TextFilters::Full, ..WriterOptions::default() };
            (form, Stored::new(&batch, options))
        });
        Self { rows, stored, saved: Cell::new(0) }
    }

    /// Returns whether the query finds anything, or else the first difference.
    fn check_log(&self, log: &LogExpr) -> Result<bool, String> {
        let expect = reference::log(log, &LOGS, &self.rows);
        let mut forms = vec![("memory", batches(&self.rows, &[]))];
        for (form, stored) in &self.stored {
            forms.push((*form, select_stored(stored, log, &Cell::new(0))?));
        }
        for (form, batches) in forms {
            let got = log_result(log, &LOGS, &batches).unwrap();
            if let Some(at) = (0..expect.len().max(got.len())).find(|&at| expect.get(at) != got.get(at)) {
                return Err(format!("{form}: expected {:?}\ngot {:?}", expect.get(at), got.get(at)));
            }
        }
        Ok(!expect.is_empty())
    }

    /// Like [`Data::check_log`].
    fn check_metric(&self, expr: &MetricExpr) -> Result<bool, String> {
        let mut allowed = vec![reference::metric(expr, &STEPS, &self.rows)];
        if allowed[0].is_err() {
            // A parser whose labels are all found, or unused, reports no error.
            allowed.push(reference::metric(expr, &MetricRequest { lenient: true, ..STEPS }, &self.rows));
        }
        let memory = metric_result(expr, &STEPS, &self.rows, &[]);
        let fails = memory.is_err();
        let stored = self.stored.iter().map(|(form, stored)| (*form, self.evaluate(expr, stored)));
        for (form, got) in std::iter::once(("memory", memory)).chain(stored) {
            let agrees = allowed.iter().any(|expect| match (expect, &got) {
                (Ok(expect), Ok(got)) => same(expect, got),
                (Err(errors), Err(got)) => errors.iter().any(|error| got.to_string().starts_with(error)),
                _ => false,
            });
            if !agrees || got.is_err() != fails {
                let expect = format!("{:?}", allowed[0]);
                let got = format!("{got:?}");
                return Err(format!("{form}: expected {expect:.600}\ngot {got:.600}"));
            }
        }
        Ok(allowed[0].as_ref().is_ok_and(|points| !points.is_empty()))
    }

    fn evaluate(&self, expr: &MetricExpr, stored: &Stored) -> Result<Vec<Point>, QueryError> {
        let MetricRequest { start, end, step, .. } = STEPS;
        let params = MetricParams { start: Timestamp(start), end: Timestamp(end), step_ns: step, max_series: 10_000 };
        let mut evaluator = MetricEvaluator::new(&Expr::Metric(expr.clone()), params)?;
        push_stored(stored, &mut evaluator, &self.saved)?;
        Ok(points(evaluator.finish()?, &STEPS))
    }

    fn draw_query(&self, random: &mut Random) -> String {
        let numbers: Vec<u16> = (0..200).map(|_| random.below(1 << 16) as u16).collect();
        let mut coverage = Coverage::default();
        let mut choices = Choices::new(&numbers, &mut coverage);
        let example = &self.rows[choices.below(self.rows.len())];
        let panel = Panel::new(&mut choices, example);
        if choices.once_in(4) { panel.log(&mut choices) } else { panel.metric(&mut choices) }
    }
}

/// Checks queries over each program's rows. If `is_mixed`, some are irregular, and another program shares their page.
fn check_programs(is_mixed: bool, queries_each: u32) {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(0, |seed| seed.parse::<u64>().unwrap() % 1000);
    let mut random = Random::new(2 * seed + u64::from(is_mixed));
    let all = programs::rows(seed, 700_000);
    let jobs: BTreeSet<&String> = all.iter().map(|row| &row.stream["job"]).collect();
    let mut failures = Vec::new();
    let mut answered = 0;
    let mut saved = 0;
    for &job in &jobs {
        let other = if is_mixed { &all[random.below(all.len() as u64) as usize].stream["job"] } else { job };
        let mut rows: Vec<Row> = all.iter().filter(|row| [job, other].contains(&&row.stream["job"])).cloned().collect();
        if is_mixed {
            programs::disturb(&mut rows, &mut random);
        }
        let data = Data::new(rows);
        for _ in 0..queries_each {
            let query = data.draw_query(&mut random);
            let checked = match parse(&query) {
                Ok(Expr::Log(log)) => data.check_log(&log),
                Ok(Expr::Metric(expr)) => data.check_metric(&expr),
                Err(error) => Err(error.to_string()),
            };
            answered += u32::from(checked == Ok(true));
            failures.extend(checked.err().map(|difference| format!("{job} and {other}: {query}\n{difference}")));
        }
        saved += data.saved.get();
    }
    assert!(failures.is_empty(), "{} queries differ\n\n{}", failures.len(), failures.join("\n\n"));
    let queries = queries_each * jobs.len() as u32;
    assert!(answered > queries / 2, "only {answered} of {queries} queries found anything");
    assert!(saved > queries / 20, "groups saved work in only {saved} pages");
}

#[test]
fn each_program_agrees_with_the_reference() {
    check_programs(false, cases(14));
}

#[test]
fn mixed_and_irregular_lines_agree_with_the_reference() {
    check_programs(true, cases(6));
}
