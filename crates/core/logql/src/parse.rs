//! Entry points from text to a validated query.
//!
//! Validation compiles the stages, so this module sits above both [`syntax`] and [`stage`].

use crate::{
    matcher::Matcher,
    stage::{self, INNER_QUERY_UNSUPPORTED},
    syntax::{
        self, Aliases, ParseError, RangeUnit,
        ast::{Expr, LogExpr, ResultStage, Stage},
    },
};

/// Limit on the length of a query in bytes.
pub(crate) const QUERY_BYTES_MAX: usize = 131_072;

/// Limit on the length of a task's query, which has the values of inner queries in their place.
pub const TASK_BYTES_MAX: usize = 896 << 10;

/// Parses and validates a query.
///
/// # Errors
/// The first error in the query.
pub fn parse(query: &str) -> Result<Expr, ParseError> {
    let expr = parse_unchecked(query, Aliases::Expanded)?;
    validate(&expr)?;
    Ok(expr)
}

fn validate(expr: &Expr) -> Result<(), ParseError> {
    for selector in expr.selectors() {
        check_selector(selector)?;
    }
    let inners = expr.inner_queries();
    if inners.is_empty() {
        return check_stages(expr);
    }
    for (inner, _) in &inners {
        validate(&Expr::Log(inner.log.clone()))?;
    }
    let mut resolved = expr.clone();
    resolved.resolve_inner(vec![Vec::new(); inners.len()]).map_err(|error| ParseError::general(error.to_string()))?;
    check_stages(&resolved)
}

/// Like [`parse_allow_empty`], for the query of a task. It may be longer than a user's, and its ranges need not be
/// whole milliseconds. The frontend has expanded its aliases.
///
/// # Errors
/// The first syntax error in the query.
pub fn parse_task(query: &str) -> Result<Expr, ParseError> {
    // Room for a user's selector, and for what a frontend puts around a query.
    check_length(query, TASK_BYTES_MAX + QUERY_BYTES_MAX)?;
    syntax::parse(query, RangeUnit::Nanosecond, Aliases::Literal, stage::check_stage)
}

/// Like [`parse_task`], for a log query.
///
/// # Errors
/// The first syntax error in the query, or it is a metric query.
pub fn parse_log_task(query: &str) -> Result<LogExpr, ParseError> {
    log_selector(parse_task(query)?)
}

/// Parses a query, allowing selectors that match every stream.
///
/// Skips validation of the stages, which costs more than the rest of parsing. It is meant for callers that compile the
/// query next and get those errors then.
///
/// # Errors
/// The first syntax error in the query.
pub fn parse_allow_empty(query: &str) -> Result<Expr, ParseError> {
    parse_unchecked(query, Aliases::Expanded)
}

/// Parses and validates a log query.
///
/// # Errors
/// The first error in the query, or it is a metric query.
pub fn parse_log_selector(query: &str) -> Result<LogExpr, ParseError> {
    log_selector(parse(query)?)
}

/// Like [`parse_allow_empty`], for a log query.
///
/// # Errors
/// The first syntax error in the query, or it is a metric query.
pub fn parse_log_selector_allow_empty(query: &str) -> Result<LogExpr, ParseError> {
    log_selector(parse_unchecked(query, Aliases::Expanded)?)
}

