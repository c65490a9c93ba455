//! Templates and line parsers, each applied to one line of arbitrary bytes.
//!
//! The extracted labels are not checked. A log query must return every line, unchanged unless the stage rewrites it,
//! and a metric query over the same line must not panic.

use std::collections::BTreeMap;

use skald_logql::{
    LogExpr, MatchOp, Matcher, parse,
    syntax::ast::{LabelFormat, LabelFormatSource, Search, Stage},
};
use skald_logql_engine::{LogEntries, LogEntry, LogEvaluator, LogParams, MetricEvaluator, MetricParams};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};
use skald_template::{AlertTemplate, Environment, Missing, QueryResults, RenderError, Sample};

/// Timestamp of the line.
const AT: i64 = 1_661_486_015_000_000_000;
/// Separates the stage's argument from the line.
const SEPARATOR: u8 = 0;

/// Splits the input at a zero byte into a template and a line. Runs the template as `line_format`, as `label_format`,
/// and in an alert whose label `line` contains the line.
pub fn template(data: &[u8]) {
    let Some((text, line)) = described(data) else { return };
    annotation(&text, &String::from_utf8_lossy(line));
    let formats = vec![LabelFormat { label: "made".to_owned(), source: LabelFormatSource::Template(text.clone()) }];
    for stage in [Stage::LineFormat(text), Stage::LabelFormat(formats)] {
        let log = query(vec![Stage::Logfmt { strict: false, keep_empty: false, extractions: Vec::new() }, stage]);
        let Some(answer) = run(&log, line) else { continue };
        assert_eq!(answer.len(), 1);
        assert!(parse(&log.to_string()).is_ok(), "{log}");
    }
}

/// Renders an alert template. Every query in the template returns the alert's own sample.
fn annotation(text: &str, line: &str) {
    const QUERIES_MAX: usize = 5;
    let Ok(template) = AlertTemplate::parse(text) else { return };
    let sample = Sample { labels: Labels::from_pairs([("line", line)]), value: line.len() as f64 / 3.0 };
    let (external_labels, mut answers) = (BTreeMap::new(), QueryResults::new());
    while answers.len() < QUERIES_MAX {
        let around = Environment {
            external_labels: &external_labels,
            external_url: "http://a/b",
            now: AT,
            query_results: &answers,
            lines: None,
        };
        match template.render(&sample, &around) {
            Err(RenderError::Missing(Missing::Query(query))) => {
                let before = answers.insert(query, Ok(vec![sample.clone()]));
                assert!(before.is_none(), "a query with an answer is asked again");
            }
            _ => return,
        }
    }
}

