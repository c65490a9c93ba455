//! Reads the rows that a tail has missed, through the read path of queries.

use std::sync::Arc;

use futures::FutureExt;
use parking_lot::Mutex;
use skald_logql::{Budget, LogExpr, Pipeline};
use skald_model::{Rows, TenantId};
use skald_server::TimeSlice;

use super::{
    deadline::in_time,
    pieces::{Piece, Planner},
    seen::Seen,
    span::RowSpan,
};
use crate::{
    cpu::Compute,
    error::Failure,
    executor::Executor,
    snapshot::{AllRows, Attempt, Batch, Consumer, Scope, Snapshot},
};

/// Memory that a row takes on its way to the client, besides its line and metadata.
const ROW_OVERHEAD_BYTES: usize = 64;

/// Asks for the rows in `span` that match `expr` and are not in `seen`.
#[derive(Clone)]
pub(super) struct Search {
    pub(super) expr: Arc<LogExpr>,
    pub(super) seen: Arc<Mutex<Seen>>,
    pub(super) span: RowSpan,
    pub(super) bytes_max: usize,
}

/// The result of a [`Search`].
pub(super) enum Found {
    Rows(Vec<Rows>),
    /// The rows exceed `bytes_max`, and are in these two or more pieces.
    Pieces(Vec<Piece>),
}

impl Search {
    /// Runs the search under the tenant's limits on queries.
    pub(super) async fn run(&self, executor: &Executor, tenant: &TenantId) -> Result<Found, Failure> {
        let limits = executor.cluster.limits.for_tenant(tenant);
        in_time(&limits, executor.run(tenant, |attempt| self.clone().attempt(attempt)).map(|(found, _)| found)).await
    }

    async fn attempt(self, attempt: Arc<Attempt>) -> Result<Found, Failure> {
        let compiled = attempt.compute(move |attempt, _| {
            let scope = Scope::of_rows(attempt, self.expr.clone(), self.span.times());
            Ok((scope, Collector::new(self, attempt)?))
        });
        let (Some(scope), collector) = compiled.await? else { return Ok(Found::Rows(Vec::new())) };
        let snapshot = Snapshot::open(&attempt, scope, AllRows::WHOLE).await?;
        Ok(snapshot.scan_whole(collector).await?.finish())
    }
}

/// Keeps the rows while they fit, and counts all of them.
struct Collector {
    search: Search,
    pipeline: Pipeline,
    budget: Budget,
    planner: Planner,
    kept: Vec<Rows>,
    bytes: usize,
}

impl Collector {
    fn new(search: Search, attempt: &Attempt) -> Result<Self, Failure> {
        let pipeline = Pipeline::compile(&search.expr, attempt.now)?;
        let budget = attempt.budget.clone();
        Ok(Self { search, pipeline, budget, planner: Planner::default(), kept: Vec::new(), bytes: 0 })
    }

    fn must_divide(&self) -> bool {
        self.bytes > self.search.bytes_max && self.planner.is_divisible()
    }

    fn finish(self) -> Found {
        if self.must_divide() {
            Found::Pieces(self.planner.pieces(self.search.bytes_max))
        } else {
            Found::Rows(self.kept)
        }
    }
}

impl Consumer for Collector {
    fn consume(&mut self, batch: Batch<'_>, _: &TimeSlice) -> Result<(), Failure> {
        let Batch::Rows(rows) = batch else { return Err(Batch::unrequested()) };
        let mut selection = self.search.seen.lock().missing(&rows, |arrival| self.search.span.has_arrival(arrival));
        if selection.is_empty() {
            return Ok(());
        }
        let rows = rows.gather(&selection);
        self.pipeline.select(&rows, &mut selection)?;
        let rows = if selection.len() == rows.len() { rows } else { rows.gather(&selection) };
        for (stream, range) in rows.streams() {
            for i in range {
                let metadata: usize = rows.metadata.row(i).map(|(_, value)| value.len()).sum();
                let bytes = ROW_OVERHEAD_BYTES + rows.lines.get(i).len() + metadata;
                self.planner.add(stream, rows.arrivals[i], rows.timestamps[i], bytes);
                self.bytes += bytes;
            }
        }
        if self.must_divide() {
            self.kept.clear();
        } else if !rows.is_empty() {
            self.budget.charge(rows.heap_bytes())?;
            self.kept.push(rows);
        }
        Ok(())
    }
}
