//! Evaluation of a metric query's operators over the series of its range aggregations.

use skald_logql::{QueryError, syntax::ast::MetricExpr};
use skald_model::Labels;

use crate::metric::{
    Growth, SeriesSet, Side, StepSeries, Steps, aggregate, label_replace, vector_with_scalar, vector_with_vector,
};

/// Source of the series at the leaves of an expression.
pub(crate) trait Operands {
    /// Returns the series of `expr`, or `None` if they must be computed from its operands. Called from left to right.
    ///
    /// # Errors
    /// The series cannot be produced.
    fn take(&mut self, expr: &MetricExpr) -> Result<Option<SeriesSet>, QueryError>;
}

/// The value of a subexpression.
pub(crate) enum Value {
    Scalar(f64),
    Vector(SeriesSet),
}

impl Value {
    fn of_series(series: Vec<StepSeries>) -> Self {
        Self::Vector(SeriesSet::of(series))
    }
}

/// Evaluates `expr`.
///
/// # Errors
/// Vector matching fails, or an operator that needs a vector gets a scalar.
pub(crate) fn evaluate(expr: &MetricExpr, operands: &mut dyn Operands, steps: Steps) -> Result<Value, QueryError> {
    operand(expr, operands, steps, &mut Growth::default())
}

fn operand(
    expr: &MetricExpr,
    operands: &mut dyn Operands,
    steps: Steps,
    growth: &mut Growth,
) -> Result<Value, QueryError> {
    if let Some(series) = operands.take(expr)? {
        return Ok(Value::Vector(series));
    }
    Ok(match expr {
        MetricExpr::Literal(value) => Value::Scalar(*value),
        MetricExpr::VectorLiteral(value) => {
            Value::of_series(vec![StepSeries { labels: Labels::empty(), values: vec![*value; steps.count] }])
        }
        MetricExpr::Range(_) => {
            return Err(QueryError::Internal("a range aggregation was not planned".to_owned()));
        }
        MetricExpr::Vector(aggregation) => match operand(&aggregation.inner, operands, steps, growth)? {
            Value::Vector(series) => Value::Vector(aggregate(aggregation, series, steps.count)?),
            Value::Scalar(_) => {
                return Err(QueryError::BadRequest(format!("{} of a number instead of series", aggregation.op.name())));
            }
        },
        MetricExpr::LabelReplace(replace) => match operand(&replace.inner, operands, steps, growth)? {
            Value::Vector(series) => {
                let series = series.into_series(steps.count)?;
                Value::of_series(label_replace(replace, series, growth).map_err(QueryError::BadRequest)?)
            }
            Value::Scalar(_) => {
                return Err(QueryError::BadRequest("label_replace of a number instead of series".to_owned()));
            }
        },
        MetricExpr::Binary(binary) => {
            let left = operand(&binary.left, operands, steps, growth)?;
            let right = operand(&binary.right, operands, steps, growth)?;
            match (left, right) {
                (Value::Scalar(left), Value::Scalar(right)) => Value::Scalar(binary.op.apply(left, right)),
                (Value::Vector(left), Value::Scalar(right)) => {
                    Value::Vector(vector_with_scalar(binary, left, right, Side::Right))
                }
                (Value::Scalar(left), Value::Vector(right)) => {
                    Value::Vector(vector_with_scalar(binary, right, left, Side::Left))
                }
                (Value::Vector(left), Value::Vector(right)) => {
                    let (left, right) = (left.into_series(steps.count)?, right.into_series(steps.count)?);
                    Value::of_series(vector_with_vector(binary, left, right, steps.count, growth)?)
                }
            }
        }
    })
}
