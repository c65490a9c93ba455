//! Tests of the frontend through its router, with a fake scheduler.

mod admission;
mod callers;
mod endpoints;
mod error_codes;
mod exploring;
mod exports;
mod failures;
mod grafana;
mod groups;
mod instants;
mod limits;
mod lines;
mod missing_lines;
mod old_queriers;
mod picks;
pub(crate) mod rewrites;
mod samples;
mod shards;
mod steps;
mod surveys;
mod tail;
mod unoptimized;
mod validity;
mod world;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use async_trait::async_trait;
use axum::{
    body::Body,
    http::{Request, header},
};
use prometheus_client::registry::Registry;
use skald_config::LimitsHandle;
use skald_limits::{ByteSize, Limits, Period};
use skald_logql_engine::{LogEntries, LogEvaluator, LogParams};
use skald_memory::{Memory, Part};
use skald_model::{Direction, Labels, RowsBuilder, Timestamp};
use skald_server::Workers;
use skald_wire::{
    RpcError,
    api::{RpcStream, SchedulerApi},
    labels_to_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
    stream_hash,
};
use tower::ServiceExt;

use crate::{QueryFrontend, QueryFrontendParts, merge::label_set};
use world::World;

const SECOND: i64 = 1_000_000_000;
const HOUR: i64 = 3_600 * SECOND;
/// 2023-11-14T22:00:00Z.
const NOW: i64 = 1_699_999_200 * SECOND;

fn app() -> bytes::Bytes {
    labels_to_bytes(&Labels::from_pairs([("app", "x")]))
}

/// The answer of a querier to `selection`, if it has found `streams`: these, or their totals.
fn listed(selection: &pb::Selection, streams: Vec<pb::StreamUse>, chunks: u64) -> pb::StreamsOutcome {
    if !(selection.counts && selection.sums.is_some()) {
        return pb::StreamsOutcome { streams, chunks, ..Default::default() };
    }
    let totals = pb::StreamTotals {
        hashes: streams.iter().map(|stream| stream_hash(label_set(&stream.labels).unwrap().iter())).collect(),
        rows: streams.iter().map(|stream| stream.rows).sum(),
        bytes: streams.iter().map(|stream| stream.bytes).sum(),
    };
    pb::StreamsOutcome { totals: Some(totals), chunks, ..Default::default() }
}

/// A log querier with one line per hour in `{app="x"}`.
fn hourly(task: &Task) -> Result<Outcome, RpcError> {
    let Task::Log(task) = task else { panic!("not a log task: {task:?}") };
    let mut times: Vec<i64> = (task.from_ns.div_euclid(HOUR)..=task.to_ns.div_euclid(HOUR))
        .map(|h| h * HOUR + SECOND)
        .filter(|t| (task.from_ns..task.to_ns).contains(t))
        .collect();
    if task.backward {
        times.reverse();
    }
    times.truncate(task.limit as usize);
    let direction = if task.backward { Direction::Backward } else { Direction::Forward };
    let rows: Vec<Row<'_>> = times.into_iter().map(|time| ("x", time, "l", [].as_slice())).collect();
    Ok(Outcome::Log(pb::LogOutcome {
        entries: answer("{app=\"x\"}", direction, &rows).encode().into(),
        next_hash: None,
    }))
}

/// `app` of its stream, nanoseconds, line, structured metadata.
pub(crate) type Row<'a> = (&'a str, i64, &'a str, &'a [(&'a str, &'a str)]);

/// Evaluates a log query over `rows`.
pub(crate) fn answer(query: &str, direction: Direction, rows: &[Row<'_>]) -> LogEntries {
    let mut builder = RowsBuilder::new();
    for (app, time, line, metadata) in rows {
        let metadata = metadata.iter().map(|(name, value)| (*name, value.as_bytes()));
        builder.push(&Labels::from_pairs([("app", app)]), Timestamp(*time), 0, line.as_bytes(), metadata);
    }
    let params = LogParams { start: Timestamp::MIN, end: Timestamp::MAX, direction, limit: rows.len(), interval_ns: 0 };
    let mut evaluator = LogEvaluator::new(&skald_logql::parse_log_selector(query).unwrap(), params).unwrap();
    evaluator.push(&builder.finish()).unwrap();
    evaluator.finish()
}
