//! The queries that a new delete request may have, and the text that is stored for them.

use skald_logql::{LogExpr, parse_allow_empty, parse_stored, syntax::ast::Stage};

const PARSER_AFTER_REMOVAL: &str = "a delete request cannot have a parser after a drop, keep or label_format that removes \
     a label: parse first, and test a field that has the name of a label as <name>_extracted";

/// Parses the query of a new delete request.
///
/// # Errors
/// The reason why it is refused, in Loki's words if Loki refuses it too.
pub fn parse_request(query: &str) -> Result<LogExpr, String> {
    if query.is_empty() {
        return Err("query not set".into());
    }
    let log = parse_stored(query).map_err(|_| invalid_query(query))?;
    // A request is kept for good, and every version must read it.
    if log.stages.iter().any(Stage::reads_arrays) {
        return Err("a delete request cannot use [*]".into());
    }
    if log.stages.iter().any(|stage| matches!(stage, Stage::Search(_))) {
        return Err("a delete request cannot have a search stage: use line filters and label filters".into());
    }
    if log.stages.iter().any(|stage| matches!(stage, Stage::Fields(_))) {
        return Err("a delete request cannot have a fields stage: use json, logfmt or pattern".into());
    }
    // A request and a query would name the parsed labels differently, so the query would not show what is deleted.
    if log.parses_after_removal() {
        return Err(PARSER_AFTER_REMOVAL.into());
    }
    if let Some(name) = log.literal_alias() {
        return Err(format!("a delete request cannot use {name}, which works only in queries"));
    }
    Ok(log)
}

/// Returns the text that is stored for a new request with `query`. That text selects the lines which `query` shows, without
/// the [failed ones](LogExpr::sparing_failed_lines). It does so in every version, both as a request and as a query.
///
/// # Errors
/// The reason why the request is refused.
pub fn text_to_store(query: &str) -> Result<String, String> {
    let log = parse_request(query)?;
    let sparing = log.sparing_failed_lines()?;
    Ok(if sparing == log { query.to_owned() } else { sparing.to_string() })
}

/// Returns Loki's message for a query that is no log selector, with the reason if that is an inner query.
fn invalid_query(query: &str) -> String {
    let has_inner = parse_allow_empty(query).is_ok_and(|expr| !expr.inner_queries().is_empty());
    format!("invalid query expression{}", if has_inner { ": a delete request cannot have an inner query" } else { "" })
}
