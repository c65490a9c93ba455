//! Instant queries over long ranges, computed from [pieces](super::pieces) that the results cache keeps.

use std::sync::Arc;

use futures::future::try_join_all;
use parking_lot::Mutex;
use skald_logql::{MetricExpr, MetricParams};
use skald_wire::{pb, task::MetricTask};

use super::pieces::Pieces;
use crate::{
    basis::Bases,
    cache::{CachedQuery, QueryHash},
    context::RequestContext,
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    shards,
    split::{self, StepSplit},
    stats::Stats,
    tree,
};

/// The results of some pieces, and their cost.
type Computed = (Vec<pb::MetricOutcome>, Stats);

impl Engine {
    /// Runs the instant `task` with the help of the results cache. Returns `None` if it must run as a whole.
    pub(super) async fn instant_from_cache(
        &self,
        request: &RequestContext,
        task: &MetricTask,
        expr: &MetricExpr,
        stats: &mut Stats,
    ) -> Result<Option<pb::MetricOutcome>, QueryError> {
        let split_ns = request.limits.split_queries_by_interval.as_nanos();
        if self.cache.is_none() || request.no_cache || !(1..tree::longest_range(expr)).contains(&split_ns) {
            return Ok(None);
        }
        let time = task.start;
        let distribution = self.distribution(task).await?;
        let divide = move || {
            let leaves = distribution.leaves().iter().map(|leaf| Pieces::of(leaf, time.0, split_ns));
            Ok((leaves.collect::<Option<Vec<_>>>(), distribution))
        };
        let (leaves, distribution) = self.work(divide).await?;
        let Some(leaves) = leaves.filter(|leaves| leaves.iter().any(|pieces| pieces.intervals.is_some())) else {
            return Ok(None);
        };

        // The series limit applies to the query's result, not to its pieces.
        let unlimited = &RequestContext { wants_largest: true, ..request.clone() };
        let mut results = Vec::with_capacity(leaves.len());
        match try_join_all(leaves.iter().map(|pieces| self.run_pieces(unlimited, pieces))).await {
            // Every series takes memory for each interval, so the whole range may yet fit.
            Err(error) if error.is_memory_limit() => return Ok(None),
            computed => {
                for (outcomes, cost) in computed? {
                    stats.merge(&cost);
                    results.push(outcomes);
                }
            }
        }

        let max_series = if request.series_max() == 0 { usize::MAX } else { request.series_max() as usize };
        let params = MetricParams { start: time, end: time, step_ns: 0, max_series };
        let combine = move || {
            let mut merged = Vec::with_capacity(leaves.len());
            for (leaf, (pieces, outcomes)) in leaves.iter().zip(results).enumerate() {
                let samples = pieces.gather(outcomes, time.as_millis());
                merged.push(distribution.merge(leaf, &params, vec![samples])?.ok_or_else(unexpected_outcome)?);
            }
            Ok(Some(shards::outcome(distribution.combine(&params, merged)?)))
        };
        self.work(combine).await
    }

    async fn run_pieces(&self, request: &RequestContext, pieces: &Pieces) -> Result<Computed, QueryError> {
        let intervals = try_join_all(pieces.intervals.iter().map(|task| self.run_intervals(request, task)));
        let ends = try_join_all(pieces.ends.iter().map(|task| self.run_piece(request, task.clone())));
        let (intervals, ends) = futures::try_join!(intervals, ends)?;
        let mut all = Computed::default();
        for (outcomes, cost) in intervals.into_iter().chain(ends.into_iter().map(|(end, cost)| (vec![end], cost))) {
            all.0.extend(outcomes);
            all.1.merge(&cost);
        }
        Ok(all)
    }

    /// Takes the steps of `task` from the cache, and computes and stores those that it lacks.
    async fn run_intervals(&self, request: &RequestContext, task: &MetricTask) -> Result<Computed, QueryError> {
        let step_ns = task.step_ns;
        let steps = StepSplit { start_ns: task.start.0, end_ns: task.end.0 };
        // A range query must not find these entries, because they may exceed its series limit.
        let hash = QueryHash::of(&format!("pieces of {}", request.scope.cached_as(&task.query)));
        let query = CachedQuery { hash, step_ns, interval_ns: step_ns, reach: (step_ns, 0) };
        let bases = Arc::new(Mutex::new(Bases::default()));
        let request = &RequestContext { bases: Some(bases.clone()), ..request.clone() };
        let mut stats = Stats::default();
        let splits = split::step_splits(steps, step_ns, step_ns, step_ns);
        let mut parts = self.look_up(request, query, splits, &mut stats).await?;

        let gaps = split::joined(parts.iter().flat_map(|part| part.gaps.iter().copied()), step_ns);
        let runs = gaps.iter().filter_map(|run| run.first().zip(run.last()));
        let runs: Vec<_> =
            runs.map(|(first, last)| StepSplit { start_ns: first.start_ns, end_ns: last.end_ns }).collect();
        let tasks = runs.iter().map(|run| MetricTask::new(task.query.clone(), run.start_ns, run.end_ns, step_ns));
        let tasks: Vec<_> = tasks.collect();
        let computed = try_join_all(tasks.into_iter().map(|task| self.run_piece(request, task))).await?;
        computed.iter().for_each(|(_, cost)| stats.merge(cost));

        let store = move || {
            let cached = parts.iter_mut().flat_map(|part| std::mem::take(&mut part.cached));
            let mut outcomes: Vec<_> = cached.map(|extent| extent.result).collect();
            for (run, (outcome, _)) in runs.into_iter().zip(computed) {
                parts.iter_mut().for_each(|part| part.store(run, &outcome, step_ns));
                outcomes.push(outcome);
            }
            let bases = bases.lock();
            let entries: Vec<_> = parts.into_iter().filter_map(|part| part.into_entry(&bases)).collect();
            Ok((outcomes, entries))
        };
        let (outcomes, entries) = self.work(store).await?;
        self.put_entries(entries, &mut stats).await;
        Ok((outcomes, stats))
    }

    async fn run_piece(
        &self,
        request: &RequestContext,
        task: MetricTask,
    ) -> Result<(pb::MetricOutcome, Stats), QueryError> {
        let mut stats = Stats::default();
        let task = MetricTask { bytes_max: request.task_bytes_max(), ..task };
        let outcome = self.run_sharded(request, task, None, &mut stats).await?;
        Ok((outcome, stats))
    }
}
