//! The one time by which compactors destroy: the bucket's clock, checked against the readings that the bucket keeps.
//!
//! [`TrustedTime`] decides. This module reads the clock, measures the running time, and exchanges the time record with
//! earlier and concurrent compactors.
//!
//! # Reading path
//!
//! The safeguards against a wrong clock or retention setting.
//!
//! 1. `crates/core/retention/src/trusted_time.rs`: `trusted()` follows a jump of a clock only once it has held.
//! 2. [`crate::time`]: `read()` reads the bucket's clock, and keeps the readings in the bucket.
//! 3. `crates/core/retention/src/history.rs`: `for_removal()` keeps a row while any settings of the last day keep it.
//! 4. [`crate::recorder`]: `observe()` keeps those settings in the bucket.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use skald_blob::BlobError;
use skald_catalog::{Catalog, DeleteRequest, Postdated, TimeRecord, keys};
use skald_model::Timestamp;
use skald_retention::{Reading, TrustedTime};
use skald_runtime::{Clock, MonotonicClock};
use tokio::time::Instant;

use crate::error::CompactError;

/// Interval between writes of the time record. After a kill, the time since the last one looks like a jump.
const SAVE_INTERVAL: Duration = Duration::from_mins(5);

/// The same while a jump is in doubt, so that a kill loses little of the running time.
const SAVE_INTERVAL_IN_DOUBT: Duration = Duration::from_secs(30);

/// Compactors that keep no time record read the bucket's clock at least this often.
const READ_INTERVAL_WITHOUT_RECORD: Duration = Duration::from_hours(1);

/// One reading of the bucket's clock, and what follows from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Now {
    /// What the clock shows. It dates the objects.
    pub(crate) reading: Timestamp,
    /// The time at which rows expire and cancel periods end.
    pub(crate) trusted: Timestamp,
    /// See [`TrustedTime::peak`].
    pub(crate) peak: Timestamp,
    pub(crate) postdated: Option<Postdated>,
}

impl Now {
    /// A `time` that is not in doubt.
    pub(crate) fn at(time: Timestamp) -> Self {
        Self { reading: time, trusted: time, peak: time, postdated: None }
    }

    /// The time from which size limits spare rows. Unlike periods, they do not wait after a clock was briefly behind.
    pub(crate) fn for_sizes(&self) -> Timestamp {
        self.peak.min(self.reading)
    }

    /// Whether `time` lies in the future, so that the clock is wrong or was wrong when it was taken.
    pub(crate) fn is_ahead(&self, time: Timestamp) -> bool {
        time > self.reading.later_by(TrustedTime::TOLERANCE)
    }

    /// The time from which the periods of `request` count.
    pub(crate) fn created(&self, request: &DeleteRequest) -> Timestamp {
        match self.postdated {
            Some(seen) if request.number <= seen.number && self.is_ahead(request.created_at) => seen.seen_at,
            _ => request.created_at,
        }
    }

    /// Describes the doubt, if there is one.
    pub(crate) fn warning(&self) -> Option<String> {
        (self.doubt_seconds() > 0).then(|| {
            format!(
                "the clock of the store has jumped {} s ahead, or no compactor ran for so long; queries hide lines by \
                 the new time, but none is removed by it until it has held for two hours of running",
                self.doubt_seconds()
            )
        })
    }

    fn doubt_seconds(&self) -> i64 {
        (self.reading.as_millis() - self.trusted.as_millis()) / 1000
    }
}

/// Reads the trusted time. Clones share their readings.
#[derive(Clone)]
pub(crate) struct TrustedClock {
    catalog: Catalog,
    clock: MonotonicClock,
    /// The wall clock, if the store is a directory and so has the same.
    local: Option<Clock>,
    doubt: Gauge,
    /// `None` until the record is loaded.
    state: Arc<Mutex<Option<State>>>,
    /// Held while the record is loaded or saved.
    exchange: Arc<tokio::sync::Mutex<()>>,
}

struct State {
    time: TrustedTime,
    postdated: Option<Postdated>,
    /// The last reading. Nothing is destroyed by the record alone.
    last: Option<Now>,
    /// The readings of the monotonic clock, and of one that stops during suspension, to which `time` is advanced.
    advanced_to: (Duration, Instant),
    /// The record as last read or written, and the monotonic time of that.
    stored: (Option<TimeRecord>, Duration),
    /// Monotonic time of the last attempt to save.
    saved_at: Option<Duration>,
}

