//! Metric range queries, served from the results cache where possible.
//!
//! The cache has one entry per split. Gaps in adjacent splits are computed by one task, because every task queries the
//! ingesters and reads the indexes again.

use std::{num::NonZeroU64, sync::Arc, time::Instant};

use futures::{StreamExt, TryStreamExt, stream};
use skald_cache::Cache;
use skald_logql::MetricExpr;
use skald_model::Timestamp;
use skald_wire::{
    pb,
    task::{FreshnessTask, MetricTask},
};

use crate::{
    cache::{self, Extent, Extents, QueryHash},
    context::RequestContext,
    engine::Engine,
    error::QueryError,
    largest,
    merge::{MetricMerge, Order, Series},
    output::Limited,
    request::RangeRequest,
    split::{self, StepSplit},
    stats::Stats,
    tree,
};

/// Read limit of a task that combines several splits, about ten milliseconds of one querier. Larger work is spread over
/// several tasks.
const COMBINED_BYTES_MAX: NonZeroU64 = NonZeroU64::new(32 << 20).expect("not zero");

/// Cache state of one split, before anything is computed.
struct CachedSplit {
    /// Cache entry to update; `None` if the results may change without changing the fingerprint.
    entry: Option<Entry>,
    cached: Vec<Extent>,
    /// Steps to compute.
    gaps: Vec<StepSplit>,
}

/// A split's entry in the cache.
struct Entry {
    key: String,
    /// Fingerprint of all rows that the split reads.
    fingerprint: u64,
    extents: Extents,
}

impl Engine {
    /// Runs a metric range query.
    pub(crate) async fn metric_range(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &MetricExpr,
    ) -> Result<(Vec<Series>, Stats), QueryError> {
        let started = Instant::now();
        self.check_size(request, tree::metric_selections(expr, range.start_ns, range.end_ns)).await?;
        let interval_ns = request.limits.split_queries_by_interval.as_nanos();
        let longest_ns = tree::longest_range(expr);
        let (steps, interval_ns) = if interval_ns > 0 {
            let steps = split::align(range.start_ns, range.end_ns, range.step_ns, self.align_with_step);
            (steps, interval_ns.max(longest_ns))
        } else {
            (StepSplit { start_ns: range.start_ns, end_ns: range.end_ns }, 0)
        };
        let splits = split::step_splits(steps, range.step_ns, interval_ns, longest_ns);
        let mut stats = Stats { splits: splits.len() as u64, ..Stats::default() };
        self.metrics.partitions.inc_by(stats.splits);
        let query = QueryHash::of(&request.scope.cached_as(&range.query));
        let lookup = |split| self.look_up(request, (query, range.step_ns), expr, interval_ns, split);
        let mut lookups = stream::iter(splits.into_iter().map(lookup)).buffered(request.parallelism);
        let mut parts = Vec::new();
        while let Some((part, cost)) = lookups.try_next().await? {
            stats.merge(&cost);
            parts.push(part);
        }
        drop(lookups);

        let cached: Vec<Extent> = parts.iter_mut().flat_map(|part| std::mem::take(&mut part.cached)).collect();
        let mut merge = MetricMerge::new(request.series_max());
        let add = move || {
            cached.into_iter().try_for_each(|extent| merge.add(extent.result))?;
            Ok(merge)
        };
        let mut merge = self.work(add).await?;
        let gaps = split::joined(parts.iter().flat_map(|part| part.gaps.iter().copied()), range.step_ns);
        let compute = |gaps| self.compute(request, range, gaps);
        let mut computed = stream::iter(gaps.into_iter().map(compute)).buffered(request.parallelism);
        while let Some((results, cost)) = computed.try_next().await? {
            stats.merge(&cost);
            let step_ns = range.step_ns;
            let store = move || {
                for (steps, result) in results {
                    parts.iter_mut().for_each(|part| part.store(steps, &result, step_ns));
                    merge.add(result)?;
                }
                Ok((parts, merge))
            };
            (parts, merge) = self.work(store).await?;
        }
        drop(computed);
        let context = request.clone();
        let finish = move || {
            let computed = parts.into_iter().filter(|part| !part.gaps.is_empty()).filter_map(|part| part.entry);
            let entries: Vec<_> = computed.map(|entry| (entry.key, entry.extents.encode())).collect();
            let mut series = merge.finish(Order::Text);
            let warning = largest::keep(&context, &mut series);
            Ok((series, entries, warning))
        };
        let (series, entries, warning) = self.work(finish).await?;
        stats.warnings.extend(warning);
        if let Some(cache) = &self.cache {
            stats.cache_stored += entries.len() as u64;
            for (key, value) in entries {
                cache.put(&key, value).await;
            }
        }
        stats.entries = series.len() as u64;
        self.close(&mut stats, started);
        Ok((series, stats))
    }

