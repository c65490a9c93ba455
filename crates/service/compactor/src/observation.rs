//! C1: all that the queue of folds reads before it plans, usually in one round trip.
//!
//! The logs are read above the last known root while that root is polled. They are read again only if the poll shows
//! that this was not enough.

use std::sync::Arc;

use futures::future::{OptionFuture, join, join4};
use skald_catalog::{CatalogError, Content, Entry, Flaw, Root};
use skald_model::{CommitVector, Timestamp};

use crate::jobs::{Context, FlawSearch, find_incomplete};

/// The reads before a fold is planned.
pub(crate) struct Observation {
    /// The watermarks seen in gossip.
    pub(crate) watermarks: CommitVector,
    pub(crate) lists_writers: bool,
    /// Also looks for damage that nobody has met, in the catalog and in recent packs.
    pub(crate) search: Option<FlawSearch>,
}

/// The outcome of each read.
pub(crate) struct Findings {
    /// The content that was searched.
    pub(crate) base: Arc<Content>,
    pub(crate) logs: Result<(), CatalogError>,
    pub(crate) flaws: Result<Vec<Flaw>, CatalogError>,
    pub(crate) incomplete: Result<Vec<Entry>, CatalogError>,
}

impl Observation {
    /// Refreshes the root. Returns `None` if the caller still has to [`read`](Self::read).
    pub(crate) async fn refresh_and_read(&self, context: &mut Context) -> Result<Option<Findings>, CatalogError> {
        let is_fresh = context.state.catch_up().await;
        let known = context.state.view().root().clone();
        if !is_fresh || known.is_recovered() {
            context.state.refresh().await?;
            return Ok(None);
        }
        let poll = context.state.poll();
        let (polled, findings) = join(poll, Box::pin(self.read(context))).await;
        polled?;
        context.state.catch_up().await;
        let newest = context.state.view().root();
        let are_logs_enough = self.search.is_none() && findings.logs.is_ok() && continues(newest, &known);
        Ok((newest.commit == known.commit || are_logs_enough).then_some(findings))
    }

    /// Reads above the root that the state has.
    pub(crate) async fn read(&self, context: &mut Context) -> Findings {
        let Context { state, division, deletes, config, wall_clock, .. } = context;
        let catalog = state.catalog().clone();
        let base = state.content();
        let since = Timestamp(wall_clock.now_ns()).earlier_by(config.grace.saturating_add(config.gc_interval));
        let logs = state.observe(division, &self.watermarks, self.lists_writers);
        let flaws = OptionFuture::from(self.search.map(|search| search.run(&catalog, &base, &self.watermarks)));
        let incomplete = OptionFuture::from(self.search.map(|_| find_incomplete(&catalog, &base, since)));
        // A job that needs the delete requests reads them again if this fails.
        let (logs, flaws, incomplete, _) = join4(logs, flaws, incomplete, deletes.follow(&catalog, base.root())).await;
        Findings {
            base,
            logs,
            flaws: flaws.unwrap_or(Ok(Vec::new())),
            incomplete: incomplete.unwrap_or(Ok(Vec::new())),
        }
    }
}

/// Returns whether the logs above `known` include those above `newest`.
fn continues(newest: &Root, known: &Root) -> bool {
    let has_new_writer = newest.consumed.iter().any(|(writer, _)| known.consumed.get(writer) == 0);
    !newest.is_recovered() && !has_new_writer && newest.consumed.covers(&known.consumed)
}
