//! The exchange with one store: one loop that reads it, and one that writes to it.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_gossip::Gossip;
use skald_runtime::Backoff;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::{
    Requests, StoreStatus, SyncConfig,
    config::{read_interval, request_timeout},
    mirror::Mirror,
    plan::{Local, Planner, Write},
    store::{Change, Entry, Store, StoreError},
};

/// Maximum number of writes in flight.
const WRITES_MAX: usize = 8;

/// Maximum rounds of planning per heartbeat period. Each compares the whole ring with the mirror.
const ROUNDS_PER_PERIOD: u32 = 50;

/// Range of delays between retries. The maximum bounds how late a process notices that the store is back.
const RETRY_MIN: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(2);

/// The outcome of the latest attempt to read the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    Starting,
    /// The mirror follows the store.
    Current,
    Failed(StoreError),
}

pub(crate) struct Link {
    store: Arc<dyn Store>,
    gossip: Gossip,
    period: Duration,
    pub(crate) reading: watch::Sender<Reading>,
    state: Mutex<State>,
}

struct State {
    mirror: Mirror,
    planner: Planner,
    /// Time at which the store last delivered a change.
    heard: Instant,
    write_error: Option<StoreError>,
    requests: Requests,
}

impl Link {
    /// A link of a process that is also connected to `other_side`, if any.
    pub(crate) fn new(store: Arc<dyn Store>, gossip: Gossip, config: SyncConfig, other_side: Option<&str>) -> Self {
        let period = config.heartbeat_period;
        let state = State {
            mirror: Mirror::default(),
            planner: Planner::new(config, other_side, rand::random()),
            heard: Instant::now(),
            write_error: None,
            requests: Requests::default(),
        };
        Self { store, gossip, period, reading: watch::Sender::new(Reading::Starting), state: Mutex::new(state) }
    }

    /// Reads and writes forever. Cancelling it may leave a write whose outcome is unknown, as after a timeout.
    pub(crate) async fn run(&self) {
        tokio::join!(self.read_loop(), self.write_loop());
    }

    /// Makes the last writes of this process. Call it after [`Link::run`] has been cancelled.
    pub(crate) async fn leave(&self) {
        if self.state.lock().requests.listings == 0 {
            return;
        }
        let flush = async {
            loop {
                let writes = self.plan(|planner, local, mirror| planner.last(local, mirror));
                if writes.is_empty() {
                    return Ok(());
                }
                self.write_all(writes).await?;
            }
        };
        // Twice the timeout allows for one endpoint that does not respond.
        let flushed = timeout(request_timeout(self.period) * 2, flush).await;
        if let Err(error) = flushed.unwrap_or_else(|_| Err(StoreError::new("timed out"))) {
            tracing::warn!(
                store = self.store.name(), %error,
                "cannot record this process's shutdown in the ring's key-value store; others may see it as unhealthy \
                 instead"
            );
        }
    }

    pub(crate) fn heard(&self) -> Instant {
        self.state.lock().heard
    }

    pub(crate) fn status(&self) -> StoreStatus {
        let reading = self.reading.borrow().clone();
        let state = self.state.lock();
        let problem = match reading {
            Reading::Starting => Some("it has not responded yet".to_owned()),
            Reading::Failed(error) => Some(format!("it cannot be read: {error}")),
            Reading::Current => state.write_error.as_ref().map(|error| format!("it cannot be written: {error}")),
        };
        StoreStatus {
            store: self.store.name(),
            endpoint: self.store.endpoint(),
            problem,
            keys: state.mirror.iter().len(),
            is_bridge: state.planner.is_bridge(&state.mirror),
            silent_seconds: state.heard.elapsed().as_secs_f64(),
            requests: state.requests,
        }
    }

    async fn read_loop(&self) {
        let mut backoff = self.backoff();
        loop {
            let started = Instant::now();
            let Err(error) = self.follow().await else {
                sleep(read_interval(self.period).saturating_sub(started.elapsed())).await;
                continue;
            };
            self.state.lock().requests.failures += 1;
            if !matches!(self.reading.send_replace(Reading::Failed(error.clone())), Reading::Failed(_)) {
                tracing::warn!(
                    store = self.store.name(), %error,
                    "the ring's key-value store cannot be read; retrying, and this process learns of no ring changes \
                     from it meanwhile"
                );
            }
            // A listing alone is no success, since the watch may fail each time.
            if self.heard() > started + self.period {
                backoff.reset();
            }
            backoff.sleep().await;
        }
    }

