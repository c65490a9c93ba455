//! Metric query generator.
//!
//! Some results depend on whether two values are equal (comparisons, `topk`, remainders, differences). Their operands
//! are *exact*: aggregations that yield the same double however they are computed.

use std::ops::Range;

use skald_logql::{
    LogExpr, MetricExpr,
    syntax::ast::{
        Binary, BinaryOp, Conversion, Group, Grouping, LabelReplace, LogRange, NameOrMatcher, RangeAggregation,
        RangeOp, Stage, Unwrap, VectorAggregation, VectorMatching, VectorOp,
    },
};

use super::{
    Choices,
    coverage::binary_name,
    example::Example,
    label_filters::{asking_for_errors, label_filter, without_error},
    stages::Pipeline,
    words::LABELS,
};
use crate::reference::{MetricRequest, filter::asks_for_errors, quantity};

/// The generator of one metric query.
pub(super) struct Metrics<'a> {
    /// Generates a pipeline for the rows at some times.
    pub(super) pipeline: &'a dyn Fn(&mut Choices<'_>, Range<i64>) -> Pipeline,
    pub(super) request: MetricRequest,
    pub(super) unit: i64,
    /// The example of the latest pipeline, whose labels the operators around it name.
    pub(super) example: Example,
}

impl Metrics<'_> {
    pub(super) fn query(&mut self, choices: &mut Choices<'_>) -> MetricExpr {
        match choices.below(8) {
            depth @ 0..4 => self.metric(choices, depth, false),
            4..7 => self.panel(choices),
            _ => {
                let left = self.panel(choices);
                let right = widened(choices, left.clone());
                folded(Binary { op: BinaryOp::Div, left, right, return_bool: false, matching: None })
            }
        }
    }

    /// Generates the kind of query that most panels have, and that most fast paths serve.
    fn panel(&mut self, choices: &mut Choices<'_>) -> MetricExpr {
        use {RangeOp::*, VectorOp::*};
        let op =
            choices.pick(&[CountOverTime, CountOverTime, CountOverTime, Rate, BytesOverTime, SumOverTime, MaxOverTime]);
        let inner = self.range_of(choices, op, false);
        let op = choices.pick(&[Sum, Sum, Sum, Sum, Sum, Count, Max, Avg]);
        MetricExpr::Vector(Box::new(VectorAggregation { op, k: None, inner, grouping: Some(self.grouping(choices)) }))
    }

    /// Generates an expression up to `depth` operators deep.
    fn metric(&mut self, choices: &mut Choices<'_>, depth: usize, exact: bool) -> MetricExpr {
        if depth == 0 {
            return self.range(choices, exact);
        }
        match choices.below(8) {
            0 | 1 => self.range(choices, exact),
            2..=4 => self.vector(choices, depth, exact),
            5 | 6 => self.binary(choices, depth, exact),
            _ => match choices.below(3) {
                0 => {
                    choices.note("label_replace");
                    let inner = self.metric(choices, depth - 1, exact);
                    let (dst, src) = (choices.pick(&LABELS[..6]).to_owned(), self.example.name(choices));
                    let regex = choices.pick(&["(.*)", "([a-z]+)", "in(f)o", "()", "(.).*"]).to_owned();
                    let replacement = choices.pick(&["$1", "x-$1", "${1}y", "", "same"]).to_owned();
                    MetricExpr::LabelReplace(Box::new(LabelReplace { inner, dst, replacement, src, regex }))
                }
                1 => {
                    choices.note("vector()");
                    MetricExpr::VectorLiteral(number(choices).abs())
                }
                _ => {
                    choices.note("literal");
                    MetricExpr::Literal(number(choices))
                }
            },
        }
    }

    fn grouping(&mut self, choices: &mut Choices<'_>) -> Grouping {
        let labels = if choices.once_in(6) { Vec::new() } else { self.example.names(choices, 3) };
        Grouping { without: choices.once_in(5), labels }
    }

    fn range(&mut self, choices: &mut Choices<'_>, exact: bool) -> MetricExpr {
        use RangeOp::*;
        let op = if exact {
            choices.pick(&[
                CountOverTime,
                SumOverTime,
                BytesOverTime,
                MinOverTime,
                MaxOverTime,
                LastOverTime,
                FirstOverTime,
            ])
        } else {
            choices.pick(RangeOp::ALL)
        };
        self.range_of(choices, op, exact)
    }

    fn range_of(&mut self, choices: &mut Choices<'_>, op: RangeOp, exact: bool) -> MetricExpr {
        use RangeOp::*;
        choices.note(op.name());
        let unwraps = match op {
            CountOverTime | BytesOverTime | BytesRate => false,
            Rate | AbsentOverTime => choices.once_in(2),
            _ => true,
        };
        let range_ns = choices.pick(&[30, 60, 100, 20, 60, 30, 10, 60, 1, 7]) * self.unit;
        let offset_ns = choices.pick(&[0, 0, 0, 0, 0, 0, 5, -5, 10]) * self.unit;
        if offset_ns != 0 {
            choices.note(if offset_ns > 0 { "offset" } else { "negative offset" });
        }
        let first_end = self.request.start - offset_ns + 1;
        let mut pipeline = (self.pipeline)(choices, first_end - range_ns..first_end);
        if !choices.once_in(if unwraps { 6 } else { 2 }) {
            pipeline.parse(choices);
        }
        // Otherwise one line with an error fails the query.
        match choices.below(6) {
            0..3 if pipeline.example.wanted.error.is_none() => pipeline.push(Stage::LabelFilter(without_error())),
            0..5 => pipeline.push(Stage::Drop(vec![NameOrMatcher::Name("__error__".to_owned())])),
            _ if choices.once_in(2) => pipeline.push(Stage::LabelFilter(asking_for_errors(choices))),
            _ => {}
        }
        let mut selector = pipeline.log;
        self.example = pipeline.example;
        drop_details(&mut selector);
        let unwrap = unwraps.then(|| match op {
            ApproxCountDistinct => {
                Unwrap { label: self.example.name(choices), conversion: Conversion::Hash, filters: Vec::new() }
            }
            _ => self.unwrap(choices, exact),
        });
        let grouping = match op {
            AvgOverTime | StddevOverTime | StdvarOverTime | QuantileOverTime | MaxOverTime | MinOverTime
            | FirstOverTime | LastOverTime | ApproxCountDistinct => match choices.below(4) {
                0 => None,
                3 => {
                    choices.note("group by __error__");
                    Some(Grouping { without: false, labels: vec!["app".to_owned(), "__error__".to_owned()] })
                }
                _ => Some(self.grouping(choices)),
            },
            _ => None,
        };
        if let Some(grouping) = &grouping {
            choices.note(if grouping.without { "range without" } else { "range by" });
        }
        let param = (op == QuantileOverTime).then(|| choices.pick(&[0.5, 0.0, 1.0, 0.9, 0.25, 1.5]));
        let mut range = LogRange { selector, range_ns, offset_ns, unwrap };
        if asks_for_errors(&range) {
            avoid_unknown_details(&mut range);
        }
        MetricExpr::Range(Box::new(RangeAggregation { op, param, range, grouping }))
    }

    fn unwrap(&mut self, choices: &mut Choices<'_>, exact: bool) -> Unwrap {
        let has_duration =
            !exact && self.example.wanted.labels().values().any(|value| quantity::duration(value).is_some());
        let (conversion, read): (_, fn(&str) -> _) = match choices.below(if has_duration { 8 } else { 4 }) {
            0..=2 => (Conversion::Number, quantity::number),
            3 => (Conversion::Bytes, quantity::bytes),
            4..7 => (Conversion::Duration, quantity::duration),
            _ => (Conversion::DurationSeconds, quantity::duration),
        };
        let label = self.example.quantity(choices, read);
        choices.note(match conversion {
            Conversion::Number | Conversion::Hash => "unwrap",
            Conversion::Bytes => "unwrap bytes()",
            Conversion::Duration => "unwrap duration()",
            Conversion::DurationSeconds => "unwrap duration_seconds()",
        });
        let mut filters = Vec::new();
        // Most values are not numbers, so nearly every query would fail without this filter.
        if !choices.once_in(4) {
            choices.note("unwrap filter");
            filters.push(without_error());
            if choices.once_in(4) {
                filters.push(label_filter(choices, &mut self.example, 1));
            }
        } else if choices.once_in(2) {
            filters.push(asking_for_errors(choices));
        }
        Unwrap { label, conversion, filters }
    }

    fn vector(&mut self, choices: &mut Choices<'_>, depth: usize, exact: bool) -> MetricExpr {
        use VectorOp::*;
        let op = if exact { choices.pick(&[Sum, Max, Min, Count, Topk, Bottomk]) } else { choices.pick(VectorOp::ALL) };
        choices.note(op.name());
        let picks = matches!(op, Topk | Bottomk | ApproxTopk);
        let exact = exact || picks || matches!(op, Sort | SortDesc);
        let inner = self.metric(choices, depth - 1, exact);
        let k = picks.then(|| 1 + choices.below(3));
        let grouping = match op {
            Sort | SortDesc | ApproxTopk => None,
            _ if choices.once_in(3) => None,
            _ => Some(self.grouping(choices)),
        };
        choices.note(match &grouping {
            None => "vector ungrouped",
            Some(grouping) if grouping.without => "vector without",
            Some(_) => "vector by",
        });
        MetricExpr::Vector(Box::new(VectorAggregation { op, k, inner, grouping }))
    }

    fn binary(&mut self, choices: &mut Choices<'_>, depth: usize, exact: bool) -> MetricExpr {
        use BinaryOp::*;
        let op = match exact {
            true => choices.pick(&[Add, Sub, Gt, Eq, Ne, Gte, Lt, Lte, And, Or, Unless]),
            false => choices.pick(BinaryOp::ALL),
        };
        // All other operators are sensitive to rounding errors.
        let exact = exact || !matches!(op, Add | Mul | And | Or | Unless);
        choices.note(binary_name(op));
        let return_bool = op.comparison().is_some() && choices.once_in(3);
        if return_bool {
            choices.note("bool");
        }
        let side = self.metric(choices, depth - 1, exact);
        if !op.is_set() && choices.once_in(3) {
            // Use only literal exponents, to keep results within the range of a double.
            let left = choices.once_in(2) && op != Pow;
            choices.note(if left { "number with vector" } else { "vector with number" });
            let value = match op {
                Pow => choices.pick(&[2.0, 1.0, 0.0, 0.5]),
                _ => number(choices),
            };
            let value = MetricExpr::Literal(value);
            let (left, right) = if left { (value, side) } else { (side, value) };
            return folded(Binary { op, left, right, return_bool, matching: None });
        }
        if op == Pow {
            choices.note("vector with number");
            return folded(Binary { op, left: side, right: MetricExpr::Literal(2.0), return_bool, matching: None });
        }
        // Often use the same expression on both sides, so that series match.
        let other =
            if choices.once_in(2) { widened(choices, side.clone()) } else { self.metric(choices, depth - 1, exact) };
        let matching = match choices.below(3) {
            0 => None,
            _ => {
                let on = choices.once_in(2);
                choices.note(if on { "on" } else { "ignoring" });
                let labels = self.example.names(choices, 2);
                let group = if op.is_set() || !choices.once_in(2) {
                    None
                } else {
                    let left = choices.once_in(2);
                    choices.note(if left { "group_left" } else { "group_right" });
                    let include = if choices.once_in(2) {
                        choices.note("group labels");
                        self.example.names(choices, 2)
                    } else {
                        Vec::new()
                    };
                    Some(Group { left, include })
                };
                Some(VectorMatching { on, labels, group })
            }
        };
        choices.note("vector with vector");
        folded(Binary { op, left: side, right: other, return_bool, matching })
    }
}

