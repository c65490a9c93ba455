//! The results cache for metric queries. A cached result is used only while it cannot have changed.
//!
//! An entry holds the results of one split of a query ([`extents`]), with cache validators for the times that they read
//! ([`reach`]). A query with very many splits keeps several in one entry. [`groups`] keeps what the days of
//! one query of Grafana share, for a minute and by a rule of its own.
//!
//! # Reading path
//!
//! The refresh of a dashboard.
//!
//! 1. [`crate::results_cache::partials`]: `step_from_partials()` turns a long range into partial aggregates, which are
//!    the steps of short ranges.
//! 2. [`crate::results_cache::lookup`]: `look_up()` gets new validators before anything is computed.
//! 3. `crates/service/querier/src/snapshot/read/validators/sums.rs`: `add_up()` makes them of the sums of sections and
//!    ingesters.
//! 4. [`crate::results_cache::validity`]: `revalidate()` is the one rule by which cached steps stay valid.
//! 5. [`crate::results_cache`]: `cached_steps()` computes the other steps, those of adjacent splits together, and
//!    writes the entries.

mod extents;
mod groups;
mod keys;
mod lookup;
mod partials;
mod reach;
mod validity;

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_cache::Cache;
use skald_runtime::Clock;
use skald_wire::task::MetricTask;

pub use extents::RESULT_REWRITE_AGE_MAX;
pub(crate) use groups::{GroupEntry, GroupResult};
pub(crate) use keys::QueryHash;
pub(crate) use lookup::{CachedQuery, context_for_cache};
pub(crate) use partials::{Granularity, may_have_partials, step_from_partials};
pub(crate) use reach::Reach;

use crate::{
    dispatch::{Dispatcher, StepResults, TaskOutput, compute_steps, split::StepSplit},
    error::QueryError,
    merge::{MetricMerge, Stats},
    request::RequestContext,
};
use extents::Extent;
use lookup::{look_up, put_entries};
use partials::steps_from_partials;
use validity::ReadStates;

/// The results cache, with the means to compute what it lacks.
pub(crate) struct ResultsCache {
    /// `None` disables caching.
    pub(crate) store: Option<Arc<dyn Cache>>,
    pub(crate) dispatcher: Arc<Dispatcher>,
    /// The wall clock, which dates cached results.
    pub(crate) clock: Clock,
}

impl ResultsCache {
    /// Returns the store of entries, unless the request does without.
    fn store_for(&self, request: &RequestContext) -> Option<&dyn Cache> {
        self.store.as_deref().filter(|_| request.limits.split_queries_by_interval.as_nanos() > 0 && !request.no_cache)
    }
}

/// Returns the results of `task` for the steps of `splits`. It computes and stores those that the cache lacks.
pub(crate) async fn cached_steps(
    cache: &ResultsCache,
    request: &RequestContext,
    task: &MetricTask,
    query: CachedQuery,
    splits: Vec<StepSplit>,
    stats: &mut Stats,
) -> Result<MetricMerge, QueryError> {
    let read_states = Arc::new(Mutex::new(ReadStates::default()));
    let of_graphs = &request.read_states;
    let mut request = request.clone();
    request.read_states.push(read_states.clone());
    let mut splits = look_up(cache, &request, &query, splits, stats).await;
    // Cached partial aggregates go into a step that is stored under the validators of its graph.
    for graph in of_graphs {
        graph.lock().add_unsummed(splits.iter().flat_map(|split| split.by_arrivals.ranges()).copied().collect());
    }

    let cached: Vec<Extent> = splits.iter_mut().flat_map(|split| std::mem::take(&mut split.cached)).collect();
    let is_refresh = !cached.is_empty();
    let bytes = cached.iter().map(|extent| extent.result.memory_bytes()).sum();
    let mut merge = MetricMerge::new(request.series_max());
    let add = move || {
        cached.into_iter().try_for_each(|extent| merge.add(extent.result))?;
        Ok(merge)
    };
    let mut merge = cache.dispatcher.work_on(bytes, add).await?;
    request.memory.charge(bytes)?;

    let gaps = query.joined(splits.iter().flat_map(|split| split.gaps.iter().copied()));
    let fill = |gaps| fill_gaps(cache, &request, task, gaps, is_refresh && query.has_partials);
    let mut computed = stream::iter(gaps.into_iter().map(fill)).buffered(request.parallelism);
    while let Some((results, cost)) = computed.try_next().await? {
        stats.merge(&cost);
        let store = move || {
            for (steps, result) in results {
                splits.iter_mut().for_each(|split| split.store(steps, &result, query.step_ns));
                merge.add(result)?;
            }
            Ok((splits, merge))
        };
        (splits, merge) = cache.dispatcher.work(store).await?;
    }
    drop(computed);

    splits.retain(|split| split.has_entry());
    if !splits.is_empty() {
        let encode = move || {
            let read_states = read_states.lock();
            Ok(splits.into_iter().filter_map(|split| split.into_entry(&read_states)).collect())
        };
        put_entries(cache, cache.dispatcher.work(encode).await?, stats).await;
    }
    Ok(merge)
}

/// Computes consecutive `gaps`.
async fn fill_gaps(
    cache: &ResultsCache,
    request: &RequestContext,
    task: &MetricTask,
    gaps: Vec<StepSplit>,
    tries_partials: bool,
) -> Result<(StepResults, Stats), QueryError> {
    if tries_partials && let Some((first, last)) = gaps.first().zip(gaps.last()) {
        let steps = StepSplit { start_ns: first.start_ns, end_ns: last.end_ns };
        let mut stats = Stats::default();
        if let Some(result) = steps_from_partials(cache, request, task, steps, &mut stats).await? {
            return Ok((vec![(steps, result)], stats));
        }
    }
    compute_steps(&cache.dispatcher, request, task.clone(), gaps).await
}
