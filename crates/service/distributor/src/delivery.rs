//! Delivery of encoded rows: lets backlog wait, finds the tenant's ingesters, and maps their failures to the client's error.
//! `combine` lets small pushes share their calls, and `replicate` sends the rows and counts the quorums.

mod combine;
mod replicate;

use std::{sync::Arc, time::Duration};

use skald_limits::Limits;
use skald_model::TenantId;
use skald_ring::RingView;
use skald_usage::Meter;

pub(crate) use self::replicate::Replicator;
use self::{
    combine::Combiner,
    replicate::{RejectedStreams, ReplicateError},
};
use crate::{
    admission::PlacedBatch,
    push::{AcceptedStream, Push, PushError, Reason, RejectedLines, excerpt::shorten},
    quota::{CatchUp, Ticket},
};

/// Timeout at shutdown for ingester requests that have outlived their push.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The encoded rows of a push.
#[derive(Default)]
pub(crate) struct Prepared {
    pub(crate) number: u64,
    pub(crate) batches: Vec<PlacedBatch>,
    pub(crate) streams: Vec<AcceptedStream>,
    /// The push's place in the queue, if it is backlog.
    pub(crate) ticket: Option<Ticket>,
    pub(crate) at_stream_limit: AtStreamLimit,
}

impl Prepared {
    /// The number of rows that are already past their retention period.
    pub(crate) fn expired_lines(&self) -> u64 {
        self.streams.iter().map(|stream| stream.expired.lines).sum()
    }
}

/// The outcome of a push with new streams that the ingesters reject. Its other streams are stored in either case.
#[derive(Clone, Copy, Default)]
pub(crate) enum AtStreamLimit {
    /// The push fails, and may be retried.
    #[default]
    Fail,
    /// The push succeeds without their lines, unless a failed ingester might have taken them.
    Discard,
}

/// Stores prepared pushes on ingesters.
pub(crate) struct Delivery {
    ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
    catch_up: Arc<CatchUp>,
    combiner: Combiner,
    meter: Arc<Meter>,
}

impl Delivery {
    pub(crate) fn new(
        ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
        catch_up: Arc<CatchUp>,
        replicator: Replicator,
        meter: Arc<Meter>,
    ) -> Self {
        Self { ingester_ring, catch_up, combiner: Combiner::new(replicator), meter }
    }

    /// Sends the rows to their replicas. Backlog first waits for its turn.
    pub(crate) async fn deliver(&self, push: &Push, prepared: Prepared) -> Result<(), PushError> {
        let Push { sender, limits, tally, .. } = push;
        let mut streams = prepared.streams;
        let failed = |error: PushError| {
            tally.fail_streams(error.reason(), error.log_text(), &streams);
            error
        };
        let permit = match prepared.ticket {
            Some(ticket) => Some(self.catch_up.wait(ticket).await.ok_or_else(|| failed(overloaded()))?),
            None => None,
        };
        let view = self.ingesters(&sender.tenant, limits);
        let stored = self.combiner.replicate(&view, &sender.tenant, prepared.number, prepared.batches).await;
        if let Some(permit) = permit {
            permit.finish(matches!(stored, Err(ReplicateError::Quorum(_) | ReplicateError::Busy)));
        }
        let rejected = stored.map_err(|error| failed(error.into()))?;
        if let Some(RejectedStreams { first, hashes, lines, has_failure }) = rejected {
            let is_rejected = |stream: &AcceptedStream| hashes.contains(&stream.labels.hash64());
            let text = shorten(first.message);
            tally.fail_streams(Reason::StreamLimit, text.clone(), streams.iter().filter(|stream| is_rejected(stream)));
            match (prepared.at_stream_limit, first.status) {
                (AtStreamLimit::Discard, _) if !has_failure => streams.retain(|stream| !is_rejected(stream)),
                (_, 429) => return Err(PushError::Limited(text)),
                _ => {
                    return Err(PushError::Rejected(RejectedLines { partial: false, lines, text }));
                }
            }
        }
        // Counted only now, because a push that fails comes again.
        tally.stored(&streams);
        self.meter.received(&sender.tenant, streams.into_iter().map(|stream| (stream.labels, stream.bytes)));
        Ok(())
    }

    /// Waits at most [`DRAIN_TIMEOUT`] for the requests in flight.
    pub(crate) async fn drain(&self) {
        self.combiner.drain(DRAIN_TIMEOUT).await;
    }

    /// The tenant's shard of the ingester ring.
    fn ingesters(&self, tenant: &TenantId, limits: &Limits) -> Arc<RingView> {
        (self.ingester_ring)().for_writes(tenant.as_str(), limits.ingestion_tenant_shard_size as usize)
    }
}

impl From<ReplicateError> for PushError {
    fn from(error: ReplicateError) -> Self {
        match error {
            ReplicateError::Ring(error) => Self::Unavailable(error.to_string()),
            ReplicateError::Quorum(text) => Self::Unavailable(text),
            ReplicateError::Busy => Self::Busy("too many bytes on their way to ingesters, try again".into()),
        }
    }
}

fn overloaded() -> PushError {
    PushError::Busy("the ingesters are too busy for more old lines, try again".to_owned())
}
