//! Metric queries: what has to be read, where the samples go, and the operators over what they become.

use std::sync::Arc;

use skald_model::{GroupedRows, Labels, Rows, Timestamp};

use super::{
    metric_result::{MetricResult, Sample, Series},
    operators::{Operands, Value, evaluate},
    range_state::RangeState,
};
use crate::{
    budget::Budget,
    error::QueryError,
    fields::FieldPlan,
    metric::{Counted, Grid, StepSeries, Steps, aggregate, is_absent},
    pipeline::Step,
    syntax::ast::{Expr, Grouping, LogExpr, MetricExpr, RangeAggregation, RangeOp, VectorAggregation, VectorOp},
};

/// How many steps a query may have; the API allows far fewer.
const STEPS_MAX: i64 = 1_000_000;

/// What a metric query asks for beside its expression.
#[derive(Clone, Copy, Debug)]
pub struct MetricParams {
    /// The first instant of evaluation.
    pub start: Timestamp,
    /// No instant of evaluation is later.
    pub end: Timestamp,
    /// Nanoseconds between two; 0 for an instant query at `start`.
    pub step_ns: i64,
    /// How many series the answer may have.
    pub max_series: usize,
}

/// What one range selector of the query reads.
#[derive(Clone, Debug)]
pub struct RangeNeed {
    /// Its number, for [`MetricEvaluator::push`].
    pub index: usize,
    /// Which lines; rows may be narrowed by its stages or only by its matchers before they are pushed.
    pub selector: LogExpr,
    /// The first instant needed.
    pub from: Timestamp,
    /// The first instant not needed any more.
    pub to: Timestamp,
    /// False where lines may be blank.
    pub needs_lines: bool,
    /// True where of lines only the lengths matter: any bytes may stand in place of theirs.
    pub only_lengths: bool,
    /// False where structured metadata may be left out.
    pub needs_metadata: bool,
    /// The labels and metadata keys whose values matter; `None`: all may.
    pub labels: Option<Vec<Arc<str>>>,
    /// True where rows that agree in these labels may come counted: [`MetricEvaluator::push_counts`].
    pub takes_counts: bool,
    /// The fields that are read, where whole lines are not needed. Rows that agree in them may come in groups:
    /// [`MetricEvaluator::push_groups`].
    pub fields: Option<Arc<FieldPlan>>,
    pub(super) grid: Grid,
}

impl RangeNeed {
    /// True when steps are longer than the range, so that some instants lie in no window.
    pub fn has_gaps(&self) -> bool {
        self.grid.has_gaps()
    }

    /// True when an instant between `from` and `to` lies in a window.
    pub fn is_in_window(&self, timestamp: i64) -> bool {
        self.grid.locate(timestamp).is_some()
    }

    /// For which steps rows with `after < timestamp <= until` count.
    pub fn counted(&self, after: Timestamp, until: Timestamp) -> Counted {
        self.grid.counted(after.0, until.0)
    }
}

/// How many rows one row stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowCounts {
    /// Rows.
    pub rows: u64,
    /// Bytes of their lines.
    pub line_bytes: u64,
}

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

/// The answer of a query from the value of its tree.
///
/// # Errors
/// More series than allowed.
pub(crate) fn answer(
    expr: &MetricExpr,
    value: Value,
    steps: Steps,
    params: &MetricParams,
) -> Result<MetricResult, QueryError> {
    let result = match value {
        Value::Scalar(value) if params.step_ns == 0 => {
            return Ok(MetricResult::Scalar { timestamp_ms: millis(steps.start), value });
        }
        Value::Scalar(value) => vec![StepSeries { labels: Labels::empty(), values: vec![value; steps.count] }],
        Value::Vector(series) => series,
    };
    let mut series: Vec<StepSeries> = result.into_iter().filter(|series| !series.is_empty()).collect();
    if series.len() > params.max_series {
        return Err(QueryError::SeriesLimit { limit: params.max_series });
    }
    series.sort_by_cached_key(|series| series.labels.to_string());
    if params.step_ns == 0 { Ok(vector_result(expr, series, steps)) } else { Ok(matrix_result(series, steps)) }
}

/// The instants at which a query is evaluated.
///
/// # Errors
/// There are none, or too many.
pub(crate) fn steps_of(params: &MetricParams) -> Result<Steps, QueryError> {
    let MetricParams { start, end, step_ns, .. } = *params;
    if step_ns == 0 {
        return Ok(Steps { start: start.0, step: 1, count: 1 });
    }
    if step_ns < 0 {
        return Err(QueryError::BadRequest(
            "zero or negative query resolution step widths are not accepted. Try a positive integer".to_owned(),
        ));
    }
    let span = end.0.checked_sub(start.0).filter(|span| *span >= 0);
    let span = span
        .ok_or_else(|| QueryError::BadRequest("end timestamp must not be before or equal to start time".to_owned()))?;
    if span / step_ns >= STEPS_MAX {
        return Err(QueryError::BadRequest(
            "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter".to_owned(),
        ));
    }
    Ok(Steps { start: start.0, step: step_ns, count: (span / step_ns) as usize + 1 })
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

/// As timestamps of answers are given.
pub(crate) fn millis(nanos: i64) -> i64 {
    Timestamp(nanos).as_millis()
}

fn vector_result(expr: &MetricExpr, series: Vec<StepSeries>, steps: Steps) -> MetricResult {
    let timestamp_ms = millis(steps.start);
    let sample = |series: StepSeries| Sample { timestamp_ms, value: series.values[0], labels: series.labels };
    let mut samples: Vec<Sample> = series.into_iter().map(sample).collect();
    match sorting(expr) {
        Some(VectorOp::Sort) => samples.sort_by(|a, b| a.value.total_cmp(&b.value)),
        Some(_) => samples.sort_by(|a, b| a.value.is_nan().cmp(&b.value.is_nan()).then(b.value.total_cmp(&a.value))),
        None => {}
    }
    MetricResult::Vector(samples)
}

/// The `sort` or `sort_desc` nearest to the root.
fn sorting(expr: &MetricExpr) -> Option<VectorOp> {
    match expr {
        MetricExpr::Vector(vector) if matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc) => Some(vector.op),
        MetricExpr::Vector(vector) => sorting(&vector.inner),
        MetricExpr::Binary(binary) => sorting(&binary.left).or_else(|| sorting(&binary.right)),
        MetricExpr::LabelReplace(replace) => sorting(&replace.inner),
        MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => None,
    }
}

fn matrix_result(series: Vec<StepSeries>, steps: Steps) -> MetricResult {
    let points = |values: Vec<f64>| {
        let present = values.into_iter().enumerate().filter(|(_, value)| !is_absent(*value));
        present.map(|(i, value)| (millis(steps.at(i)), value)).collect()
    };
    MetricResult::Matrix(series.into_iter().map(|s| Series { labels: s.labels, points: points(s.values) }).collect())
}
