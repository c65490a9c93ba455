//! Rows in, answers out: one file for log queries, one for metric queries.

mod by_column;
mod columns;
mod held;
mod known_names;
mod log;
mod metric;
mod metric_result;
mod operators;
mod range_state;
mod series;

pub use log::{LogEvaluator, LogParams};
pub use metric::{MetricEvaluator, MetricParams, RangeNeed, RowCounts};
pub(crate) use metric::{answer, millis, steps_of};
pub use metric_result::{MetricResult, Sample, Series};
pub(crate) use operators::{Operands, evaluate};
