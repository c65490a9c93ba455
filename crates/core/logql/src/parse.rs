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

/// The longest query, in bytes.
pub(crate) const QUERY_BYTES_MAX: usize = 131_072;

/// Parses and checks a query.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse(query: &str) -> Result<Expr, ParseError> {
    let expr = parse_unchecked(query)?;
    for selector in expr.selectors() {
        check_selector(selector)?;
    }
    check_stages(&expr)?;
    Ok(expr)
}

/// Parses a query whose selectors may match every stream, for whoever compiles it next: what is wrong with its patterns
/// shows then, and compiling them takes longer than all the rest.
///
/// # Errors
/// The first thing that is wrong with its syntax.
pub fn parse_allow_empty(query: &str) -> Result<Expr, ParseError> {
    parse_unchecked(query)
}

/// Parses and checks a query that must answer with log lines.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse_log_selector(query: &str) -> Result<LogExpr, ParseError> {
    match parse(query)? {
        Expr::Log(log) => Ok(log),
        Expr::Metric(_) => Err(ParseError::general("only log selector is supported")),
    }
}

/// As [`parse_allow_empty`] for a query that must answer with log lines.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse_log_selector_allow_empty(query: &str) -> Result<LogExpr, ParseError> {
    match parse_unchecked(query)? {
        Expr::Log(log) => Ok(log),
        Expr::Metric(_) => Err(ParseError::general("only log selector is supported")),
    }
}

/// Parses a selector without a pipeline; one matcher must refuse the empty value.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse_matchers(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let log = bare_selector(query)?;
    check_selector(&log)?;
    Ok(log.matchers)
}

/// Parses a selector without a pipeline; `{}` and selectors that match every stream are allowed.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse_matchers_allow_empty(query: &str) -> Result<Vec<Matcher>, ParseError> {
    Ok(bare_selector(query)?.matchers)
}

fn bare_selector(query: &str) -> Result<LogExpr, ParseError> {
    match parse_unchecked(query)? {
        Expr::Log(log) if log.stages.is_empty() => Ok(log),
        _ => Err(ParseError::general("only label matchers is supported")),
    }
}

fn parse_unchecked(query: &str) -> Result<Expr, ParseError> {
    check_length(query)?;
    let expr = syntax::parse(query, stage::check_stage)?;
    // Between services queries travel in their canonical text, which may be longer.
    check_length(&expr.to_string())?;
    Ok(expr)
}

fn check_length(query: &str) -> Result<(), ParseError> {
    if query.len() >= QUERY_BYTES_MAX {
        return Err(ParseError::general(format!("input size too long ({} > {QUERY_BYTES_MAX})", query.len())));
    }
    Ok(())
}

/// A selector must have a matcher that refuses the empty value, else it would read everything.
fn check_selector(log: &LogExpr) -> Result<(), ParseError> {
    if log.matchers.iter().all(Matcher::matches_empty) {
        return Err(ParseError::general(
            "queries require at least one regexp or equality matcher that does not have an empty-compatible value. \
             For instance, app=~\".*\" does not meet this requirement, but app=~\".+\" will",
        ));
    }
    Ok(())
}

/// What can be known to fail before there is data, beyond what the parser itself refuses.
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
