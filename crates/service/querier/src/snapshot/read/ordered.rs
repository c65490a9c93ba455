//! Reads a snapshot step by step in one direction, until no unread row can enter a limited result.
//!
//! - `time_spans`: the spans whose indexes are loaded together. `horizon`: the time beyond which reading can stop.
//! - `steps`: the steps of a span. `read`: runs the steps.
//! - `prefilter`, `operations`: the two passes over pages without duplicates.

mod horizon;
mod operations;
mod prefilter;
mod read;
mod steps;
mod time_spans;

use std::{mem::take, num::NonZeroU64, sync::Arc};

use skald_logql_engine::eval::TablePlan;
use skald_model::{Direction, Rows, TimeRange, TimeSet, hull};
use skald_planner::Need;
use skald_server::{TimeSlice, Workers};
use skald_wire::task::{LogTask, TooLarge};

pub(crate) use horizon::Horizon;

use super::{column_filter::ColumnFilter, column_labels::ColumnTable};
use crate::{
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{pieces::Plan, portions::Portion},
        delivery::{Consumer, Delivery},
        open::{
            context::ReadContext,
            ingester_query::{FirstRows, times_of},
            recent::{self, MemoryRows},
            section::Listed,
        },
        scope::Scope,
    },
};

/// Largest limit for which timestamps move the horizon before lines are decoded. These timestamps are kept twice.
const EARLY_BOUND_ROWS_MAX: u64 = 10_000;

/// The requirements of an ordered read's consumer.
pub(crate) struct OrderedRequest {
    limit: u64,
    /// Read limit in bytes of lines.
    bytes_max: Option<NonZeroU64>,
    horizon: Arc<Horizon>,
    filter: Option<ColumnFilter>,
    /// Present if the consumer takes the cells of a table in place of lines.
    table: Option<ColumnTable>,
}

impl OrderedRequest {
    /// Compiles the request for `task`. The consumer moves `horizon` as its result fills. CPU-bound.
    pub(crate) fn new(task: &LogTask, scope: &Scope, horizon: Arc<Horizon>) -> Self {
        // Without filters the first rows fill the limit, however large the range is.
        let bytes_max = if scope.takes_every_row() { None } else { task.bytes_max };
        let filter = scope.pushed_down().and_then(ColumnFilter::of);
        let table = scope.pushed_down().and_then(|log| TablePlan::of(log, &task.columns)).map(ColumnTable::new);
        Self { limit: task.limit, bytes_max, horizon, filter, table }
    }
}

/// State shared by all steps of an ordered read.
struct OrderedRead {
    context: Arc<ReadContext>,
    request: OrderedRequest,
    /// Visible rows of each ingester that has any.
    in_memory: Arc<[Rows]>,
}

impl OrderedRead {
    /// Returns whether the matching rows of a page may move the horizon before they are evaluated.
    fn may_bound_early(&self, asks_rows: bool) -> bool {
        self.request.limit <= EARLY_BOUND_ROWS_MAX && !asks_rows
    }

    /// Returns whether no stage of the query drops a row.
    fn passes_all(&self) -> bool {
        self.context.scope.takes_every_row() || self.request.filter.as_ref().is_some_and(ColumnFilter::passes_all)
    }
}

impl Compute for OrderedRead {
    fn workers(&self) -> &Workers {
        self.context.workers()
    }
}

impl Snapshot<FirstRows> {
    /// Passes decoded rows or tables to `consumer`, roughly in order, until all others are beyond the horizon.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if that may exceed the read limit.
    pub(crate) async fn read_ordered<C: Consumer>(
        mut self,
        request: OrderedRequest,
        consumer: C,
    ) -> Result<C, Failure> {
        let in_memory = loop {
            if self.windows.is_abridged {
                return Err(Failure::TooLarge(TooLarge::Bytes(self.windows.omitted_bytes(&self.unread))));
            }
            if let Some(rows) = recent::visible_rows(&self.context, take(&mut self.memory), self.query.limit).await? {
                break rows;
            }
            self.query.limit = 0;
            self = Self::open(&self.context.attempt, self.context.scope.clone(), self.query).await?;
        };
        // Rows that were dropped need no merge.
        self.memory_times = times_of(&in_memory);
        let in_memory: Arc<[Rows]> = in_memory.into();
        self.memory_rows = MemoryRows::Received(in_memory.clone());
        if request.bytes_max.is_some() {
            self.check_index_size()?;
        }
        let spans = spans_with_sections(&self.context.scope, take(&mut self.unloaded), request.horizon.direction);
        let read = Arc::new(OrderedRead { context: self.context.clone(), request, in_memory });

        let mut delivery = Delivery::new(&self.context, consumer);
        for (span, listed) in spans {
            if read.request.horizon.excludes(span) {
                break;
            }

            let mut portions = self.divide(Portion { times: TimeSet::from(span), sections: listed }).await?;
            portions.retain(|portion| !portion.times.is_empty());
            portions.sort_by_key(|portion| read.request.horizon.order(portion.times.hull()));
            for portion in portions {
                let span = portion.times.hull();
                if read.request.horizon.excludes(span) {
                    continue;
                }
                let planner = read.clone();
                let plan = move |context: &ReadContext, inventory, time_slice: &TimeSlice| {
                    let need = if planner.request.filter.is_some() { Need::Columns } else { Need::Lines };
                    Ok(planner.plan_merges(Plan::new(context, inventory, need, time_slice)?))
                };
                // A table restores no line that it need not test. Other log queries stop too early to gain by a search.
                let mut plan = if read.request.table.is_some() {
                    self.load_and_search(portion, plan).await?
                } else {
                    self.load(portion, plan).await?
                };
                plan.pieces.record(&self.context.attempt.cost);
                read.plan_pages(span, &mut plan).await?;
                read.run_plan(plan, &mut delivery).await?;
            }
        }
        Ok(delivery.finish())
    }
}

/// Divides the range into spans that are read in sequence, each with its sections.
///
/// Without filters the first sections usually fill the limit, so later indexes are loaded only when needed. With
/// filters the whole range is planned at once.
fn spans_with_sections(scope: &Scope, mut listed: Vec<Listed>, direction: Direction) -> Vec<(TimeRange, Vec<Listed>)> {
    let (from, to) = scope.range;
    if !scope.takes_every_row() {
        return vec![(scope.range, listed)];
    }
    let times = listed.iter().map(|(_, entry)| entry.times());
    let mut spans = time_spans::split(scope.range, times, direction);
    let mut joined = Vec::new();
    let mut count = 1;
    while !spans.is_empty() {
        let (start, end) = hull(spans.drain(..count.min(spans.len())));
        let within = listed.extract_if(.., |(_, entry)| entry.overlaps(start, end));
        joined.push(((start, end), within.collect()));
        // Doubling keeps the round trips logarithmic if the selected streams are sparse.
        count *= 2;
    }
    debug_assert!(listed.iter().all(|(_, entry)| !entry.overlaps(from, to)), "each section in the range has a span");
    joined
}
