//! Metric queries: what has to be read, where the samples go, and the operators over what they become.

use skald_model::{GroupedRows, Rows, Timestamp};

use super::{
    metric_params::{MetricParams, steps_of},
    metric_result::{MetricResult, answer},
    operators::{Operands, evaluate},
    range_need::{RangeNeed, RowCounts},
    range_state::RangeState,
};
use crate::{
    budget::Budget,
    error::QueryError,
    metric::{Grid, StepSeries, Steps, aggregate},
    stage::Step,
    syntax::ast::{Expr, Grouping, MetricExpr, RangeAggregation, RangeOp, VectorAggregation, VectorOp},
};

/// Evaluates one metric query.
#[derive(Debug)]
pub struct MetricEvaluator {
    expr: MetricExpr,
    params: MetricParams,
    steps: Steps,
    needs: Vec<RangeNeed>,
    ranges: Vec<RangeState>,
}

impl MetricEvaluator {
    /// Compiles the query.
    ///
    /// # Errors
    /// It is a log query; or what is wrong with a pattern, template or regular expression.
    pub fn new(expr: &Expr, params: MetricParams) -> Result<Self, QueryError> {
        let Expr::Metric(expr) = expr else {
            return Err(QueryError::BadRequest("a log query has no numeric answer".to_owned()));
        };
        let steps = steps_of(&params)?;
        let mut evaluator = Self { expr: expr.clone(), params, steps, needs: Vec::new(), ranges: Vec::new() };
        evaluator.plan(expr, None)?;
        Ok(evaluator)
    }

    /// Says what templates take for the present; without it that is the end of the range.
    pub fn set_now(&mut self, now: Timestamp) {
        self.ranges.iter_mut().for_each(|range| range.set_now(now));
    }

    /// Charges what grows with the data to `budget`; to be called before rows are pushed.
    #[must_use]
    pub fn with_budget(mut self, budget: &Budget) -> Self {
        self.ranges.iter_mut().for_each(|range| range.set_budget(budget));
        self
    }

    /// One state per range aggregation, in the order of the tree. A sum right above an aggregation that
    /// adds up lends it its grouping, so that no series are kept apart only to be added.
    fn plan(&mut self, expr: &MetricExpr, lent: Option<&Grouping>) -> Result<(), QueryError> {
        match expr {
            MetricExpr::Range(aggregation) => {
                let grid = Grid::new(self.steps, aggregation.range.range_ns, aggregation.range.offset_ns);
                let state = RangeState::new(aggregation, grid, lent, self.params.end)?;
                self.needs.push(state.need(aggregation, grid, self.needs.len()));
                self.ranges.push(state);
                Ok(())
            }
            MetricExpr::Vector(vector) => {
                let everything = Grouping { without: false, labels: Vec::new() };
                let lent = lends(vector).then(|| vector.grouping.as_ref().unwrap_or(&everything));
                self.plan(&vector.inner, lent)
            }
            MetricExpr::Binary(binary) => {
                self.plan(&binary.left, None)?;
                self.plan(&binary.right, None)
            }
            MetricExpr::LabelReplace(replace) => self.plan(&replace.inner, None),
            MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => Ok(()),
        }
    }

    /// What has to be read: one need per range selector.
    pub fn needs(&self) -> &[RangeNeed] {
        &self.needs
    }

    /// What rows of one need go through, in this order.
    pub fn steps(&self, need: usize) -> &[Step] {
        self.ranges.get(need).map_or(&[], RangeState::steps)
    }

    /// How many rows of one need were offered to its steps so far, and how many were left after each.
    pub fn rows_left(&self, need: usize) -> Vec<u64> {
        self.ranges.get(need).map_or_else(Vec::new, RangeState::rows_left)
    }

    /// Takes rows of one need, of streams that match its matchers and without copies. Rows of a stream
    /// come in time order; streams in any order and in any number of calls. Rows outside of the need's
    /// time are ignored.
    ///
    /// # Errors
    /// A sample carries an error label, or there are too many series, or the budget is exceeded.
    pub fn push(&mut self, need: usize, rows: &Rows) -> Result<(), QueryError> {
        let (Some(state), Some(need)) = (self.ranges.get_mut(need), self.needs.get(need)) else {
            return Err(QueryError::Internal(format!("the query has no range selector {need}")));
        };
        state.push(rows, need.from.0, need.to.0)
    }