    /// Reads all keys, then follows their changes until the watch ends.
    async fn follow(&self) -> Result<(), StoreError> {
        let listing = self.store.list().await?;
        let learned = {
            let mut state = self.state.lock();
            state.requests.listings += 1;
            let learned = state.mirror.replace(&listing);
            if !learned.is_empty() {
                state.heard = Instant::now();
            }
            learned
        };
        self.gossip.merge(&learned);
        if self.reading.send_replace(Reading::Current) != Reading::Current {
            tracing::info!(store = self.store.name(), keys = listing.entries.len(), "read the ring from its store");
        }
        let report = |changes: Vec<Change>| {
            let learned = {
                let mut state = self.state.lock();
                state.heard = Instant::now();
                state.mirror.apply(&changes)
            };
            self.gossip.merge(&learned);
        };
        self.store.watch(listing, &report).await
    }

    async fn write_loop(&self) {
        let (mut rings, mut reading) = (self.gossip.subscribe(), self.reading.subscribe());
        let mut backoff = self.backoff();
        loop {
            // An outdated mirror would make every heartbeat look unwritten. The wait cannot fail, because `self` owns
            // the sender.
            let _ = reading.wait_for(|reading| *reading == Reading::Current).await;
            rings.mark_unchanged();
            let writes = self.plan(|planner, local, mirror| planner.due(local, mirror, Instant::now()));
            let outcome = self.write_all(writes).await;
            self.record_writes(&outcome);
            if outcome.is_err() {
                backoff.sleep().await;
                continue;
            }
            backoff.reset();
            sleep(self.period / ROUNDS_PER_PERIOD).await;
            // Writes also become due by time alone.
            let _ = timeout(read_interval(self.period), rings.changed()).await;
        }
    }

    fn plan(&self, plan: impl FnOnce(&mut Planner, &Local<'_>, &Mirror) -> Vec<Write>) -> Vec<Write> {
        let (rings, authored) = (self.gossip.snapshot(), self.gossip.authored());
        let State { planner, mirror, .. } = &mut *self.state.lock();
        plan(planner, &Local { state: &rings, authored: &authored, now_ms: self.gossip.now_ms() }, mirror)
    }

    async fn write_all(&self, writes: Vec<Write>) -> Result<(), StoreError> {
        stream::iter(writes).map(Ok).try_for_each_concurrent(WRITES_MAX, |write| self.write(write)).await
    }

    /// Makes one write and records the key's value. After a conflict, the next round decides whether to try again.
    async fn write(&self, Write { key, expected, value }: Write) -> Result<(), StoreError> {
        let written = match value {
            Some(value) => {
                self.store.put(&key, &value, expected).await?.map(|revision| Some(Entry { revision, value }))
            }
            None => self.store.delete(&key, expected).await?.then_some(None),
        };
        let entry = match written {
            Some(entry) => {
                self.state.lock().requests.writes += 1;
                entry
            }
            None => {
                self.state.lock().requests.conflicts += 1;
                self.store.get(&key).await?
            }
        };
        let learned = self.state.lock().mirror.set(&key, entry.as_ref());
        self.gossip.merge(&learned);
        Ok(())
    }

    /// Records the outcome of a round of writes, and logs the start and the end of a series of failures.
    fn record_writes(&self, outcome: &Result<(), StoreError>) {
        let mut state = self.state.lock();
        state.requests.failures += u64::from(outcome.is_err());
        let store = self.store.name();
        match (std::mem::replace(&mut state.write_error, outcome.clone().err()), outcome) {
            (None, Err(error)) => tracing::warn!(
                store, %error,
                "the ring's key-value store cannot be written; retrying, and others may miss this process's \
                 heartbeats meanwhile"
            ),
            (Some(_), Ok(())) => tracing::info!(store, "writes to the ring's store no longer fail"),
            _ => {}
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(RETRY_MIN, self.period.clamp(RETRY_MIN, RETRY_MAX)).with_jitter(rand::random())
    }
}
