//! A simple, slow reference implementation of LogQL to compare the engine with. It works row by row and step by step.
//!
//! It follows the specification and shares only the syntax tree and the label sets of results with the engine. It has
//! its own parsers for JSON, logfmt, patterns, templates and quantities, recomputes every window at every step, and
//! never merges partial results.

mod arrays;
mod binary;
mod fields;
mod filter;
mod inner;
mod json;
mod log;
mod metric;
mod pipeline;
mod quantity;
mod ranking;
mod record;
mod search;
mod template;
mod text;
mod vector;
mod window;

use std::{cell::RefCell, collections::BTreeMap, collections::HashMap, rc::Rc};

pub(crate) use inner::{resolve_log, resolve_metric};
pub(crate) use log::{Line, LogRequest, log};
pub(crate) use metric::{MetricRequest, Point, metric};
pub(crate) use ranking::ranked;
use regex::Regex;

/// Label names and values.
pub(crate) type Map = BTreeMap<String, String>;

/// A stored row. The line and values are encoded as in [`crate::raw_bytes`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Row {
    pub(crate) stream: Map,
    pub(crate) time: i64,
    pub(crate) arrival: u64,
    pub(crate) line: String,
    pub(crate) metadata: Map,
}

thread_local! {
    /// Cache of compiled regular expressions, whose compilation is the slow part.
    static REGEXES: RefCell<HashMap<String, Rc<Regex>>> = RefCell::default();
}

/// Compiles a regular expression, or returns it from the cache.
fn regex(pattern: &str) -> Rc<Regex> {
    REGEXES.with_borrow_mut(|cache| {
        cache.entry(pattern.to_owned()).or_insert_with(|| Rc::new(Regex::new(pattern).unwrap())).clone()
    })
}
