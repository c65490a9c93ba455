//! Limits on the cost of a delete request, whose stages run in every query of its tenant.

use skald_job::{Limits, limited};
use skald_logql::{LogExpr, Matcher, Pipeline, parse_stored, syntax::ast::Stage};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};

/// Limits on parsing a stored request, and on compiling it.
pub(crate) const COMPILING: Limits = Limits { operations: 512 << 20, bytes: 64 << 20 };
/// A request that compiles within these limits is accepted however many are pending.
const SMALL: Limits = Limits { operations: 1 << 20, bytes: 128 << 10 };
/// Operations for each byte of the covered lines. A parser takes about one.
const BYTE_OPERATIONS: usize = 1 << 10;
/// Bytes that a row counts for apart from its line.
const ROW_BYTES: usize = 128;
/// Further operations for each batch. They cover filling the caches of regular expressions.
const BATCH_OPERATIONS: usize = 64 << 20;
/// Maximum [weight](Matcher::weight) of a new request's selector.
const SELECTOR_WEIGHT_MAX: usize = 10_000;

const TRIAL_LINE: &[u8] = br#"{"level":"info","msg":"a line"}"#;
const TRIAL_ROWS: u32 = 16;

/// Returns the limits on evaluating the `covered` rows.
pub(crate) fn of_batch(rows: &Rows, covered: &[u32]) -> Limits {
    Limits { operations: BATCH_OPERATIONS + row_operations(rows, covered), ..COMPILING }
}

fn row_operations(rows: &Rows, covered: &[u32]) -> usize {
    covered.iter().map(|&row| (ROW_BYTES + rows.lines.get(row as usize).len()) * BYTE_OPERATIONS).sum()
}

/// Tries the query of a new request on made-up rows. Other rows may still be too costly for it. `pending` has the
/// queries of the tenant's other requests, which are compiled together with it.
///
/// # Errors
/// The limit that it exceeds, or the reason why it is invalid.
pub fn check_cost(query: &str, pending: &[String]) -> Result<(), String> {
    let check = || {
        let mut log = parse_stored(query).map_err(|error| error.to_string())?;
        if log.matchers.iter().map(Matcher::weight).sum::<usize>() > SELECTOR_WEIGHT_MAX {
            return Err(format!("the selector's regular expressions have more than {SELECTOR_WEIGHT_MAX} states"));
        }
        try_stages(&log)?;
        // Filters keep the made-up rows from the stages after them.
        log.stages.retain(|stage| !matches!(stage, Stage::LineFilter(_) | Stage::LabelFilter(_)));
        try_stages(&log)
    };
    limited(COMPILING, check).map_err(|limit| limit.to_string())??;
    if limited(SMALL, || compile(query)).is_ok() {
        return Ok(());
    }
    let all = limited(COMPILING, || pending.iter().map(String::as_str).chain([query]).map(compile).collect::<Vec<_>>());
    all.map(drop).map_err(|limit| format!("together with the pending requests, {limit}"))
}

fn compile(query: &str) -> Option<(Pipeline, LogExpr)> {
    let log = parse_stored(query).ok()?;
    Some((Pipeline::compile(&log, Timestamp(0)).ok()?, log))
}

fn try_stages(log: &LogExpr) -> Result<(), String> {
    let mut pipeline = Pipeline::compile(log, Timestamp(0)).map_err(|error| error.to_string())?;
    let labels = Labels::from_pairs(log.matchers.iter().map(|matcher| (matcher.name(), matcher.value())));
    let all: Vec<u32> = (0..TRIAL_ROWS).collect();
    let mut rows = RowsBuilder::new();
    for &row in &all {
        rows.push(&labels, Timestamp(row.into()), row.into(), TRIAL_LINE, []);
    }
    let rows = rows.finish();
    // The first pass fills the caches.
    let steady = Limits { operations: row_operations(&rows, &all), ..COMPILING };
    for (limits, mut selection) in [(of_batch(&rows, &all), vec![0]), (steady, all)] {
        let narrowed = limited(limits, || pipeline.narrow(&rows, &mut selection));
        if let Some(limit) = narrowed.map_err(|limit| limit.to_string())? {
            return Err(limit.to_owned());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_costly_requests_are_refused() {
        let users: Vec<String> = (0..1000).map(|i| format!("user{i}@example.com")).collect();
        let cases = [
            (String::new(), ""),
            (r#"|~ "\\d{16}" | json | line_format "{{.msg | upper}}" |= "X""#.to_owned(), ""),
            (format!("| json | user=~`{}`", users.join("|")), ""),
            ("| line_format `{{div 1 0}}`".to_owned(), ""),
            (format!("| line_format `{{{{print {}}}}}`", r#"(repeat 1000000 "x") "#.repeat(1000)), "100000 steps"),
            ("|= `rare` | line_format `{{range 20000}}{{end}}`".to_owned(), "work limit"),
        ];
        for (stages, limit) in cases {
            let error = check_cost(&format!(r#"{{app="web"}} {stages}"#), &[]).err().unwrap_or_default();
            assert!(error.contains(limit) && error.is_empty() == limit.is_empty(), "{stages:.60}: {error}");
        }
        assert!(check_cost(&format!("{{app=~`{}`}}", "(a?){1000}".repeat(5)), &[]).unwrap_err().contains("states"));
    }
}
