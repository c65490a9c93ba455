//! Evaluators, which turn batches of rows into query results: [`LogEvaluator`] and [`MetricEvaluator`].

mod best_lines;
mod by_column;
mod columns;
mod group_labels;
mod hashed_series;
mod inner;
mod log;
mod log_params;
mod metric;
mod metric_params;
mod metric_result;
mod name_sets;
mod operators;
mod pick;
mod range_need;
mod range_state;
mod rank_bound;
mod series;
mod table;

pub use group_labels::{GroupLabels, LabelPlan, LabelReader};
pub use inner::{resolve_in_rows, values_in};
pub use log::LogEvaluator;
pub use log_params::LogParams;
pub use metric::MetricEvaluator;
pub use metric_params::MetricParams;
pub(crate) use metric_params::steps_of;
pub use metric_result::{EncodedSeries, MetricResult, Sample, Series};
pub(crate) use metric_result::{build_result, millis};
pub(crate) use operators::{Operands, evaluate};
pub use pick::{Picker, merge_picked, shown_stream};
pub use range_need::{RangeNeed, RowCounts};
pub use rank_bound::{RankBound, RankedRows};
pub use table::{Table, TablePlan};
