//! A second LogQL to compare the engine with: row by row, step by step, slow and without cleverness.
//!
//! It follows the specification and shares nothing with the engine but the tree of the query and the
//! label sets of answers: its readers of JSON, logfmt, patterns, templates and quantities are its own,
//! windows are filtered by their definition at every step, and nothing is ever merged from parts.

mod binary;
mod filter;
mod json;
mod log;
mod metric;
mod pipeline;
mod quantity;
mod record;
mod template;
mod text;
mod vector;
mod window;

use std::{cell::RefCell, collections::BTreeMap, collections::HashMap};

pub(crate) use log::{Line, LogRequest, log};
pub(crate) use metric::{MetricRequest, Point, metric};
use regex::Regex;

/// Names and values.
pub(crate) type Map = BTreeMap<String, String>;

/// A stored row. Line and values are written as [`crate::foreign`] has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Row {
    pub(crate) stream: Map,
    pub(crate) time: i64,
    pub(crate) arrival: u64,
    pub(crate) line: String,
    pub(crate) metadata: Map,
}

thread_local! {
    /// Compiling is what takes time with regular expressions.
    static REGEXES: RefCell<HashMap<String, Regex>> = RefCell::default();
}

/// Compiles a regular expression, or finds it compiled.
fn regex(pattern: &str) -> Regex {
    REGEXES.with_borrow_mut(|cache| {
        cache.entry(pattern.to_owned()).or_insert_with(|| Regex::new(pattern).unwrap()).clone()
    })
}
