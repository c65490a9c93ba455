//! Runs streams tasks, which read mostly indexes, and checks a query's size with them.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use skald_logql::Optimizations;
use skald_model::{Direction, ErrorCode, WINDOW_NS};
use skald_wire::{
    pb,
    task::{LISTED_BYTES_MAX, Listing, StreamsTask, TooLarge},
};

use super::{Dispatcher, output::Limited, split, totals};
use crate::{
    error::{QueryError, unexpected_outcome},
    request::RequestContext,
};

/// The error without the size, which would include lines that the user may not see.
const TOO_MANY_BYTES: &str = "the query would read too many bytes; consider adding more specific stream selectors or reduce \
                              the time range of the query; the limit is limits_config.max_query_bytes_read";

/// Rejects a query whose size exceeds the tenant's read limit.
pub(crate) async fn check_size(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    selections: Vec<StreamsTask>,
) -> Result<(), QueryError> {
    if request.limits.max_query_bytes_read.bytes() == 0 {
        return Ok(());
    }
    // Without the indexes, the check would itself read all that the limit forbids. So would filters on metadata.
    let request =
        &RequestContext { optimizations: Optimizations::On, sizes_whole_streams: true, ..request.without_ticket() };
    let total = |task| StreamsTask { listing: Listing::Sums(Vec::new()), ..task };
    if size_error(dispatcher, request, selections.iter().cloned().map(total).collect()).await?.is_none() {
        return Ok(());
    }
    // The estimate is cheap, but may include copies of rows.
    let counted = selections.into_iter().map(|task| StreamsTask { listing: Listing::Totals, ..task }).collect();
    size_error(dispatcher, request, counted)
        .await?
        .map_or(Ok(()), |text| Err(QueryError::refused(ErrorCode::QueryLimit, text)))
}

/// Returns the text for the client if `selections` together exceed the read limit.
async fn size_error(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    selections: Vec<StreamsTask>,
) -> Result<Option<String>, QueryError> {
    let outcomes = run_listings(dispatcher, request, selections).await?;
    let of_streams = outcomes.iter().flat_map(|outcome| &outcome.streams).map(|stream| stream.bytes);
    let of_totals = outcomes.iter().flat_map(|outcome| &outcome.totals).map(|totals| totals.bytes);
    let bytes = of_streams.chain(of_totals).fold(0, u64::saturating_add);
    let error = request.limits.query_bytes_error(bytes);
    Ok(error.map(|text| if request.scope.hides_lines() { TOO_MANY_BYTES.to_owned() } else { text }))
}

/// Runs a streams task for each selection.
pub(crate) async fn run_listings(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    selections: Vec<StreamsTask>,
) -> Result<Vec<pb::StreamsOutcome>, QueryError> {
    let run = |selection| run_listing(dispatcher, request, selection);
    let mut running = stream::iter(selections.into_iter().map(run)).buffered(request.parallelism);
    let mut found = Vec::new();
    while let Some(outcome) = running.try_next().await? {
        found.push(outcome);
    }
    Ok(found)
}

/// Runs a streams task, and splits it by time if it has many sections without a summary.
pub(crate) async fn run_listing(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    task: StreamsTask,
) -> Result<pb::StreamsOutcome, QueryError> {
    let (from, to) = task.range;
    let length_ns = to.0.saturating_sub(from.0);
    let bytes = match dispatcher.run(request, StreamsTask { divisible: length_ns > WINDOW_NS, ..task.clone() }).await?.0
    {
        Limited::Complete(outcome) => return Ok(outcome),
        Limited::TooLarge(TooLarge::Bytes(bytes)) => bytes,
        Limited::TooLarge(_) => return Err(unexpected_outcome()),
    };
    let count = bytes.div_ceil(LISTED_BYTES_MAX).max(2) as i64;
    // Listings are split at the ends of windows, so that no index is read twice.
    let part_ns = (length_ns / count / WINDOW_NS).max(1) * WINDOW_NS;
    let mut parts = Vec::new();
    for range in split::log_splits(task.range, part_ns, Direction::Forward) {
        parts.push(dispatcher.run(request, StreamsTask { range, ..task.clone() }));
    }
    let outcomes = try_join_all(parts).await?;
    dispatcher.work(move || added_up(outcomes.into_iter().map(|(outcome, _)| outcome))).await
}

/// Joins the outcomes of different times. Labels, values and hashes may repeat.
fn added_up(outcomes: impl Iterator<Item = Limited<pb::StreamsOutcome>>) -> Result<pb::StreamsOutcome, QueryError> {
    let mut all = pb::StreamsOutcome { has_all_values: true, ..Default::default() };
    let mut streams = BTreeMap::new();
    for outcome in outcomes {
        let outcome = outcome.complete()?;
        all.chunks += outcome.chunks;
        all.is_cut |= outcome.is_cut;
        all.has_all_values &= outcome.has_all_values;
        all.labels.extend(outcome.labels);
        all.values.extend(outcome.values);
        if let Some(more) = outcome.totals {
            totals::add(all.totals.get_or_insert_default(), more);
        }
        for pb::StreamUse { labels, rows, bytes } in outcome.streams {
            let sum = streams.entry(labels.clone()).or_insert(pb::StreamUse { labels, rows: 0, bytes: 0 });
            sum.rows += rows;
            sum.bytes += bytes;
        }
    }
    Ok(pb::StreamsOutcome { streams: streams.into_values().collect(), ..all })
}
