//! Keeps the catalog's own objects whole: commits a recovered root, and rewrites missing or damaged objects and copies.

use std::{sync::Arc, time::Duration};

use futures::future::try_join;
use skald_catalog::{Catalog, CatalogError, Change, Content, Flaw, FlawKind, keys};
use skald_model::{CommitVector, Timestamp};

use super::context::Context;
use crate::{config::CompactorConfig, error::CompactError, schedule::Schedule};

/// Fixes roots, pages, SEALs and registrations.
pub(crate) struct FixJob {
    root_schedule: Schedule,
    logs_schedule: Schedule,
}

/// SEALs and registrations accumulate, and readers cope without them. So they are checked this many times less often.
const LOGS_RARITY: u32 = 24;

/// A check of the root and its pages, and maybe of SEALs and registrations.
#[derive(Clone, Copy)]
pub(crate) struct FlawSearch {
    includes_logs: bool,
}

impl FlawSearch {
    /// Checks the objects of `base`. `watermarks` has the logs seen in gossip.
    pub(crate) async fn run(
        self,
        catalog: &Catalog,
        base: &Content,
        watermarks: &CommitVector,
    ) -> Result<Vec<Flaw>, CatalogError> {
        if !self.includes_logs {
            return catalog.root_flaws(base).await;
        }
        let (of_root, of_logs) = try_join(catalog.root_flaws(base), catalog.log_flaws(base.root(), watermarks)).await?;
        Ok([of_root, of_logs].concat())
    }
}

impl FixJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self {
            root_schedule: Schedule::every(config.gc_interval),
            logs_schedule: Schedule::every(config.gc_interval.saturating_mul(LOGS_RARITY)),
        }
    }

    /// The search that is due at `now`, or the widest one if `forced`.
    pub(crate) fn due(&self, now: Duration, forced: bool) -> Option<FlawSearch> {
        let includes_logs = forced || self.logs_schedule.is_due(now);
        (forced || self.root_schedule.is_due(now)).then_some(FlawSearch { includes_logs })
    }

    /// Notes that `search` has run at `now`. If it has failed, the next one is as wide.
    pub(crate) fn searched(&mut self, search: FlawSearch, now: Duration, has_succeeded: bool) {
        self.root_schedule.restart(now);
        if search.includes_logs && has_succeeded {
            self.logs_schedule.restart(now);
        }
    }

    /// Rewrites the objects with the `flaws` of `base`.
    pub(crate) async fn fix(context: &mut Context, base: &Arc<Content>, flaws: Vec<Flaw>) -> Result<(), CompactError> {
        let catalog = context.state.catalog().clone();
        let root_key = keys::root_key(catalog.shard(), base.root().generation);
        if flaws.iter().any(|flaw| flaw.key == root_key && flaw.kind == FlawKind::Missing) {
            // If the bucket was put back, the root in memory references objects that are gone.
            if context.state.list_roots().await?.root().commit != base.root().commit {
                return Self::commit_recovered_root(context).await;
            }
        }
        let mut losses = Vec::new();
        for flaw in flaws {
            catalog.fix(&flaw).await?;
            if let Some(record) = flaw.record(Timestamp(context.wall_clock.now_ns())) {
                tracing::warn!(
                    object = flaw.key,
                    cause = record.cause,
                    "repaired a missing or corrupt object of the catalog; run `skaldctl bucket verify` to check the \
                     other objects"
                );
                losses.push(record);
            }
        }
        if !losses.is_empty() {
            context.state.commit(base, Change { losses, ..Change::default() }).await?;
        }
        Ok(())
    }

    /// Commits the root if it is a recovered one.
    pub(crate) async fn commit_recovered_root(context: &mut Context) -> Result<(), CompactError> {
        let recovered = context.state.content();
        if !recovered.root().is_recovered() {
            return Ok(());
        }
        if context.state.try_commit(&recovered, Change::default()).await? {
            let generation = recovered.root().generation;
            tracing::warn!(
                generation,
                "a part of the catalog was unreadable, and has been rebuilt from the stored objects; run `skaldctl \
                 bucket verify` to check them"
            );
        } else {
            context.state.refresh().await?;
        }
        Ok(())
    }
}
