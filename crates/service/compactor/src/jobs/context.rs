//! C2 and C3 of every job: writing what was planned, and committing it.

use std::{sync::Arc, time::Duration};

use skald_catalog::{Change, CommitId, Content, RootOutcome};
use skald_memory::{Part, Share};
use skald_model::Timestamp;

use crate::{
    error::CompactError,
    rewrite::pack::Packs,
    rewrite::{Group, rewrite},
    summary::FoldSummary,
    worker::Worker,
};

/// Commits tried when others commit at the same time: each of them takes a moment, the work before it
/// may have taken minutes.
const COMMITS_MAX: usize = 8;

/// About what a job takes: the lines of one slice, and what is read ahead.
const JOB_BYTES: u64 = 128 << 20;

/// A job takes at most this part of the process's memory.
const JOB_PART: u64 = 8;

/// How long a job waits for memory.
const ROOM_WAIT: Duration = Duration::from_secs(60);

impl Worker {
    /// Writes `groups` anew into objects named by `created`, and commits them together with `change`, which was
    /// planned on the newest content known. What was done or lost, before anybody counts it.
    pub(crate) async fn write_and_commit(
        &mut self,
        groups: Vec<Group>,
        mut change: Change,
        created: Timestamp,
    ) -> Result<FoldSummary, CompactError> {
        let _room = self.room().await;
        let base = self.base();
        let (store, directory) = (self.catalog.store().clone(), self.directory.clone());
        let (ids, limits) = (self.ids.clone(), self.limits.clone());
        let packs = Packs::new(store, self.catalog.shard(), created, ids, limits, directory)
            .with_fields(self.config.field_columns);
        let done = rewrite(self.catalog.store(), groups, &self.rules(), self.damage.clone(), packs).await;
        let done = done.inspect_err(|error| self.damage.note(error))?;
        let written = FoldSummary::of(&done);
        change.deletes.extend(done.removed.changes());
        change.added = done.entries;
        let committed = self.commit(&base, change).await?;
        Ok(FoldSummary { lost: u64::from(!committed), generation: self.generation(), ..written })
    }

    /// Waits until the process has memory for a job, but not for ever: what is not folded costs every query.
    async fn room(&self) -> Share {
        let share = self.memory.share(Part::Folds);
        let bytes = JOB_BYTES.min(self.memory.limit() / JOB_PART);
        if share.hold(bytes).is_err() && tokio::time::timeout(ROOM_WAIT, share.wait_for(bytes)).await.is_err() {
            tracing::info!("memory is scarce, a fold begins all the same");
            share.note(bytes);
        }
        share
    }

    /// Commits `change`, which was prepared on `base`. Where others have committed meanwhile, it goes on
    /// top of theirs unless they took something that it takes: then `false`, and what was prepared is
    /// garbage.
    pub(crate) async fn commit(&mut self, base: &Arc<Content>, change: Change) -> Result<bool, CompactError> {
        let mut onto = Arc::clone(base);
        for _ in 0..COMMITS_MAX {
            let at = Timestamp(self.wall_clock.now_ns());
            match self.catalog.commit(&onto, CommitId((self.ids)()), at, change.clone()).await? {
                RootOutcome::Committed(content) => {
                    self.adopt_committed(content);
                    return Ok(true);
                }
                RootOutcome::Lost => {
                    onto = self.refresh().await?;
                    if !change.still_fits(base.root(), &onto) {
                        return Ok(false);
                    }
                }
            }
        }
        Ok(false)
    }
}
