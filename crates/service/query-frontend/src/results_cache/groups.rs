//! Results that the requests of a [`QueryGroup`] share: the values of inner queries, and the lines of a ranking.
//!
//! The first request of a group always computes the result, so each refresh of a dashboard sees new lines. A later request
//! takes that result while it is recent, no delete request has come or gone, and the rows of the request's own day are
//! unchanged. The other days are not validated: today's rows change all the time, and the days of a ranking fit together
//! only if they come from one result.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_cache::Cache;
use skald_model::{
    Direction, TimeRange, TimeSet,
    varint::{self, Reader},
};
use skald_server::query_text;
use skald_wire::task::FreshnessTask;

use super::{
    ResultsCache,
    keys::group_key,
    lookup::{lookup_timeout, put_entries},
    validity::{ReadStates, Validators},
};
use crate::{
    dispatch::split::{self, DAY_NS},
    error::QueryError,
    merge::Stats,
    request::{QueryGroup, RequestContext},
};

/// Age at which a result is computed again.
const AGE_MAX: Duration = Duration::from_mins(1);

/// Each day has a task for its validators. A range of more days than this has tasks of several days.
const VALIDATOR_TASKS_MAX: i64 = 64;

/// The place of one result of a group in the cache.
pub(crate) struct GroupEntry<'a> {
    cache: &'a ResultsCache,
    request: &'a RequestContext,
    /// `None` if the request does without the cache.
    store: Option<&'a dyn Cache>,
    key: String,
    is_first: bool,
    /// The times that the result reads, divided into those of single tasks for validators.
    parts: Vec<TimeRange>,
}

/// A result of a group.
pub(crate) struct GroupResult {
    /// Those of the query itself. Omissions are never cached.
    pub(crate) warnings: Vec<String>,
    pub(crate) encoded: Bytes,
}

/// The state of the rows before a result is computed or taken.
pub(crate) struct Observation {
    /// The context in which to compute the result. Its tasks report the states that they read.
    pub(crate) request: RequestContext,
    read_states: Arc<Mutex<ReadStates>>,
    validators: Validators,
}

/// The value of an entry.
struct Stored {
    computed_ns: i64,
    /// See [`ReadStates::deletions`].
    deletions: u64,
    validators: Validators,
    result: GroupResult,
}

impl<'a> GroupEntry<'a> {
    /// Returns the entry for a result that reads `times`. `subject` has all else that the result depends on, apart from the
    /// request's tenants, selectors and limits.
    pub(crate) fn new(
        cache: &'a ResultsCache,
        request: &'a RequestContext,
        group: &QueryGroup,
        subject: &str,
        times: &TimeSet,
    ) -> Self {
        let mut parts = Vec::new();
        for &(from, to) in times.ranges() {
            let days = 1 + to.0.saturating_sub(from.0) / DAY_NS / VALIDATOR_TASKS_MAX;
            parts.extend(split::log_splits((from, to), days * DAY_NS, Direction::Forward));
        }
        let key = group_key(request, group, subject);
        Self { cache, request, store: cache.store_for(request), key, is_first: group.is_first, parts }
    }

    /// Returns the result, if a request that reads `own_times` may take it.
    pub(crate) async fn get(&self, own_times: &TimeSet, stats: &mut Stats) -> Option<GroupResult> {
        if self.is_first {
            return None;
        }
        let store = self.store?;
        stats.cache_requested += 1;
        let found = store.get_many(std::slice::from_ref(&self.key)).await.pop()??.value;
        let decoding = self.cache.dispatcher.work_on(found.len(), move || Ok(Stored::decode(&found)));
        let Stored { computed_ns, deletions, mut validators, result } = decoding.await.ok()??;
        if Duration::from_nanos(self.cache.clock.now_ns().abs_diff(computed_ns)) > AGE_MAX {
            return None;
        }
        let own_parts = self.parts.iter().copied().filter(|&part| own_times.overlaps(part)).collect();
        let now = self.observe(own_parts, stats).await?;
        let mut is_unchanged = false;
        validators.revalidate(&now.validators, |unchanged| {
            is_unchanged = own_times.without(unchanged).is_empty();
            unchanged.clone()
        });
        if !is_unchanged || now.read_states.lock().deletions() != Some(deletions) {
            return None;
        }
        self.request.omissions.cover(own_times);
        stats.cache_found += 1;
        Some(result)
    }