impl TrustedClock {
    pub(crate) fn new(catalog: Catalog, clock: MonotonicClock, local: Option<Clock>, doubt: Gauge) -> Self {
        Self { catalog, clock, local, doubt, state: Arc::default(), exchange: Arc::default() }
    }

    /// The last reading, or the earliest time if there is none.
    pub(crate) fn last(&self) -> Now {
        let last = self.state.lock().as_ref().and_then(|state| state.last);
        last.unwrap_or(Now::at(Timestamp::MIN))
    }

    /// The trusted time at this moment, without a request. Returns `None` until the record is loaded.
    pub(crate) fn estimate(&self) -> Option<Timestamp> {
        self.update(|state| state.time.trusted())
    }

    /// Loads the record, once. A bucket without one is judged by the last reading of its clock, so this must precede
    /// any other.
    pub(crate) async fn load(&self) -> Result<(), CompactError> {
        if self.state.lock().is_some() {
            return Ok(());
        }
        let _exchange = self.exchange.lock().await;
        if self.state.lock().is_some() {
            return Ok(());
        }
        let (time, record) = match self.catalog.time_record().await {
            Ok(Some(record)) => (time_of(&record), Some(record)),
            Ok(None) => (TrustedTime::new(self.first_time().await?), None),
            // The record may say that the last reading is in doubt.
            Err(error) if error.is_not_served() => {
                (TrustedTime::new(self.first_time().await?.min(self.earlier_trusted_time().await?)), None)
            }
            Err(error) => return Err(error.into()),
        };
        let now = self.clock.now();
        *self.state.lock() = Some(State {
            time,
            postdated: record.as_ref().and_then(|record| record.postdated),
            last: None,
            advanced_to: (now, Instant::now()),
            stored: (record, now),
            saved_at: None,
        });
        Ok(())
    }

    /// The trusted time of the last garbage collection, or else the time of the oldest root.
    async fn earlier_trusted_time(&self) -> Result<Timestamp, CompactError> {
        if let Some(root) = self.catalog.newest_root().await?.filter(|root| root.orphan_floor > Timestamp(0)) {
            return Ok(root.orphan_floor);
        }
        let oldest_ms = self.catalog.roots().await?.iter().map(|root| root.modified_ms).min();
        Ok(oldest_ms.map_or(Timestamp::MAX, Timestamp::from_millis))
    }

    /// The time to begin with in a bucket that has no record.
    async fn first_time(&self) -> Result<Timestamp, CompactError> {
        let written = match self.catalog.store().head(keys::CLOCK_KEY).await {
            Ok(last_reading) => Timestamp::from_millis(last_reading.modified_ms),
            Err(BlobError::NotFound { .. }) => self.catalog.last_write().await?,
            Err(error) => return Err(error.into()),
        };
        let reading = self.reading().await?.unwrap_or(written);
        let is_new = written == Timestamp(0);
        let is_plausible = reading <= written.later_by(READ_INTERVAL_WITHOUT_RECORD + TrustedTime::TOLERANCE);
        Ok(if is_new || is_plausible { reading } else { written })
    }

    /// Reads the bucket's clock. In a full bucket, the last reading is advanced instead.
    pub(crate) async fn read(&self) -> Result<Now, CompactError> {
        self.load().await?;
        let reading = self.reading().await?;
        let before = self.last();
        let now = self.update(|state| state.observe(reading)).unwrap_or(before);
        self.report(before, now);
        let has_changed = (before.doubt_seconds() > 0) != (now.doubt_seconds() > 0);
        if has_changed || self.is_save_due() {
            self.save().await;
        }
        Ok(now)
    }

    /// Tries to [`load`](Self::load). The jobs that need the time fail by themselves.
    pub(crate) async fn prepare(&self) {
        if let Err(error) = self.load().await {
            tracing::debug!(%error, "the time record could not be read");
        }
    }

    /// Reads the clock if the record is due to be saved.
    pub(crate) async fn tick(&self) {
        if self.is_save_due()
            && let Err(error) = self.read().await
        {
            tracing::debug!(%error, "the clock of the bucket could not be read");
        }
    }

    /// Notes when the pending `requests` were first seen, if they are dated in the future.
    pub(crate) fn note_requests(&self, requests: &[DeleteRequest]) {
        self.update(|state| state.note_requests(requests));
    }

    /// Saves the record, with what other compactors have added to it. A failure only makes a later start more careful.
    pub(crate) async fn save(&self) {
        let Ok(_exchange) = self.exchange.try_lock() else { return };
        if let Err(error) = self.exchange_record().await {
            tracing::debug!(%error, "the time record could not be saved");
        }
    }

