//! Tracks which LogQL constructs were generated, and checks that none is missing.

use std::collections::BTreeMap;

/// Constructs of selectors and pipelines, common to log and metric queries.
const PIPELINE: &[&str] = &[
    "bytes that are no text",
    "matcher =",
    "matcher !=",
    "matcher =~",
    "matcher !~",
    "|=",
    "!=",
    "|~",
    "!~",
    "|>",
    "!>",
    "line filter or",
    "line filter ip()",
    "json",
    "json expressions",
    "json path with index",
    "logfmt",
    "logfmt --strict",
    "logfmt --keep-empty",
    "logfmt expressions",
    "regexp",
    "pattern",
    "unpack",
    "decolorize",
    "fields",
    "fields with bindings",
    "search",
    "label filter text",
    "label filter regex",
    "label filter number",
    "label filter duration",
    "label filter bytes",
    "label filter ip()",
    "label filter and",
    "label filter or",
    "label filter __error__",
    "line_format",
    "line_format error",
    "label_format rename",
    "label_format template",
    "label_format error",
    "drop",
    "drop matcher",
    "drop __error__",
    "keep",
    "keep matcher",
];

/// Constructs specific to log queries.
const LOG: &[&str] = &["backward", "forward", "limit", "interval", "nothing found", "one instant"];

/// Constructs specific to metric queries. Operations are added separately, by their LogQL names.
const METRIC: &[&str] = &[
    "unwrap",
    "unwrap bytes()",
    "unwrap duration()",
    "unwrap duration_seconds()",
    "unwrap filter",
    "offset",
    "negative offset",
    "group by __error__",
    "filter that asks for errors",
    "range by",
    "range without",
    "vector by",
    "vector without",
    "vector ungrouped",
    "bool",
    "on",
    "ignoring",
    "group_left",
    "group_right",
    "group labels",
    "vector with vector",
    "vector with number",
    "number with vector",
    "label_replace",
    "vector()",
    "literal",
    "instant",
    "range query",
    "step larger than range",
    "range larger than query",
    "nothing found",
    "rejected",
];

/// Number of times each construct was generated.
#[derive(Clone, Debug, Default)]
pub struct Coverage(BTreeMap<&'static str, u64>);

impl Coverage {
    /// Counts one occurrence.
    pub fn note(&mut self, construct: &'static str) {
        *self.0.entry(construct).or_default() += 1;
    }

    /// Adds the counts of `other`.
    pub fn add(&mut self, other: Self) {
        for (construct, count) in other.0 {
            *self.0.entry(construct).or_default() += count;
        }
    }

    /// Formats the counts, one line per construct.
    fn report(&self) -> String {
        self.0.iter().map(|(construct, count)| format!("{count:>7} {construct}\n")).collect()
    }

    /// Asserts that every construct of log queries was generated.
    pub fn assert_log(&self) {
        self.assert_seen(PIPELINE.iter().chain(LOG).copied());
    }

    /// Asserts that every construct of metric queries was generated.
    pub fn assert_metric(&self) {
        use skald_logql::syntax::ast::{BinaryOp, RangeOp, VectorOp};
        let ranges = RangeOp::ALL.iter().map(|op| op.name());
        let vectors = VectorOp::ALL.iter().map(|op| op.name());
        let binaries = BinaryOp::ALL.iter().map(|op| binary_name(*op));
        self.assert_seen(PIPELINE.iter().chain(METRIC).copied().chain(ranges).chain(vectors).chain(binaries));
    }

    /// Asserts that each of `constructs` was generated.
    pub fn assert_seen(&self, constructs: impl IntoIterator<Item = &'static str>) {
        println!("{}", self.report());
        let missing: Vec<_> = constructs.into_iter().filter(|construct| !self.0.contains_key(construct)).collect();
        assert!(missing.is_empty(), "never seen: {missing:?}");
    }
}

/// Returns a name for a binary operator that does not collide with a line filter's.
pub(super) fn binary_name(op: skald_logql::syntax::ast::BinaryOp) -> &'static str {
    match op.name() {
        "!=" => "binary !=",
        name => name,
    }
}
