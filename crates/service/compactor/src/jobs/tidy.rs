//! Keeps the records of the past from slowing every start: archives settled delete requests, and retires ended logs (S3).

use skald_catalog::{Change, DeleteLedger};
use skald_model::{CommitVector, Timestamp};

use super::context::Context;
use crate::{config::CompactorConfig, error::CompactError, neighbours::Neighbours, schedule::Schedule};

/// Follows each garbage collection.
pub(crate) struct TidyJob {
    schedule: Schedule,
    /// Whether this process has committed how far it has deleted the logs.
    has_published: bool,
}

impl TidyJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self { schedule: Schedule::every(config.gc_interval), has_published: false }
    }

    /// Tidies up if that is due or `forced`. Garbage collection has `deleted` the logs up to these positions.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        neighbours: &Neighbours,
        deleted: &CommitVector,
        forced: bool,
    ) -> Result<(), CompactError> {
        let root = context.state.view().root();
        // Otherwise the root was recovered or put back, and knows other logs.
        if root.is_recovered() || !root.consumed.covers(deleted) {
            return Ok(());
        }
        if !forced {
            self.publish_first_collection(context, deleted).await?;
        }
        let now = context.clock.now();
        if !(forced || self.schedule.is_due(now)) || !neighbours.supports_archives() {
            return Ok(());
        }
        self.schedule.restart(now);
        let archived = archive_requests(context).await;
        let removed = remove_retired_logs(context, neighbours).await;
        // After the removal, so that checks which began on an earlier root still find the SEALs.
        let retired = retire_logs(context, deleted).await;
        archived.and(removed).and(retired)
    }

    /// A collection usually leaves that to the next one, which a process that runs for minutes never gets to.
    async fn publish_first_collection(
        &mut self,
        context: &mut Context,
        deleted: &CommitVector,
    ) -> Result<(), CompactError> {
        let base = context.state.content();
        if !self.has_published && !base.root().collected.covers(deleted) {
            let change = Change { collected: deleted.clone(), ..Change::default() };
            self.has_published = context.state.commit(&base, change).await?;
        }
        Ok(())
    }
}

async fn archive_requests(context: &Context) -> Result<(), CompactError> {
    if context.state.view().root().delete_history.is_empty() {
        return Ok(());
    }
    let catalog = context.state.catalog();
    let now = Timestamp::from_millis(catalog.store_time_ms().await?);
    let archived = DeleteLedger::archive(catalog, now, context.config.grace).await?;
    if archived.requests + archived.deleted > 0 {
        tracing::info!(requests = archived.requests, deleted = archived.deleted, "archived delete requests");
    }
    Ok(())
}

async fn remove_retired_logs(context: &Context, neighbours: &Neighbours) -> Result<(), CompactError> {
    let Some(present) = neighbours.writers() else { return Ok(()) };
    let logs = context.state.catalog().remove_retired_logs(context.state.view().root(), &present).await?;
    if logs > 0 {
        tracing::info!(logs, "deleted the last objects of retired logs");
    }
    Ok(())
}

async fn retire_logs(context: &mut Context, deleted: &CommitVector) -> Result<(), CompactError> {
    let base = context.state.content();
    let seals = base.root().lone_seals(deleted);
    if seals.is_empty() {
        return Ok(());
    }
    let catalog = context.state.catalog();
    let now = Timestamp::from_millis(catalog.store_time_ms().await?);
    let collected = catalog.old_seals(seals, now, context.config.grace).await?;
    if !collected.is_empty() {
        context.state.commit(&base, Change { collected, ..Change::default() }).await?;
    }
    Ok(())
}