    async fn exchange_record(&self) -> Result<(), CompactError> {
        let started = self.clock.now();
        if self.update(|state| state.saved_at = Some(started)).is_none() {
            return Ok(());
        }
        let found = match self.catalog.time_record().await {
            Err(error) if error.is_not_served() => None,
            found => found?,
        };
        let Some(record) = self.update(|state| state.merge(found, started)) else { return Ok(()) };
        self.catalog.store_time_record(&record).await?;
        self.update(|state| state.stored.0 = TimeRecord::decode(&record.encode()).ok());
        Ok(())
    }

    fn is_save_due(&self) -> bool {
        let interval = if self.last().doubt_seconds() > 0 { SAVE_INTERVAL_IN_DOUBT } else { SAVE_INTERVAL };
        let saved_at = self.state.lock().as_ref().and_then(|state| state.saved_at);
        saved_at.is_none_or(|at| self.clock.now().saturating_sub(at) >= interval)
    }

    /// Returns `None` if the bucket is too full to show its time.
    async fn reading(&self) -> Result<Option<Timestamp>, CompactError> {
        match self.catalog.store_time_ms().await.map_err(CompactError::from) {
            Ok(millis) => Ok(Some(Timestamp::from_millis(millis))),
            Err(error) if error.is_full() => Ok(self.local.as_ref().map(|clock| Timestamp(clock.now_ns()))),
            Err(error) => Err(error),
        }
    }

    /// Advances the state to this moment, and calls `change`. Returns `None` until the record is loaded.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> Option<T> {
        let mut state = self.state.lock();
        let state = state.as_mut()?;
        let now = (self.clock.now(), Instant::now());
        let passed = now.0.saturating_sub(state.advanced_to.0);
        let awake = now.1.saturating_duration_since(state.advanced_to.1);
        state.time.advance(passed, passed.min(awake));
        state.advanced_to = now;
        Some(change(state))
    }

    fn report(&self, before: Now, now: Now) {
        self.doubt.set(now.doubt_seconds());
        let has_grown = now.doubt_seconds() > before.doubt_seconds() + TrustedTime::TOLERANCE.as_secs() as i64;
        match now.warning() {
            Some(warning) if has_grown || before.doubt_seconds() == 0 => tracing::warn!("{warning}"),
            None if before.doubt_seconds() > 0 => tracing::info!("the clock of the store is trusted again"),
            _ => {}
        }
        if now.is_ahead(now.peak) && !before.is_ahead(before.peak) {
            let seconds = (now.peak.as_millis() - now.reading.as_millis()) / 1000;
            tracing::warn!(
                seconds,
                "the clock of the store has gone back, and retention follows it, so lines expire later; check that \
                 clock"
            );
        }
    }
}

impl State {
    fn observe(&mut self, reading: Option<Timestamp>) -> Now {
        let reading = reading.unwrap_or(self.time.latest());
        self.time.observe(reading);
        let now = Now { reading, trusted: self.time.trusted(), peak: self.time.peak(), postdated: self.postdated };
        *self.last.insert(now)
    }

    fn note_requests(&mut self, requests: &[DeleteRequest]) {
        let Some(now) = &mut self.last else { return };
        let ahead = requests.iter().filter(|request| request.is_pending() && now.is_ahead(request.created_at));
        let number = ahead.map(|request| request.number).max();
        let known = self.postdated.filter(|known| number <= Some(known.number) && !now.is_ahead(known.seen_at));
        self.postdated = number.map(|number| known.unwrap_or(Postdated { number, seen_at: now.reading }));
        now.postdated = self.postdated;
    }

    /// Adds the record that was `found` at the monotonic time `at`, and returns the one to store.
    fn merge(&mut self, found: Option<TimeRecord>, at: Duration) -> TimeRecord {
        if let Some(record) = &found
            && found != self.stored.0
        {
            // Another compactor has written it since the last exchange.
            let since = self.advanced_to.0.saturating_sub(self.stored.1);
            let mut other = time_of(record);
            other.advance(since, since);
            self.time.merge(&other);
        }
        self.stored = (found, at);
        let (latest, earlier, peak) = self.time.parts();
        let earlier = earlier.iter().map(|reading| (reading.time, reading.age)).collect();
        TimeRecord { latest, earlier, peak: (peak.time, peak.age), postdated: self.postdated }
    }
}

fn time_of(record: &TimeRecord) -> TrustedTime {
    let reading = |&(time, age): &(Timestamp, Duration)| Reading { time, age };
    TrustedTime::from_parts(record.latest, record.earlier.iter().map(reading).collect(), reading(&record.peak))
}
