//! Live tails: filters the batches of a [`Subscription`] and encodes them as a stream of response parts.

use std::sync::Arc;

use futures::{StreamExt, stream};
use skald_logql::{Matcher, Pipeline, parse_log_selector_allow_empty};
use skald_model::{Rows, StreamBatch, TenantId, Timestamp};
use skald_server::Workers;
use skald_wire::{RpcError, api::RpcStream, labels_to_bytes, pb};
use tokio::sync::mpsc;

use crate::{
    listeners::{Backlog, DROPPED_ROWS_MAX, Dropped, Listeners, Subscription},
    read::{EncodedParts, on_worker, select_rows},
};

/// Maximum number of queued batches that are combined into one part.
const BATCHES_PER_PART: usize = 64;
/// Size at which a part is full.
const PART_BYTES: usize = 256 << 10;

/// Starts a live tail, which ends when the ingester shuts down. The query's pipeline runs on `workers`, and its
/// templates use `now` as the current time.
pub(crate) fn tail(
    listeners: &Listeners,
    request: &pb::TailRequest,
    now: Timestamp,
    workers: Workers,
) -> Result<RpcStream<pb::TailPart>, RpcError> {
    let tenant = TenantId::new(&request.tenant).map_err(|e| RpcError::Invalid(e.to_string()))?;
    let log = parse_log_selector_allow_empty(&request.query).map_err(|e| RpcError::Invalid(e.to_string()))?;
    let pipeline = Pipeline::compile(&log, now).map_err(|e| RpcError::Invalid(e.to_string()))?;
    let Subscription { receiver, backlog } = listeners.subscribe(tenant, log.matchers.clone())?;
    let state = Some((receiver, Filter { matchers: log.matchers, pipeline }, backlog, workers));
    Ok(stream::unfold(state, next_parts).flat_map(stream::iter).boxed())
}

/// The compiled query of a tail.
struct Filter {
    matchers: Vec<Matcher>,
    pipeline: Pipeline,
}

type Parts = Vec<Result<pb::TailPart, RpcError>>;
type TailState = Option<(mpsc::Receiver<StreamBatch>, Filter, Arc<Backlog>, Workers)>;

/// Waits for a batch, then turns it and the batches queued behind it into parts (usually one).
async fn next_parts(state: TailState) -> Option<(Parts, TailState)> {
    let (mut receiver, mut filter, backlog, workers) = state?;
    loop {
        let mut batches = vec![receiver.recv().await?];
        let mut bytes = batches[0].bytes().len();
        while batches.len() < BATCHES_PER_PART
            && bytes < PART_BYTES
            && let Ok(batch) = receiver.try_recv()
        {
            bytes += batch.bytes().len();
            batches.push(batch);
        }
        backlog.release(bytes as u64);
        // Batches are dropped only while others are queued, so there is always a part to report them.
        let lost = std::mem::take(&mut *backlog.dropped.lock());
        let result = on_worker(&workers, move |_| parts(&batches, &lost, &mut filter).map(|parts| (parts, filter)));
        let (parts, returned) = match result.await {
            Ok(result) => result,
            Err(error) => return Some((vec![Err(error)], None)),
        };
        filter = returned;
        if !parts.is_empty() {
            return Some((parts.into_iter().map(Ok).collect(), Some((receiver, filter, backlog, workers))));
        }
    }
}

/// Filters the new and the dropped rows and encodes them as parts.
fn parts(batches: &[StreamBatch], lost: &Dropped, filter: &mut Filter) -> Result<Vec<pb::TailPart>, RpcError> {
    let mut scratch = Vec::new();
    let mut selected = |batches: &[StreamBatch]| {
        let rows: Rows = batches.iter().map(StreamBatch::rows).collect();
        select_rows(rows, &filter.matchers, Some(&mut filter.pipeline), &mut scratch)
    };
    let rows = selected(batches)?;
    let lost_rows = selected(&lost.batches)?;
    let dropped_rows = lost_rows.streams().flat_map(|(labels, range)| {
        let labels = labels_to_bytes(labels);
        let lost_rows = &lost_rows;
        range.map(move |i| pb::DroppedRow {
            labels: labels.clone(),
            timestamp_ns: lost_rows.timestamps[i],
            row_hash: lost_rows.row_hash(i),
        })
    });
    let dropped_rows = dropped_rows.take(DROPPED_ROWS_MAX).collect();
    let mut parts: Vec<_> =
        EncodedParts::new(rows).map(|rows| pb::TailPart { rows, ..pb::TailPart::default() }).collect();
    if lost.rows > 0 {
        if parts.is_empty() {
            parts.push(pb::TailPart::default());
        }
        (parts[0].dropped, parts[0].dropped_rows) = (lost.rows, dropped_rows);
    }
    Ok(parts)
}