    /// Looks up the cached results of a split that are still valid.
    async fn look_up(
        &self,
        request: &RequestContext,
        (query, step_ns): (QueryHash, i64),
        expr: &MetricExpr,
        interval_ns: i64,
        split: StepSplit,
    ) -> Result<(CachedSplit, Stats), QueryError> {
        let mut stats = Stats::default();
        let uncached = CachedSplit { entry: None, cached: Vec::new(), gaps: vec![split] };
        let cache: Option<&Arc<dyn Cache>> = self.cache.as_ref().filter(|_| interval_ns > 0 && !request.no_cache);
        let Some(cache) = cache else { return Ok((uncached, stats)) };
        // Take the fingerprint before computing, so that a commit in between only invalidates the extent.
        let Some(fingerprint) = self.fingerprint(request, expr, interval_ns, split, &mut stats).await? else {
            self.metrics.cache_misses.inc();
            return Ok((uncached, stats));
        };
        stats.cache_requested = 1;
        let key = cache::key(&request.scope.sources()[0].tenant, query, step_ns, interval_ns, split);
        let (extents, cached, gaps) = match cache.get(&key).await {
            None => (Extents::default(), Vec::new(), vec![split]),
            Some(stored) => {
                let lookup = move || {
                    let mut extents = Extents::decode(&stored);
                    extents.retain_fresh(fingerprint);
                    let (cached, gaps) = extents.lookup(split, step_ns);
                    Ok((extents, cached, gaps))
                };
                self.work(lookup).await?
            }
        };
        stats.cache_found = u64::from(!cached.is_empty());
        let counter = if gaps.is_empty() { &self.metrics.cache_hits } else { &self.metrics.cache_misses };
        counter.inc();
        Ok((CachedSplit { entry: Some(Entry { key, fingerprint, extents }), cached, gaps }, stats))
    }

    /// Returns the fingerprint of all rows that a whole split interval reads, or `None` if they may change without it.
    async fn fingerprint(
        &self,
        request: &RequestContext,
        expr: &MetricExpr,
        interval_ns: i64,
        split: StepSplit,
        stats: &mut Stats,
    ) -> Result<Option<u64>, QueryError> {
        let (before, after) = tree::reach(expr);
        let cut_ns = split.start_ns.div_euclid(interval_ns).saturating_mul(interval_ns);
        let from_ns = cut_ns.saturating_sub(before);
        let to_ns = cut_ns.saturating_add(interval_ns).saturating_add(after);
        let task = FreshnessTask { from: Timestamp(from_ns), to: Timestamp(to_ns) };
        let (freshness, cost) = self.tasks.run(request, task).await?;
        stats.add(&cost);
        Ok((!freshness.rows_in_memory).then_some(freshness.fingerprint))
    }

    /// Computes consecutive gaps with one task. If that is too large or the request has several tenants, computes each
    /// gap separately.
    async fn compute(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        gaps: Vec<StepSplit>,
    ) -> Result<(Vec<(StepSplit, pb::MetricOutcome)>, Stats), QueryError> {
        let mut stats = Stats::default();
        let task = |steps: StepSplit| MetricTask::new(range.query.clone(), steps.start_ns, steps.end_ns, range.step_ns);
        if let [first, .., last] = gaps[..]
            && !request.scope.is_multi_tenant()
        {
            let all = StepSplit { start_ns: first.start_ns, end_ns: last.end_ns };
            let bytes_max = request.task_bytes_max().unwrap_or(COMBINED_BYTES_MAX).min(COMBINED_BYTES_MAX);
            let task = MetricTask { divisible: true, bytes_max: Some(bytes_max), ..task(all) };
            if let Limited::Complete(result) = self.metric_task_once(request, task, &mut stats).await? {
                return Ok((vec![(all, result)], stats));
            }
        }
        let each = gaps.into_iter().map(async |gap| {
            let mut stats = Stats::default();
            let result = self.metric_task(request, task(gap), &mut stats).await?;
            Ok::<_, QueryError>((gap, result, stats))
        });
        let mut each = stream::iter(each).buffered(request.parallelism);
        let mut results = Vec::new();
        while let Some((gap, result, cost)) = each.try_next().await? {
            stats.merge(&cost);
            results.push((gap, result));
        }
        Ok((results, stats))
    }
}

impl CachedSplit {
    /// Adds the gaps that `result` fills to the cache entry. `result` covers `steps`.
    fn store(&mut self, steps: StepSplit, result: &pb::MetricOutcome, step_ns: i64) {
        let Some(Entry { fingerprint, extents, .. }) = &mut self.entry else { return };
        let covered = self.gaps.iter().filter(|gap| steps.start_ns <= gap.start_ns && gap.end_ns <= steps.end_ns);
        for &gap in covered {
            extents.insert(Extent { steps: gap, fingerprint: *fingerprint, result: cache::cut(result, gap) }, step_ns);
        }
    }
}
