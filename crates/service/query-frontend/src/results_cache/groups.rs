//! Results that the requests of a [`QueryGroup`] share: the values of inner queries, and the lines of a ranking.
//!
//! The first request of a group always computes the result, so each refresh of a dashboard sees new lines. The days of a
//! ranking fit together only if they come from one result, so a later request takes it whatever lines have arrived since,
//! as the parts of any running query would. But it must return no line that has been hidden since: the result is valid only
//! under the same retention rules and pending delete requests. A request is pending for much longer than [`AGE_MAX`].

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::try_join_all;
use parking_lot::Mutex;
use skald_cache::Cache;
use skald_model::{
    TimeSet, time_range_ns,
    varint::{self, Reader},
};
use skald_server::query_text;
use skald_wire::task::FreshnessTask;

use super::{
    ResultsCache,
    keys::group_key,
    lookup::{lookup_timeout, put_entries},
    validity::ReadStates,
};
use crate::{
    error::QueryError,
    merge::Stats,
    request::{QueryGroup, RequestContext},
};

/// Age at which a result is computed again.
const AGE_MAX: Duration = Duration::from_mins(1);

/// The place of one result of a group in the cache.
pub(crate) struct GroupEntry<'a> {
    cache: &'a ResultsCache,
    request: &'a RequestContext,
    /// `None` if the request does without the cache.
    store: Option<&'a dyn Cache>,
    key: String,
    is_first: bool,
    /// The times that the request would read without its group.
    own_times: TimeSet,
}

/// A result of a group.
pub(crate) struct GroupResult {
    /// Those of the query itself. Omissions are never cached.
    pub(crate) warnings: Vec<String>,
    pub(crate) encoded: Bytes,
}

/// The read state before a result is computed or taken.
pub(crate) struct Observation {
    /// The context in which to compute the result. Its tasks report the states that they read.
    pub(crate) request: RequestContext,
    read_states: Arc<Mutex<ReadStates>>,
}

/// The value of an entry.
struct Stored {
    computed_ns: i64,
    /// See [`ReadStates::hiding`].
    hiding: u64,
    /// The earliest value of each of [`ReadStates::horizons_ns`].
    horizons_ns: Vec<i64>,
    result: GroupResult,
}

impl<'a> GroupEntry<'a> {
    /// Returns the entry for a result. `subject` has all that the result depends on, apart from the group's range and the
    /// request's tenants, selectors and limits.
    pub(crate) fn new(
        cache: &'a ResultsCache,
        request: &'a RequestContext,
        group: &QueryGroup,
        subject: &str,
        own_times: TimeSet,
    ) -> Self {
        let key = group_key(request, group, subject);
        Self { cache, request, store: cache.store_for(request), key, is_first: group.is_first, own_times }
    }

    /// Returns the result, and those of the request's own times at which lines may have expired since. The caller must not
    /// use a result that has lines of these times.
    pub(crate) async fn get(&self, stats: &mut Stats) -> Option<(GroupResult, TimeSet)> {
        if self.is_first {
            return None;
        }
        let store = self.store?;
        stats.cache_requested += 1;
        let found = store.get_many(std::slice::from_ref(&self.key)).await.pop()??.value;
        let decoding = self.cache.dispatcher.work_on(found.len(), move || Ok(Stored::decode(&found)));
        let Stored { computed_ns, hiding, horizons_ns, result } = decoding.await.ok()??;
        if Duration::from_nanos(self.cache.clock.now_ns().abs_diff(computed_ns)) > AGE_MAX {
            return None;
        }
        let now = self.observe(stats).await?;
        let now = now.read_states.lock();
        if now.hiding() != Some(hiding) {
            return None;
        }
        let moves = horizons_ns.into_iter().zip(now.horizons_ns());
        let expired = TimeSet::union(moves.map(|(then, (_, latest))| time_range_ns(then, latest)));
        self.request.omissions.cover(&self.own_times);
        stats.cache_found += 1;
        Some((result, expired.intersection(&self.own_times)))
    }

    /// Call this before computing. Returns `None` if the result cannot be stored.
    pub(crate) async fn begin(&self, stats: &mut Stats) -> Option<Observation> {
        self.store?;
        self.observe(stats).await
    }

    /// Stores a result that was computed in the context of `before`.
    pub(crate) async fn put(
        &self,
        before: Observation,
        result: GroupResult,
        stats: &mut Stats,
    ) -> Result<(), QueryError> {
        let computed_ns = self.cache.clock.now_ns();
        // A later request would not warn of these lines once the ingesters are back.
        let lacks_lines = self.request.omissions.lack_ingesters();
        let encode = move || {
            let read_states = before.read_states.lock();
            let horizons_ns = read_states.horizons_ns().map(|(earliest, _)| earliest).collect();
            Ok(match read_states.hiding() {
                Some(hiding) if !lacks_lines => Stored { computed_ns, hiding, horizons_ns, result }.encode(),
                // The result of the previous refresh must not stay.
                _ => Bytes::new(),
            })
        };
        let value = self.cache.dispatcher.work(encode).await?;
        put_entries(self.cache, vec![(self.key.clone(), value)], stats).await;
        Ok(())
    }

    /// Gets the read state of each tenant, and the omissions of the request's own times. If that fails, the query goes on
    /// without the cache.
    async fn observe(&self, stats: &mut Stats) -> Option<Observation> {
        let read_states = Arc::new(Mutex::new(ReadStates::default()));
        let mut request = self.request.clone();
        request.read_states.push(read_states.clone());
        let (dispatcher, unqueued) = (&self.cache.dispatcher, request.without_ticket());
        let tasks = self.own_times.ranges().iter().map(|&times| FreshnessTask::of_parts(vec![times]));
        let running = try_join_all(tasks.map(|task| dispatcher.run(&unqueued, task)));
        match tokio::time::timeout(lookup_timeout(&request), running)
            .await
            .unwrap_or_else(|_| Err(QueryError::timed_out()))
        {
            Ok(outcomes) => {
                outcomes.iter().for_each(|(_, cost)| stats.add(cost));
                Some(Observation { request, read_states })
            }
            Err(error) => {
                tracing::debug!(request_id = %request.id, error = query_text(&error), "query runs without the results cache");
                None
            }
        }
    }
}

impl Stored {
    fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        varint::put_i64(&mut out, self.computed_ns);
        varint::put_u64(&mut out, self.hiding);
        varint::put_u64(&mut out, self.horizons_ns.len() as u64);
        self.horizons_ns.iter().for_each(|&horizon| varint::put_i64(&mut out, horizon));
        varint::put_u64(&mut out, self.result.warnings.len() as u64);
        self.result.warnings.iter().for_each(|warning| varint::put_bytes(&mut out, warning.as_bytes()));
        varint::put_bytes(&mut out, &self.result.encoded);
        out.into()
    }

    fn decode(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let (computed_ns, hiding) = (reader.i64()?, reader.u64()?);
        let horizons_ns = (0..reader.count()?).map(|_| reader.i64()).collect::<Option<_>>()?;
        let warnings = (0..reader.count()?).map(|_| reader.str().map(str::to_owned)).collect::<Option<_>>()?;
        let result = GroupResult { warnings, encoded: bytes.slice_ref(reader.bytes()?) };
        Some(Self { computed_ns, hiding, horizons_ns, result })
    }
}
