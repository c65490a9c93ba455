//! Log tasks: the first rows in the query's direction that match the pipeline.
//!
//! The query's limit bounds the memory: each ingester sends at most that many rows, and the evaluator keeps at most
//! that many entries. Sections are read piece by piece in the query's direction, until no unread row can enter the
//! result.
//!
//! - `query`: the compiled query. `horizon`: the time beyond which reading can stop.
//! - `pieces`: the read plan. `reach`: the pages that are worth fetching together. `read`: its execution.
//! - `decode`, `columns`: pages without duplicates.

mod columns;
mod decode;
mod horizon;
mod pieces;
mod query;
mod reach;
mod read;

use std::sync::Arc;

use futures::StreamExt;
use skald_logql::{LogEvaluator, LogExpr, LogParams};
use skald_model::{Direction, Rows, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_server::TimeSlice;
use skald_wire::{pb, task::LogTask};

use super::{selector, takes_every_row};
use crate::{
    attempt::Attempt,
    cpu::on_thread,
    duplicates::after,
    error::Failure,
    imports::Imports,
    ingesters::IngesterRows,
    prune::PageFilter,
    section::{self, Listed},
    source::decode_part,
    time_spans::{self, Span},
};

use columns::ColumnFilter;
use horizon::Horizon;
use query::Query;
use read::Evaluation;

/// Largest limit for which timestamps move the horizon before lines are decoded. These timestamps are kept twice.
const EARLY_BOUND_ROWS_MAX: u64 = 10_000;

/// The response of one ingester.
struct Sent {
    /// Its rows, without the copies of imported ones.
    parts: Vec<Rows>,
    /// Number of rows that it sent.
    rows: usize,
}

/// Runs a log task.
///
/// # Errors
/// [`Failure::TooLarge`] if it may have to read more than `bytes_max`.
pub(crate) async fn log(attempt: &Attempt, task: &LogTask) -> Result<pb::LogOutcome, Failure> {
    let (text, owned_attempt) = (task.query.clone(), attempt.clone());
    let parse = move |_: &TimeSlice| {
        // The frontend has checked the query against the tenant's limits.
        Ok((Arc::new(skald_logql::parse_log_selector_allow_empty(&text)?), owned_attempt.visible()?))
    };
    let (expr, visible) = on_thread(&attempt.workers, parse).await?;
    let (from, to) = task.range.half_open();
    let range = (from.max(visible.earliest()).0, to.0);
    if range.0 >= range.1 {
        return Ok(pb::LogOutcome::default());
    }
    let responses = attempt.ingester_rows(&rows_request(attempt, task, &expr, range)).await?;
    let mut sent = Vec::with_capacity(responses.by_ingester.len());
    for (instance, rows) in responses.by_ingester {
        sent.push(collect_rows(attempt, &instance.id, rows).await?);
    }
    let listed = section::entries(attempt.view(range, &expr.matchers, &responses.need).await?.sections)?;
    let memory_times = sent.iter().flatten().filter_map(Rows::time_range).map(|(first, last)| (first, after(last)));
    let imports = Imports::load(attempt, &listed, &TimeSet::union(memory_times)).await?;
    let sent = without_copies(attempt, &imports, sent).await?;
    let params = LogParams {
        start: Timestamp(range.0),
        end: Timestamp(range.1),
        direction: task.direction,
        limit: usize::try_from(task.limit).unwrap_or(usize::MAX),
        interval_ns: 0,
    };
    let steps = spans_with_sections(&expr, range, listed, task.direction);
    let (owned_attempt, limit, bytes_max) = (attempt.clone(), task.limit, task.bytes_max);
    let compile = move |time_slice: &TimeSlice| {
        compile(owned_attempt, expr, params, (limit, bytes_max), (sent, imports), visible, time_slice)
    };
    let (query, mut evaluation) = on_thread(&attempt.workers, compile).await?;
    for (span, listed) in steps {
        if query.horizon.excludes(span) {
            break;
        }
        evaluation = query.read(span, listed, evaluation).await?;
    }
    on_thread(&attempt.workers, move |_| finish(&query, evaluation)).await
}

/// Ends the evaluation and encodes its entries.
fn finish(query: &Query, evaluation: Evaluation) -> Result<pb::LogOutcome, Failure> {
    let Evaluation { evaluator, .. } = evaluation;
    query.attempt.counters.pipeline(query.expr.to_string(), evaluator.rows_left());
    let entries = evaluator.finish();
    // While they are encoded, the entries are in memory twice.
    query.attempt.reserve(2 * entries.bytes() as u64)?;
    let entries = entries.encode();
    query.attempt.budget.charge(entries.len())?;
    Ok(pb::LogOutcome { entries: entries.into() })
}

/// Compiles a query and removes hidden rows from those that the ingesters `sent`.
fn compile(
    attempt: Attempt,
    expr: Arc<LogExpr>,
    params: LogParams,
    (limit, bytes_max): (u64, u64),
    (sent, imports): (Vec<Sent>, Imports),
    mut visible: Visible,
    time_slice: &TimeSlice,
) -> Result<(Arc<Query>, Evaluation), Failure> {
    let mut in_memory = Vec::with_capacity(sent.len());
    for Sent { parts, rows: sent } in sent {
        time_slice.check()?;
        let rows = visible.keep(parts.into_iter().collect())?;
        // The limit may have cut off visible rows in favour of hidden ones.
        if rows.len() < sent && !attempt.unlimited && sent as u64 >= limit {
            return Err(Failure::Hidden);
        }
        if !rows.is_empty() {
            in_memory.push(rows);
        }
    }
    let mut evaluator = LogEvaluator::new(&expr, params)?.with_budget(&attempt.budget);
    evaluator.set_now(Timestamp(attempt.cluster.clock.now_ns()));
    let may_bound_early = limit <= EARLY_BOUND_ROWS_MAX && visible.shows_all(params.start, params.end);
    let query = Query {
        page_filter: Arc::new(PageFilter::of(&expr)),
        filter: ColumnFilter::of(&expr),
        attempt,
        expr,
        limit,
        bytes_max,
        in_memory,
        imports,
        horizon: Horizon::new(params.direction, params.limit),
        may_bound_early,
    };
    Ok((Arc::new(query), Evaluation { evaluator, visible }))
}

fn rows_request(attempt: &Attempt, task: &LogTask, expr: &LogExpr, range: Span) -> pb::QueryRows {
    let selection = pb::Selection {
        tenant: attempt.tenant.as_str().to_owned(),
        matchers: selector(&expr.matchers),
        from_ns: range.0,
        to_ns: range.1,
        labels: None,
    };
    pb::QueryRows {
        selection: Some(selection),
        query: task.query.clone(),
        limit: if attempt.unlimited { 0 } else { task.limit },
        backward: task.direction == Direction::Backward,
        lines: true,
        metadata: true,
        streams: None,
    }
}

/// Receives all rows of one ingester. The limit in the request bounds their number.
async fn collect_rows(attempt: &Attempt, id: &str, rows: IngesterRows) -> Result<Vec<Rows>, Failure> {
    let mut parts = Vec::new();
    let mut messages = futures::stream::iter([Ok(rows.first)]).chain(rows.rest);
    while let Some(message) = messages.next().await {
        let part = decode_part(&attempt.counters, id, message)?;
        attempt.budget.charge(part.heap_bytes())?;
        parts.push(part);
    }
    Ok(parts)
}

/// Drops the copies of imported rows from the `responses` of ingesters.
async fn without_copies(attempt: &Attempt, imports: &Imports, responses: Vec<Vec<Rows>>) -> Result<Vec<Sent>, Failure> {
    let mut sent = Vec::with_capacity(responses.len());
    for mut parts in responses {
        let rows = parts.iter().map(Rows::len).sum();
        if !imports.is_empty() {
            for part in &mut parts {
                *part = imports.without_copies(attempt, std::mem::take(part)).await?;
            }
        }
        sent.push(Sent { parts, rows });
    }
    Ok(sent)
}

/// Divides the range into spans that are read in sequence, each with its sections.
///
/// Without filters the first sections usually fill the limit, so later indexes are loaded only when needed. With
/// filters the whole range is planned at once.
fn spans_with_sections(
    expr: &LogExpr,
    range: Span,
    mut listed: Vec<Listed>,
    direction: Direction,
) -> Vec<(Span, Vec<Listed>)> {
    if !takes_every_row(expr) {
        return vec![(range, listed)];
    }
    let times = listed.iter().map(|(_, entry)| (entry.tmin.0, after(entry.tmax).0));
    let mut spans = time_spans::split(range, times, direction);
    let (mut steps, mut count) = (Vec::new(), 1);
    while !spans.is_empty() {
        let later = spans.split_off(count.min(spans.len()));
        let ends = spans.iter().fold((i64::MAX, i64::MIN), |(from, to), span| (from.min(span.0), to.max(span.1)));
        let within = |(_, entry): &mut Listed| entry.overlaps(Timestamp(ends.0), Timestamp(ends.1));
        steps.push((ends, listed.extract_if(.., within).collect()));
        spans = later;
        count *= 2;
    }
    steps
}
