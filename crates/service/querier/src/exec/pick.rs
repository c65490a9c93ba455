//! Pick tasks: a scan of all rows, of which a [`Picker`] keeps a few. A ranking gives it only the rows that may win.

use std::sync::Arc;

use skald_logql_engine::{LogParams, eval::Picker};
use skald_model::Pick;
use skald_server::TimeSlice;
use skald_wire::{pb, task::PickTask};

use super::{log::encode, run_phases};
use crate::{
    cpu::in_chunks,
    error::Failure,
    snapshot::{AllRows, Attempt, Batch, Consumer, RankedRequest, Scope, Snapshot},
};

/// A compiled pick task.
struct PickQuery {
    scope: Scope,
    ranked: Option<RankedRequest>,
    picker: Picker,
}

/// Runs a pick task.
///
/// # Errors
/// [`Failure::TooLarge`] if a ranking may have to read more than `bytes_max`.
pub(crate) async fn pick(attempt: &Arc<Attempt>, task: &PickTask) -> Result<pb::LogOutcome, Failure> {
    run_phases(attempt, task.clone(), compile, read, finish).await
}

fn compile(attempt: &Attempt, task: PickTask) -> Result<Option<PickQuery>, Failure> {
    let PickTask { log, pick, context_filters } = task;
    let filters = skald_logql::parse_log_task(&format!("{{}}{context_filters}"))?.stages;
    let expr = skald_logql::parse_log_task(&log.query)?;
    let Some(scope) = Scope::of_rows(attempt, Arc::new(expr.clone()), log.range) else { return Ok(None) };
    let (start, end) = scope.range();
    let limit = usize::try_from(log.limit).unwrap_or(usize::MAX);
    let params = LogParams { start, end, direction: log.direction, limit, interval_ns: 0 };
    let ranked = match &pick {
        Pick::Ranked(ranking) => Some(RankedRequest::new(attempt, &scope, ranking, params, log.bytes_max)),
        Pick::HashedFrom(_) | Pick::Near { .. } => None,
    };
    let picker =
        Picker::with_optimizations(expr, pick, filters, params, attempt.now, &attempt.budget, attempt.optimizations())?;
    // The picker may also need rows that the filters drop.
    let scope = Scope::of_rows(attempt, Arc::new(picker.query().clone()), (start, end));
    Ok(scope.map(|scope| PickQuery { scope, ranked, picker }))
}

async fn read(attempt: Arc<Attempt>, PickQuery { scope, ranked, picker }: PickQuery) -> Result<Picker, Failure> {
    let snapshot = Snapshot::open(&attempt, scope, AllRows::WHOLE).await?;
    match ranked {
        Some(request) => snapshot.read_ranked(request, picker).await,
        None => snapshot.scan_whole(picker).await,
    }
}

impl Consumer for Picker {
    fn consume(&mut self, batch: Batch<'_>, time_slice: &TimeSlice) -> Result<(), Failure> {
        let Batch::Rows(rows) = batch else { return Err(Batch::unrequested()) };
        in_chunks(&rows, time_slice, |rows| self.push(rows))
    }
}

fn finish(attempt: &Attempt, picker: Picker, _: &TimeSlice) -> Result<pb::LogOutcome, Failure> {
    let (entries, next_hash) = picker.finish()?;
    Ok(pb::LogOutcome { next_hash, ..encode(attempt, &entries)? })
}
