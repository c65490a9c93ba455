//! Commit notifications for index gateways.
//!
//! A notification only saves the gateway a bucket read. If one is lost, the gateway learns of the commit through
//! gossip, a probe, or a query that needs the object.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use skald_model::{CommitVector, LogPosition};
use skald_segment::Directory;
use skald_wire::{api::GatewayApi, pb};

/// Returns the current index gateways.
pub type Gateways = Arc<dyn Fn() -> Vec<Arc<dyn GatewayApi>> + Send + Sync>;

/// Timeout for a request to a gateway. A slower gateway learns of the commit some other way.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval for polling whether a gateway has seen the end of the log.
const SEEN_POLL: Duration = Duration::from_millis(50);

/// Notifies all gateways of a commit. Failures are only logged at debug level.
pub(crate) async fn notify_commit(gateways: Vec<Arc<dyn GatewayApi>>, position: LogPosition, directory: Directory) {
    let position = pb::LogPosition { writer: position.writer.to_string(), seq: position.seq };
    let notice = pb::CommitNotice { position: Some(position), directory: Bytes::from(directory.encode()) };
    join_all(gateways.iter().map(async |gateway| {
        match tokio::time::timeout(NOTICE_TIMEOUT, gateway.committed(notice.clone())).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, "a gateway did not take the notice of a commit"),
            Err(_) => tracing::debug!("a gateway took too long to take the notice of a commit"),
        }
    }))
    .await;
}

/// Notifies all gateways of a new root. Those that respond have read it, and gossip tells the others.
pub(crate) async fn notify_root(gateways: Vec<Arc<dyn GatewayApi>>, shard: String, generation: u64) {
    let notice = pb::RootNotice { shard, generation, floors: Vec::new() };
    join_all(gateways.iter().map(|gateway| tokio::time::timeout(NOTICE_TIMEOUT, gateway.rooted(notice.clone())))).await;
}

/// Waits until any gateway has seen `position`. Drop the future to cancel.
pub(crate) async fn wait_until_seen(gateways: &Gateways, position: &LogPosition) {
    let need: CommitVector = [(position.writer.clone(), position.seq)].into_iter().collect();
    loop {
        let clients = gateways();
        if clients.is_empty() {
            return;
        }
        let responses = join_all(clients.iter().map(async |gateway| {
            let seen = tokio::time::timeout(NOTICE_TIMEOUT, gateway.seen()).await.ok()?.ok()?;
            CommitVector::try_from(&seen).ok()
        }));
        if responses.await.into_iter().flatten().any(|seen| seen.covers(&need)) {
            return;
        }
        tokio::time::sleep(SEEN_POLL).await;
    }
}