    /// Call this before computing, so that rows which arrive in between only invalidate the result. Returns `None` if the
    /// result cannot be stored.
    pub(crate) async fn begin(&self, stats: &mut Stats) -> Option<Observation> {
        self.store?;
        self.observe(self.parts.clone(), stats).await
    }

    /// Stores a result that was computed in the context of `before`.
    pub(crate) async fn put(
        &self,
        before: Observation,
        result: GroupResult,
        stats: &mut Stats,
    ) -> Result<(), QueryError> {
        let (parts, computed_ns) = (self.parts.clone(), self.cache.clock.now_ns());
        let encode = move || {
            let read_states = before.read_states.lock();
            let agreed = TimeSet::union(parts.into_iter().filter(|&part| read_states.agree_on(part)));
            let mut validators = before.validators.within(&agreed);
            validators.drop_sums(&read_states.unsummed);
            Ok(read_states.deletions().map(|deletions| Stored { computed_ns, deletions, validators, result }.encode()))
        };
        if let Some(value) = self.cache.dispatcher.work(encode).await? {
            put_entries(self.cache, vec![(self.key.clone(), value)], stats).await;
        }
        Ok(())
    }

    /// Gets the validators of `parts`. If that fails, the query goes on without the cache.
    async fn observe(&self, parts: Vec<TimeRange>, stats: &mut Stats) -> Option<Observation> {
        let read_states = Arc::new(Mutex::new(ReadStates::default()));
        let mut request = self.request.clone();
        request.read_states.push(read_states.clone());
        let fetching = tokio::time::timeout(lookup_timeout(&request), self.validators(&request, parts, stats));
        match fetching.await.unwrap_or_else(|_| Err(QueryError::timed_out())) {
            Ok(validators) => Some(Observation { request, read_states, validators }),
            Err(error) => {
                tracing::debug!(request_id = %request.id, error = query_text(&error), "query runs without the results cache");
                None
            }
        }
    }

    async fn validators(
        &self,
        request: &RequestContext,
        parts: Vec<TimeRange>,
        stats: &mut Stats,
    ) -> Result<Validators, QueryError> {
        let request = &request.without_ticket();
        let tasks =
            parts.into_iter().map(|part| self.cache.dispatcher.run(request, FreshnessTask::of_parts(vec![part])));
        let mut running = stream::iter(tasks).buffered(request.parallelism);
        let mut outcomes = Vec::new();
        while let Some((outcome, cost)) = running.try_next().await? {
            stats.add(&cost);
            outcomes.push(outcome);
        }
        Ok(Validators::of(&outcomes))
    }
}

impl Stored {
    fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        varint::put_i64(&mut out, self.computed_ns);
        varint::put_u64(&mut out, self.deletions);
        self.validators.encode(&mut out);
        varint::put_u64(&mut out, self.result.warnings.len() as u64);
        self.result.warnings.iter().for_each(|warning| varint::put_bytes(&mut out, warning.as_bytes()));
        varint::put_bytes(&mut out, &self.result.encoded);
        out.into()
    }

    fn decode(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let (computed_ns, deletions) = (reader.i64()?, reader.u64()?);
        let validators = Validators::decode(&mut reader)?;
        let warnings = (0..reader.count()?).map(|_| reader.str().map(str::to_owned)).collect::<Option<_>>()?;
        let result = GroupResult { warnings, encoded: bytes.slice_ref(reader.bytes()?) };
        Some(Self { computed_ns, deletions, validators, result })
    }
}
