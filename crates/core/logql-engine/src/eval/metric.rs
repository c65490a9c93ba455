//! Evaluation of metric queries: plans the input, collects samples per range aggregation and applies the operators.

use skald_logql::{
    Optimizations, QueryError,
    analysis::{Pushdown, with_sums_under_counts},
    budget::Budget,
    stage::Step,
    syntax::ast::{Expr, MetricExpr, RangeAggregation, VectorOp},
};
use skald_model::{GroupedRows, Rows, Timestamp};

use super::{
    metric_params::{MetricParams, steps_of},
    metric_result::{EncodedSeries, MetricResult, build_result, encode_series},
    operators::{Operands, Value, evaluate},
    range_need::{RangeNeed, RowCounts},
    range_state::RangeState,
    series::{AGGREGATED_SERIES_MAX, RANGE_SERIES_MAX},
};
use crate::metric::{Grid, SeriesSet, Steps};

/// Evaluates one metric query.
#[derive(Debug)]
pub struct MetricEvaluator {
    expr: MetricExpr,
    params: MetricParams,
    optimizations: Optimizations,
    steps: Steps,
    /// True if the series of the result have only some of their labels.
    is_hashed: bool,
    needs: Vec<RangeNeed>,
    ranges: Vec<RangeState>,
}

impl MetricEvaluator {
    /// Compiles the query.
    ///
    /// # Errors
    /// `expr` is a log query, or a pattern, template or regular expression is invalid.
    pub fn new(expr: &Expr, params: MetricParams) -> Result<Self, QueryError> {
        Self::with_optimizations(expr, params, Optimizations::On)
    }

    /// Compiles the query with or without optimisations.
    ///
    /// # Errors
    /// Same as [`MetricEvaluator::new`].
    pub fn with_optimizations(
        expr: &Expr,
        params: MetricParams,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        // A limit that is set may be higher than the built-in one.
        let limit = Some(params.max_series).filter(|&limit| limit < usize::MAX).unwrap_or(0);
        Self::compile(expr, None, limit.clamp(RANGE_SERIES_MAX, AGGREGATED_SERIES_MAX), params, optimizations)
    }

    /// Compiles a [leaf](crate::distribute::Leaf) of a query, whose series need only the labels in `kept`, if any.
    ///
    /// # Errors
    /// Same as [`MetricEvaluator::new`].
    pub fn of_leaf(
        expr: &Expr,
        kept: Option<&[String]>,
        params: MetricParams,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        Self::compile(expr, kept, AGGREGATED_SERIES_MAX, params, optimizations)
    }

    fn compile(
        expr: &Expr,
        kept: Option<&[String]>,
        series_max: usize,
        params: MetricParams,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        let Expr::Metric(expr) = expr else {
            return Err(QueryError::BadRequest("a log query has no numeric answer".to_owned()));
        };
        let steps = steps_of(&params)?;
        let expr = with_sums_under_counts(expr);
        let pushdown = kept.map_or(Pushdown::None, |kept| Pushdown::keeping(kept, &expr));
        let is_hashed = pushdown.kept().is_some();
        let mut evaluator =
            Self { expr: expr.clone(), params, optimizations, steps, is_hashed, needs: Vec::new(), ranges: Vec::new() };
        evaluator.plan(&expr, &pushdown, series_max)?;
        Ok(evaluator)
    }

    /// Sets the value of `now` in templates. The default is the end of the range.
    pub fn set_now(&mut self, now: Timestamp) {
        self.ranges.iter_mut().for_each(|range| range.set_now(now));
    }

    /// Gives series the labels of their streams, as volumes and listings have them. The only stages must be filters on
    /// metadata. They still see it, and `by` may name the keys that they test. The caller must then push no metadata
    /// unless [`RangeNeed::needs_metadata`].
    pub fn ignore_metadata(&mut self) {
        self.ranges.iter_mut().zip(&mut self.needs).for_each(|(range, need)| range.ignore_metadata(need));
    }

    /// Charges memory that grows with the data to `budget`. Must be called before rows are pushed.
    #[must_use]
    pub fn with_budget(mut self, budget: &Budget) -> Self {
        self.ranges.iter_mut().for_each(|range| range.set_budget(budget));
        self
    }