/// Like [`parse_log_selector_allow_empty`], for a delete request or an ingestion rule. Aliases such as `__search__`
/// stay label filters, so that every version selects the same lines.
///
/// # Errors
/// The first syntax error in the query, or it is a metric query.
pub fn parse_stored(query: &str) -> Result<LogExpr, ParseError> {
    log_selector(parse_unchecked(query, Aliases::Literal)?)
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

/// Accepts only queries that decide line by line. A delete request must not ignore a `top`, for example.
fn log_selector(expr: Expr) -> Result<LogExpr, ParseError> {
    let Expr::Log(mut log) = expr else { return Err(ParseError::wrong_kind("only log selector is supported")) };
    if !log.inner_queries().is_empty() {
        return Err(ParseError::wrong_kind(INNER_QUERY_UNSUPPORTED));
    }
    match log.take_result_stage() {
        Some(_) => Err(ParseError::wrong_kind(
            "top, bottom, first, last and context are supported only in range queries and exports",
        )),
        None => Ok(log),
    }
}

fn bare_selector(query: &str) -> Result<LogExpr, ParseError> {
    match parse_unchecked(query, Aliases::Expanded)? {
        Expr::Log(log) if log.stages.is_empty() => Ok(log),
        _ => Err(ParseError::wrong_kind("only label matchers are supported")),
    }
}

fn parse_unchecked(query: &str, aliases: Aliases) -> Result<Expr, ParseError> {
    check_length(query, QUERY_BYTES_MAX)?;
    let expr = syntax::parse(query, RangeUnit::Millisecond, aliases, stage::check_stage)?;
    // Services send each other the canonical text, which may be longer than the original.
    check_length(&expr.to_string(), QUERY_BYTES_MAX)?;
    Ok(expr)
}

fn check_length(query: &str, bytes_max: usize) -> Result<(), ParseError> {
    if query.len() >= bytes_max {
        return Err(ParseError::general(format!("input size too long ({} > {bytes_max})", query.len())));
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
        check_ranking(log)?;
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

/// Refuses to rank or group lines by the elements of an array, since a result has each line once.
fn check_ranking(log: &LogExpr) -> Result<(), ParseError> {
    let Some(Stage::Result(ResultStage::Ranked(ranking))) = log.stages.last() else { return Ok(()) };
    let mut labels = ranking.per.iter().map(String::as_str).chain(ranking.order.label());
    let arrays = log.array_labels();
    match labels.find(|label| arrays.contains(label)) {
        Some(label) => Err(ParseError::general(format!(
            "lines cannot be ranked or grouped by {label}, which has the elements of an array; filter by one element"
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod alias_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn top_context_and_distinct_counts() {
        // S is a placeholder for a selector.
        for (query, expect) in [
            ("S | json | top 20 by duration", "S | json | top 20 by duration"),
            ("S | top 1 by (bytes) | json", "S | json | top 1 by bytes"),
            ("S | context 5", "S | context before=5 after=5"),
            ("S | context after=10 before=2", "S | context before=2 after=10"),
            (r#"S | context="x" | top>5"#, r#"S | context="x" | top>5"#),
            ("rate(S | context 2 | drop x [1m])", "rate(S | drop x[1m])"),
            ("approx_count_distinct(ip, S | json [1d]) by ()", "approx_count_distinct(ip,S | json[1d]) by ()"),
            ("approx_count_distinct(a, S | unwrap a [1d])", "invalid aggregation approx_count_distinct with unwrap"),
            ("S | top 0 by a", "top takes a whole number of lines from 1 to 1000000"),
            ("S | context 1.5", "context takes a whole number of lines from 0 to 1000"),
            ("S | context around=1", "context takes before and after, not around"),
            (
                "S | top 1 by a | context 1",
                "a query can have only one of the stages top, bottom, first, last and context",
            ),
            ("S | last 1 per user | json", "S | json | last 1 per user"),
            ("S | first per (a, b)", "S | first 1 per a,b"),
            ("S | top 3 by took per path, per", "S | top 3 by took per path,per"),
            ("S | bottom 3 by (took)", "S | bottom 3 by took"),
            ("S | last 1 by user", "last names its groups after per, as in: per user"),
            (
                r#"S | first="a" | last>1 | per="b" in="c" | not="d""#,
                r#"S | first="a" | last>1 | ( per="b" , in="c" ) | not="d""#,
            ),
            ("S | last in (S | json | in NOT in (S | last 2))", "S | last in (S | json | in not in (S | last 2))"),
            (r#"S | a in ("x.", "y") | b not in ("z")"#, r#"S | a=~"x\\.|y" | b!="z""#),
            ("rate(S | a in (S) [1m])", "rate(S | a in (S)[1m])"),
            ("S | a in (S | context 1)", "an inner query cannot have a context stage"),
            (
                "S | a in (S | json b=`[`)",
                r#"stage '| json b="["' : cannot parse expression [[]: syntax error: unexpected $end, expecting STRING or INDEX"#,
            ),
            (
                "S | json t=`t[*]` | last per t",
                "lines cannot be ranked or grouped by t, which has the elements of an array; filter by one element",
            ),
        ] {
            let parsed = parse(&query.replace('S', r#"{a="b"}"#));
            let text = parsed.map_or_else(|error| error.message, |expr| expr.to_string());
            assert_eq!(text.replace(r#"{a="b"}"#, "S"), expect);
        }
        assert!(parse_log_selector_allow_empty("{} | top 1 by a").is_err());
        assert!(parse_log_selector_allow_empty("{} | a=`1` or a in ({b=`c`})").is_err());
        assert!(parse("{a=`b`} | a in ({b=~`.*`})").is_err());
        let nested = |depth| format!("{}{{a=`b`}}{}", "{a=`b`} | a in (".repeat(depth), ")".repeat(depth));
        assert_eq!(parse(&nested(8)).unwrap().all_selectors().len(), 9);
        assert_eq!(parse(&nested(9)).unwrap_err().message, "a query can have at most 8 inner queries");
    }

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
