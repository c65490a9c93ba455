//! `query --stdin`: runs a log query over stdin, without a server.

use skald_files::{Chunk, read_lines};
use skald_logql::{Hint, Optimizations, PlainSearch, parse_log_selector_allow_empty, syntax::ast::LogExpr};
use skald_logql_engine::{LogEntry, LogEvaluator, LogParams};
use skald_model::{Direction, Labels, RowsBuilder, Timestamp};

use crate::{cli::QueryArgs, output::Printer, paging::Line, session::Session};

/// Prints matching lines as they arrive. The lines have no labels, so the selector is optional.
///
/// # Errors
/// If the query is not a valid log query, or reading stdin or writing to stdout fails.
pub(crate) fn run(session: &Session, args: &QueryArgs) -> anyhow::Result<()> {
    let selector = if args.query.trim_start().starts_with('{') { "" } else { "{} " };
    let text = format!("{selector}{}", args.query);
    // After the added selector, a metric query would pass for words.
    let plain =
        if !session.is_logcli && PlainSearch::of(&args.query).is_some() { PlainSearch::of(&text) } else { None };
    let logql = plain.map_or_else(|| text.clone(), |plain| plain.to_logql(""));
    let query = parse_log_selector_allow_empty(&logql).map_err(|error| error.with_hint(&logql))?;
    if !session.is_logcli {
        session.report(&Hint::warnings(&logql), None);
    }
    let mut printer = Printer::to_stdout(session, &args.output);
    let mut time = session.now;
    let print = |chunk: Chunk| {
        let lines = evaluate(&query, &chunk, time, session.optimizations)?;
        time += chunk.len() as i64;
        Ok(printer.live_lines(&lines)?)
    };
    read_lines("-".as_ref(), |text| session.notes.print(text), print)
}

/// Runs `query` over `chunk`. Lines get consecutive timestamps from `start`, because equal lines with equal timestamps
/// would be deduplicated.
fn evaluate(query: &LogExpr, chunk: &Chunk, start: i64, optimizations: Optimizations) -> anyhow::Result<Vec<Line>> {
    let mut rows = RowsBuilder::new();
    for (line, time) in chunk.iter().zip(start..) {
        rows.push(&Labels::empty(), Timestamp(time), 0, line.strip_suffix(b"\n").unwrap_or(line), []);
    }
    let (start, end) = (Timestamp(start), Timestamp(start + chunk.len() as i64));
    let params = LogParams { start, end, direction: Direction::Forward, limit: chunk.len(), interval_ns: 0 };
    let mut evaluator = LogEvaluator::with_optimizations(query, params, optimizations)?;
    evaluator.push(&rows.finish())?;
    let lines = evaluator.finish();
    let line = |entry: LogEntry<'_>| Line {
        timestamp: entry.timestamp().0,
        labels: Labels::from_all_pairs(entry.labels()),
        line: String::from_utf8_lossy(entry.line()).into_owned(),
    };
    Ok(lines.iter().map(line).collect())
}
