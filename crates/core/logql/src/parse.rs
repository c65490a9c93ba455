//! Entry points from text to a validated query.
//!
//! Validation compiles the stages, so this module sits above both [`syntax`] and [`stage`].

use crate::{
    matcher::Matcher,
    stage,
    syntax::{
        self, ParseError,
        ast::{Expr, LogExpr},
    },
};

/// Limit on the length of a query in bytes.
pub(crate) const QUERY_BYTES_MAX: usize = 131_072;

/// Parses and validates a query.
///
/// # Errors
/// The first error in the query.
pub fn parse(query: &str) -> Result<Expr, ParseError> {
    let expr = parse_unchecked(query)?;
    for selector in expr.selectors() {
        check_selector(selector)?;
    }
    check_stages(&expr)?;
    Ok(expr)
}

/// Parses a query, allowing selectors that match every stream.
///
/// Skips validation of the stages, which costs more than the rest of parsing. It is meant for callers that compile the
/// query next and get those errors then.
///
/// # Errors
/// The first syntax error in the query.
pub fn parse_allow_empty(query: &str) -> Result<Expr, ParseError> {
    parse_unchecked(query)
}

/// Parses and validates a log query.
///
/// # Errors
/// The first error in the query, or it is a metric query.
pub fn parse_log_selector(query: &str) -> Result<LogExpr, ParseError> {
    match parse(query)? {
        Expr::Log(log) => Ok(log),
        Expr::Metric(_) => Err(ParseError::wrong_kind("only log selector is supported")),
    }
}

/// Like [`parse_allow_empty`], for a log query.
///
/// # Errors
/// The first syntax error in the query, or it is a metric query.
pub fn parse_log_selector_allow_empty(query: &str) -> Result<LogExpr, ParseError> {
    match parse_unchecked(query)? {
        Expr::Log(log) => Ok(log),
        Expr::Metric(_) => Err(ParseError::wrong_kind("only log selector is supported")),
    }
}

/// Parses a selector without a pipeline. At least one matcher must reject the empty value.
///
/// # Errors
/// The first error in the selector.
pub fn parse_matchers(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let log = bare_selector(query)?;
    check_selector(&log)?;
    Ok(log.matchers)
}

/// Parses a selector without a pipeline, allowing `{}` and selectors that match every stream.
///
/// # Errors
/// The first error in the selector.
pub fn parse_matchers_allow_empty(query: &str) -> Result<Vec<Matcher>, ParseError> {
    Ok(bare_selector(query)?.matchers)
}

fn bare_selector(query: &str) -> Result<LogExpr, ParseError> {
    match parse_unchecked(query)? {
        Expr::Log(log) if log.stages.is_empty() => Ok(log),
        _ => Err(ParseError::wrong_kind("only label matchers are supported")),
    }
}

fn parse_unchecked(query: &str) -> Result<Expr, ParseError> {
    check_length(query)?;
    let expr = syntax::parse(query, stage::check_stage)?;
    // Services send each other the canonical text, which may be longer than the original.
    check_length(&expr.to_string())?;
    Ok(expr)
}

fn check_length(query: &str) -> Result<(), ParseError> {
    if query.len() >= QUERY_BYTES_MAX {
        return Err(ParseError::general(format!("input size too long ({} > {QUERY_BYTES_MAX})", query.len())));
    }
    Ok(())
}

/// Requires a matcher that rejects the empty value. Without one, the query would read every stream.
fn check_selector(log: &LogExpr) -> Result<(), ParseError> {
    if log.matchers.iter().all(Matcher::matches_empty) {
        return Err(ParseError::general(
            "queries require at least one regexp or equality matcher that does not have an empty-compatible value. \
             For instance, app=~\".*\" does not meet this requirement, but app=~\".+\" will",
        ));
    }
    Ok(())
}

/// Compiles all stages and unwrap filters to find the errors that the parser does not detect.
fn check_stages(expr: &Expr) -> Result<(), ParseError> {
    for log in expr.selectors() {
        stage::check(log).map_err(ParseError::general)?;
    }
    let mut problem = Ok(());
    if let Expr::Metric(metric) = expr {
        metric.for_each_range(&mut |range| {
            for filter in range.range.unwrap.iter().flat_map(|unwrap| &unwrap.filters) {
                if problem.is_ok() {
                    problem = stage::check_label_filter(filter).map_err(ParseError::general);
                }
            }
        });
    }
    problem
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_query_of_another_kind_is_no_parse_error() {
        let (filtered, metric) = (r#"{a="b"} |= "x""#, r#"rate({a="b"}[5m])"#);
        for (error, expect) in [
            (parse_matchers(filtered).err(), "only label matchers are supported"),
            (parse_matchers_allow_empty(metric).err(), "only label matchers are supported"),
            (parse_log_selector(metric).err(), "only log selector is supported"),
            (parse_log_selector_allow_empty(metric).err(), "only log selector is supported"),
            (parse_matchers("").err(), "parse error : syntax error: unexpected $end"),
        ] {
            assert_eq!(error.unwrap().to_string(), expect);
        }
    }
}
