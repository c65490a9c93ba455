//! Metric queries: log ranges, aggregations and operators.

use skald_go_compat::regexp::{Regex, backslash_mistake};

use super::{BinaryOp, LabelFilter, LogExpr, RangeOp, Stage, VectorOp};
use crate::label_names::{ERROR_DETAILS_NAME, ERROR_NAME, is_reserved};

/// A query that returns numbers.
#[derive(Clone, Debug, PartialEq)]
pub enum MetricExpr {
    /// A function of the lines in a window.
    Range(Box<RangeAggregation>),
    /// A function of the series at one instant.
    Vector(Box<VectorAggregation>),
    /// A binary operation.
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
    /// The function.
    pub op: RangeOp,
    /// The quantile.
    pub param: Option<f64>,
    /// The input lines.
    pub range: LogRange,
    /// The labels that the series keep.
    pub grouping: Option<Grouping>,
}

/// The lines of a window that slides with the step.
#[derive(Clone, Debug, PartialEq)]
pub struct LogRange {
    /// The log query that selects the lines.
    pub selector: LogExpr,
    /// Length of the window in nanoseconds.
    pub range_ns: i64,
    /// Shift of the window into the past in nanoseconds. A negative offset shifts it into the future.
    pub offset_ns: i64,
    /// The label that provides the sample value. Without it, each line is one sample.
    pub unwrap: Option<Unwrap>,
}

impl LogRange {
    /// Returns whether a filter on `__error__` would pass some kind of error, as `__error__!=""` does. Lines with any error
    /// then give samples, and do not fail the query.
    pub fn asks_for_errors(&self) -> bool {
        let of_stages = self.selector.stages.iter().filter_map(|stage| match stage {
            Stage::LabelFilter(filter) => Some(filter),
            _ => None,
        });
        let filters = of_stages.chain(self.unwrap.iter().flat_map(|unwrap| &unwrap.filters));
        filters.flat_map(LabelFilter::comparisons).any(LabelFilter::passes_some_error)
    }
}

/// `| unwrap conversion(label) | filters`
#[derive(Clone, Debug, PartialEq)]
pub struct Unwrap {
    /// The label that holds the value.
    pub label: String,
    /// The conversion from text to number.
    pub conversion: Conversion,
    /// Applied after the conversion.
    pub filters: Vec<LabelFilter>,
}

/// The conversion that `unwrap` applies to a label's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// A number.
    Number,
    /// A size such as `5KB`, in bytes.
    Bytes,
    /// `duration(…)`: a Go duration, in seconds.
    Duration,
    /// `duration_seconds(…)`: same as `duration(…)`.
    DurationSeconds,
    /// A hash of the text. Only for the first argument of `approx_count_distinct`, which is not written as an `unwrap`.
    Hash,
}

/// `by (…)` or `without (…)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grouping {
    /// True for `without`.
    pub without: bool,
    /// The listed labels.
    pub labels: Vec<String>,
}

impl Grouping {
    /// Returns whether series keep the label `name`.
    pub fn keeps(&self, name: &str) -> bool {
        self.labels.iter().any(|label| label == name) != self.without
    }

    /// Returns a grouping under which series also keep the error and its details.
    #[must_use]
    pub fn with_errors(&self) -> Self {
        let mut grouping = self.clone();
        grouping.labels.retain(|label| !is_reserved(label));
        if !self.without {
            grouping.labels.extend([ERROR_NAME, ERROR_DETAILS_NAME].map(str::to_owned));
        }
        grouping
    }
}

/// `op by (…) (param, inner)`
#[derive(Clone, Debug, PartialEq)]
pub struct VectorAggregation {
    /// The function.
    pub op: VectorOp,
    /// The `k` of `topk`, `bottomk` and `approx_topk`, at least 1.
    pub k: Option<usize>,
    /// The operand.
    pub inner: MetricExpr,
    /// The grouping. `None` puts all series into one group.
    pub grouping: Option<Grouping>,
}

/// `left op right`
#[derive(Clone, Debug, PartialEq)]
pub struct Binary {
    /// The operator.
    pub op: BinaryOp,
    /// Left operand.
    pub left: MetricExpr,
    /// Right operand.
    pub right: MetricExpr,
    /// Whether a comparison returns 0 or 1 instead of filtering.
    pub return_bool: bool,
    /// The matching of series between the sides. `None` matches on all labels.
    pub matching: Option<VectorMatching>,
}

/// `on (…) group_left (…)`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VectorMatching {
    /// True for `on`, false for `ignoring`.
    pub on: bool,
    /// The listed labels.
    pub labels: Vec<String>,
    /// Set for many-to-one or one-to-many matching.
    pub group: Option<Group>,
}

/// The "many" side of a match, and the labels it copies from the "one" side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// True for `group_left`.
    pub left: bool,
    /// Labels copied from the "one" side.
    pub include: Vec<String>,
}

/// `label_replace(inner, "dst", "replacement", "src", "regex")`
#[derive(Clone, Debug, PartialEq)]
pub struct LabelReplace {
    /// The operand.
    pub inner: MetricExpr,
    /// The label to set.
    pub dst: String,
    /// The new value. `$1` and `${name}` refer to groups.
    pub replacement: String,
    /// The label to read.
    pub src: String,
    /// Must match the whole value of `src`.
    pub regex: String,
}

impl MetricExpr {
    /// Returns the `sort` or `sort_desc` nearest to the root.
    pub fn sorting(&self) -> Option<VectorOp> {
        match self {
            Self::Vector(vector) if matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc) => Some(vector.op),
            Self::Vector(vector) => vector.inner.sorting(),
            Self::Binary(binary) => binary.left.sorting().or_else(|| binary.right.sorting()),
            Self::LabelReplace(replace) => replace.inner.sorting(),
            Self::Range(_) | Self::Literal(_) | Self::VectorLiteral(_) => None,
        }
    }

    /// Calls `visit` for every range aggregation, in source order.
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

    /// Describes the first part of the query that is valid, but probably not meant.
    pub fn warning(&self) -> Option<String> {
        match self {
            Self::Vector(vector) => vector.inner.warning(),
            Self::Binary(binary) => binary.left.warning().or_else(|| binary.right.warning()),
            Self::LabelReplace(replace) => match backslash_mistake(&replace.replacement) {
                Some(mistake) => Some(format!("label_replace: {mistake}")),
                None => replace.inner.warning(),
            },
            Self::Range(range) => range.range.selector.warning(),
            Self::Literal(_) | Self::VectorLiteral(_) => None,
        }
    }

    /// Like [`MetricExpr::for_each_range`], with mutable access.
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
    pub fn compile_regex(&self) -> Result<Regex, String> {
        // Errors show the pattern with its anchors.
        Regex::with_groups(&format!("^(?:{})$", self.regex))
            .map_err(|error| format!("invalid regex in label_replace: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::Expr;

    #[test]
    fn a_sort_is_found_at_any_depth() {
        let table = [
            (r#"sum(rate({a="b"}[5m]))"#, false),
            (r#"sort(sum(rate({a="b"}[5m] offset 1m)))"#, true),
            (r#"1 + sort_desc(rate({a="b"}[1m] offset -2m))"#, true),
            ("vector(1)", false),
        ];
        for (text, ordered) in table {
            let Expr::Metric(expr) = crate::parse(text).unwrap() else { panic!("{text}") };
            assert_eq!(expr.sorting().is_some(), ordered, "{text}");
        }
    }
}
