//! Metric queries: ranges of lines, and what is made of their series.

use regex::Regex;
use skald_template::go::regex_dialect;

use super::{BinaryOp, LabelFilter, LogExpr, RangeOp, VectorOp};

/// A query that answers with numbers.
#[derive(Clone, Debug, PartialEq)]
pub enum MetricExpr {
    /// A function of the lines in a window.
    Range(Box<RangeAggregation>),
    /// A function of the series at one instant.
    Vector(Box<VectorAggregation>),
    /// Two sides and an operator.
    Binary(Box<Binary>),
    /// A number.
    Literal(f64),
    /// `vector(n)`
    VectorLiteral(f64),
    /// `label_replace(…)`
    LabelReplace(Box<LabelReplace>),
}

/// `op(param, range) by (…)`
#[derive(Clone, Debug, PartialEq)]
pub struct RangeAggregation {
    /// Which function.
    pub op: RangeOp,
    /// The quantile.
    pub param: Option<f64>,
    /// Of which lines.
    pub range: LogRange,
    /// Which labels the series keep.
    pub grouping: Option<Grouping>,
}

/// The lines of a window that slides with the step.
#[derive(Clone, Debug, PartialEq)]
pub struct LogRange {
    /// Which lines.
    pub selector: LogExpr,
    /// Nanoseconds.
    pub range_ns: i64,
    /// How far into the past the window lies, nanoseconds; negative: into the future.
    pub offset_ns: i64,
    /// Which label is the sample's value; without it a sample is a line.
    pub unwrap: Option<Unwrap>,
}

/// `| unwrap conversion(label) | filters`
#[derive(Clone, Debug, PartialEq)]
pub struct Unwrap {
    /// The label that holds the value.
    pub label: String,
    /// How its text becomes a number.
    pub conversion: Conversion,
    /// Applied after the conversion.
    pub filters: Vec<LabelFilter>,
}

/// How `unwrap` reads a label's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// A number.
    Number,
    /// A size such as `5KB`, in bytes.
    Bytes,
    /// `duration(…)`: a Go duration, in seconds.
    Duration,
    /// `duration_seconds(…)`: the same.
    DurationSeconds,
}

/// `by (…)` or `without (…)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grouping {
    /// True for `without`.
    pub without: bool,
    /// The labels named.
    pub labels: Vec<String>,
}

/// `op by (…) (param, inner)`
#[derive(Clone, Debug, PartialEq)]
pub struct VectorAggregation {
    /// Which function.
    pub op: VectorOp,
    /// How many, for `topk`, `bottomk`, `approx_topk`; at least 1 there.
    pub k: Option<usize>,
    /// Of what.
    pub inner: MetricExpr,
    /// How series are grouped; `None`: all together.
    pub grouping: Option<Grouping>,
}

/// `left op right`
#[derive(Clone, Debug, PartialEq)]
pub struct Binary {
    /// Which operator.
    pub op: BinaryOp,
    /// Left operand.
    pub left: MetricExpr,
    /// Right operand.
    pub right: MetricExpr,
    /// Comparisons answer 0 or 1 instead of filtering.
    pub return_bool: bool,
    /// How series of both sides find one another; `None`: by all labels.
    pub matching: Option<VectorMatching>,
}

/// `on (…) group_left (…)`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VectorMatching {
    /// True for `on`, false for `ignoring`.
    pub on: bool,
    /// The labels named.
    pub labels: Vec<String>,
    /// Whether one side may have many series for one of the other.
    pub group: Option<Group>,
}

/// Which side is the many side, and which labels it takes from the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// True for `group_left`.
    pub left: bool,
    /// Labels copied from the one side.
    pub include: Vec<String>,
}

/// `label_replace(inner, "dst", "replacement", "src", "regex")`
#[derive(Clone, Debug, PartialEq)]
pub struct LabelReplace {
    /// Whose labels.
    pub inner: MetricExpr,
    /// The label to set.
    pub dst: String,
    /// To what; `$1` and `${name}` are groups.
    pub replacement: String,
    /// The label to read.
    pub src: String,
    /// Matched against the whole of it.
    pub regex: String,
}

impl MetricExpr {
    /// Calls `visit` with every range aggregation in the order in which they are written.
    pub fn for_each_range<'a>(&'a self, visit: &mut dyn FnMut(&'a RangeAggregation)) {
        match self {
            Self::Range(range) => visit(range),
            Self::Vector(vector) => vector.inner.for_each_range(visit),
            Self::Binary(binary) => {
                binary.left.for_each_range(visit);
                binary.right.for_each_range(visit);
            }
            Self::LabelReplace(replace) => replace.inner.for_each_range(visit),
            Self::Literal(_) | Self::VectorLiteral(_) => {}
        }
    }

    /// As [`MetricExpr::for_each_range`], to change them.
    pub fn for_each_range_mut(&mut self, visit: &mut dyn FnMut(&mut RangeAggregation)) {
        match self {
            Self::Range(range) => visit(range),
            Self::Vector(vector) => vector.inner.for_each_range_mut(visit),
            Self::Binary(binary) => {
                binary.left.for_each_range_mut(visit);
                binary.right.for_each_range_mut(visit);
            }
            Self::LabelReplace(replace) => replace.inner.for_each_range_mut(visit),
            Self::Literal(_) | Self::VectorLiteral(_) => {}
        }
    }
}

impl LabelReplace {
    /// Compiles `regex`, anchored at both ends.
    pub(crate) fn compile_regex(&self) -> Result<Regex, String> {
        // Errors show the pattern with its anchors.
        regex_dialect::compile_text(&format!("^(?:{})$", self.regex))
            .map_err(|error| format!("invalid regex in label_replace: {error}"))
    }
}
