//! Runs the files in `tests/cases`, at least one for each section of the reference's LogQL chapter. They use the
//! notation of `skald-worked-cases`.

use std::{collections::BTreeMap, fmt::Write as _, path::Path};

use skald_logql::{QueryError, format_value, parse, parse_matchers_allow_empty, pretty, syntax::duration};
use skald_logql_engine::{LogEntries, LogEntry, LogEvaluator, LogParams, MetricEvaluator, MetricParams, MetricResult};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};
use skald_worked_cases::{Case, Command, LogOptions, Row, Shown};

pub(crate) fn labels(text: &str) -> Labels {
    Labels::from_pairs(
        parse_matchers_allow_empty(text).unwrap().iter().map(|m| (m.name().to_owned(), m.value().to_owned())),
    )
}

pub(crate) fn nanos(text: &str) -> i64 {
    duration::parse_literal(text).unwrap_or_else(|| panic!("no duration: {text}"))
}

fn push_row(builder: &mut RowsBuilder, row: &Row) {
    let arrival = builder.len() as u64;
    builder.push(
        &labels(&row.stream),
        Timestamp(nanos(&row.at)),
        arrival,
        row.line.as_bytes(),
        labels(&row.metadata).iter().map(|(n, v)| (n, v.as_bytes())),
    );
}

fn show_seconds(nanos: i64) -> String {
    duration::format_go(nanos).replace("m0s", "m")
}

pub(crate) fn run_log(
    query: &str,
    options: &LogOptions<'_>,
    shown: Shown,
    batches: &[Rows],
) -> Result<String, QueryError> {
    let params = LogParams {
        start: Timestamp(nanos(options.from)),
        end: Timestamp(nanos(options.to)),
        direction: if options.backward { Direction::Backward } else { Direction::Forward },
        limit: options.limit,
        interval_ns: nanos(options.interval),
    };
    let skald_logql::Expr::Log(log) = parse(query)? else { panic!("no log query: {query}") };
    let mut evaluator = LogEvaluator::new(&log, params)?;
    for batch in batches {
        evaluator.push(batch)?;
    }
    Ok(show_log(&evaluator.finish(), shown))
}

/// Formats entries sorted by labels, as in responses.
fn show_log(entries: &LogEntries, shown: Shown) -> String {
    let all = |entry: &LogEntry<'_>| Labels::from_all_pairs(entry.labels());
    let mut entries: Vec<LogEntry<'_>> = entries.iter().collect();
    entries.sort_by_cached_key(|entry| (all(entry).to_string(), entry.stream().to_string()));
    let mut out = String::new();
    for entry in &entries {
        let line = String::from_utf8_lossy(entry.line()).replace('\n', "␤");
        let (metadata, parsed) = (entry.structured_metadata(), entry.parsed());
        match shown {
            Shown::Entries => writeln!(out, "{} {} | {line}", all(entry), show_seconds(entry.timestamp().0)),
            Shown::Lines if line.is_empty() => writeln!(out, "∅"),
            Shown::Lines => writeln!(out, "{line}"),
            Shown::Parts => {
                let [metadata, parsed] = [metadata, parsed].map(Labels::from_all_pairs);
                writeln!(out, "{} {metadata} {parsed}", entry.stream())
            }
        }
        .unwrap();
    }
    out
}

pub(crate) fn run_metric(
    query: &str,
    start: i64,
    end: i64,
    step_ns: i64,
    batches: &[Rows],
) -> Result<String, QueryError> {
    let params = MetricParams { start: Timestamp(start), end: Timestamp(end), step_ns, max_series: 20 };
    let mut evaluator = MetricEvaluator::new(&parse(query)?, params)?;
    for need in evaluator.needs().to_vec() {
        for batch in batches {
            // Select the matching streams in time order, as storage does.
            let mut selected: Vec<u32> = Vec::new();
            for (stream, range) in batch.streams() {
                if need.selector.matchers.iter().all(|m| m.matches(stream)) {
                    selected.extend(range.map(|i| i as u32));
                }
            }
            evaluator.push(need.index, &batch.gather(&selected))?;
        }
    }
    let mut out = String::new();
    match evaluator.finish()? {
        MetricResult::Scalar { value, .. } => writeln!(out, "{}", format_value(value)).unwrap(),
        MetricResult::Vector(samples) => {
            samples.iter().for_each(|s| writeln!(out, "{} {}", s.labels, format_value(s.value)).unwrap());
        }
        MetricResult::Matrix(series) => {
            for series in series {
                let point =
                    |(ms, value): &(i64, f64)| format!("{}@{}", format_value(*value), show_seconds(ms * 1_000_000));
                let points: Vec<String> = series.points.iter().map(point).collect();
                writeln!(out, "{} {}", series.labels, points.join(" ")).unwrap();
            }
        }
    }
    Ok(out)
}

/// Runs the command of a case.
fn run(command: &Command<'_>, batches: &[Rows]) -> Result<String, QueryError> {
    match command {
        Command::Log(shown, options, query) => run_log(query, options, *shown, batches),
        Command::At(at, query) => run_metric(query, nanos(at), nanos(at), 0, batches),
        Command::Range([start, end, step], query) => run_metric(query, nanos(start), nanos(end), nanos(step), batches),
        Command::Parse(query) => Ok(format!("{}\n", parse(query)?)),
        Command::Pretty(query) => Ok(format!("{}\n", pretty(&parse(query)?))),
    }
}

/// Runs a case and describes the mismatch, if any.
fn check(case: &Case) -> Option<String> {
    let mut builder = RowsBuilder::new();
    case.rows.iter().for_each(|row| push_row(&mut builder, row));
    let rows = builder.finish();
    // Run with one batch and with one row per batch. Batch boundaries must not affect the result.
    let singly: Vec<Rows> = (0..rows.len()).map(|i| rows.slice(i..i + 1)).collect();
    let command = Command::read(&case.command);
    [std::slice::from_ref(&rows), &singly].into_iter().find_map(|batches| {
        let got = run(&command, batches)
            .unwrap_or_else(|error| format!("error {}\n", error.to_string().replace('\n', "\\n")));
        let Case { file, title, command, expected, .. } = case;
        (got != *expected).then(|| format!("{file}: {title}\n  {command}\nexpected:\n{expected}got:\n{got}"))
    })
}

fn cases() -> Vec<Case> {
    skald_worked_cases::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases")).unwrap()
}

#[test]
fn worked_cases() {
    let cases = cases();
    let failures: Vec<String> = cases.iter().filter_map(check).collect();
    assert!(failures.is_empty(), "{} of {} cases failed\n\n{}", failures.len(), cases.len(), failures.join("\n"));
}

/// The reference has twelve sections on the language. The thirteenth part has cases found by generated queries.
#[test]
fn every_part_of_the_reference_has_cases() {
    const CASES_MIN: usize = 600;
    const CASES_OF_A_PART_MIN: usize = 10;
    let mut counts: BTreeMap<String, usize> = (1..=13).map(|part| (format!("3.{part:02}"), 0)).collect();
    for case in cases() {
        let part = case.file.split('-').next().unwrap();
        *counts.get_mut(part).unwrap_or_else(|| panic!("{} belongs to no part", case.file)) += 1;
    }
    println!("{counts:?}");
    assert!(counts.values().sum::<usize>() >= CASES_MIN, "{counts:?}");
    assert!(counts.values().all(|count| *count >= CASES_OF_A_PART_MIN), "{counts:?}");
}
