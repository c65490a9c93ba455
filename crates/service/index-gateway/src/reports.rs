//! Records the damage that this gateway learns of, so that compactors heal it. Queries do not wait for that.

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

use skald_catalog::{CatalogError, CommitId, LossRecord, LossState};
use skald_model::Timestamp;
use tokio::{sync::mpsc, time::Instant};

use crate::{metrics::GatewayMetrics, shard::ShardReader};

/// Capacity of the queue of reports. One that finds it full is dropped, and the next query repeats it.
pub(crate) const REPORTS_WAITING_MAX: usize = 64;

/// A root gets no more reports while it has this many that no compactor has examined.
const SUSPECTED_MAX: usize = 256;

/// An object is reported at most once in this time, however many queries fail on it.
const REPORT_INTERVAL: Duration = Duration::from_mins(1);

/// Commits the `reports` one by one, until the future is dropped.
pub(crate) async fn run(shard: Arc<ShardReader>, reports: &mut mpsc::Receiver<LossRecord>, metrics: GatewayMetrics) {
    let mut reported = HashSet::new();
    let mut since = Instant::now();
    while let Some(loss) = reports.recv().await {
        if since.elapsed() >= REPORT_INTERVAL {
            reported.clear();
            since = Instant::now();
        }
        let root = shard.with_view(|view| view.root().clone());
        let is_known = root.loss(&loss.subject).is_some_and(|known| known.state != LossState::Healed);
        if is_known || !reported.insert(loss.subject.clone()) {
            continue;
        }
        metrics.damaged_objects.inc();
        tracing::error!(
            subject = %loss.subject, cause = loss.cause,
            "an object cannot be read; queries for its lines fail unless there is a copy: run `skaldctl bucket verify`"
        );
        let suspected = root.losses.iter().filter(|known| known.state == LossState::Suspected).count();
        if suspected < SUSPECTED_MAX
            && let Err(error) = commit(&shard, loss).await
        {
            metrics.background_failures.inc();
            tracing::warn!(%error, "cannot record an unreadable object in the catalog; its recovery may be delayed");
        }
    }
}

async fn commit(shard: &ShardReader, loss: LossRecord) -> Result<(), CatalogError> {
    let now = Timestamp::from_millis(shard.catalog().store_time_ms().await?);
    let loss = LossRecord { found_at: now, changed_at: now, ..loss };
    // Two gateways get the same id only for the same record, and then for the same root.
    let mut hasher = DefaultHasher::new();
    loss.encode().hash(&mut hasher);
    shard.catalog().report_loss(&loss, CommitId(hasher.finish().into())).await?;
    shard.probe_root().await
}
