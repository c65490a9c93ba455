//! Range aggregations: collect samples in buckets and merge buckets into step values. One file per family.

mod counter;
mod counting;
mod distinct;
mod extremes;
mod moments;
mod order;
mod quantile;
mod run;
mod store;

pub(crate) use run::{RunSeries, RunValues};
pub(crate) use store::RangeStore;

use skald_logql::syntax::ast::{RangeAggregation, RangeOp};
use skald_model::GroupedRows;

use super::Grid;
use counting::Counting;
use extremes::{Largest, Smallest};
use moments::{Spread, Sums};
use order::{First, Last};
use store::Store;

/// Parameters for computing a window's value from its samples.
#[derive(Clone, Copy, Debug)]
pub(super) struct Finish {
    op: RangeOp,
    /// The range in nanoseconds.
    range_ns: i64,
    /// The quantile.
    param: f64,
    /// Inclusive end of the window in nanoseconds.
    window_end: i64,
}

impl Finish {
    fn seconds(&self) -> f64 {
        self.range_ns as f64 / 1e9
    }
}

/// The place of a sample in the order of its series.
///
/// Streams are read in an order that changes with a fold. So samples with equal timestamps are ordered by the hash of
/// their stream's labels, as the lines of a log query are. Within one stream, they stay in the order of their pushes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) timestamp: i64,
    /// 0 unless the aggregation [orders its samples](RangeOp::orders_samples).
    pub(crate) stream: u64,
}

impl Position {
    /// The position of a `row`. `streams` has the stream of each group, or is empty.
    #[inline]
    pub(crate) fn of_grouped(rows: &GroupedRows, row: usize, streams: &[u64]) -> Self {
        Self { timestamp: rows.timestamps[row], stream: streams.get(rows.groups[row] as usize).copied().unwrap_or(0) }
    }
}

/// The samples of one time interval, either aggregated or stored individually.
pub(super) trait Bucket: Default + Clone + Send + std::fmt::Debug + 'static {
    /// Whether the cost of a merge is independent of the number of samples.
    const MERGES_IN_CONSTANT_TIME: bool = true;

    /// Whether only the count and the sum of the samples matter. See [`Bucket::add_sum`].
    const COUNTS: bool = false;

    /// Returns the memory of the bucket's samples or of its sketch, which allows for a doubling vector being half empty. A merge
    /// of sketches has at least the size of each.
    fn heap_bytes(&self) -> usize {
        0
    }

    fn add(&mut self, position: Position, value: f64);

    /// Adds `samples` samples whose sum is `sum`. Requires [`Bucket::COUNTS`].
    fn add_sum(&mut self, _samples: u64, _sum: u64) {}

    /// Merges in the samples of a later bucket.
    fn merge(&mut self, later: &Self);

    /// Returns the value of a window, or [`super::ABSENT`] if it has no samples. May reorder the samples.
    fn value(&mut self, finish: &Finish) -> f64;
}

/// Creates the sample store for an aggregation.
pub(crate) fn new_store(aggregation: &RangeAggregation, grid: Grid) -> Box<dyn RangeStore> {
    let op = aggregation.op;
    let finish =
        Finish { op, range_ns: aggregation.range.range_ns, param: aggregation.param.unwrap_or(0.0), window_end: 0 };
    match op {
        RangeOp::Rate if aggregation.range.unwrap.is_some() => Box::new(Store::<Sums>::new(grid, finish)),
        RangeOp::CountOverTime
        | RangeOp::Rate
        | RangeOp::BytesOverTime
        | RangeOp::BytesRate
        | RangeOp::AbsentOverTime => Box::new(Store::<Counting>::new(grid, finish)),
        RangeOp::SumOverTime | RangeOp::AvgOverTime => Box::new(Store::<Sums>::new(grid, finish)),
        RangeOp::StddevOverTime | RangeOp::StdvarOverTime => Box::new(Store::<Spread>::new(grid, finish)),
        RangeOp::MinOverTime => Box::new(Store::<Smallest>::new(grid, finish)),
        RangeOp::MaxOverTime => Box::new(Store::<Largest>::new(grid, finish)),
        RangeOp::FirstOverTime => Box::new(Store::<First>::new(grid, finish)),
        RangeOp::LastOverTime => Box::new(Store::<Last>::new(grid, finish)),
        RangeOp::QuantileOverTime => Box::new(Store::<quantile::Values>::new(grid, finish)),
        RangeOp::ApproxCountDistinct => Box::new(Store::<distinct::Distinct>::new(grid, finish)),
        RangeOp::RateCounter => Box::new(Store::<counter::Points>::new(grid, finish)),
    }
}
