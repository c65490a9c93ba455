//! Merges folded sections, and moves live sections out of mostly dead objects. Runs one planned job at a time.

mod order;

use std::{collections::HashSet, time::Duration};

use skald_catalog::{Change, Content, Entry, MergeGroup, MergePolicy, MergeReason, plan_merges, plan_moves};
use skald_model::{CommitVector, TenantId, Timestamp};

use self::order::Order;
use super::context::Context;
use crate::{
    error::CompactError,
    rewrite::{Group, Input, TargetRun},
    round::Scope,
    summary::FoldSummary,
};

/// Interval between plans while the root is unchanged. Time alone can make a merge due.
const REPLAN_INTERVAL: Duration = Duration::from_mins(5);

/// The last generation for which the plan was empty, and the time of that plan.
#[derive(Clone, Copy, Debug)]
struct Idle {
    generation: u64,
    since: Duration,
}

impl Idle {
    /// Whether the empty plan still holds for `generation` at time `now`.
    fn is_current(self, generation: u64, now: Duration) -> bool {
        self.generation == generation && now.saturating_sub(self.since) < REPLAN_INTERVAL
    }
}

/// Merges folded sections.
#[derive(Default)]
pub(crate) struct MergeJob {
    idle: Option<Idle>,
    order: Order,
    /// In a forced round, how far the logs were folded at its beginning.
    horizon: Option<CommitVector>,
    /// The round also runs the merges that become due within this time.
    lookahead: Duration,
}

impl MergeJob {
    /// Notes the beginning of a round. A forced one leaves out later folds, or it would last as long as these arrive.
    pub(crate) fn begin_round(&mut self, context: &Context, scope: Scope) {
        self.horizon = scope.is_forced().then(|| context.state.view().root().consumed.clone());
        self.lookahead = if scope == Scope::Final { context.config.merge.close_grace } else { Duration::ZERO };
    }

    /// Runs the most urgent merge (C2 and C3), or returns `None` if there is none. `forced` plans eagerly, without
    /// waiting for windows to close.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        let (generation, elapsed) = (context.state.generation(), context.clock.now());
        if !forced && self.idle.is_some_and(|idle| idle.is_current(generation, elapsed)) {
            return Ok(None);
        }
        let base = context.state.content();
        let now = Timestamp(context.wall_clock.now_ns());
        let planned = plan(context, now.later_by(self.lookahead), forced, self.horizon.as_ref());
        let Some(job) = self.order.next(planned) else {
            self.idle = (!forced).then_some(Idle { generation, since: elapsed });
            return Ok(None);
        };
        let windows = job.groups.iter().map(|group| group.key.clone()).collect();
        let removed = job.groups.iter().flat_map(|group| &group.inputs).map(Entry::key).collect();
        let policy = &context.config.merge;
        let groups = job.groups.into_iter().map(|group| rewrite_group(group, job.reason, &base, policy)).collect();
        let written = context.rewrite_and_commit(groups, Change { removed, ..Change::default() }, now).await;
        if written.as_ref().is_err_and(is_fault_of_job) {
            self.order.failed(windows);
        }
        let written = written?;
        let summary = FoldSummary { merges: written.commits(), ..written };
        context.metrics.count(&summary);
        tracing::info!(
            reason = ?job.reason,
            committed = summary.is_committed(),
            generation = summary.generation,
            sections = summary.sections,
            rows = summary.rows,
            adopted_rows = summary.adopted_rows,
            duplicates = summary.duplicates,
            written_bytes = summary.written_bytes,
            "merged"
        );
        Ok(Some(summary))
    }
}

/// Whether other jobs could have succeeded, and healing will not remove the cause.
fn is_fault_of_job(error: &CompactError) -> bool {
    !error.is_transient() && !error.is_full() && error.unreadable_object().is_none()
}

/// Plans the jobs of this compactor that read no damaged object, most urgent first.
fn plan(
    context: &Context,
    now: Timestamp,
    forced: bool,
    horizon: Option<&CommitVector>,
) -> Vec<skald_catalog::MergeJob> {
    let damaged = context.state.damaged_objects();
    let entries = context.state.view().content().entries();
    let (unreadable, readable): (Vec<&Entry>, Vec<&Entry>) =
        entries.partition(|entry| damaged.contains(&*entry.object));
    // Rows can join a run only after a comparison with all its sections.
    let mut left_out: HashSet<RunKey<'_>> = unreadable.into_iter().map(run_of).collect();
    if let Some(horizon) = horizon {
        left_out.extend(runs_beyond(&readable, horizon, &context.state.view().root().consumed));
    }
    let mergeable = readable.iter().copied().filter(|entry| !left_out.contains(&run_of(entry)));
    let own = mergeable.filter(|entry| context.division.owns_day(&entry.section.key));
    let mut merges = plan_merges(own, now, forced, &context.config.merge);
    let inputs = merges.iter().flat_map(|job| &job.groups).flat_map(|group| &group.inputs);
    context.metrics.merge_backlog.set(inputs.map(|entry| entry.section.stored_bytes as i64).sum());
    let movable = readable.into_iter().filter(|entry| context.division.owns_object(&entry.object));
    merges.extend(plan_moves(movable, now, forced, &context.config.merge));
    merges
}

/// Identity of a run.
type RunKey<'a> = (&'a TenantId, u128);

fn run_of(entry: &Entry) -> RunKey<'_> {
    (entry.tenant(), entry.section.run_id)
}

/// The runs in which every section has rows of log objects between `horizon` and `consumed`.
fn runs_beyond<'a>(entries: &[&'a Entry], horizon: &CommitVector, consumed: &CommitVector) -> HashSet<RunKey<'a>> {
    let is_new = |entry: &Entry| {
        entry.section.sources.iter().any(|(writer, seq)| horizon.get(writer) < seq && seq <= consumed.get(writer))
    };
    let (new, old): (Vec<&Entry>, Vec<&Entry>) = entries.iter().copied().partition(|entry| is_new(entry));
    let mut runs: HashSet<RunKey<'a>> = new.into_iter().map(run_of).collect();
    old.into_iter().for_each(|entry| _ = runs.remove(&run_of(entry)));
    runs
}

/// Converts a planned group into the input of a rewrite.
pub(super) fn rewrite_group(group: MergeGroup, reason: MergeReason, content: &Content, policy: &MergePolicy) -> Group {
    if reason == MergeReason::Move {
        return Group::moving(&group.inputs[0]);
    }
    let target_run = group.existing.first().map(|entry| TargetRun { run_id: entry.section.run_id, late: true });
    // Sections that already belong to the run cannot duplicate its rows.
    let in_run = group.inputs.iter().all(|entry| target_run.is_some_and(|run| entry.section.run_id == run.run_id));
    let existing = if in_run { Vec::new() } else { group.existing.into_iter().map(Input::from).collect() };
    let inputs = group.inputs.into_iter().map(Input::from).collect();
    // The fold has compared these rows already, but an import may have been committed meanwhile.
    let group = Group::new(group.key, inputs).joining(target_run, existing).compared_with_imports(content);
    if reason.may_copy() { group.copying_large(policy) } else { group }
}