/// Removes one filter from each pipeline, as for the divisor of a ratio. Such selectors may share a scan.
fn widened(choices: &mut Choices<'_>, mut expr: MetricExpr) -> MetricExpr {
    expr.for_each_range_mut(&mut |range| {
        let stages = &mut range.range.selector.stages;
        let is_optional = |&at: &usize| stages[at].is_filter() && stages[at] != Stage::LabelFilter(without_error());
        if let Some(&at) = choices.any(&Vec::from_iter((0..stages.len()).filter(is_optional))) {
            stages.remove(at);
        }
    });
    expr
}

fn number(choices: &mut Choices<'_>) -> f64 {
    choices.pick(&[1.0, 2.0, 0.0, 0.5, -1.0, 10.0, 1e12])
}

/// Removes the details that the reference does not model, which are all but those of an unwrapped number.
fn avoid_unknown_details(range: &mut LogRange) {
    range.selector.stages.push(Stage::Drop(vec![NameOrMatcher::Name("__error_details__".to_owned())]));
    if let Some(unwrap) = &mut range.unwrap
        && (unwrap.filters.len() > 1 || !matches!(unwrap.conversion, Conversion::Number | Conversion::Hash))
    {
        unwrap.filters.push(without_error());
    }
}

/// Drops `__error_details__` wherever `__error__` is dropped. The details would distinguish series, and the reference
/// does not model them.
fn drop_details(selector: &mut LogExpr) {
    let is_error = |item: &NameOrMatcher| matches!(item, NameOrMatcher::Name(name) if name == "__error__");
    for stage in &mut selector.stages {
        if let Stage::Drop(items) = stage
            && items.iter().any(is_error)
        {
            items.push(NameOrMatcher::Name("__error_details__".to_owned()));
        }
    }
}

/// Builds the expression, replacing a literal with `vector()` where the parser would reject or constant-fold it.
fn folded(mut binary: Binary) -> MetricExpr {
    let literal = |expr: &MetricExpr| matches!(expr, MetricExpr::Literal(_));
    if literal(&binary.left) && literal(&binary.right) || binary.op.is_set() {
        for side in [&mut binary.left, &mut binary.right] {
            if let MetricExpr::Literal(value) = side {
                *side = MetricExpr::VectorLiteral(value.abs());
            }
        }
    }
    MetricExpr::Binary(Box::new(binary))
}
