//! C4: announces new roots. A lost notification only causes a delay.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use skald_catalog::{SHARD_ZERO, Shard};
use skald_runtime::Clock;
use skald_wire::{
    api::{ClientFactory, GatewayApi},
    pb,
};
use tokio::{sync::watch, time::timeout};

use crate::{division::Division, neighbours::Neighbours};

/// Timeout for notifying a gateway. One that misses the notice finds the root by gossip or by its probe.
const PUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Records in the ring that the log of a forgotten ingester was sealed during its absence. Takes the ingester's id and
/// the stamp of its ring record.
pub type MarkSealed = Arc<dyn Fn(&str, u64) + Send + Sync>;

/// Sends notifications to gossip and the index gateways.
#[derive(Clone)]
pub(crate) struct Notifier {
    pub(crate) neighbours: Neighbours,
    pub(crate) announce: Arc<dyn Fn(Shard, u64) + Send + Sync>,
    pub(crate) mark_sealed: MarkSealed,
    pub(crate) gateways: ClientFactory<dyn GatewayApi>,
    pub(crate) wall_clock: Clock,
}

impl Notifier {
    /// Announces `generation` to gossip and all gateways, and waits for the gateways' responses.
    pub(crate) async fn notify(&self, shard: Shard, generation: u64) {
        (self.announce)(shard, generation);
        let notice = pb::RootNotice { shard: shard.to_string(), generation };
        let pushes = self.neighbours.gateways(self.now_ms()).into_iter().map(|member| {
            let gateway = (self.gateways)(&member);
            let notice = notice.clone();
            async move {
                let addr = &member.addr;
                match timeout(PUSH_TIMEOUT, gateway.rooted(notice)).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => tracing::debug!(%addr, %error, "index gateway did not take the new root"),
                    Err(_) => tracing::debug!(%addr, "index gateway did not answer in time"),
                }
            }
        });
        join_all(pushes).await;
    }

    /// This compactor's current share of the work.
    pub(crate) fn division(&self) -> Division {
        self.neighbours.division(self.now_ms())
    }

    /// Milliseconds since the epoch.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.wall_clock.now_ms()).max(0) as u64
    }
}

/// Announces the roots of all lanes from one task, so that no job waits for a gateway and no root is announced twice.
#[derive(Clone, Default)]
pub(crate) struct Announcer {
    newest: watch::Sender<u64>,
    announced: watch::Sender<u64>,
}

impl Announcer {
    /// Has `generation` announced, if it is news.
    pub(crate) fn raise(&self, generation: u64) {
        self.newest.send_modify(|newest| *newest = generation.max(*newest));
    }

    /// The newest generation that any lane has raised.
    pub(crate) fn newest(&self) -> u64 {
        *self.newest.borrow()
    }

    /// Waits until the gateways have responded to all generations raised so far.
    pub(crate) async fn flush(&self) {
        let newest = self.newest();
        // This cannot fail, because `self` is a sender.
        let _ = self.announced.subscribe().wait_for(|&announced| announced >= newest).await;
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(self, notifier: Notifier) {
        let mut raised = self.newest.subscribe();
        let mut announced = 0;
        while raised.wait_for(|&newest| newest > announced).await.is_ok() {
            announced = *raised.borrow();
            notifier.notify(SHARD_ZERO, announced).await;
            self.announced.send_replace(announced);
        }
    }
}
