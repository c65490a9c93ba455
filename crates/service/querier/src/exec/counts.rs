//! Streams tasks that count each row once, for statistics.

use std::sync::Arc;

use skald_logql::LogExpr;
use skald_planner::Size;
use skald_server::TimeSlice;
use skald_wire::{
    labels_to_bytes, pb,
    task::{Listing, StreamsTask},
};

use super::run_phases;
use crate::{
    error::Failure,
    snapshot::{AllRows, Attempt, Detail, Scope, Snapshot, StreamCounts},
};

/// A compiled task.
struct CountsQuery {
    scope: Scope,
    divisible: bool,
    detail: Detail,
}

/// Counts the rows and bytes of the streams of `task`.
pub(super) async fn counts(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<pb::StreamsOutcome, Failure> {
    run_phases(attempt, task.clone(), compile, read, finish).await
}

fn compile(attempt: &Attempt, task: StreamsTask) -> Result<Option<CountsQuery>, Failure> {
    let matchers = skald_logql::parse_matchers_allow_empty(&task.selector)?;
    let scope = Scope::of_rows(attempt, Arc::new(LogExpr { matchers, stages: Vec::new() }), task.range);
    let detail = if task.listing == Listing::Totals { Detail::Hashes } else { Detail::Labels };
    Ok(scope.map(|scope| CountsQuery { scope: scope.with_windows(), divisible: task.divisible, detail }))
}

async fn read(attempt: Arc<Attempt>, query: CountsQuery) -> Result<StreamCounts, Failure> {
    Snapshot::open(&attempt, query.scope, AllRows::SIZES).await?.counts(query.divisible, query.detail).await
}

fn finish(_: &Attempt, counts: StreamCounts, _: &TimeSlice) -> Result<pb::StreamsOutcome, Failure> {
    let streams = counts.sizes.iter().map(|(labels, size)| pb::StreamUse {
        labels: labels_to_bytes(labels),
        rows: size.rows,
        bytes: size.bytes,
    });
    let Size { rows, bytes } = counts.unlabelled_size;
    let totals = (!counts.unlabelled.is_empty()).then_some(pb::StreamTotals { hashes: counts.unlabelled, rows, bytes });
    Ok(pb::StreamsOutcome { streams: streams.collect(), chunks: counts.chunks, totals, ..Default::default() })
}
