//! Which constructs of the language were generated, and which should have been.

use std::collections::BTreeMap;

/// What selectors and pipelines are made of, in queries of either kind.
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

/// What only log queries have.
const LOG: &[&str] = &["backward", "forward", "limit", "interval", "nothing found", "one instant"];

/// What only metric queries have; operations are listed by the names the language gives them.
const METRIC: &[&str] = &[
    "unwrap",
    "unwrap bytes()",
    "unwrap duration()",
    "unwrap duration_seconds()",
    "unwrap filter",
    "offset",
    "negative offset",
    "group by __error__",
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

/// How often each construct was generated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage(BTreeMap<&'static str, u64>);

impl Coverage {
    pub(crate) fn note(&mut self, construct: &'static str) {
        *self.0.entry(construct).or_default() += 1;
    }

    pub(crate) fn add(&mut self, other: Self) {
        for (construct, count) in other.0 {
            *self.0.entry(construct).or_default() += count;
        }
    }

    /// One line per construct.
    fn report(&self) -> String {
        self.0.iter().map(|(construct, count)| format!("{count:>7} {construct}\n")).collect()
    }

    /// Fails where a construct of log queries was never generated.
    pub(crate) fn assert_log(&self) {
        self.assert_seen(PIPELINE.iter().chain(LOG).copied());
    }

    /// Fails where a construct of metric queries was never generated.
    pub(crate) fn assert_metric(&self) {
        use skald_logql::syntax::ast::{BinaryOp, RangeOp, VectorOp};
        let ranges = RangeOp::ALL.iter().map(|op| op.name());
        let vectors = VectorOp::ALL.iter().map(|op| op.name());
        let binaries = BinaryOp::ALL.iter().map(|op| binary_name(*op));
        self.assert_seen(PIPELINE.iter().chain(METRIC).copied().chain(ranges).chain(vectors).chain(binaries));
    }

    /// Fails where one of these never happened.
    pub(crate) fn assert_seen(&self, constructs: impl IntoIterator<Item = &'static str>) {
        println!("{}", self.report());
        let missing: Vec<_> = constructs.into_iter().filter(|construct| !self.0.contains_key(construct)).collect();
        assert!(missing.is_empty(), "never seen: {missing:?}");
    }
}

/// The name of a binary operator, apart from that of a line filter.
pub(super) fn binary_name(op: skald_logql::syntax::ast::BinaryOp) -> &'static str {
    match op.name() {
        "!=" => "binary !=",
        name => name,
    }
}
