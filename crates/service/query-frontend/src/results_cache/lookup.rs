//! Finds the cached results of a query that are still valid.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use skald_cache::Cache;
use skald_logql::{MetricExpr, reads_clock, syntax::ast::Stage};
use skald_model::TimeSet;
use skald_server::query_text;
use skald_wire::{pb, task::FreshnessTask};

use super::{
    ResultsCache,
    extents::{Extent, Extents, cut},
    keys::{QueryHash, key},
    reach::Reach,
    validity::{ReadStates, Revalidation, Validators},
};
use crate::{
    dispatch::split::{self, StepSplit},
    error::QueryError,
    merge::Stats,
    request::RequestContext,
};

/// A rule waits this long for validators and entries, which may need services that its lines do not.
const RULE_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Other queries wait for one in this many of their remaining seconds.
const LOOKUP_TIME_DIVISOR: u32 = 4;

/// A query with more splits keeps several in one entry. Finding each would cost more than computing a quiet one.
const ENTRIES_MAX: usize = 512;

/// Number of steps longer than a day that one task may take.
const JOINED_LONG_STEPS: i64 = 32;

/// The properties of a query that its cache entries depend on.
#[derive(Clone)]
pub(crate) struct CachedQuery {
    pub(crate) hash: QueryHash,
    pub(crate) step_ns: i64,
    /// The length of splits. With 0, nothing is cached.
    pub(crate) interval_ns: i64,
    pub(crate) reach: Reach,
    /// True if a few missing steps are put together from [partial aggregates](super::partials).
    pub(crate) has_partials: bool,
}

/// Cache state of one split.
pub(crate) struct CachedSplit {
    /// The entry, if it is to be written.
    entry: Option<Entry>,
    pub(crate) cached: Vec<Extent>,
    /// Steps to compute.
    pub(crate) gaps: Vec<StepSplit>,
    /// See [`Revalidation::by_arrivals`].
    pub(crate) by_arrivals: TimeSet,
}

struct Entry {
    key: String,
    extents: Extents,
    /// The times that its steps may read.
    times: TimeSet,
    /// The times that the gaps read.
    computed: TimeSet,
}

/// Returns the context in which `expr` runs. It bypasses the cache if the result depends on the current time.
pub(crate) async fn context_for_cache(
    cache: &ResultsCache,
    request: &RequestContext,
    expr: &MetricExpr,
) -> Result<RequestContext, QueryError> {
    let mut request = request.clone();
    let stages = format_stages(expr);
    if !stages.is_empty() && cache.store_for(&request).is_some() {
        request.no_cache = cache.dispatcher.work(move || Ok(stages.iter().any(reads_clock))).await?;
    }
    Ok(request)
}

/// Looks up all splits. Call this before computing, so that rows which arrive in between only invalidate results.
pub(crate) async fn look_up(
    cache: &ResultsCache,
    request: &RequestContext,
    query: &CachedQuery,
    splits: Vec<StepSplit>,
    stats: &mut Stats,
) -> Vec<CachedSplit> {
    if let Some(store) = cache.store_for(request) {
        let timeout = lookup_timeout(request);
        let lookup = tokio::time::timeout(timeout, try_look_up(cache, request, store, query, splits.clone(), stats));
        match lookup.await.unwrap_or_else(|_| Err(QueryError::timed_out())) {
            Ok(found) => {
                request.omissions.cover(&query.reach.times_of(splits));
                return found;
            }
            // Validators span whole intervals, so the query itself may not meet what failed them.
            Err(error) => {
                tracing::debug!(request_id = %request.id, error = query_text(&error), "query runs without the results cache")
            }
        }
    }
    splits.into_iter().map(CachedSplit::uncached).collect()
}

/// Returns the time after which a request gives up its lookup.
pub(super) fn lookup_timeout(request: &RequestContext) -> Duration {
    match request.caller.has_ruler_token {
        true => RULE_LOOKUP_TIMEOUT,
        false => request.deadline.saturating_duration_since(Instant::now()) / LOOKUP_TIME_DIVISOR,
    }
}

