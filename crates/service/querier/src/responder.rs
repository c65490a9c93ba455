//! An ingester whose first response a read has taken, and which may hang before it has sent the rest.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use skald_ring::Instance;
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    pb,
};
use tokio::time::{sleep, timeout};

use crate::laggards::{Laggards, WAIT_MAX};

/// Silence after which an ingester must show that it runs. A filter that matches nothing can keep it silent for long.
const PING_AFTER: Duration = Duration::from_millis(300);
const PING_TIMEOUT: Duration = WAIT_MAX.saturating_sub(PING_AFTER);

/// An ingester in the middle of a read.
pub(crate) struct Responder {
    pub(crate) instance: Arc<Instance>,
    pub(crate) client: Arc<dyn IngesterApi>,
    pub(crate) laggards: Laggards,
    /// Whether the others form a quorum, so that another attempt can do without it.
    pub(crate) can_be_spared: bool,
}

impl Responder {
    /// [`IngesterApi::read_section`], which fails if the ingester hangs.
    pub(crate) async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        self.unless_hung(self.client.read_section(request)).await?
    }

    /// Returns `messages`, which end with an error if the ingester hangs.
    pub(crate) fn watch(self: Arc<Self>, messages: RpcStream<pb::QueryRowsPart>) -> RpcStream<pb::QueryRowsPart> {
        let watched = stream::try_unfold((self, messages), |(this, mut messages)| async move {
            let message = this.unless_hung(messages.next()).await?.transpose()?;
            Ok::<_, RpcError>(message.map(|message| (message, (this, messages))))
        });
        watched.boxed()
    }

    async fn unless_hung<T>(&self, call: impl Future<Output = T>) -> Result<T, RpcError> {
        tokio::select! {
            biased;
            outcome = call => Ok(outcome),
            () = self.hangs(), if self.can_be_spared => {
                self.laggards.hangs(&self.instance);
                Err(RpcError::Deadline(format!("no response within {WAIT_MAX:?}")))
            }
        }
    }

    /// Returns once a ping gets no response.
    async fn hangs(&self) {
        loop {
            sleep(PING_AFTER).await;
            // No tenant has an empty name, so this call takes no work.
            let ping = self.client.bounds(pb::BoundsRequest::default());
            if timeout(PING_TIMEOUT, ping).await.is_err() {
                return;
            }
        }
    }
}