/// Parses a JSON line, extracting all fields and then selected ones.
pub fn json(data: &[u8]) {
    over_line(data, &[r#"{a="b"} | json"#, r#"{a="b"} | json x="a.b[1].c", y="[\"d e\"]", z"#], true);
}

/// Parses a logfmt line in every parser mode.
pub fn logfmt(data: &[u8]) {
    let queries = [
        r#"{a="b"} | logfmt"#,
        r#"{a="b"} | logfmt --strict --keep-empty"#,
        r#"{a="b"} | logfmt --strict x="level", msg"#,
    ];
    over_line(data, &queries, true);
}

/// Reads the fields of a line of any format. Plain search must find the line by each of them.
pub fn line_fields(data: &[u8]) {
    /// Each field costs a query.
    const SEARCHED_MAX: usize = 8;
    over_line(data, &[r#"{a="b"} | fields"#, r#"{a="b"} | fields r="결과", level"#], true);
    let mut searches = Vec::new();
    skald_logql::line_fields(data, &mut |field| {
        assert!(!field.name.is_empty() && field.name == skald_logql::field_names::of_key(field.name));
        assert!(skald_model::is_label_name(&skald_logql::field_names::label(field.name)));
        if !field.value.is_empty() && field.name.starts_with(char::is_alphabetic) {
            searches.push(format!("{}:*", field.name));
        }
    });
    for search in searches.iter().take(SEARCHED_MAX).filter_map(|text| Search::parse(text).ok()) {
        let log = query(vec![Stage::Search(search)]);
        assert!(run(&log, data).is_none_or(|answer| answer.len() == 1), "{log}");
    }
}

/// Unpacks a packed line.
pub fn unpack(data: &[u8]) {
    over_line(data, &[r#"{a="b"} | unpack"#], false);
}

/// Splits the input at a zero byte into a pattern and a line. Runs the pattern as a parser and as a filter.
pub fn pattern(data: &[u8]) {
    let Some((text, line)) = described(data) else { return };
    if let Some(answer) = run(&query(vec![Stage::Pattern(text.clone())]), line) {
        unchanged(&answer, line);
    }
    if let Ok(skald_logql::Expr::Log(filter)) = parse(&format!("{{a=\"b\"}} |> {}", quoted(&text))) {
        let passed = run(&filter, line).is_some_and(|answer| !answer.is_empty());
        let Ok(skald_logql::Expr::Log(refusing)) = parse(&format!("{{a=\"b\"}} !> {}", quoted(&text))) else { return };
        let refused = run(&refusing, line).is_some_and(|answer| answer.is_empty());
        assert_eq!(passed, refused, "{text}");
    }
}

/// Splits the input at a zero byte into a regular expression and a line, and applies the expression.
pub fn regexp(data: &[u8]) {
    let Some((text, line)) = described(data) else { return };
    if let Some(answer) = run(&query(vec![Stage::Regexp(text)]), line) {
        unchanged(&answer, line);
    }
}

fn quoted(text: &str) -> String {
    skald_logql::syntax::quote(text)
}

/// Splits the input into the text before the separator and the bytes after it.
fn described(data: &[u8]) -> Option<(String, &[u8])> {
    let at = data.iter().position(|b| *b == SEPARATOR).unwrap_or(data.len());
    let text = std::str::from_utf8(&data[..at]).ok()?.to_owned();
    Some((text, data.get(at + 1..).unwrap_or_default()))
}

fn query(stages: Vec<Stage>) -> LogExpr {
    LogExpr { matchers: vec![Matcher::new("a", MatchOp::Eq, "b").unwrap()], stages }
}

fn rows(line: &[u8]) -> Rows {
    let mut builder = RowsBuilder::new();
    let labels = Labels::from_pairs([("a", "b")]);
    builder.push(&labels, Timestamp(AT), 0, line, [("meta", &b"data"[..])]);
    builder.finish()
}

/// Runs a log query over one line. Returns `None` if the query is rejected.
fn run(log: &LogExpr, line: &[u8]) -> Option<LogEntries> {
    let params = LogParams {
        start: Timestamp(0),
        end: Timestamp(i64::MAX),
        direction: Direction::Forward,
        limit: 10,
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(log, params).ok()?;
    evaluator.push(&rows(line)).unwrap();
    Some(evaluator.finish())
}

fn unchanged(answer: &LogEntries, line: &[u8]) {
    let lines: Vec<&[u8]> = answer.iter().map(LogEntry::line).collect();
    assert_eq!(lines, [line]);
}

fn over_line(line: &[u8], queries: &[&str], keeps_line: bool) {
    for query in queries {
        let Ok(skald_logql::Expr::Log(log)) = parse(query) else { panic!("{query}") };
        let answer = run(&log, line).unwrap();
        assert_eq!(answer.len(), 1);
        if keeps_line {
            unchanged(&answer, line);
        }
        for counted in
            [format!("sum by (x, level) (count_over_time({query}[1m]))"), format!("count_over_time({query}[1m])")]
        {
            let at = Timestamp(AT);
            let params = MetricParams { start: at, end: at, step_ns: 0, max_series: 10 };
            let mut evaluator = MetricEvaluator::new(&parse(&counted).unwrap(), params).unwrap();
            let _ = evaluator.push(0, &rows(line));
            let _ = evaluator.finish();
        }
    }
}