async fn try_look_up(
    cache: &ResultsCache,
    request: &RequestContext,
    store: &dyn Cache,
    query: &CachedQuery,
    splits: Vec<StepSplit>,
    stats: &mut Stats,
) -> Result<Vec<CachedSplit>, QueryError> {
    let split_ns = query.interval_ns;
    let (query, splits) = query.with_few_entries(splits);
    let query = &query;
    let runs = query.joined(splits).into_iter().map(|run| validators_of_splits(cache, request, query, run));
    let mut runs = stream::iter(runs).buffered(request.parallelism);
    let mut with_validators = Vec::new();
    while let Some((run, cost)) = runs.try_next().await? {
        stats.merge(&cost);
        with_validators.extend(run);
    }
    let lookups = with_validators
        .into_iter()
        .map(|(split, validators)| look_up_split(cache, request, store, query, split, validators));
    let mut lookups = stream::iter(lookups).buffered(request.parallelism);
    let mut all = Vec::new();
    while let Some((mut found, cost)) = lookups.try_next().await? {
        stats.merge(&cost);
        let counter = if found.gaps.is_empty() {
            &cache.dispatcher.metrics.cache_hits
        } else {
            &cache.dispatcher.metrics.cache_misses
        };
        counter.inc();
        // Tasks are divided by splits, however long the entries are.
        found.gaps = found.gaps.iter().flat_map(|&gap| split::step_splits(gap, query.step_ns, split_ns, 0)).collect();
        all.push(found);
    }
    Ok(all)
}

/// Stores the keys and values of [`CachedSplit::into_entry`].
pub(crate) async fn put_entries(cache: &ResultsCache, entries: Vec<(String, Bytes)>, stats: &mut Stats) {
    let Some(store) = &cache.store else { return };
    stats.cache_stored += entries.len() as u64;
    for (key, value) in entries {
        store.put(&key, value).await;
    }
}

/// Gets the validators of consecutive splits at once, or day by day if the tenant has too many sections for that.
async fn validators_of_splits(
    cache: &ResultsCache,
    request: &RequestContext,
    query: &CachedQuery,
    splits: Vec<StepSplit>,
) -> Result<(Vec<(StepSplit, Option<Validators>)>, Stats), QueryError> {
    let mut stats = Stats::default();
    let days = split::joined_up_to(splits.clone(), query.step_ns, split::DAY_NS);
    let (mut with_validators, cost) = fetch_validators(cache, request, query, splits).await?;
    stats.merge(&cost);
    if days.len() > 1 && with_validators.iter().all(|(_, validators)| validators.is_none()) {
        with_validators.clear();
        for (day, cost) in
            try_join_all(days.into_iter().map(|day| fetch_validators(cache, request, query, day))).await?
        {
            stats.merge(&cost);
            with_validators.extend(day);
        }
    }
    Ok((with_validators, stats))
}

/// Gets the validators of consecutive splits, with one task for each time range that they read. There are none if an
/// object there is lost.
async fn fetch_validators(
    cache: &ResultsCache,
    request: &RequestContext,
    query: &CachedQuery,
    splits: Vec<StepSplit>,
) -> Result<(Vec<(StepSplit, Option<Validators>)>, Stats), QueryError> {
    let Some((&first, &last)) = splits.first().zip(splits.last()) else { return Ok(Default::default()) };
    let all = StepSplit { start_ns: query.interval_of(first).start_ns, end_ns: query.interval_of(last).end_ns };
    let ranges = query.reach.times_of([all]);
    let times: Vec<TimeSet> = splits.iter().map(|&split| query.times_of(split)).collect();
    // A query that the cache can answer waits for no other.
    let request = &request.without_ticket();
    let mut tasks = Vec::new();
    for &(from, to) in ranges.ranges() {
        let within = times.iter().flat_map(TimeSet::ranges).filter(|read| from <= read.0 && read.1 <= to);
        tasks.push(cache.dispatcher.run(request, FreshnessTask::of_parts(within.copied().collect())));
    }
    let (outcomes, costs): (Vec<_>, Vec<_>) = try_join_all(tasks).await?.into_iter().unzip();
    let mut stats = Stats::default();
    costs.iter().for_each(|cost| stats.add(cost));
    let has_validators = splits.len() == 1 || outcomes.iter().flatten().all(|outcome| outcome.stamps.is_some());
    let validators = Validators::of(&outcomes);
    let validators = times.iter().map(|times| has_validators.then(|| validators.within(times)));
    Ok((splits.into_iter().zip(validators).collect(), stats))
}

