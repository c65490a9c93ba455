//! Streams tasks that count each row once, for statistics.

use std::sync::Arc;

use skald_logql::LogExpr;
use skald_server::TimeSlice;
use skald_wire::{labels_to_bytes, pb, task::StreamsTask};

use super::run_phases;
use crate::{
    error::Failure,
    snapshot::{AllRows, Attempt, Scope, Snapshot, StreamCounts},
};

/// A compiled task.
struct CountsQuery {
    scope: Scope,
    divisible: bool,
}

/// Counts the rows and bytes of the streams of `task`.
pub(super) async fn counts(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<pb::StreamsOutcome, Failure> {
    run_phases(attempt, task.clone(), compile, read, finish).await
}

fn compile(attempt: &Attempt, task: StreamsTask) -> Result<Option<CountsQuery>, Failure> {
    let matchers = skald_logql::parse_matchers_allow_empty(&task.selector)?;
    let scope = Scope::of_rows(attempt, Arc::new(LogExpr { matchers, stages: Vec::new() }), task.range);
    Ok(scope.map(|scope| CountsQuery { scope: scope.with_windows(), divisible: task.divisible }))
}

async fn read(attempt: Arc<Attempt>, CountsQuery { scope, divisible }: CountsQuery) -> Result<StreamCounts, Failure> {
    Snapshot::open(&attempt, scope, AllRows::SIZES).await?.counts(divisible).await
}

fn finish(_: &Attempt, counts: StreamCounts, _: &TimeSlice) -> Result<pb::StreamsOutcome, Failure> {
    let streams = counts.sizes.iter().map(|(labels, size)| pb::StreamUse {
        labels: labels_to_bytes(labels),
        rows: size.rows,
        bytes: size.bytes,
    });
    Ok(pb::StreamsOutcome { streams: streams.collect(), chunks: counts.chunks, labels: Vec::new() })
}
