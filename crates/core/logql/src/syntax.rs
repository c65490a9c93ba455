//! The syntax of LogQL: from text to a tree and back.
//!
//! The tree is in [`ast`]. `display` prints the canonical single-line text, which parses to the same tree, and
//! [`pretty()`] prints a multi-line layout. `validate` has the semantic checks that run during parsing. The entry point
//! is [`crate::parse()`], which also validates the stages.

mod alias;
pub mod ast;
mod display;
mod error_check;
mod lexer;
mod parser;
pub mod pattern;
mod pretty;
mod search;
mod separator;
mod token;
mod validate;

pub(crate) use alias::Aliases;
pub use alias::may_have_alias;
pub(crate) use error_check::with_repeated_checks;
pub(crate) use lexer::{RangeUnit, search_texts};
pub(crate) use parser::parse;
pub use pretty::pretty;
pub use search::Misreading;
pub(crate) use search::with_short_unit;
pub use skald_go_compat::{
    bytes, duration,
    literal::{format_value, quote},
};
pub(crate) use token::FUNCTIONS;

/// An error in a query's text. `Display` gives the message that Loki's clients expect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// Line number, from 1. It is 0 if the position is unknown or was lost by reading ahead.
    pub line: u32,
    /// Column in characters, from 1. It is 0 if the position is unknown.
    pub col: u32,
    /// Description of the error.
    pub message: String,
    /// True for a valid query of a kind that the caller does not take. Its message has no prefix.
    is_wrong_kind: bool,
}

impl ParseError {
    /// Creates an error at a position.
    pub(crate) fn at(line: u32, col: u32, message: impl Into<String>) -> Self {
        Self { line, col, message: message.into(), is_wrong_kind: false }
    }

    /// Creates an error without a position.
    pub(crate) fn general(message: impl Into<String>) -> Self {
        Self::at(0, 0, message)
    }

    /// Creates the error for a valid query of a kind that the caller does not take.
    pub(crate) fn wrong_kind(message: &str) -> Self {
        Self { is_wrong_kind: true, ..Self::general(message) }
    }
}

impl std::fmt::Display for ParseError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.line, self.col) {
            _ if self.is_wrong_kind => f.write_str(&self.message),
            (0, 0) => write!(f, "parse error : {}", self.message),
            (line, col) => write!(f, "parse error at line {line}, col {col}: {}", self.message),
        }
    }
}

impl std::error::Error for ParseError {}

#[cfg(test)]
mod tests;
