//! Delivery of encoded rows: the wait of backlog, the tenant's ingesters, and the client's error if they fail.

use std::{sync::Arc, time::Duration};

use skald_limits::Limits;
use skald_model::TenantId;
use skald_ring::RingView;
use skald_usage::Meter;

use crate::{
    catch_up::CatchUp,
    error::{PushError, RejectedLines},
    excerpt::shorten,
    prepare::{AtStreamLimit, Prepared},
    replicate::{RejectedStreams, ReplicateError, Replicator},
    report::Reporter,
    sender::Sender,
};

/// Timeout at shutdown for ingester requests that have outlived their push.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Stores prepared pushes on ingesters.
pub(crate) struct Delivery {
    ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
    catch_up: Arc<CatchUp>,
    replicator: Replicator,
    reporter: Reporter,
    meter: Arc<Meter>,
}

impl Delivery {
    pub(crate) fn new(
        ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
        catch_up: Arc<CatchUp>,
        replicator: Replicator,
        reporter: Reporter,
        meter: Arc<Meter>,
    ) -> Self {
        Self { ingester_ring, catch_up, replicator, reporter, meter }
    }

    /// Sends the rows to their replicas. Backlog first waits for its turn.
    pub(crate) async fn deliver(
        &self,
        sender: &Arc<Sender>,
        limits: &Limits,
        mut prepared: Prepared,
    ) -> Result<(), PushError> {
        let permit = match prepared.ticket {
            Some(ticket) => Some(self.catch_up.wait(ticket).await.ok_or_else(overloaded)?),
            None => None,
        };
        let view = self.ingesters(&sender.tenant, limits);
        let stored = self.replicator.replicate(&view, &sender.tenant, prepared.number, prepared.batches).await;
        if let Some(permit) = permit {
            permit.finish(matches!(stored, Err(ReplicateError::Quorum(_) | ReplicateError::Busy)));
        }
        if let Some(RejectedStreams { first, hashes, lines, bytes, has_failure }) = stored? {
            let text = shorten(first.message);
            self.reporter.discard(sender, &first.reason, lines, bytes, &text);
            match (prepared.at_stream_limit, first.status) {
                (AtStreamLimit::Discard, _) if !has_failure => {
                    prepared.stream_bytes.retain(|(labels, _)| !hashes.contains(&labels.hash64()))
                }
                (_, 429) => return Err(PushError::Limited(text)),
                _ => {
                    return Err(PushError::Rejected(RejectedLines { partial: false, lines, text }));
                }
            }
        }
        // Counted only now, because a push that fails comes again.
        self.meter.received(&sender.tenant, prepared.stream_bytes);
        Ok(())
    }

    /// Waits at most [`DRAIN_TIMEOUT`] for the requests in flight.
    pub(crate) async fn drain(&self) {
        self.replicator.drain(DRAIN_TIMEOUT).await;
    }

    /// The tenant's shard of the ingester ring.
    fn ingesters(&self, tenant: &TenantId, limits: &Limits) -> Arc<RingView> {
        let view = (self.ingester_ring)();
        let size = limits.ingestion_tenant_shard_size as usize;
        if size == 0 || view.members().len() <= size {
            return view;
        }
        Arc::new(view.shuffle_shard(tenant.as_str(), size))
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
