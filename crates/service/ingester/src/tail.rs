//! Live tails: filters the batches of a [`Subscription`] and encodes them as a stream of response parts.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::{Matcher, Pipeline, demoted, parse_log_selector_allow_empty};
use skald_model::{Rows, StreamBatch, TenantId, Timestamp};
use skald_server::Workers;
use skald_wire::{RpcError, api::RpcStream, pack_rows, pb};
use tokio::time::{Instant, timeout};

use crate::{
    listeners::{Dropped, Listeners, Subscription},
    read::{EncodedParts, on_worker, select_rows},
};

/// Maximum number of queued batches that one job filters.
const BATCHES_PER_JOB: usize = 64;
/// Size at which a job takes no further batch.
const JOB_BYTES: usize = 256 << 10;
/// Bytes of lines in one part. For each tail and ingester, a querier keeps a buffer as large as the largest part.
const PART_BYTES: usize = 32 << 10;
/// Size up to which a part is sent even while memory is short. Reading its rows with a query would take more.
const SMALL_PART_BYTES: usize = 16 << 10;
/// Limit on the total [`Matcher::weight`] that a tail adds to each pushed stream of its tenant.
const PUSH_WEIGHT_MAX: usize = 256;
/// Interval between the parts of an idle tail. They show the querier that it misses nothing.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// Starts a live tail, which ends when the ingester shuts down. The query's pipeline runs on `workers`, and its
/// templates use `now` as the current time.
pub(crate) fn tail(
    listeners: &Listeners,
    request: &pb::TailRequest,
    now: Timestamp,
    workers: Workers,
) -> Result<RpcStream<pb::TailPart>, RpcError> {
    let tenant = TenantId::new(&request.tenant).map_err(|e| RpcError::Invalid(e.to_string()))?;
    let is_marked = !request.changed_query.is_empty();
    let query = if is_marked { &request.changed_query } else { &request.query };
    let mut log = parse_log_selector_allow_empty(query).map_err(|e| RpcError::Invalid(e.to_string()))?;
    // The caller is a querier of 1.4.0, which selects other rows.
    if !is_marked && log.has_changed_meaning() {
        log.stages.clear();
    }
    let pipeline = Pipeline::compile(&log, now).map_err(|e| RpcError::Invalid(e.to_string()))?;
    let subscription = listeners.subscribe(tenant, cheapest(&log.matchers))?;
    let filter = Filter { matchers: log.matchers, pipeline };
    let started = Instant::now();
    let tail = Tail { subscription, filter, may_compress: request.compress, workers, started, reported: started };
    let parts = stream::try_unfold(tail, Tail::next_parts);
    Ok(parts.map_ok(|parts| stream::iter(parts).map(Ok)).try_flatten().boxed())
}

/// Returns the matchers that pushes test for a tail. The query workers test all of them.
fn cheapest(matchers: &[Matcher]) -> Vec<Matcher> {
    let mut matchers = matchers.to_vec();
    matchers.sort_by_key(Matcher::weight);
    let mut weight = 0;
    matchers.retain(|matcher| {
        weight += matcher.weight();
        weight <= PUSH_WEIGHT_MAX
    });
    matchers
}

/// The compiled query of a tail.
struct Filter {
    matchers: Vec<Matcher>,
    pipeline: Pipeline,
}

struct Tail {
    subscription: Subscription,
    filter: Filter,
    may_compress: bool,
    workers: Workers,
    started: Instant,
    /// Time of the last part.
    reported: Instant,
}

impl Tail {
    /// Turns the next queued batches into parts, or into none if no row passes the filter.
    async fn next_parts(mut self) -> Result<Option<(Vec<pb::TailPart>, Self)>, RpcError> {
        self.subscription.outgoing.force_hold(0);
        let Some((batches, through)) = self.dequeue().await else { return Ok(None) };
        let lost = std::mem::take(&mut *self.subscription.backlog.dropped.lock());
        let mut ready = Vec::new();
        if !batches.is_empty() || lost.rows > 0 {
            let workers = self.workers.clone();
            (ready, self) = on_worker(&workers, move |_| Ok((self.encode(&batches, lost)?, self))).await?;
        }
        if ready.is_empty() && self.reported.elapsed() >= IDLE_PERIOD {
            ready.push(pb::TailPart::default());
        }
        if let Some(last) = ready.last_mut() {
            last.progress_ns = through.saturating_duration_since(self.started).as_nanos() as u64;
            self.reported = Instant::now();
        }
        Ok(Some((ready, self)))
    }

