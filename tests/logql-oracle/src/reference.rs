//! A simple, slow reference implementation of LogQL to compare the engine with. It works row by row and step by step.
//!
//! It follows the specification and shares only the syntax tree and the label sets of results with the engine. It has
//! its own parsers for JSON, logfmt, patterns, templates and quantities, recomputes every window at every step, and
//! never merges partial results.

mod arrays;
mod binary;
pub(crate) mod fields;
pub(crate) mod filter;
mod inner;
pub(crate) mod json;
mod log;
mod metric;
pub(crate) mod pipeline;
pub(crate) mod quantity;
mod ranking;
pub(crate) mod record;
mod search;
mod template;
pub(crate) mod text;
mod unspecified;
mod vector;
mod window;

use std::{cell::RefCell, collections::BTreeMap, collections::HashMap, rc::Rc};

pub use inner::{resolve_log, resolve_metric};
pub use log::{Line, LogRequest, log};
pub use metric::{MetricRequest, Point, metric};
pub use ranking::ranked;
use regex::{Captures, Regex};
pub use unspecified::is_specified;

/// Label names and values.
pub type Map = BTreeMap<String, String>;

/// A stored row. The line and values are encoded as in [`crate::raw_bytes`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    /// The labels of its stream.
    pub stream: Map,
    /// Nanoseconds since the epoch.
    pub time: i64,
    /// Its order among the rows of its stream with the same time.
    pub arrival: u64,
    /// The line.
    pub line: String,
    /// The structured metadata.
    pub metadata: Map,
}

/// Series at one step.
type Vector = Vec<(Map, f64)>;

/// Value of an expression at one step.
enum Value {
    Number(f64),
    Vector(Vector),
}

/// Each generated query adds a few expressions.
const CACHED_REGEXES_MAX: usize = 2000;

type Cache = RefCell<HashMap<String, Rc<Regex>>>;

thread_local! {
    /// Compiled regular expressions, whose compilation is the slow part.
    static REGEXES: Cache = Cache::default();
    static GO_REGEXES: Cache = Cache::default();
}

/// Compiles a regular expression, or returns it from the cache.
pub(crate) fn regex(pattern: &str) -> Rc<Regex> {
    REGEXES.with(|cache| cached(cache, pattern, str::to_owned))
}

/// Like [`regex()`], for an expression in a query. Go's classes and word boundaries know only ASCII.
fn go_regex(pattern: &str) -> Rc<Regex> {
    let in_ascii = |escape: &Captures<'_>| {
        let class = match &escape[0] {
            r"\d" => "[0-9]",
            r"\w" => "[0-9A-Za-z_]",
            r"\W" => "[^0-9A-Za-z_]",
            r"\S" => r"[^\t\n\f\r ]",
            r"\b" => r"(?-u:\b)",
            other => other,
        };
        class.to_owned()
    };
    GO_REGEXES.with(|cache| cached(cache, pattern, |pattern| regex(r"\\.").replace_all(pattern, in_ascii).into_owned()))
}

fn cached(cache: &Cache, pattern: &str, translate: impl Fn(&str) -> String) -> Rc<Regex> {
    let mut cache = cache.borrow_mut();
    if let Some(known) = cache.get(pattern) {
        return known.clone();
    }
    if cache.len() == CACHED_REGEXES_MAX {
        cache.clear();
    }
    cache.entry(pattern.to_owned()).or_insert(Rc::new(Regex::new(&translate(pattern)).unwrap())).clone()
}
