//! The syntax of LogQL: text to tree and back.
//!
//! [`parse`] is the way in. The tree is in [`ast`], its text form in `display` (one line, re-parses to
//! the same tree) and [`pretty`] (for people). Whether a tree makes sense is checked in `validate`.

pub mod ast;
mod display;
mod lexer;
mod parser;
pub(crate) mod pattern;
mod pretty;
mod token;
mod validate;

pub(crate) use parser::parse;
pub use pretty::pretty;
pub use skald_template::go::{
    bytes, duration,
    literal::{format_value, quote},
};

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

#[cfg(test)]
mod tests;
