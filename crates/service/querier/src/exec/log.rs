//! Log tasks: the first rows in the query's direction that match the pipeline.
//!
//! The query's limit bounds the memory: each ingester sends at most that many rows, and the evaluator keeps at most
//! that many entries.

use std::sync::Arc;

use skald_logql::LogExpr;
use skald_logql_engine::{LogEntries, LogEvaluator, LogParams};
use skald_server::TimeSlice;
use skald_wire::{pb, task::LogTask};

use super::run_phases;
use crate::{
    cpu::in_chunks,
    error::Failure,
    snapshot::{Attempt, Batch, Consumer, FirstRows, Horizon, OrderedRequest, Scope, Snapshot},
};

/// A compiled log task.
struct LogQuery {
    scope: Scope,
    first_rows: FirstRows,
    request: OrderedRequest,
    consumer: LogConsumer,
}

/// Keeps the best entries, and tells the snapshot how far it must still read.
struct LogConsumer {
    expr: Arc<LogExpr>,
    evaluator: LogEvaluator,
    horizon: Arc<Horizon>,
}

/// Runs a log task.
///
/// # Errors
/// [`Failure::TooLarge`] if it may have to read more than `bytes_max`.
pub(crate) async fn log(attempt: &Arc<Attempt>, task: &LogTask) -> Result<pb::LogOutcome, Failure> {
    run_phases(attempt, task.clone(), compile, read, finish).await
}

fn compile(attempt: &Attempt, task: LogTask) -> Result<Option<LogQuery>, Failure> {
    // The frontend has checked the query against the tenant's limits.
    let expr = Arc::new(skald_logql::parse_log_task(&task.query)?);
    let Some(scope) = Scope::of_rows(attempt, expr.clone(), task.range) else { return Ok(None) };
    let scope = if task.bytes_max.is_some() { scope.abridged_if_long() } else { scope };
    let (start, end) = scope.range();
    let limit = usize::try_from(task.limit).unwrap_or(usize::MAX);
    let params = LogParams { start, end, direction: task.direction, limit, interval_ns: 0 };
    let evaluator = LogEvaluator::with_optimizations(&expr, params, attempt.optimizations())?;
    let mut evaluator = evaluator.with_budget(&attempt.budget);
    evaluator.set_now(attempt.now);
    let horizon = Arc::new(Horizon::new(task.direction, limit));
    let request = OrderedRequest::new(&task, &scope, horizon.clone());
    let consumer = LogConsumer { expr, evaluator, horizon };
    Ok(Some(LogQuery { first_rows: FirstRows::of(task, &scope), scope, request, consumer }))
}

async fn read(attempt: Arc<Attempt>, query: LogQuery) -> Result<LogConsumer, Failure> {
    let snapshot = Snapshot::open(&attempt, query.scope, query.first_rows).await?;
    snapshot.read_ordered(query.request, query.consumer).await
}

impl Consumer for LogConsumer {
    fn consume(&mut self, batch: Batch<'_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Rows(rows) => in_chunks(&rows, time_slice, |rows| self.evaluator.push(rows))?,
            Batch::Table(table) => self.evaluator.push_table(table)?,
            _ => return Err(Batch::unrequested()),
        }
        if let Some(bound) = self.evaluator.bound() {
            self.horizon.set(bound);
        }
        Ok(())
    }
}

fn finish(attempt: &Attempt, consumer: LogConsumer, _: &TimeSlice) -> Result<pb::LogOutcome, Failure> {
    attempt.cost.pipeline(consumer.expr.to_string(), consumer.evaluator.rows_left());
    encode(attempt, &consumer.evaluator.finish())
}

pub(super) fn encode(attempt: &Attempt, entries: &LogEntries) -> Result<pb::LogOutcome, Failure> {
    // While they are encoded, the entries are in memory twice.
    attempt.reserve(2 * entries.bytes() as u64)?;
    let entries = entries.encode();
    attempt.budget.charge(entries.len())?;
    Ok(pb::LogOutcome { entries: entries.into(), next_hash: None })
}
