//! Merging what is folded, and moving what would keep other things: one job of the plan at a time.

use std::time::Duration;

use skald_catalog::{Change, Entry, MergeGroup, MergeReason, plan_merges, plan_moves};
use skald_model::Timestamp;

use crate::{
    error::CompactError,
    jobs::expire::alone,
    rewrite::{Group, Input, Joins},
    summary::FoldSummary,
    worker::Worker,
};

/// While no root is committed, time alone may make something due: it is looked for this often.
const REST: Duration = Duration::from_secs(300);

/// The root after which nothing was left to merge, and when that was.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AtRest {
    generation: u64,
    since: Duration,
}

impl Worker {
    /// C2 and C3 of the most urgent merge; `None` when there is nothing to merge. With `now` nothing is
    /// waited for.
    pub(crate) async fn merge(&mut self, now: bool) -> Result<Option<FoldSummary>, CompactError> {
        let (generation, clock) = (self.generation(), self.clock.now());
        let rests = |rest: AtRest| rest.generation == generation && clock.saturating_sub(rest.since) < REST;
        if !now && self.at_rest.is_some_and(rests) {
            return Ok(None);
        }
        let base = self.base();
        let at = Timestamp(self.wall_clock.now_ns());
        let merges = plan_merges(base.entries(), at, now, &self.config.merge);
        let job = merges.into_iter().next().or_else(|| plan_moves(base.entries(), at, now, &self.config.merge));
        let Some(job) = job else {
            self.at_rest = Some(AtRest { generation, since: clock });
            return Ok(None);
        };
        let removed = job.groups.iter().flat_map(|group| &group.inputs).map(Entry::key).collect();
        let group = if job.reason == MergeReason::Move { moved } else { group };
        let groups = job.groups.into_iter().map(group).collect();
        let written = self.write_and_commit(groups, Change { removed, ..Change::default() }, at).await?;
        let summary = FoldSummary { merges: written.commits(), ..written };
        self.metrics.count(&summary);
        tracing::info!(
            reason = ?job.reason,
            committed = summary.is_committed(),
            generation = summary.generation,
            sections = summary.sections,
            rows = summary.rows,
            duplicates = summary.duplicates,
            written_bytes = summary.written_bytes,
            "merged"
        );
        Ok(Some(summary))
    }
}

/// Sections that stay what they are.
fn moved(group: MergeGroup) -> Group {
    alone(&group.inputs[0])
}

fn group(group: MergeGroup) -> Group {
    let joins = group.held.first().map(|held| Joins { run_id: held.section.run_id, late: true });
    // Pieces that belong to the run already hold nothing of it.
    let apart = group.inputs.iter().all(|entry| joins.is_some_and(|joins| entry.section.run_id == joins.run_id));
    let held = if apart { Vec::new() } else { group.held.into_iter().map(Input::from).collect() };
    Group { key: group.key, inputs: group.inputs.into_iter().map(Input::from).collect(), joins, held }
}