/// Looks up one split. Without `validators`, it gets a freshness task of its own.
async fn look_up_split(
    cache: &ResultsCache,
    request: &RequestContext,
    store: &dyn Cache,
    query: &CachedQuery,
    split: StepSplit,
    mut validators: Option<Validators>,
) -> Result<(CachedSplit, Stats), QueryError> {
    let mut stats = Stats::default();
    if validators.is_none() {
        let (mut alone, cost) = fetch_validators(cache, request, query, vec![split]).await?;
        stats.merge(&cost);
        validators = alone.pop().and_then(|(_, validators)| validators);
    }
    let Some(validators) = validators.filter(|validators| !validators.is_empty()) else {
        return Ok((CachedSplit::uncached(split), stats));
    };
    let key = key(&request.scope.sources()[0].tenant, query.hash, query.step_ns, query.interval_ns, split);
    let stored = store.get(&key).await.unwrap_or_default();
    let bytes = stored.len();
    let now_ns = cache.clock.now_ns();
    let query = query.clone();
    let decode = move || Ok(CachedSplit::of(key, &stored, &query, split, validators, now_ns));
    let found = cache.dispatcher.work_on(bytes, decode).await?;
    stats.cache_requested = 1;
    stats.cache_found = u64::from(!found.cached.is_empty());
    Ok((found, stats))
}

impl CachedQuery {
    /// Doubles the length of consecutive `splits` until they are few enough to have an entry each.
    fn with_few_entries(&self, mut splits: Vec<StepSplit>) -> (Self, Vec<StepSplit>) {
        let mut interval_ns = self.interval_ns;
        while splits.len() > ENTRIES_MAX {
            let steps = StepSplit { start_ns: splits[0].start_ns, end_ns: splits[splits.len() - 1].end_ns };
            interval_ns = interval_ns.saturating_mul(2);
            splits = split::step_splits(steps, self.step_ns, interval_ns, 0);
        }
        (Self { interval_ns, ..self.clone() }, splits)
    }

    /// Like [`split::joined`], but the long partial aggregates of a range of years do not take a task each.
    pub(super) fn joined(&self, splits: impl IntoIterator<Item = StepSplit>) -> Vec<Vec<StepSplit>> {
        match self.step_ns > split::DAY_NS && self.step_ns == self.interval_ns {
            true => split::joined_up_to(splits, self.step_ns, self.step_ns.saturating_mul(JOINED_LONG_STEPS)),
            false => split::joined(splits, self.step_ns),
        }
    }

    /// Returns all steps that share the cache entry of `split`.
    fn interval_of(&self, split: StepSplit) -> StepSplit {
        let whole_steps = |length_ns: i64| length_ns - length_ns % self.step_ns;
        let elapsed_ns = split.start_ns.rem_euclid(self.interval_ns);
        StepSplit {
            start_ns: split.start_ns.saturating_sub(whole_steps(elapsed_ns)),
            end_ns: split.start_ns.saturating_add(whole_steps(self.interval_ns - 1 - elapsed_ns)),
        }
    }

    /// Returns the times that the cache entry of `split` depends on.
    fn times_of(&self, split: StepSplit) -> TimeSet {
        self.reach.times_of([self.interval_of(split)])
    }
}

impl CachedSplit {
    fn uncached(split: StepSplit) -> Self {
        Self { entry: None, cached: Vec::new(), gaps: vec![split], by_arrivals: TimeSet::new() }
    }

