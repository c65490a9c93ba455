//! Garbage collection without the grace period, for a disk that is nearly full.
//!
//! A query that still needs one of the objects starts again on the newest root. Inputs go only after scrubbing, as ever.

use std::{collections::HashSet, time::Duration};

use skald_catalog::{Change, Garbage, RootAge, keys, oldest_kept};

use super::{GcJob, roots::Roots};
use crate::{error::CompactError, jobs::context::Context};

/// Time for which superseded roots and their pages still stay. Readers and commits step from root to root.
const ROOT_GRACE: Duration = Duration::from_mins(1);

impl GcJob {
    /// Deletes the objects with rows that the newest root does not need. Returns `false` if they have to stay.
    pub(crate) async fn collect_early(&mut self, context: &mut Context) -> Result<bool, CompactError> {
        // Scrubbing gives up after some attempts, and healing needs a round between two of them.
        if self.early_postponed_at.is_some_and(|at| context.clock.now().saturating_sub(at) < context.config.interval) {
            return Ok(false);
        }
        let catalog = context.state.catalog().clone();
        let now = context.time.read().await?;
        let orphan_age = orphan_age(context);
        let listed = catalog.list_all(&keys::all_segments_prefix(catalog.shard())).await?;
        context.state.refresh().await?;
        let ages = catalog.roots().await?;
        let Some(mut roots) = Roots::read(&context.state, &ages, i64::MAX, Duration::ZERO).await? else {
            return Ok(true);
        };
        self.forget_deleted_if_put_back(context);
        let mut garbage = roots.superseded(&self.deleted);
        let present: HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
        garbage.segments.retain(|key| present.contains(key.as_str()));
        let expired = expired_roots(&roots, &ages, now.reading.as_millis());
        if expired.len() < roots.expired_generations.len() {
            // A later collection finds them as orphans.
            garbage.pages.clear();
        }
        let superseded = garbage.segments.len();
        if let Some(age) = orphan_age
            && roots.knows_all_references()
        {
            let before_ms = now.reading.earlier_by(age).as_millis();
            let old = listed.into_iter().filter(|meta| age.is_zero() || meta.modified_ms <= before_ms);
            garbage.add_orphans(roots.kept(), old.map(|meta| meta.key), catalog.shard());
        }
        if garbage.is_empty() {
            return Ok(true);
        }
        if !self.scrub.run(context, &roots).await {
            self.early_postponed_at = Some(context.clock.now());
            return Ok(false);
        }
        let has_orphans = garbage.segments.len() > superseded;
        let is_safe = if has_orphans {
            let fence = Change { orphan_floor: Some(now.trusted), ..Change::default() };
            self.fence(&mut context.state, &mut roots, &mut garbage, fence).await?
        } else {
            self.commit_predecessor(context, &mut roots, &mut garbage).await?
        };
        if is_safe {
            self.delete(context, &garbage, &expired).await?;
        }
        Ok(is_safe)
    }

    /// Commits a root, so that the one to fall back to needs no `garbage` either. Running jobs keep their commits.
    /// Returns `false` if nothing may be deleted.
    async fn commit_predecessor(
        &self,
        context: &mut Context,
        roots: &mut Roots,
        garbage: &mut Garbage,
    ) -> Result<bool, CompactError> {
        let base = context.state.content();
        let change = Change { collected: self.deleted.clone(), ..Change::default() };
        match context.state.commit(&base, change).await.map_err(CompactError::from) {
            Err(error) if !error.is_full() => return Err(error),
            _ => {}
        }
        let is_known = roots.catch_up(&context.state).await?;
        garbage.spare(roots.kept());
        Ok(is_known)
    }
}

/// The age from which an unreferenced object is not the output of a running job. `None` while a job runs here.
fn orphan_age(context: &Context) -> Option<Duration> {
    let _no_job_runs = context.rewriting.try_write().ok()?;
    Some(if context.division.peers.is_empty() { Duration::ZERO } else { context.config.peer_timeout })
}

/// The generations among `roots` that were superseded more than [`ROOT_GRACE`] ago.
fn expired_roots(roots: &Roots, ages: &[RootAge], now_ms: i64) -> Vec<u64> {
    let oldest = oldest_kept(ages, now_ms, ROOT_GRACE).unwrap_or(0);
    let mut expired = roots.expired_generations.clone();
    // The newest root needs a predecessor, also if there is no room for a commit.
    expired.pop();
    expired.retain(|&generation| generation < oldest);
    expired
}
