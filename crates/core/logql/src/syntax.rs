//! The syntax of LogQL: text to tree and back.
//!
//! [`parse`] is the way in. The tree is in [`ast`], its text form in `display` (one line, re-parses to
//! the same tree) and [`pretty`] (for people). Whether a tree makes sense is checked in `validate`.

pub mod ast;
mod display;
mod lexer;
mod parser;
mod pretty;
mod token;
mod validate;

pub use pretty::pretty;
pub use skald_template::go::{
    bytes, duration,
    literal::{format_value, quote},
};

use crate::matcher::Matcher;
use ast::{Expr, LogExpr};

/// The longest query, in bytes.
const QUERY_BYTES_MAX: usize = 131_072;

/// The label that a key of a line becomes; of nested keys, those joined by `_`.
pub fn label_name(key: &str) -> String {
    crate::row::sanitize(key)
}

/// Why a text is no query. `Display` is the text clients of Loki know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// Line from 1; 0 where the position is not known or was lost by reading ahead.
    pub line: u32,
    /// Column from 1 in characters; 0 where the position is not known.
    pub col: u32,
    /// What is wrong.
    pub message: String,
}

impl ParseError {
    /// An error about the query as a whole.
    pub(crate) fn general(message: impl Into<String>) -> Self {
        Self { line: 0, col: 0, message: message.into() }
    }
}

impl std::fmt::Display for ParseError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.line, self.col) {
            (0, 0) => write!(f, "parse error : {}", self.message),
            (line, col) => write!(f, "parse error at line {line}, col {col}: {}", self.message),
        }
    }
}

impl std::error::Error for ParseError {}

/// Parses and checks a query.
///
/// # Errors
/// The first thing that is wrong with it.
pub fn parse(query: &str) -> Result<Expr, ParseError> {
    let expr = parse_unchecked(query)?;
    for selector in expr.selectors() {
        validate::selector(selector)?;
    }
    validate::expr(&expr)?;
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
    validate::selector(&log)?;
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
    let expr = parser::parse(query)?;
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

#[cfg(test)]
mod tests;
