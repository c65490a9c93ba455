//! Running requests for pages. Tasks with neighbouring times or streams need the same bytes at the same moment, so a
//! task waits for the requests of others before it sends its own.

use std::{
    collections::HashMap,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use futures::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared, try_join_all},
};
use parking_lot::Mutex;
use skald_blob::BlobStore;
use skald_cache::Cache;
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

use super::units::Units;
use crate::{
    cost::{TaskCost, add},
    error::Failure,
};

/// Concurrent requests of a process for pages. Each takes a connection.
const REQUESTS_MAX: usize = 256;

/// A range of an object that is cached as one value, and its key.
pub(super) type Unit = (Range<u64>, String);

/// The values of a request's units.
type Response = BoxFuture<'static, Result<Arc<[Bytes]>, Failure>>;

/// The running requests of a process.
pub(super) struct Flights {
    store: Arc<dyn BlobStore>,
    cache: Arc<dyn Cache>,
    permits: Semaphore,
    /// By the key of each unit. The read-ahead windows of the running tasks bound their number.
    running: Mutex<HashMap<String, Seat>>,
    next_number: AtomicU64,
}

/// The place of a unit in a request.
struct Seat {
    request: u64,
    response: WeakShared<Response>,
    position: usize,
}

/// One request. It is cancelled when its last caller is dropped.
struct Request {
    flights: Arc<Flights>,
    number: u64,
    object: String,
    range: Range<u64>,
    units: Vec<Unit>,
    /// The task that has started it.
    cost: Arc<TaskCost>,
}

impl Flights {
    pub(super) fn new(store: Arc<dyn BlobStore>, cache: Arc<dyn Cache>) -> Arc<Self> {
        let permits = Semaphore::new(REQUESTS_MAX);
        Arc::new(Self { store, cache, permits, running: Mutex::default(), next_number: AtomicU64::new(0) })
    }

    /// Fetches the non-empty `units` of `object` concurrently, and caches them.
    pub(super) async fn fetch(
        self: &Arc<Self>,
        cost: &Arc<TaskCost>,
        object: &str,
        kind: &Units,
        units: &[Unit],
    ) -> Result<Vec<Bytes>, Failure> {
        let mut responses = Vec::new();
        let places = self.join_or_start(cost, object, kind, units, &mut responses);
        let values = try_join_all(responses).await?;
        Ok(places.into_iter().map(|(response, position)| values[response][position].clone()).collect())
    }

    /// Adds the `responses` that have `units`. Returns the index of each unit's response, and its position there.
    fn join_or_start(
        self: &Arc<Self>,
        cost: &Arc<TaskCost>,
        object: &str,
        kind: &Units,
        units: &[Unit],
        responses: &mut Vec<Shared<Response>>,
    ) -> Vec<(usize, usize)> {
        let mut running = self.running.lock();
        let mut places = vec![(0, 0); units.len()];
        let mut joined = HashMap::new();
        let mut own = Vec::new();
        for (at, (_, key)) in units.iter().enumerate() {
            let seat = running.get(key);
            if let Some(seat) = seat.filter(|seat| !joined.contains_key(&seat.request))
                && let Some(response) = seat.response.upgrade()
            {
                joined.insert(seat.request, responses.len());
                responses.push(response);
            }
            match seat.and_then(|seat| Some((*joined.get(&seat.request)?, seat.position))) {
                Some(place) => places[at] = place,
                None => own.push(at),
            }
        }

        own.sort_by_key(|&at| units[at].0.start);
        let ranges: Vec<_> = own.iter().map(|&at| units[at].0.clone()).collect();
        let mut rest = &own[..];
        for range in kind.requests(&ranges) {
            let members;
            (members, rest) = rest.split_at(rest.partition_point(|&at| units[at].0.start < range.end));
            let number = self.next_number.fetch_add(1, Relaxed);
            let request = Request {
                flights: self.clone(),
                number,
                object: object.to_owned(),
                range,
                units: members.iter().map(|&at| units[at].clone()).collect(),
                cost: cost.clone(),
            };
            let response = request.run().boxed().shared();
            for (position, &at) in members.iter().enumerate() {
                places[at] = (responses.len(), position);
                let seat = response.downgrade().map(|response| Seat { request: number, response, position });
                running.extend(seat.map(|seat| (units[at].1.clone(), seat)));
            }
            responses.push(response);
        }
        places
    }
}

impl Request {
    /// A task of its own frees the permit even while no caller is polled.
    async fn run(self) -> Result<Arc<[Bytes]>, Failure> {
        let task = AbortOnDropHandle::new(tokio::spawn(self.send()));
        task.await.map_err(|error| Failure::internal(error.to_string()))?
    }

    async fn send(self) -> Result<Arc<[Bytes]>, Failure> {
        let Flights { store, cache, permits, .. } = &*self.flights;
        let permit = permits.acquire().await;
        add(&self.cost.bucket_requests, 1);
        let bytes = store.get_range(&self.object, self.range.clone()).await?;
        drop(permit);
        add(&self.cost.bucket_bytes, bytes.len() as u64);
        if bytes.len() as u64 != self.range.end - self.range.start {
            return Err(Failure::internal("the bucket gave other bytes of pages than asked"));
        }
        let mut values = Vec::with_capacity(self.units.len());
        for (range, key) in &self.units {
            let within = (range.start - self.range.start) as usize..(range.end - self.range.start) as usize;
            // Copy, because a cached slice would keep the whole buffer alive.
            let value = Bytes::copy_from_slice(&bytes[within]);
            self.cost.page_cache.stored(value.len() as u64);
            cache.put(key, value.clone()).await;
            values.push(value);
        }
        Ok(values.into())
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        let mut running = self.flights.running.lock();
        for (_, key) in &self.units {
            if running.get(key).is_some_and(|seat| seat.request == self.number) {
                running.remove(key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use skald_blob::{FaultStore, MemoryStore};
    use skald_cache::TieredCache;

    use super::*;

    async fn flights() -> Arc<Flights> {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        store.put("o", (0..=255).collect()).await.unwrap();
        store.set_hook(|_, _| tokio::time::sleep(Duration::from_millis(30)).boxed());
        Flights::new(Arc::new(store), Arc::new(TieredCache::new(Vec::new())))
    }

    /// Checks the units of ten bytes at `starts`. Returns the bytes that the caller has requested itself.
    async fn fetch(flights: &Arc<Flights>, starts: &[u8]) -> u64 {
        let units: Vec<Unit> = starts.iter().map(|&at| (at.into()..u64::from(at) + 10, at.to_string())).collect();
        let cost = Arc::new(TaskCost::default());
        let values = flights.fetch(&cost, "o", &Units::Ranges, &units).await.unwrap();
        assert!(values.into_iter().eq(starts.iter().map(|&at| (at..at + 10).collect::<Bytes>())), "{starts:?}");
        cost.to_stats().fetched_bucket_bytes
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_tasks_fetch_each_unit_once() {
        let flights = flights().await;
        let bytes =
            tokio::join!(biased; fetch(&flights, &[10, 0]), fetch(&flights, &[20, 10]), fetch(&flights, &[0, 20]));
        assert_eq!(bytes, (20, 10, 0));
        assert!(flights.running.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_outlives_the_task_that_has_started_it() {
        let flights = flights().await;
        let cancelled = tokio::time::timeout(Duration::from_millis(10), fetch(&flights, &[0, 10]));
        let (first, second) = tokio::join!(biased; cancelled, fetch(&flights, &[10]));
        assert_eq!((first.ok(), second), (None, 0));
        assert!(flights.running.lock().is_empty());
    }
}