    /// Returns the parts for `batches`. Without memory to keep them, it reports their rows as dropped.
    fn encode(&mut self, batches: &[StreamBatch], mut lost: Dropped) -> Result<Vec<pb::TailPart>, RpcError> {
        let ready = parts(batches, &lost, &mut self.filter, self.may_compress)?;
        let bytes: usize = ready.iter().map(|part| part.rows.len()).sum();
        if bytes <= SMALL_PART_BYTES || self.subscription.outgoing.hold_if_free(bytes as u64) {
            return Ok(ready);
        }
        batches.iter().for_each(|batch| lost.add(batch));
        Ok(vec![pb::TailPart { dropped: lost.rows, dropped_span: lost.span, ..pb::TailPart::default() }])
    }

    /// Waits at most [`IDLE_PERIOD`] for batches. Returns them, and a time before which none is left in the queue.
    /// Returns `None` at shutdown.
    async fn dequeue(&mut self) -> Option<(Vec<StreamBatch>, Instant)> {
        let Subscription { receiver, backlog, .. } = &mut self.subscription;
        let mut through = Instant::now() + IDLE_PERIOD;
        let Ok(first) = timeout(IDLE_PERIOD, receiver.recv()).await else { return Some((Vec::new(), through)) };
        let mut batches = Vec::new();
        let mut bytes = 0;
        for queued in std::iter::once(first?).chain(std::iter::from_fn(|| receiver.try_recv().ok())) {
            through = queued.stored;
            bytes += queued.batch.bytes().len();
            batches.push(queued.batch);
            if batches.len() == BATCHES_PER_JOB || bytes >= JOB_BYTES {
                break;
            }
        }
        backlog.release(bytes as u64);
        Some((batches, through))
    }
}

/// Filters the rows of `batches` and encodes them as parts. The first one reports the `lost` rows.
fn parts(
    batches: &[StreamBatch],
    lost: &Dropped,
    filter: &mut Filter,
    may_compress: bool,
) -> Result<Vec<pb::TailPart>, RpcError> {
    let matching = batches.iter().filter(|batch| demoted::may_match(&filter.matchers, batch.labels()));
    let rows: Rows = matching.map(StreamBatch::rows).collect();
    let rows = select_rows(rows, &filter.matchers, Some(&mut filter.pipeline), &mut Vec::new())?;
    let packed = EncodedParts::of_size(rows, PART_BYTES).map(|rows| pack_rows(rows, may_compress));
    let mut parts: Vec<_> =
        packed.map(|(rows, plain_bytes)| pb::TailPart { rows, plain_bytes, ..pb::TailPart::default() }).collect();
    if lost.rows > 0 {
        if parts.is_empty() {
            parts.push(pb::TailPart::default());
        }
        parts[0].dropped = lost.rows;
        parts[0].dropped_span = lost.span;
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use skald_model::{Labels, StreamBatchBuilder};

    use super::*;

    #[test]
    fn a_costly_matcher_is_left_to_the_workers() {
        let log = parse_log_selector_allow_empty(r#"{pod=~"(.?){300}x", app="a"}"#).unwrap();
        assert_eq!(cheapest(&log.matchers).iter().map(Matcher::name).collect::<Vec<_>>(), ["app"]);
        let batches = ["x", "y"].map(|pod| {
            let mut rows = StreamBatchBuilder::default();
            rows.push(Timestamp(1), pod.as_bytes(), []);
            rows.finish(&Labels::from_pairs([("app", "a"), ("pod", pod)]), 1).unwrap()
        });
        let pipeline = Pipeline::compile(&log, Timestamp(0)).unwrap();
        let sent =
            parts(&batches, &Dropped::default(), &mut Filter { matchers: log.matchers, pipeline }, false).unwrap();
        let rows = Rows::decode(&sent[0].rows).unwrap();
        assert_eq!((rows.len(), rows.lines.get(0)), (1, &b"x"[..]));
    }
}