    /// Takes rows of a need that others have counted, where it takes counts: each row of `rows` stands for
    /// those of `counts` in its place, which agree with it in the labels that matter and count for the steps
    /// that its timestamp counts for.
    ///
    /// # Errors
    /// As [`MetricEvaluator::push`].
    pub fn push_counts(&mut self, need: usize, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        match self.ranges.get_mut(need) {
            Some(state) if self.needs[need].takes_counts && counts.len() == rows.len() => {
                state.push_counts(rows, counts)
            }
            _ => Err(QueryError::Internal(format!("range selector {need} takes no counts"))),
        }
    }

    /// Takes rows that were grouped by [`RangeNeed::fields`]. All of them must lie in a window of the need.
    ///
    /// # Errors
    /// As [`MetricEvaluator::push`].
    pub fn push_groups(&mut self, need: usize, rows: &GroupedRows) -> Result<(), QueryError> {
        match self.ranges.get_mut(need) {
            Some(state) if self.needs[need].fields.is_some() => state.push_groups(rows),
            _ => Err(QueryError::Internal(format!("range selector {need} looks at whole lines"))),
        }
    }

    /// The answer.
    ///
    /// # Errors
    /// Series that cannot be matched, or more series than allowed.
    pub fn finish(self) -> Result<MetricResult, QueryError> {
        let Self { expr, params, steps, ranges, .. } = self;
        let value = evaluate(&expr, &mut Collected { ranges: ranges.into_iter(), steps }, steps)?;
        answer(&expr, value, steps, &params)
    }
}

/// The range aggregations in the order of the tree.
struct Collected {
    ranges: std::vec::IntoIter<RangeState>,
    steps: Steps,
}

impl Collected {
    /// The series of the next range aggregation, and what they are charged to.
    fn next(&mut self, range: &RangeAggregation) -> Result<(impl Iterator<Item = StepSeries>, Budget), QueryError> {
        let missing = || QueryError::Internal("a range aggregation was not planned".to_owned());
        let state = self.ranges.next().ok_or_else(missing)?;
        let budget = state.budget().clone();
        Ok((state.into_series(range), budget))
    }
}

impl Operands for Collected {
    fn take(&mut self, expr: &MetricExpr) -> Result<Option<Vec<StepSeries>>, QueryError> {
        let steps = self.steps.count;
        if let Some(range) = collected(expr) {
            let (series, budget) = self.next(range)?;
            let charged = |series| {
                budget.charge(size_of::<StepSeries>() + steps * size_of::<f64>())?;
                Ok(series)
            };
            return series.map(charged).collect::<Result<_, _>>().map(Some);
        }
        match expr {
            MetricExpr::Vector(vector) if !matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc) => {
                let Some(range) = collected(&vector.inner) else { return Ok(None) };
                // Aggregated one by one, the series are never there all together.
                let (series, budget) = self.next(range)?;
                aggregate(vector, series, steps, &budget).map(Some)
            }
            _ => Ok(None),
        }
    }
}

/// The range aggregation whose series are those of `expr` as they are collected.
fn collected(expr: &MetricExpr) -> Option<&RangeAggregation> {
    match expr {
        MetricExpr::Range(range) => Some(range),
        MetricExpr::Vector(vector) if lends(vector) => collected(&vector.inner),
        _ => None,
    }
}

/// Whether a vector aggregation's groups may be made while samples are collected.
fn lends(vector: &VectorAggregation) -> bool {
    let MetricExpr::Range(range) = &vector.inner else { return false };
    let adds_up = matches!(
        range.op,
        RangeOp::CountOverTime | RangeOp::Rate | RangeOp::BytesOverTime | RangeOp::BytesRate | RangeOp::SumOverTime
    );
    vector.op == VectorOp::Sum && adds_up && range.grouping.is_none()
}