    /// Creates one state per range aggregation, in tree order. `series_max` limits the series of `expr`.
    fn plan(&mut self, expr: &MetricExpr, pushdown: &Pushdown, series_max: usize) -> Result<(), QueryError> {
        match expr {
            MetricExpr::Range(aggregation) => {
                let grid = Grid::new(self.steps, aggregation.range.range_ns, aggregation.range.offset_ns);
                let state =
                    RangeState::new(aggregation, grid, pushdown, series_max, self.params.end, self.optimizations)?;
                self.needs.push(state.need(aggregation, grid, self.needs.len()));
                self.ranges.push(state);
                Ok(())
            }
            MetricExpr::Vector(vector) => {
                // A grouping is always pushed down: it decides which errors, elements of arrays and series count.
                let pushdown = match Pushdown::of(vector) {
                    Pushdown::Labels(_) if self.optimizations.are_off() => Pushdown::None,
                    pushdown => pushdown,
                };
                let keeps_all =
                    pushdown.grouping().is_some() || matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc);
                self.plan(&vector.inner, &pushdown, if keeps_all { series_max } else { AGGREGATED_SERIES_MAX })
            }
            MetricExpr::Binary(binary) => {
                let has_scalar =
                    [&binary.left, &binary.right].iter().any(|side| matches!(side, MetricExpr::Literal(_)));
                let series_max = if has_scalar { series_max } else { RANGE_SERIES_MAX };
                self.plan(&binary.left, &Pushdown::None, series_max)?;
                self.plan(&binary.right, &Pushdown::None, series_max)
            }
            MetricExpr::LabelReplace(replace) => self.plan(&replace.inner, &Pushdown::None, RANGE_SERIES_MAX),
            MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => Ok(()),
        }
    }

    /// Returns the required input, one entry per range selector.
    pub fn needs(&self) -> &[RangeNeed] {
        &self.needs
    }

    /// Returns the pipeline steps of range selector `need` in execution order.
    pub fn steps(&self, need: usize) -> &[Step] {
        self.ranges.get(need).map_or(&[], RangeState::steps)
    }

    /// Returns the number of input rows of range selector `need` so far, followed by the number left after each step.
    pub fn rows_left(&self, need: usize) -> Vec<u64> {
        self.ranges.get(need).map_or_else(Vec::new, RangeState::rows_left)
    }

    /// Returns whether range selector `need` has samples in more than `count` series so far.
    pub fn has_more_series_than(&self, need: usize, count: usize) -> bool {
        self.ranges.get(need).is_some_and(|range| range.has_more_series_than(count))
    }

    /// Processes rows for range selector `need`.
    ///
    /// The rows must be deduplicated and match the selector's matchers. Rows of one stream must be in time order.
    /// Streams may come in any order and across any number of calls. Rows outside the selector's time range are
    /// ignored.
    ///
    /// # Errors
    /// A sample carries an error label, or there are too many series, or the budget is exceeded.
    pub fn push(&mut self, need: usize, rows: &Rows) -> Result<(), QueryError> {
        let (Some(state), Some(need)) = (self.ranges.get_mut(need), self.needs.get(need)) else {
            return Err(QueryError::Internal(format!("the query has no range selector {need}")));
        };
        state.push(rows, need.from.0, need.to.0)
    }

    /// Processes pre-counted rows. Requires [`RangeNeed::takes_counts`].
    ///
    /// Row `i` represents the rows counted in `counts[i]`. They must agree with it in [`RangeNeed::labels`] and fall
    /// into the same windows as its timestamp.
    ///
    /// # Errors
    /// Same as [`MetricEvaluator::push`].
    pub fn push_counts(&mut self, need: usize, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        match self.ranges.get_mut(need) {
            Some(state) if self.needs[need].takes_counts && counts.len() == rows.len() => {
                state.push_counts(rows, counts)
            }
            _ => Err(QueryError::Internal(format!("range selector {need} takes no counts"))),
        }
    }

    /// Processes rows that were grouped by [`RangeNeed::fields`]. Every row must fall into a window of the selector.
    ///
    /// # Errors
    /// Same as [`MetricEvaluator::push`].
    pub fn push_groups(&mut self, need: usize, rows: &GroupedRows) -> Result<(), QueryError> {
        match self.ranges.get_mut(need) {
            Some(state) if self.needs[need].fields.is_some() => state.push_groups(rows),
            _ => Err(QueryError::Internal(format!("range selector {need} looks at whole lines"))),
        }
    }

    /// Returns the result.
    ///
    /// # Errors
    /// Vector matching fails, or the result has too many series.
    pub fn finish(self) -> Result<MetricResult, QueryError> {
        let Self { expr, params, steps, ranges, .. } = self;
        let value = evaluate(&expr, &mut Collected(ranges.into_iter()), steps)?;
        build_result(&expr, value, steps, &params)
    }

    /// Returns the result of a [leaf](crate::distribute::Leaf) for its merge, without a limit on its series.
    ///
    /// # Errors
    /// The query is a scalar, vector matching fails, or the budget is exceeded.
    pub fn finish_leaf(self) -> Result<Vec<EncodedSeries>, QueryError> {
        let Self { expr, steps, is_hashed, ranges, .. } = self;
        match evaluate(&expr, &mut Collected(ranges.into_iter()), steps)? {
            Value::Vector(series) => encode_series(series, is_hashed, steps),
            Value::Scalar(_) => Err(QueryError::BadRequest("a number is no part of a sharded query".to_owned())),
        }
    }
}

/// The states of the range aggregations, in tree order.
struct Collected(std::vec::IntoIter<RangeState>);

impl Operands for Collected {
    fn take(&mut self, expr: &MetricExpr) -> Result<Option<SeriesSet>, QueryError> {
        let Some(range) = collected(expr) else { return Ok(None) };
        let missing = || QueryError::Internal("a range aggregation was not planned".to_owned());
        Ok(Some(self.0.next().ok_or_else(missing)?.into_series(range)))
    }
}

/// Returns the range aggregation whose collected series are already the value of `expr`.
fn collected(expr: &MetricExpr) -> Option<&RangeAggregation> {
    match expr {
        MetricExpr::Range(range) => Some(range),
        MetricExpr::Vector(vector) if Pushdown::of(vector).grouping().is_some() => collected(&vector.inner),
        _ => None,
    }
}