    fn of(
        key: String,
        stored: &Bytes,
        query: &CachedQuery,
        split: StepSplit,
        validators: Validators,
        now_ns: i64,
    ) -> Self {
        let mut extents = Extents::decode(stored);
        let Revalidation { has_changed, by_arrivals } = extents.revalidate(&validators, &query.reach, query.step_ns);
        let (cached, gaps) = extents.lookup(split, query.step_ns);
        if gaps.is_empty() && (!has_changed || extents.is_old(now_ns)) {
            return Self { entry: None, cached, gaps, by_arrivals };
        }
        let (cached, gaps) =
            if extents.restart_if_old(validators, now_ns) { (Vec::new(), vec![split]) } else { (cached, gaps) };
        let computed = query.reach.times_of(gaps.iter().copied());
        Self { entry: Some(Entry { key, extents, times: query.times_of(split), computed }), cached, gaps, by_arrivals }
    }

    /// Adds the gaps that `result` fills to the cache entry. `result` covers `steps`.
    pub(crate) fn store(&mut self, steps: StepSplit, result: &pb::MetricOutcome, step_ns: i64) {
        let Some(Entry { extents, .. }) = &mut self.entry else { return };
        let covered = self.gaps.iter().filter(|gap| steps.start_ns <= gap.start_ns && gap.end_ns <= steps.end_ns);
        for &gap in covered {
            extents.insert(Extent { steps: gap, result: cut(result, gap) }, step_ns);
        }
    }

    pub(crate) fn has_entry(&self) -> bool {
        self.entry.is_some()
    }

    /// Returns the key and value to write to the cache, if any.
    pub(crate) fn into_entry(self, read_states: &ReadStates) -> Option<(String, Bytes)> {
        let mut entry =
            self.entry.filter(|entry| entry.times.ranges().iter().all(|&times| read_states.agree_on(times)))?;
        entry.extents.drop_sums(&entry.computed.intersection(&read_states.unsummed));
        Some((entry.key, entry.extents.encode()))
    }
}

/// Returns the stages of a metric query that may have templates.
fn format_stages(expr: &MetricExpr) -> Vec<Stage> {
    let mut stages = Vec::new();
    expr.for_each_range(&mut |aggregation| stages.extend(&aggregation.range.selector.stages));
    stages.into_iter().filter(|stage| matches!(stage, Stage::LineFormat(_) | Stage::LabelFormat(_))).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewriting_an_entry_does_not_renew_its_results() {
        const MINUTE_NS: i64 = 60_000_000_000;
        let query = CachedQuery {
            hash: QueryHash::of("q"),
            step_ns: 1,
            interval_ns: 100,
            reach: Reach::of_ranges(&[(1, 0)]),
            has_partials: false,
        };
        let validators =
            vec![pb::Stamp { from_ns: -100, to_ns: 100, fingerprint: 7, is_sum: false, has_arrivals: Some(false) }];
        let outcomes =
            [vec![pb::FreshnessOutcome { stamps: Some(pb::Stamps { stamps: validators }), ..Default::default() }]];
        let mut stored = Bytes::new();
        // The minute of a query, its last step, and the first step that it computes.
        for (minute, end_ns, computed_from) in
            [(0, 1, Some(0)), (60, 2, Some(2)), (119, 3, Some(3)), (120, 4, Some(0)), (121, 5, Some(5)), (900, 5, None)]
        {
            let split = StepSplit { start_ns: 0, end_ns };
            let validators = Validators::of(&outcomes).within(&query.times_of(split));
            let mut found = CachedSplit::of(String::new(), &stored, &query, split, validators, minute * MINUTE_NS);
            assert_eq!(found.gaps.first().map(|gap| gap.start_ns), computed_from, "minute {minute}");
            assert_eq!(found.entry.is_some(), computed_from.is_some(), "minute {minute}");
            found.store(split, &pb::MetricOutcome::default(), query.step_ns);
            stored = found.entry.map_or(stored, |entry| entry.extents.encode());
        }
    }
}
